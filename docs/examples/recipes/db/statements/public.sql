-- Anybody may call these queries. Signed-in users get the one in app.sql if it has the same name.

-- name: recipes
SELECT id, title, author, draft, FALSE AS mine, FALSE AS liked,
  (SELECT count(*) FROM likes WHERE recipe = recipes.id) AS likes,
  (SELECT id FROM photos WHERE recipe = recipes.id) AS photo
FROM recipes WHERE NOT draft ORDER BY id DESC
LIMIT 20 + (SELECT count(*) FROM recipes WHERE NOT draft AND id >= :seen);

-- name: steps
SELECT steps FROM recipes WHERE id = :recipe AND NOT draft;

-- name: comments
SELECT id, author, body FROM comments WHERE recipe = :recipe ORDER BY id DESC LIMIT 100;

-- name: photo
SELECT body, type, 3600 AS max_age FROM photos WHERE id = :id;

-- name: may_read
SELECT :resource = 'doc/tips' AS filter;
