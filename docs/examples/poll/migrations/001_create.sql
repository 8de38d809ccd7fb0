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
-- WITHOUT ROWID stores the votes in the order of their voters, so a vote reruns the statement "me" for few other users.
CREATE TABLE votes (
  voter TEXT PRIMARY KEY,
  choice INTEGER NOT NULL REFERENCES choices
) STRICT, WITHOUT ROWID;
CREATE INDEX votes_by_choice ON votes (choice);

INSERT INTO choices (label) VALUES ('Ceviche'), ('Ramen'), ('Falafel'), ('Pizza');
