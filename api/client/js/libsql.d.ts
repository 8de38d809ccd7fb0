/** @typedef {'write' | 'read' | 'deferred'} TransactionMode all but `read` take the write lock at the start */
/** Returns a client with the interface of libSQL's `Client`, which sends its statements through `db`.
 *  @type {(db: KissVDB, options?: LibsqlOptions) => LibsqlClient} */
export function libsql(db: KissVDB, options?: LibsqlOptions | undefined): LibsqlClient;
/**
 * Yields the result of a Drizzle query, and yields it again when it has changed, as `KissVDB.live` does:
 *
 *     for await (const { rows } of live(db, orm.query.users.findMany({ with: { posts: true } }))) show(rows);
 *
 * `rows` is what awaiting the query would return, so for `findFirst` it is one row or undefined.
 * @type {<T>(db: KissVDB, query: {execute(): Promise<T>}, options?: {intMode?: IntMode})
 *   => AsyncGenerator<{offset: number, rows: T}, void>}
 */
export function live<T>(db: KissVDB, query: {
    execute(): Promise<T>;
}, options?: {
    intMode?: IntMode | undefined;
} | undefined): AsyncGenerator<{
    offset: number;
    rows: T;
}, void, any>;
/** The error of a failed call. Its `cause` is the KissVDBError, if there is one. */
export class LibsqlError extends Error {
    /**
     * @param {string} message
     * @param {string} code
     * @param {string} [extendedCode]
     * @param {number} [rawCode]
     * @param {unknown} [cause]
     */
    constructor(message: string, code: string, extendedCode?: string | undefined, rawCode?: number | undefined, cause?: unknown);
    /** SQLite's primary result code, such as `SQLITE_CONSTRAINT`, `TRANSACTION_CLOSED`, `CLIENT_CLOSED`, or the code of
     *  a KissVDBError in upper case, such as `UNKNOWN_OUTCOME`. */
    code: string;
    /** SQLite's extended result code, such as `SQLITE_CONSTRAINT_UNIQUE`. */
    extendedCode: string | undefined;
    /** The number of the extended result code, such as 2067. */
    rawCode: number | undefined;
}
/** The error of one statement of a batch. */
export class LibsqlBatchError extends LibsqlError {
    /**
     * @param {string} message
     * @param {number} statementIndex
     * @param {string} code
     * @param {string} [extendedCode]
     * @param {number} [rawCode]
     * @param {unknown} [cause]
     */
    constructor(message: string, statementIndex: number, code: string, extendedCode?: string | undefined, rawCode?: number | undefined, cause?: unknown);
    statementIndex: number;
}
/** The result of `libsql`. Its calls may run concurrently, and share only the setting of `PRAGMA foreign_keys`. */
export class LibsqlClient {
    /**
     * @param {KissVDB} db
     * @param {LibsqlOptions} [options]
     */
    constructor(db: KissVDB, options?: LibsqlOptions | undefined);
    closed: boolean;
    protocol: string;
    /** Runs one statement.
     *  @type {(statement: InStatement, args?: InArgs) => Promise<ResultSet>} */
    execute(statement: InStatement, args?: InArgs | undefined): Promise<ResultSet>;
    /** Runs statements in one transaction. A batch that only reads takes the write lock only in the mode `write`.
     *  @type {(statements: (InStatement | [string, InArgs?])[], mode?: TransactionMode) => Promise<ResultSet[]>} */
    batch(statements: (InStatement | [string, (InArgs | undefined)?])[], mode?: TransactionMode | undefined): Promise<ResultSet[]>;
    /** Like `batch`, but with foreign keys off, so that a drop keeps the child rows. The commit refuses orphans.
     *  @type {(statements: (InStatement | [string, InArgs?])[]) => Promise<ResultSet[]>} */
    migrate(statements: (InStatement | [string, (InArgs | undefined)?])[]): Promise<ResultSet[]>;
    /** Begins a transaction. The caller must commit it, roll it back or close it.
     *  @type {(mode?: TransactionMode) => Promise<LibsqlTransaction>} */
    transaction(mode?: TransactionMode | undefined): Promise<LibsqlTransaction>;
    /** Runs the statements of a script until one fails. It rolls back a transaction that the script leaves open.
     *  Until it ends, it shares no `PRAGMA foreign_keys` with other calls.
     *  @type {(sql: string) => Promise<void>} */
    executeMultiple(sql: string): Promise<void>;
    /** Fails, as it does for every remote database.
     *  @returns {Promise<undefined>} */
    sync(): Promise<undefined>;
    /** Rolls back the open transactions, and makes later calls fail. The KissVDB client stays usable. */
    close(): void;
    /** Closes the client, and opens it again with foreign keys on. */
    reconnect(): Promise<void>;
    #private;
}
/** An open transaction. Its calls run in the order in which they are made, and it continues if its node fails. */
export class LibsqlTransaction {
    /**
     * @param {any} connection
     * @param {IntMode} intMode
     * @param {Set<LibsqlTransaction>} open holds the transaction until it is closed
     */
    constructor(connection: any, intMode: IntMode, open: Set<LibsqlTransaction>);
    /** @returns {boolean} */
    get closed(): boolean;
    /** @type {(statement: InStatement, args?: InArgs) => Promise<ResultSet>} */
    execute(statement: InStatement, args?: InArgs | undefined): Promise<ResultSet>;
    /** Runs statements until one fails. The statements before that one keep their effect.
     *  @type {(statements: (InStatement | [string, InArgs?])[]) => Promise<ResultSet[]>} */
    batch(statements: (InStatement | [string, (InArgs | undefined)?])[]): Promise<ResultSet[]>;
    /** @type {(sql: string) => Promise<void>} */
    executeMultiple(sql: string): Promise<void>;
    /** @returns {Promise<void>} */
    commit(): Promise<void>;
    /** Discards the changes. It does nothing if the transaction has ended.
     *  @returns {Promise<void>} */
    rollback(): Promise<void>;
    /** Like `rollback`, but does not wait. */
    close(): void;
    #private;
}
/**
 * all but `read` take the write lock at the start
 */
export type TransactionMode = 'write' | 'read' | 'deferred';
export type Syntax = {
    /**
     * `control` begins or ends a
     * transaction or a savepoint; `several` is a pragma or a control that is followed by another statement
     */
    kind: 'read' | 'write' | 'pragma' | 'control' | 'nothing' | 'several';
    /**
     * the first tokens in upper case, or all tokens of a `pragma` or a `control`
     */
    words: string[];
    /**
     * those of LAST_INSERT_ROWID, CHANGES and TOTAL_CHANGES that it takes from earlier writes
     */
    counters: string[];
};
export type Control = {
    /**
     * BEGIN, COMMIT, ROLLBACK, SAVEPOINT, RELEASE or ROLLBACK TO
     */
    verb: string;
    /**
     * the name of the savepoint
     */
    name: string;
    /**
     * whether BEGIN has libSQL's keyword READONLY
     */
    readOnly: boolean;
};
export type IntMode = 'number' | 'bigint' | 'string';
export type Value = null | string | number | bigint | ArrayBuffer;
/**
 * only the names are enumerable
 */
export type Row = {
    [index: number]: Value;
    [name: string]: Value;
    length: number;
};
export type ResultSet = {
    columns: string[];
    /**
     * the declared types; that of an expression is empty
     */
    columnTypes: string[];
    rows: Row[];
    rowsAffected: number;
    lastInsertRowid: bigint | undefined;
    toJSON: () => any;
};
/**
 * the result of a statement after `parseReply`
 */
export type Reply = {
    columns?: string[] | undefined;
    types?: (string | null)[] | undefined;
    rows?: any[][] | undefined;
    rows_affected?: any;
    last_insert_id?: any;
};
/**
 * a number is bound as a REAL, and a Date as its Unix ms
 */
export type InValue = Value | boolean | Uint8Array | Date;
export type InArgs = InValue[] | Record<string, InValue>;
export type InStatement = string | {
    sql: string;
    args?: InArgs;
};
/**
 * `size` is roughly in bytes
 */
export type Prepared = Syntax & {
    body: {
        sql: string;
        params: object;
    };
    size: number;
};
export type OpenTransaction = {
    tx: Transaction;
    readOnly: boolean;
    /**
     * the current setting of foreign keys
     */
    keysOn: boolean;
    /**
     * whether the transaction began with foreign keys off, which then lasts until its end
     */
    keysFixed: boolean;
    /**
     * the verbs of its writes
     */
    verbs: string[];
    /**
     * the open savepoints, but only if the first of them began the transaction
     */
    savepoints: string[];
};
export type LibsqlOptions = {
    /**
     * the type of integers in results; by default `number`, which fails beyond 2^53
     */
    intMode?: IntMode | undefined;
    /**
     * how long a transaction may be idle; 5,000 by default, at most 60,000
     */
    transaction_timeout_ms?: number | undefined;
};
import { KissVDB } from "./kissvdb.js";
import { Transaction } from "./kissvdb.js";
