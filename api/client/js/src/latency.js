// The latency of a node is the shortest of its recent pings. A ping waits neither for data nor for other nodes, and
// the minimum leaves out the time for connecting and most of that in queues. The clients for Go and Python follow the
// same rules.

export const PINGS_PER_ROUND = 3;
const PINGS_KEPT = 12;
/** The pause between the rounds of a node. */
const PING_INTERVAL = 5_000;
/** Replaces PING_INTERVAL until PINGS_KEPT pings are known. */
const PING_WARMUP = 250;
/** A node is near if its latency is at most one and a half times the lowest median, plus this margin. The medians
 *  rise when the client or all nodes are busy, so that one lucky ping excludes no other node. */
const NEAR_MARGIN = 5;

/** The measurements of a node, in ms. */
export class Distance {
  /** @type {number[]} */ #pings = [];
  /** It is infinite if none of the pings was answered. */
  latency = Infinity;
  /** The median of the answered pings. */
  median = Infinity;
  /** When the next round is due, by `performance.now`. */
  pingAt = 0;
  /** The duration of the last successful probe. */
  probeTook = 0;

  /** Records the duration of a ping, which is infinite if it has failed.
   *  @param {number} took */
  notePing(took) {
    this.#pings = [...this.#pings, took].slice(-PINGS_KEPT);
    const answered = this.#pings.filter(Number.isFinite).sort((a, b) => a - b);
    this.latency = answered[0] ?? Infinity;
    this.median = answered[Math.floor(answered.length / 2)] ?? Infinity;
  }

  /** Schedules the next round. */
  endRound(pause = this.#pings.length < PINGS_KEPT ? PING_WARMUP : PING_INTERVAL) {
    this.pingAt = performance.now() + pause;
  }

  /**
   * Returns how much of a probe the network may account for: three round trips to connect and to ask, and those in
   * which the node consults its peers. The last probe shows the latter. It may also have waited for an election, so it
   * counts only as far as the most distant node explains it.
   * @param {Distance[]} all
   */
  travelTime(all) {
    const known = (/** @type {Distance} */ { latency }) => (latency < Infinity ? latency : 0);
    return 3 * known(this) + Math.min(2 * this.probeTook, 4 * Math.max(...all.map(known)));
  }
}

/** Returns those of the nodes that are measured and near.
 *  @type {<N extends {distance: Distance}>(nodes: N[]) => N[]} */
export function nearest(nodes) {
  const limit = 1.5 * Math.min(...nodes.map(node => node.distance.median)) + NEAR_MARGIN;
  return limit < Infinity ? nodes.filter(node => node.distance.latency <= limit) : [];
}
