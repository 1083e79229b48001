-- A queue that worker.py has created.
CREATE TABLE jobs (seq INTEGER PRIMARY KEY AUTOINCREMENT,
  id TEXT NOT NULL UNIQUE, qty INTEGER NOT NULL,
  status TEXT NOT NULL CHECK(status IN ('pending','leased','done','dead')),
  attempts INTEGER NOT NULL, max_attempts INTEGER NOT NULL, token INTEGER NOT NULL,
  available_at INTEGER NOT NULL, deadline INTEGER NOT NULL,
  owner TEXT, lease_until INTEGER, reason TEXT);
CREATE TABLE redrives (seq INTEGER PRIMARY KEY AUTOINCREMENT,
  id TEXT NOT NULL, token INTEGER NOT NULL, at_ms INTEGER NOT NULL, note TEXT NOT NULL);
CREATE INDEX jobs_by_death ON jobs (CASE
  WHEN status = 'pending' THEN CASE WHEN attempts >= max_attempts THEN 0 ELSE deadline END
  WHEN attempts >= max_attempts THEN lease_until ELSE max(deadline, lease_until) END)
  WHERE status IN ('pending', 'leased');
CREATE INDEX jobs_by_due ON jobs (seq >> 9, CASE status WHEN 'pending' THEN available_at ELSE lease_until END)
  WHERE status IN ('pending', 'leased');
INSERT INTO jobs VALUES
  (2, 'a', 5, 'pending', 1, 3, 3, 20, 1000, NULL, NULL, 'retry'),
  (3, 'b', 6, 'leased', 1, 3, 1, 4, 1004, 'v', 100, NULL),
  (5, 'c', 7, 'dead', 1, 2, 1, 30, 1005, NULL, NULL, 'permanent'),
  (8, 'd', 8, 'done', 1, 4, 1, 40, 1006, NULL, NULL, NULL);
INSERT INTO redrives VALUES (1, 'a', 2, 0, 'why');
