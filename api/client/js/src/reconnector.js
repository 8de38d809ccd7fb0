// When and where a stream connects.

import { MIN_CONTACT_ATTEMPTS } from './call.js';
import { KissVDBError } from './error.js';
import { Route, STALE } from './route.js';
import { isStale } from './standing.js';
import { sleep } from './wait.js';

/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./nodes.js').Node} Node */

/** How often the node of a stream is probed. All times are in ms. */
const STREAM_CHECK_INTERVAL = 5_000;
/** A connection to a stale node that lasts longer than this has not been broken off for staleness. */
const STALE_CONNECTION = 4_000;
/** The first and the longest pause while all nodes are stale, or while the token function fails. */
const MIN_STREAM_PAUSE = 250, MAX_STREAM_PAUSE = 3_000;

/** Opens the connections of one stream, and waits between them. */
export class Reconnector {
  #caller;
  #route;
  #retry;
  /** When the stream stops waiting for the token's limit on open streams, if no node has accepted it. */
  #openBy;
  #accepted = false;
  /** When the current connection was accepted, if its node was stale. */
  #staleSince = -Infinity;
  /** The number of connections in a row that stale nodes have broken off. */
  #breaks = 0;

  /** @param {Caller} caller */
  constructor(caller) {
    this.#caller = caller;
    this.#route = new Route(caller, 'pinned');
    this.#retry = caller.retryPolicy(this.#route);
    this.#openBy = Date.now() + (caller.options.retry_ms ?? 0);
  }

  /** Builds the request for the next connection.
   *  @param {Record<string, any>} query */
  async request(query) {
    const key = await this.#credential();
    return this.#caller.with({ key }).request('GET', '/v1/stream', { query });
  }

  /** Returns the API key or token. Once a node has accepted the stream, the token function is retried without limit,
   *  unless it throws a KissVDBError that is not retryable. */
  async #credential() {
    const { key, signal } = this.#caller.options;
    if (typeof key !== 'function') return key;
    for (let attempts = 1; ; attempts++) {
      try {
        return await key();
      } catch (error) {
        if (error instanceof KissVDBError && !error.retryable) throw error;
        if (!this.#accepted && attempts === MIN_CONTACT_ATTEMPTS) throw error;
      }
      await sleep(streamPause(attempts), signal);
    }
  }

  connect() {
    this.#staleSince = -Infinity;
    return this.#route.connectStream(STREAM_CHECK_INTERVAL);
  }

  /** Records that a node has accepted the stream.
   *  @param {Headers} headers */
  opened(headers) {
    this.#accepted = true;
    this.#route.restart();
    if (isStale(headers)) this.#staleSince = performance.now();
    else this.#breaks = 0;
  }

  /** Records that a connection has moved the stream's position, which resets the backoff after failures. */
  advanced() { this.#retry = this.#caller.retryPolicy(this.#route); }

  /** Waits until the next connection is due, or throws the error that ends the stream.
   *  @type {(node: Node, error: unknown) => Promise<unknown>} */
  async recover(node, error) {
    if (error === STALE) return this.#route.detour(node);
    const code = error instanceof KissVDBError ? error.code : undefined;
    if (code === 'rate_limited' && !this.#accepted && Date.now() > this.#openBy) throw error;
    // A stale node breaks off each connection after it has sent what it has. That is no failure of the node.
    const brokenOff = !code && performance.now() - this.#staleSince < STALE_CONNECTION;
    return brokenOff ? sleep(streamPause(++this.#breaks), this.#caller.options.signal) : this.#retry(node, error);
  }
}

/** Returns the pause after a number of fruitless attempts in a row.
 *  @type {(attempts: number) => number} */
function streamPause(attempts) {
  return Math.min(MIN_STREAM_PAUSE * 2 ** (attempts - 1), MAX_STREAM_PAUSE) * (0.5 + Math.random());
}
