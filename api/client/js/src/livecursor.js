// The state that a live query keeps across its connections.

import { IDLE_TIMEOUT } from './body.js';
import { KissVDBError } from './error.js';
import { Literal, stringify } from './json.js';
import { REOPEN } from './subscription.js';

/** @typedef {import('./call.js').Caller} Caller */
/** @template T @typedef {import('./live.js').LiveResults<T>} LiveResults */

/** How far the loop over a live query may fall behind. The node cannot skip the results that wait in the network's
 *  buffers, so the client then opens another connection, which begins with the current result. */
const MAX_LIVE_LAG = 1000;

/** The statuses of the `error` events that refuse the sender. All other such events have the status 400. */
const REFUSAL_STATUSES = new Map([['unauthorized', 401], ['forbidden', 403]]);

/** The Feed of a live query. */
export class LiveCursor {
  #caller;
  #body;
  /** @type {any[]} The latest result of each statement. */
  #results = [];
  /** Estimates how long the next result has been waiting. It grows while the loop's body runs, and shrinks while the
   *  loop waits. */
  #lag = 0;
  /** When the loop last began to run its body or to wait. */
  #since = 0;
  /** The offset of the latest results. */
  at = 0;
  cluster = '';

  /**
   * @param {Caller} caller
   * @param {object} body
   */
  constructor(caller, body) {
    this.#caller = caller;
    this.#body = new Literal(stringify(body)); // Encode the body now, because the caller may change it afterwards.
  }

  call() {
    const { session, requiredOffset } = this.#caller;
    const reached = session.cluster === this.cluster ? this.at : 0; // The offsets of another cluster do not carry over.
    return { reads: true, body: this.#body, minOffset: Math.max(requiredOffset, reached) };
  }

  idleTimeout() { return IDLE_TIMEOUT; }

  /** @param {Headers} headers */
  opened(headers) {
    const cluster = headers.get('Kiss-Cluster') ?? '';
    if (cluster !== this.cluster) this.at = 0;
    this.cluster = cluster;
    this.#lag = 0;
  }

  /** @type {(frame: Record<string, string>, data: any) => LiveResults<any> | undefined} */
  advance({ event }, data) {
    if (event === 'error') throw new KissVDBError(data, { status: REFUSAL_STATUSES.get(data.error) ?? 400 });
    if (!this.cluster) throw new Error('the node has not joined a cluster yet');
    if (event !== 'result') return undefined; // Ignore an unknown event from a newer server.
    const { offset, results } = /** @type {LiveResults<any>} */ (data);
    this.at = offset; // Even a dropped result counts, so that no later connection begins with an earlier one.
    this.#lag = Math.max(0, this.#lag - this.#lap());
    if (this.#lag > MAX_LIVE_LAG) throw REOPEN;
    this.#results = results.map((result, i) => result ?? this.#results[i]);
    return { offset, results: [...this.#results] };
  }

  consumed() { this.#lag += this.#lap(); }

  /** Returns the time since its previous call. */
  #lap() {
    const since = this.#since;
    this.#since = performance.now();
    return this.#since - since;
  }
}
