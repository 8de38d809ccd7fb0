// Makes the calls of a plan in each of its states of the database, and prints the types that each column has had.

import { readFileSync } from 'node:fs';
import { KissVDB, KissVDBError } from '../../../api/client/js/kissvdb.js';

/** @type {{url: string, key: string, token: string, states: string[], queries: string[], writes: string[]}} */
const plan = JSON.parse(readFileSync(0, 'utf8'));
const admin = new KissVDB(plan.url, { key: plan.key }), db = new KissVDB(plan.url, { key: plan.token });
const params = [null, 1, 1.5, 'a', 2n ** 60n, new Uint8Array(1)];

/** @type {Record<string, Record<string, Record<string, true>>>} The types by call and column. */
const seen = {};

/** @type {(value: unknown) => string} */
const typeOf = value => (value === null ? 'null' : value instanceof Uint8Array ? 'Uint8Array' : typeof value);

/** @type {(name: string, call: Promise<Record<string, unknown>[]>) => Promise<void>} */
async function observe(name, call) {
  try {
    for (const row of await call) {
      for (const [column, value] of Object.entries(row)) ((seen[name] ??= {})[column] ??= {})[typeOf(value)] = true;
    }
  } catch (error) {
    // Some values overflow, or are no JSON.
    if (!(error instanceof KissVDBError) || error.status !== 400) throw error;
  }
}

for (const [i, state] of plan.states.entries()) {
  const p = params[i % params.length];
  await admin.script(state);
  for (const name of plan.queries) await observe(name, db.query(`CALL ${name}`, { p }));
  for (const name of plan.writes) await observe(name, db.exec(`CALL ${name}`, { p }).then(result => result.rows));
}
console.log(JSON.stringify(seen));
