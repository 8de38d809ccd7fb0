// Runs the cases of transaction control. TestConsoleScript starts it: node script.test.mjs
import { deepEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';

const read = path => readFileSync(new URL(path, import.meta.url), 'utf8');

// Without a package.json, Node would not load the file as a module.
const { control, statements, steps } = await import(`data:text/javascript,${encodeURIComponent(read('script.js'))}`);

for (const { sql, ...want } of JSON.parse(read('../client/testdata/transaction_control.json'))) {
  const got = [...statements(sql)].map(({ tokens }) => control(tokens));
  deepEqual({ sql, got }, { sql, got: [want] });
}

// The node gets an invalid statement together with its neighbors, so none of them takes effect.
deepEqual(steps('DELETE FROM t; COMMIT t1; SELECT 1; ROLLBACK TO a'), [
  { verb: 'other', sql: 'DELETE FROM t; COMMIT t1; SELECT 1' },
  { verb: 'rollback_to', name: 'a', sql: 'ROLLBACK TO a' },
]);
