-- This is everything that a user can do. The node takes the parameters that begin with _ from the user's token.

-- name: totals
SELECT id, label, votes FROM totals ORDER BY id;

-- name: me
SELECT coalesce(:_claim_name, :_claim_email, :_sub) AS name,
  (SELECT choice FROM votes WHERE voter = :_sub) AS chosen,
  (SELECT id FROM choices WHERE author = :_sub) AS suggested;

-- name: vote
INSERT INTO refusal SELECT 'The poll is closed.' FROM poll WHERE closed;
INSERT INTO refusal SELECT 'This choice is not on the list.' WHERE NOT EXISTS (SELECT 1 FROM choices WHERE id = :choice);
REPLACE INTO votes (voter, choice) VALUES (:_sub, :choice);

-- name: suggest
INSERT INTO refusal SELECT 'The poll is closed.' FROM poll WHERE closed;
INSERT INTO refusal SELECT 'A suggestion is one short line of text.' WHERE typeof(:label) != 'text'
  OR octet_length(trim(:label)) NOT BETWEEN 1 AND 120 OR instr(:label, char(0)) OR :label REGEXP '[\x01-\x1f]';
INSERT INTO refusal SELECT '“' || trim(:label) || '” is on the list already.' FROM choices WHERE label = trim(:label);
INSERT INTO refusal SELECT 'You have made a suggestion already.' FROM choices WHERE author = :_sub;
INSERT INTO choices (label, author) VALUES (trim(:label), :_sub);
REPLACE INTO votes (voter, choice) VALUES (:_sub, last_insert_rowid());

-- name: withdraw
INSERT INTO refusal SELECT 'The poll is closed.' FROM poll WHERE closed;
INSERT INTO refusal SELECT 'You can withdraw only your own suggestion.'
  WHERE NOT EXISTS (SELECT 1 FROM choices WHERE id = :choice AND author = :_sub);
DELETE FROM votes WHERE choice = :choice;
DELETE FROM choices WHERE id = :choice;
