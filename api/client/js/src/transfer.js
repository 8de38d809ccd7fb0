// The progress of an upload or a download.

import { KissVDBError } from './error.js';

/** @typedef {import('./nodes.js').Node} Node */
/** @typedef {import('./nodes.js').Nodes} Nodes */

/** How long a transfer counts as moving after its last bytes, in ms. It allows for the buffers of a socket, which take
 *  the bytes of an upload in bursts. */
const TRANSFER_GRACE = 5_000;
/** How often the time for a probe beside an upload may double. */
const MAX_PROBE_DOUBLINGS = 4;

/**
 * Records the progress of the attempts of one call. A file can fill a slow link, so that the probes of its node time
 * out, and can take longer than the retry period.
 */
export class Transfer {
  #uploads;
  #failures = 0;
  /** When the current attempt has last sent or received a part of a body, or 0. */
  #movedAt = 0;
  /** When the node of the current attempt has last passed the probe of `#isReady`, or 0. */
  #readyAt = 0;
  /** @type {Promise<boolean> | undefined} */ #probe;

  /** @param {boolean} uploads */
  constructor(uploads) { this.#uploads = uploads; }

  noteProgress() { this.#movedAt = Date.now(); }

  /** Whether the current attempt has recently sent or received bytes. */
  get moving() { return Date.now() - this.#movedAt < TRANSFER_GRACE; }

  /** Returns whether the current attempt may be making progress. fetch does not report the progress of an upload, so
   *  such an upload goes on for as long as its node passes a probe, even a slow one.
   *  @type {(nodes: Nodes, node: Node) => Promise<boolean>} */
  async mayBeMoving(nodes, node) {
    if (this.#movedAt || !this.#uploads) return this.moving;
    this.#probe ??= this.#isReady(nodes, node).finally(() => { this.#probe = undefined; });
    return this.#probe;
  }

  /** Probes a node. The timeout grows with the failures, in case the link has delayed the earlier probes.
   *  @type {(nodes: Nodes, node: Node) => Promise<boolean>} */
  async #isReady(nodes, node) {
    const timeout = TRANSFER_GRACE * 2 ** Math.min(this.#failures, MAX_PROBE_DOUBLINGS);
    const ready = await nodes.healthyWithin(node, timeout);
    if (ready) this.#readyAt = Date.now();
    return ready;
  }

  /** Returns for how long the attempt that has failed with `error` has made progress, in ms.
   *  @type {(sent: number, error: unknown) => number} */
  endAttempt(sent, error) {
    const responded = error instanceof KissVDBError;
    const until = responded ? this.#movedAt : Math.max(this.#movedAt, this.#readyAt);
    if (!responded) this.#failures++;
    this.#movedAt = 0;
    this.#readyAt = 0;
    this.#probe = undefined;
    return Math.max(until - sent, 0);
  }
}
