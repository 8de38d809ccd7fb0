// Runs the cases of script.js and copies.js. TestConsoleScript starts it: node script.test.mjs
import { deepEqual, ok, rejects } from 'node:assert/strict';
import { readFileSync } from 'node:fs';

const read = path => readFileSync(new URL(path, import.meta.url), 'utf8');

// Without a package.json, Node would not load the file as a module.
const moduleURL = source => `data:text/javascript,${encodeURIComponent(source)}`;
const scriptURL = moduleURL(read('script.js'));
const { beginsWithQuery, control, destructive, endsWithRows, setting, statements, steps, tableChange } = await import(scriptURL);
const { FailedCopies } = await import(moduleURL(read('copies.js')
  .replace("'./script.js';", `"${scriptURL}";`)
  .replace("'./i18n.js'", `"${moduleURL('export const t = String;')}"`)));

for (const { sql, ...want } of JSON.parse(read('../client/testdata/transaction_control.json'))) {
  const got = [...statements(sql)].map(({ tokens }) => control(tokens));
  deepEqual({ sql, got }, { sql, got: [want] });
}

for (const [value, on] of [['=ON', true], ['==ON', true], ['(+1)', true], ['== off', false]]) {
  const [{ tokens }] = statements(`PRAGMA foreign_keys${value}`);
  deepEqual(setting(tokens), { name: 'foreign_keys', on }, value);
}

// The node gets an invalid statement together with its neighbors, so none of them takes effect.
deepEqual(steps('DELETE FROM t; COMMIT t1; SELECT 1; ROLLBACK TO a'), [
  { verb: 'other', sql: 'DELETE FROM t; COMMIT t1; SELECT 1' },
  { verb: 'rollback_to', name: 'a', sql: 'ROLLBACK TO a' },
]);

for (const sql of [
  'drop view v',
  'ALTER TABLE t DROP a',
  'DELETE FROM t -- WHERE id = 1',
  `UPDATE t SET "where" = 'where'`,
  'UPDATE t SET a = (SELECT b FROM u WHERE id = 1)',
  'WITH old(id) AS (SELECT id FROM t WHERE a) DELETE FROM t RETURNING id',
]) deepEqual(destructive(`SELECT 1; /* first */ ${sql}`), [sql]);

for (const sql of [
  'DELETE FROM t WHERE id = 1',
  "SELECT '; DROP TABLE t'",
  'EXPLAIN DELETE FROM t',
  'ALTER TABLE t ADD "drop" REFERENCES u ON DELETE CASCADE',
  'WITH n AS (SELECT 1) INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1',
  'CREATE TRIGGER g AFTER UPDATE ON t BEGIN SELECT 1; DELETE FROM u; END',
]) deepEqual(destructive(sql), []);

for (const [sql, want] of Object.entries({
  'SELECT * FROM t; DELETE FROM t': false,
  'SELECT * FROM t; WITH n AS (SELECT 1) REPLACE INTO t SELECT * FROM n': false,
  'BEGIN; DELETE FROM t; SELECT * FROM t; ROLLBACK': false,
  'BEGIN; DELETE FROM t; SELECT * FROM t; COMMIT;': true,
  'DELETE FROM t RETURNING id': true,
})) deepEqual([sql, endsWithRows(sql)], [sql, want]);

for (const [sql, want] of Object.entries({
  '/* first */ WITH n AS (SELECT 1) SELECT * FROM n': true,
  'WITH n AS (SELECT 1 SELECT * FROM n': true, // Even a token that cannot write gets the syntax error.
  'WITH n AS (SELECT 1) INSERT INTO t SELECT * FROM n': false,
  '': false,
})) deepEqual([sql, beginsWithQuery(sql)], [sql, want]);

for (const [sql, want] of Object.entries({
  'INSERT OR IGNORE INTO main."Copy" SELECT a, b FROM q, main.k JOIN (p)': ['fill', 'copy', '', 'q', 'k', '(', 'p'],
  'WITH old AS (SELECT * FROM k) REPLACE INTO copy SELECT * FROM old': ['fill', 'copy', '', 'k', 'old'],
  'CREATE TABLE IF NOT EXISTS copy AS SELECT * FROM k': ['fill', 'copy', '', 'k'],
  'INSERT INTO k (a, b) VALUES (c, d)': ['fill', 'k', ''],
  'INSERT INTO k SELECT * FROM k': ['fill', 'k', ''],
  'ALTER TABLE [k] RENAME TO `old`': ['rename', 'k', 'old'],
  'DROP TABLE IF EXISTS main.k': ['drop', 'k', ''],
  'DROP TABLE IF EXISTS if': ['drop', 'if', ''],
  'INSERT INTO copy SELECT * FROM if NOT INDEXED': ['fill', 'copy', '', 'if'],
})) {
  const [{ tokens }] = statements(sql), { verb, name, newName, sources } = tableChange(tokens);
  deepEqual([sql, verb, name, newName, ...sources], [sql, ...want]);
}

const tokensOf = sql => [...statements(sql)].map(({ tokens }) => tokens);
const succeed = (copies, sql) => copies.guard(tokensOf(sql), async () => {});
const fail = (copies, sql) => rejects(copies.guard(tokensOf(sql), () => Promise.reject(new Error('failed'))), /^Error: failed/);

const COPY = 'INSERT INTO copy SELECT * FROM k';
for (const [failed, later, isHeld, dropped = 'k'] of [
  ['INSRT INTO copy SELECT * FROM k', '', true],
  ['SELECT * INTO copy FROM k', '', true],
  ['CREATE OR REPLACE TABLE copy AS SELECT * FROM k', '', true],
  ['WITH old AS (SELECT * FROM k INSERT INTO copy SELECT * FROM old', '', true],
  [COPY, `EXPLAIN ${COPY}`, true],
  [COPY, `CREATE TRIGGER r AFTER INSERT ON q BEGIN ${COPY}; END`, true],
  [COPY, 'INSERT INTO other SELECT * FROM k', true],
  [COPY, 'ALTER TABLE k RENAME TO old', true, 'old'],
  [COPY, `ALTER TABLE copy RENAME TO other; ${COPY}`, true],
  [COPY, COPY, false],
  [COPY, 'ALTER TABLE copy RENAME TO other; INSERT INTO other SELECT * FROM k', false],
  [COPY, 'DROP TABLE copy; INSERT INTO other SELECT * FROM k', false],
]) {
  const copies = new FailedCopies();
  await fail(copies, failed);
  await succeed(copies, later);
  if (isHeld) await rejects(succeed(copies, `DROP TABLE ${dropped}`), /Copying the rows/, `${failed}; ${later}`);
  await succeed(copies, `DROP TABLE ${dropped}`);
}

for (const [slow, isHeld] of [['UPDATE other SET n = 1', true], ['DROP TABLE k', false]]) {
  // A write that began before the failed copy succeeds after it.
  const copies = new FailedCopies();
  await copies.guard(tokensOf(slow), () => fail(copies, COPY));
  if (isHeld) await rejects(succeed(copies, 'DROP TABLE k'), /Copying the rows/, slow);
  await succeed(copies, 'DROP TABLE k');
}

{ // Each value after a FROM counts as a source. With quadratic work, this dump of 3 MB takes minutes.
  const row = (_, i) => `INSERT INTO t VALUES ((SELECT id FROM p), ${i}, 'a${i}');`;
  const dump = Array.from({ length: 50_000 }, row).join('');
  const copies = new FailedCopies(), before = process.cpuUsage();
  await fail(copies, dump);
  await succeed(copies, dump);
  ok(process.cpuUsage(before).user < 20e6, 'a dump that has failed takes more than 20 s of CPU time');
}
