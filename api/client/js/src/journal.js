// The statements of an SQL transaction that a node has answered before they were in the log.

import { KissVDBError } from './error.js';

/** @typedef {import('./client.js').KissVDB} KissVDB */

/**
 * @typedef {object} Step what the attempts of a request in a transaction differ in
 * @property {boolean} [announcesDrafts] it begins a transaction that may have drafts
 * @property {string} [after] the position that it follows
 * @property {boolean} [mayDraft] its first attempt may be answered without the log
 * @property {() => Promise<void>} [redo] sends the drafts again, after `drafts_missing`
 * @property {Pick<Headers, 'get'>} [answer] is set to the headers of the last response
 */

/** Precedes the id of a transaction whose node has accepted the announcement of drafts. A commit by such an id needs a
 *  position. */
export const DRAFTS_MARK = '0';

/** Keeps the drafts of a transaction, for the case that their node fails. Only `close` may overlap with a request. */
export class Journal {
  /** @type {{body: object, position: string}[]} */ #drafts = [];
  /** @type {string | undefined} */ #position;
  #open = false;

  /** Lets statements be drafts.
   *  @param {Step} begin that of the request that has begun the transaction */
  open(begin) {
    this.#open = true;
    this.note(begin, {});
  }

  /** Sends later statements through the log, and returns the position of the last draft, if there is one. */
  close() {
    this.#open = false;
    return this.#drafts.at(-1)?.position;
  }

  /** Returns the step of the next request. If the journal is closed and empty, the request follows whatever is in the
   *  log, which may have statements of others.
   *  @type {(db: KissVDB, writes?: boolean) => Step} */
  next(db, writes = false) {
    if (!this.#open && this.#drafts.length === 0) return {};
    return { after: this.#position, mayDraft: writes && this.#open, redo: () => this.#redo(db) };
  }

  /** Notes the response to a request.
   *  @type {(step: Step, body: object) => void} */
  note({ answer }, body) {
    const position = answer?.get('Kiss-Step');
    if (!position) return;
    this.#position = position;
    this.#drafts.push({ body, position });
    this.#drafts.splice(0, this.#drafts.length - Number(answer?.get('Kiss-Drafts')));
  }

  /** Sends the drafts of a closed journal to the log.
   *  @param {KissVDB} db */
  async drain(db) {
    if (this.#open || this.#drafts.length === 0) return;
    await this.#redo(db);
    if (this.#drafts.length > 0) {
      throw new KissVDBError({ error: 'transaction_ended', message: 'the transaction has ended' });
    }
  }

  /** If the transaction has ended, the request that has missed the drafts finds out how.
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
