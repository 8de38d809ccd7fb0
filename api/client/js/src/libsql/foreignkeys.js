// PRAGMA foreign_keys, which the nodes forget at each commit. Decision 62 gives the reasons for the rules.

import { isRefused } from './error.js';

/** @typedef {import('./statement.js').Prepared} Prepared */

/** The setting of a client, and the progress of its rebuild of a table. */
export class ForeignKeys {
  #on = true;
  /** Whether a table has been created since foreign keys were turned off. */
  #created = false;
  /** Whether the latest attempt to fill a table has failed. */
  #copyFailed = false;

  get on() { return this.#on; }

  set on(on) {
    this.#on = on;
    if (on) this.#created = this.#copyFailed = false;
  }

  /** Calls `work` with a copy, which other calls can neither see nor change. Afterwards, the copy replaces this state,
   *  unless another call has switched the setting and `work` has not.
   *  @type {(work: (keys: ForeignKeys) => Promise<void>) => Promise<void>} */
  async isolate(work) {
    const copy = new ForeignKeys(), wasOn = this.#on;
    copy.#assign(this);
    try {
      await work(copy);
    } finally {
      if (this.#on === wasOn || copy.#on !== wasOn) this.#assign(copy);
    }
  }

  /** @param {ForeignKeys} other */
  #assign(other) {
    this.#on = other.#on;
    this.#created = other.#created;
    this.#copyFailed = other.#copyFailed;
  }

  /** Records the outcome of writes that were sent outside a transaction, with foreign keys off.
   *  @type {(writes: Prepared[], succeeded: boolean) => void} */
  note(writes, succeeded) {
    for (const { words: [verb, object] } of writes) {
      if (verb === 'CREATE' && object === 'TABLE') this.#created ||= succeeded;
      if (verb === 'INSERT' || verb === 'REPLACE') this.#copyFailed = !succeeded;
    }
  }

  /** Returns whether refused writes must be repeated without the check of foreign keys. In a rebuild, the children lack
   *  their parent from its drop until the copy has its name and its unique indexes.
   *  @type {(writes: Prepared[], error: unknown) => boolean} */
  excuses(writes, error) {
    const failsCheck = isRefused(error)
      && (error.sqlite_code === 'SQLITE_CONSTRAINT_FOREIGNKEY' || error.message.startsWith('foreign key mismatch'));
    const changesSchema = writes.every(({ words: [verb] }) => ['CREATE', 'ALTER', 'DROP'].includes(verb));
    return failsCheck && changesSchema && this.#created && !this.#copyFailed;
  }
}
