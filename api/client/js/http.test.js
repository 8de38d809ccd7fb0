// Tests of the bytes that the client sends and receives, against a server that imitates a node. test.js runs them.
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { KissVDB } from './kissvdb.js';

/** @typedef {{method: string, url: string, headers: Record<string, string>, body: Buffer}} Received */
/** @typedef {{status?: number, headers?: Record<string, string>, body?: string | Buffer}} Reply */

const NODE = { 'Kiss-Node': 'n1' }, GZIP = { ...NODE, 'Content-Encoding': 'gzip' };
const TOO_LARGE = { status: 413, headers: {}, body: '<html>' }, LOST = { status: 0 };
const ITEM = { key: 'k', value: 'año', revision: 1 };
const DISPATCHER = Symbol.for('undici.globalDispatcher.2');

/** Starts a server, and returns its client. A request succeeds unless `reply` returns something else for it.
 *  @type {(reply?: (request: Received) => Reply | undefined) => Promise<{db: KissVDB, received: Received[]}>} */
async function serve(reply = () => undefined) {
  const received = [];
  const server = createServer(async (incoming, response) => {
    const { method, url } = incoming, request = { method, url, headers: incoming.headers, body: await buffer(incoming) };
    if (!url.startsWith('/v1/')) return response.end();
    received.push(request);
    const results = url.startsWith('/v1/tx') ? JSON.parse(request.body).operations.map(() => ITEM) : undefined;
    const { status = 200, headers = NODE, body = JSON.stringify({ ...ITEM, results }) } = reply(request) ?? {};
    return status ? response.writeHead(status, headers).end(body) : response.destroy();
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return { db: new KissVDB(`http://127.0.0.1:${server.address().port}`, { learn: false }), received };
}

/** Runs `work` with the global `name` temporarily set to `value`.
 *  @type {<T>(name: string | symbol, value: unknown, work: () => Promise<T>) => Promise<T>} */
function withGlobal(name, value, work) {
  const original = globalThis[name];
  globalThis[name] = value;
  return work().finally(() => { globalThis[name] = original; });
}

/** @type {<T>(work: () => Promise<T>) => Promise<T>} */
const throughFetch = work => withGlobal('fetch', fetch.bind(globalThis), work);

/** @type {(work: () => Promise<unknown>) => Promise<boolean>} */
async function usesNodeHTTP(work) {
  let used = false;
  const note = () => { used = true; };
  subscribe('http.client.request.start', note);
  await work().finally(() => unsubscribe('http.client.request.start', note));
  return used;
}

/** @type {<T>(length: number, call: (key: string) => Promise<T>) => Promise<T[]>} */
const crowd = (length, call) => Promise.all(Array.from({ length }, (_, i) => call(`k${i}`)));

export const httpTests = {
  async 'node:http and fetch send the same requests'() {
    const { db, received } = await serve();
    const client = db.with({ key: 'contraseña', idempotency_key: 'año-1', retry_ms: 0 });
    const observe = async call => [await call().catch(error => error.code), received.splice(0)];
    equal(await usesNodeHTTP(() => observe(() => client.get('k'))), true);
    for (const method of ['GET', 'PUT', 'POST', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS', 'delete']) {
      for (const path of ['/v1/state/a%2Fb', '/v1/state/ñ "中"', '/v1/a/../b']) {
        for (const body of [undefined, null, { text: 'ñ中😀\ud800' }, 'x'.repeat(100_000)]) {
          const call = () => client.call(method, path, { body, query: { prefix: "ñ &'", filter: { a: 1 } } });
          deepEqual(await observe(call), await throughFetch(() => observe(call)));
        }
      }
    }
  },

  async 'a global Agent with any configuration is used'() {
    const { db } = await serve();
    await db.get('k');
    const Agent = globalThis[DISPATCHER].constructor;
    const agents = [
      new Agent({ connections: 1 }),
      new Agent({ connect: { timeout: 30_000 } }),
      new Agent({ factory: () => new Agent() }),
      new Agent().on('connect', () => {}),
    ];
    for (const agent of agents) equal(await withGlobal(DISPATCHER, agent, () => usesNodeHTTP(() => db.get('k'))), false);
  },

  async 'responses are compressed'() {
    const { db, received } = await serve(() => ({ headers: GZIP, body: gzipSync(JSON.stringify(ITEM)) }));
    deepEqual(await db.with({ retry_ms: 0 }).get('k'), ITEM);
    ok(received[0].headers['accept-encoding'].includes('gzip'));
  },

  async 'groups are compressed unless their items were small'() {
    let value;
    const { db, received } = await serve(({ url, body }) => {
      if (!url.includes('batch_get')) return undefined;
      return { body: JSON.stringify({ results: JSON.parse(body).keys.map(() => ({ ...ITEM, value })) }) };
    });
    for (value of ['small', 'large'.repeat(300), 'small']) await crowd(8, key => db.get(key));
    const groups = received.filter(({ url }) => url.includes('batch_get'));
    deepEqual(groups.map(({ headers }) => headers['accept-encoding'].includes('gzip')), [true, false, true]);
  },

  async 'reads go alone if the response to their group is too large'() {
    const body = JSON.stringify({ results: Array(4).fill({ value: 'x'.repeat(2 ** 22) }) });
    for (const reply of [{ body }, { headers: GZIP, body: gzipSync(body) }]) {
      const { db, received } = await serve(({ url }) => (url.includes('batch_get') ? reply : undefined));
      if (await usesNodeHTTP(() => crowd(8, key => db.get(key)))) equal(received.length, 9);
    }
  },

  async 'reads go alone if fetch cannot make a string of their items'() {
    const { db } = await serve(), { fetch } = globalThis;
    const text = () => Promise.reject(new RangeError('Invalid string length'));
    const failing = async (url, init) => Object.assign(await fetch(url, init), url.includes('batch_get') && { text });
    const hurried = db.with({ retry_ms: 0 });
    deepEqual(await withGlobal('fetch', failing, () => crowd(8, key => hurried.get(key))), Array(8).fill(ITEM));
  },

  async 'a group stays below 1 MiB'() {
    const { db, received } = await serve();
    for (const length of [2_600, 3_000]) await crowd(140, key => db.put(key, '中'.repeat(length)));
    ok(received.every(({ body }) => body.length < 2 ** 20));
  },

  async 'calls go alone if a proxy refuses the size of their group'() {
    const { db } = await serve(({ body }) => (body.length > 100 ? TOO_LARGE : undefined));
    await crowd(40, key => db.put(key, 1));
    await crowd(40, key => db.get(key));
    await rejects(db.put('k', 'x'.repeat(100)), { code: 'payload_too_large' });
  },

  async 'the refusal of a proxy does not decide an earlier attempt'() {
    const replies = [LOST, TOO_LARGE], { db } = await serve(() => replies.shift());
    await rejects(db.put('k', 1), { code: 'unknown_outcome' });
  },

  async 'a group renews its token in the context of a caller, and only for the same bearer'() {
    const user = new AsyncLocalStorage(), token = (sub, exp) => `e30.${btoa(JSON.stringify({ sub, exp }))}.x`;
    const putAcrossExpiry = async successor => {
      const tokens = { ann: token('ann', 1), other: token('other', 1) };
      let attempts = 0;
      const { db } = await serve(({ url, headers }) => {
        if (!url.startsWith('/v1/tx')) return undefined;
        if (++attempts === 2) tokens.ann = token(successor, 2);
        if (attempts <= 2) return LOST;
        return headers.authorization.endsWith(tokens.ann) ? undefined : { status: 401, body: '{"error":"unauthorized"}' };
      });
      const shared = db.with({ key: () => tokens[user.getStore()] });
      await Promise.all(['other', 'ann'].map(name => user.run(name, () => crowd(4, key => shared.put(key, 1)))));
    };
    await putAcrossExpiry('ann');
    await rejects(putAcrossExpiry('bob'), { code: 'unknown_outcome' });
  },

  async 'a collection has the same name alone and in a group'() {
    const { db, received } = await serve();
    const users = db.documents({ toString: () => 'users', toJSON: () => 'USERS' });
    await crowd(8, id => users.put(id, 1));
    await crowd(8, id => users.delete(id));
    ok(received.every(({ url, body }) => `${url}${body}`.includes('users')));
  },
};
