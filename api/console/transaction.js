import { Connection } from './connection.js';
import { report } from './dialog.js';
import { h, show } from './dom.js';
import { t, time } from './i18n.js';
import { selfContained, steps } from './script.js';
import { session } from './session.js';

/** @typedef {import('./views/sql.js').Result} Result */

/** How long a transaction may be idle, and how long it may last, in ms. Both are the most that nodes allow. */
const TIMEOUT = 60_000;
const LIFETIME = 300_000;

/**
 * The SQL transaction of a view, if there is one, and the notice that shows its state.
 *
 * A transaction that ends without COMMIT or ROLLBACK counts as lost. No statement runs until the user has acknowledged
 * the loss, because statements meant for the transaction would otherwise be committed individually.
 */
export class Transaction {
  element = h('div', { class: 'transaction', role: 'status', hidden: true });
  connection = new Connection();
  /** @type {{id: string, began: number, abandon: () => void} | undefined} */ #open;
  #lost = false;
  #timer = 0;
  /** @type {Promise<unknown> | undefined} Resolves when the pending runs of a transaction have completed. */
  #pending;
  #signal;
  #committed;

  /**
   * @param {AbortSignal} signal rolls back the transaction when it aborts
   * @param {() => void} committed is called after each commit
   */
  constructor(signal, committed) {
    this.#signal = signal;
    this.#committed = committed;
    signal.addEventListener('abort', () => this.#abandon());
    addEventListener('pagehide', () => this.#abandon(), { signal });
  }

  get isOpen() { return !!this.#open; }

  /**
   * Runs the statements of a text up to the first error, and returns the last result, with the sum of the changed rows.
   * @param {string} text
   * @param {(sql: string, transaction?: string) => Promise<Result>} execute runs all statements other than transaction
   *   control
   * @returns {Promise<Result | undefined>}
   */
  run(text, execute) {
    const all = steps(text);
    if (selfContained(all) && !this.#open && !this.#pending) return this.within(() => execute(text));
    return this.#enqueue(async () => {
      /** @type {Result | undefined} */ let last;
      /** @type {number | undefined} */ let changed;
      for (const step of all) {
        if (step.verb !== 'other') {
          await this.#control(step);
          continue;
        }
        last = await this.#use(id => execute(step.sql, id));
        if (last.changed !== undefined) changed = (changed ?? 0) + last.changed;
      }
      return last && { ...last, changed };
    });
  }

  /** Calls `send` with the id of the open transaction, if there is one.
   *  @type {<T>(send: (transaction?: string) => Promise<T>) => Promise<T>} */
  within(send) { return this.#open || this.#pending ? this.#enqueue(() => this.#use(send)) : this.#use(send); }

  /** @type {<T>(work: () => Promise<T>) => Promise<T>} */
  #enqueue(work) {
    const result = Promise.resolve(this.#pending).then(work);
    const pending = result.catch(() => {}).then(() => {
      if (this.#pending === pending) this.#pending = undefined;
    });
    this.#pending = pending;
    return result;
  }

  /** @type {<T>(send: (transaction?: string) => Promise<T>) => Promise<T>} */
  async #use(send) {
    if (this.#signal.aborted) throw this.#signal.reason;
    if (this.#lost) throw new Error(t('Nothing was run. Close the notice to continue without the transaction.'));
    const transaction = this.#open?.id;
    if (!transaction) {
      this.element.hidden = true;
      return send();
    }
    clearTimeout(this.#timer);
    try {
      return await send(transaction);
    } catch (/** @type {any} */ error) {
      // The error does not tell whether the transaction has survived it.
      const probe = () =>
        session.background.call('POST', '/v1/sql/query', { body: { sql: 'SELECT 1', transaction }, reads: true });
      const unknown = error.code === 'unknown_outcome' || error.code === 'idempotency_expired';
      if (unknown || await probe().then(() => false, ({ code }) => code === 'transaction_ended')) this.#abandon();
      throw error;
    } finally {
      this.#showOpen();
    }
  }

  /** @param {import('./script.js').Step} step */
  async #control({ verb, sql, mode }) {
    if (verb === 'begin') return this.#begin(mode);
    if (verb === 'rollback' && this.#lost) return this.#close();
    if (!this.#open && !this.#lost) {
      // In SQLite, SAVEPOINT begins a transaction, so the statements that follow are meant for one.
      if (verb === 'savepoint') this.#end(t('The transaction could not begin.'), true);
      throw new Error(t('No transaction is open. BEGIN opens one.'));
    }
    if (verb !== 'commit' && verb !== 'rollback') {
      return this.#use(transaction => session.db.call('POST', '/v1/sql/exec', { body: { sql, transaction } }));
    }
    return this.#use(async transaction => {
      try {
        await session.db.call('POST', `/v1/sql/${verb}`, { body: { transaction } });
      } catch (/** @type {any} */ error) {
        const unknown = verb === 'commit' && error.code === 'unknown_outcome';
        this.#abandon(unknown ? t('It is not known whether the transaction is committed.') : undefined);
        throw error;
      }
      this.#end(verb === 'commit' ? t('The transaction is committed.') : t('The transaction is rolled back.'));
      if (verb === 'commit') this.#committed();
    });
  }

  /** @param {string} [mode] */
  async #begin(mode) {
    if (this.#open) throw new Error(t('A transaction is open already. SAVEPOINT nests one.'));
    const began = Date.now();
    const body = { mode, timeout_ms: TIMEOUT };
    const { transaction } = await session.db.call('POST', '/v1/sql/begin', { body }).catch(error => {
      // Mark the transaction as lost, because statements for it may already be queued.
      this.#end(t('The transaction could not begin.'), true);
      throw error;
    });
    this.#open = { id: transaction, began, abandon: session.beacon('/v1/sql/rollback', { transaction }) };
    this.#lost = false;
    if (this.#signal.aborted) this.#abandon();
    for (const sql of this.connection.takePragmas()) {
      await session.db.call('POST', '/v1/sql/exec', { body: { sql, transaction } }).catch(error => {
        this.#abandon();
        throw error;
      });
    }
    this.#showOpen();
  }

  /** If a transaction is open, shows a notice about it until it times out. */
  #showOpen() {
    if (!this.#open) return;
    const deadline = Math.min(Date.now() + TIMEOUT, this.#open.began + LIFETIME);
    this.#timer = setTimeout(() => this.#abandon(), deadline - Date.now());
    const button = (/** @type {string} */ label, /** @type {'commit' | 'rollback'} */ verb) => (
      h('button', { onclick: () => this.#enqueue(() => this.#control({ verb, sql: '' })).catch(report) }, label)
    );
    this.#show('open', h('p', {}, h('strong', {}, t('A transaction is open.')), ' ',
      t('It is rolled back if you leave this view, or at {time} if nothing is run.', { time: time(deadline) })),
    button(t('Roll back'), 'rollback'), button(t('Commit'), 'commit'));
  }

  /** Rolls back without waiting, and marks the transaction as lost. */
  #abandon(message = t('The transaction has ended, and nothing of it was written.')) {
    this.#open?.abandon();
    if (this.#open) this.#end(message, true);
  }

  /** @param {string} message */
  #end(message, lost = false) {
    clearTimeout(this.#timer);
    this.#open = undefined;
    this.#lost = lost;
    this.#show(lost ? 'lost' : '', h('p', {}, h('strong', {}, message)),
      h('button', { onclick: () => this.#close() }, t('Close')));
  }

  #close() {
    this.#lost = false;
    this.element.hidden = true;
  }

  /** @type {(state: string, ...children: import('./dom.js').Child[]) => void} */
  #show(state, ...children) {
    this.element.className = `transaction ${state}`;
    this.element.hidden = false;
    show(this.element, ...children);
  }
}
