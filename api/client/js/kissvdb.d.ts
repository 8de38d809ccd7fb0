/** Stands for the store's time in Unix ms, plus an offset, in `updateMatching`. Anywhere else, and within `literal`,
 *  the error is `invalid_argument`.
 *  @type {(offset_ms?: number) => {$now: number}} */
export function storeTime(offset_ms?: number | undefined): {
    $now: number;
};
/** Protects a value in the `set` of `updateMatching`, so that a `$now` in it stays as it is.
 *  @type {(value: any) => {$literal: any}} */
export function literal(value: any): {
    $literal: any;
};
/** Returns an SQL parameter that is a REAL even if it is a whole number: `? / 2` is 2 for 5, and 2.5 for `real(5)`.
 *  @type {(number: number) => {valueOf(): number}} */
export function real(number: number): {
    valueOf(): number;
};
/**
 * Splits the string in a field of a hit at the boundaries of its highlights. `field` has the form of the keys of
 * `highlights`. The result is empty if the document has no such string. The fragments are plain text, not HTML.
 * @type {(hit: DocumentHit, field: string) => {text: string, match: boolean}[]}
 */
export function fragments({ id, doc, highlights }: DocumentHit<any>, field: string): {
    text: string;
    match: boolean;
}[];
/**
 * The error of a failed call. `code` is the node's error code, such as `not_found`, or one of these:
 *
 * - `unreachable`: no node responded.
 * - `unknown_outcome`: a write got no response and may have taken effect. If it had an `idempotency_key`, repeat it
 *   with the same key to learn the outcome. After any other error, a write has not taken effect.
 * - `locked`, `lock_lost`, `claim_lost`: see `KissVDB.lock`, Lock and Job.
 * - `switch_held`: see `Documents.waitForEmbedding`.
 */
export class KissVDBError extends Error {
    /**
     * @param {{error: Code, message: string, retryable?: boolean, operation?: number, request_id?: string,
     *   sqlite_code?: string}} body
     * @param {{status?: number, cause?: unknown, date?: number, retry_after_ms?: number}} [details]
     */
    constructor({ error, message, retryable, operation, request_id, sqlite_code }: {
        error: Code;
        message: string;
        retryable?: boolean;
        operation?: number;
        request_id?: string;
        sqlite_code?: string;
    }, details?: {
        status?: number | undefined;
        cause?: unknown;
        date?: number | undefined;
        retry_after_ms?: number | undefined;
    } | undefined);
    code: Code;
    /** The HTTP status; undefined if there was no response. */
    status: number | undefined;
    /** The time of the response by the node's clock, in ms, truncated to seconds. */
    date: number | undefined;
    retryable: boolean;
    /** How long to wait before the next request, if the code is `rate_limited` or `overloaded`. */
    retry_after_ms: number | undefined;
    /** The index of the refused operation of a batch or transaction. */
    operation: number | undefined;
    /** The id of the request in the node's log. */
    request_id: string | undefined;
    /** SQLite's extended result code, such as `SQLITE_CONSTRAINT_UNIQUE`. */
    sqlite_code: string | undefined;
    /** The results of the items that `upsertBatch` or `deleteBatch` completed before it failed.
     *  @type {({id: string} & Outcome)[] | undefined} */
    results: ({
        id: string;
    } & Outcome)[] | undefined;
}
/**
 * A collection of JSON documents.
 * @template [T=any]
 */
export class Documents<T = any> {
    /**
     * @param {KissVDB} db
     * @param {string} name
     */
    constructor(db: KissVDB, name: string);
    db: KissVDB;
    name: string;
    /** Returns a document, or undefined if it does not exist.
     *  @type {(id: string) => Promise<Document<T> | undefined>} */
    get(id: string): Promise<Document<T> | undefined>;
    /** Creates or replaces a document.
     *  @type {(id: string, doc: T, options?: PutOptions) => Promise<Document<T>>} */
    put(id: string, doc: T, options?: PutOptions | undefined): Promise<Document<T>>;
    /** Creates a document under a new id. Later documents get higher ids.
     *  @type {(doc: T, options?: {ttl_ms?: number}) => Promise<Document<T>>} */
    insert(doc: T, options?: {
        ttl_ms?: number | undefined;
    } | undefined): Promise<Document<T>>;
    /** Lets a document expire `ttl_ms` from now, as `KissVDB.touch` does for a key.
     *  @type {(id: string, ttl_ms: number, options?: Condition) => Promise<Written>} */
    touch(id: string, ttl_ms: number, options?: Condition | undefined): Promise<Written>;
    /** Applies a JSON merge patch: null removes a field, and nested objects are merged.
     *  @type {(id: string, patch: any, options?: Condition) => Promise<Document<T>>} */
    patch(id: string, patch: any, options?: Condition | undefined): Promise<Document<T>>;
    /** Atomically replaces a document with the result of `change`, as `KissVDB.update` does for a key.
     *  @type {(id: string, change: Change<T>, options?: PutOptions) => Promise<Document<T>>} */
    update(id: string, change: Change<T>, options?: PutOptions | undefined): Promise<Document<T>>;
    /** Removes a document, and returns whether it existed.
     *  @type {(id: string, options?: Condition) => Promise<boolean>} */
    delete(id: string, options?: Condition | undefined): Promise<boolean>;
    /**
     * Yields the documents that match, by default all. They are ordered by `sort`, such as `['city', '-age']`, then by
     * id. `fields` selects the fields to return, and `limit` is the maximum number of documents.
     * @type {(filter?: Filter, options?: {sort?: readonly string[], fields?: readonly string[], limit?: number})
     *   => AsyncGenerator<Document<T>, void>}
     */
    find(filter?: Record<string, any> | undefined, options?: {
        sort?: readonly string[] | undefined;
        fields?: readonly string[] | undefined;
        limit?: number | undefined;
    } | undefined): AsyncGenerator<Document<T>, void>;
    /** Returns the documents that are most relevant to a text, best first, and the number of all matches.
     *  @type {(search: Input<TextSearch>) => Promise<SearchResult<T>>} */
    search(search: Input<TextSearch>): Promise<SearchResult<T>>;
    /** Returns the number of documents that match.
     *  @type {(filter?: Filter) => Promise<number>} */
    count(filter?: Record<string, any> | undefined): Promise<number>;
    /** Atomically changes the first documents that match, and returns the updated documents, with BigInts for integers
     *  beyond 2^53. The filter and `set` may contain `storeTime()`.
     *  @type {(filter: Filter, update: Input<Update>) => Promise<Document<T>[]>} */
    updateMatching(filter: Record<string, any>, update: Input<Update>): Promise<Document<T>[]>;
    /** Deletes the documents that match, 10,000 per request, and returns their number. The filter must not be empty.
     *  @param {Filter} filter */
    deleteMatching(filter: Filter): Promise<number>;
    /** Deletes all documents, and returns their number.
     *  @returns {Promise<number>} */
    drop(): Promise<number>;
    /** Returns the passages that best match a question, by meaning and by words. It fails with `not_found` unless the
     *  collection has a setting from `setEmbedding`.
     *  @type {(question: Input<Question> | string) => Promise<AskResult<T>>} */
    ask(question: string | Input<Question>): Promise<AskResult<T>>;
    /** Makes the cluster embed the documents in the background, and follow their changes. An earlier setting keeps
     *  answering questions until its successor is complete. The same setting again changes nothing.
     *  @type {(setting: Input<Embedding>) => Promise<EmbeddingStatus>} */
    setEmbedding(setting: Input<Embedding>): Promise<EmbeddingStatus>;
    /** Returns the collection's setting and its progress, or undefined if it has no setting.
     *  @returns {Promise<EmbeddingStatus | undefined>} */
    embedding(): Promise<EmbeddingStatus | undefined>;
    /** Waits until no switch is pending, and the changes from before the call are embedded or set aside. An outage of
     *  the provider does not end the wait, but a held switch makes it fail with `switch_held`. After `wait_ms`, the
     *  result is a status that is not `ready`.
     *  @type {(options?: Wait) => Promise<EmbeddingStatus>} */
    waitForEmbedding(options?: Wait | undefined): Promise<EmbeddingStatus>;
    /** Queues the passages and documents that were set aside again.
     *  @returns {Promise<EmbeddingStatus>} */
    retryEmbedding(): Promise<EmbeddingStatus>;
    /** Deletes the setting and the passages, but no document, and returns whether there was a setting.
     *  @returns {Promise<boolean>} */
    dropEmbedding(): Promise<boolean>;
}
/**
 * A claimed job. Settle it with `ack` or `retry`. Its methods fail with `claim_lost` if the job is already settled, or
 * has been claimed or pushed again. The methods run in the order in which they are called, even if the client's signal
 * has aborted. The worker may change the job's document, except for `due`, `attempts` and `_claim`.
 * @template [T=any]
 */
export class Job<T = any> {
    /**
     * @param {Documents} jobs
     * @param {Document} document
     * @param {boolean} last whether this is the job's last allowed attempt
     */
    constructor(jobs: Documents, document: Document, last: boolean);
    id: string;
    /** @type {T} */
    payload: T;
    /** @type {number} The number of claims, including this claim. */
    attempts: number;
    /** Removes the job, because it is done.
     *  @returns {Promise<void>} */
    ack(): Promise<void>;
    /** Returns an operation for `KissVDB.commit` that acknowledges the job. The transaction fails if the claim is lost.
     *  With an `idempotency_key`, it also fails if the job's document has changed since the claim was last extended.
     *  @returns {Operation} */
    ackOperation(): Operation;
    /** Makes the job due again after `delay_ms`, or a dead letter after its last attempt.
     *  @type {(delay_ms?: number) => Promise<void>} */
    retry(delay_ms?: number | undefined): Promise<void>;
    /** Keeps the claim for `timeout_ms` from now.
     *  @type {(timeout_ms: number) => Promise<void>} */
    extend(timeout_ms: number): Promise<void>;
    #private;
}
/**
 * An open SQL transaction, from `KissVDB.transaction` or `begin`. Its SQL methods work like the methods of `KissVDB`,
 * and run in the order in which they are called. If its node fails, the transaction continues on another node.
 *
 * A refused statement has no effect, and usually leaves the transaction open. Once the transaction has ended, calls
 * fail with `transaction_ended`. Unless `id` has been read, only `commit` can fail with `unknown_outcome`.
 */
export class Transaction {
    /**
     * @param {KissVDB} db
     * @param {string} id
     * @param {Step} [begin] the Step of the begin request
     */
    constructor(db: KissVDB, id: string, begin?: Step | undefined);
    /**
     * The id to pass as `transaction` in the HTTP API. A request with this id either runs after all statements that have
     * returned, or is refused. Once the id has been read, each statement is replicated before it is answered.
     */
    get id(): string;
    /** @type {<T extends Record<string, any> = Record<string, any>>(sql: string, params?: Params) => Promise<T[]>} */
    query<T extends Record<string, any> = Record<string, any>>(sql: string, params?: Params | undefined): Promise<T[]>;
    /** Yields up to 64 MiB of rows. The loop may run other statements, which do not affect the yielded rows.
     *  @type {(sql: string, params?: Params) => AsyncGenerator<Record<string, any>, void>} */
    rows(sql: string, params?: Params | undefined): AsyncGenerator<Record<string, any>, void>;
    /** @type {<T extends Record<string, any> = Record<string, any>, R extends Typed<Result> = Typed<Result<T>>>(
     *    sql: string, params?: Params, options?: Expectation) => Promise<R['type']>} */
    exec<T_1 extends Record<string, any> = Record<string, any>, R extends Typed<Result<Record<string, any>>> = Typed<Result<T_1>>>(sql: string, params?: Params | undefined, options?: Expectation | undefined): Promise<R["type"]>;
    /** @type {(statements: readonly Statement[]) => Promise<Result[]>} */
    execAll(statements: readonly Statement[]): Promise<Result[]>;
    /** @type {(sql: string, params?: Record<string, any>) => Promise<Result & {results: Result[]}>} */
    script(sql: string, params?: Record<string, any> | undefined): Promise<Result & {
        results: Result[];
    }>;
    /** Like `query`, but takes any body of `POST /v1/sql/query`, and leaves the result in the form that the node sends.
     *  @type {(body: object, call?: Pick<Call, 'accept' | 'parse'>) => Promise<any>} */
    queryCall(body: object, call?: Pick<Call, "parse" | "accept"> | undefined): Promise<any>;
    /** Like `queryCall`, for `POST /v1/sql/exec`.
     *  @type {(body: object, call?: Pick<Call, 'parse'>) => Promise<any>} */
    execCall(body: object, call?: Pick<Call, "parse"> | undefined): Promise<any>;
    /** Calls `work` within a savepoint, and returns its result. If it throws, only its own changes are rolled back.
     *  Savepoints may nest, but must not run concurrently.
     *  @type {<T>(work: (tx: Transaction) => T | Promise<T>) => Promise<T>} */
    savepoint<T_2>(work: (tx: Transaction) => T_2 | Promise<T_2>): Promise<T_2>;
    /** Makes the changes visible. If it is refused, the transaction is rolled back.
     *  @returns {Promise<void>} */
    commit(): Promise<void>;
    /** Discards the changes, even if the client's signal has aborted. It does nothing if the transaction has ended.
     *  @returns {Promise<void>} */
    rollback(): Promise<void>;
    #private;
}
/** A held lock, as returned by `KissVDB.lock`. Until the lock is acquired, the object is a waiter's place in line. */
export class Lock {
    /** Implements `KissVDB.lock`, which programs should call instead.
     *  @type {(db: KissVDB, name: string, ttl_ms: number, deadline: number, signal?: AbortSignal) => Promise<Lock>} */
    static acquire(db: KissVDB, name: string, ttl_ms: number, deadline: number, signal: AbortSignal | undefined): Promise<Lock>;
    /**
     * @param {KissVDB} db
     * @param {{name: string, ttl_ms: number, document: Document, token: number, sent: number}} created
     */
    constructor(db: KissVDB, { name, ttl_ms, document, token, sent }: {
        name: string;
        ttl_ms: number;
        document: Document;
        token: number;
        sent: number;
    });
    name: string;
    /** The fencing token: every later holder has a higher one. */
    token: number;
    /** A signal that aborts with `lock_lost` when the lock is released or may have passed to another holder. */
    get signal(): AbortSignal;
    /** Returns an operation for `KissVDB.commit`, which fails the transaction unless the lock is still held.
     *  @returns {Operation} */
    checkOperation(): Operation;
    /** Releases the lock. The error is `lock_lost` if it was already lost. If no node responds, the lock is left to
     *  expire.
     *  @returns {Promise<void>} */
    release(): Promise<void>;
    #private;
}
/**
 * A queue, from `KissVDB.queue`. Jobs are claimed in the order in which they are due.
 * @template [T=any]
 */
export class Queue<T = any> {
    /**
     * @param {KissVDB} db
     * @param {Options} options the options of `db`
     * @param {string} name
     * @param {number} max_attempts
     */
    constructor(db: KissVDB, options: Options, name: string, max_attempts: number);
    name: string;
    /** Adds a job that is due after `delay_ms`, and returns its id. If the client has an idempotency key, that is the id.
     *  @type {(payload: T, options?: {delay_ms?: number}) => Promise<string>} */
    push(payload: T, options?: {
        delay_ms?: number | undefined;
    } | undefined): Promise<string>;
    /** Returns an operation for `KissVDB.commit` that does what `push` does. `filter.$id` is the id of the job.
     *  @type {(payload: T, options?: {delay_ms?: number}) => Operation} */
    pushOperation(payload: T, options?: {
        delay_ms?: number | undefined;
    } | undefined): Operation;
    /**
     * Waits for a job, and hides it from other workers for `timeout_ms`. Unless it is settled by then, it is due again.
     * The result is undefined if no job is due within `wait_ms`.
     * @type {(timeout_ms: number, options?: Wait) => Promise<Job<T> | undefined>}
     */
    claim(timeout_ms: number, options?: Wait | undefined): Promise<Job<T> | undefined>;
    /**
     * Calls `handle` for one job after another, until none is due within `wait_ms`. It rejects if the store fails, or
     * with the reason of `signal`. Call it several times to work in parallel.
     *
     * If `handle` returns, the job is acknowledged. If it throws, the error goes to `console.warn`, and the job is
     * retried after a second, doubled for each further attempt up to five minutes. While `handle` runs, the claim is
     * extended, so `timeout_ms` only determines how long the job of a dead worker is delayed. The signal of `handle`
     * aborts with `claim_lost`, or with `signal`. If `handle` throws after that, the job is due again at once, and the
     * attempt does not count.
     * @type {(timeout_ms: number, handle: (job: Job<T>, signal: AbortSignal) => unknown, options?: Wait)
     *   => Promise<void>}
     */
    work(timeout_ms: number, handle: (job: Job<T>, signal: AbortSignal) => unknown, options?: Wait | undefined): Promise<void>;
    #private;
}
/** @typedef {number[] | Float32Array} Vector */
/** @typedef {{id: string, vector?: Vector, meta?: any, ttl_ms?: number}} Point */
/**
 * @typedef {{id: string, score: number, meta: any, vector?: number[], vector_score?: number, text_score?: number}} Hit
 *   `meta` is null without `include_meta`; `vector` needs `include_vector`. A search with `text` reports the score in
 *   each ranking that has the hit, except on nodes of version 0.4.
 */
/**
 * @typedef {{vector: Vector, text?: string, k: number, filter?: Filter, include_meta?: boolean, exact?: boolean,
 *   ef?: number, min_score?: number, group_by?: string, group_limit?: number, include_vector?: boolean,
 *   language?: string, in?: Record<string, number>, prefix?: boolean, match?: 'any' | 'all', syntax?: 'plain',
 *   text_weight?: number}} Search as described in docs/VECTORS.md
 */
/** A collection of vectors, searched by similarity. */
export class Vectors {
    /**
     * @param {KissVDB} db
     * @param {string} name
     */
    constructor(db: KissVDB, name: string);
    db: KissVDB;
    name: string;
    /** Creates the collection. If it exists, the error is `already_exists`. With `exist_ok`, an existing collection is
     *  accepted if it has the same dimension and metric.
     *  @type {(dim: number, metric?: 'cosine' | 'dot' | 'euclidean', options?: {exist_ok?: boolean}) => Promise<void>} */
    create(dim: number, metric?: "cosine" | "dot" | "euclidean" | undefined, options?: {
        exist_ok?: boolean | undefined;
    } | undefined): Promise<void>;
    /** Returns the collection's settings and statistics.
     *  @returns {Promise<{dim: number, metric: string, count: number, deleted: number, unindexed: number,
     *    memory: number}>} */
    describe(): Promise<{
        dim: number;
        metric: string;
        count: number;
        deleted: number;
        unindexed: number;
        memory: number;
    }>;
    /** Removes the collection with all its vectors.
     *  @returns {Promise<void>} */
    drop(): Promise<void>;
    /** Inserts a vector. If its id exists, the error is `already_exists`.
     *  @type {(point: Input<Point>) => Promise<void>} */
    add(point: Input<Point>): Promise<void>;
    /** Inserts a vector, or replaces the one with the same id.
     *  @type {(point: Input<Point>) => Promise<void>} */
    upsert(point: Input<Point>): Promise<void>;
    /** Changes the vector or the metadata of an existing point. `meta_patch` is a JSON merge patch of the metadata.
     *  @type {(point: Input<Point> & {meta_patch?: any}) => Promise<void>} */
    update(point: Input<Point> & {
        meta_patch?: any;
    }): Promise<void>;
    /** Removes a vector. If it does not exist, the error is `not_found`.
     *  @type {(id: string) => Promise<void>} */
    delete(id: string): Promise<void>;
    /** Upserts any number of vectors independently. The result of a refused point has an `error`. The points are sent
     *  in order, in as many requests as the nodes' limits require. If a request fails, the earlier requests stay in
     *  effect, and the KissVDBError has their `results`.
     *  @type {(items: readonly Input<Point>[]) => Promise<({id: string} & Outcome)[]>} */
    upsertBatch(items: readonly Input<Point>[]): Promise<({
        id: string;
    } & Outcome)[]>;
    /** Deletes any number of vectors. It sends requests and reports errors as `upsertBatch` does.
     *  @type {(ids: readonly string[]) => Promise<({id: string} & Outcome)[]>} */
    deleteBatch(ids: readonly string[]): Promise<({
        id: string;
    } & Outcome)[]>;
    /** Deletes the vectors whose metadata matches, and returns their number. The filter must not be empty.
     *  @param {Filter} filter */
    deleteMatching(filter: Filter): Promise<number>;
    /** Returns a vector exactly as it was written, or undefined if it does not exist.
     *  @type {(id: string) => Promise<{id: string, vector: number[], meta: any} | undefined>} */
    get(id: string): Promise<{
        id: string;
        vector: number[];
        meta: any;
    } | undefined>;
    /** Yields all vectors, in byte order of their ids.
     *  @returns {AsyncGenerator<{id: string, vector: number[], meta: any}, void>} */
    list(): AsyncGenerator<{
        id: string;
        vector: number[];
        meta: any;
    }, void>;
    /**
     * Yields up to `limit` points whose metadata matches, by default all, in byte order of their ids. Points are fetched
     * in pages, so the result is not a snapshot.
     * @type {(filter?: Filter, options?: {limit?: number, include_vector?: boolean})
     *   => AsyncGenerator<{id: string, meta: any, vector?: number[]}, void>}
     */
    find(filter?: Record<string, any> | undefined, options?: {
        limit?: number | undefined;
        include_vector?: boolean | undefined;
    } | undefined): AsyncGenerator<{
        id: string;
        meta: any;
        vector?: number[];
    }, void>;
    /** Returns the number of points whose metadata matches.
     *  @type {(filter?: Filter) => Promise<number>} */
    count(filter?: Record<string, any> | undefined): Promise<number>;
    /** Returns the nearest vectors, best first.
     *  @type {(search: Input<Search>) => Promise<Hit[]>} */
    search(search: Input<Search>): Promise<Hit[]>;
    /** Runs several searches on the same snapshot and returns the hits of each.
     *  @type {(searches: readonly Input<Search>[]) => Promise<Hit[][]>} */
    searchBatch(searches: readonly Input<Search>[]): Promise<Hit[][]>;
    #private;
}
/** A client of a cluster. It need not be closed. */
export class KissVDB {
    /**
     * @param {string | readonly string[]} [endpoints] URLs of nodes; by default the node that served this module
     * @param {Options} [options]
     */
    constructor(endpoints?: string | readonly string[] | undefined, options?: Options | undefined);
    /**
     * Returns a client with different options that shares this one's nodes and session:
     *
     *     await db.with({ consistency: 'linearizable' }).get('job:1');
     *
     * @param {Options} options
     */
    with(options: Options): KissVDB;
    /** The highest offset that this client has seen. Pass it as the `offset` option to continue the session elsewhere. */
    get offset(): number;
    get page_size(): number | undefined;
    /** Returns the item stored under a key, or undefined if there is none.
     *  @type {<T = any>(key: string) => Promise<Item<T> | undefined>} */
    get<T = any>(key: string): Promise<Item<T> | undefined>;
    /** Stores a value, which can be anything that JSON can represent.
     *  @type {(key: string, value: any, options?: PutOptions) => Promise<Written>} */
    put(key: string, value: any, options?: PutOptions | undefined): Promise<Written>;
    /**
     * Atomically adds to a 64-bit integer, and returns the sum. An absent key counts as 0. The error is `out_of_range` if
     * the sum would be below `min` or above `max`, and `wrong_type` if the value is not an integer. `ttl_ms` applies only
     * if the key is created.
     * @type {(key: string, by?: Integer, options?: {min?: Integer, max?: Integer, ttl_ms?: number})
     *   => Promise<Item<Integer>>}
     */
    add(key: string, by?: Integer | undefined, options?: {
        min?: Integer | undefined;
        max?: Integer | undefined;
        ttl_ms?: number | undefined;
    } | undefined): Promise<Item<Integer>>;
    /** Makes a key expire `ttl_ms` from now, without changing its value or revision. If the key does not exist, the error
     *  is `not_found`.
     *  @type {(key: string, ttl_ms: number, options?: Condition) => Promise<Written>} */
    touch(key: string, ttl_ms: number, options?: Condition | undefined): Promise<Written>;
    /** Removes a key, and returns whether it existed.
     *  @type {(key: string, options?: Condition) => Promise<boolean>} */
    delete(key: string, options?: Condition | undefined): Promise<boolean>;
    /**
     * Atomically replaces the value of a key with the result of `change`, which receives undefined if the key does not
     * exist. After a conflicting write, `change` is called again. The key keeps its expiry unless `options` has `ttl_ms`
     * or `keep_ttl: false`. Integers that a number would round are passed to `change` as BigInts.
     * @type {<T = any>(key: string, change: Change<T>, options?: PutOptions) => Promise<Item<T>>}
     */
    update<T_1 = any>(key: string, change: Change<T_1>, options?: PutOptions | undefined): Promise<Item<T_1>>;
    /** Yields the items whose keys start with `prefix`, in byte order of the keys.
     *  @type {<T = any>(prefix?: string) => AsyncGenerator<Item<T>, void>} */
    list<T_2 = any>(prefix?: string | undefined): AsyncGenerator<Item<T_2>, void, any>;
    /**
     * Writes several keys in one request. With `atomic`, all are written or none; otherwise the result of a refused write
     * has an `error`.
     * @type {(operations: readonly Put[], options?: {atomic?: boolean}) => Promise<(Written & Outcome)[]>}
     */
    write(operations: readonly Put[], options?: {
        atomic?: boolean | undefined;
    } | undefined): Promise<(Written & Outcome)[]>;
    /** Returns a collection of documents. It need not be created: it exists as long as it contains a document.
     *  @type {<T = any>(name: string) => Documents<T>} */
    documents<T_3 = any>(name: string): Documents<T_3>;
    /** Returns a collection of vectors.
     *  @param {string} name */
    vectors(name: string): Vectors;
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
    lock(name: string, ttl_ms: number, options?: Wait | undefined): Promise<Lock>;
    /**
     * Returns a queue of jobs, which are the documents of the collection `name`. A job that has been claimed
     * `max_attempts` times without an `ack` becomes a dead letter: it stays in the collection, with the field
     * `failed_at`.
     * @type {<T = any>(name: string, options?: {max_attempts?: number}) => Queue<T>}
     */
    queue<T_4 = any>(name: string, options?: {
        max_attempts?: number | undefined;
    } | undefined): Queue<T_4>;
    /** Runs a read-only SQL statement and returns its rows. Blobs are Uint8Arrays; integers beyond 2^53 are strings.
     *  @type {<T extends Record<string, any> = Record<string, any>>(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params)
     *    => Promise<T[]>} */
    query<T_5 extends Record<string, any> = Record<string, any>>(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params | undefined): Promise<T_5[]>;
    /** Like `query`, but streams the rows. Their number is not limited, and all come from one snapshot.
     *  @type {(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params) => AsyncGenerator<Record<string, any>, void>} */
    rows(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params | undefined): AsyncGenerator<Record<string, any>, void>;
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
    live<T_6 extends Record<string, any> = Record<string, any>>(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params | undefined): AsyncGenerator<{
        offset: number;
        rows: T_6[];
    }, void, any>;
    /** Like `live`, for up to 16 statements on one connection. Each iteration has all results, at the same offset.
     *  `T` lists the type of each statement's rows.
     *  @type {<T extends Record<string, any>[] = Record<string, any>[],
     *    R extends Typed<LiveResults> = Typed<{offset: number, results: {[I in keyof T]: {rows: T[I][]}}}>>(
     *    statements: readonly {sql: string & DeclaredNameAndParams<KissVDB>, params?: Params}[]) => AsyncGenerator<R['type'], void>} */
    liveAll<T_7 extends Record<string, any>[] = Record<string, any>[], R extends Typed<LiveResults<{
        rows: Record<string, any>[];
    }>> = Typed<{
        offset: number;
        results: { [I in keyof T_7]: {
            rows: T_7[I][];
        }; };
    }>>(statements: readonly {
        sql: string & DeclaredNameAndParams<KissVDB>;
        params?: Params | undefined;
    }[]): AsyncGenerator<R["type"], void, any>;
    /** Runs an SQL statement that writes. `T` is the type of the rows of `RETURNING`.
     *  @type {<T extends Record<string, any> = Record<string, any>, R extends Typed<Result> = Typed<Result<T>>>(
     *    sql: string & DeclaredNameAndParams<KissVDB>, params?: Params, options?: Expectation) => Promise<R['type']>} */
    exec<T_8 extends Record<string, any> = Record<string, any>, R_1 extends Typed<Result<Record<string, any>>> = Typed<Result<T_8>>>(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params | undefined, options?: Expectation | undefined): Promise<R_1["type"]>;
    /** Runs SQL statements in one transaction.
     *  @type {(statements: readonly (Statement & {sql: DeclaredNameAndParams<KissVDB>})[]) => Promise<Result[]>} */
    execAll(statements: readonly (Statement & {
        sql: DeclaredNameAndParams<KissVDB>;
    })[]): Promise<Result[]>;
    /** Runs a text with any number of SQL statements, such as a dump, in one transaction.
     *  @type {(sql: string, params?: Record<string, any>) => Promise<Result & {results: Result[]}>} */
    script(sql: string, params?: Record<string, any> | undefined): Promise<Result & {
        results: Result[];
    }>;
    /** Calls the write `name` of the token's set, with the blob as `:body`, and with its type or `options.type` as `:type`.
     *  The time in which bytes are being transferred does not count toward `retry_ms`.
     *  @type {<T extends Record<string, any> = Record<string, any>, R extends Typed<Result> = Typed<Result<T>>>(
     *    name: string & DeclaredNameAndParams<KissVDB>, blob: Blob, params?: FileParams, options?: {type?: string})
     *    => Promise<R['type']>} */
    upload<T_9 extends Record<string, any> = Record<string, any>, R_2 extends Typed<Result<Record<string, any>>> = Typed<Result<T_9>>>(name: string & DeclaredNameAndParams<KissVDB>, blob: Blob, params?: FileParams | undefined, options?: {
        type?: string | undefined;
    } | undefined): Promise<R_2["type"]>;
    /** Calls the query `name` of the token's set or of the public set, and returns its file, or undefined if there is none.
     *  HTML, SVG and XML get the type `application/octet-stream`, because an object URL would run their scripts in the
     *  page's origin. Set `keep_type` only for files that you trust.
     *  @type {(name: string & DeclaredNameAndParams<KissVDB>, params?: FileParams, options?: {keep_type?: boolean})
     *    => Promise<(Blob & {name?: string}) | undefined>} */
    download(name: string & DeclaredNameAndParams<KissVDB>, params?: FileParams | undefined, options?: {
        keep_type?: boolean | undefined;
    } | undefined): Promise<(Blob & {
        name?: string | undefined;
    }) | undefined>;
    /** Returns the URL of a file of the public set, for example for an `<img>`. It names one node, and has no token.
     *  @type {(name: string & DeclaredNameAndParams<KissVDB>, params?: FileParams) => string} */
    fileURL(name: string & DeclaredNameAndParams<KissVDB>, params?: FileParams | undefined): string;
    /** Rolls back the statement or transaction that holds the SQL write lock, and returns whether the lock was held. It
     *  needs the API key or a token that may write `*`. It is not retried after a lost response, because the retry could
     *  abort the next statement.
     *  @returns {Promise<boolean>} */
    abortSQL(): Promise<boolean>;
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
    transaction<T_10>(work: (tx: Transaction) => T_10 | Promise<T_10>, options?: TransactionOptions | undefined): Promise<T_10>;
    /** Begins an SQL transaction. The caller must commit it or roll it back.
     *  @type {(options?: TransactionOptions) => Promise<Transaction>} */
    begin(options?: TransactionOptions | undefined): Promise<Transaction>;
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
    commit(operations: readonly Operation[]): Promise<any[]>;
    /** Returns the members and the leader, as seen by the node that responds. */
    cluster(): Promise<any>;
    /**
     * Makes a halted or stuck node set its data aside and copy the data of the other nodes.
     * @param {string} id
     */
    rebuildMember(id: string): Promise<void>;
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
    stream(options?: (Input<Selection> & Start) | undefined): AsyncGenerator<Event, void>;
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
    view(selection?: Input<Selection & Order> | undefined): AsyncGenerator<View, void>;
    /** Returns a full backup, in the format that `kissvdb restore` reads.
     *  @returns {Promise<ReadableStream<Uint8Array>>} */
    backup(): Promise<ReadableStream<Uint8Array>>;
    /** Sends a request to any route that responds with JSON, and returns the parsed response.
     *  @type {(method: string, path: string, call?: Call) => Promise<any>} */
    call(method: string, path: string, call?: Call | undefined): Promise<any>;
    /** Like `call`, for routes that respond with JSON lines. An error after the first line is not retried.
     *  @type {(method: string, path: string, call?: Call) => AsyncGenerator<any, void>} */
    lines(method: string, path: string, call?: Call | undefined): AsyncGenerator<any, void>;
    /** Like `liveAll`, but takes any body of `POST /v1/sql/live`, and leaves the results in the form that the node sends.
     *  @type {(body: object) => AsyncGenerator<LiveResults<any>, void>} */
    liveCall(body: object): AsyncGenerator<LiveResults<any>, void>;
    #private;
}
export type Wait = {
    /**
     * how long to wait; unlimited by default
     */
    wait_ms?: number | undefined;
    /**
     * ends the wait, in place of the client's signal
     */
    signal?: AbortSignal | undefined;
};
/**
 * Only node:http calls `onSent`, each time that the socket has taken a part of the body.
 */
export type Init = {
    method: string;
    headers: Headers;
    body?: string | Uint8Array;
    signal: AbortSignal;
    onSent?: () => void;
};
export type Answer = Pick<Response, 'status' | 'ok' | 'text'> & {
    headers: Pick<Headers, 'get'>;
    body?: Response['body'];
};
export type Item<T = any> = {
    key: string;
    value: T;
    revision: number;
    expires_at_ms: number | null;
};
export type Written = {
    key: string;
    revision: number;
    expires_at_ms: number | null;
};
/**
 * `if_revision: 0` requires that the item does not exist
 */
export type Condition = {
    if_revision?: number;
};
/**
 * by default, a put clears the expiry
 */
export type PutOptions = Condition & {
    ttl_ms?: number;
    keep_ttl?: boolean;
};
export type Put = PutOptions & {
    key: string;
    value: any;
};
/**
 * computes the new value from the current one
 */
export type Change<T> = (old: T | undefined) => T | Promise<T>;
/**
 * such as `{city: 'Lima', age: {$gte: 18}}`; `undefined` in it is an error
 */
export type Filter = Record<string, any>;
/**
 * the state that a stream or a live query keeps across its connections
 */
export type Feed<T> = {
    /**
     * its position, which changes when a connection makes progress
     */
    at: number | string | undefined;
    /**
     * the cluster that the position belongs to
     */
    cluster: string | undefined;
    /**
     * returns the parameters and the body for the next connection
     */
    call: () => Call;
    /**
     * records that a node has accepted a connection
     */
    opened: (headers: Headers, credential: string) => void;
    /**
     * returns the item of a frame, if any
     */
    advance: (frame: Record<string, string>, data: any) => T | undefined;
    /**
     * records that the consumer has asked for the next item
     */
    consumed?: (() => void) | undefined;
    /**
     * records that a connection, or an attempt to open one, has failed;
     * it may throw to end the subscription
     */
    broken?: ((error: unknown) => void) | undefined;
    /**
     * returns how long the connection may be silent; if a timeout below IDLE_TIMEOUT
     * passes, the node does not count as failed
     */
    idleTimeout: () => number;
};
/**
 * the results of several live queries at one offset
 */
export type LiveResults<T = {
    rows: Record<string, any>[];
}> = {
    offset: number;
    /**
     * one for each statement
     */
    results: T[];
};
/**
 * selects the events of a stream; by default all
 */
export type Selection = {
    types?: string[] | undefined;
    key_prefix?: string | undefined;
    /**
     * a collection of documents or vectors
     */
    collection?: string | undefined;
    /**
     * with `collection`: only matching documents, or vectors with matching metadata
     */
    filter?: Record<string, any> | undefined;
    /**
     * only SQL statements that changed one of these tables
     */
    tables?: string[] | undefined;
};
export type Start = {
    /**
     * the offset after which the stream starts; 0 by default
     */
    since?: number | "now" | "oldest" | undefined;
    /**
     * the cluster that was stored with `since`; by default the last that the client saw
     */
    cluster?: string | undefined;
    /**
     * start with the current state of the selected items
     */
    snapshot?: boolean | undefined;
    /**
     * also yield the position while no event is selected
     */
    progress?: boolean | undefined;
};
/**
 * a change, or a `gap`, `snapshot`, `caught_up` or `progress` marker
 */
export type Event = {
    type: string;
    /**
     * its position in the stream
     */
    offset: number;
    /**
     * the cluster that the offset belongs to; every event of a stream has it
     */
    cluster?: string | undefined;
    /**
     * as described in docs/STREAM.md; see also RowChange
     */
    data: any;
    ts_ms?: number | undefined;
    /**
     * the first and last offset of its transaction
     */
    tx?: [number, number] | undefined;
};
/**
 * selects the first documents of a collection in an order
 */
export type Order = {
    sort?: string[];
    limit?: number;
};
/**
 * the state of the selected items at one offset
 */
export type View = {
    offset: number;
    /**
     * the keys and documents with their `value` and `revision`, indexed by key; they are
     * in order if `sort` or `limit` is set
     */
    keys: Map<string, any>;
    /**
     * the vectors with their `vector` and `meta`, indexed by `collection/id`
     */
    vectors: Map<string, any>;
    /**
     * the latest change; of type `caught_up` after a reload
     */
    change: Event;
    /**
     * all changes since the previous iteration; empty after a reload
     */
    changes: Event[];
};
/**
 * an element of `KissVDB.commit`
 */
export type Operation = {
    op: string;
} & Record<string, any>;
/**
 * as described in docs/HTTP.md
 */
export type Code = 'invalid_argument' | 'dim_mismatch' | 'sqlite_error' | 'unauthorized' | 'forbidden' | 'not_found' | 'not_enabled' | 'method_not_allowed' | 'request_timeout' | 'revision_mismatch' | 'already_exists' | 'payload_too_large' | 'unsupported_media_type' | 'unprocessable' | 'idempotency_mismatch' | 'idempotency_expired' | 'internal' | 'no_leader' | 'stale_read' | 'overloaded' | 'timeout' | 'insufficient_storage' | 'unavailable' | 'transaction_ended' | 'rows_mismatch' | 'documents_mismatch' | 'out_of_range' | 'wrong_type' | 'rate_limited' | 'drafts_missing' | 'unreachable' | 'unknown_outcome' | 'locked' | 'lock_lost' | 'claim_lost' | 'switch_held';
/**
 * the result of one write in a batch
 */
export type Outcome = {
    status: string;
    error?: {
        error: Code;
        message: string;
    };
};
/**
 * a BigInt beyond 2^53
 */
export type Integer = number | bigint;
/**
 * an argument of type T whose arrays may be read-only, as they
 *   are after `as const`
 */
export type Input<T> = { [K in keyof T]: ReadonlyList<T[K]>; };
export type ReadonlyList<T> = T extends (infer E)[] ? readonly E[] : T;
/**
 * returns a result for each call
 */
export type SendGroup = (offer: Offer, signal: AbortSignal) => Promise<any[]>;
export type SharedCall = {
    element: string;
    resolve: (result: any) => void;
    reject: (error: any) => void;
};
/**
 * the calls that share a request
 */
export type Group = {
    /**
     * the API key or token that all its calls use
     */
    credential: string | undefined;
    send: SendGroup;
    /**
     * the calls that have not been aborted
     */
    calls: Set<SharedCall>;
    stall: ReturnType<typeof setTimeout>;
    /**
     * aborts the shared request
     */
    controller: AbortController;
    /**
     * is set once the group is sent
     */
    offer?: Offer | undefined;
};
/**
 * holds the latest token of the requests that must act for one user
 */
export type User = {
    token?: Promise<string>;
};
/**
 * what decides whether a request may be repeated with another token
 */
export type Attempt = {
    /**
     * may be omitted if it contains no SQL
     */
    request?: {
        target: string;
        init: {
            body?: string | Uint8Array;
        };
    } | undefined;
    writes?: boolean | undefined;
    /**
     * whether an earlier attempt may have taken effect
     */
    unknown?: boolean | undefined;
    /**
     * whether the token of another user is acceptable
     */
    anyUser?: boolean | undefined;
};
/**
 * A `read` is spread over the nodes, whereas a
 *   `pinned` read goes where the writes go. `status` and `discovery` ask a node about itself and the members, which a
 *   stale node can answer too.
 */
export type Purpose = 'read' | 'pinned' | 'write' | 'status' | 'discovery';
export type Connection = {
    node: Node;
    signal: AbortSignal;
    /**
     * what is repeated if it comes from a stale node: any response, or only the
     * refusal that Kiss-Max-Stale causes
     */
    repeats?: "answer" | "refusal" | undefined;
    /**
     * records the error with which the node has responded
     */
    noteRefusal: (error: KissVDBError) => void;
    /**
     * ends the request and the watch over it
     */
    abort: (reason: Error) => void;
    close: () => void;
};
/**
 * a key that a request may write, or the prefix of such keys
 */
export type Target = {
    key: string;
    isPrefix?: boolean;
};
export type Options = {
    /**
     * the API key or a
     * token; a function is called at the start of each call, which keeps that token until it is refused, and then
     * continues only with a token of the same user; if the function returns nothing, the call has no credential
     */
    key?: string | (() => string | null | undefined | Promise<string | null | undefined>) | undefined;
    /**
     * receives a token that a node has refused with 401, or with 403 for
     * an SQL CALL; it is awaited before `key` is called again, so that it can drop the token from a cache
     */
    on_refused?: ((token: string) => unknown) | undefined;
    /**
     * is called with false when every node is silent or stale,
     * and with true when a node is back; only the constructor takes this option
     */
    on_connection?: ((connected: boolean) => unknown) | undefined;
    /**
     * how long a call retries temporary errors; 60,000 by default
     */
    retry_ms?: number | undefined;
    /**
     * how long each SQL request may run; it replaces the nodes' limits on steps,
     * growth and time; above five minutes, it is also the lifetime of a transaction; `retry_ms` starts again when a node
     * is lost during the statement
     */
    statement_timeout_ms?: number | undefined;
    /**
     * retry even before any node has been reached, for a cluster that is still
     * starting; by default, calls fail as soon as every endpoint has failed
     */
    wait_for_nodes?: boolean | undefined;
    /**
     * the number of items that `list` and `find` fetch per request; 100 by default
     */
    page_size?: number | undefined;
    /**
     * aborts calls and iterations; an aborted write may have taken effect
     */
    signal?: AbortSignal | undefined;
    /**
     * `linearizable` reads reflect every write acknowledged to any
     * client; `local` reads return whatever the node has applied; by default, reads reflect at least what this client
     * has seen
     */
    consistency?: "linearizable" | "local" | undefined;
    /**
     * for a single write that must take effect once, even if the program repeats it
     * after a restart
     */
    idempotency_key?: string | undefined;
    /**
     * starts a separate session, whose reads reflect its own writes and at least this offset
     */
    offset?: number | undefined;
    /**
     * discover the other nodes and fail over to them; true by default
     */
    learn?: boolean | undefined;
    /**
     * a result of
     * `cluster()` from which to learn the nodes, for a client whose token may not read the cluster
     */
    membership?: {
        cluster: string;
        members: {
            id: string;
            url?: string;
            urls?: string[];
        }[];
    } | undefined;
    /**
     * let concurrent gets, puts and deletes share requests, and let live queries share
     * connections if a browser has too few; true by default
     */
    combine?: boolean | undefined;
    /**
     * let a node answer the statements of an SQL transaction before replicating them; true
     * by default
     */
    drafts?: boolean | undefined;
    /**
     * parses JSON; by default an integer beyond 2^53 is a BigInt if it is the
     * value of a key, and is rounded within other values
     */
    parse?: ((text: string) => any) | undefined;
};
export type Call = {
    query?: Record<string, any> | undefined;
    body?: any;
    /**
     * a body that is sent as it is
     */
    file?: {
        bytes: Uint8Array;
        type: string;
    } | undefined;
    /**
     * the progress of an upload or a download
     */
    transfer?: Transfer | undefined;
    /**
     * the request is read-only although its method is not GET
     */
    reads?: boolean | undefined;
    /**
     * the offset that a read must reflect, in place of the session's
     */
    minOffset?: number | undefined;
    accept?: string | undefined;
    /**
     * asks for a response without compression; browsers ignore it
     */
    uncompressed?: boolean | undefined;
    /**
     * parses the response, unless the client has its own `parse`
     */
    parse?: ((text: string) => any) | undefined;
    /**
     * receives the offset of the successful response
     */
    onOffset?: ((offset: number) => void) | undefined;
    /**
     * receives the names of the members that the node has ignored
     */
    onIgnored?: ((names: string) => void) | undefined;
    /**
     * disables retries after `overloaded`, because the caller has a fallback
     */
    tentative?: boolean | undefined;
    /**
     * disables retries after an attempt that may have taken effect
     */
    once?: boolean | undefined;
    /**
     * numbers the requests of one write from 0, so that each has its own idempotency key
     */
    round?: number | undefined;
    /**
     * the token of a call, if it was taken before the call is sent
     */
    credential?: Credential | undefined;
    /**
     * the state of a request that belongs to an SQL transaction
     */
    step?: Step | undefined;
    /**
     * allows the call to be combined with other calls;
     * it is the key of a read, or the transaction operation of a write without its value
     */
    shares?: string | ({
        op: string;
    } & Record<string, string>) | undefined;
    /**
     * the callbacks of a shared request: `body` is called before
     * each attempt, and returns the new body if it has changed; `retract` is called after a failure if no attempt can
     * have taken effect
     */
    group?: {
        body: () => any;
        retract: () => void;
    } | undefined;
};
/**
 * is empty in a program without declarations. With
 *   them, it matches no value, so that a mistyped call cannot fall back on a method's unchecked signature. Its name is all
 *   that TypeScript 7 reports about such a call.
 */
export type DeclaredNameAndParams<D> = { [Name in keyof D & "~calls"]: never; };
/**
 * the value of a parameter of a call
 */
export type CallValue = string | number | bigint | boolean | null | Date | Uint8Array | readonly unknown[] | {
    blob: string;
} | {
    valueOf(): number;
};
/**
 * the entry of the call that `S` names, or undefined
 */
export type DeclaredCall<C, S, Prefix extends string = "CALL "> = S extends `${Prefix}${infer Name}` ? Name extends keyof C ? C[Name] : undefined : undefined;
/**
 * is `S`, unless that is a literal that calls an unknown name; then it lists the known calls
 */
export type CheckedText<C, S, Prefix extends string = "CALL "> = S extends `${Prefix}${string}` ? {} extends Record<S, 0> ? S : DeclaredCall<C, S, Prefix> extends undefined ? `${Prefix}${keyof C & string}` : S : S;
/**
 * arguments that begin with the parameters `P`, which may be omitted or `None` if `P` requires nothing
 */
export type ParamsFirst<P, None, Rest extends unknown[]> = {} extends P ? [params?: P | None, ...rest: Rest] : [params: P, ...rest: Rest];
/**
 * the arguments that follow the text
 */
export type CallArguments<C, S, Rest extends unknown[] = []> = DeclaredCall<C, S, "CALL "> extends {
    params: infer P;
} ? ParamsFirst<P, readonly [], Rest> : [params?: Params | undefined, ...rest: Rest];
/**
 * a row of a call, or `T` for other SQL
 */
export type CallRow<C, S, T = Record<string, any>> = DeclaredCall<C, S, "CALL "> extends {
    row: infer Row;
} ? Row : T;
/**
 * the result of a write, which always has `rows` if a row has columns
 */
export type ResultWith<Row> = {} extends Row ? Result<Row> : Omit<Result, 'rows'> & {
    rows: Row[];
};
/**
 * the result of a write
 */
export type CallResult<C, S, T = Record<string, any>> = DeclaredCall<C, S, "CALL "> extends {
    row: infer Row;
} ? ResultWith<Row> : Result<T>;
export type StatementParams<C, S> = DeclaredCall<C, S, "CALL "> extends {
    params: infer P;
} ? {} extends P ? {
    params?: readonly [] | P | undefined;
} : {
    params: P;
} : {
    params?: Params | undefined;
};
/**
 * a statement for each text
 */
export type CallStatements<C, Texts extends readonly string[], Further = unknown> = readonly [...{ [I in keyof Texts]: {
    sql: CheckedText<C, Texts[I], "CALL ">;
} & StatementParams<C, Texts[I]> & Further; }];
/**
 * the parameters `P` as a URL carries them, without those that the request fills in another way
 */
export type InQueryString<P, Filled> = P extends unknown ? string extends keyof P ? P : keyof P extends Filled ? Record<string, never> : { [Name in Exclude<keyof P, Filled>]: string | number | bigint | Date; } : never;
/**
 * the arguments that follow the name and the blob of a file
 */
export type FileArguments<C, S, Filled, Rest extends unknown[] = []> = DeclaredCall<C, S, ""> extends {
    params: infer P;
} ? ParamsFirst<InQueryString<P, Filled>, never, Rest> : [params?: FileParams | undefined, ...rest: Rest];
/**
 * a value in the result of an upload, where a blob is base64
 */
export type UploadedValue<V> = V extends Uint8Array ? string : V;
/**
 * the result of an upload
 */
export type UploadResult<C, S, T> = DeclaredCall<C, S, ""> extends {
    row: infer Row;
} ? ResultWith<{ [Name in keyof Row]: UploadedValue<Row[Name]>; }> : Result<T>;
export type Question = {
    /**
     * up to 4 KiB
     */
    text: string;
    /**
     * may use only `$id` and the `filter_fields` of the collection's embedding
     */
    filter?: Record<string, any> | undefined;
    /**
     * the maximum number of hits; 5 by default
     */
    limit?: number | undefined;
    /**
     * the maximum number of hits from one document; 1 by default
     */
    per_document?: number | undefined;
    /**
     * the fields to return in `doc`; none by default
     */
    fields?: string[] | undefined;
    /**
     * such as `german`, for stemming and stop words, or `none`; `english` by default if the
     * answer is `semantic`
     */
    language?: string | undefined;
    /**
     * the share of the words in the score, from 0 to 1; 0.5 by default, and 0 ranks by
     * meaning alone; ignored if the answer is not `semantic`
     */
    text_weight?: number | undefined;
};
/**
 * `similarity` is the cosine between the passage and the question; it is missing if the
 *   answer is not `semantic`, or if the node is of version 0.8
 */
export type PassageHit<T = any> = {
    id: string;
    field: string;
    passage: string;
    score: number;
    similarity?: number;
    doc?: Partial<T>;
    revision: number;
};
/**
 * `semantic` is false if the question could not be
 *   embedded, so that the hits are ranked by their words alone
 */
export type AskResult<T = any> = {
    hits: PassageHit<T>[];
    semantic: boolean;
};
/**
 * how the cluster splits documents into passages and embeds them
 */
export type Embedding = {
    /**
     * the provider's name for the embedding model
     */
    model: string;
    /**
     * the paths of the texts; each leads to a string or to an array of strings
     */
    fields: string[];
    /**
     * the path of a title whose first 200 bytes precede each passage, for the model and
     * for the words
     */
    title_field?: string | undefined;
    /**
     * the fields that the filter of a question and the rules of a token may use
     */
    filter_fields?: string[] | undefined;
    /**
     * asks the provider for vectors of this length
     */
    dimensions?: number | undefined;
    /**
     * the maximum size of a passage; 1,000 by default
     */
    passage_bytes?: number | undefined;
    /**
     * the number of passages above which a document is set aside; 2,000 by default
     */
    max_passages?: number | undefined;
    /**
     * precedes each passage that is sent to the provider
     */
    passage_prefix?: string | undefined;
    /**
     * precedes each question that is sent to the provider
     */
    question_prefix?: string | undefined;
};
/**
 * `queued` counts the documents that wait, and `failed` counts the
 *   passages and documents that were set aside. `held` is true if the cluster does not switch to this setting, because
 *   answers would be lost; `error` says why
 */
export type EmbeddingProgress = Embedding & {
    passages: number;
    queued: number;
    failed: number;
    failures?: {
        id: string;
        error: string;
    }[];
    error?: string;
    held?: boolean;
};
/**
 * `ready` is true if no
 *   switch to `next` is pending, and every change that the client has seen is embedded or set aside
 */
export type EmbeddingStatus = EmbeddingProgress & {
    next?: EmbeddingProgress;
    ready: boolean;
};
/**
 * the result of a write has no `doc`
 *   if the token may not read it
 */
export type Document<T = any> = {
    id: string;
    doc: T;
    revision: number;
    expires_at_ms?: number;
};
/**
 * the changes of `updateMatching`; fields are named by paths such as `address.city`
 */
export type Update = {
    /**
     * the new value for each path; wrap untrusted data in `literal`
     */
    set?: Record<string, any> | undefined;
    /**
     * paths to remove
     */
    unset?: string[] | undefined;
    /**
     * the number to add for each path
     */
    add?: Record<string, Integer> | undefined;
    /**
     * the order in which documents are chosen; by id by default
     */
    sort?: string[] | undefined;
    /**
     * the maximum number of documents to change; 1 by default, at most 1,000
     */
    limit?: number | undefined;
    /**
     * with the filter `{$id: id}`: create the document if it is absent
     */
    upsert?: boolean | undefined;
    /**
     * the number of documents that must change; otherwise the error is
     * `documents_mismatch`, and nothing is written
     */
    expect_documents?: number | undefined;
};
/**
 * a ranked search of documents
 */
export type TextSearch = {
    /**
     * as people type it: any word may match, `"a phrase"` must occur, `-word` must not, and
     * `wor*` is a prefix; without a word, all documents match
     */
    text?: string | undefined;
    /**
     * such as `english`, for stemming and stop words
     */
    language?: string | undefined;
    /**
     * the fields to search, with their weights; by default all
     */
    in?: Record<string, number> | undefined;
    /**
     * the last word may be unfinished
     */
    prefix?: boolean | undefined;
    /**
     * which words a document must have; `any` by default
     */
    match?: "all" | "any" | undefined;
    /**
     * with `plain`, quotes, minus signs and stars in `text` have no meaning
     */
    syntax?: "plain" | undefined;
    filter?: Record<string, any> | undefined;
    /**
     * as for `find`, but `-$score` may be combined with other fields; best first by default
     */
    sort?: string[] | undefined;
    /**
     * the fields to return
     */
    fields?: string[] | undefined;
    /**
     * the maximum number of hits; 20 by default
     */
    limit?: number | undefined;
    /**
     * the number of hits to skip, at most 10,000
     */
    offset?: number | undefined;
    /**
     * fields whose values are counted over all matches
     */
    facets?: string[] | undefined;
    /**
     * report where the words occur
     */
    highlight?: boolean | undefined;
};
/**
 * `highlights`
 *   count code points, which `slice` does not: use `fragments`
 */
export type DocumentHit<T = any> = Document<T> & {
    score: number;
    highlights?: Record<string, [number, number][]>;
};
export type SearchResult<T = any> = {
    hits: DocumentHit<T>[];
    count: number;
    facets?: Record<string, {
        value: any;
        count: number;
    }[]>;
};
/**
 * are bound as text
 */
export type FileParams = Record<string, string | number | bigint | Date>;
/**
 * the state with which a subscription takes over live queries that have begun elsewhere
 */
export type Handover = {
    /**
     * is used in place of the program's current token, until a node has accepted or refused it
     */
    token: string;
    /**
     * whether a node has accepted these queries before
     */
    accepted: boolean;
};
/**
 * the state that a request in an SQL transaction keeps across its attempts
 */
export type Step = {
    /**
     * makes a begin request tell the node that the client supports drafts
     */
    announcesDrafts?: boolean | undefined;
    /**
     * the signal of the caller of a begin request, which does not abort that request; once
     * it aborts, the request is retried only if an attempt may have taken the write lock
     */
    caller?: AbortSignal | undefined;
    /**
     * the position of the transaction's previous statement
     */
    after?: string | undefined;
    /**
     * allows the first attempt to be answered before it is replicated
     */
    mayDraft?: boolean | undefined;
    /**
     * sends the drafts again, after `drafts_missing`
     */
    redo?: (() => Promise<void>) | undefined;
    /**
     * is set to the headers of the last response
     */
    answer?: Pick<Headers, "get"> | undefined;
};
/**
 * for `?` or `:name`; a Uint8Array is a blob; in a CALL, an array is
 *   bound as JSON text; see also `real`
 */
export type Params = any[] | Record<string, any>;
/**
 * the error is `rows_mismatch` unless that many rows are changed
 */
export type Expectation = {
    expect_rows?: number;
};
export type Statement = {
    sql: string;
    params?: Params;
    expect_rows?: number;
};
export type Result<T = Record<string, any>> = {
    rows_affected: number;
    last_insert_id: number;
    rows?: T[];
};
/**
 * carries the result of a method in a type parameter that callers omit. TypeScript compares
 *   `R['type']` by the constraint of `R`, so a subclass or a test double can implement the method without row types.
 */
export type Typed<T> = {
    type: T;
};
export type TransactionOptions = {
    /**
     * when the transaction takes the write lock: at once, which is the
     * default, at its first write, or never
     */
    mode?: "read" | "immediate" | "deferred" | undefined;
    /**
     * how long it may be idle; 5,000 by default, at most 60,000
     */
    timeout_ms?: number | undefined;
};
/**
 * an element of `data.changes` in an `sql_executed` event
 */
export type RowChange = {
    table: string;
    op: 'insert' | 'update' | 'delete';
    /**
     * null for a table WITHOUT ROWID
     */
    rowid: number | null;
    /**
     * missing in events that earlier versions have written
     */
    key?: RowKey | undefined;
    /**
     * the previous key, if an update has changed it
     */
    old_key?: RowKey | undefined;
};
/**
 * the primary key, or `rowid`; it can be
 *   passed as Params
 */
export type RowKey = Record<string, number | string | {
    blob: string;
} | null>;
export type Node = {
    url: string;
    /**
     * the cluster and member id that a discovered node must present before it gets a request
     */
    id?: string | undefined;
    /**
     * the readiness probe in progress
     */
    asked: Shared<Promise<boolean>>;
    /**
     * when a readiness probe has last succeeded
     */
    readyAt?: number | undefined;
    /**
     * the ping in progress
     */
    pinged: Shared<Promise<boolean>>;
    /**
     * the cluster and member id that it has last presented
     */
    member?: string | undefined;
    /**
     * whether it is ready; it is unset until a discovered node is probed
     */
    up?: boolean | undefined;
    distance: Distance;
    standing: Standing;
};
/**
 * the members according to one node
 */
export type Roster = {
    cluster: string;
    members: {
        id: string;
        url?: string;
        urls?: string[];
    }[];
    /**
     * the node was stale, and so may not know all members
     */
    stale?: boolean | undefined;
};
export type Vector = number[] | Float32Array;
export type Point = {
    id: string;
    vector?: Vector;
    meta?: any;
    ttl_ms?: number;
};
/**
 * `meta` is null without `include_meta`; `vector` needs `include_vector`. A search with `text` reports the score in
 * each ranking that has the hit, except on nodes of version 0.4.
 */
export type Hit = {
    id: string;
    score: number;
    meta: any;
    vector?: number[];
    vector_score?: number;
    text_score?: number;
};
/**
 * as described in docs/VECTORS.md
 */
export type Search = {
    vector: Vector;
    text?: string;
    k: number;
    filter?: Filter;
    include_meta?: boolean;
    exact?: boolean;
    ef?: number;
    min_score?: number;
    group_by?: string;
    group_limit?: number;
    include_vector?: boolean;
    language?: string;
    in?: Record<string, number>;
    prefix?: boolean;
    match?: 'any' | 'all';
    syntax?: 'plain';
    text_weight?: number;
};
/** @typedef {(offer: Offer, signal: AbortSignal) => Promise<any[]>} SendGroup returns a result for each call */
/** @typedef {{element: string, resolve: (result: any) => void, reject: (error: any) => void}} SharedCall */
/**
 * @typedef {object} Group the calls that share a request
 * @property {string | undefined} credential the API key or token that all its calls use
 * @property {SendGroup} send
 * @property {Set<SharedCall>} calls the calls that have not been aborted
 * @property {ReturnType<typeof setTimeout>} stall
 * @property {AbortController} controller aborts the shared request
 * @property {Offer} [offer] is set once the group is sent
 */
/** The calls that are included in a group's request. They can change only while no attempt may have taken effect. */
declare class Offer {
    /** @param {Set<SharedCall>} waiting the calls of the group that have not been aborted */
    constructor(waiting: Set<SharedCall>);
    /** @type {SharedCall[]} */ calls: SharedCall[];
    /** Exists while a request with these calls may still take effect, and resolves when it no longer can.
     *  @type {Promise<void> | undefined} */
    settled: Promise<void> | undefined;
    /**
     * Drops aborted calls before the next attempt, and returns whether the set of calls has changed. The set then stays
     * fixed until `settle` is called.
     */
    renew(): boolean;
    /** Resolves `settled`, because no attempt has taken effect or because the request has ended. */
    settle(): void;
    #private;
}
/**
 * Records the progress of the attempts of one call. A file can fill a slow link, so that the probes of its node time
 * out, and can take longer than the retry period.
 */
declare class Transfer {
    /** @param {boolean} uploads */
    constructor(uploads: boolean);
    noteProgress(): void;
    /** Whether the current attempt has recently sent or received bytes. */
    get moving(): boolean;
    /** Returns whether the current attempt may be making progress. fetch does not report the progress of an upload, so
     *  such an upload goes on for as long as its node passes a probe, even a slow one.
     *  @type {(nodes: Nodes, node: Node) => Promise<boolean>} */
    mayBeMoving(nodes: Nodes, node: Node): Promise<boolean>;
    /** Returns for how long the attempt that has failed with `error` has made progress, in ms.
     *  @type {(sent: number, error: unknown) => number} */
    endAttempt(sent: number, error: unknown): number;
    #private;
}
/** The API key or token of one request. Every attempt sends the same token, until a node refuses that token. */
declare class Credential {
    /**
     * @param {Options} options
     * @param {User} [user] supplies the first token, and receives its replacements
     */
    constructor(options: Options, user?: User | undefined);
    /** Returns the token for the next attempt, or '' if there is none. The first call chooses the user. */
    token(): Promise<string>;
    /** Adds the token to the headers of a request.
     *  @param {Headers} headers */
    authorize(headers: Headers): Promise<void>;
    /** Returns whether a request has a CALL whose text is stored in the database, and not in the token.
     *  @param {Attempt['request']} request */
    callsSet(request: Attempt['request']): Promise<boolean>;
    /** Handles the error of an attempt. It returns whether the token was refused and has been replaced.
     *  @type {(error: unknown, attempt: Attempt) => Promise<boolean>} */
    replace(error: unknown, { request, writes, unknown, anyUser }: Attempt): Promise<boolean>;
    #private;
}
/**
 * A value that the first call creates, and that later calls share. On workerd, they share it only until the next
 * microtask, because nothing else shows that they belong to the same incoming request.
 * @template T
 */
declare class Shared<T> {
    /** @type {T | undefined} */ value: T | undefined;
    /** Returns the value, which it creates if there is none.
     *  @param {() => T} create */
    get(create: () => T): T;
    forget: () => void;
}
/** The latency measurements of a node, in ms. */
declare class Distance {
    /** The duration of the fastest ping, or Infinity if no ping was answered. */
    latency: number;
    /** The median of the answered pings. */
    median: number;
    /** When the next round is due, by `performance.now`. */
    pingAt: number;
    /** The duration of the last successful probe. */
    probeTook: number;
    /** Whether a whole round of pings is known. The first ping includes the time to connect. */
    get settled(): boolean;
    /** Records the duration of a ping, which is infinite if it has failed.
     *  @param {number} took */
    notePing(took: number): void;
    /** Schedules the next round. */
    endRound(pause?: number): void;
    /**
     * Estimates the network delay of a readiness probe: three round trips to connect and send the request, plus the time
     * that the node needs to consult its peers. The second part is estimated from the last probe. That probe may also
     * have waited for an election, so the estimate is capped at four round trips to the most distant node.
     * @param {Distance[]} all
     */
    travelTime(all: Distance[]): number;
    #private;
}
/** What the latest responses of an endpoint have shown. The endpoint may be a proxy in front of several nodes. */
declare class Standing {
    /** Whether different nodes have responded. */
    isProxy: boolean;
    /** Whether the latest ping got no response, and no other request has got one since. */
    silent: boolean;
    /** Whether the latest response was stale. A proxy is not stale while another node behind it is known not to be. */
    get stale(): boolean;
    /** Whether the endpoint was stale or silent when it was last tried. */
    get unfit(): boolean;
    /** Whether the endpoint is worth trying in place of a stale node. */
    get mayBeFresh(): boolean;
    /** Records the response of a node.
     *  @param {Pick<Headers, 'get'>} headers */
    noteResponse(headers: Pick<Headers, 'get'>): void;
    /** Records a ping that no node has answered. */
    noteSilence(): void;
    /** Stops expecting that a proxy leads to a node that is not stale. */
    forgetFresh(): void;
    #private;
}
/**
 * @typedef {object} Node
 * @property {string} url
 * @property {string} [id] the cluster and member id that a discovered node must present before it gets a request
 * @property {Shared<Promise<boolean>>} asked the readiness probe in progress
 * @property {number} [readyAt] when a readiness probe has last succeeded
 * @property {Shared<Promise<boolean>>} pinged the ping in progress
 * @property {string} [member] the cluster and member id that it has last presented
 * @property {boolean} [up] whether it is ready; it is unset until a discovered node is probed
 * @property {Distance} distance
 * @property {Standing} standing
 */
/**
 * @typedef {object} Roster the members according to one node
 * @property {string} cluster
 * @property {{id: string, url?: string, urls?: string[]}[]} members
 * @property {boolean} [stale] the node was stale, and so may not know all members
 */
/**
 * The known nodes of the cluster. Reads rotate among the usable nodes with the lowest latency. All other requests go to
 * the node `current`, until it fails or turns out to be stale or distant.
 *
 * A client with a single endpoint sends all requests there while that node is usable and near. Clients with the same
 * endpoint then see each other's writes.
 */
declare class Nodes {
    /**
     * @param {string[]} endpoints
     * @param {(connected: boolean) => unknown} [onConnection] is called when the cluster is lost or regained
     */
    constructor(endpoints: string[], onConnection?: ((connected: boolean) => unknown) | undefined);
    /** How far the nodes' clock is ahead of the local one, in ms. */
    skew: number;
    /** Whether any endpoint has ever responded. */
    reached: boolean;
    /** Whether a node has refused to report the membership without a credential. */
    hidesMembers: boolean;
    budget: RetryBudget;
    current: Node;
    /** The URLs of all known nodes. */
    get urls(): string[];
    /** The number of nodes that are ready, respond and are not stale, as far as is known. */
    get usable(): number;
    /** Returns the node for the next attempt of a read, given its number of failures so far. If there is a choice, it
     *  passes over the nodes that were overloaded for this read.
     *  @type {(failures: number, overloaded: Node[]) => Node} */
    forRead(failures: number, overloaded: Node[]): Node;
    /** Returns the node to ask about its own status. A single endpoint is still asked while it is stale, because whoever
     *  has named that node wants to see what is wrong with it. */
    forStatus(): Node;
    /** Returns the healthy nodes, apart from the current one and those in `failed`. It waits for the first discovery.
     *  @type {(failed: Node[]) => Promise<Node[]>} */
    healthyOthers(failed: Node[]): Promise<Node[]>;
    /** Returns whether a node apart from the given ones is configured or has ever responded.
     *  @param {Set<Node>} nodes */
    hasOtherThan(nodes: Set<Node>): boolean;
    /** Probes the nodes apart from the given ones in the background, so that a silent node is noticed when it returns.
     *  @param {Set<Node>} nodes */
    probeOtherThan(nodes: Set<Node>): void;
    /** Records that a node has responded to any request.
     *  @type {(node: Node, headers: Pick<Headers, 'get'>) => void} */
    noteResponse({ standing }: Node, headers: Pick<Headers, "get">): void;
    /** Starts the rounds of pings that are due, in the background. If there is only one node, it is not measured. */
    measure(): void;
    /** Returns whether there may be a node that is not stale, apart from those in `failed`.
     *  @param {Node[]} failed */
    mayHaveFresh(failed: Node[]): boolean;
    /** Looks for a node to use in place of one that has turned out to be stale. It returns as soon as one responds. If
     *  none does, `mayHaveFresh` is false afterwards, and requests go to the stale node.
     *  @type {(stale: Node, failed: Node[]) => Promise<void>} */
    leaveStale(stale: Node, failed: Node[]): Promise<void>;
    /** Returns whether all endpoints have failed and none has ever responded. In that case they are more likely
     *  misconfigured than down.
     *  @type {(failed: Set<Node>) => boolean} */
    unreachable(failed: Set<Node>): boolean;
    /** Avoids a node after a failure, and returns whether another one is healthy.
     *  @type {(failed: Node) => Promise<boolean>} */
    failOver(failed: Node): Promise<boolean>;
    /** Returns whether a node does not respond although the current node does.
     *  @type {(node: Node) => Promise<boolean>} */
    silentUnlikeCurrent(node: Node): Promise<boolean>;
    /** Returns whether a node is ready and not stale.
     *  @type {(node: Node, timeout?: number) => Promise<boolean>} */
    healthy(node: Node, timeout?: number | undefined): Promise<boolean>;
    /** Like `healthy`, but shares no probe, because another probe may have a shorter timeout.
     *  @type {(node: Node, timeout: number) => Promise<boolean>} */
    healthyWithin(node: Node, timeout: number): Promise<boolean>;
    /** Returns whether a node responds. Concurrent callers share one ping.
     *  @type {(node: Node, timeout?: number) => Promise<boolean>} */
    ping(node: Node, timeout?: number | undefined): Promise<boolean>;
    /** Returns whether a node is ready. Concurrent callers share one probe, and a recent success is reused.
     *  @type {(node: Node, timeout?: number) => Promise<boolean>} */
    ready(node: Node, timeout?: number | undefined): Promise<boolean>;
    /** Refreshes the membership in the background, if that is due.
     *  @param {() => Promise<Roster>} fetchRoster */
    refresh(fetchRoster: () => Promise<Roster>): void;
    #private;
}
/** A retry after an overload takes one unit, and earns more if it is served, so retries are free while they help. */
declare class RetryBudget {
    /** Takes one retry from the budget, and returns whether there was one. */
    take(): boolean;
    /** Records a served request.
     *  @param {boolean} borrowed whether the request was a retry that was taken from the budget */
    reward(borrowed: boolean): void;
    #private;
}
export {};
