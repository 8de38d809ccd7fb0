// Tests of the choice of nodes, with imitated nodes and a simulated clock. They replace globals, and so run in a
// process of their own.
import { deepEqual, equal } from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { KissVDB } from './kissvdb.js';

const NEARBY = 1, DISTANT = 350;
const latency = { n1: NEARBY, n2: 3 * NEARBY, n3: DISTANT }, timers = [];
let now = 0, calls = {}, work = {}, refusals = {};

performance.now = () => now;
globalThis.setTimeout = (wake, ms = 0) => timers.push({ wake, at: now + ms });
const elapse = ms => new Promise(resolve => { setTimeout(resolve, ms); });

globalThis.fetch = async url => {
  const { host, pathname } = new URL(url), isCall = /^\/v1\/(state|sql)/.test(pathname);
  if (isCall) calls[host] = (calls[host] ?? 0) + 1;
  await elapse(latency[host] + ((isCall && work[host]) || 0));
  const members = Object.keys(latency).map(id => ({ id, url: `http://${id}` })), error = isCall && refusals[host];
  const body = error ? { error, retryable: true } : { cluster: 'c', members, transaction: '0f', columns: [], rows: [] };
  const headers = new Headers({ 'Kiss-Node': host, 'Kiss-Cluster': 'c' });
  return { ok: !error, status: error ? 503 : 200, headers, text: async () => JSON.stringify(body) };
};

let db = new KissVDB('http://n1');

/** Repeats a call every 100 ms, and returns the number of requests by node. */
async function count(times, call = () => db.get('k')) {
  calls = {};
  for (let i = 0; i < times; i++) {
    await call();
    await elapse(100);
  }
  return calls;
}

async function test() {
  equal((await count(100)).n3, undefined, 'no read pays for measuring');

  work = { n1: 2_000 };
  deepEqual(await count(100), { n1: 100 }, 'reads stay on a single endpoint, and slow calls leave it near');
  work = {};
  deepEqual(await count(2, () => db.transaction(tx => tx.query('SELECT 1'))), { n1: 6 }, 'drafts stay on one node');

  Object.assign(latency, { n1: DISTANT, n3: NEARBY });
  await count(300);
  deepEqual(await count(100), { n2: 50, n3: 50 }, 'reads follow the latency');
  equal((await count(2, () => db.put('k', 1))).n1, undefined, 'writes leave a distant node');

  refusals = { n2: 'overloaded', n3: 'overloaded' };
  equal((await count(5)).n1, 5, 'reads fail over to a distant node');
  refusals = {};

  Object.assign(latency, { n1: NEARBY, n3: DISTANT });
  await count(300);
  deepEqual(await count(10, () => db.put('k', 1).then(() => db.get('k'))), { n1: 20 }, 'calls return to the endpoint');

  db = new KissVDB(['http://n1', 'http://n2']);
  await count(100);
  work = { n1: 2_000 };
  deepEqual(await count(100), { n1: 50, n2: 50 }, 'reads rotate among several endpoints, however slow the calls are');
  work = {};
  const drafters = Object.values(await count(2, () => db.transaction(tx => tx.query('SELECT 1'))));
  deepEqual(drafters, [6], 'drafts stay on one of several nodes');
}

test().then(() => process.exit());
for (;;) {
  await setImmediate();
  const { wake, at } = timers.sort((a, b) => a.at - b.at).shift();
  now = at;
  wake();
}
