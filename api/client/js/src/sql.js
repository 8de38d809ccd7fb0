// SQL statements and transactions.

import { OPTIONS, checkOptions, checkValues, refuseOptions } from './check.js';
import { KissVDBError } from './error.js';
import { DRAFTS_MARK, Journal } from './journal.js';
import { Literal, stringify } from './json.js';

/** @typedef {import('./call.js').Call} Call */
/** @typedef {import('./client.js').KissVDB} KissVDB */
/** @typedef {import('./journal.js').Step} Step */

/** How long a rollback is retried. If it fails, the timeout of the transaction has the same effect. */
export const ROLLBACK_RETRY = 5_000;

/** Requests SQL results in a lossless form: a JSON number would round integers beyond 2^53. */
export const EXACT = { rows: 'arrays', big_integers: 'strings' };

/** @typedef {any[] | Record<string, any>} Params for `?` or `:name`; a Uint8Array is a blob; in a CALL, an array is
 *    bound as JSON text; see also `real` */
/** @typedef {{expect_rows?: number}} Expectation the error is `rows_mismatch` unless that many rows are changed */
/** @typedef {{sql: string, params?: Params, expect_rows?: number}} Statement */

/**
 * @template [T=Record<string, any>]
 * @typedef {{rows_affected: number, last_insert_id: number, rows?: T[]}} Result
 */

/**
 * @template T
 * @typedef {{type: T}} Typed carries the result of a method in a type parameter that callers omit. TypeScript compares
 *   `R['type']` by the constraint of `R`, so a subclass or a test double can implement the method without row types.
 */

/**
 * @typedef {object} TransactionOptions
 * @property {'immediate' | 'deferred' | 'read'} [mode] when the transaction takes the write lock: at once, which is the
 *   default, at its first write, or never
 * @property {number} [timeout_ms] how long it may be idle; 5,000 by default, at most 60,000
 */

/**
 * @typedef {object} RowChange an element of `data.changes` in an `sql_executed` event
 * @property {string} table
 * @property {'insert' | 'update' | 'delete'} op
 * @property {number | null} rowid null for a table WITHOUT ROWID
 * @property {RowKey} [key] missing in events that earlier versions have written
 * @property {RowKey} [old_key] the previous key, if an update has changed it
 */

/**
 * @typedef {Record<string, number | string | {blob: string} | null>} RowKey the primary key, or `rowid`; it can be
 *   passed as Params
 */

/** Sends SQL statements, alone or as part of a transaction. */
export class SQL {
  /**
   * @param {KissVDB} db
   * @param {string} [transaction]
   */
  constructor(db, transaction) {
    this.db = db;
    this.transaction = transaction;
    this.journal = transaction === undefined ? undefined : new Journal();
  }

  /** @type {(statements: object, call?: Call) => Promise<any>} */
  async write(statements, call = {}) {
    const members = { ...EXACT, ...statements, transaction: this.transaction };
    if (!this.journal) return this.db.call('POST', '/v1/sql/exec', { ...call, body: members });
    const body = new Literal(stringify(members)); // Encode the body now, because the caller may change it afterwards.
    const step = this.journal.next(this.db, true);
    try {
      return await this.db.call('POST', '/v1/sql/exec', { ...call, body, step });
    } finally {
      this.journal.note(step, body);
      // If `Transaction.id` was read during the request, that id does not cover this statement. The statement must then
      // be in the Raft log before its result is returned.
      await this.journal.drain(this.db).catch(cause => {
        if (!(cause instanceof KissVDBError)) throw cause;
        throw new KissVDBError({ error: 'unknown_outcome', message: cause.message }, { cause });
      });
    }
  }

  /** @type {(query: object, call?: Call) => Promise<any>} */
  read(query, call = {}) { return this.db.call('POST', '/v1/sql/query', { ...call, ...this.#callOf(query) }); }

  /** @type {(query: object) => Call} */
  #callOf(query) {
    const body = { ...EXACT, ...query, transaction: this.transaction };
    return { body, reads: true, step: this.journal?.next(this.db) };
  }

  /** @type {(sql: string, params: Params) => Promise<any[]>} */
  async query(sql, params) { return decodeRows(await this.read(checkValues({ sql, params }))).rows; }

  /** @type {(sql: string, params: Params) => AsyncGenerator<Record<string, any>, void>} */
  async *rows(sql, params) {
    /** @type {ReturnType<typeof rowDecoder> | undefined} */ let decode;
    for await (const row of this.db.lines('POST', '/v1/sql/query', this.#callOf(checkValues({ sql, params })))) {
      if (row.error) throw new KissVDBError(row);
      if (decode) yield decode(row);
      else decode = rowDecoder(row.columns);
    }
  }

  /** @type {(sql: string, params: Params, options: Expectation) => Promise<Result>} */
  async exec(sql, params, options) {
    const expect_rows = checkOptions(options, ['expect_rows'])?.expect_rows;
    return decodeRows(await this.write(checkValues({ sql, params, expect_rows })));
  }

  /** @type {(statements: readonly Statement[]) => Promise<Result[]>} */
  async execAll(statements) {
    statements.forEach(statement => checkOptions(statement, OPTIONS.statement));
    const { results } = await this.write({ statements, ...(expectsRows(statements) && { expect_rows: null }) });
    return results.map(decodeRows);
  }

  /** @type {(sql: string, params: Record<string, any>) => Promise<Result & {results: Result[]}>} */
  async script(sql, params) {
    const result = await this.write({ sql, params, script: true });
    return { ...result, results: result.results.map(decodeRows) };
  }
}

/**
 * Returns whether any of `elements` has `expect_rows`. Nodes of version 0.2 would silently ignore it, so the request
 * must then get a harmless top-level field that makes those nodes refuse it.
 * @param {readonly Record<string, any>[]} elements
 */
export const expectsRows = elements => elements.some(element => element.expect_rows !== undefined);

/**
 * An open SQL transaction, from `KissVDB.transaction` or `begin`. Its SQL methods work like the methods of `KissVDB`,
 * and run in the order in which they are called. If its node fails, the transaction continues on another node.
 *
 * A refused statement has no effect, and usually leaves the transaction open. Once the transaction has ended, calls
 * fail with `transaction_ended`. Unless `id` has been read, only `commit` can fail with `unknown_outcome`.
 */
export class Transaction {
  /** @type {SQL} */ #sql;
  /** @type {string} */ #id;
  /** @type {string | undefined} */ #sharedID;
  /** @type {Promise<unknown>} Resolves when all calls so far have completed. */
  #idle = Promise.resolve();
  #ended = false;
  #savepoints = 0;

  /**
   * @param {KissVDB} db
   * @param {string} id
   * @param {Step} [begin] the Step of the begin request
   */
  constructor(db, id, begin = {}) {
    this.#sql = new SQL(db, id);
    this.#id = id;
    if (begin.answer && id.startsWith(DRAFTS_MARK)) {
      this.#id = id.slice(DRAFTS_MARK.length);
      this.#sql.journal?.open(begin);
    }
  }

  /**
   * The id to pass as `transaction` in the HTTP API. A request with this id either runs after all statements that have
   * returned, or is refused. Once the id has been read, each statement is replicated before it is answered.
   */
  get id() {
    this.#sharedID ??= this.#share();
    return this.#sharedID;
  }

  /** Disables drafts, and returns an id that makes the nodes wait until the earlier drafts are in the Raft log. */
  #share() {
    const { db, journal } = this.#sql, position = journal?.close();
    // If this fails, the next request sends the remaining drafts.
    this.#inTurn(async () => journal?.drain(db)).catch(() => {});
    return position ? `${this.#id}.${position}` : this.#id;
  }

  /** @type {<T extends Record<string, any> = Record<string, any>>(sql: string, params?: Params) => Promise<T[]>} */
  query(sql, params = []) { return this.#inTurn(() => this.#sql.query(sql, params)); }

  /** Yields up to 64 MiB of rows. The loop may run other statements, which do not affect the yielded rows.
   *  @type {(sql: string, params?: Params) => AsyncGenerator<Record<string, any>, void>} */
  async *rows(sql, params = []) {
    yield* await this.#inTurn(async () => {
      const rows = [];
      for await (const row of this.#sql.rows(sql, params)) rows.push(row);
      return rows;
    });
  }

  /** @type {<T extends Record<string, any> = Record<string, any>, R extends Typed<Result> = Typed<Result<T>>>(
   *    sql: string, params?: Params, options?: Expectation) => Promise<R['type']>} */
  exec(sql, params = [], options = {}) { return this.#write(() => this.#sql.exec(sql, params, options)); }

  /** @type {(statements: readonly Statement[]) => Promise<Result[]>} */
  execAll(statements) { return this.#write(() => this.#sql.execAll(statements)); }

  /** @type {(sql: string, params?: Record<string, any>) => Promise<Result & {results: Result[]}>} */
  script(sql, params = {}) { return this.#write(() => this.#sql.script(sql, params)); }

  /** Like `query`, but takes any body of `POST /v1/sql/query`, and leaves the result in the form that the node sends.
   *  @type {(body: object, call?: Pick<Call, 'accept' | 'parse'>) => Promise<any>} */
  queryCall(body, call = {}) { return this.#inTurn(() => this.#sql.read(body, call)); }

  /** Like `queryCall`, for `POST /v1/sql/exec`.
   *  @type {(body: object, call?: Pick<Call, 'parse'>) => Promise<any>} */
  execCall(body, call = {}) { return this.#write(() => this.#sql.write(body, call)); }

  /** Calls `work` within a savepoint, and returns its result. If it throws, only its own changes are rolled back.
   *  Savepoints may nest, but must not run concurrently.
   *  @type {<T>(work: (tx: Transaction) => T | Promise<T>) => Promise<T>} */
  async savepoint(work) {
    const name = `kissvdb_${++this.#savepoints}`;
    await this.exec(`SAVEPOINT ${name}`);
    try {
      const result = await work(this);
      await this.exec(`RELEASE ${name}`);
      return result;
    } catch (error) {
      // If the changes cannot be undone, they must not be committed.
      await this.exec(`ROLLBACK TO ${name}`).then(() => this.exec(`RELEASE ${name}`))
        .catch(() => this.rollback()).catch(() => {});
      throw error;
    }
  }

  /** Makes the changes visible. If it is refused, the transaction is rolled back.
   *  @returns {Promise<void>} */
  commit() {
    return this.#inTurn(async () => {
      try {
        const { db, journal } = this.#sql;
        await db.call('POST', '/v1/sql/commit', { body: { transaction: this.#id }, step: journal?.next(db) });
        this.#ended = true;
      } finally {
        // Roll back after a failure, so that a delayed commit request cannot take effect later.
        await this.#abandon().catch(() => {});
      }
    });
  }

  /** Discards the changes, even if the client's signal has aborted. It does nothing if the transaction has ended.
   *  @returns {Promise<void>} */
  rollback() { return this.#enqueue(() => this.#abandon()); }

  async #abandon() {
    if (this.#ended) return;
    this.#ended = true;
    const db = this.#sql.db.with({ signal: undefined, retry_ms: ROLLBACK_RETRY });
    await db.call('POST', '/v1/sql/rollback', { body: { transaction: this.#id } }).catch(error => {
      if (error.code !== 'transaction_ended') throw error.code === 'unknown_outcome' ? error.cause : error;
    });
  }

  /** Sends statements that write. If their outcome is unknown, it rolls the transaction back.
   *  @type {<T>(send: () => Promise<T>) => Promise<T>} */
  #write(send) {
    return this.#inTurn(() => send().catch(async error => {
      const answered = error instanceof KissVDBError;
      if (answered && error.code !== 'unknown_outcome' && error.code !== 'idempotency_expired') throw error;
      await this.#abandon().catch(() => {});
      // If the id was shared, another client may have committed the statement.
      if (!answered || this.#sharedID) throw error;
      const message = `the transaction is rolled back, because a statement got no result: ${error.message}`;
      throw new KissVDBError({ error: 'transaction_ended', message }, { cause: error });
    }));
  }

  /** Like `#enqueue`, but fails if the transaction has ended by then.
   *  @type {<T>(send: () => Promise<T>) => Promise<T>} */
  #inTurn(send) {
    return this.#enqueue(() => {
      if (this.#ended) throw new KissVDBError({ error: 'transaction_ended', message: 'the transaction has ended' });
      return send();
    });
  }

  /** Calls `send` after all earlier calls have completed.
   *  @type {<T>(send: () => Promise<T>) => Promise<T>} */
  async #enqueue(send) {
    const result = this.#idle.then(send);
    this.#idle = result.catch(() => {});
    return result;
  }
}

refuseOptions(Transaction, { query: 2, rows: 2, execAll: 1, script: 2 });

/** Converts the rows of an SQL result, if any, from arrays to objects.
 *  @param {any} result */
export function decodeRows({ columns, types, rows, ...result }) {
  return rows ? { ...result, rows: rows.map(rowDecoder(columns)) } : result;
}

/** Returns a function that converts a row from an array to an object.
 *  @type {(columns: string[]) => (row: any[]) => Record<string, any>} */
function rowDecoder(columns = []) {
  // The copies of this object share its layout, and even a column named __proto__ is an ordinary property of them.
  /** @type {Record<string, any>} */ const empty = Object.fromEntries(columns.map(name => [name, null]));
  return row => {
    const object = { ...empty };
    for (let i = 0; i < row.length; i++) {
      const value = row[i];
      object[columns[i]] = value?.blob === undefined ? value : decodeBlob(value.blob);
    }
    return object;
  };
}

/** @type {(base64: string) => Uint8Array} */
function decodeBlob(base64) {
  const chars = atob(base64);
  const bytes = new Uint8Array(chars.length);
  for (let i = 0; i < chars.length; i++) bytes[i] = chars.charCodeAt(i);
  return bytes;
}
