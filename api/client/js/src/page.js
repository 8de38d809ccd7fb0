// The life of a web page. A browser keeps a page that the user has left in its back/forward cache, and leaves the page's
// connections open. They would count toward the browser's limit on connections and the token's limit on streams.

import { abortable } from './wait.js';

/** @typedef {import('./route.js').Connection} Connection */

/** The reason with which a connection is aborted when the user leaves the page. */
export const PAGE_LEFT = new Error('the user has left the page');

/** Closes the connections of streams on `pagehide`, and holds new connections back until `pageshow`. Outside a web
 *  page, it does nothing. */
class Page {
  /** @type {Set<Connection>} */ #connections = new Set();
  /** @type {Promise<void> | undefined} Exists while the user is away, and resolves when the user returns. */
  #returned;
  #resume = () => {};

  constructor() {
    globalThis.addEventListener?.('pagehide', () => {
      this.#returned ??= new Promise(resolve => { this.#resume = resolve; });
      for (const connection of this.#connections) connection.abort(PAGE_LEFT);
    });
    globalThis.addEventListener?.('pageshow', () => {
      this.#returned = undefined;
      this.#resume();
    });
  }

  /** Waits while the user is away, or rejects when the signal aborts.
   *  @param {AbortSignal} [signal] */
  async shown(signal) { if (this.#returned) await abortable(this.#returned, signal); }

  /** Aborts a connection if the user leaves before the returned connection is closed.
   *  @type {(connection: Connection) => Connection} */
  attach(connection) {
    if (this.#returned) connection.abort(PAGE_LEFT);
    this.#connections.add(connection);
    const close = () => {
      this.#connections.delete(connection);
      connection.close();
    };
    return { ...connection, close };
  }
}

export const thisPage = new Page();
