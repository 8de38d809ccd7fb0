// Tells a program when its client loses and regains the cluster.

import { unlessExiting } from './wait.js';

/** The pause between two searches for a lost cluster, in ms. */
const SEARCH_INTERVAL = 2_000;

/** Reports the changes of a client's contact with its cluster. A client is assumed to have contact at first. */
export class Contact {
  #listener;
  #search;
  #connected = true;
  /** Whether no node has been in contact since the last call of `doubt`. */
  #doubted = false;
  #searching = false;

  /**
   * @param {(connected: boolean) => unknown} listener
   * @param {() => Promise<unknown>} search pings all nodes, which leads to `confirm` if any node is in contact
   */
  constructor(listener, search) {
    this.#listener = listener;
    this.#search = search;
  }

  /** Records that a node has responded and is not stale. */
  confirm() {
    this.#doubted = false;
    this.#report(true);
  }

  /** Records that every node seems to be silent or stale. The cluster counts as lost if a search fails too. The search
   *  is repeated until it succeeds, because a program may make no calls while it has no contact. */
  async doubt() {
    this.#doubted = true;
    if (this.#searching) return;
    this.#searching = true;
    await unlessExiting();
    while (this.#doubted) {
      await this.#search();
      if (!this.#doubted) break;
      this.#report(false);
      await unlessExiting(SEARCH_INTERVAL);
    }
    this.#searching = false;
  }

  /** @param {boolean} connected */
  #report(connected) {
    if (connected === this.#connected) return;
    this.#connected = connected;
    queueMicrotask(() => this.#listener(connected)); // An error of the listener must not fail a request.
  }
}
