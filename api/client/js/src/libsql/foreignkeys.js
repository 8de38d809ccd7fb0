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
  /** Numbers the switches and the calls of `isolate` in the order in which they begin. */
  #clock = 0;
  /** The number of the call that has made the current setting. */
  #switchedAt = 0;

  get on() { return this.#on; }

  set on(on) {
    this.#on = on;
    this.#switchedAt = ++this.#clock;
    if (on) this.#created = this.#copyFailed = false;
  }

  /** Calls `work` with a copy, which other calls can neither see nor change. Afterwards, what `work` has changed is
   *  taken over, unless a call that began later has switched the setting.
   *  @type {(work: (keys: ForeignKeys) => Promise<void>) => Promise<void>} */
  async isolate(work) {
    const copy = new ForeignKeys(), began = ++this.#clock, created = this.#created, copyFailed = this.#copyFailed;
    copy.#assign(this);
    try {
      await work(copy);
    } finally {
      const switched = copy.#switchedAt > 0, noted = copy.#created !== created || copy.#copyFailed !== copyFailed;
      if (this.#switchedAt < began && (switched || (noted && copy.#on === this.#on))) {
        this.#assign(copy);
        if (switched) this.#switchedAt = began;
      }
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
