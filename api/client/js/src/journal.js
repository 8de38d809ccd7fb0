// The statements of an SQL transaction that a node has answered before they were in the log.

import { KissVDBError } from './error.js';

/** @typedef {import('./client.js').KissVDB} KissVDB */

/**
 * @typedef {object} Step what the attempts of a request in a transaction differ in
 * @property {string} [after] the position that it follows
 * @property {boolean} [mayDraft] its first attempt may be answered without the log
 * @property {() => Promise<void>} [redo] sends the drafts again, after `drafts_missing`
 * @property {Pick<Headers, 'get'>} [answer] is set to the headers of the last response
 */

/** Keeps the drafts of a transaction, for the case that their node fails. Its calls must not overlap. */
export class Journal {
  /** @type {{body: object, position: string}[]} */ #drafts = [];
  /** @type {string | undefined} */ #position;
  #shared = false;

  /** Returns the step of the next request.
   *  @type {(db: KissVDB, mayDraft?: boolean) => Step} */
  next(db, mayDraft = false) { return { after: this.#position, mayDraft, redo: () => this.#redo(db) }; }

  /** Notes the response to a request.
   *  @type {(step: Step, body: object) => void} */
  note({ answer }, body) {
    const position = answer?.get('Kiss-Step');
    if (!position || this.#shared) return;
    this.#position = position;
    this.#drafts.push({ body, position });
    this.#drafts.splice(0, this.#drafts.length - Number(answer?.get('Kiss-Drafts')));
  }

  /** Sends all statements through the log, so that others can use the transaction too.
   *  @param {KissVDB} db */
  async share(db) {
    if (this.#drafts.length > 0) await this.#redo(db);
    this.#position = undefined;
    this.#shared = true;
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
