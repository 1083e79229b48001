-- A store that client.py has created.
CREATE TABLE checkpoint (id INTEGER PRIMARY KEY CHECK(id = 1),
  last INTEGER NOT NULL, total INTEGER NOT NULL);
CREATE TABLE ledger (seq INTEGER PRIMARY KEY, delta INTEGER NOT NULL);
INSERT INTO checkpoint VALUES (1, 2, 10);
INSERT INTO ledger VALUES (0, 7), (1, -2), (2, 5);
