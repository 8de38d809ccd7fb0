// Locks. docs/RECIPES.md describes their layout.

import { KissVDBError } from './error.js';
import { ROLLBACK_RETRY } from './sql.js';
import { shielded, sleep, until } from './wait.js';

/** @typedef {import('./client.js').KissVDB} KissVDB */
/** @typedef {import('./client.js').Operation} Operation */
/** @typedef {import('./documents.js').Document} Document */

/** The collection of the holders and waiters of locks. */
const LOCKS = 'locks';
/** The shortest TTL of a lock, and the shortest timeout of a worker's claim. */
export const MIN_LEASE = 100;
/** The fraction of a TTL that a holder can rely on, because the store's clock may run 10% fast. */
const TRUSTED_TTL = 0.9;

/** A held lock, as returned by `KissVDB.lock`. Until the lock is acquired, the object is a waiter's place in line. */
export class Lock {
  /** @type {KissVDB} */ #db;
  /** @type {Document} */ #document;
  /** @type {number} */ #ttl;
  /** @type {number} When the last successful write was sent, by `performance.now`. */
  #renewed;
  /** @type {KissVDBError | undefined} A permanent error of a renewal, which a new lock would get too. */
  #refusal;
  /** @type {Promise<void> | undefined} */ #released;
  #ended = new AbortController();

  /**
   * @param {KissVDB} db
   * @param {{name: string, ttl_ms: number, document: Document, token: number, sent: number}} created
   */
  constructor(db, { name, ttl_ms, document, token, sent }) {
    [this.#db, this.#document, this.#ttl, this.#renewed] = [db, document, ttl_ms, sent];
    this.name = name;
    /** The fencing token: every later holder has a higher one. */
    this.token = token;
    this.#renew().catch(() => {}); // Both loops reject when the lock is released or lost.
    this.#expire().catch(() => {});
  }

  /** Implements `KissVDB.lock`, which programs should call instead.
   *  @type {(db: KissVDB, name: string, ttl_ms: number, deadline: number, signal?: AbortSignal) => Promise<Lock>} */
  static async acquire(db, name, ttl_ms, deadline, signal) {
    const join = async () => {
      let token = 0;
      const sent = performance.now(), body = { name, owner: globalThis.location?.host ?? 'node' };
      const call = { query: { ttl_ms }, body, onOffset: (/** @type {number} */ offset) => { token = offset; } };
      return new Lock(db, { name, ttl_ms, document: await db.call('POST', `/v1/doc/${LOCKS}`, call), token, sent });
    };
    do {
      const lock = await shielded(join, lock => lock.release(), signal);
      let held = false;
      try {
        if (!lock.#document.doc) {
          throw new KissVDBError({ error: 'forbidden', message: `the token may not read doc/${LOCKS}` });
        }
        held = await lock.#waitFirst(deadline, signal);
        if (held) return lock;
        if (lock.#refusal) throw lock.#refusal;
      } finally {
        if (!held) await lock.release().catch(() => {});
      }
    } while (performance.now() < deadline);
    throw new KissVDBError({ error: 'locked', message: `the lock ${JSON.stringify(name)} was not free in time` });
  }

  /** A signal that aborts with `lock_lost` when the lock is released or may have passed to another holder. */
  get signal() {
    if (this.#remaining <= 0) this.#end('was not renewed in time'); // The expiry timer may fire late.
    return this.#ended.signal;
  }

  /** Returns an operation for `KissVDB.commit`, which fails the transaction unless the lock is still held.
   *  @returns {Operation} */
  checkOperation() { return { op: 'state.check', key: this.#key, if_revision: this.#document.revision }; }

  /** Releases the lock. The error is `lock_lost` if it was already lost. If no node responds, the lock is left to
   *  expire.
   *  @returns {Promise<void>} */
  release() { return this.#released ??= this.#release(); }

  async #release() {
    const { reason } = this.signal;
    this.#end('is released');
    const locks = this.#db.with({ retry_ms: Math.min(this.#ttl, ROLLBACK_RETRY) }).documents(LOCKS);
    const deleted = await locks.delete(this.#document.id).catch(() => true);
    if (reason || !deleted) throw reason ?? this.#lost('was removed');
  }

  get #key() { return `doc:${LOCKS}:${this.#document.id}`; }

  /** How many more ms the lock's document is certain not to expire. */
  get #remaining() { return this.#renewed + TRUSTED_TTL * this.#ttl - performance.now(); }

  /** @param {string} how */
  #lost(how) {
    const message = `the lock ${JSON.stringify(this.name)} ${how}`;
    return new KissVDBError({ error: 'lock_lost', message }, { cause: this.#refusal });
  }

  /** @param {string} how */
  #end(how) { this.#ended.abort(this.#lost(how)); }

  async #expire() {
    while (!this.signal.aborted) await sleep(this.#remaining, this.signal);
  }

  async #renew() {
    for (let sent = this.#renewed; !this.signal.aborted;) {
      await sleep(sent + this.#ttl / 3 - performance.now(), this.signal);
      sent = performance.now();
      try {
        await this.#db.with({ signal: this.signal, retry_ms: this.#remaining }).touch(this.#key, this.#ttl);
        this.#renewed = sent;
      } catch (/** @type {any} */ error) {
        if (error.code === 'not_found') this.#end('was removed');
        if (['unauthorized', 'forbidden', 'invalid_argument'].includes(error.code)) this.#refusal = error;
      }
    }
  }

  /** Waits until this waiter is first in line and so holds the lock. Returns false if its place in line is lost or the
   *  deadline passes.
   *  @type {(deadline: number, signal?: AbortSignal) => Promise<boolean>} */
  async #waitFirst(deadline, signal) {
    const filter = { name: this.name };
    const { value: oldest } = await this.#db.with({ signal }).documents(LOCKS).find(filter, { limit: 1 }).next();
    if (oldest?.id === this.#document.id) return !this.signal.aborted;
    const wait = until(deadline, signal, this.signal);
    try {
      wait.signal.throwIfAborted();
      for await (const { keys } of this.#db.with({ signal: wait.signal }).view({ collection: LOCKS, filter })) {
        if (!keys.has(this.#key)) break;
        if ([...keys.keys()].every(key => key >= this.#key)) return !this.signal.aborted;
      }
    } catch (error) {
      if (!wait.signal.aborted || signal?.aborted) throw error;
    } finally {
      wait.abort();
    }
    return false;
  }
}
