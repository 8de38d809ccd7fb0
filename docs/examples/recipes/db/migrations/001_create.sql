-- AUTOINCREMENT never reuses an id, so a late call for a deleted recipe cannot reach another.
CREATE TABLE recipes (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  owner TEXT NOT NULL,
  author TEXT NOT NULL CHECK (octet_length(author) <= 200),
  title TEXT NOT NULL CHECK (title != '' AND octet_length(title) <= 200),
  draft INTEGER NOT NULL DEFAULT TRUE,
  steps TEXT NOT NULL CHECK (octet_length(steps) <= 20000)
) STRICT;
CREATE INDEX recipes_by_owner ON recipes (owner);

-- Whoever knows the id of a photo can see it, so the id is random.
CREATE TABLE photos (
  id TEXT PRIMARY KEY DEFAULT (lower(hex(randomblob(16)))),
  recipe INTEGER NOT NULL UNIQUE REFERENCES recipes ON DELETE CASCADE,
  type TEXT NOT NULL CHECK (type IN ('image/jpeg', 'image/png', 'image/webp')),
  body BLOB NOT NULL
) STRICT;

CREATE TABLE comments (
  id INTEGER PRIMARY KEY,
  recipe INTEGER NOT NULL REFERENCES recipes ON DELETE CASCADE,
  owner TEXT NOT NULL,
  author TEXT NOT NULL CHECK (octet_length(author) <= 200),
  body TEXT NOT NULL CHECK (body != '' AND octet_length(body) <= 2000)
) STRICT;
CREATE INDEX comments_by_recipe ON comments (recipe);

CREATE TABLE likes (
  recipe INTEGER REFERENCES recipes ON DELETE CASCADE,
  owner TEXT,
  PRIMARY KEY (recipe, owner)
) STRICT, WITHOUT ROWID;

CREATE TRIGGER quota AFTER INSERT ON photos WHEN 50000000 < (
  SELECT sum(length(body)) FROM photos JOIN recipes ON recipes.id = recipe
  WHERE owner = (SELECT owner FROM recipes WHERE id = new.recipe))
BEGIN SELECT RAISE(ABORT, 'You may store 50 MB of photos.'); END;

-- A row that is inserted into this view fails the whole call, with the row's message.
CREATE VIEW refusal (message) AS SELECT NULL;
CREATE TRIGGER refuse INSTEAD OF INSERT ON refusal BEGIN SELECT RAISE(ABORT, new.message); END;

INSERT INTO recipes (owner, author, title, draft, steps) VALUES
  ('', 'The kitchen', 'Pancakes', FALSE, 'Whisk 2 eggs, 300 ml of milk and 150 g of flour. Fry thin layers in butter.'),
  ('', 'The kitchen', 'Guacamole', FALSE, 'Mash 2 avocados with the juice of a lime. Stir in onion, coriander and salt.');
