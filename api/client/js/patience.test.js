// Tests of long statements, with an imitated node and a simulated clock. They replace globals, and so run in a process
// of their own.
import { deepEqual, equal, rejects, throws } from 'node:assert/strict';
import { KissVDB } from './kissvdb.js';

const MINUTE = 60_000, HOUR = 60 * MINUTE;
let now = Date.now(), seen = [], failures = [];

Date.now = () => now;
globalThis.fetch = async (url, { headers }) => {
  const route = new URL(url).pathname.split('/v1/sql/')[1], error = route && failures.shift();
  if (route) seen.push({ route, timeout: headers.get('Kiss-Statement-Timeout'), key: headers.get('Idempotency-Key') });
  if (error) now += 10 * MINUTE;
  if (error === 'lost') throw new TypeError('fetch failed');
  const body = error ? { error, retryable: true } : { transaction: 'f', columns: [], rows: [], aborted: true };
  return Response.json(body, { status: error ? 503 : 200, headers: { 'Kiss-Node': 'n1' } });
};

const db = new KissVDB('http://n1', { learn: false }), patient = db.with({ statement_timeout_ms: HOUR });

for (const [ms, begin] of [[MINUTE, null], [HOUR, HOUR]]) {
  seen = [];
  await db.with({ statement_timeout_ms: ms }).transaction(tx => tx.exec('ANALYZE').then(() => tx.query('SELECT 1')));
  deepEqual(seen.map(r => `${r.route} ${r.timeout}`), [`begin ${begin}`, `exec ${ms}`, `query ${ms}`, `commit ${ms}`]);
}

[seen, failures] = [[], ['lost', 'timeout']];
await patient.exec('ANALYZE');
deepEqual(seen, Array(3).fill(seen[0]));

failures = ['lost', 'no_leader'];
await rejects(patient.exec('ANALYZE'), { code: 'unknown_outcome' });
failures = ['lost'];
await rejects(db.exec('ANALYZE'), { code: 'unknown_outcome' });

failures = ['lost'];
await rejects(db.with({ retry_ms: HOUR }).abortSQL(), { code: 'unknown_outcome' });
equal(await db.abortSQL(), true);

for (const ms of [-1, 0.5, '1', 200 * HOUR]) throws(() => db.with({ statement_timeout_ms: ms }), /whole number/);
