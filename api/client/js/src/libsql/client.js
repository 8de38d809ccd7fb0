// The counterparts of libSQL's Client and Transaction.

import { KissVDB } from '../../kissvdb.js';
import { Connection } from './connection.js';
import { Database } from './database.js';
import { LibsqlError, isRefused, refusal, translate, translateInBatch } from './error.js';
import { ForeignKeys } from './foreignkeys.js';
import { Rows } from './result.js';
import { groupAt, isQuery, prepare } from './statement.js';
import { split } from './syntax.js';

/** @typedef {import('./database.js').LibsqlOptions} LibsqlOptions */
/** @typedef {import('./result.js').IntMode} IntMode */
/** @typedef {import('./result.js').Reply} Reply */
/** @typedef {import('./result.js').ResultSet} ResultSet */
/** @typedef {import('./statement.js').InArgs} InArgs */
/** @typedef {import('./statement.js').InStatement} InStatement */
/** @typedef {import('./statement.js').Prepared} Prepared */

/** @typedef {'write' | 'read' | 'deferred'} TransactionMode all but `read` take the write lock at the start */

/** Returns a client with the interface of libSQL's `Client`, which sends its statements through `db`.
 *  @type {(db: KissVDB, options?: LibsqlOptions) => LibsqlClient} */
export function libsql(db, options = {}) { return new LibsqlClient(db, options); }

/** The result of `libsql`. Its calls may run concurrently, and share only the setting of `PRAGMA foreign_keys`. */
export class LibsqlClient {
  #database;
  #keys = new ForeignKeys();
  /** @type {Set<LibsqlTransaction>} */ #transactions = new Set();
  closed = false;
  protocol = 'http';

  /**
   * @param {KissVDB} db
   * @param {LibsqlOptions} [options]
   */
  constructor(db, options = {}) { this.#database = new Database(db, options); }

  /** Runs one statement.
   *  @type {(statement: InStatement, args?: InArgs) => Promise<ResultSet>} */
  async execute(statement, args = []) {
    const { intMode } = this.#database;
    const prepared = prepare(typeof statement === 'string' ? [statement, args] : statement, intMode);
    if (prepared.words[0] === 'BEGIN' || prepared.words[0] === 'SAVEPOINT') {
      throw refusal('execute() cannot begin a transaction, because each call commits: use transaction() or batch()');
    }
    const [reply] = await runStatements(this.#connect(), [prepared], translate);
    return new Rows(reply, intMode);
  }

  /** Runs statements in one transaction. A batch that only reads takes the write lock only in the mode `write`.
   *  @type {(statements: (InStatement | [string, InArgs?])[], mode?: TransactionMode) => Promise<ResultSet[]>} */
  async batch(statements, mode = 'deferred') {
    checkMode(mode);
    const { intMode } = this.#database, prepared = prepareAll(statements, intMode), connection = this.#connect();
    const reads = mode !== 'write' && prepared.every(isQuery);
    const oneGroup = mode !== 'read' && this.#keys.on && groupAt(prepared, 0).length === prepared.length;
    let replies;
    if (reads || prepared.length === 0) replies = await this.#readAtOnce(prepared);
    else if (oneGroup) replies = await writeAtOnce(connection, prepared);
    replies ??= await runAtomically(connection, prepared, reads || mode === 'read', this.#keys.on);
    return replies.map(reply => new Rows(reply, intMode));
  }

  /** @type {(queries: Prepared[]) => Promise<Reply[] | undefined>} */
  async #readAtOnce(queries) {
    const outcomes = await this.#database.readTogether(queries.map(({ body }) => body));
    return outcomes?.map((outcome, i) => {
      if (outcome.status === 'rejected') throw translateInBatch(outcome.reason, i);
      return outcome.value;
    });
  }

  /** Like `batch`, but with foreign keys off, so that a drop keeps the child rows. The commit refuses orphans.
   *  @type {(statements: (InStatement | [string, InArgs?])[]) => Promise<ResultSet[]>} */
  async migrate(statements) {
    const { intMode } = this.#database, prepared = prepareAll(statements, intMode), connection = this.#connect();
    if (prepared.length === 0) return [];
    const replies = await runAtomically(connection, prepared, false, false);
    return replies.map(reply => new Rows(reply, intMode));
  }

  /** Begins a transaction. The caller must commit it, roll it back or close it.
   *  @type {(mode?: TransactionMode) => Promise<LibsqlTransaction>} */
  async transaction(mode = 'write') {
    checkMode(mode);
    const connection = this.#connect();
    await connection.begin(mode === 'read').catch(rethrow);
    const transaction = new LibsqlTransaction(connection, this.#database.intMode, this.#transactions);
    if (this.closed) transaction.close();
    this.#checkOpen();
    return transaction;
  }

  /** Runs the statements of a script until one fails. It rolls back a transaction that the script leaves open.
   *  Until it ends, it shares no `PRAGMA foreign_keys` with other calls.
   *  @type {(sql: string) => Promise<void>} */
  executeMultiple(sql) {
    return this.#keys.isolate(async keys => {
      const connection = this.#connect(keys);
      try {
        await runStatements(connection, prepareScript(sql), translate);
      } finally {
        await connection.rollback();
      }
    });
  }

  /** Fails, as it does for every remote database.
   *  @returns {Promise<undefined>} */
  async sync() { throw new LibsqlError('there is no embedded replica to sync', 'SYNC_NOT_SUPPORTED'); }

  /** Rolls back the open transactions, and makes later calls fail. The KissVDB client stays usable. */
  close() {
    this.closed = true;
    for (const transaction of this.#transactions) transaction.close();
  }

  /** Closes the client, and opens it again with foreign keys on. */
  async reconnect() {
    this.close();
    this.#keys = new ForeignKeys();
    this.closed = false;
  }

  #connect(keys = this.#keys) {
    this.#checkOpen();
    return new Connection(this.#database, keys);
  }

  #checkOpen() { if (this.closed) throw new LibsqlError('The client is closed', 'CLIENT_CLOSED'); }
}

/** An open transaction. Its calls run in the order in which they are made, and it continues if its node fails. */
export class LibsqlTransaction {
  /** @type {Connection} */ #connection;
  #intMode;
  #open;
  /** @type {Promise<unknown>} Resolves when all calls so far have completed. */
  #idle = Promise.resolve();

  /**
   * @param {any} connection
   * @param {IntMode} intMode
   * @param {Set<LibsqlTransaction>} open holds the transaction until it is closed
   */
  constructor(connection, intMode, open) {
    this.#connection = connection;
    this.#intMode = intMode;
    this.#open = open.add(this);
  }

  /** @returns {boolean} */
  get closed() { return !this.#open.has(this); }

  /** @type {(statement: InStatement, args?: InArgs) => Promise<ResultSet>} */
  async execute(statement, args = []) {
    const prepared = prepare(typeof statement === 'string' ? [statement, args] : statement, this.#intMode);
    const [reply] = await this.#inTurn(() => runStatements(this.#connection, [prepared], translate));
    return new Rows(reply, this.#intMode);
  }

  /** Runs statements until one fails. The statements before that one keep their effect.
   *  @type {(statements: (InStatement | [string, InArgs?])[]) => Promise<ResultSet[]>} */
  async batch(statements) {
    const prepared = prepareAll(statements, this.#intMode);
    const replies = await this.#inTurn(() => runStatements(this.#connection, prepared, translateInBatch));
    return replies.map(reply => new Rows(reply, this.#intMode));
  }

  /** @type {(sql: string) => Promise<void>} */
  async executeMultiple(sql) {
    const prepared = prepareScript(sql);
    await this.#inTurn(() => runStatements(this.#connection, prepared, translate));
  }

  /** @returns {Promise<void>} */
  commit() { return this.#inTurn(() => this.#connection.commit().catch(rethrow)); }

  /** Discards the changes. It does nothing if the transaction has ended.
   *  @returns {Promise<void>} */
  rollback() { return this.#inTurn(() => this.#connection.rollback()); }

  /** Like `rollback`, but does not wait. */
  close() {
    this.#open.delete(this);
    this.rollback();
  }

  /** @type {<T>(work: () => Promise<T>) => Promise<T>} */
  #inTurn(work) {
    const result = this.#idle.then(work).finally(() => {
      if (!this.#connection.inTransaction) this.#open.delete(this);
    });
    this.#idle = result.catch(() => {});
    return result;
  }
}

/** @type {(error: unknown) => never} */
function rethrow(error) { throw translate(error); }

/** @param {TransactionMode} mode */
function checkMode(mode) {
  if (['write', 'read', 'deferred'].includes(mode)) return;
  throw new RangeError(`the mode of a transaction must be "write", "read" or "deferred", not ${JSON.stringify(mode)}`);
}

/** @type {(statements: (InStatement | [string, InArgs?])[], intMode: IntMode) => Prepared[]} */
function prepareAll(statements, intMode) {
  if (!Array.isArray(statements)) throw new TypeError('a batch must be an array of statements');
  return statements.map(statement => prepare(statement, intMode));
}

/** @param {string} sql */
function prepareScript(sql) {
  if (typeof sql !== 'string') throw new TypeError('a script must be a string');
  return prepareAll(split(sql), 'number');
}

/** Runs statements in order. `explain` converts an error, and receives the index of its statement.
 *  @type {(connection: Connection, statements: Prepared[], explain: typeof translateInBatch) => Promise<Reply[]>} */
async function runStatements(connection, statements, explain) {
  /** @type {Reply[]} */ const replies = [];
  try {
    await connection.run(statements, replies);
    return replies;
  } catch (error) {
    throw explain(error, replies.length);
  }
}

/** Runs a batch in one request. It returns no replies if the request is too large.
 *  @type {(connection: Connection, group: Prepared[]) => Promise<Reply[] | undefined>} */
async function writeAtOnce(connection, group) {
  try {
    return await connection.write(group);
  } catch (error) {
    if (!isRefused(error)) throw translate(error);
    if (error.code === 'payload_too_large') return undefined;
    const index = group.length === 1 ? 0 : error.operation;
    throw index === undefined ? translate(error) : translateInBatch(error, index);
  }
}

/** @type {(connection: Connection, statements: Prepared[], readOnly: boolean, keysOn: boolean) => Promise<Reply[]>} */
async function runAtomically(connection, statements, readOnly, keysOn) {
  await connection.begin(readOnly, keysOn).catch(rethrow);
  try {
    const replies = await runStatements(connection, statements, translateInBatch);
    await connection.commit().catch(rethrow);
    return replies;
  } finally {
    await connection.rollback();
  }
}
