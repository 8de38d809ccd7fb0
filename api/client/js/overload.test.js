// Tests of the retry budget, with imitated nodes and a simulated clock. They replace globals, and so run in a process
// of their own.
import { equal, ok } from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { KissVDB } from './kissvdb.js';

/** The number of concurrent calls. */
const CROWD = 500;
const timers = new Set();
let now = 0, start = 0, attempts = 0, probes = 0, pending = 0, work = 20, refuses;

performance.now = () => now;
Date.now = () => Math.floor(now);
globalThis.setTimeout = (wake, ms = 0) => schedule({ wake, at: now + ms });
globalThis.setInterval = (wake, every) => schedule({ wake, at: now + every, every });
globalThis.clearTimeout = globalThis.clearInterval = timer => timers.delete(timer);
const elapse = ms => new Promise(resolve => { setTimeout(resolve, ms); });

function schedule(timer) {
  timers.add(timer);
  return timer;
}

globalThis.fetch = async (url, { signal }) => {
  const { host, pathname } = new URL(url), isCall = /^\/v1\/(state|sql)/.test(pathname);
  if (isCall) attempts++;
  if (pathname === '/readyz') probes++;
  pending += Number(isCall);
  await Promise.race([elapse(isCall ? work : 1), new Promise(resolve => signal.addEventListener('abort', resolve))]);
  pending -= Number(isCall);
  signal.throwIfAborted();
  const refused = isCall && refuses(host, now - start);
  const body = refused ? { error: 'overloaded', retryable: true } : { members: [], columns: [], rows: [] };
  const headers = new Headers({ 'Kiss-Node': host, 'Kiss-Cluster': 'c', ...(refused && { 'Retry-After': '1' }) });
  return { ok: !refused, status: refused ? 503 : 200, headers, text: async () => JSON.stringify(body) };
};

/** Makes a crowd of calls within a second, each with the given patience in ms, and returns how many have failed. */
async function failures(patience, refusal, call = db => db.query('SELECT 1')) {
  const db = new KissVDB(['http://n1', 'http://n2', 'http://n3']), calls = [];
  [start, attempts, probes, refuses] = [now, 0, 0, refusal];
  for (let i = 0; i < CROWD; i++) {
    const caller = new AbortController(), timer = setTimeout(() => caller.abort(), patience);
    calls.push(call(db.with({ signal: caller.signal })).then(() => 0, () => 1).finally(() => clearTimeout(timer)));
    await elapse(1_000 / CROWD);
  }
  return (await Promise.all(calls)).reduce((a, b) => a + b);
}

async function test() {
  const always = () => true;
  for (const call of [db => db.query('SELECT 1'), db => db.begin()]) {
    await failures(3_000, always, call);
    await elapse(120_000); // No call may be retried after its caller has left.
    ok(attempts <= 1.1 * CROWD, `${CROWD} calls of ${call} have made ${attempts} attempts`);
    equal(probes, 0, 'an overloaded node counts as ready');
  }

  equal(await failures(3_000, (_, ms) => ms < 1_000), 0, 'calls outlast a short overload');
  equal(await failures(60_000, (_, ms) => ms < 50_000), 0, 'patient calls outlast a long overload');
  equal(await failures(1_000, node => node === 'n1'), 0, 'reads leave an overloaded node at once');
  equal(await failures(60_000, node => node !== 'n3'), 0, 'patient reads find the only idle node');

  await failures(500, always, db => db.touch('lease', 1_000));
  equal(attempts, 2 * CROWD, 'renewals do not wait for the budget');

  work = 10_000;
  await failures(3_000, always);
  equal(attempts, CROWD, 'a call waits for a slow node');
  equal(pending, 0, 'the request of a caller that gives up is aborted');
  ok(probes <= CROWD / 10, `${CROWD} waiting calls have sent ${probes} probes`);
}

test().then(() => process.exit());
for (;;) {
  await setImmediate();
  let timer = { at: Infinity };
  for (const other of timers) if (other.at < timer.at) timer = other;
  now = timer.at;
  if (timer.every) timer.at += timer.every;
  else timers.delete(timer);
  timer.wake();
}
