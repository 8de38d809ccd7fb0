// Tests of stale nodes and of what streams survive, against servers that imitate a cluster.
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as pause } from 'node:timers/promises';
import { listen, roundRobin, startNodes } from './imitation.js';
import { KissVDB, KissVDBError } from './kissvdb.js';
import { DEADLINE, eventually, run } from './testing.js';

// A probe that times out on a busy machine would make the client change nodes. Probes therefore time out only in the
// tests that ask for it.
const probesTimeOut = new AsyncLocalStorage(), { timeout } = AbortSignal;
AbortSignal.timeout = ms => timeout(probesTimeOut.getStore() ? ms : DEADLINE);

/** Returns the id of the node that answers a read. */
const reader = async (db, key = 'k') => (await db.get(key))?.value;
const next = async events => (await events.next()).value;
const bounds = node => node.requests('/v1/state').map(({ headers }) => headers['kiss-max-stale']);

/** Reads until the client has discovered `node` and has pinged it. */
const discover = (db, node) => eventually(() => reader(db).then(() => node.requests('/v1/health').length > 0));

/** Checks that a stream continues on another node within 20 s of `fault`, without skipping or repeating an event. */
async function streamSurvives(fault) {
  const [n1, n2] = await startNodes(2), events = new KissVDB(n1.url).stream();
  [n1.head, n2.head] = [1, 3];
  equal((await next(events)).offset, 1);
  await eventually(() => n1.requests('/v1/cluster').length > 0);
  const start = performance.now();
  fault(n1);
  deepEqual([(await next(events)).offset, (await next(events)).offset], [2, 3]);
  ok(performance.now() - start < 20_000);
}

const tests = {
  async 'a client that starts on a stale node uses a distant one'() {
    const [n1, n2] = await startNodes(2), client = () => new KissVDB(n1.url, { retry_ms: 0 });
    [n1.stale, n2.delay, n2.head] = [true, 100, 1];
    equal(await reader(client()), 'n2');
    equal(await reader(client(), 'missing'), 'n2');
    const db = client();
    deepEqual(await Promise.all([db.put('k', 1), db.put('k', 2)]), [{ value: 'n2' }, { value: 'n2' }]);
    deepEqual([n1.writes, n2.writes], [0, 2]);
    deepEqual(new Set(bounds(n1)), new Set(['10000']));
    equal((await next(client().view())).offset, 1);
    equal((await next(client().stream({ since: 'now', progress: true }))).offset, 1);
  },

  async 'a stale node is left, and used again when it has recovered'() {
    const [n1, n2] = await startNodes(2), db = new KissVDB(n1.url);
    n2.delay = 50;
    await discover(db, n2);
    n1.stale = true;
    equal(await reader(db), 'n2');
    const before = bounds(n1).length;
    for (let i = 0; i < 10; i++) deepEqual([await reader(db), (await db.put('k', 1)).value], ['n2', 'n2']);
    equal(bounds(n1).length, before);
    n1.stale = false;
    await eventually(async () => await reader(db) === 'n1');
    equal((await db.put('k', 1)).value, 'n1');
  },

  async 'a node that is not ready is preferred to a stale one, unless it fails'() {
    const [n1, n2] = await startNodes(2), db = new KissVDB(n1.url);
    [n1.stale, n2.ready] = [true, false];
    equal(await reader(db), 'n2');
    n2.reply = () => [503, { error: 'no_leader', retryable: true }];
    equal(await reader(db), 'n1');
    equal(bounds(n2).length, 2);
  },

  async 'a live query reports the lack of a leader after its first attempt'() {
    const [n1] = await startNodes(1), changes = new KissVDB(n1.url).live('SELECT 1');
    n1.ready = false;
    n1.reply = () => [503, { error: 'no_leader', retryable: true }];
    const outage = new Promise(resolve => { changes[Symbol.for('kissvdb.onOutage')] = resolve; });
    const next = changes.next();
    deepEqual([(await outage).code, n1.requests('/v1/sql/live').length], ['no_leader', 1]);
    await Promise.all([changes.return(), next]);
  },

  async 'reads work while all nodes are stale or unreachable'() {
    const [n1, n2, n3] = await startNodes(3), db = new KissVDB(n1.url, { retry_ms: 0 });
    [n1.stale, n2.stale, n3.down] = [true, true, true];
    for (let i = 0; i < 20; i++) ok(await reader(db));
    equal(await reader(db, 'missing'), undefined);
    deepEqual([n1, n2].flatMap(bounds), ['10000', ...Array(21).fill(undefined)]);
    n3.down = false;
    await eventually(async () => await reader(db) === 'n3');
  },

  async 'a single node that has just started is used at once'() {
    const [n1] = await startNodes(1), client = () => new KissVDB(n1.url, { retry_ms: 0 });
    n1.stale = true;
    equal(await reader(client()), 'n1');
    await client().put('k', 1);
    equal(n1.writes, 1);
  },

  async 'a write that a stale node has completed is not repeated'() {
    const [n1, n2] = await startNodes(2);
    n1.reply = response => {
      response.setHeader('Kiss-Stale', 12_000);
      return [200, { value: 'n1' }];
    };
    equal((await new KissVDB(n1.url).put('k', 1)).value, 'n1');
    equal(n2.writes, 0);
  },

  async 'a pending write leaves a node that becomes stale, although no other was known'() {
    const [n1, n2] = await startNodes(2);
    n1.reply = () => { n1.stale = true; };
    equal((await new KissVDB(n1.url).put('k', 1)).value, 'n2');
    const [first, second] = [n1, n2].map(node => node.requests('/v1/state')[0].headers['idempotency-key']);
    equal(first, second);
  },

  async 'a call through a proxy is repeated until it reaches a node that is not stale'() {
    const nodes = await startNodes(3), [n1, n2, n3] = nodes;
    const db = new KissVDB(await roundRobin(nodes), { learn: false, retry_ms: 0, combine: false });
    [n1.stale, n2.stale, n3.head] = [true, true, 1];
    for (let i = 0; i < 5; i++) deepEqual([await reader(db), (await db.put('k', 1)).value], ['n3', 'n3']);
    equal((await next(db.view())).offset, 1);
    n3.stale = true;
    ok(await reader(db));
    const before = nodes.flatMap(bounds).length;
    for (let i = 0; i < 10; i++) ok(await reader(db));
    equal(nodes.flatMap(bounds).length, before + 10);
  },

  async 'the status comes from the given node although it is stale'() {
    const [n1, n2] = await startNodes(2), db = new KissVDB(n1.url);
    [n1.stale, n1.ready] = [true, false];
    equal(await reader(db), 'n2');
    n1.delay = 600; // The client checks the node of a request that takes this long.
    equal((await db.cluster()).node, 'n1');
    n1.down = true;
    equal((await db.cluster()).node, n2.id);
  },

  'a stream leaves a stale node': () => streamSurvives(node => node.fallBehind()),

  'a stream leaves a frozen node': () => probesTimeOut.run(true, streamSurvives, node => { node.frozen = true; }),

  'reads leave a frozen majority for the node that still responds': () => probesTimeOut.run(true, async () => {
    const [n1, n2, n3] = await startNodes(3), db = new KissVDB(n1.url, { retry_ms: 2 * DEADLINE });
    [n2.delay, n3.delay] = [50, 50]; // The client prefers n1.
    await discover(db, n3);
    [n1.frozen, n2.frozen, n3.ready] = [true, true, false];
    const [value, status] = await Promise.all([reader(db), db.cluster()]);
    deepEqual([value, status.node], ['n3', 'n3']);
    n3.stale = true;
    equal(await reader(db), 'n3');
  }),

  async 'a view backs off while all nodes are stale, and survives'() {
    const [n1, n2] = await startNodes(2), views = new KissVDB(n1.url).view();
    [n1.stale, n2.stale] = [true, true];
    equal((await next(views)).offset, 0);
    const start = performance.now();
    for (let offset = 1; offset <= 3; offset++) {
      [n1.head, n2.head] = [offset, offset]; // Only a new connection delivers this event.
      equal((await next(views)).offset, offset);
    }
    ok(performance.now() - start >= (250 + 500 + 1_000) / 2, 'events do not reset the backoff');
    [n2.stale, n2.head] = [false, 4];
    equal((await next(views)).offset, 4);
  },

  async 'a stream from now does not start on a node without a cluster'() {
    const [n1] = await startNodes(1);
    n1.cluster = '';
    const first = next(new KissVDB(n1.url).stream({ since: 'now', progress: true }));
    await eventually(() => n1.requests('/v1/stream').length > 0);
    [n1.cluster, n1.head] = ['c', 5];
    deepEqual(await first.then(({ type, offset }) => [type, offset]), ['progress', 5]);
  },

  async 'a stream survives the empty stream of a proxy that reaches no node'() {
    const [n1] = await startNodes(1);
    let outages = 3;
    const proxy = await listen((request, response) => {
      if (outages === 0) return n1.handle(request, response);
      if (!request.url.startsWith('/v1/stream')) return response.writeHead(502).end();
      outages--;
      return response.writeHead(200, { 'Content-Type': 'text/event-stream' }).end('retry: 1000\n\n');
    });
    equal((await next(new KissVDB(proxy).view())).offset, 0);
  },

  async 'a view survives errors of the token function'() {
    const [n1] = await startNodes(1), offline = new TypeError('fetch failed');
    let errors = [offline];
    const key = async () => (errors.length ? Promise.reject(errors.shift()) : 'token');
    const db = new KissVDB(n1.url, { key, learn: false }), views = db.view();
    equal((await next(views)).offset, 0);
    [errors, n1.head] = [[offline, offline, offline], 1];
    n1.breakStreams();
    equal((await next(views)).offset, 1);
    errors = [new KissVDBError({ error: 'unauthorized', message: 'signed out' })];
    n1.breakStreams();
    await rejects(views.next(), { message: 'signed out' });
    errors = [offline, offline, offline];
    await rejects(db.view().next(), offline);
  },

  async 'a write in doubt is repeated although the token function fails'() {
    const [n1] = await startNodes(1), tokens = ['token'];
    n1.reply = () => {
      n1.reply = undefined;
      return [504, { error: 'timeout', retryable: true }];
    };
    await new KissVDB(n1.url, { key: () => tokens.pop() ?? Promise.reject(new Error('offline')) }).put('k', 1);
    deepEqual(n1.requests('/v1/state').map(({ headers }) => headers.authorization), Array(2).fill('Bearer token'));
  },

  async 'a response without a cluster keeps the offset of the session'() {
    const [n1] = await startNodes(1), db = new KissVDB(n1.url, { learn: false });
    n1.head = 7;
    await db.put('k', 1);
    [n1.cluster, n1.head] = ['', 0];
    await db.cluster();
    equal(db.offset, 7);
    [n1.cluster, n1.head] = ['other', 2];
    await db.cluster();
    equal(db.offset, 2);
  },
};

/** Runs `work` with the property `name` of `object` replaced. */
async function replacing(object, name, value, work) {
  const original = object[name];
  object[name] = value;
  await work().finally(() => { object[name] = original; });
}

/** Makes the client take this process for a page in Electron, which has a browser's limit on connections. */
const inBrowser = (origin, work) => (
  replacing(process.versions, 'chrome', '1', () => replacing(globalThis, 'location', { origin }, work))
);

/** These tests replace globals, and so run one at a time. */
const exclusiveTests = {
  async 'a page spreads its views over the healthy nodes'() {
    const nodes = await startNodes(4), db = new KissVDB(nodes[0].url);
    nodes[3].stale = true;
    const streamsOf = async count => {
      for (const node of nodes) node.received = [];
      const views = Array.from({ length: count }, () => db.view());
      await Promise.all(views.map(next));
      await Promise.all(views.map(view => view.return()));
      return nodes.map(node => node.requests('/v1/stream').length);
    };
    await inBrowser(nodes[0].url, async () => {
      deepEqual(await streamsOf(6), [2, 2, 2, 0]);
      deepEqual(await streamsOf(1), [1, 0, 0, 0]);
    });
    deepEqual(await streamsOf(6), [6, 0, 0, 0]);
  },

  async 'the error of a page names the limit on connections'() {
    const [node] = await startNodes(1), db = new KissVDB(node.url, { retry_ms: 0 });
    await inBrowser(node.url, async () => {
      const view = db.view();
      await next(view);
      node.frozen = true;
      await rejects(probesTimeOut.run(true, () => db.put('k', 1)), /no free connection.*1 in this tab/);
      await view.return();
    });
  },

  async 'an incomplete list of members does not make the client forget a node'() {
    const faults = [
      node => { node.members = () => [{ id: 'n1', url: node.url }, { id: 'n2', url: '' }]; },
      node => { node.members = () => []; },
      node => Object.assign(node, { stale: true, members: () => [{ id: 'n1', url: node.url }] }),
    ];
    for (const fault of faults) {
      const [n1, n2] = await startNodes(2), db = new KissVDB(n1.url), later = Date.now() + DEADLINE;
      await reader(db);
      await eventually(() => n1.requests('/v1/cluster').length === 1);
      await db.cluster(); // The client has read the earlier response by now.
      fault(n1);
      await replacing(Date, 'now', () => later, () => db.cluster());
      await eventually(() => n1.requests('/v1/cluster').length === 4);
      await db.cluster();
      n1.down = true;
      equal(await reader(db.with({ retry_ms: 10_000 })), n2.id);
    }
  },

  async 'a download notices the return of the only node that has the routes for files'() {
    const [n1, n2] = await startNodes(2), db = new KissVDB([n1.url, n2.url], { key: 'key' });
    n2.down = true;
    await discover(db, n2);
    n1.reply = () => {
      n2.down = n1.requests('/v1/file').length < 10;
      return [404, { error: 'not_found' }];
    };
    n2.reply = () => [200, 'the file'];
    equal(await (await db.download('get')).text(), '"the file"');
    ok(n1.requests('/v1/file').length < 25, 'the client has passed over the node in many searches');
  },

  async 'a web page sends no header that would add a preflight'() {
    const [n1, n2] = await startNodes(2);
    n1.stale = true;
    await replacing(globalThis, 'location', { origin: 'http://page' }, async () => {
      equal(await reader(new KissVDB(n1.url), 'missing'), 'n2');
      equal(await reader(new KissVDB(n1.url, { key: 'key' })), 'n2');
      await new KissVDB(n1.url).delete('k');
    });
    await replacing(globalThis, 'location', { origin: n1.url }, () => reader(new KissVDB(n1.url)));
    deepEqual(bounds(n1), [undefined, '10000', '10000', '10000']);
    deepEqual(bounds(n2), [undefined, '10000', '10000', undefined]);
  },

  async 'rows waits for as long as the statement may run'() {
    const [n1] = await startNodes(1), db = new KissVDB(n1.url, { learn: false, statement_timeout_ms: 40_000 });
    const { setTimeout } = globalThis;
    let response;
    n1.reply = given => {
      response = given;
      response.write('{"columns":["n"]}\n[1]\n');
    };
    const rows = db.rows('SELECT n FROM t');
    deepEqual(await next(rows), { n: 1 });
    // The timers that would fire during a pause of 39 s fire at once, and the next row follows them.
    const hurried = (wake, ms, ...values) => setTimeout(wake, ms >= 20_000 && ms <= 39_000 ? 0 : ms, ...values);
    await replacing(globalThis, 'setTimeout', hurried, async () => {
      const [row] = await Promise.all([next(rows), pause(10).then(() => response.end('[2]\n'))]);
      deepEqual(row, { n: 2 });
    });
  },
};

await Promise.all(Object.entries(tests).map(run));
for (const test of Object.entries(exclusiveTests)) await run(test);
process.exit();
