// Tests what ../testdata/cases.json cannot express. TestJavaScript runs it: node test.js KEY URL...
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { httpTests } from './http.test.js';
import { KissVDB, storeTime } from './kissvdb.js';

const [key, ...endpoints] = process.argv.slice(2);
const db = new KissVDB(endpoints, { key });
const ended = { code: 'transaction_ended' }, invalid = { code: 'invalid_argument' }, failure = new Error('the work fails');

/** Asks TestJavaScript to inject a fault, such as `kill leader`. The names are the same as in cases.json. */
async function fault(name) {
  console.log(name);
  await once(process.stdin, 'data');
}

const insert = (into, n) => into.exec('INSERT INTO t(n) VALUES (?)', [n]);
const stored = async (from = db) => (await from.query('SELECT n FROM t ORDER BY id')).map(({ n }) => n);

/** Intercepts the next request that matches `path`. `send` gets a function that performs the real request. */
function intercept(path, send) {
  const { fetch } = globalThis;
  globalThis.fetch = (url, init) => {
    if (!url.match(path)) return fetch(url, init);
    globalThis.fetch = fetch;
    return send(() => fetch(url, init), init.body && JSON.parse(init.body));
  };
}

/** Loses the response to a request that has taken effect. */
const lose = send => send().then(() => Promise.reject(new Error('the response is lost')));

/** Waits until `collection` has `size` documents. */
async function reaches(collection, size) {
  for await (const { keys } of db.view({ collection })) if (keys.size === size) return;
}

const HOUR = 3_600_000;

/** The number of concurrent calls that are sent before a group forms. */
const ALONE = 4;

/** Starts a shared request that puts the keys `name` and "stays". `leave` aborts the put of `name` and returns its
 *  error.
 *  @type {(name: string) => {leave: () => Promise<any>, done: Promise<unknown>}} */
function startGroup(name) {
  const controller = new AbortController();
  const ahead = Array.from({ length: ALONE }, () => db.put('ahead', 1));
  const left = db.with({ signal: controller.signal }).put(name, 'stale').catch(error => error);
  const leave = () => {
    controller.abort(failure);
    return left;
  };
  return { leave, done: Promise.all([...ahead, db.put('stays', 1)]) };
}

/** Holds back the next attempt of a shared request. It resolves to a function that completes the attempt, given a
 *  callback as for `intercept`.
 *  @type {() => Promise<(end: (send: () => Promise<Response>) => Promise<Response>) => void>} */
const nextAttempt = () => new Promise(held => {
  intercept('/v1/tx', send => new Promise(resolve => held(end => resolve(end(send)))));
});

/** Ways in which an attempt certainly has no effect. */
const REFUSALS = {
  rate: async () => ({
    status: 429,
    headers: new Headers({ 'Kiss-Node': 'n1' }),
    text: async () => '{"error":"rate_limited","retryable":true}',
  }),
  down: () => Promise.reject(new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } })),
};

/** Calls `work` with a list that collects a node's URL whenever the node answers a statement before replicating it.
 *  @type {(work: (drafters: string[]) => Promise<unknown>) => Promise<unknown>} */
function watchDrafts(work) {
  const { fetch } = globalThis, drafters = [];
  globalThis.fetch = async (url, init) => {
    const response = await fetch(url, init);
    if (response.headers.has('Kiss-Drafts')) drafters.push(new URL(url).origin);
    return response;
  };
  return work(drafters).finally(() => { globalThis.fetch = fetch; });
}

/** Begins a transaction whose last insert is not yet replicated. The returned `commit` commits a transaction id on
 *  another node, over plain HTTP.
 *  @type {() => Promise<{tx: any, rows: number, commit: (id: string) => Promise<any>}>} */
const beginWithDraft = () => watchDrafts(async drafters => {
  const tx = await db.begin({ timeout_ms: 60_000 });
  let rows = 0;
  for (; rows < 5 || drafters.length === 0; rows++) {
    drafters.length = 0;
    await insert(tx, null);
  }
  const other = new KissVDB(endpoints.find(url => url !== drafters[0]), { key, learn: false });
  return { tx, rows, commit: transaction => other.call('POST', '/v1/sql/commit', { body: { transaction } }) };
});

const committedRows = async () => (await stored(db.with({ consistency: 'linearizable' }))).length;

const tests = {
  async 'a failed batch has the results of its earlier requests'() {
    const vectors = db.vectors('partial');
    await vectors.create(1);
    const points = Array.from({ length: 299 }, (_, i) => ({ id: `${i}`, vector: [1] }));
    const error = await vectors.upsertBatch([...points, { id: 'no vector' }]).catch(error => error);
    deepEqual([error.code, error.operation, error.results.length], ['unprocessable', 299, 256]);
  },

  ...httpTests,

  async 'a bare text or vector is not a search'() {
    const refusal = { ...invalid, message: /a search must be an object/ };
    for (const search of ['pump', [1, 2], Float32Array.of(1, 2), undefined]) {
      await rejects(db.documents('bare').search(search), refusal);
      await rejects(db.vectors('bare').search(search), refusal);
      await rejects(db.vectors('bare').searchBatch([search]), refusal);
    }
  },

  async 'node:http is used unless fetch is replaced'() {
    const paths = [], note = ({ request }) => paths.push(request.path.split('?')[0]);
    subscribe('http.client.request.start', note);
    await db.put('direct', 'é');
    intercept(/replaced/, send => send());
    await db.put('replaced', 1);
    unsubscribe('http.client.request.start', note);
    deepEqual(paths.filter(path => path.includes('/state/')), ['/v1/state/direct']);
    equal((await db.get('direct')).value, 'é');
  },

  async 'the body of a DELETE reaches the node'() {
    const people = db.documents('people');
    await people.put('ann', { city: 'Lima' });
    await rejects(db.call('DELETE', '/v1/doc/people', { body: { filter: { city: 'Bogotá' } } }), invalid);
    await rejects(db.call('DELETE', '/v1/doc/people/ann', { body: { if_revision: 7 } }), invalid);
    equal(await people.count(), 1);
  },

  async 'a call in a group keeps the credential of its context'() {
    const user = new AsyncLocalStorage(), shared = new KissVDB(endpoints, { key: () => user.getStore() });
    const keys = [...Array(ALONE + 1).fill(key), 'wrong', key];
    const puts = await Promise.allSettled(keys.map(key => user.run(key, () => shared.put('context', 1))));
    deepEqual(puts.map(put => put.reason?.code), keys.map(given => (given === key ? undefined : 'unauthorized')));
  },

  async 'callers leave a group, and values are read at once'() {
    const early = new AbortController(), late = new AbortController(), value = { n: 1 }, large = 2n ** 60n + 1n;
    intercept('/v1/tx', send => {
      late.abort(failure);
      return send();
    });
    const put = (name, { signal }) => rejects(db.with({ signal }).put(`group:${name}`, 1), failure);
    const ahead = [...Array(ALONE).keys()].map(i => `ahead${i}`);
    const calls = [...ahead.map(name => db.put(`group:${name}`, 1)), put('early', early), put('late', late),
      db.put('group:value', value), db.put('group:large', large),
      rejects(db.documents('group').put('1', {}, { ttl_ms: NaN }), invalid)];
    early.abort(failure);
    value.n = 2;
    await Promise.all(calls);
    const items = await Promise.all([...ahead, 'early', 'late', 'value', 'large'].map(name => db.get(`group:${name}`)));
    deepEqual(items.slice(ALONE).map(item => item?.value), [undefined, 1, { n: 1 }, large]);
  },

  async 'a group without an effect drops the write of a call that has returned'() {
    for (const [name, refusal] of Object.entries(REFUSALS)) {
      for (const inFlight of [false, true]) {
        const first = nextAttempt(), group = startGroup(name);
        const endFirst = await first, second = nextAttempt();
        if (inFlight) group.leave();
        endFirst(refusal);
        await new Promise(resolve => process.nextTick(resolve)); // The client handles the refusal in microtasks.
        const error = await group.leave();
        await db.with({ combine: false }).put(name, 'newer');
        (await second)(send => send());
        await group.done;
        equal((await db.get(name)).value, 'newer');
        equal(error.code, inFlight ? 'unknown_outcome' : undefined);
      }
    }
  },

  async 'later writes to a key wait for a group in doubt'() {
    const writes = [
      value => db.documents('doubt').put('1', value),
      value => db.with({ offset: 0 }).put('doc:doubt:1', value),
      value => db.write([{ key: 'doc:doubt:1', value }]),
      value => db.commit([{ op: 'doc.put', collection: 'doubt', id: '1', doc: value }]),
    ];
    for (const write of writes) {
      const first = nextAttempt(), group = startGroup('doc:doubt:1'), value = ['newer'];
      (await first)(() => Promise.reject(new Error('the request is lost')));
      const endSecond = await nextAttempt();
      const error = await group.leave();
      endSecond(REFUSALS.rate);
      const endThird = await nextAttempt();
      const later = write(value);
      value.pop();
      await db.documents('doubt').put('2', 'need not wait');
      endThird(send => send());
      await Promise.all([later, group.done]);
      const { value: last, revision } = await db.with({ consistency: 'linearizable' }).get('doc:doubt:1');
      deepEqual([last, revision], [['newer'], 2 * (writes.indexOf(write) + 1)]);
      deepEqual([error.code, error.name, error.cause], ['unknown_outcome', failure.name, failure]);
    }
  },

  async 'counters keep their digits'() {
    const large = 2n ** 60n + 1n, since = db.offset;
    equal((await db.add('count')).value, 1);
    equal((await db.add('count', large - 1n)).value, large);
    equal((await db.get('count')).value, large);
    equal((await db.list('count').next()).value.value, large);
    for await (const { data } of db.stream({ since, key_prefix: 'count' })) if (data.value === large) break;
    const [counter, { documents }] = await db.commit([
      { op: 'state.add', key: 'count', by: 1 },
      { op: 'doc.update', collection: 'counts', filter: { $id: 'a' }, add: { n: large }, upsert: true }]);
    deepEqual([counter.value, documents[0].doc.n], [large + 1n, large]);
    await rejects(db.add('count', 1, { max: large + 1n }), { code: 'out_of_range' });
    for (const by of [2 ** 53, NaN]) await rejects(db.add('count', by), invalid);
    await rejects(db.add('count', 1, { max: NaN }), invalid);
    await rejects(db.documents('counts').updateMatching({ $id: 'a' }, { add: { n: 2 ** 60 } }), invalid);
    await rejects(db.documents('counts').updateMatching({ $id: 'a' }, { set: { n: storeTime(NaN) } }), invalid);
  },

  async 'a waiter for a lock can be aborted'() {
    const held = await db.lock('abort', HOUR), controller = new AbortController();
    const waiter = rejects(db.lock('abort', HOUR, { signal: controller.signal }), failure);
    await reaches('locks', 2);
    controller.abort(failure);
    await waiter;

    const early = new AbortController(); // This aborts while the lock's document is being created.
    intercept('/v1/doc/locks', send => send().finally(() => early.abort(failure)));
    await rejects(db.with({ signal: early.signal }).lock('abort', HOUR), failure);
    await db.commit([held.checkOperation()]);
    await held.release();
    await rejects(db.commit([held.checkOperation()]), { code: 'revision_mismatch' });
    await reaches('locks', 0);
  },

  async 'waiting workers get each job once'() {
    const queue = db.queue('shared'), numbers = [...Array(6).keys()];
    const workers = numbers.map(async () => {
      const job = await queue.claim(HOUR);
      await Promise.all([job.extend(HOUR), job.ack()]);
      return job.payload.$now;
    });
    await db.commit(numbers.map(n => queue.pushOperation({ $now: n }, { delay_ms: 10 * n })));
    deepEqual((await Promise.all(workers)).sort(), numbers);
    equal(await queue.claim(HOUR, { wait_ms: 1 }), undefined);
  },

  async 'an aborted claim gives its job back'() {
    const queue = db.queue('aborted'), controller = new AbortController();
    await rejects(queue.push(null, HOUR), invalid);
    await queue.push(null);
    intercept('/update', send => send().finally(() => controller.abort(failure)));
    await rejects(queue.claim(HOUR, { signal: controller.signal }), failure);
    const job = await queue.claim(HOUR);
    equal(job.attempts, 1);
    await db.commit([job.ackOperation()]);
    await rejects(job.ack(), { code: 'claim_lost' });
  },

  async 'every column name is an ordinary property of a row'() {
    const sql = "SELECT x'00ff' __proto__, 1 blob, 2 blob", want = [[['__proto__', Uint8Array.of(0, 255)], ['blob', 2]]];
    deepEqual((await db.query(sql)).map(Object.entries), want);
    const streamed = [];
    for await (const row of db.rows(sql)) streamed.push(Object.entries(row));
    deepEqual(streamed, want);
  },

  async 'a callback commits, with one event'() {
    const since = db.offset;
    const result = await db.transaction(async tx => {
      equal((await insert(tx, 1)).rows_affected, 1);
      await tx.execAll([{ sql: 'INSERT INTO t(n) VALUES (?)', params: [Uint8Array.of(2)] }]);
      await tx.script("INSERT INTO named VALUES (x'01'); UPDATE named SET name = 'b'; DELETE FROM named");
      deepEqual(await stored(), []);
      return stored(tx);
    }, { timeout_ms: 60_000 });
    deepEqual(result, [1, Uint8Array.of(2)]);
    deepEqual(await stored(), result);
    for await (const { data } of db.stream({ since })) {
      deepEqual(data.changes.map(({ key, old_key }) => [key, old_key]), [
        [{ id: 1 }, undefined], [{ id: 2 }, undefined], [{ name: { blob: 'AQ==' } }, undefined],
        [{ name: 'b' }, { name: { blob: 'AQ==' } }], [{ name: 'b' }, undefined]]);
      break;
    }
  },

  async 'a callback that throws or is aborted rolls back'() {
    const controller = new AbortController();
    for (const stop of [() => { throw failure; }, () => controller.abort(failure)]) {
      let transaction;
      await rejects(db.with({ signal: controller.signal }).transaction(async tx => {
        transaction = tx.id;
        await insert(tx, 1);
        stop();
      }, { timeout_ms: 60_000 }), failure);
      await rejects(db.call('POST', '/v1/sql/commit', { body: { transaction } }), ended);
    }
    deepEqual(await stored(), []);
  },

  async 'an aborted begin releases the lock'() {
    const controller = new AbortController();
    let transaction;
    intercept('/v1/sql/begin', async send => {
      const response = await send();
      ({ transaction } = await response.clone().json());
      controller.abort(failure);
      return response;
    });
    await rejects(db.with({ signal: controller.signal }).begin({ timeout_ms: 60_000 }), failure);
    await insert(db.with({ retry_ms: 20_000 }), 1);
    await rejects(db.call('POST', '/v1/sql/commit', { body: { transaction } }), ended);
  },

  async 'calls run in order, and none after the end'() {
    const tx = await db.begin(), numbers = [...Array(10).keys()];
    await Promise.all([...numbers.map(n => insert(tx, n)), tx.commit()]);
    await tx.rollback();
    await rejects(insert(tx, 10), ended);
    await rejects(tx.commit(), ended);
    deepEqual(await stored(), numbers);
  },

  async 'a loop over rows can write'() {
    await db.transaction(async tx => {
      await Promise.all([insert(tx, 1), insert(tx, 2)]);
      for await (const { n } of tx.rows('SELECT n FROM t ORDER BY n')) await insert(tx, 10 * n);
    });
    deepEqual(await stored(), [1, 2, 10, 20]);
  },

  async 'refusals and savepoints leave it open'() {
    await db.transaction(async tx => {
      await insert(tx, 1);
      await rejects(insert(tx, 1), { code: 'sqlite_error', sqlite_code: 'SQLITE_CONSTRAINT_UNIQUE' });
      await rejects(tx.exec('DELETE FROM t', [], { expect_rows: 0 }), { code: 'rows_mismatch' });
      await tx.savepoint(async () => {
        await insert(tx, 2);
        await rejects(tx.savepoint(() => insert(tx, 3).then(() => Promise.reject(failure))), failure);
      });
    });
    deepEqual(await stored(), [1, 2]);
  },

  async 'modes and timeouts'() {
    const read = await db.begin({ mode: 'read' }), deferred = await db.begin({ mode: 'deferred' });
    deepEqual(await stored(deferred), []);
    const idle = await db.begin({ timeout_ms: 1 });
    await insert(db, 1); // This waits until the idle transaction loses the write lock.
    await rejects(idle.commit(), ended);
    deepEqual(await stored(read), []);
    await rejects(insert(read, 2), { sqlite_code: 'SQLITE_READONLY' });
    await rejects(insert(deferred, 2), { sqlite_code: 'SQLITE_BUSY_SNAPSHOT' });
    await Promise.all([read.commit(), deferred.rollback()]);
    await rejects(db.begin({ timeout: 1 }), invalid);
    await rejects(db.with({ idempotency_key: 'k' }).begin(), invalid);
  },

  async 'expect_rows is never dropped'() {
    const sql = 'INSERT INTO t(n) VALUES (NULL)';
    /** Each call, and the members of its body that nodes of version 0.2 accept. */
    const calls = [
      [expect_rows => db.exec(sql, [], { expect_rows }), ['sql', 'params', 'rows', 'big_integers']],
      [expect_rows => db.execAll([{ sql, expect_rows }]), ['statements', 'rows', 'big_integers']],
      [expect_rows => db.commit([{ op: 'sql.exec', sql, expect_rows }]), ['operations']],
    ];
    for (const [call, known] of calls) {
      await rejects(call(0), { code: 'rows_mismatch' });
      await rejects(call(NaN), invalid);
      for (const rows of [1, undefined]) {
        let members;
        intercept(/\/v1\/(sql|tx)/, (send, body) => { members = Object.keys(body); return send(); });
        await call(rows);
        equal(members.every(name => known.includes(name)), rows === undefined);
      }
    }
    await rejects(db.exec(sql, [], { expectRows: 0 }), invalid);
    equal((await stored()).length, 6);
  },

  async 'a statement without a result is never committed'() {
    const tx = await db.with({ retry_ms: 0 }).begin({ timeout_ms: 60_000 });
    intercept('/v1/sql/exec', lose);
    await rejects(insert(tx, 1), ended);
    await rejects(tx.commit(), ended);
    await rejects(db.call('POST', '/v1/sql/commit', { body: { transaction: tx.id } }), ended);
    deepEqual(await stored(), []);
  },

  async 'a commit without a result says so'() {
    intercept('/v1/sql/commit', lose);
    await rejects(db.with({ retry_ms: 0 }).transaction(tx => insert(tx, 1)), { code: 'unknown_outcome' });
    equal(await committedRows(), 1);
  },

  async 'drafts outlive their node'() {
    const { fetch } = globalThis, answers = [], params = [0];
    let drafted = false;
    globalThis.fetch = async (url, init) => {
      const response = await fetch(url, init);
      drafted ||= response.headers.has('Kiss-Drafts');
      return response;
    };
    await db.transaction(async tx => {
      for (; !drafted; params[0]++) {
        answers.push((await tx.exec('INSERT INTO t(n) VALUES (? || random()) RETURNING n', params)).rows[0].n);
      }
      await fault('kill answered');
    }, { timeout_ms: 60_000 }).finally(() => { globalThis.fetch = fetch; });
    await fault('restart');
    deepEqual(await stored(), answers);
  },

  async 'other requests can use the id'() {
    await db.transaction(async tx => {
      await insert(tx, 1);
      const transaction = tx.id;
      await insert(tx, 2);
      await db.call('POST', '/v1/sql/exec', { body: { transaction, sql: 'INSERT INTO t(n) VALUES (3)' } });
      await insert(tx, 4);
    }, { timeout_ms: 60_000 });
    deepEqual(await stored(), [1, 2, 3, 4]);
  },

  async 'a commit by the id on another node is whole'() {
    const { tx, rows, commit } = await beginWithDraft();
    await commit(tx.id);
    equal(await committedRows(), rows);
  },

  async 'a commit by the id is refused while drafts are missing'() {
    const { tx, rows, commit } = await beginWithDraft();
    const held = new Promise(hold => intercept('/v1/sql/redo', send => new Promise(hold).then(send)));
    const { id } = tx, release = await held;
    await rejects(commit(id), { code: 'drafts_missing' });
    release();
    await insert(tx, null);
    equal(tx.id, id);
    await commit(id);
    equal(await committedRows(), rows + 1);
  },

  async 'a commit by an id that was read during a statement is whole'() {
    const { tx, rows, commit } = await beginWithDraft();
    let id;
    intercept('/v1/sql/exec', send => {
      ({ id } = tx);
      return send();
    });
    await Promise.all([insert(tx, null), insert(tx, null)]);
    await commit(id);
    equal(await committedRows(), rows + 2);
  },

  async 'drafts can be turned off'() {
    await watchDrafts(async drafters => {
      await db.with({ drafts: false }).transaction(tx => Promise.all([1, 2, 3].map(n => insert(tx, n))));
      deepEqual(drafters, []);
    });
  },

  async 'the parser of a program does not get the members of the cluster'() {
    const texts = [], other = new KissVDB(endpoints, { key, parse: text => texts.push(text) });
    const discovered = new Promise(resolve => intercept(/\/v1\/cluster/, async send => {
      const response = await send(), text = await response.text();
      setImmediate(resolve);
      return Object.assign(response, { text: async () => text });
    }));
    await other.call('GET', '/v1/health');
    await discovered;
    equal(texts.length, 1);
  },

  async 'each step happens once, although responses and nodes are lost'() {
    await fault('lose');
    await db.transaction(async tx => {
      await fault('lose');
      await insert(tx, null);
      await fault('kill leader');
      await insert(tx, 2);
      await fault('restart');
      await fault('kill answered');
      deepEqual(await stored(tx), [null, 2]);
      await fault('lose');
    }, { timeout_ms: 60_000 });
    deepEqual(await stored(), [null, 2]);
  },
};

await db.script('CREATE TABLE t(id INTEGER PRIMARY KEY, n UNIQUE); CREATE TABLE named(name PRIMARY KEY) WITHOUT ROWID');
for (const [name, test] of Object.entries(tests)) {
  console.error(name);
  await db.exec('DELETE FROM t');
  await test();
}
process.exit();
