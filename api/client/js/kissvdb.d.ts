/** Returns an SQL parameter that is a real even if it is whole: `? / 2` is 2 for 5, and 2.5 for `real(5)`.
 *  @type {(number: number) => unknown} */
export function real(number: number): unknown;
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
    constructor({ error, message, retryable, operation, request_id }: {
        error: Code;
        message: string;
        retryable?: boolean;
        operation?: number;
        request_id?: string;
    }, details?: {
        status?: number | undefined;
        cause?: unknown;
        date?: number | undefined;
    } | undefined);
    code: Code;
    /** Of HTTP; undefined = no answer. */
    status: number | undefined;
    /** When the node answered, by its clock: in ms, truncated to seconds. */
    date: number | undefined;
    retryable: boolean;
    /** The index of the refused operation of a batch or transaction. */
    operation: number | undefined;
    /** Identifies the request in the log of the node. */
    request_id: string | undefined;
}
/** A client of a cluster. It need not be closed. */
export class KissVDB {
    /**
     * @param {string | string[]} [endpoints] URLs of nodes; by default the node that has served this module
     * @param {Options} [options]
     */
    constructor(endpoints?: string | string[] | undefined, options?: Options | undefined);
    /**
     * Returns a client with other options, which shares everything else:
     *
     *     await db.with({ consistency: 'linearizable' }).get('job:1');
     *
     * @param {Options} options
     */
    with(options: Options): KissVDB;
    /** The highest offset that this client has seen. It continues a session elsewhere. */
    get offset(): number;
    get page_size(): number | undefined;
    /** Returns the item of a key, or undefined.
     *  @type {<T = any>(key: string) => Promise<Item<T> | undefined>} */
    get<T = any>(key: string): Promise<Item<T> | undefined>;
    /** Writes a value: anything that JSON can express.
     *  @type {(key: string, value: any, options?: PutOptions) => Promise<Written>} */
    put(key: string, value: any, options?: PutOptions | undefined): Promise<Written>;
    /** Removes a key, and returns whether it existed.
     *  @type {(key: string, options?: Condition) => Promise<boolean>} */
    delete(key: string, options?: Condition | undefined): Promise<boolean>;
    /**
     * Writes what `change` makes of the current value, which is undefined without the key. If somebody else has changed
     * the key meanwhile, `change` is called again. The key keeps its expiry unless `options` has `ttl_ms` or
     * `keep_ttl: false`. Integers that a number would round are BigInts for `change`.
     * @type {<T = any>(key: string, change: Change<T>, options?: PutOptions) => Promise<Item<T>>}
     */
    update<T_1 = any>(key: string, change: Change<T_1>, options?: PutOptions | undefined): Promise<Item<T_1>>;
    /** Returns the items whose keys begin with `prefix`, in byte order.
     *  @type {<T = any>(prefix?: string) => AsyncGenerator<Item<T>, void>} */
    list<T_2 = any>(prefix?: string | undefined): AsyncGenerator<Item<T_2>, void, any>;
    /**
     * Writes several keys at once. With `atomic`, all are written or none; otherwise the result of a refused one has
     * `error`.
     * @type {(operations: Put[], options?: {atomic?: boolean}) => Promise<(Written & Outcome)[]>}
     */
    write(operations: Put[], options?: {
        atomic?: boolean | undefined;
    } | undefined): Promise<(Written & Outcome)[]>;
    /** Returns a collection of documents. It exists while it contains some.
     *  @type {<T = any>(name: string) => Documents<T>} */
    documents<T_3 = any>(name: string): Documents<T_3>;
    /** Returns a collection of vectors.
     *  @param {string} name */
    vectors(name: string): Vectors;
    /** Runs an SQL statement that reads, and returns its rows. Blobs are Uint8Arrays, integers beyond 2^53 strings.
     *  @type {<T extends Record<string, any> = Record<string, any>>(sql: string, params?: Params) => Promise<T[]>} */
    query<T_4 extends Record<string, any> = Record<string, any>>(sql: string, params?: Params | undefined): Promise<T_4[]>;
    /** The same for any number of rows, which come one by one and all from the same moment.
     *  @type {(sql: string, params?: Params) => AsyncGenerator<Record<string, any>, void>} */
    rows(sql: string, params?: Params | undefined): AsyncGenerator<Record<string, any>, void>;
    /** Runs an SQL statement that writes.
     *  @type {(sql: string, params?: Params) => Promise<Result>} */
    exec(sql: string, params?: Params | undefined): Promise<Result>;
    /** Runs SQL statements in a transaction.
     *  @type {(statements: {sql: string, params?: Params}[]) => Promise<Result[]>} */
    execAll(statements: {
        sql: string;
        params?: Params | undefined;
    }[]): Promise<Result[]>;
    /** Runs a text with any number of SQL statements, such as a dump, in a transaction.
     *  @type {(sql: string, params?: Record<string, any>) => Promise<Result & {results: Result[]}>} */
    script(sql: string, params?: Record<string, any> | undefined): Promise<Result & {
        results: Result[];
    }>;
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
    commit(operations: ({
        op: string;
    } & Record<string, any>)[]): Promise<any[]>;
    /** Returns what a node knows about the cluster. */
    cluster(): Promise<any>;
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
    stream(options?: (Selection & Start) | undefined): AsyncGenerator<Event, void>;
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
    view(selection?: Selection | undefined): AsyncGenerator<View, void>;
    /** Returns a backup of all data, for `kissvdb restore`.
     *  @returns {Promise<ReadableStream<Uint8Array>>} */
    backup(): Promise<ReadableStream<Uint8Array>>;
    /** Calls any route that answers with JSON. All other methods use this one.
     *  @type {(method: string, path: string, call?: Call) => Promise<any>} */
    call(method: string, path: string, call?: Call | undefined): Promise<any>;
    /** The same for routes that answer with lines of JSON. An error after the first line is final.
     *  @type {(method: string, path: string, call?: Call) => AsyncGenerator<any, void>} */
    lines(method: string, path: string, call?: Call | undefined): AsyncGenerator<any, void>;
    #private;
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
    /** Returns a document, or undefined.
     *  @type {(id: string) => Promise<Document<T> | undefined>} */
    get(id: string): Promise<Document<T> | undefined>;
    /** Writes a document.
     *  @type {(id: string, doc: T, options?: PutOptions) => Promise<Document<T>>} */
    put(id: string, doc: T, options?: PutOptions | undefined): Promise<Document<T>>;
    /** Changes some fields: null removes one, and nested objects are merged.
     *  @type {(id: string, patch: any, options?: Condition) => Promise<Document<T>>} */
    patch(id: string, patch: any, options?: Condition | undefined): Promise<Document<T>>;
    /** Writes what `change` makes of the current document, as `KissVDB.update` does.
     *  @type {(id: string, change: Change<T>, options?: PutOptions) => Promise<Document<T>>} */
    update(id: string, change: Change<T>, options?: PutOptions | undefined): Promise<Document<T>>;
    /** Removes a document, and returns whether it existed.
     *  @type {(id: string, options?: Condition) => Promise<boolean>} */
    delete(id: string, options?: Condition | undefined): Promise<boolean>;
    /**
     * Returns the documents that match, by default all, in the order of `sort`, such as `['city', '-age']`, then of their
     * ids. With `fields`, they have only those. With `limit`, there are at most so many.
     * @type {(filter?: Filter, options?: {sort?: string[], fields?: string[], limit?: number}) => AsyncGenerator<Document<T>, void>}
     */
    find(filter?: Filter | undefined, options?: {
        sort?: string[] | undefined;
        fields?: string[] | undefined;
        limit?: number | undefined;
    } | undefined): AsyncGenerator<Document<T>, void>;
    /** Returns how many documents match.
     *  @type {(filter?: Filter) => Promise<number>} */
    count(filter?: Filter | undefined): Promise<number>;
    /** Deletes the documents that match, and returns their number. The filter must not be empty.
     *  @param {Filter} filter */
    deleteMatching(filter: Filter): Promise<number>;
    /** Deletes all documents, and returns their number.
     *  @returns {Promise<number>} */
    drop(): Promise<number>;
}
/** A collection of vectors, searched by similarity. */
export class Vectors {
    /**
     * @param {KissVDB} db
     * @param {string} name
     */
    constructor(db: KissVDB, name: string);
    db: KissVDB;
    name: string;
    /** Creates the collection. If it exists, the error is `already_exists`.
     *  @type {(dim: number, metric?: 'cosine' | 'dot') => Promise<void>} */
    create(dim: number, metric?: "cosine" | "dot" | undefined): Promise<void>;
    /** Describes the collection.
     *  @returns {Promise<{dim: number, metric: string, count: number, deleted: number, unindexed: number, memory: number}>} */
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
    /** Writes a new vector. If its id exists, the error is `already_exists`.
     *  @type {(point: Point) => Promise<void>} */
    add(point: Point): Promise<void>;
    /** Writes a vector, whether or not its id exists.
     *  @type {(point: Point) => Promise<void>} */
    upsert(point: Point): Promise<void>;
    /** Changes the vector or the metadata of an id.
     *  @type {(point: Point) => Promise<void>} */
    update(point: Point): Promise<void>;
    /** Removes a vector. Without it, the error is `not_found`.
     *  @type {(id: string) => Promise<void>} */
    delete(id: string): Promise<void>;
    /** Writes several vectors independently. The result of a refused one has `error`.
     *  @type {(items: Point[]) => Promise<({id: string} & Outcome)[]>} */
    upsertBatch(items: Point[]): Promise<({
        id: string;
    } & Outcome)[]>;
    /** Deletes several vectors independently.
     *  @type {(ids: string[]) => Promise<({id: string} & Outcome)[]>} */
    deleteBatch(ids: string[]): Promise<({
        id: string;
    } & Outcome)[]>;
    /** Deletes the vectors whose metadata matches, and returns their number. The filter must not be empty.
     *  @param {Filter} filter */
    deleteMatching(filter: Filter): Promise<number>;
    /** Returns a vector exactly as it was written, or undefined.
     *  @type {(id: string) => Promise<{id: string, vector: number[], meta: any} | undefined>} */
    get(id: string): Promise<{
        id: string;
        vector: number[];
        meta: any;
    } | undefined>;
    /** Returns all vectors, in byte order of their ids.
     *  @returns {AsyncGenerator<{id: string, vector: number[], meta: any}, void>} */
    list(): AsyncGenerator<{
        id: string;
        vector: number[];
        meta: any;
    }, void>;
    /** Returns the nearest vectors, best first.
     *  @type {(search: Search) => Promise<Hit[]>} */
    search(search: Search): Promise<Hit[]>;
    /** Answers several searches, all of the same state.
     *  @type {(searches: Search[]) => Promise<Hit[][]>} */
    searchBatch(searches: Search[]): Promise<Hit[][]>;
    #private;
}
export type Options = {
    /**
     * the API key or a token; a function is called for
     * each request, so that it can renew a token
     */
    key?: string | (() => string | Promise<string>) | undefined;
    /**
     * how long a call is repeated after temporary errors; 60,000 by default
     */
    retry_ms?: number | undefined;
    /**
     * also repeat calls before any node has been reached, for a cluster that is still
     * starting; by default they fail as soon as every endpoint has failed
     */
    wait_for_nodes?: boolean | undefined;
    /**
     * how many items `list` and `find` fetch at a time; 100 by default
     */
    page_size?: number | undefined;
    /**
     * ends calls and loops; a write may then have taken effect
     */
    signal?: AbortSignal | undefined;
    /**
     * `linearizable` reads reflect everything that was confirmed to
     * any client, `local` ones what the node has; by default reads reflect at least what this client has seen
     */
    consistency?: "linearizable" | "local" | undefined;
    /**
     * for a single write that must take effect once, even if the program repeats it
     * after a restart
     */
    idempotency_key?: string | undefined;
    /**
     * begins a session: the client sees its own writes and everything up to this offset
     */
    offset?: number | undefined;
    /**
     * find the other nodes and continue there; true by default
     */
    learn?: boolean | undefined;
    /**
     * reads JSON; by default `JSON.parse`, which rounds integers beyond 2^53
     */
    parse?: ((text: string) => any) | undefined;
};
export type Item<T = any> = {
    key: string;
    value: T;
    revision: number;
    expires_at_ms: number | null;
};
export type Document<T = any> = {
    id: string;
    doc: T;
    revision: number;
    expires_at_ms?: number;
};
export type Written = {
    key: string;
    revision: number;
    expires_at_ms: number | null;
};
/**
 * of a write among others
 */
export type Outcome = {
    status: string;
    error?: {
        error: Code;
        message: string;
    };
};
/**
 * `if_revision: 0`: only if there is nothing
 */
export type Condition = {
    if_revision?: number;
};
/**
 * without either, a put removes the expiry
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
 * computes a value from the current one
 */
export type Change<T> = (old: T | undefined) => T | Promise<T>;
/**
 * such as `{city: 'Lima', age: {$gte: 18}}`; `undefined` in it is an error
 */
export type Filter = Record<string, any>;
export type Vector = number[] | Float32Array;
export type Point = {
    id: string;
    vector?: Vector;
    meta?: any;
    ttl_ms?: number;
};
/**
 * `meta` is null without `include_meta`
 */
export type Hit = {
    id: string;
    score: number;
    meta: any;
};
/**
 * of `?`, or of `:name`; a Uint8Array is a blob; see also `real`
 */
export type Params = any[] | Record<string, any>;
export type Result = {
    rows_affected: number;
    last_insert_id: number;
    rows?: Record<string, any>[];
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
};
/**
 * the events of a stream; by default all
 */
export type Selection = {
    types?: string[] | undefined;
    key_prefix?: string | undefined;
    /**
     * of documents or vectors
     */
    collection?: string | undefined;
    /**
     * with `collection`: only what matches
     */
    filter?: Filter | undefined;
    /**
     * only SQL that has changed one of these
     */
    tables?: string[] | undefined;
};
export type Start = {
    /**
     * the offset after which the stream starts; 0 by default
     */
    since?: number | "now" | "oldest" | undefined;
    snapshot?: boolean | undefined;
    /**
     * also report the position while nothing matches
     */
    progress?: boolean | undefined;
};
/**
 * a change; or `gap`, `snapshot`, `caught_up`, `progress`
 */
export type Event = {
    type: string;
    /**
     * its position in the stream
     */
    offset: number;
    /**
     * as described in docs/STREAM.md
     */
    data: any;
    ts_ms?: number | undefined;
    /**
     * the first and last offset of its transaction
     */
    tx?: [number, number] | undefined;
};
/**
 * a part of the store as it is at an offset
 */
export type View = {
    offset: number;
    /**
     * keys and documents with `value` and `revision`, by key
     */
    keys: Map<string, any>;
    /**
     * with `vector` and `meta`, by `collection/id`
     */
    vectors: Map<string, any>;
    /**
     * the newest; of type `caught_up` if everything was read again
     */
    change: Event;
    /**
     * all since the previous round; none if everything was read again
     */
    changes: Event[];
};
export type Call = {
    query?: Record<string, any> | undefined;
    body?: any;
    /**
     * it changes nothing, though its method is not GET
     */
    reads?: boolean | undefined;
    accept?: string | undefined;
    /**
     * reads the answer, unless the client has its own `parse`
     */
    parse?: ((text: string) => any) | undefined;
    /**
     * the caller has a fallback, so `overloaded` is final
     */
    tentative?: boolean | undefined;
};
/**
 * as described in docs/HTTP.md
 */
export type Code = 'invalid_argument' | 'dim_mismatch' | 'sqlite_error' | 'unauthorized' | 'forbidden' | 'not_found' | 'not_enabled' | 'method_not_allowed' | 'request_timeout' | 'revision_mismatch' | 'already_exists' | 'payload_too_large' | 'unsupported_media_type' | 'unprocessable' | 'idempotency_mismatch' | 'idempotency_expired' | 'internal' | 'no_leader' | 'stale_read' | 'overloaded' | 'timeout' | 'insufficient_storage' | 'unreachable' | 'unknown_outcome';
export type Node = {
    url: string;
    /**
     * of a learned one: its cluster and name, which it must prove before it gets a request
     */
    id?: string | undefined;
    /**
     * whether it works
     */
    asked?: Promise<boolean> | undefined;
};
export type Connection = {
    node: Node;
    signal: AbortSignal;
    close: () => void;
};
