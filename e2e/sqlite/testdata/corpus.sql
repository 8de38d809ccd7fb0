-- Statements that every node must run to the same effect, whatever its clock,
-- time zone and age. One per paragraph; those after "refused:" must fail, and
-- leave nothing.

-- Schemas

CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT NOT NULL, age INTEGER CHECK (age >= 0), UNIQUE (name))

CREATE TABLE born (id INTEGER PRIMARY KEY AUTOINCREMENT, at TEXT DEFAULT CURRENT_TIMESTAMP, day TEXT DEFAULT CURRENT_DATE, time TEXT DEFAULT CURRENT_TIME, r INTEGER DEFAULT (random()), token TEXT DEFAULT (lower(hex(randomblob(16)))), j REAL DEFAULT (julianday('now')), u INTEGER DEFAULT (unixepoch()))

CREATE TABLE strict_t (i INTEGER, r REAL, t TEXT, b BLOB, a ANY) STRICT

CREATE TABLE pairs (a TEXT, b INTEGER, v, PRIMARY KEY (a, b)) WITHOUT ROWID

CREATE TABLE made (w REAL, h REAL, area REAL GENERATED ALWAYS AS (w * h) STORED, half REAL AS (w / 2), label TEXT AS (printf('%.3f x %.3f', w, h)) VIRTUAL)

CREATE TABLE "odd name" ("a b" TEXT, [c d] TEXT, `e``f` TEXT, "ñandú" TEXT)

CREATE TABLE authors (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE UNIQUE)

CREATE TABLE books (id INTEGER PRIMARY KEY, author INTEGER NOT NULL REFERENCES authors ON DELETE CASCADE ON UPDATE CASCADE, title TEXT, year INTEGER)

CREATE TABLE loans (book INTEGER REFERENCES books ON DELETE SET NULL DEFERRABLE INITIALLY DEFERRED, who TEXT)

CREATE TABLE log (id INTEGER PRIMARY KEY, what TEXT, at TEXT, r INTEGER)

CREATE TABLE numbers (n INTEGER PRIMARY KEY, v)

CREATE TABLE IF NOT EXISTS numbers (something TEXT)

CREATE INDEX books_by_year ON books (year DESC, title)

CREATE UNIQUE INDEX first_loans ON loans (book) WHERE who IS NOT NULL

CREATE INDEX people_by_lower ON people (lower(name), length(name))

CREATE VIEW shelf AS SELECT a.name AS author, b.title, b.year FROM books b JOIN authors a ON a.id = b.author

CREATE TRIGGER people_born AFTER INSERT ON people BEGIN INSERT INTO log (what, at, r) VALUES ('born ' || new.name, datetime('now', 'subsec'), random()); END

CREATE TRIGGER people_gone AFTER DELETE ON people WHEN old.age > 10 BEGIN INSERT INTO log (what, at, r) VALUES ('gone ' || old.name, strftime('%Y-%m-%d %H:%M:%f', 'now', 'localtime'), abs(random() % 1000)); INSERT INTO log (what) SELECT 'left ' || count(*) FROM people; END

CREATE TRIGGER people_grow BEFORE UPDATE OF age ON people BEGIN SELECT CASE WHEN new.age < old.age THEN RAISE(ABORT, 'nobody gets younger') END; END

CREATE TRIGGER shelf_write INSTEAD OF INSERT ON shelf BEGIN INSERT OR IGNORE INTO authors (name) VALUES (new.author); INSERT INTO books (author, title, year) SELECT id, new.title, new.year FROM authors WHERE name = new.author; END

PRAGMA user_version = 7

PRAGMA application_id = -3

-- Rows

INSERT INTO people (name, age) VALUES ('Ana', 30), ('Bruno', 41), ('Carla', 9), ('Íñigo', 77)

INSERT INTO people (name, age) VALUES ('Dora', 12) RETURNING id, name, age * 2

INSERT INTO people VALUES (100, 'Eva', NULL)

INSERT INTO people (name, age) SELECT name || ' II', age FROM people ORDER BY id

INSERT OR IGNORE INTO people (name) VALUES ('Ana')

INSERT OR REPLACE INTO people (id, name, age) VALUES (1, 'Ana', 31)

REPLACE INTO people (id, name, age) VALUES (2, 'Bruno', 42)

INSERT INTO people (name, age) VALUES ('Ana', 5) ON CONFLICT (name) DO UPDATE SET age = people.age + excluded.age

INSERT INTO people (name, age) VALUES ('Ana', 5) ON CONFLICT DO NOTHING

INSERT INTO people (name, age) VALUES ('Carla', 1) ON CONFLICT (name) DO UPDATE SET age = 100 WHERE people.age > 50

INSERT INTO people (name, age) VALUES ('Carla', 1), ('Fabio', 2) ON CONFLICT (name) DO UPDATE SET age = age + 1 RETURNING *

UPDATE people SET age = age + 1 WHERE age IS NOT NULL

UPDATE people SET (name, age) = (SELECT upper(name), age + 1) WHERE id = 3

UPDATE people SET age = x.n FROM (SELECT count(*) + 50 AS n FROM people) AS x WHERE name = 'Fabio'

UPDATE people SET age = 1000 WHERE name LIKE 'a%' RETURNING name, age

UPDATE OR IGNORE people SET name = 'Ana' WHERE age < 50

DELETE FROM people WHERE age > 90 RETURNING id

DELETE FROM people WHERE id IN (SELECT id FROM people WHERE name GLOB '*II' ORDER BY id LIMIT 2)

-- refused: Ana again

INSERT INTO people (name) SELECT name FROM people LIMIT 1

-- refused: CHECK

INSERT INTO people (name, age) VALUES ('Gil', 3), ('Hugo', -1)

-- refused: NOT NULL

INSERT INTO people (name) VALUES (NULL)

-- refused: the trigger says no

UPDATE people SET age = age - 1

-- refused: no such column

UPDATE people SET height = 3

-- Clocks and random numbers

INSERT INTO born DEFAULT VALUES

INSERT INTO born DEFAULT VALUES

INSERT INTO born (r) VALUES (random()), (random() % 100), (abs(random()))

INSERT INTO born (token) VALUES (hex(randomblob(3))), (quote(randomblob(5))), (date('now', 'start of month', '+1 month', '-1 day'))

INSERT INTO born (at, day, time) VALUES (datetime('now', 'localtime'), date('now', 'utc'), time('now', '-3 hours'))

INSERT INTO born (at, day, time) VALUES (strftime('%s %w %j %W %G %V %Y', 'now'), strftime('%d/%m/%Y %H:%M:%f', 'now', 'subsec'), timediff('now', '2000-01-01'))

INSERT INTO born (at) VALUES (datetime(1700000000, 'unixepoch', 'localtime')), (datetime('2026-07-01 12:00', 'utc')), (datetime('2026-07-01 12:00', 'localtime'))

INSERT INTO born (j, u) VALUES (julianday(), unixepoch('now', '+1 day')), (julianday('now', 'weekday 0'), unixepoch('2026-01-01'))

INSERT INTO born (at, token) SELECT datetime('now'), hex(randomblob(4)) FROM people ORDER BY random()

UPDATE born SET r = random() WHERE id % 2 = 0

UPDATE born SET at = datetime(), time = time(), day = date() WHERE id = 3

DELETE FROM born WHERE id IN (SELECT id FROM born ORDER BY random() LIMIT 2)

INSERT INTO born (token) SELECT group_concat(x, '') FROM (SELECT char(97 + abs(random() % 26)) AS x FROM born)

WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 50) INSERT INTO born (r) SELECT random() FROM c

CREATE TABLE never (a, b AS (datetime(a)) STORED, CHECK (a < 'x'))

INSERT INTO never (a) VALUES ('2026-01-01')

-- refused: what is not the same tomorrow has no place in a stored column

INSERT INTO never (a) VALUES ('now')

-- refused: nor in an index

CREATE INDEX not_made ON born (random())

-- refused: nor in a CHECK

CREATE TABLE not_made (a CHECK (a < datetime('now'))); INSERT INTO not_made VALUES (1)

-- Numbers

INSERT INTO numbers VALUES (1, 9223372036854775807), (2, -9223372036854775808), (3, 9007199254740993), (4, 0), (5, -0.0)

INSERT INTO numbers VALUES (10, 1e308 * 10), (11, -1e308 * 10), (12, 1e999 - 1e999), (13, 0.1 + 0.2), (14, 5e-324), (15, 1.7976931348623157e308)

INSERT INTO numbers SELECT n + 100, v + 1 FROM numbers WHERE n < 10

INSERT INTO numbers SELECT n + 200, v * 3 / 7 FROM numbers WHERE n < 20

INSERT INTO numbers VALUES (20, 7 / 2), (21, -7 / 2), (22, 7.0 / 2), (23, 7 % -3), (24, 1 / 0), (25, 5 << 60), (26, ~5), (27, 1 << 64), (28, -1 >> 3)

INSERT INTO numbers VALUES (30, sqrt(2)), (31, exp(1)), (32, ln(10)), (33, pow(2, 0.5)), (34, sin(1)), (35, atan2(1, 3)), (36, log(2, 10)), (37, pi()), (38, tanh(0.3))

INSERT INTO numbers VALUES (40, round(2.5)), (41, round(-2.567, 2)), (42, ceil(1.1)), (43, floor(-1.1)), (44, trunc(-1.9)), (45, mod(10.5, 3))

INSERT INTO numbers VALUES (50, CAST('12abc' AS INTEGER)), (51, CAST('1e3' AS REAL)), (52, CAST(1e19 AS INTEGER)), (53, CAST('0x10' AS INTEGER)), (54, 0x7fffffffffffffff), (55, CAST(x'313233' AS INTEGER))

INSERT INTO numbers SELECT 60, sum(v) FROM numbers WHERE n BETWEEN 30 AND 45

INSERT INTO numbers SELECT 61, avg(v) FROM numbers WHERE n BETWEEN 30 AND 45

INSERT INTO numbers SELECT 62, total(v) FROM numbers WHERE n BETWEEN 1 AND 9

INSERT INTO numbers SELECT 63, sum(0.1) FROM numbers

INSERT INTO numbers VALUES (70, typeof(9223372036854775807 + 1)), (71, typeof(1.0)), (72, 1 = 1.0), (73, '1' = 1), (74, 0.1 + 0.2 = 0.3)

INSERT INTO numbers VALUES (80, printf('%.20g|%e|%x|%,d|%05.1f', 0.1, 12345.678, 255, 1234567, 3.14159)), (81, printf('%!.26f', 0.1)), (82, 1e15), (83, 1e16 || ''), (84, 123456789.123456789 || '')

UPDATE numbers SET v = -v WHERE typeof(v) = 'real' AND n < 40

-- refused: the sum does not fit

INSERT INTO numbers SELECT 90, sum(v) FROM (SELECT 9223372036854775807 AS v UNION ALL SELECT 1)

-- refused: STRICT means it

INSERT INTO strict_t (i) VALUES ('x')

INSERT INTO strict_t VALUES (1, 2, '3', x'04', '5'), ('1', '2.5', 3, x'', 5), (NULL, NULL, NULL, NULL, NULL)

INSERT INTO strict_t (a) VALUES (1), (1.5), ('1'), (x'31')

-- Text and bytes

CREATE TABLE texts (t TEXT, n TEXT COLLATE NOCASE, r TEXT COLLATE RTRIM)

INSERT INTO texts VALUES ('a', 'a', 'a'), ('A', 'A', 'a  '), ('b', 'b', 'b'), ('ä', 'ä', 'ä'), ('Ä', 'Ä', 'Ä '), ('z', 'Z', 'z'), ('', '', ' '), ('ß', 'ß', 'ß'), ('日本', '日本', '日本')

INSERT INTO texts (t) SELECT group_concat(t, ',') FROM (SELECT t FROM texts ORDER BY t)

INSERT INTO texts (t) SELECT group_concat(n, ',') FROM (SELECT n FROM texts WHERE n IS NOT NULL ORDER BY n, t)

INSERT INTO texts (t) SELECT group_concat(quote(r), ',' ORDER BY r, t) FROM texts WHERE r IS NOT NULL

INSERT INTO texts (t) SELECT count(*) FROM texts WHERE n = 'A'

INSERT INTO texts (t) SELECT count(DISTINCT r) FROM texts

INSERT INTO texts (t) VALUES (upper('straße ñ')), (lower('ÀB')), (length('日本')), (octet_length('日本')), (substr('日本語', -2, 1)), (replace('aaa', 'a', 'bc')), (trim('  x ')), (ltrim('xxa', 'x')), (instr('hello', 'l'))

INSERT INTO texts (t) VALUES (unicode('ñ')), (char(241, 128512)), (hex('ñ')), (quote('it''s')), (quote(x'00ff')), (unhex('4142')), (concat_ws('-', 1, NULL, 'x')), (format('%Q|%w', 'a''b', 'c"d'))

INSERT INTO texts (t) VALUES ('a' || char(0) || 'b'), (CAST(x'ff61' AS TEXT)), ('line' || char(10) || 'feed'), ('tab' || char(9))

CREATE TABLE bytes (id INTEGER PRIMARY KEY, b BLOB)

INSERT INTO bytes (b) VALUES (x''), (x'00'), (x'deadbeef'), (zeroblob(1000)), (randomblob(2000)), (CAST('text' AS BLOB)), ('text'), (1)

INSERT INTO bytes (b) SELECT substr(b, 2, 2) FROM bytes WHERE typeof(b) = 'blob' ORDER BY id

INSERT INTO bytes (b) SELECT group_concat(hex(b)) FROM (SELECT b FROM bytes WHERE length(b) < 10 ORDER BY b, id)

UPDATE bytes SET b = b || x'01' WHERE id = 3

DELETE FROM bytes WHERE b = x'00'

-- refused: a gigabyte

INSERT INTO bytes (b) VALUES (zeroblob(1000000000))

-- refused: or a little less

INSERT INTO bytes (b) VALUES (randomblob(100000000))

-- refused: twice as long each time

WITH RECURSIVE d(x) AS (SELECT 'xxxxxxxxxxxxxxxx' UNION ALL SELECT x || x FROM d) INSERT INTO bytes (b) SELECT x FROM d

-- References

INSERT INTO authors (name) VALUES ('Borges'), ('Lem'), ('Le Guin')

INSERT INTO books (author, title, year) VALUES (1, 'Ficciones', 1944), (2, 'Solaris', 1961), (3, 'The Dispossessed', 1974), (3, 'The Left Hand of Darkness', 1969)

INSERT INTO loans VALUES (1, 'Ana'), (2, 'Bruno'), (NULL, 'nobody')

INSERT INTO shelf VALUES ('borges', 'El Aleph', 1949), ('Cortázar', 'Rayuela', 1963)

UPDATE authors SET id = 30 WHERE name = 'le guin'

DELETE FROM authors WHERE name = 'LEM'

-- refused: no such author

INSERT INTO books (author, title) VALUES (999, 'Nothing')

-- refused: not at the end either

INSERT INTO loans VALUES (999, 'Eva')

-- refused: a unique index of some rows

INSERT INTO loans VALUES (1, 'Carla')

CREATE TABLE parents (id INTEGER PRIMARY KEY)

CREATE TABLE children (p INTEGER REFERENCES parents ON DELETE RESTRICT)

INSERT INTO parents VALUES (1), (2)

INSERT INTO children VALUES (1)

DELETE FROM parents WHERE id = 2

-- refused: it has a child

DELETE FROM parents

-- refused: it has a child

DROP TABLE parents

-- Queries inside of writes

CREATE TABLE sales (day INTEGER, shop TEXT, amount REAL)

WITH RECURSIVE d(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM d WHERE i < 60) INSERT INTO sales SELECT i / 3, char(65 + i % 4), (i * 37 % 101) / 4.0 FROM d

CREATE TABLE report AS SELECT shop, day, amount, sum(amount) OVER w AS running, rank() OVER (PARTITION BY shop ORDER BY amount DESC) AS place, lag(amount, 1, 0) OVER w AS before, ntile(3) OVER w AS third FROM sales WINDOW w AS (PARTITION BY shop ORDER BY day, amount)

INSERT INTO report SELECT shop, -1, avg(amount), sum(amount) FILTER (WHERE day > 10), count(DISTINCT day), min(amount), max(amount) FROM sales GROUP BY shop HAVING count(*) > 1

INSERT INTO report (shop, amount) SELECT shop, first_value(amount) OVER (ORDER BY day, shop, amount ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING EXCLUDE CURRENT ROW) FROM sales WHERE day < 4

INSERT INTO report (shop, day) SELECT shop, day FROM sales WHERE shop = 'A' EXCEPT SELECT shop, day FROM sales WHERE day < 5

INSERT INTO report (shop, day) SELECT shop, day FROM sales INTERSECT SELECT 'B', day FROM sales

INSERT INTO report (shop, day) SELECT a.shop, count(*) FROM sales a LEFT JOIN sales b ON a.day = b.day AND a.shop < b.shop GROUP BY a.shop

INSERT INTO report (shop, day) SELECT coalesce(a.shop, 'none'), b.day FROM (SELECT DISTINCT shop FROM sales) a FULL JOIN (SELECT DISTINCT day FROM sales) b ON unicode(a.shop) - 64 = b.day

UPDATE sales SET amount = (SELECT max(amount) FROM sales s WHERE s.shop = sales.shop) WHERE day = (SELECT max(day) FROM sales)

DELETE FROM sales WHERE (day, shop) IN (SELECT day, shop FROM sales GROUP BY day, shop HAVING count(*) > 1)

WITH big AS MATERIALIZED (SELECT * FROM sales WHERE amount > 20) UPDATE sales SET amount = 0 WHERE EXISTS (SELECT 1 FROM big WHERE big.day = sales.day)

CREATE TABLE tree (id INTEGER PRIMARY KEY, up INTEGER, name TEXT)

INSERT INTO tree VALUES (1, NULL, 'root'), (2, 1, 'a'), (3, 1, 'b'), (4, 2, 'aa'), (5, 4, 'aaa'), (6, 3, 'ba')

WITH RECURSIVE path(id, p) AS (SELECT id, name FROM tree WHERE up IS NULL UNION ALL SELECT t.id, p || '/' || t.name FROM tree t JOIN path ON t.up = path.id) UPDATE tree SET name = (SELECT p FROM path WHERE path.id = tree.id)

DELETE FROM tree WHERE id IN (WITH RECURSIVE under(id) AS (VALUES (2) UNION SELECT t.id FROM tree t JOIN under ON t.up = under.id) SELECT id FROM under) RETURNING id, name

-- Rows without an ORDER BY come as the engine finds them, the same everywhere

CREATE TABLE taken (id INTEGER PRIMARY KEY, what)

INSERT INTO taken (what) SELECT name FROM people

INSERT INTO taken (what) SELECT title FROM books WHERE year > 1900

INSERT INTO taken (what) SELECT DISTINCT shop FROM sales

INSERT INTO taken (what) SELECT a.name FROM authors a, books b WHERE a.id = b.author

INSERT INTO taken (what) SELECT shop FROM sales GROUP BY shop

INSERT INTO taken (what) SELECT value FROM (SELECT amount AS value FROM sales LIMIT 5)

-- JSON

CREATE TABLE json_t (id INTEGER PRIMARY KEY, doc TEXT CHECK (json_valid(doc)), name TEXT AS (doc ->> '$.name') STORED)

CREATE INDEX json_by_tag ON json_t (json_extract(doc, '$.tags[0]'))

INSERT INTO json_t (doc) VALUES ('{"name":"x","tags":["a","b"],"n":1.50}'), (json_object('name', 'y', 'tags', json_array(1, 2.0, NULL, 'é'))), ('[]')

UPDATE json_t SET doc = json_set(doc, '$.n', 3, '$.deep.er', json('true')) WHERE id = 1

UPDATE json_t SET doc = json_patch(doc, '{"name":null}') WHERE id = 2

INSERT INTO json_t (doc) SELECT json_group_array(value) FROM json_t t, json_each(t.doc, '$.tags') WHERE t.id < 3

INSERT INTO json_t (doc) SELECT json_group_object(key, atom) FROM (SELECT key, atom FROM json_tree('{"a":{"b":1,"c":[2,3]}}') WHERE atom IS NOT NULL)

INSERT INTO bytes (b) SELECT jsonb(doc) FROM json_t WHERE id = 1

-- refused: no JSON

INSERT INTO json_t (doc) VALUES ('{')

-- Generated columns, odd names

INSERT INTO made (w, h) VALUES (1, 2), (0.1, 0.2), (NULL, 3)

UPDATE made SET w = w + 1 WHERE area IS NOT NULL RETURNING area, half, label

-- refused: it is generated

INSERT INTO made (area) VALUES (1)

INSERT INTO "odd name" VALUES ('1', '2', '3', '4')

UPDATE "odd name" SET "a b" = [c d] || `e``f`, ñandú = 'ñ'

INSERT INTO pairs VALUES ('a', 2, 1), ('a', 1, 2), ('b', 1, 3)

UPDATE pairs SET b = b + 10 WHERE a = 'a'

-- Full text and ranges

CREATE VIRTUAL TABLE notes USING fts5(title, body, tokenize = 'porter unicode61')

INSERT INTO notes VALUES ('Replication', 'Every node runs the same statements in the same order'), ('Clocks', 'Nodes do not agree about the time'), ('Café', 'Un café, s''il vous plaît')

INSERT INTO notes SELECT name, name || ' runs and ran with nodes' FROM people

UPDATE notes SET body = body || ' again' WHERE notes MATCH 'running'

DELETE FROM notes WHERE notes MATCH 'cafe'

INSERT INTO taken (what) SELECT highlight(notes, 1, '[', ']') FROM notes WHERE notes MATCH 'node' ORDER BY rank

INSERT INTO taken (what) SELECT bm25(notes) FROM notes WHERE notes MATCH 'run NOT order' ORDER BY rowid

INSERT INTO notes (notes) VALUES ('optimize')

CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1, y0, y1)

WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 200) INSERT INTO boxes SELECT i, i % 17, i % 17 + 1.5, i % 13, i % 13 + 2.25 FROM c

DELETE FROM boxes WHERE x0 > 10 AND y1 < 5

INSERT INTO taken (what) SELECT count(*) FROM boxes WHERE x0 < 5 AND x1 > 3 AND y0 < 4

-- refused: a box that is inside out

INSERT INTO boxes VALUES (1000, 5, 1, 0, 0)

-- Connection state begins anew

INSERT INTO taken (what) VALUES (last_insert_rowid()), (changes()), (total_changes())

INSERT INTO taken (what) SELECT sqlite_version()

-- Schemas that change

ALTER TABLE people ADD COLUMN email TEXT DEFAULT 'none'

ALTER TABLE people ADD COLUMN seen INTEGER NOT NULL DEFAULT 0

ALTER TABLE people RENAME COLUMN email TO mail

UPDATE people SET mail = lower(name) || '@example.org'

ALTER TABLE people DROP COLUMN seen

ALTER TABLE taken RENAME TO kept

INSERT INTO kept (what) SELECT mail FROM people

DROP INDEX people_by_lower

DROP TRIGGER people_grow

UPDATE people SET age = age - 1

DROP VIEW shelf

DROP TABLE pairs

DROP TABLE IF EXISTS pairs

CREATE TABLE pairs AS SELECT * FROM people LEFT JOIN authors USING (id)

REINDEX

ANALYZE

INSERT INTO kept (what) SELECT b.title FROM books b JOIN authors a ON a.id = b.author WHERE b.year BETWEEN 1900 AND 2000

INSERT INTO kept (what) SELECT name FROM sqlite_schema WHERE name NOT LIKE 'sqlite_%' AND name NOT LIKE '\_kissvdb%' ESCAPE '\'

DELETE FROM report

INSERT INTO born DEFAULT VALUES

-- refused: such an object is there

CREATE TABLE people (x)

-- What no statement may do

-- refused: other files

ATTACH DATABASE '/tmp/other.db' AS other

-- refused: other files

ATTACH ':memory:' AS other

-- refused: other files

DETACH main

-- refused: other files

VACUUM INTO '/tmp/copy.db'

-- refused: the file is the store's

VACUUM

-- refused: transactions are the store's

BEGIN

-- refused: transactions are the store's

BEGIN IMMEDIATE

-- refused: transactions are the store's

COMMIT

-- refused: transactions are the store's

ROLLBACK

-- refused: transactions are the store's

SAVEPOINT mine

-- refused: transactions are the store's

RELEASE mine

-- refused: settings are the store's

PRAGMA journal_mode = DELETE

-- refused: settings are the store's

PRAGMA foreign_keys = OFF

-- refused: settings are the store's

PRAGMA writable_schema = 1

-- refused: settings are the store's

PRAGMA case_sensitive_like = 1

-- refused: settings are the store's

PRAGMA synchronous(0)

-- refused: code from outside

SELECT load_extension('/tmp/x.so')

-- refused: code from outside

INSERT INTO kept (what) SELECT load_extension('/tmp/x.so')

-- refused: files from outside

INSERT INTO kept (what) SELECT readfile('/etc/hostname')

-- refused: what only one connection sees

CREATE TEMP TABLE mine (x)

-- refused: what only one connection sees

CREATE TEMPORARY VIEW mine AS SELECT 1

-- refused: what only one connection sees

CREATE TABLE temp.mine (x)

-- refused: the schema's own table

UPDATE sqlite_schema SET sql = ''

-- refused: the schema's own table

DELETE FROM sqlite_master

-- refused: the store's own table

INSERT INTO _kissvdb VALUES (1, 2, 3)

-- refused: the store's own table

DROP TABLE _kissvdb

-- refused: the tables of a virtual one

DELETE FROM notes_data

-- refused: two statements

DELETE FROM born; DELETE FROM people

-- refused: no SQL

DROP EVERYTHING

-- refused: half a statement

INSERT INTO people (name

-- refused: it rolls back more than itself

INSERT OR ROLLBACK INTO numbers VALUES (9999, 1), (1, 1)

INSERT OR FAIL INTO numbers (n, v) VALUES (5000, 'stays'), (5001, 'too')

-- refused: a row that was written before the failure goes, too

INSERT OR FAIL INTO numbers (n, v) VALUES (6000, 'goes'), (5000, 'there')

INSERT INTO born DEFAULT VALUES

CREATE TABLE bounded(v)

INSERT INTO bounded SELECT replace(hex(zeroblob(400000)), '0', 'a')

-- refused: one call would take an hour

UPDATE bounded SET v = trim(v, replace(hex(zeroblob(400000)), '0', 'b'))

-- deeply nested

INSERT INTO bounded SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM (SELECT * FROM bounded))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))))

UPDATE bounded SET v = length(v)
