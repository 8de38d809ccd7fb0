// A draft is a statement of an SQL transaction that is answered but not yet in the Raft log.

import { KissVDBError } from './error.js';

/** @typedef {import('./client.js').KissVDB} KissVDB */

/**
 * @typedef {object} Step the state that a request in an SQL transaction keeps across its attempts
 * @property {boolean} [announcesDrafts] makes a begin request tell the node that the client supports drafts
 * @property {AbortSignal} [caller] the signal of the caller of a begin request, which does not abort that request; once
 *   it aborts, the request is retried only if an attempt may have taken the write lock
 * @property {string} [after] the position of the transaction's previous statement
 * @property {boolean} [mayDraft] allows the first attempt to be answered before it is replicated
 * @property {() => Promise<void>} [redo] sends the drafts again, after `drafts_missing`
 * @property {Pick<Headers, 'get'>} [answer] is set to the headers of the last response
 */

/**
 * The prefix that a node adds to a transaction id if it agrees to use drafts. A commit that uses the prefixed id must
 * name the position of the last statement.
 */
export const DRAFTS_MARK = '0';

/**
 * Keeps the drafts of a transaction, so that they can be resent if their node fails. Only `close` may be called while a
 * request is in flight.
 */
export class Journal {
  /** @type {{body: object, position: string}[]} */ #drafts = [];
  /** @type {string | undefined} */ #position;
  #open = false;

  /** Allows statements to be answered as drafts, before they are replicated.
   *  @param {Step} begin the Step of the begin request */
  open(begin) {
    this.#open = true;
    this.note(begin, {});
  }

  /** Disables drafts for later statements, and returns the position of the last draft, if there is one. */
  close() {
    this.#open = false;
    return this.#drafts.at(-1)?.position;
  }

  /** Returns the Step for the next request. If the journal is closed and empty, the Step names no position, because
   *  other clients may have added statements to the transaction.
   *  @type {(db: KissVDB, writes?: boolean) => Step} */
  next(db, writes = false) {
    if (!this.#open && this.#drafts.length === 0) return {};
    return { after: this.#position, mayDraft: writes && this.#open, redo: () => this.#redo(db) };
  }

  /** Records an answered statement, and drops the drafts that have since reached the Raft log.
   *  @type {(step: Step, body: object) => void} */
  note({ answer }, body) {
    const position = answer?.get('Kiss-Step');
    if (!position) return;
    this.#position = position;
    this.#drafts.push({ body, position });
    this.#drafts.splice(0, this.#drafts.length - Number(answer?.get('Kiss-Drafts')));
  }

  /** If the journal is closed, resends its remaining drafts so that they are written to the Raft log.
   *  @param {KissVDB} db */
  async drain(db) {
    if (this.#open || this.#drafts.length === 0) return;
    await this.#redo(db);
    if (this.#drafts.length > 0) {
      throw new KissVDBError({ error: 'transaction_ended', message: 'the transaction has ended' });
    }
  }

  /** Resends the drafts so that they are written to the Raft log. If the transaction has already ended, it does not
   *  throw: the retry of the original request finds out how it ended.
   *  @param {KissVDB} db */
  async #redo(db) {
    if (this.#drafts.length === 0) {
      const message = 'the cluster has lost statements of the transaction';
      throw new KissVDBError({ error: 'transaction_ended', message });
    }
    try {
      for (const { body, position } of this.#drafts) {
        await db.call('POST', '/v1/sql/redo', { body, step: { after: position } });
      }
      this.#drafts = [];
    } catch (error) {
      if (!(error instanceof KissVDBError) || error.code !== 'transaction_ended') throw error;
    }
  }
}
