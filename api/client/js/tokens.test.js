// Tests how calls and streams replace a refused token, against servers that imitate a cluster.
import { deepEqual, equal, rejects, throws } from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { startNodes } from './imitation.js';
import { KissVDB } from './kissvdb.js';
import { grantsOf } from './src/claims.js';
import { eventually, run, seeded, sharedCases } from './testing.js';

const UNAUTHORIZED = [401, { error: 'unauthorized' }], FORBIDDEN = [403, { error: 'forbidden' }];
const LIMITED = [429, { error: 'rate_limited', retryable: true }], IN_DOUBT = [504, { error: 'timeout', retryable: true }];
const OK = [200, { rows: [], results: [{}] }];
const NO_JOB = [200, { documents: [] }], ONE_JOB = [200, { documents: [{ id: 'a', revision: 1, doc: { attempts: 1 } }] }];

/** Replies to a live query with one result, after which the token expires.
 *  @param {import('node:http').ServerResponse} response */
function resultThenExpiry(response) {
  response.end('event: result\ndata: {"offset":0,"results":[{"rows":[]}]}\n\nevent: expired\ndata: {}\n\n');
}

/** Returns a token with the given payload, or the text itself if it is not a JSON object.
 *  @type {(text: string) => string} */
const encode = text => (text.startsWith('{') ? `e30.${Buffer.from(text).toString('base64url')}.c2ln` : text);
const ann = [1, 2, 3, 4].map(exp => encode(`{"sub":"ann","exp":${exp}}`)), bob = encode('{"sub":"bob"}');

/** Starts a node that gives the `replies` and then succeeds, and a client that caches each of the `tokens` until it is
 *  refused. `sent` returns the tokens that the node has received.
 *  @type {(tokens: string[], replies: any[]) => Promise<{db: KissVDB, node: any, refused: string[], sent: Function}>} */
async function start(tokens, replies) {
  const [node] = await startNodes(1), refused = [];
  node.reply = response => {
    const reply = replies.shift() ?? OK;
    return typeof reply === 'function' ? reply(response) : reply;
  };
  const on_refused = async token => { refused.push(await nextTurn(token)); };
  const db = new KissVDB(node.url, { key: () => tokens[refused.length], on_refused, learn: false });
  const sent = (path = '/v1/s') => node.requests(path).map(({ headers }) => headers.authorization?.slice('Bearer '.length));
  return { db, node, refused, sent };
}

/** The calls of the situations in tokens.json. */
const CALLS = {
  read: db => db.query('CALL mine'),
  write: db => db.put('k', 1),
  call: db => db.exec('CALL add'),
  unknown_write: db => db.exec('DELETE FROM t'),
  unknown_call: db => db.execAll([{ sql: 'CALL add' }]),
};

/** @param {{refused: string, fresh: string, continues: string[]}} given */
async function checkSharedCase({ refused, fresh, continues }) {
  for (const [situation, call] of Object.entries(CALLS)) {
    const unknown = situation.startsWith('unknown'), failure = unknown ? 'unknown_outcome' : 'unauthorized';
    const { db } = await start([refused, fresh].map(encode), unknown ? [IN_DOUBT, UNAUTHORIZED] : [UNAUTHORIZED]);
    const outcome = await call(db).then(() => 'continues', error => error.code);
    deepEqual([situation, outcome], [situation, continues.includes(situation) ? 'continues' : failure]);
  }
}

/** Starts puts that get no response, so that the next put joins a group.
 *  @type {(db: KissVDB, node: any) => Promise<void>} */
async function occupy(db, node) {
  node.frozen = true;
  for (let i = 0; i < 4; i++) db.put('ahead', 1).catch(() => {});
  await eventually(() => node.requests('/v1/state/ahead').length >= 4);
  node.frozen = false;
}

const tests = {
  async 'a call keeps its first token until that token is refused'() {
    const { db, sent } = await start([], [LIMITED, IN_DOUBT]), tokens = [...ann];
    await db.with({ key: () => tokens.shift() }).put('k', 1);
    deepEqual(sent(), [ann[0], ann[0], ann[0]]);
  },

  async 'a token that a proxy refuses is replaced'() {
    const { db, sent } = await start(ann, [response => {
      response.removeHeader('Kiss-Node');
      response.writeHead(401).end();
    }]);
    await db.put('k', 1);
    deepEqual(sent(), [ann[0], ann[1]]);
  },

  async 'a worker changes its user between jobs'() {
    const tokens = [ann[0]], { db, sent } = await start(tokens, [ONE_JOB, OK, NO_JOB]);
    await db.queue('jobs').work(60_000, () => { tokens[0] = bob; }, { wait_ms: 0 });
    deepEqual(sent('/v1/'), [ann[0], ann[0], bob]);
  },

  async 'a waiting worker outlasts its user, but not a refused claim'() {
    const { db, node, sent } = await start([ann[0], bob, ann[1]], [NO_JOB, UNAUTHORIZED, UNAUTHORIZED]);
    node.repliesToStreams = true;
    await rejects(db.queue('jobs').work(60_000, () => {}), { code: 'unauthorized' });
    deepEqual(sent('/v1/doc/'), [ann[0], bob]);
  },

  async 'a token is replaced twice in a row, even without time for retries'() {
    for (const call of [CALLS.write, db => db.rows('SELECT 1').next(), db => db.live('SELECT 1').next()]) {
      const { db, sent, refused } = await start(ann, Array(4).fill(UNAUTHORIZED));
      await rejects(call(db.with({ retry_ms: 0 })), { code: 'unauthorized' });
      deepEqual([sent(), refused], [ann.slice(0, 3), ann.slice(0, 3)]);
    }
    const { db } = await start(ann, [UNAUTHORIZED, UNAUTHORIZED, LIMITED, UNAUTHORIZED]);
    await db.put('k', 1);
  },

  async 'only a CALL replaces its token after 403'() {
    const { db, refused } = await start(ann, [FORBIDDEN, FORBIDDEN, OK, FORBIDDEN, resultThenExpiry]);
    await rejects(db.exec('DELETE FROM t'), { code: 'forbidden' });
    deepEqual(refused, []);
    await db.exec('CALL add');
    await db.live('CALL mine').next();
    deepEqual(refused, ann.slice(0, 2));
  },

  async 'a slow clock costs both a token and an idempotency key'() {
    const { db } = await start(ann, [UNAUTHORIZED, [422, { error: 'idempotency_expired' }]]);
    await db.put('k', 1);
  },

  async 'a failed callback becomes the cause of the refusal'() {
    const cause = new Error('offline'), fail = () => { throw cause; }, tokens = [ann[0]];
    const { db } = await start(ann, [UNAUTHORIZED, IN_DOUBT, UNAUTHORIZED]);
    await rejects(db.with({ on_refused: fail }).put('k', 1), { code: 'unauthorized', cause });
    await rejects(db.with({ key: () => tokens.pop() ?? fail() }).put('k', 1), { code: 'unknown_outcome' });
    throws(() => db.with({ on_refused: 'drop' }), /on_refused must be a function/);
  },

  async 'a live query accepts another user only when it reconnects'() {
    const opening = await start([ann[0], bob], [UNAUTHORIZED]);
    await rejects(opening.db.live('CALL mine').next(), { code: 'unauthorized' });
    const replies = Array(5).fill([resultThenExpiry, UNAUTHORIZED]).flat();
    const { db, refused } = await start([...ann, bob, bob], replies), results = db.live('CALL mine');
    for (let i = 0; i < 5; i++) await results.next();
    await rejects(results.next(), { code: 'unauthorized' });
    deepEqual(refused, [...ann, bob]);
  },

  async 'the calls of a group replace their token in their own contexts'() {
    const started = await start([], [UNAUTHORIZED]), context = new AsyncLocalStorage();
    const db = started.db.with({ key: () => context.getStore()?.shift() });
    await occupy(db, started.node);
    const puts = [bob, ann[1]].map(next => context.run([ann[0], next], () => db.put('k', 1)));
    deepEqual((await Promise.allSettled(puts)).map(put => put.reason?.code), ['unauthorized', undefined]);
    deepEqual([started.sent('/v1/tx'), started.sent('/v1/state/k')], [[ann[0]], [ann[1]]]);
  },

  async 'a group in doubt replaces its token and keeps its idempotency key'() {
    const { db, node, sent } = await start(ann, [IN_DOUBT, UNAUTHORIZED]);
    await occupy(db, node);
    await db.put('k', 1);
    deepEqual(sent('/v1/tx'), [ann[0], ann[0], ann[1]]);
    equal(new Set(node.requests('/v1/tx').map(({ headers }) => headers['idempotency-key'])).size, 1);
  },

  async 'a write that waits for an aborted write keeps its user'() {
    let held;
    const tokens = [ann[0]], controller = new AbortController();
    const { db, node, sent } = await start(tokens, [response => { held = response; }]);
    await occupy(db, node);
    const group = Promise.allSettled([db.with({ signal: controller.signal }).put('k', 1), db.put('stays', 1)]);
    await eventually(() => held);
    controller.abort();
    const later = db.put('k', 2);
    tokens[0] = bob;
    held.end('{"results":[{},{}]}');
    await Promise.all([group, later]);
    deepEqual(sent('/v1/state/k'), [ann[0]]);
  },

  async 'a delete by filter keeps its user for all requests'() {
    const tokens = [ann[0]], { db, sent } = await start([], [[200, { more: true }], [200, {}]]);
    await db.with({ key: () => tokens.pop() ?? bob }).documents('d').deleteMatching({ n: 1 });
    deepEqual(sent('/v1/'), [ann[0], ann[0]]);
  },

  async 'a subclass sees all requests of an operation, which keep their user'() {
    const seen = [];
    class Tenant extends KissVDB {
      #prefix = 'tenant-';

      async call(method, path, call) {
        seen.push(await nextTurn(path));
        return super.call(method, path.replace('/doc/', `/doc/${this.#prefix}`), { ...call });
      }

      lines(method, path, call) {
        seen.push(path);
        return super.lines(method, path, call);
      }
    }
    const { node, sent } = await start([], [[200, { more: true }], [200, {}], [200, { transaction: '1' }]]);
    const tokens = [ann[0]], db = new Tenant(node.url, { key: () => tokens.pop() ?? bob, learn: false });
    await db.documents('d').deleteMatching({ n: 1 });
    deepEqual(sent('/v1/doc/tenant-d/'), [ann[0], ann[0]]);

    tokens.push(ann[1]);
    await db.transaction(tx => tx.rows('SELECT 1').next());
    deepEqual(seen.slice(-2), ['/v1/sql/query', '/v1/sql/commit']);
    deepEqual(sent('/v1/sql/'), [ann[1], ann[1], ann[1]]);
  },

  async 'a call that a subclass passes to another client has the token of that client'() {
    const other = await start([bob], [[200, {}]]), { node, sent } = await start([], [[200, {}]]);
    class Mirrored extends KissVDB {
      async call(method, path, call) {
        await super.call(method, path, structuredClone(call));
        return other.db.call(method, path, call);
      }
    }
    await new Mirrored(node.url, { key: () => ann[0], learn: false }).documents('d').deleteMatching({ n: 1 });
    deepEqual([sent('/v1/'), other.sent('/v1/')], [[ann[0]], [bob]]);
  },

  async 'only the waiters of one user share a view of a queue'() {
    const tokens = [], { db, sent } = await start(tokens, Array(3).fill([200, { documents: [] }])), queue = db.queue('q');
    for (tokens[0] of [ann[0], ann[0], bob]) queue.claim(1_000);
    await eventually(() => sent('/v1/stream').length >= 2);
    deepEqual(sent('/v1/stream').sort(), [ann[0], bob].sort());
  },

  async 'damaged claims equal the original claims only if their JSON does'() {
    const random = seeded(1), text = '{"sub":"a\\"1","sql":{"params":{"_me":-7.5,"_all":[1,null]}}}';
    for (let i = 0; i < 2_000; i++) {
      const at = random(text.length);
      const damaged = text.slice(0, at) + text[random(text.length)] + text.slice(at + random(3));
      if (grantsOf(encode(damaged)) === grantsOf(encode(text))) deepEqual(JSON.parse(damaged), JSON.parse(text));
    }
  },
};

// A probe that times out on a busy machine would make the client repeat a request.
AbortSignal.timeout = () => new AbortController().signal;
await Promise.all(sharedCases('tokens.json').map(given => run([given.name, () => checkSharedCase(given)])));
await Promise.all(Object.entries(tests).map(run));
process.exit();
