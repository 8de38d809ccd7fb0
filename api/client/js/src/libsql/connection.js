// The state that SQLite keeps for a connection, and that the nodes do not keep.

import { KissVDBError, Transaction } from '../../kissvdb.js';
import { isRefused, refusal } from './error.js';
import { STORED_PRAGMAS, describes, isOn, parsePragma } from './pragma.js';
import { groupAt } from './statement.js';
import { INSERT_VERBS, parseControl } from './syntax.js';

/** @typedef {import('./database.js').Database} Database */
/** @typedef {import('./foreignkeys.js').ForeignKeys} ForeignKeys */
/** @typedef {import('./result.js').Reply} Reply */
/** @typedef {import('./statement.js').Prepared} Prepared */

/**
 * @typedef {object} OpenTransaction
 * @property {Transaction} tx
 * @property {boolean} readOnly
 * @property {boolean} keysOn the current setting of foreign keys
 * @property {boolean} keysFixed whether the transaction began with foreign keys off, which then lasts until its end
 * @property {string[]} verbs the verbs of its writes
 * @property {string[]} savepoints the open savepoints, but only if the first of them began the transaction
 */

/** @param {string} sql */
const bare = sql => ({ sql, params: [] });

const transactionEnded = () => new KissVDBError({ error: 'transaction_ended', message: 'The transaction is closed' });

/** @param {unknown} error */
const hasEnded = error => error instanceof KissVDBError && error.code === 'transaction_ended';

/** Runs the statements of one call of a client, or of one transaction. Its methods must not be called concurrently. */
export class Connection {
  #database;
  #keys;
  /** @type {OpenTransaction | undefined} */ #open;
  /** Whether every statement belongs to the transaction that `begin` has begun, and so must fail after its end. */
  #confined = false;

  /**
   * @param {Database} database
   * @param {ForeignKeys} keys
   */
  constructor(database, keys) {
    this.#database = database;
    this.#keys = keys;
  }

  get inTransaction() { return this.#open !== undefined; }

  /** Begins the transaction of all later statements.
   *  @type {(readOnly: boolean, keysOn?: boolean) => Promise<void>} */
  async begin(readOnly, keysOn = this.#keys.on) {
    this.#confined = true;
    await this.#begin(readOnly, keysOn);
  }

  /** @type {(readOnly: boolean, keysOn?: boolean) => Promise<OpenTransaction>} */
  async #begin(readOnly, keysOn = this.#keys.on) {
    const { deferred } = this.#keys;
    this.#keys.deferred = false;
    const tx = await this.#database.begin(readOnly);
    const open = { tx, readOnly, keysOn: true, keysFixed: !keysOn, verbs: [], savepoints: [] };
    this.#open = open;
    try {
      await this.#switchKeys(open, keysOn);
      if (deferred && !readOnly) await this.#database.write([bare('PRAGMA defer_foreign_keys=ON')], tx);
    } catch (error) {
      await this.rollback();
      throw error;
    }
    return open;
  }

  async commit() {
    const open = this.#open;
    if (!open) throw transactionEnded();
    this.#open = undefined;
    await open.tx.commit();
  }

  /** Ends the transaction, if there is one. It cannot fail, because the transaction's timeout has the same effect. */
  async rollback() {
    const open = this.#open;
    this.#open = undefined;
    await open?.tx.rollback().catch(() => {});
  }

  /** Runs statements in order, and appends their replies. After an error, `replies` thus ends before its statement.
   *  @type {(statements: Prepared[], replies: Reply[]) => Promise<void>} */
  async run(statements, replies) {
    try {
      while (replies.length < statements.length) {
        if (this.#confined && !this.#open) throw transactionEnded();
        const group = groupAt(statements, replies.length);
        if (group.length > 0) await this.#writeInOrder(group, replies);
        else replies.push(await this.#runAlone(statements[replies.length]));
      }
    } catch (error) {
      if (hasEnded(error)) await this.rollback();
      throw error;
    }
  }

  /** @type {(statement: Prepared) => Promise<Reply>} */
  async #runAlone(statement) {
    if (statement.kind === 'several') throw refusal('there is more behind the end of the statement');
    if (statement.kind === 'pragma') return this.#pragma(statement);
    if (statement.kind === 'read') {
      checkCounters(statement, this.#open?.verbs ?? []);
      return this.#database.read(statement.body, this.#open?.tx);
    }
    if (statement.kind === 'control') await this.#control(statement);
    return {};
  }

  /** Runs writes in one request. If that is refused, the writes before the failing one must still take effect.
   *  @type {(group: Prepared[], replies: Reply[]) => Promise<void>} */
  async #writeInOrder(group, replies) {
    try {
      replies.push(...await this.write(group));
    } catch (error) {
      // With foreign keys off, a part of the group could leave a rebuild half done.
      if (!isRefused(error) || (!this.#open && !this.#keys.on)) throw error;
      const cut = error.operation ?? Math.floor(group.length / 2), start = replies.length;
      if (cut === 0) throw error;
      try {
        await this.#writeInOrder(group.slice(0, cut), replies);
      } catch (earlier) {
        if (!hasEnded(earlier)) throw earlier;
        // The refusal has ended the transaction, and is the error to report.
        await this.rollback();
        replies.length = start + (error.operation ?? 0);
        throw error;
      }
      const rest = group.slice(cut);
      // The commit of the first part has reset the counters.
      if (!this.#open && rest.some(({ counters }) => counters.length > 0)) throw error;
      await this.#writeInOrder(rest, replies);
    }
  }

  /** Runs a group of writes atomically.
   *  @type {(group: Prepared[]) => Promise<Reply[]>} */
  async write(group) {
    const open = this.#open, verbs = [...open?.verbs ?? []];
    for (const statement of group) {
      checkCounters(statement, verbs);
      if (!verbs.includes(statement.words[0])) verbs.push(statement.words[0]);
    }
    const { rebuilds } = this.#keys, keysOff = rebuilds.checkDrops(group, !(open?.keysOn ?? this.#keys.on));
    try {
      if (open && keysOff) await this.#switchKeys(open, false);
      const replies = keysOff && !open ? await this.#writeWithKeysOff(group)
        : await this.#database.write(group.map(({ body }) => body), open?.tx);
      if (open) open.verbs = verbs;
      else this.#keys.deferred = false;
      for (const write of group) rebuilds.note(write, keysOff);
      return replies;
    } catch (error) {
      for (const write of group) rebuilds.note(write, keysOff, error);
      throw error;
    }
  }

  /** @type {(group: Prepared[]) => Promise<Reply[]>} */
  #writeWithKeysOff(group) {
    const hasRow = (/** @type {string} */ sql) => this.#database.read(bare(sql)).then(({ rows }) => !!rows?.length, () => false);
    return this.#writeAfter('PRAGMA foreign_keys=OFF', group).catch(async error => {
      if (!await this.#keys.rebuilds.excuses(group, error, hasRow)) throw error;
      return this.#writeAfter('PRAGMA foreign_keys=UNCHECKED', group);
    });
  }

  /** Runs a pragma and writes in a transaction of their own.
   *  @type {(pragma: string, group: Prepared[]) => Promise<Reply[]>} */
  async #writeAfter(pragma, group) {
    const { tx } = await this.#begin(false, true);
    try {
      await this.#database.write([bare(pragma)], tx);
      const replies = await this.#database.write(group.map(({ body }) => body), tx);
      await this.commit();
      return replies;
    } finally {
      await this.rollback();
    }
  }

  /** @type {(statement: Prepared) => Promise<Reply>} */
  async #pragma({ words, body }) {
    const { name, value } = parsePragma(words), open = this.#open;
    if (name === 'LEGACY_ALTER_TABLE' && value) this.#keys.rebuilds.legacy = isOn(value);
    if (describes(words)) return this.#database.read(body, open?.tx);
    if (name === 'FOREIGN_KEYS' && !value) {
      const on = open?.keysOn ?? this.#keys.on;
      return { columns: ['foreign_keys'], types: [null], rows: [[{ digits: on ? '1' : '0' }]] };
    }
    if (name === 'FOREIGN_KEYS') {
      // SQLite ignores this pragma within a transaction, but migrations send it there to keep their child rows.
      if (!open) this.#keys.on = isOn(value);
      else if (!open.keysFixed) await this.#switchKeys(open, isOn(value));
    } else if (name === 'DEFER_FOREIGN_KEYS') {
      if (!open) this.#keys.deferred = isOn(value);
      else if (!open.readOnly) await this.#database.write([body], open.tx);
    } else if (STORED_PRAGMAS.includes(name)) {
      await this.#database.write([body], open?.tx);
    }
    return {};
  }

  /** @type {(open: OpenTransaction, on: boolean) => Promise<void>} */
  async #switchKeys(open, on) {
    if (open.keysOn === on) return;
    if (!open.readOnly) await this.#database.write([bare(`PRAGMA foreign_keys=${on ? 'ON' : 'OFF'}`)], open.tx);
    open.keysOn = on;
  }

  /** @param {Prepared} statement */
  async #control({ words, body }) {
    const control = parseControl(words);
    if (!control) throw refusal(`syntax error in ${body.sql.trim()}`);
    const { verb, name, readOnly } = control;
    if (verb === 'BEGIN') {
      if (this.#open) throw refusal('cannot start a transaction within a transaction');
      await this.#begin(readOnly);
    } else if (verb === 'COMMIT' || verb === 'ROLLBACK') {
      if (!this.#open) throw refusal(`cannot ${verb.toLowerCase()} - no transaction is active`);
      await (verb === 'COMMIT' ? this.commit() : this.rollback());
    } else {
      await this.#savepoint(verb, name, body);
    }
  }

  /** As in SQLite, a savepoint outside a transaction begins one, and its release commits.
   *  @type {(verb: string, name: string, body: Prepared['body']) => Promise<void>} */
  async #savepoint(verb, name, body) {
    const begins = !this.#open;
    if (begins && verb !== 'SAVEPOINT') throw refusal(`no such savepoint: ${name.toLowerCase()}`);
    const { tx, savepoints } = this.#open ?? await this.#begin(false);
    await this.#database.write([body], tx);
    if (!begins && savepoints.length === 0) return;
    if (verb === 'SAVEPOINT') savepoints.push(name);
    else savepoints.length = savepoints.lastIndexOf(name) + (verb === 'RELEASE' ? 0 : 1);
    if (savepoints.length === 0) await this.commit();
  }
}

/** Refuses a statement that would read a counter that none of the earlier writes of its transaction has set.
 *  @type {(statement: Prepared, verbs: string[]) => void} */
function checkCounters({ counters }, verbs) {
  const inserted = INSERT_VERBS.some(verb => verbs.includes(verb));
  const changed = inserted || verbs.includes('UPDATE') || verbs.includes('DELETE');
  if (counters.every(counter => (counter === 'LAST_INSERT_ROWID' ? inserted : changed))) return;
  throw refusal('last_insert_rowid() and changes() see only the writes of their own transaction: '
    + 'use a transaction, RETURNING, or the result of the write');
}
