// Tests how streams end and pause, and how a program learns of an outage, against servers that imitate a cluster.
import { deepEqual, equal, rejects, throws } from 'node:assert/strict';
import { getEventListeners, once } from 'node:events';
import { startNodes } from './imitation.js';
import { eventually, run } from './testing.js';

const page = new EventTarget();
globalThis.addEventListener = page.addEventListener.bind(page);
const { KissVDB } = await import('./kissvdb.js');

const DONE = { done: true, value: undefined };

/** @type {((db: KissVDB) => AsyncGenerator)[]} */
const SUBSCRIPTIONS = [
  db => db.stream(),
  db => db.view(),
  db => db.live('SELECT 1'),
  db => db.liveAll([{ sql: 'SELECT 1' }]),
  db => db.liveCall({ sql: 'SELECT 1' }),
];

/** Starts a node on which every subscription yields one item. `open` has the responses that have not been closed.
 *  @type {() => Promise<{node: any, open: Set<object>}>} */
async function startQuietNode() {
  const [node] = await startNodes(1), open = new Set(), handle = node.handle.bind(node);
  node.head = 1;
  node.reply = response => { response.write(`event: result\ndata: {"offset":${node.head},"results":[{"rows":[]}]}\n\n`); };
  node.handle = (request, response) => {
    open.add(response);
    once(response, 'close').then(() => open.delete(response));
    return handle(request, response);
  };
  return { node, open };
}

/** Checks that a client with a view reports the loss and the return of two nodes.
 *  @param {'down' | 'stale'} fault */
async function reportsOutage(fault) {
  const nodes = await startNodes(2), reports = [];
  const views = new KissVDB(nodes.map(node => node.url), { on_connection: up => reports.push(up) }).view();
  await views.next();
  nodes[0][fault] = true;
  nodes[1].head = 1;
  nodes.forEach(node => node.breakStreams());
  await views.next();
  deepEqual(reports, []);

  const next = views.next();
  nodes[1][fault] = true;
  nodes[1].breakStreams();
  await eventually(() => reports.length);
  Object.assign(nodes[0], { [fault]: false, head: 2 });
  await next;
  deepEqual(reports, [false, true]);
  await views.return();
}

const tests = {
  async 'return ends a subscription that waits for an item'() {
    const { node, open } = await startQuietNode(), { signal } = new AbortController();
    for (const subscribe of SUBSCRIPTIONS) {
      const items = subscribe(new KissVDB(node.url, { signal }));
      await items.next();
      deepEqual(await Promise.all([items.next(), items.return()]), [DONE, DONE]);
      await eventually(() => open.size === 0);
    }
    deepEqual(getEventListeners(signal, 'abort'), []);
  },

  async 'return ends a subscription that waits for a node or a token'() {
    for (const fault of ['down', 'frozen']) {
      const [node] = await startNodes(1), items = new KissVDB(node.url, { wait_for_nodes: true }).view();
      node[fault] = true;
      const next = items.next();
      await eventually(() => node.received.length);
      deepEqual(await Promise.all([next, items.return()]), [DONE, DONE]);
    }
    const [node] = await startNodes(1), items = new KissVDB(node.url, { key: () => new Promise(() => {}) }).view();
    deepEqual(await Promise.all([items.next(), items.return()]), [DONE, DONE]);
  },

  async 'a view uses the stream of a subclass, and return ends that stream'() {
    class Tenant extends KissVDB {
      stream(options) { return super.stream({ ...options, key_prefix: 'tenant-' }); }
    }
    const { node, open } = await startQuietNode(), views = new Tenant(node.url).view();
    await views.next();
    equal([...open].filter(({ req }) => req.url.includes('key_prefix=tenant-')).length, 1);
    deepEqual(await Promise.all([views.next(), views.return()]), [DONE, DONE]);
    await eventually(() => open.size === 0);
  },

  async 'throw and a signal end a subscription with their error'() {
    const { node } = await startQuietNode(), controller = new AbortController(), reason = new Error('signed out');
    const db = new KissVDB(node.url, { signal: controller.signal }), [first, second] = [db.stream(), db.stream()];
    await Promise.all([first.next(), second.next()]);
    await rejects(first.throw(reason), reason);
    const next = second.next();
    controller.abort(reason);
    await rejects(next, reason);
  },

  'a program learns that all nodes are down': () => reportsOutage('down'),
  'a program learns that all nodes are stale': () => reportsOutage('stale'),

  async 'a program that makes no more calls learns that a node is back'() {
    const [node] = await startNodes(1), reports = [];
    node.down = true;
    await rejects(new KissVDB(node.url, { on_connection: up => reports.push(up) }).get('k'), { code: 'unreachable' });
    await eventually(() => reports.length);
    node.down = false;
    await eventually(() => reports.length > 1);
    deepEqual(reports, [false, true]);
  },

  async 'a misplaced on_connection is refused'() {
    const [node] = await startNodes(1);
    throws(() => new KissVDB(node.url, { on_connection: true }), /on_connection must be a function/);
    throws(() => new KissVDB(node.url).with({ on_connection() {} }), /option of the constructor/);
  },
};

/** No loop waits for an item when the page is left, as if each loop were running its body. */
async function pausesWithPage() {
  const { node, open } = await startQuietNode(), db = new KissVDB(node.url);
  const all = SUBSCRIPTIONS.map(subscribe => subscribe(db));
  await Promise.all(all.map(items => items.next()));
  page.dispatchEvent(new Event('pagehide'));
  await eventually(() => open.size === 0);
  const results = [...all, db.view()].map(items => items.next()), ended = db.view();
  deepEqual(await Promise.all([ended.next(), ended.return()]), [DONE, DONE]);
  await db.cluster();
  node.head = 2;
  page.dispatchEvent(new Event('pageshow'));
  for (const { value } of await Promise.all(results)) equal(value.offset, 2);
}

await Promise.all(Object.entries(tests).map(run));
await run(['subscriptions pause while the user is away from the page', pausesWithPage]);
process.exit();
