-- A queue that another program has created, with the schema of the exercise.
CREATE TABLE jobs (seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE, qty INTEGER NOT NULL,
  status TEXT NOT NULL CHECK(status IN ('pending','leased','done','dead')),
  attempts INTEGER NOT NULL, max_attempts INTEGER NOT NULL, token INTEGER NOT NULL,
  available_at INTEGER NOT NULL, deadline INTEGER NOT NULL, owner TEXT, lease_until INTEGER, reason TEXT);
CREATE TABLE redrives (seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL, token INTEGER NOT NULL,
  at_ms INTEGER NOT NULL, note TEXT NOT NULL);
INSERT INTO jobs VALUES
  (1, 'a', 5, 'pending', 0, 3, 2, 0, 1000, NULL, NULL, NULL),
  (2, 'b', 6, 'leased', 1, 3, 1, 4, 1004, 'v', 100, NULL),
  (3, 'c', 7, 'dead', 2, 2, 2, 30, 1005, NULL, NULL, 'exhausted'),
  (4, 'd', 8, 'done', 1, 4, 1, 40, 1006, NULL, NULL, NULL);
INSERT INTO redrives VALUES (1, 'a', 2, 0, 'why');
