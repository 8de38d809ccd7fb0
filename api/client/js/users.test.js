// Changes the user of the token function at random moments, while requests fail and tokens are refused. No request may
// be sent, and no row stored, for another user. TestJavaScriptUsers runs it: node users.test.js KEY URL SEED
import { deepEqual, equal, ok } from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { createHmac } from 'node:crypto';
import { KissVDB } from './kissvdb.js';
import { seeded } from './testing.js';

const [apiKey, endpoint, seed] = process.argv.slice(2), random = seeded(Number(seed));
const ROUNDS = 20;
/** Each user is a name and a team. */
const USERS = ['ann-red', 'ann-blue', 'bob-red'];
/** The codes with which an operation may fail after its user has signed out. */
const FAILURES = ['unauthorized', 'unknown_outcome', 'transaction_ended'];

/** @type {Map<string, {user: string, revoked: boolean}>} */
const issued = new Map();
/** The user who has begun the running operation. */
const owner = new AsyncLocalStorage();
const { fetch } = globalThis, misdirected = [];
let signedIn = USERS[0], cached;

/** @type {(user: string) => string} */
function issue(user) {
  const [sub, team] = user.split('-'), exp = Math.floor(Date.now() / 1_000) + 3_600 + issued.size;
  const sql = { params: { _me: sub, _team: team }, statements: { add: 'INSERT INTO notes VALUES (:_me, :_team, :body)' } };
  const parts = [{ alg: 'HS256', typ: 'JWT' }, { sub, exp, sql, read: ['*'], write: ['*'] }];
  const text = parts.map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  const token = `${text}.${createHmac('sha256', apiKey).update(text).digest('base64url')}`;
  issued.set(token, { user, revoked: false });
  return token;
}

function maybeChangeUser() {
  if (random(6)) return;
  signedIn = USERS[random(USERS.length)];
  cached = undefined;
}

/** Checks the user of a request, and injects a random fault.
 *  @type {typeof fetch} */
async function faultyFetch(url, init) {
  const token = issued.get(init.headers.get('Authorization')?.slice('Bearer '.length));
  if (!token) return fetch(url, init);
  const owners = [owner.getStore(), ...USERS.filter(user => init.body?.includes(user))];
  if (owners.some(user => user !== token.user)) misdirected.push(`${url} of ${owners} was sent as ${token.user}`);
  maybeChangeUser();
  const fault = ['limit', 'outage', 'loss', 'revocation'][random(16)];
  if (fault === 'outage') throw new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } });
  if (fault === 'limit') {
    return new Response('{"error":"rate_limited","retryable":true}', { status: 429, headers: { 'Kiss-Node': 'n1' } });
  }
  token.revoked ||= fault === 'revocation';
  const headers = new Headers(init.headers);
  if (token.revoked) headers.set('Authorization', 'Bearer revoked');
  const response = await fetch(url, { ...init, headers });
  maybeChangeUser();
  if (fault !== 'loss') return response;
  await response.text();
  throw new Error('the response is lost');
}

const admin = new KissVDB(endpoint, { key: apiKey });
const db = new KissVDB(endpoint, {
  key: async () => (cached ??= issue(signedIn)),
  on_refused(token) {
    if (cached === token) cached = undefined;
    maybeChangeUser();
  },
  page_size: 1, learn: false, wait_for_nodes: true,
});

/** @type {(items: AsyncIterable<unknown>) => Promise<void>} */
async function drain(items) { for await (const item of items) ok(item); }

/** @type {Record<string, (id: string) => Promise<unknown>>} */
const OPERATIONS = {
  call: body => db.exec('CALL add', { body }),
  put: id => db.put(id, 1),
  update: id => db.update(id, () => 1),
  document: id => db.documents('updated').update(id, () => ({})),
  list: () => drain(db.list('doc:pages:')),
  find: () => drain(db.documents('pages').find()),
  points: () => drain(db.vectors('v').find()),
  rows: () => drain(db.rows('SELECT 1')),
  create: () => db.vectors('v').create(1, 'cosine', { exist_ok: true }),
  batch: id => db.vectors('v').deleteBatch(Array(257).fill(id)),
  transaction: () => db.transaction(tx => tx.query('SELECT 1'), { mode: 'read' }),
  lock: async id => (await db.lock(id, 3_600_000)).release(),
  job: async () => (await db.queue('jobs').claim(3_600_000)).ack(),
};

/** Runs an operation for the user who is signed in.
 *  @type {(kind: string, number: string) => Promise<{kind: string, id: string, code?: string}>} */
async function perform(kind, number) {
  maybeChangeUser();
  const id = `${signedIn}-${number}`;
  try {
    await owner.run(signedIn, OPERATIONS[kind], id);
    return { kind, id };
  } catch (error) {
    if (!FAILURES.includes(error.code)) throw error;
    return { kind, id, code: error.code };
  }
}

await admin.exec('CREATE TABLE notes(me, team, body)');
await admin.vectors('v').create(1);
for (const id of ['a', 'b']) {
  await admin.documents('pages').put(id, {});
  await admin.vectors('v').upsert({ id, vector: [1] });
}
await admin.commit(Array.from({ length: ROUNDS }, () => admin.queue('jobs').pushOperation(1)));

// A round has enough concurrent puts to form groups.
const kinds = [...Object.keys(OPERATIONS), ...Array(8).fill('put'), ...Array(3).fill('call')], outcomes = [];
globalThis.fetch = faultyFetch;
for (let round = 0; round < ROUNDS; round++) {
  outcomes.push(...await Promise.all(kinds.map((kind, i) => perform(kind, `${round}-${i}`))));
}

const notes = await admin.query('SELECT * FROM notes');
deepEqual(notes.filter(({ me, team, body }) => !body.startsWith(`${me}-${team}-`)), []);
deepEqual(misdirected, []);
for (const { kind, id, code } of outcomes.filter(({ kind }) => kind === 'call' || kind === 'put')) {
  const writes = kind === 'call' ? notes.filter(({ body }) => body === id).length : (await admin.get(id))?.revision ?? 0;
  if (code === 'unknown_outcome') ok(writes <= 1, id);
  else equal(writes, code ? 0 : 1, id);
}
for (const kind of kinds) ok(outcomes.some(outcome => outcome.kind === kind && !outcome.code), `no ${kind} has succeeded`);
process.exit();
