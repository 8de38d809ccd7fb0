// PRAGMA foreign_keys, which the nodes forget at each commit. Decision 62 gives the reasons for the rules.

import { Rebuilds } from './rebuild.js';

/** The setting of a client, and the progress of its rebuilds of tables. */
export class ForeignKeys {
  rebuilds = new Rebuilds();
  /** Whether PRAGMA defer_foreign_keys waits for the next transaction. A write outside a transaction ends it. */
  deferred = false;
  #on = true;
  /** Numbers the switches and the calls of `isolate` in the order in which they begin. */
  #clock = 0;
  /** The number of the call that has made the current setting. */
  #switchedAt = 0;

  get on() { return this.#on; }

  set on(on) {
    this.#on = on;
    this.#switchedAt = ++this.#clock;
  }

  /** Calls `work` with a copy of the setting, which other calls can neither see nor change. Afterwards, a switch by
   *  `work` is taken over, unless a call that began later has switched the setting.
   *  @type {(work: (keys: ForeignKeys) => Promise<void>) => Promise<void>} */
  async isolate(work) {
    const copy = new ForeignKeys(), began = ++this.#clock;
    copy.#on = this.#on;
    copy.rebuilds = this.rebuilds;
    try {
      await work(copy);
    } finally {
      if (copy.#switchedAt > 0 && this.#switchedAt < began) {
        this.#on = copy.#on;
        this.#switchedAt = began;
      }
    }
  }
}
