// The latency of a node is the duration of its fastest recent ping. A ping waits neither for data nor for other nodes,
// and taking the minimum excludes connection setup and most queuing delay. The Go and Python clients follow the same
// rules.

export const PINGS_PER_ROUND = 3;
const PINGS_KEPT = 12;
/** The time between two rounds of pings to a node. */
const PING_INTERVAL = 5_000;
/** Replaces PING_INTERVAL until PINGS_KEPT pings are known. */
const PING_WARMUP = 250;
/**
 * A node counts as near if its latency is at most 1.5 times the lowest median ping time of any node, plus this margin.
 * Medians rise when the client or all nodes are busy, so one unusually fast ping does not make the other nodes look
 * distant.
 */
const NEAR_MARGIN = 5;

/** The latency measurements of a node, in ms. */
export class Distance {
  /** @type {number[]} */ #pings = [];
  /** The duration of the fastest ping, or Infinity if no ping was answered. */
  latency = Infinity;
  /** The median of the answered pings. */
  median = Infinity;
  /** When the next round is due, by `performance.now`. */
  pingAt = 0;
  /** The duration of the last successful probe. */
  probeTook = 0;

  /** Whether a whole round of pings is known. The first ping includes the time to connect. */
  get settled() { return this.#pings.length >= PINGS_PER_ROUND; }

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
   * Estimates the network delay of a readiness probe: three round trips to connect and send the request, plus the time
   * that the node needs to consult its peers. The second part is estimated from the last probe. That probe may also
   * have waited for an election, so the estimate is capped at four round trips to the most distant node.
   * @param {Distance[]} all
   */
  travelTime(all) {
    const known = (/** @type {Distance} */ { latency }) => (latency < Infinity ? latency : 0);
    return 3 * known(this) + Math.min(2 * this.probeTook, 4 * Math.max(...all.map(known)));
  }
}

/** Returns the nodes whose measured latency is low enough to count as near.
 *  @type {<N extends {distance: Distance}>(nodes: N[]) => N[]} */
export function nearest(nodes) {
  const limit = 1.5 * Math.min(...nodes.map(node => node.distance.median)) + NEAR_MARGIN;
  return limit < Infinity ? nodes.filter(node => node.distance.latency <= limit) : [];
}
