// The class KissVDB, from which programs reach everything else.

import { IDLE_TIMEOUT, linesOf, textOf } from './body.js';
import { Caller, path } from './call.js';
import { OPTIONS, checkCallback, checkDuration, checkOptions, checkValues, refuseOptions } from './check.js';
import { mayShare } from './combine.js';
import { CALLERS, keepUser } from './credential.js';
import {} from './declared.js';
import { Documents } from './documents.js';
import { invalid, orUndefined } from './error.js';
import { downloadFile, uploadFile, urlOfFile } from './file.js';
import { fetchStream } from './http.js';
import { CLAIMS } from './job.js';
import { parseIntegers } from './json.js';
import { liveQuery, liveResults, liveRows } from './live.js';
import { Lock, MIN_LEASE } from './lock.js';
import { Nodes } from './nodes.js';
import { checkStatementTimeout, statementTimeout } from './patience.js';
import { Queue } from './queue.js';
import { EXACT, SQL, Transaction, decodeRows, expectsRows } from './sql.js';
import { MAX_PAGE, update } from './state.js';
import { streamEvents } from './stream.js';
import { stoppable } from './subscription.js';
import { Vectors } from './vectors.js';
import { streamViews } from './view.js';
import { shielded, waitOptions } from './wait.js';

/** @template T @typedef {import('./check.js').Input<T>} Input */
/** @typedef {import('./call.js').Call} Call */
/** @typedef {import('./call.js').Options} Options */
/** @template D @typedef {import('./declared.js').DeclaredNameAndParams<D>} DeclaredNameAndParams */
/** @typedef {import('./error.js').Outcome} Outcome */
/** @typedef {import('./file.js').FileParams} FileParams */
/** @typedef {import('./json.js').Integer} Integer */
/** @template [T={rows: Record<string, any>[]}] @typedef {import('./live.js').LiveResults<T>} LiveResults */
/** @typedef {import('./sql.js').Expectation} Expectation */
/** @typedef {import('./sql.js').Params} Params */
/** @template [T=Record<string, any>] @typedef {import('./sql.js').Result<T>} Result */
/** @template T @typedef {import('./sql.js').Typed<T>} Typed */
/** @typedef {import('./sql.js').Statement} Statement */
/** @typedef {import('./sql.js').TransactionOptions} TransactionOptions */
/** @template T @typedef {import('./state.js').Change<T>} Change */
/** @typedef {import('./state.js').Condition} Condition */
/** @template [T=any] @typedef {import('./state.js').Item<T>} Item */
/** @typedef {import('./state.js').Put} Put */
/** @typedef {import('./state.js').PutOptions} PutOptions */
/** @typedef {import('./state.js').Written} Written */
/** @typedef {import('./stream.js').Event} Event */
/** @typedef {import('./stream.js').Selection} Selection */
/** @typedef {import('./stream.js').Start} Start */
/** @typedef {import('./view.js').Order} Order */
/** @typedef {import('./view.js').View} View */
/** @typedef {import('./wait.js').Wait} Wait */

/** @typedef {{op: string} & Record<string, any>} Operation an element of `KissVDB.commit` */

/** Returns the URL of the node that served this module. */
function servingNode() {
  // Bundlers take `import.meta.url` in the arguments of `new URL` for a reference to a file, which they then emit.
  const moduleURL = import.meta.url;
  return new URL('.', moduleURL).href;
}

/** A client of a cluster. It need not be closed. */
export class KissVDB {
  /** @type {Caller} */ #caller;

  /**
   * @param {string | readonly string[]} [endpoints] URLs of nodes; by default the node that served this module
   * @param {Options} [options]
   */
  constructor(endpoints = servingNode(), options = {}) {
    checkOptions(options, OPTIONS.client);
    checkStatementTimeout(options?.statement_timeout_ms);
    checkCallback('on_refused', options?.on_refused);
    checkCallback('on_connection', options?.on_connection);
    const nodes = new Nodes([endpoints].flat(), options?.on_connection);
    this.#caller = new Caller(nodes, { retry_ms: 60_000, page_size: 100, ...options });
    CALLERS.set(this, this.#caller);
  }

  /**
   * Returns a client with different options that shares this one's nodes and session:
   *
   *     await db.with({ consistency: 'linearizable' }).get('job:1');
   *
   * @param {Options} options
   */
  with(options) {
    if (options.on_connection) throw invalid('on_connection is an option of the constructor, not of with()');
    const client = new KissVDB(this.#caller.nodes.current.url, { ...this.#options, ...options });
    client.#caller = this.#caller.with(options);
    CALLERS.set(client, client.#caller);
    return client;
  }

  /** The highest offset that this client has seen. Pass it as the `offset` option to continue the session elsewhere. */
  get offset() { return this.#caller.session.offset; }

  get #options() { return this.#caller.options; }

  get page_size() { return this.#options.page_size; }

  /** Returns the item stored under a key, or undefined if there is none.
   *  @type {<T = any>(key: string) => Promise<Item<T> | undefined>} */
  get(key) { return orUndefined(this.call('GET', path`/v1/state/${key}`, { shares: `${key}` })); }

  /** Stores a value, which can be anything that JSON can represent.
   *  @type {(key: string, value: any, options?: PutOptions) => Promise<Written>} */
  async put(key, value, options = {}) {
    const target = path`/v1/state/${key}`, body = { ...checkOptions(options, OPTIONS.put), value };
    const shares = mayShare(options) ? { op: 'state.put', key: `${key}` } : undefined;
    return this.call('PUT', target, { body, shares });
  }

  /**
   * Atomically adds to a 64-bit integer, and returns the sum. An absent key counts as 0. The error is `out_of_range` if
   * the sum would be below `min` or above `max`, and `wrong_type` if the value is not an integer. `ttl_ms` applies only
   * if the key is created.
   * @type {(key: string, by?: Integer, options?: {min?: Integer, max?: Integer, ttl_ms?: number})
   *   => Promise<Item<Integer>>}
   */
  async add(key, by = 1, options = {}) {
    const body = checkValues({ ...checkOptions(options, OPTIONS.add), by });
    return this.call('POST', path`/v1/state/${key}/add`, { body, parse: parseIntegers });
  }

  /** Makes a key expire `ttl_ms` from now, without changing its value or revision. If the key does not exist, the error
   *  is `not_found`.
   *  @type {(key: string, ttl_ms: number, options?: Condition) => Promise<Written>} */
  async touch(key, ttl_ms, options = {}) {
    const body = checkValues({ ...checkOptions(options, ['if_revision']), ttl_ms });
    return this.call('POST', path`/v1/state/${key}/touch`, { body });
  }

  /** Removes a key, and returns whether it existed.
   *  @type {(key: string, options?: Condition) => Promise<boolean>} */
  async delete(key, options = {}) {
    const call = { query: options, shares: { op: 'state.delete', key: `${key}` } };
    return (await this.call('DELETE', path`/v1/state/${key}`, call)).deleted;
  }

  /**
   * Atomically replaces the value of a key with the result of `change`, which receives undefined if the key does not
   * exist. After a conflicting write, `change` is called again. The key keeps its expiry unless `options` has `ttl_ms`
   * or `keep_ttl: false`. Integers that a number would round are passed to `change` as BigInts.
   * @type {<T = any>(key: string, change: Change<T>, options?: PutOptions) => Promise<Item<T>>}
   */
  async update(key, change, options = {}) {
    const db = keepUser(this), target = path`/v1/state/${key}`;
    const { written, value } = await update(call => db.call('GET', target, call), change, options, (value, call) => (
      db.call('PUT', target, { ...call, body: { value } })
    ));
    return { ...written, value };
  }

  /** Yields the items whose keys start with `prefix`, in byte order of the keys.
   *  @type {<T = any>(prefix?: string) => AsyncGenerator<Item<T>, void>} */
  async *list(prefix = '') {
    const db = keepUser(this), limit = Math.min(this.#options.page_size ?? MAX_PAGE, MAX_PAGE);
    for (let after, page; !page || page.length === limit; after = page.at(-1)?.key) {
      page = await db.call('GET', '/v1/state', { query: { prefix, limit, after } });
      yield* page;
    }
  }

  /**
   * Writes several keys in one request. With `atomic`, all are written or none; otherwise the result of a refused write
   * has an `error`.
   * @type {(operations: readonly Put[], options?: {atomic?: boolean}) => Promise<(Written & Outcome)[]>}
   */
  async write(operations, options = {}) {
    operations.forEach(operation => checkOptions(operation, OPTIONS.item));
    return (await this.call('POST', '/v1/state/batch_put', { body: { ...options, operations } })).results;
  }

  /** Returns a collection of documents. It need not be created: it exists as long as it contains a document.
   *  @type {<T = any>(name: string) => Documents<T>} */
  documents(name) { return new Documents(this, name); }

  /** Returns a collection of vectors.
   *  @param {string} name */
  vectors(name) { return new Vectors(this, name); }

  /**
   * Waits for a lock and acquires it. Waiters get the lock in the order of their arrival; after `wait_ms` the error is
   * `locked`. The client renews the lock until it is released. If the holder dies or is cut off, the lock expires after
   * `ttl_ms`.
   *
   *     const lock = await db.lock('report', 10_000);
   *     try {
   *       await work(lock.token, lock.signal);
   *     } finally {
   *       await lock.release();
   *     }
   * @type {(name: string, ttl_ms: number, options?: Wait) => Promise<Lock>}
   */
  async lock(name, ttl_ms, options = {}) {
    const { signal, deadline } = waitOptions(options, this.#options);
    if (typeof name !== 'string' || !name) throw invalid('a lock name must be a non-empty string');
    checkDuration('ttl_ms', ttl_ms, MIN_LEASE);
    const db = this.with({ signal: undefined, consistency: undefined, parse: undefined, combine: false });
    return Lock.acquire(keepUser(db), name, ttl_ms, deadline, signal);
  }

  /**
   * Returns a queue of jobs, which are the documents of the collection `name`. A job that has been claimed
   * `max_attempts` times without an `ack` becomes a dead letter: it stays in the collection, with the field
   * `failed_at`.
   * @type {<T = any>(name: string, options?: {max_attempts?: number}) => Queue<T>}
   */
  queue(name, options = {}) {
    const { max_attempts = Infinity } = checkOptions(options, ['max_attempts']);
    if (!(max_attempts >= 1)) throw invalid('max_attempts must be at least 1');
    return new Queue(this, this.#options, name, max_attempts);
  }

  /** Runs a read-only SQL statement and returns its rows. Blobs are Uint8Arrays; integers beyond 2^53 are strings.
   *  @type {<T extends Record<string, any> = Record<string, any>>(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params)
   *    => Promise<T[]>} */
  async query(sql, params = []) { return new SQL(this).query(sql, params); }

  /** Like `query`, but streams the rows. Their number is not limited, and all come from one snapshot.
   *  @type {(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params) => AsyncGenerator<Record<string, any>, void>} */
  async *rows(sql, params = []) { yield* new SQL(this).rows(sql, params); }

  /**
   * Yields the rows of a read-only statement, and yields them again when they have changed, until the loop exits:
   *
   *     for await (const { rows } of db.live('SELECT state, count(*) n FROM orders GROUP BY state')) show(rows);
   *
   * The rows equal the result of `query` at `offset`. States may be skipped, but the latest always arrives. A live query
   * fails over and renews its token as a view does, and then yields the current rows, even if they have not changed.
   * @type {<T extends Record<string, any> = Record<string, any>>(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params)
   *   => AsyncGenerator<{offset: number, rows: T[]}, void>}
   */
  live(sql, params = []) { return stoppable(this.#caller, caller => liveQuery(caller, sql, params)); }

  /** Like `live`, for up to 16 statements on one connection. Each iteration has all results, at the same offset.
   *  `T` lists the type of each statement's rows.
   *  @type {<T extends Record<string, any>[] = Record<string, any>[],
   *    R extends Typed<LiveResults> = Typed<{offset: number, results: {[I in keyof T]: {rows: T[I][]}}}>>(
   *    statements: readonly {sql: string & DeclaredNameAndParams<KissVDB>, params?: Params}[]) => AsyncGenerator<R['type'], void>} */
  liveAll(statements) { return stoppable(this.#caller, caller => liveRows(caller, statements)); }

  /** Runs an SQL statement that writes. `T` is the type of the rows of `RETURNING`.
   *  @type {<T extends Record<string, any> = Record<string, any>, R extends Typed<Result> = Typed<Result<T>>>(
   *    sql: string & DeclaredNameAndParams<KissVDB>, params?: Params, options?: Expectation) => Promise<R['type']>} */
  async exec(sql, params = [], options = {}) { return new SQL(this).exec(sql, params, options); }

  /** Runs SQL statements in one transaction.
   *  @type {(statements: readonly (Statement & {sql: DeclaredNameAndParams<KissVDB>})[]) => Promise<Result[]>} */
  async execAll(statements) { return new SQL(this).execAll(statements); }

  /** Runs a text with any number of SQL statements, such as a dump, in one transaction.
   *  @type {(sql: string, params?: Record<string, any>) => Promise<Result & {results: Result[]}>} */
  async script(sql, params = {}) { return new SQL(this).script(sql, params); }

  /** Calls the write `name` of the token's set, with the blob as `:body`, and with its type or `options.type` as `:type`.
   *  The time in which bytes are being transferred does not count toward `retry_ms`.
   *  @type {<T extends Record<string, any> = Record<string, any>, R extends Typed<Result> = Typed<Result<T>>>(
   *    name: string & DeclaredNameAndParams<KissVDB>, blob: Blob, params?: FileParams, options?: {type?: string})
   *    => Promise<R['type']>} */
  upload(name, blob, params = {}, options = {}) { return uploadFile(this.#caller, name, blob, params, options); }

  /** Calls the query `name` of the token's set or of the public set, and returns its file, or undefined if there is none.
   *  HTML, SVG and XML get the type `application/octet-stream`, because an object URL would run their scripts in the
   *  page's origin. Set `keep_type` only for files that you trust.
   *  @type {(name: string & DeclaredNameAndParams<KissVDB>, params?: FileParams, options?: {keep_type?: boolean})
   *    => Promise<(Blob & {name?: string}) | undefined>} */
  download(name, params = {}, options = {}) { return downloadFile(this.#caller, name, params, options); }

  /** Returns the URL of a file of the public set, for example for an `<img>`. It names one node, and has no token.
   *  @type {(name: string & DeclaredNameAndParams<KissVDB>, params?: FileParams) => string} */
  fileURL(name, params = {}) { return urlOfFile(this.#caller, name, params); }

  /** Rolls back the statement or transaction that holds the SQL write lock, and returns whether the lock was held. It
   *  needs the API key or a token that may write `*`. It is not retried after a lost response, because the retry could
   *  abort the next statement.
   *  @returns {Promise<boolean>} */
  async abortSQL() { return (await this.call('POST', '/v1/sql/abort', { once: true })).aborted; }

  /**
   * Calls `work` once in an SQL transaction, and returns its result. It commits if `work` returns, and rolls back if
   * `work` throws:
   *
   *     await db.transaction(async tx => {
   *       const [{ stock }] = await tx.query('SELECT stock FROM items WHERE id = ?', [id]);
   *       await tx.exec('UPDATE items SET stock = ? WHERE id = ?', [stock - 1, id]);
   *     });
   * @type {<T>(work: (tx: Transaction) => T | Promise<T>, options?: TransactionOptions) => Promise<T>}
   */
  async transaction(work, options = {}) {
    const tx = await this.begin(options);
    try {
      const result = await work(tx);
      await tx.commit();
      return result;
    } finally {
      await tx.rollback().catch(() => {}); // A failed rollback must not hide the original error.
    }
  }

  /** Begins an SQL transaction. The caller must commit it or roll it back.
   *  @type {(options?: TransactionOptions) => Promise<Transaction>} */
  async begin(options = {}) {
    if (this.#options.idempotency_key) throw invalid('idempotency_key is for a single write, not for a transaction');
    const body = checkOptions(options, ['mode', 'timeout_ms']);
    // The signal must not abort the request, because releasing the write lock requires the transaction id from the
    // response.
    const step = { announcesDrafts: this.#options.drafts !== false, caller: this.#options.signal };
    const db = keepUser(this);
    const send = () => db.with({ signal: undefined }).call('POST', '/v1/sql/begin', { body, step }).then(
      ({ transaction }) => new Transaction(db, transaction, step),
      // Beginning a transaction writes no data, so report the cause instead of an unknown outcome.
      error => { throw error?.code === 'unknown_outcome' ? error.cause : error; },
    );
    return shielded(send, tx => tx.rollback(), this.#options.signal);
  }

  /**
   * Applies operations on keys, documents, vectors and SQL atomically, and returns the result of each:
   *
   *     await db.commit([
   *       { op: 'state.check', key: 'account:1', if_revision: 3 },
   *       { op: 'doc.put', collection: 'orders', id: '17', doc: order },
   *       { op: 'sql.exec', sql: 'INSERT INTO audit VALUES (?)', params: ['17'] },
   *     ]);
   * @type {(operations: readonly Operation[]) => Promise<any[]>}
   */
  async commit(operations) {
    const db = keepUser(this);
    for (;;) {
      try {
        const results = await db.#commit(operations);
        operations.forEach(operation => CLAIMS.get(operation)?.acknowledged());
        return results;
      } catch (/** @type {any} */ error) {
        const refused = error?.code === 'revision_mismatch' ? operations[error.operation] : undefined;
        // Retry if the acknowledgment of a job had a stale revision. That is not possible with the caller's own
        // idempotency key, which cannot be reused for a changed request.
        if (!refused || this.#options.idempotency_key || !await CLAIMS.get(refused)?.refresh(refused)) throw error;
      }
    }
  }

  /** @type {(operations: readonly Operation[]) => Promise<any[]>} */
  async #commit(operations) {
    const names = [...OPTIONS.operation, ...OPTIONS.item, ...OPTIONS.point];
    operations.forEach(operation => checkOptions(operation, OPTIONS.operations[operation.op] ?? names));
    operations.flatMap(({ items }) => items ?? []).forEach(item => checkOptions(item, OPTIONS.point));
    const exact = operations.map(operation => operation.op === 'sql.exec' && !operation.rows);
    const body = { operations: operations.map((operation, i) => (exact[i] ? { ...EXACT, ...operation } : operation)) };
    // Older nodes refuse an empty batch. Send a delete that matches nothing, so that later operations keep their
    // indexes.
    const empty = operations.flatMap(({ items }, i) => (items?.length === 0 ? [i] : []));
    for (const i of empty) {
      body.operations[i] = { op: 'vector.delete_matching', collection: operations[i].collection, filter: { $id: '' } };
    }
    if (expectsRows(operations)) Object.assign(body, { rows: 'objects' });
    const counts = operations.some(({ op }) => op === 'state.add' || op === 'doc.update');
    const { results } = await this.call('POST', '/v1/tx', { body, parse: counts ? parseIntegers : undefined });
    for (const i of empty) results[i] = { results: [] };
    // Nodes of version 0.2 return objects here, and no `columns`.
    return results.map((/** @type {any} */ result, /** @type {number} */ i) => (
      exact[i] && result.columns ? decodeRows(result) : result
    ));
  }

  /** Returns the members and the leader, as seen by the node that responds. */
  cluster() { return this.call('GET', '/v1/cluster'); }

  /**
   * Makes a halted or stuck node set its data aside and copy the data of the other nodes.
   * @param {string} id
   */
  async rebuildMember(id) { await this.call('POST', path`/v1/cluster/members/${id}/rebuild`); }

  /**
   * Yields the changes of the store in order, until the loop exits:
   *
   *     for await (const event of db.stream({ since: last, cluster, key_prefix: 'job:' })) {
   *       ...
   *       [last, cluster] = [event.offset, event.cluster];
   *     }
   *
   * After a failure, the stream resumes without losing or repeating an event. A `gap` event reports that the events up
   * to its offset are no longer retained, or that the position came from another cluster.
   *
   * With `snapshot`, the stream starts with the current state: a `snapshot` event, on which the consumer must discard
   * its state, then the items, then `caught_up`. A new snapshot is sent in place of a gap, and when the token's grants
   * change.
   * @type {(options?: Input<Selection> & Start) => AsyncGenerator<Event, void>}
   */
  stream(options = {}) { return stoppable(this.#caller, caller => streamEvents(caller, options)); }

  /**
   * Yields the current state of the selected items, and yields it again after each change:
   *
   *     for await (const view of db.view({ collection: 'tasks', filter: { state: 'open' } })) {
   *       show([...view.keys.values()].map(task => task.value));
   *     }
   *
   * A transaction is applied as one change. The view fails over to another node and always equals the store at its
   * offset: if events were missed or the token's grants have changed, it is reloaded. The maps are valid only until the
   * next iteration. With `sort` and `limit`, `keys` has the first documents of a collection, in that order.
   * @type {(selection?: Input<Selection & Order>) => AsyncGenerator<View, void>}
   */
  view(selection = {}) { return streamViews(this, selection); }

  /** Returns a full backup, in the format that `kissvdb restore` reads.
   *  @returns {Promise<ReadableStream<Uint8Array>>} */
  async backup() {
    return this.#caller.send('GET', '/v1/backup', {}, fetchStream, async r => /** @type {any} */ (r.body));
  }

  /** Sends a request to any route that responds with JSON, and returns the parsed response.
   *  @type {(method: string, path: string, call?: Call) => Promise<any>} */
  call(method, path, call = {}) { return this.#caller.call(method, path, call); }

  /** Like `call`, for routes that respond with JSON lines. An error after the first line is not retried.
   *  @type {(method: string, path: string, call?: Call) => AsyncGenerator<any, void>} */
  async *lines(method, path, call = {}) {
    const lines = { ...call, accept: 'application/x-ndjson' };
    const response = await this.#caller.send(method, path, lines, fetchStream, async r => r);
    // A query may find no row for as long as it may run.
    const silence = IDLE_TIMEOUT + statementTimeout(path, this.#options.statement_timeout_ms);
    const text = textOf(response, this.#options.signal, () => silence);
    for await (const arrived of linesOf(text)) {
      for (const line of arrived) yield this.#caller.parse(line);
    }
  }

  /** Like `liveAll`, but takes any body of `POST /v1/sql/live`, and leaves the results in the form that the node sends.
   *  @type {(body: object) => AsyncGenerator<LiveResults<any>, void>} */
  liveCall(body) { return stoppable(this.#caller, caller => liveResults(caller, body)); }
}

refuseOptions(KissVDB, {
  get: 1, list: 1, query: 2, rows: 2, live: 2, liveAll: 1, liveCall: 1, execAll: 1, script: 2, commit: 1, abortSQL: 0,
});
