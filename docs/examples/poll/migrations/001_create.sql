-- Each user can be the author of one choice. AUTOINCREMENT never reuses an id, so a late vote for a withdrawn choice
-- cannot count for another.
CREATE TABLE choices (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  label TEXT NOT NULL COLLATE NOCASE UNIQUE CHECK (length(label) > 0 AND octet_length(label) <= 120),
  author TEXT UNIQUE
) STRICT;

-- This limit holds however many accounts somebody creates.
CREATE TRIGGER limit_choices BEFORE INSERT ON choices WHEN (SELECT count(*) FROM choices) >= 20
BEGIN
  SELECT RAISE(ABORT, 'The poll has no room for another choice.');
END;

-- The primary key allows one vote per user, and the foreign key allows only votes for a listed choice.
CREATE TABLE votes (
  voter TEXT PRIMARY KEY,
  choice INTEGER NOT NULL REFERENCES choices
) STRICT, WITHOUT ROWID;
CREATE INDEX votes_by_choice ON votes (choice);

CREATE VIEW totals AS SELECT id, label, count(voter) AS votes FROM choices LEFT JOIN votes ON choice = id GROUP BY id;

CREATE TABLE poll (closed INTEGER NOT NULL) STRICT;

-- A row that is inserted into this view fails the whole call, with the row's message.
CREATE VIEW refusal (message) AS SELECT NULL;
CREATE TRIGGER refuse INSTEAD OF INSERT ON refusal BEGIN SELECT RAISE(ABORT, new.message); END;

INSERT INTO poll (closed) VALUES (FALSE);
INSERT INTO choices (label) VALUES ('Ceviche'), ('Ramen'), ('Falafel'), ('Pizza');
