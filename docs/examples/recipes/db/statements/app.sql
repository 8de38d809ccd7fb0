-- Signed-in users may call these texts with any values. Only their token can set :_sub and :_claim_name.

-- name: me
SELECT CAST(coalesce(:_claim_name, 'A cook') AS TEXT) AS name;

-- name: recipes
SELECT id, title, author, draft, owner = :_sub AS mine,
  EXISTS (SELECT 1 FROM likes WHERE recipe = recipes.id AND owner = :_sub) AS liked,
  (SELECT count(*) FROM likes WHERE recipe = recipes.id) AS likes,
  (SELECT id FROM photos WHERE recipe = recipes.id) AS photo
FROM recipes WHERE NOT draft OR owner = :_sub ORDER BY id DESC
LIMIT 20 + (SELECT count(*) FROM recipes WHERE (NOT draft OR owner = :_sub) AND id >= :seen);

-- name: steps
SELECT steps FROM recipes WHERE id = :recipe AND (NOT draft OR owner = :_sub);

-- name: add_recipe
INSERT INTO refusal SELECT 'You may have 100 recipes.' WHERE (SELECT count(*) FROM recipes WHERE owner = :_sub) >= 100;
INSERT INTO recipes (owner, author, title, steps) VALUES (:_sub, coalesce(:_claim_name, 'A cook'), trim(:title), :steps);

-- name: publish
UPDATE recipes SET draft = FALSE WHERE id = :recipe AND owner = :_sub;

-- name: delete_recipe
DELETE FROM recipes WHERE id = :recipe AND owner = :_sub;

-- name: set_photo
INSERT INTO refusal SELECT 'This is not your recipe.'
  WHERE NOT EXISTS (SELECT 1 FROM recipes WHERE id = :recipe AND owner = :_sub);
DELETE FROM photos WHERE recipe = :recipe;
INSERT INTO photos (recipe, type, body) VALUES (:recipe, :type, :body);

-- name: add_comment
INSERT INTO refusal SELECT 'This recipe is not published.'
  WHERE NOT EXISTS (SELECT 1 FROM recipes WHERE id = :recipe AND NOT draft);
INSERT INTO refusal SELECT 'You may comment 20 times on a recipe.'
  WHERE (SELECT count(*) FROM comments WHERE recipe = :recipe AND owner = :_sub) >= 20;
INSERT INTO comments (recipe, owner, author, body) VALUES (:recipe, :_sub, coalesce(:_claim_name, 'A cook'), trim(:body));

-- name: set_like
DELETE FROM likes WHERE recipe = :recipe AND owner = :_sub;
INSERT INTO likes SELECT id, :_sub FROM recipes WHERE id = :recipe AND NOT draft AND :liked;

-- name: may_read
SELECT :resource = 'doc/tips' AS filter;
