/**
 * A client for KissVDB, for browsers and for Node 18 or later.
 *
 *     const db = new KissVDB(['http://10.0.0.1:9917', 'http://10.0.0.2:9917'], { key });
 *     await db.put('job:1', { state: 'waiting' }, { ttl_ms: 3_600_000 });
 *     const job = await db.get('job:1');
 *
 * Arguments and results look as in the HTTP API, which each node describes at /docs.
 *
 * One endpoint is enough: the client learns about the other nodes from it, and goes on
 * with one of them when its node fails. Each write has a key of its own, so that it takes
 * effect once, however often it is sent. The client sees its own writes on every node.
 *
 * @module
 */

/** How long a request may take before the client checks if its node still works, in ms. */
const PATIENCE = 500;
/** The same for streams. */
const STREAM_PATIENCE = 5_000;
/** How long a node may take to say that it works. */
const READY_TIMEOUT = 1_000;
/** How long a node may take to catch up before another one is asked. */
const STALE_WAIT = 1_000;
/** How long an answer may be silent. Streams say something every 15 s. */
const SILENCE = 25_000;
/** How often the client asks who belongs to the cluster. */
const LEARN_EVERY = 30_000;
/** How often a client that has never reached a node tries at least, unless connecting times out. */
const CONTACT_ATTEMPTS = 3;
/** The most keys that a node lists at a time. */
const MAX_PAGE = 1_000;

/** The names of options that the nodes do not check. */
const OPTIONS = {
  client: ['key', 'retry_ms', 'wait_for_nodes', 'page_size', 'signal', 'consistency', 'idempotency_key', 'offset', 'learn',
    'parse'],
  put: ['ttl_ms', 'keep_ttl', 'if_revision'],
  item: ['key', 'value', 'ttl_ms', 'keep_ttl', 'if_revision', 'revision', 'expires_at_ms'],
  point: ['id', 'vector', 'vector_b64', 'meta', 'ttl_ms', 'expires_at_ms'],
  search: ['vector', 'vector_b64', 'text', 'k', 'filter', 'filters', 'include_meta', 'exact', 'ef', 'min_score',
    'group_by', 'group_limit'],
  view: ['types', 'key_prefix', 'prefix', 'collection', 'filter', 'filters', 'tables'],
  /** Those of an operation of a transaction, besides `item` and `point`. */
  operation: ['op', 'collection', 'doc', 'patch', 'filter', 'filters', 'sql', 'params', 'rows', 'big_integers'],
};

/**
 * @typedef {object} Options
 * @property {string | (() => string | Promise<string>)} [key] the API key or a token; a function is called for
 *   each request, so that it can renew a token
 * @property {number} [retry_ms] how long a call is repeated after temporary errors; 60,000 by default
 * @property {boolean} [wait_for_nodes] also repeat calls before any node has been reached, for a cluster that is still
 *   starting; by default they fail as soon as every endpoint has failed
 * @property {number} [page_size] how many items `list` and `find` fetch at a time; 100 by default
 * @property {AbortSignal} [signal] ends calls and loops; a write may then have taken effect
 * @property {'linearizable' | 'local'} [consistency] `linearizable` reads reflect everything that was confirmed to
 *   any client, `local` ones what the node has; by default reads reflect at least what this client has seen
 * @property {string} [idempotency_key] for a single write that must take effect once, even if the program repeats it
 *   after a restart
 * @property {number} [offset] begins a session: the client sees its own writes and everything up to this offset
 * @property {boolean} [learn] find the other nodes and continue there; true by default
 * @property {(text: string) => any} [parse] reads JSON; by default `JSON.parse`, which rounds integers beyond 2^53
 */

/**
 * @template [T=any]
 * @typedef {{key: string, value: T, revision: number, expires_at_ms: number | null}} Item
 */

/**
 * @template [T=any]
 * @typedef {{id: string, doc: T, revision: number, expires_at_ms?: number}} Document
 */

/** @typedef {{key: string, revision: number, expires_at_ms: number | null}} Written */
/** @typedef {{status: string, error?: {error: Code, message: string}}} Outcome of a write among others */
/** @typedef {{if_revision?: number}} Condition `if_revision: 0`: only if there is nothing */
/** @typedef {Condition & {ttl_ms?: number, keep_ttl?: boolean}} PutOptions without either, a put removes the expiry */
/** @typedef {PutOptions & {key: string, value: any}} Put */
/**
 * @template T
 * @typedef {(old: T | undefined) => T | Promise<T>} Change computes a value from the current one
 */

/** @typedef {Record<string, any>} Filter such as `{city: 'Lima', age: {$gte: 18}}`; `undefined` in it is an error */
/** @typedef {number[] | Float32Array} Vector */
/** @typedef {{id: string, vector?: Vector, meta?: any, ttl_ms?: number}} Point */
/** @typedef {{id: string, score: number, meta: any}} Hit `meta` is null without `include_meta` */
/** @typedef {any[] | Record<string, any>} Params of `?`, or of `:name`; a Uint8Array is a blob; see also `real` */
/** @typedef {{rows_affected: number, last_insert_id: number, rows?: Record<string, any>[]}} Result */

/**
 * @typedef {{vector: Vector, text?: string, k: number, filter?: Filter, include_meta?: boolean, exact?: boolean,
 *   ef?: number, min_score?: number, group_by?: string, group_limit?: number}} Search as described in docs/VECTORS.md
 */

/**
 * @typedef {object} Selection the events of a stream; by default all
 * @property {string[]} [types]
 * @property {string} [key_prefix]
 * @property {string} [collection] of documents or vectors
 * @property {Filter} [filter] with `collection`: only what matches
 * @property {string[]} [tables] only SQL that has changed one of these
 */

/**
 * @typedef {object} Start
 * @property {number | 'now' | 'oldest'} [since] the offset after which the stream starts; 0 by default
 * @property {boolean} [snapshot]
 * @property {boolean} [progress] also report the position while nothing matches
 */

/**
 * @typedef {object} Event a change; or `gap`, `snapshot`, `caught_up`, `progress`
 * @property {string} type
 * @property {number} offset its position in the stream
 * @property {any} data as described in docs/STREAM.md
 * @property {number} [ts_ms]
 * @property {[number, number]} [tx] the first and last offset of its transaction
 */

/**
 * @typedef {object} View a part of the store as it is at an offset
 * @property {number} offset
 * @property {Map<string, any>} keys keys and documents with `value` and `revision`, by key
 * @property {Map<string, any>} vectors with `vector` and `meta`, by `collection/id`
 * @property {Event} change the newest; of type `caught_up` if everything was read again
 * @property {Event[]} changes all since the previous round; none if everything was read again
 */

/**
 * @typedef {object} Call
 * @property {Record<string, any>} [query]
 * @property {any} [body]
 * @property {boolean} [reads] it changes nothing, though its method is not GET
 * @property {string} [accept]
 * @property {(text: string) => any} [parse] reads the answer, unless the client has its own `parse`
 * @property {boolean} [tentative] the caller has a fallback, so `overloaded` is final
 */

/**
 * @typedef {'invalid_argument' | 'dim_mismatch' | 'sqlite_error' | 'unauthorized' | 'forbidden' | 'not_found'
 *   | 'not_enabled' | 'method_not_allowed' | 'request_timeout' | 'revision_mismatch' | 'already_exists'
 *   | 'payload_too_large' | 'unsupported_media_type' | 'unprocessable' | 'idempotency_mismatch' | 'idempotency_expired'
 *   | 'internal' | 'no_leader' | 'stale_read' | 'overloaded' | 'timeout' | 'insufficient_storage'
 *   | 'unreachable' | 'unknown_outcome'} Code as described in docs/HTTP.md
 */

/**
 * An error. `code` is that of the node, such as `not_found`, or one of these:
 *
 * - `unreachable`: no node has answered.
 * - `unknown_outcome`: a write may have taken effect. Send it again with the same `idempotency_key` to find out.
 *   After any other error, it has not.
 */
export class KissVDBError extends Error {
  /**
   * @param {{error: Code, message: string, retryable?: boolean, operation?: number, request_id?: string}} answer
   * @param {{status?: number, cause?: unknown, date?: number}} [details]
   */
  constructor({ error, message, retryable = false, operation, request_id }, details = {}) {
    super(message, { cause: details.cause });
    this.name = 'KissVDBError';
    this.code = error;
    /** Of HTTP; undefined = no answer. */
    this.status = details.status;
    /** When the node answered, by its clock: in ms, truncated to seconds. */
    this.date = details.date;
    this.retryable = retryable;
    /** The index of the refused operation of a batch or transaction. */
    this.operation = operation;
    /** Identifies the request in the log of the node. */
    this.request_id = request_id;
  }
}

/** A client of a cluster. It need not be closed. */
export class KissVDB {
  /** @type {Nodes} */ #nodes;
  /** @type {Options} */ #options;
  /** @type {{offset: number, cluster?: string | null}} */ #seen;

  /**
   * @param {string | string[]} [endpoints] URLs of nodes; by default the node that has served this module
   * @param {Options} [options]
   */
  constructor(endpoints = new URL('.', import.meta.url).href, options = {}) {
    checkOptions(options, OPTIONS.client);
    this.#nodes = new Nodes([endpoints].flat());
    this.#options = { retry_ms: 60_000, page_size: 100, ...options };
    this.#seen = { offset: options.offset ?? 0 };
  }

  /**
   * Returns a client with other options, which shares everything else:
   *
   *     await db.with({ consistency: 'linearizable' }).get('job:1');
   *
   * @param {Options} options
   */
  with(options) {
    const client = new KissVDB(this.#nodes.current.url, { ...this.#options, ...options });
    client.#nodes = this.#nodes;
    if (options.offset === undefined) client.#seen = this.#seen;
    return client;
  }

  /** The highest offset that this client has seen. It continues a session elsewhere. */
  get offset() { return this.#seen.offset; }

  get #parse() { return this.#options.parse ?? JSON.parse; }

  get page_size() { return this.#options.page_size; }

  /** Returns the item of a key, or undefined.
   *  @type {<T = any>(key: string) => Promise<Item<T> | undefined>} */
  get(key) { return found(this.call('GET', path`/v1/state/${key}`)); }

  /** Writes a value: anything that JSON can express.
   *  @type {(key: string, value: any, options?: PutOptions) => Promise<Written>} */
  async put(key, value, options = {}) {
    return this.call('PUT', path`/v1/state/${key}`, { body: { ...checkOptions(options, OPTIONS.put), value } });
  }

  /** Removes a key, and returns whether it existed.
   *  @type {(key: string, options?: Condition) => Promise<boolean>} */
  async delete(key, options = {}) {
    return (await this.call('DELETE', path`/v1/state/${key}`, { query: options })).deleted;
  }

  /**
   * Writes what `change` makes of the current value, which is undefined without the key. If somebody else has changed
   * the key meanwhile, `change` is called again. The key keeps its expiry unless `options` has `ttl_ms` or
   * `keep_ttl: false`. Integers that a number would round are BigInts for `change`.
   * @type {<T = any>(key: string, change: Change<T>, options?: PutOptions) => Promise<Item<T>>}
   */
  async update(key, change, options = {}) {
    const target = path`/v1/state/${key}`;
    const { written, value } = await update(call => this.call('GET', target, call), change, options, (value, call) => (
      this.call('PUT', target, { ...call, body: { value } })
    ));
    return { ...written, value };
  }

  /** Returns the items whose keys begin with `prefix`, in byte order.
   *  @type {<T = any>(prefix?: string) => AsyncGenerator<Item<T>, void>} */
  async *list(prefix = '') {
    const limit = Math.min(this.#options.page_size ?? MAX_PAGE, MAX_PAGE);
    for (let after, page; !page || page.length === limit; after = page.at(-1)?.key) {
      page = await this.call('GET', '/v1/state', { query: { prefix, limit, after } });
      yield* page;
    }
  }

  /**
   * Writes several keys at once. With `atomic`, all are written or none; otherwise the result of a refused one has
   * `error`.
   * @type {(operations: Put[], options?: {atomic?: boolean}) => Promise<(Written & Outcome)[]>}
   */
  async write(operations, options = {}) {
    operations.forEach(operation => checkOptions(operation, OPTIONS.item));
    return (await this.call('POST', '/v1/state/batch_put', { body: { ...options, operations } })).results;
  }

  /** Returns a collection of documents. It exists while it contains some.
   *  @type {<T = any>(name: string) => Documents<T>} */
  documents(name) { return new Documents(this, name); }

  /** Returns a collection of vectors.
   *  @param {string} name */
  vectors(name) { return new Vectors(this, name); }

  /** Runs an SQL statement that reads, and returns its rows. Blobs are Uint8Arrays, integers beyond 2^53 strings.
   *  @type {<T extends Record<string, any> = Record<string, any>>(sql: string, params?: Params) => Promise<T[]>} */
  async query(sql, params = []) {
    return table(await this.call('POST', '/v1/sql/query', { body: { sql, params, ...EXACT }, reads: true })).rows;
  }

  /** The same for any number of rows, which come one by one and all from the same moment.
   *  @type {(sql: string, params?: Params) => AsyncGenerator<Record<string, any>, void>} */
  async *rows(sql, params = []) {
    /** @type {string[] | undefined} */ let columns;
    for await (const row of this.lines('POST', '/v1/sql/query', { body: { sql, params, ...EXACT }, reads: true })) {
      if (row.error) throw new KissVDBError(row);
      if (columns) yield* table({ columns, rows: [row] }).rows;
      else columns = row.columns;
    }
  }

  /** Runs an SQL statement that writes.
   *  @type {(sql: string, params?: Params) => Promise<Result>} */
  async exec(sql, params = []) {
    return table(await this.call('POST', '/v1/sql/exec', { body: { sql, params, ...EXACT } }));
  }

  /** Runs SQL statements in a transaction.
   *  @type {(statements: {sql: string, params?: Params}[]) => Promise<Result[]>} */
  async execAll(statements) {
    statements.forEach(statement => checkOptions(statement, ['sql', 'params']));
    return (await this.call('POST', '/v1/sql/exec', { body: { statements, ...EXACT } })).results.map(table);
  }

  /** Runs a text with any number of SQL statements, such as a dump, in a transaction.
   *  @type {(sql: string, params?: Record<string, any>) => Promise<Result & {results: Result[]}>} */
  async script(sql, params = {}) {
    const answer = await this.call('POST', '/v1/sql/exec', { body: { sql, params, script: true, ...EXACT } });
    return { ...answer, results: answer.results.map(table) };
  }

  /**
   * Applies operations of all kinds, or none of them, and returns the result of each:
   *
   *     await db.commit([
   *       { op: 'state.check', key: 'account:1', if_revision: 3 },
   *       { op: 'doc.put', collection: 'orders', id: '17', doc: order },
   *       { op: 'sql.exec', sql: 'INSERT INTO audit VALUES (?)', params: ['17'] },
   *     ]);
   * @type {(operations: ({op: string} & Record<string, any>)[]) => Promise<any[]>}
   */
  async commit(operations) {
    const names = [...OPTIONS.operation, ...OPTIONS.item, ...OPTIONS.point];
    const exact = operations.map(operation => checkOptions(operation, names).op === 'sql.exec' && !operation.rows);
    const body = { operations: operations.map((operation, i) => (exact[i] ? { ...EXACT, ...operation } : operation)) };
    const { results } = await this.call('POST', '/v1/tx', { body });
    // Nodes of version 0.2 answer with objects here, and without `columns`.
    return results.map((/** @type {any} */ result, /** @type {number} */ i) => (
      exact[i] && result.columns ? table(result) : result
    ));
  }

  /** Returns what a node knows about the cluster. */
  cluster() { return this.call('GET', '/v1/cluster'); }

  /**
   * Returns the changes of the store in order, for as long as the loop goes on:
   *
   *     for await (const event of db.stream({ since: last, key_prefix: 'job:' })) {
   *       ...
   *       last = event.offset;
   *     }
   *
   * It continues over failures, omits no event and repeats none. A `gap` means that the events up to its offset are no
   * longer available. With `snapshot`, the stream begins with what there is: an event `snapshot`, which means "forget
   * what you have", the items, and `caught_up`. This comes again where a gap would, and when the rights of the token
   * have changed.
   * @type {(options?: Selection & Start) => AsyncGenerator<Event, void>}
   */
  async *stream(options = {}) {
    const { since, snapshot, progress, ...selection } = checkValues(options);
    /** @type {string | undefined} The cluster and the rights of the last connection. */
    let scope;
    /** The offset of the last event; undefined = a snapshot must come first. */
    let at = since ?? (snapshot ? undefined : 0);
    for (let retry = this.#retries(), from = at; ; from = at) {
      const start = snapshot ? { snapshot: 1, lastEventId: at } : { since: at };
      const request = await this.#request('GET', '/v1/stream', { query: { ...selection, ...start, progress: 1 } });
      const connection = this.#nodes.connect(STREAM_PATIENCE, Infinity, this.#options.signal);
      // A view waits for the end of a transaction. If its last event is not selected, nodes of version 0.2 report that
      // only after 15 s, but at once on a new connection.
      let txEnd = 0;
      const silence = () => (snapshot && Number(at) < txEnd ? PATIENCE : SILENCE);
      try {
        const response = await this.#ask(connection, request), before = scope;
        if (at === 'now') at = Number(response.headers.get('Kiss-Offset'));
        scope = `${response.headers.get('Kiss-Cluster')} ${rights(request.init.headers.get('Authorization') ?? '')}`;
        if (snapshot && at !== undefined && scope !== (before ?? scope)) { // the snapshot was that of other data
          at = undefined;
          await response.body?.cancel();
          continue;
        }
        for await (const { event, id, data } of eventsOf(linesOf(response, connection.signal, silence))) {
          if (event === 'expired') {
            const renewed = typeof this.#options.key === 'function';
            throw new KissVDBError({ error: 'unauthorized', message: 'the token has expired', retryable: renewed });
          }
          const news = this.#parse(data), change = 'type' in news; // or about the stream itself
          const offset = news.to_offset ?? news.head ?? news.offset, reading = at === undefined;
          const position = event === 'caught_up' || event === 'progress';
          if (event === 'snapshot') {
            at = undefined;
          } else if (id || position) {
            at = offset;
          } else if (!reading || !change) {
            continue; // hello, and what only later versions know
          }
          txEnd = news.tx?.[1] ?? txEnd;
          this.#seen.offset = Math.max(this.#seen.offset, offset); // a read after an event reflects it
          if (!position || progress || reading) yield change ? news : { type: event, offset, data: news };
        }
        throw new Error('the stream has ended');
      } catch (error) {
        if (at !== from) retry = this.#retries(); // what failed before is over
        if (error !== SILENT || silence() === SILENCE) await retry(connection.node, error);
      } finally {
        connection.close();
      }
    }
  }

  /**
   * Returns a part of the store as it is, and again after each change:
   *
   *     for await (const view of db.view({ collection: 'tasks', filter: { state: 'open' } })) {
   *       show([...view.keys.values()].map(task => task.value));
   *     }
   *
   * A transaction is one change. The view continues over failures and is never wrong: if events are missing or the
   * rights of the token have changed, the part is read again. The maps are valid until the next round of the loop.
   * @type {(selection?: Selection) => AsyncGenerator<View, void>}
   */
  async *view(selection = {}) {
    /** @type {View | undefined} */ let view;
    /** @type {Event[]} Those of a transaction whose end has not arrived. */
    let pending = [];
    let reading = false;
    for await (const event of this.stream({ ...checkOptions(selection, OPTIONS.view), snapshot: true, progress: true })) {
      const position = event.type === 'caught_up' || event.type === 'progress';
      if (event.type === 'snapshot' || !view) {
        view = { offset: event.offset, keys: new Map(), vectors: new Map(), change: event, changes: [] };
        [reading, pending] = [true, []];
      } else if (reading) {
        apply(view, event);
        reading = !position;
        if (position) yield Object.assign(view, { change: event });
      } else {
        if (!position) {
          yield* commit(view, pending, event.offset - 1); // the last event of a transaction may not be selected
          pending.push(event);
        }
        yield* commit(view, pending, event.offset);
      }
    }
  }

  /** Returns a backup of all data, for `kissvdb restore`.
   *  @returns {Promise<ReadableStream<Uint8Array>>} */
  async backup() { return this.#send('GET', '/v1/backup', {}, async response => /** @type {any} */ (response.body)); }

  /** Calls any route that answers with JSON. All other methods use this one.
   *  @type {(method: string, path: string, call?: Call) => Promise<any>} */
  call(method, path, call = {}) {
    const parse = this.#options.parse ?? call.parse ?? JSON.parse;
    return this.#send(method, path, call, async response => parse(await response.text()));
  }

  /** The same for routes that answer with lines of JSON. An error after the first line is final.
   *  @type {(method: string, path: string, call?: Call) => AsyncGenerator<any, void>} */
  async *lines(method, path, call = {}) {
    const accept = 'application/x-ndjson', response = await this.#send(method, path, { ...call, accept }, async r => r);
    for await (const line of linesOf(response, this.#options.signal)) yield this.#parse(line);
  }

  /** Sends a request until there is a final answer, and returns what `read` makes of it.
   *  @type {<T>(method: string, path: string, call: Call, read: (response: Response) => Promise<T>) => Promise<T>} */
  async #send(method, path, call, read) {
    const { reads = method === 'GET' } = call, { idempotency_key, retry_ms = 0, signal } = this.#options;
    const until = Date.now() + retry_ms, retry = this.#retries(!reads, until, call.tentative);
    const newKey = () => (reads ? undefined : idempotency_key ?? uuid(Date.now() + this.#nodes.skew));
    for (let once = newKey(), first = true; ; first = false) {
      const request = await this.#request(method, path, call, once);
      const connection = this.#nodes.connect(PATIENCE, until, signal);
      try {
        return await read(await this.#ask(connection, request));
      } catch (error) {
        if (first && !idempotency_key && error instanceof KissVDBError && error.code === 'idempotency_expired') {
          once = newKey(); // the clock of this machine is wrong, and the answer had the right time
        } else {
          await retry(connection.node, error);
        }
      } finally {
        connection.close();
      }
    }
  }

  /**
   * Returns the next attempt of a call. Reads have everything in the query, because browsers ask for permission to send
   * a header, for each URL.
   * @param {string} method
   * @param {string} path
   * @param {Call} call
   * @param {string} [once] the Idempotency-Key
   */
  async #request(method, path, { query, body, reads = method === 'GET', accept }, once) {
    const { key, consistency } = this.#options;
    const level = { consistency, min_offset: consistency === 'local' ? 0 : this.offset, wait_ms: STALE_WAIT };
    const search = new URLSearchParams({ strict: '1' });
    for (const [name, value] of Object.entries({ ...(reads && level), ...query })) {
      const text = typeof value === 'object' && !Array.isArray(value) ? stringify(value) : `${value}`;
      if (value !== undefined) search.set(name, text);
    }
    const headers = new Headers();
    if (key) headers.set('Authorization', `Bearer ${typeof key === 'function' ? await key() : key}`);
    if (body !== undefined) headers.set('Content-Type', 'application/json');
    if (once) headers.set('Idempotency-Key', once);
    if (accept) headers.set('Accept', accept);
    return { target: `${path}?${search}`, init: { method, headers, body: stringify(body) } };
  }

  /**
   * Sends a request to a node, and returns the answer if it is a success.
   * @param {Connection} connection
   * @param {{target: string, init: RequestInit}} request
   */
  async #ask({ node, signal }, { target, init }) {
    // A redirected write would become a read.
    const response = await fetch(node.url + target, { ...init, signal, redirect: 'manual' });
    const { status, headers } = response, cluster = headers.get('Kiss-Cluster');
    this.#nodes.reached = true;
    if (!headers.has('Kiss-Node')) { // perhaps a proxy
      const message = `${node.url} answers ${status}, but not as a node of KissVDB`, retryable = PROXY.includes(status);
      throw new KissVDBError({ error: 'unreachable', message, retryable }, { status });
    }
    if (cluster !== this.#seen.cluster && this.#seen.cluster) this.#seen.offset = 0; // a new cluster counts anew
    this.#seen.cluster = cluster;
    this.#seen.offset = Math.max(this.#seen.offset, Number(headers.get('Kiss-Offset')));
    const date = Date.parse(headers.get('Date') ?? '') || Date.now();
    this.#nodes.skew = date - Date.now();
    if (!response.ok) throw new KissVDBError(await response.json(), { status, date });
    if (this.#options.learn !== false && this.#nodes.due()) {
      const background = this.with({ retry_ms: 0, signal: undefined });
      background.cluster().then(view => this.#nodes.learn(view), () => {}); // a token may not allow it
    }
    return response;
  }

  /**
   * Follows the attempts of a call. The returned function waits for the next one, or throws the error of the call.
   * @param {boolean} [writes]
   * @param {number} [until]
   * @param {boolean} [tentative]
   */
  #retries(writes = false, until = Infinity, tentative = false) {
    const failed = new Set();
    let attempts = 0, unknown = false;
    return async (/** @type {Node} */ node, /** @type {any} */ cause) => {
      const { signal, wait_for_nodes } = this.#options;
      if (signal?.aborted) throw signal.reason;
      const message = `${node.url}: ${cause.cause?.message ?? cause.message}`;
      const error = cause instanceof KissVDBError ? cause
        : new KissVDBError({ error: 'unreachable', message, retryable: true }, { cause });
      attempts++;
      const reason = cause.cause?.code; // a browser does not tell
      unknown ||= writes && !NOT_CONNECTED.includes(reason) && ['unreachable', 'timeout', 'internal'].includes(error.code);
      const moved = ['unreachable', 'no_leader', 'stale_read'].includes(error.code) && await this.#nodes.leave(node);
      const pause = moved && attempts === 1 ? 0 : Math.min(10 * 2 ** attempts, 1_000) * (0.5 + Math.random());
      const full = error.code === 'insufficient_storage' && attempts === 4; // until then, a node with space may lead
      const hopeless = !wait_for_nodes && this.#nodes.unreachable(failed.add(node))
        && (attempts >= CONTACT_ATTEMPTS || reason === 'UND_ERR_CONNECT_TIMEOUT');
      const final = full || hopeless || (tentative && !unknown && error.code === 'overloaded');
      if ((error.retryable || moved) && !final && Date.now() + pause < until) return sleep(pause, signal);
      if (unknown && (error.retryable || UNDECIDED.includes(error.code))) {
        const message = `the write may have taken effect: ${error.message}`;
        throw new KissVDBError({ error: 'unknown_outcome', message }, { cause: error });
      }
      throw error;
    };
  }
}

/**
 * A collection of JSON documents.
 * @template [T=any]
 */
export class Documents {
  /**
   * @param {KissVDB} db
   * @param {string} name
   */
  constructor(db, name) {
    this.db = db;
    this.name = name;
  }

  /** Returns a document, or undefined.
   *  @type {(id: string) => Promise<Document<T> | undefined>} */
  get(id) { return found(this.db.call('GET', path`/v1/doc/${this.name}/${id}`)); }

  /** Writes a document.
   *  @type {(id: string, doc: T, options?: PutOptions) => Promise<Document<T>>} */
  put(id, doc, options = {}) {
    return this.db.call('PUT', path`/v1/doc/${this.name}/${id}`, { query: options, body: doc });
  }

  /** Changes some fields: null removes one, and nested objects are merged.
   *  @type {(id: string, patch: any, options?: Condition) => Promise<Document<T>>} */
  patch(id, patch, options = {}) {
    return this.db.call('PATCH', path`/v1/doc/${this.name}/${id}`, { query: options, body: patch });
  }

  /** Writes what `change` makes of the current document, as `KissVDB.update` does.
   *  @type {(id: string, change: Change<T>, options?: PutOptions) => Promise<Document<T>>} */
  async update(id, change, options = {}) {
    const { db, name } = this, target = path`/v1/doc/${name}/${id}`;
    // Nodes of version 0.2 report the expiry of a document only for its key.
    const read = (/** @type {Call} */ call) => db.call('GET', path`/v1/state/${`doc:${name}:${id}`}`, call).catch(error => {
      if (error.code !== 'invalid_argument') throw error; // longer than MAX_KEY_LEN
      return db.call('GET', target, call).then(old => ({ ...old, value: old.doc }));
    });
    return (await update(read, change, options, (body, call) => db.call('PUT', target, { ...call, body }))).written;
  }

  /** Removes a document, and returns whether it existed.
   *  @type {(id: string, options?: Condition) => Promise<boolean>} */
  async delete(id, options = {}) {
    return (await this.db.call('DELETE', path`/v1/doc/${this.name}/${id}`, { query: options })).deleted;
  }

  /**
   * Returns the documents that match, by default all, in the order of `sort`, such as `['city', '-age']`, then of their
   * ids. With `fields`, they have only those. With `limit`, there are at most so many.
   * @type {(filter?: Filter, options?: {sort?: string[], fields?: string[], limit?: number}) => AsyncGenerator<Document<T>, void>}
   */
  async *find(filter = {}, options = {}) {
    const { limit, ...query } = checkOptions(options, ['sort', 'fields', 'limit']);
    let left = limit ?? Infinity;
    if (left < 0 || left !== Math.floor(left)) throw invalid('limit must be a whole number that is not negative');
    for (let after; left > 0;) {
      const body = checkValues({ ...query, filter, limit: Math.min(this.db.page_size ?? MAX_PAGE, left), after });
      /** @type {{documents: Document<T>[], next?: string}} */
      const page = await this.db.call('POST', path`/v1/doc/${this.name}/find`, { body, reads: true });
      yield* page.documents;
      after = page.next;
      left = after ? left - page.documents.length : 0;
    }
  }

  /** Returns how many documents match.
   *  @type {(filter?: Filter) => Promise<number>} */
  async count(filter = {}) {
    const body = checkValues({ filter, count: true, limit: 1 });
    return (await this.db.call('POST', path`/v1/doc/${this.name}/find`, { body, reads: true })).count;
  }

  /** Deletes the documents that match, and returns their number. The filter must not be empty.
   *  @param {Filter} filter */
  deleteMatching(filter) { return deleteMatching(this.db, path`/v1/doc/${this.name}/delete`, filter); }

  /** Deletes all documents, and returns their number.
   *  @returns {Promise<number>} */
  async drop() { return (await this.db.call('DELETE', path`/v1/doc/${this.name}`)).deleted; }
}

/** A collection of vectors, searched by similarity. */
export class Vectors {
  /**
   * @param {KissVDB} db
   * @param {string} name
   */
  constructor(db, name) {
    this.db = db;
    this.name = name;
  }

  /** @type {(verb: string, body: any, reads?: boolean) => Promise<any>} */
  async #post(verb, body, reads = false) {
    return this.db.call('POST', path`/v1/vector/${this.name}/${verb}`, { body: checkValues(body), reads });
  }

  /** Creates the collection. If it exists, the error is `already_exists`.
   *  @type {(dim: number, metric?: 'cosine' | 'dot') => Promise<void>} */
  create(dim, metric = 'cosine') {
    return this.db.call('POST', path`/v1/vector/${this.name}`, { body: { dim, metric } });
  }

  /** Describes the collection.
   *  @returns {Promise<{dim: number, metric: string, count: number, deleted: number, unindexed: number, memory: number}>} */
  describe() { return this.db.call('GET', path`/v1/vector/${this.name}`); }

  /** Removes the collection with all its vectors.
   *  @returns {Promise<void>} */
  drop() { return this.db.call('DELETE', path`/v1/vector/${this.name}`); }

  /** Writes a new vector. If its id exists, the error is `already_exists`.
   *  @type {(point: Point) => Promise<void>} */
  add(point) { return this.#post('add', point); }

  /** Writes a vector, whether or not its id exists.
   *  @type {(point: Point) => Promise<void>} */
  upsert(point) { return this.#post('upsert', point); }

  /** Changes the vector or the metadata of an id.
   *  @type {(point: Point) => Promise<void>} */
  update(point) { return this.#post('update', point); }

  /** Removes a vector. Without it, the error is `not_found`.
   *  @type {(id: string) => Promise<void>} */
  delete(id) { return this.#post('delete', { id }); }

  /** Writes several vectors independently. The result of a refused one has `error`.
   *  @type {(items: Point[]) => Promise<({id: string} & Outcome)[]>} */
  async upsertBatch(items) {
    items.forEach(item => checkOptions(item, OPTIONS.point));
    return (await this.#post('upsert_batch', { items })).results;
  }

  /** Deletes several vectors independently.
   *  @type {(ids: string[]) => Promise<({id: string} & Outcome)[]>} */
  async deleteBatch(ids) { return (await this.#post('delete_batch', { ids })).results; }

  /** Deletes the vectors whose metadata matches, and returns their number. The filter must not be empty.
   *  @param {Filter} filter */
  deleteMatching(filter) { return deleteMatching(this.db, path`/v1/vector/${this.name}/delete_matching`, filter); }

  /** Returns a vector exactly as it was written, or undefined.
   *  @type {(id: string) => Promise<{id: string, vector: number[], meta: any} | undefined>} */
  get(id) { return found(this.db.call('GET', path`/v1/vector/${this.name}/get`, { query: { id } })); }

  /** Returns all vectors, in byte order of their ids.
   *  @returns {AsyncGenerator<{id: string, vector: number[], meta: any}, void>} */
  list() { return this.db.lines('GET', path`/v1/vector/${this.name}/list`); }

  /** Returns the nearest vectors, best first.
   *  @type {(search: Search) => Promise<Hit[]>} */
  async search(search) { return (await this.#post('search', search, true)).hits; }

  /** Answers several searches, all of the same state.
   *  @type {(searches: Search[]) => Promise<Hit[][]>} */
  async searchBatch(searches) {
    searches.forEach(search => checkOptions(search, OPTIONS.search));
    const { results } = await this.#post('search_batch', { searches }, true);
    return results.map((/** @type {{hits: Hit[]}} */ result) => result.hits);
  }
}

// JavaScript ignores an argument too many, so `drop(filter)` would delete everything.
refuseOptions(KissVDB, { get: 1, list: 1, query: 2, rows: 2, exec: 2, execAll: 1, script: 2, commit: 1 });
refuseOptions(Documents, { get: 1, count: 1, deleteMatching: 1, drop: 0 });
refuseOptions(Vectors, { add: 1, upsert: 1, update: 1, upsertBatch: 1, deleteMatching: 1, list: 0, search: 1, drop: 0 });

/** Makes methods fail if options follow their parameters, whose number is given.
 *  @type {(type: Function, parameters: Record<string, number>) => void} */
function refuseOptions({ prototype }, parameters) {
  for (const [name, count] of Object.entries(parameters)) {
    const method = prototype[name];
    prototype[name] = function (/** @type {any[]} */ ...args) {
      try {
        checkOptions(args[count]);
      } catch (error) {
        if (name === 'list' || name === 'rows') throw error; // they return no promise
        return Promise.reject(error);
      }
      return method.apply(this, args);
    };
  }
}

/**
 * @typedef {object} Node
 * @property {string} url
 * @property {string} [id] of a learned one: its cluster and name, which it must prove before it gets a request
 * @property {Promise<boolean>} [asked] whether it works
 */

/** @typedef {{node: Node, signal: AbortSignal, close: () => void}} Connection */

/** What clients know about the nodes. All requests go to the current one, until it fails. */
class Nodes {
  /** @type {Node[]} */ #configured;
  /** @type {Node[]} */ #learned = [];
  /** @type {Promise<boolean> | undefined} */ #leaving;
  #learnAt = 0;
  /** How far the clock of the nodes is ahead, in ms. */
  skew = 0;
  /** Whether an endpoint has ever answered. */
  reached = false;

  /** @param {string[]} endpoints */
  constructor(endpoints) {
    this.#configured = endpoints.map(url => {
      if (/^https?:\/\/[^/?#]+[^?#]*$/.test(url)) return { url: trimmed(url) };
      throw new TypeError(`endpoint ${url} is no URL such as http://10.0.0.1:9917`);
    });
    if (!endpoints.length) throw new TypeError('there are no endpoints');
    this.current = this.#configured[Math.floor(Math.random() * endpoints.length)];
  }

  /**
   * Begins a request to the current node. Its signal ends it with that of the caller, and when the node no longer works
   * while another one does, or after `until`.
   * @type {(patience: number, until: number, caller?: AbortSignal) => Connection}
   */
  connect(patience, until, caller) {
    const node = this.current, controller = new AbortController();
    const stop = () => controller.abort();
    const timer = setInterval(async () => {
      if (await this.#works(node)) return;
      if (await this.leave(node) || Date.now() > until) controller.abort(new Error('the node does not work any more'));
    }, patience);
    caller?.addEventListener('abort', stop);
    if (caller?.aborted) stop();
    const close = () => {
      clearInterval(timer);
      caller?.removeEventListener('abort', stop);
    };
    return { node, signal: controller.signal, close };
  }

  /** Returns whether all endpoints have failed and none has ever answered. They are then more likely wrong than down.
   *  @type {(failed: Set<Node>) => boolean} */
  unreachable(failed) { return !this.reached && failed.size === this.#configured.length; }

  /** Makes another node the current one after a failure, and returns whether it works.
   *  @type {(failed: Node) => Promise<boolean>} */
  async leave(failed) {
    if (this.current !== failed) return true;
    this.#leaving ??= this.#replace(failed).finally(() => { this.#leaving = undefined; });
    return this.#leaving;
  }

  /** @param {Node} failed */
  async #replace(failed) {
    const others = [...this.#configured, ...this.#learned].filter(node => node !== failed);
    try {
      this.current = await Promise.any(others.map(async node => await this.#works(node) ? node : Promise.reject(node)));
      return true;
    } catch { // none works, but the next one may still answer some requests
      this.current = this.#configured[(this.#configured.indexOf(failed) + 1) % this.#configured.length];
      return false;
    }
  }

  /** Asks a node if it works. Calls share the question.
   *  @type {(node: Node) => Promise<boolean>} */
  #works(node) {
    node.asked ??= this.#ask(node).catch(() => false).finally(() => { node.asked = undefined; });
    return node.asked;
  }

  /** @param {Node} node */
  async #ask({ url, id }) {
    // There is no key in it, because a learned URL may be that of somebody else.
    const response = await fetch(`${url}/readyz`, { signal: /** @type {any} */ (AbortSignal).timeout(READY_TIMEOUT) });
    this.reached = true;
    await response.text();
    const found = `${response.headers.get('Kiss-Cluster')}/${response.headers.get('Kiss-Node')}`;
    return response.ok && found === (id ?? found);
  }

  /** Returns whether it is time to ask who belongs to the cluster. */
  due() {
    if (Date.now() < this.#learnAt) return false;
    this.#learnAt = Date.now() + LEARN_EVERY;
    return true;
  }

  /** Takes over the URLs of the members. Where all endpoints are encrypted, the others must be, too.
   *  @param {{cluster: string, members: {id: string, url: string, urls?: string[]}[]}} view */
  learn({ cluster, members }) {
    const scheme = this.#configured.every(({ url }) => url.startsWith('https:')) ? 'https:' : 'http';
    this.#learned = members.flatMap(({ id, url, urls = [url] }) => (
      urls.map(url => ({ url: trimmed(url), id: `${cluster}/${id}` }))
    )).filter(({ url }) => url.startsWith(scheme) && !this.#configured.some(node => node.url === url));
  }
}

/** Returns a URL to which a path can be added. */
const trimmed = (/** @type {string} */ url) => url.replace(/\/+$/, '');

/** The statuses of proxies that have not reached a node. */
const PROXY = [429, 502, 503, 504];

/** The errors of Node for a request that was certainly not sent. */
const NOT_CONNECTED = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'UND_ERR_CONNECT_TIMEOUT'];

const SILENT = new Error('the node was silent for too long');

/** How SQL answers, so that nothing is lost: a number would round integers beyond 2^53. */
const EXACT = { rows: 'arrays', big_integers: 'strings' };

/** Makes objects of the rows of a result, if it has some.
 *  @param {any} result */
function table({ columns, types, rows, ...result }) {
  const bytes = (/** @type {string} */ base64) => Uint8Array.from(atob(base64), char => char.charCodeAt(0));
  const value = (/** @type {any} */ given) => (given?.blob === undefined ? given : bytes(given.blob));
  const object = (/** @type {any[]} */ row) => Object.fromEntries(row.map((given, i) => [columns[i], value(given)]));
  return rows ? { ...result, rows: rows.map(object) } : result;
}

/** Errors after which an earlier attempt may have taken effect. */
const UNDECIDED = ['unreachable', 'internal', 'unauthorized', 'forbidden', 'idempotency_expired'];

/**
 * Returns a path with escaped names.
 * @param {TemplateStringsArray} parts
 * @param {string[]} names
 */
function path(parts, ...names) {
  return String.raw({ raw: parts }, ...names.map(name => {
    if (!name || /^\.\.?$|\p{Surrogate}/u.test(name)) { // URLs cannot have these
      throw invalid(`${JSON.stringify(name)} does not fit into a URL, as a key, an id or a collection must`);
    }
    return encodeURIComponent(name);
  }));
}

/** @param {string} message */
const invalid = message => new KissVDBError({ error: 'invalid_argument', message });

/** Returns options after `checkValues`, and throws for one with another name than these.
 *  @type {<T>(options: T, names?: string[]) => T} */
function checkOptions(options, names = []) {
  for (const [name, value] of Object.entries(typeof options === 'object' && options ? options : {})) {
    if (value === undefined || names.includes(name)) continue;
    throw invalid(`unknown option ${name}; ${names.length ? `known are ${names.join(', ')}` : 'this method has none'}`);
  }
  return checkValues(options);
}

/** Returns the members of a request, and throws if JSON would silently change its filter or a condition.
 *  @type {<T>(members: T) => T} */
function checkValues(members) {
  for (const name of ['filter', 'filters', 'if_revision', 'ttl_ms', 'min_score']) {
    const value = /** @type {any} */ (members)?.[name];
    if (value !== undefined) JSON.stringify({ [name]: value }, lossless);
  }
  if (/** @type {any} */ (members)?.options) checkValues(/** @type {any} */ (members).options); // of a search
  return members;
}

/**
 * Is a replacer that throws for a value that JSON would drop or change.
 * @this {any}
 * @param {string} name
 * @param {any} value
 */
function lossless(name, value) {
  const own = this[name], type = Object.prototype.toString.call(value).slice('[object '.length, -1);
  const refuse = (/** @type {string} */ what) => { throw invalid(`${name} is ${what}, which JSON cannot express`); };
  if (type === 'BigInt' || own instanceof Literal) return null;
  if (type === 'Object') {
    const hidden = !Object.keys(value).length && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype);
    if (hidden) refuse('an object without properties of its own');
    if (Object.getOwnPropertySymbols({ ...value }).length) refuse('an object with a symbol as a key');
  } else if (type === 'Undefined' || type === 'Number' ? !Number.isFinite(Number(value)) : own !== null && value === null) {
    refuse(String(own));
  } else if (!['Null', 'Boolean', 'Number', 'String', 'Array'].includes(type) && !ArrayBuffer.isView(value)) {
    refuse(`of type ${type}`);
  }
  return value;
}

/** JSON that is sent as it is written. In arithmetic, it is the nearest number. */
class Literal {
  /** @param {string} text */
  constructor(text) {
    this.text = text;
    // As own properties, they make structuredClone throw instead of returning an ordinary object.
    this.valueOf = this.toJSON = () => Number(text);
  }
}

/** Returns an SQL parameter that is a real even if it is whole: `? / 2` is 2 for 5, and 2.5 for `real(5)`.
 *  @type {(number: number) => unknown} */
export function real(number) {
  if (!Number.isFinite(number)) throw invalid(`${number} is no finite number`);
  return new Literal(`${number}`.replace(/^-?\d+$/, '$&.0'));
}

/** Begins the strings that stand for literals while JSON is read or written. */
const MARK = uuid(0);

/**
 * Returns a value as JSON: a BigInt as an integer, a Uint8Array as a blob, and other typed arrays as numbers.
 * @param {any} body
 * @param {boolean} [exact] ignore a `toJSON` of BigInts
 */
function stringify(body, exact = false) {
  /** @type {string[]} */ const literals = [];
  const text = JSON.stringify(body, /** @this {any} */ function (name, value) {
    const own = this[name]; // before its toJSON
    if (own instanceof Literal) return MARK + (literals.push(own.text) - 1);
    const integer = exact && typeof own === 'bigint' ? own : value;
    if (typeof integer === 'bigint') return MARK + (literals.push(`${integer}`) - 1);
    if (own instanceof Uint8Array) return { blob: btoa(Array.from(own, byte => String.fromCharCode(byte)).join('')) };
    return ArrayBuffer.isView(own) ? Array.from(/** @type {Float32Array} */ (own)) : value;
  });
  return literals.length ? text.replace(new RegExp(`"${MARK}(\\d+)"`, 'g'), (_, i) => literals[i]) : text;
}

/**
 * Reads JSON. An integer that a number would round is a BigInt, and a fraction beyond the precision or range of a
 * number is a Literal. `exact` tells whether there was either.
 * @param {string} text
 */
function parseExactly(text) {
  const integer = /^-?\d+$/;
  const rounded = (/** @type {string} */ token) => (integer.test(token)
    ? !Number.isSafeInteger(Number(token)) && `${Number(token)}` !== token
    : !Number.isFinite(Number(token)) || /[1-9]\d{16,}[1-9]/.test(token.replace('.', '')));
  const marked = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|(-?\d[\d.eE+-]*)/g, (token, number) => (
    number && rounded(number) ? `"${MARK}${number}"` : token
  ));
  const value = JSON.parse(marked, (_, value) => {
    if (typeof value !== 'string' || !value.startsWith(MARK)) return value;
    const token = value.slice(MARK.length);
    return integer.test(token) ? BigInt(token) : new Literal(token);
  });
  return { value, exact: marked !== text };
}

/** Returns undefined for what is not found.
 *  @type {(answer: Promise<any>) => Promise<any>} */
function found(answer) {
  return answer.catch(error => {
    if (error.code !== 'not_found') throw error;
  });
}

/**
 * Reads, changes and writes an item, and does so again if somebody else was faster.
 * @param {(call: Call) => Promise<Item>} read
 * @param {Change<any>} change
 * @param {PutOptions} options
 * @param {(value: any, call: Call) => Promise<any>} write
 */
async function update(read, change, options, write) {
  const { ttl_ms } = checkOptions(options, OPTIONS.put), keep_ttl = options.keep_ttl ?? ttl_ms === undefined;
  if (keep_ttl && ttl_ms !== undefined) throw invalid('keep_ttl and ttl_ms exclude each other');
  for (;;) {
    /** @type {{value?: Item, exact?: boolean}} */ let parsed = {};
    const old = await found(read({ parse: text => (parsed = parseExactly(text)).value }));
    const value = await change(old?.value), text = parsed.exact && stringify(value, true);
    const body = text ? new Literal(text) : value, if_revision = old?.revision ?? 0;
    try {
      const written = await (keep_ttl && old?.expires_at_ms ? keepExpiry(old, body, write)
        : write(body, { query: { if_revision, ttl_ms: ttl_ms ?? undefined } }));
      return { written, value: text ? JSON.parse(text) : value };
    } catch (/** @type {any} */ error) {
      if (error.code !== 'revision_mismatch') throw error;
    }
  }
}

/** Replaces an item that expires. While a node of the cluster does not support `keep_ttl`, it writes the remaining time.
 *  @type {(old: Item, value: any, write: (value: any, call: Call) => Promise<any>) => Promise<any>} */
async function keepExpiry({ revision: if_revision, expires_at_ms }, value, write) {
  try {
    return await write(value, { query: { if_revision, keep_ttl: true }, tentative: true });
  } catch (/** @type {any} */ error) {
    if (error.code !== 'invalid_argument' && error.code !== 'overloaded') throw error;
    const now = Math.min(Math.max(Date.now(), error.date), error.date + 1_000);
    return write(value, { query: { if_revision, ttl_ms: Math.max(Number(expires_at_ms) - now, 0) } });
  }
}

/** Repeats a request, which deletes up to 10,000 items, until nothing matches.
 *  @type {(db: KissVDB, path: string, filter: Filter) => Promise<number>} */
async function deleteMatching(db, path, filter) {
  for (let deleted = 0; ;) {
    const answer = await db.call('POST', path, { body: checkValues({ filter }) });
    deleted += answer.deleted;
    if (!answer.more) return deleted;
  }
}

/** Returns a text that is equal for credentials with the same rights: the claims of a token, without those that a
 *  renewal changes.
 *  @param {string} credential */
function rights(credential) {
  try {
    const claims = JSON.parse(atob(credential.split('.')[1].replace(/-/g, '+').replace(/_/g, '/')));
    return JSON.stringify(Object.entries(claims).filter(([name]) => !['exp', 'iat', 'nbf', 'jti'].includes(name)).sort());
  } catch {
    return credential;
  }
}

/** Applies the pending events to a view if their transaction has ended at or before an offset, and then yields it.
 *  @type {(view: View, pending: Event[], offset: number) => Generator<View, void>} */
function* commit(view, pending, offset) {
  const change = pending.at(-1), end = change?.tx?.[1] ?? change?.offset ?? Infinity;
  if (offset < end) return;
  const changes = pending.splice(0);
  changes.forEach(event => apply(view, event));
  yield Object.assign(view, { offset: end, change, changes });
}

/** Applies a change to a view.
 *  @type {(view: View, event: Event) => void} */
function apply({ keys, vectors }, { type, data }) {
  const id = `${data.collection}/${data.id}`;
  if (type === 'state_updated') keys.set(data.key, data);
  else if (type === 'state_deleted') keys.delete(data.key);
  else if (type === 'vector_deleted') vectors.delete(id);
  else if (['vector_added', 'vector_upserted', 'vector_updated'].includes(type)) vectors.set(id, data);
  else if (type === 'vector_collection_deleted') {
    for (const id of vectors.keys()) if (id.startsWith(`${data.collection}/`)) vectors.delete(id);
  }
}

/** Returns the lines of an answer, as long as there are some in time.
 *  @type {(response: Response, signal?: AbortSignal, silence?: () => number) => AsyncGenerator<string, void>} */
async function* linesOf({ body }, signal, silence = () => SILENCE) {
  const reader = /** @type {ReadableStream<Uint8Array>} */ (body).getReader(), decoder = new TextDecoder();
  /** @type {Error | undefined} */ let stopped;
  const stop = (/** @type {any} */ reason) => {
    stopped = reason instanceof Error ? reason : signal?.reason;
    reader.cancel().catch(() => {});
  };
  signal?.addEventListener('abort', stop);
  try {
    for (let rest = ''; ;) {
      const timer = setTimeout(stop, silence(), SILENT);
      const { done, value } = await reader.read().finally(() => clearTimeout(timer));
      if (stopped) throw stopped;
      if (done) return;
      const parts = decoder.decode(value, { stream: true }).split('\n');
      parts[0] = rest + parts[0];
      rest = parts.pop() ?? '';
      yield* parts;
    }
  } finally {
    signal?.removeEventListener('abort', stop);
    reader.cancel().catch(() => {});
  }
}

/** Returns the events of a stream in the format of server-sent events.
 *  @type {(lines: AsyncIterable<string>) => AsyncGenerator<Record<string, string>, void>} */
async function* eventsOf(lines) {
  /** @type {Record<string, string>} */ let frame = {};
  for await (const line of lines) {
    const colon = line.indexOf(':');
    if (colon > 0) {
      frame[line.slice(0, colon)] = line.slice(colon + 1).trimStart();
    } else if (!line) {
      if (frame.data) yield frame;
      frame = {};
    }
  }
}

/**
 * Returns a UUIDv7. The nodes compare the time in it with that of forgotten keys. It only tells writes apart, so
 * nothing is lost if somebody guesses it.
 * @param {number} time in ms
 */
function uuid(time) {
  const hex = time.toString(16).padStart(12, '0');
  const digit = () => Math.floor(Math.random() * 16).toString(16);
  const random = (/** @type {number} */ length) => Array.from({ length }, digit).join('');
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7${random(3)}-8${random(3)}-${random(12)}`;
}

/** Waits, unless the signal ends it with an error.
 *  @type {(ms: number, signal?: AbortSignal) => Promise<void>} */
function sleep(ms, signal) {
  return new Promise((resolve, reject) => {
    const stop = () => {
      clearTimeout(timer);
      reject(signal?.reason);
    };
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', stop);
      resolve();
    }, ms);
    signal?.addEventListener('abort', stop);
  });
}
