// Discovery, health checks and failover.

import { fetchWhole } from './http.js';
import { Distance, PINGS_PER_ROUND, nearest } from './latency.js';

/** How long a probe may take beyond the expected network delay. */
const PROBE_TIMEOUT = 1_000;
/**
 * The probe timeout for a node whose latency is unknown. It allows time to connect and for the node to consult its
 * peers.
 */
const DISTANT_TIMEOUT = 3_000;
/**
 * The delay before a discovered node is first pinged, so that a ping in flight does not hold up a short program's exit.
 */
const MEASURE_AFTER = 1_000;
/** The number of failures after which a read no longer prefers near nodes, which may all be overloaded. */
const NEAR_ATTEMPTS = 2;
/** How often the membership is refreshed. */
const DISCOVERY_INTERVAL = 30_000;

/**
 * @typedef {object} Node
 * @property {string} url
 * @property {string} [id] the cluster and member id that a discovered node must present before it gets a request
 * @property {Promise<boolean>} [asked] the probe in progress
 * @property {string} [member] the cluster and member id that it has last presented
 * @property {boolean} [up] whether it may get reads; it is unset until a discovered node is probed
 * @property {Distance} distance
 */

/** @typedef {{node: Node, signal: AbortSignal, close: () => void}} Connection */

/**
 * The known nodes of the cluster. Reads rotate among the nodes with the lowest latency. All other requests go to the
 * node `current`, until it fails or turns out to be distant.
 */
export class Nodes {
  /** @type {Node[]} */ #configured;
  /** @type {Node[]} */ #discovered = [];
  /** @type {Promise<boolean> | undefined} */ #failover;
  /** @type {Node[]} */ #near = [];
  #turn = 0;
  #refreshAt = 0;
  /** How far the nodes' clock is ahead of the local one, in ms. */
  skew = 0;
  /** Whether any endpoint has ever responded. */
  reached = false;

  /** @param {string[]} endpoints */
  constructor(endpoints) {
    this.#configured = endpoints.map(url => {
      if (/^https?:\/\/[^/?#]+[^?#]*$/.test(url)) return { url: trimmed(url), up: true, distance: new Distance() };
      throw new TypeError(`endpoint ${url} is not a URL such as http://10.0.0.1:9917`);
    });
    if (!endpoints.length) throw new TypeError('there are no endpoints');
    this.current = this.#configured[Math.floor(Math.random() * endpoints.length)];
  }

  get #all() { return [...this.#configured, ...this.#discovered]; }

  /** Returns the node for the next attempt of a read, given its number of failures so far. */
  forRead(failures = 0) {
    const anywhere = failures >= NEAR_ATTEMPTS;
    // A web page keeps using its own origin, because any other origin costs a CORS preflight for each URL.
    if (!anywhere && this.current.url === globalThis.location?.origin) return this.current;
    const choice = anywhere ? this.#all.filter(node => node.up) : this.#near;
    return choice.length ? choice[this.#turn++ % choice.length] : this.current;
  }

  /** Determines the near nodes, with one URL for each member, and replaces the current node if it is distant. */
  #rank() {
    const near = nearest(this.#all.filter(node => node.up));
    this.#near = near.filter(node => node === near.find(other => other.member === node.member));
    if (near.length && !near.includes(this.current) && this.current.distance.latency < Infinity) {
      this.current = near[Math.floor(Math.random() * near.length)];
    }
  }

  /** Starts the rounds of pings that are due, in the background. If there is only one node, it is not measured. */
  #measure() {
    const all = this.#all, now = performance.now();
    if (all.length > 1) for (const node of all) if (node.distance.pingAt <= now) this.#ping(node);
  }

  /** @param {Node} node */
  async #ping(node) {
    const { distance } = node;
    distance.pingAt = Infinity;
    await unlessExiting();
    if (!node.up) await this.#healthy(node, DISTANT_TIMEOUT);
    for (let i = 0; i < PINGS_PER_ROUND; i++) {
      await unlessExiting();
      const start = performance.now(), answered = node.up && await this.#probe(node, '/v1/health', DISTANT_TIMEOUT);
      distance.notePing(answered && node.member ? performance.now() - start : Infinity);
      this.#rank();
    }
    // A URL that has never responded may belong to another network, so ping it less often.
    distance.endRound(node.member ? undefined : DISCOVERY_INTERVAL);
  }

  /**
   * Starts to watch a request to `node`, by probing the node every `interval` ms. The returned signal aborts when the
   * signal `caller` does, or when the node is unhealthy and either another node is healthy or the deadline has passed.
   * @type {(interval: number, deadline: number, caller?: AbortSignal, node?: Node) => Connection}
   */
  connect(interval, deadline, caller, node = this.current) {
    this.#measure();
    const controller = new AbortController();
    const stop = () => controller.abort();
    const timer = setInterval(async () => {
      if (await this.#healthy(node)) return;
      const { current } = this;
      if ((current !== node && await this.#healthy(current)) || await this.failOver(current) || Date.now() > deadline) {
        controller.abort(new Error('the node does not work any more'));
      }
    }, interval);
    caller?.addEventListener('abort', stop);
    if (caller?.aborted) stop();
    const close = () => {
      clearInterval(timer);
      caller?.removeEventListener('abort', stop);
    };
    return { node, signal: controller.signal, close };
  }

  /** Returns whether all endpoints have failed and none has ever responded. In that case they are more likely
   *  misconfigured than down.
   *  @type {(failed: Set<Node>) => boolean} */
  unreachable(failed) { return !this.reached && failed.size === this.#configured.length; }

  /** Avoids a node after a failure, and returns whether another one is healthy.
   *  @type {(failed: Node) => Promise<boolean>} */
  async failOver(failed) {
    failed.up = false;
    this.#near = this.#near.filter(node => node !== failed);
    if (this.current !== failed) return true;
    this.#failover ??= this.#replace(failed).finally(() => { this.#failover = undefined; });
    return this.#failover;
  }

  /** @param {Node} failed */
  async #replace(failed) {
    const all = this.#all, others = all.filter(node => node !== failed);
    try {
      const probes = others.map(async node => (
        await this.#healthy(node, node.distance.probeTook ? undefined : DISTANT_TIMEOUT) ? node : Promise.reject(node)
      ));
      this.current = await Promise.any(probes);
      return true;
    } catch { // No node is ready, but a live node can still serve local reads.
      this.current = await this.#firstLive(rotate(all, failed)) ?? rotate(this.#configured, failed)[0];
      return false;
    }
  }

  /** Returns the first of the nodes that passes its liveness check.
   *  @type {(nodes: Node[]) => Promise<Node | undefined>} */
  async #firstLive(nodes) {
    const probes = nodes.map(node => this.#probe(node, '/livez'));
    for (const [i, probe] of probes.entries()) if (await probe) return nodes[i];
  }

  /** Returns whether a node is ready. Concurrent callers share one probe.
   *  @type {(node: Node, timeout?: number) => Promise<boolean>} */
  #healthy(node, timeout = this.#probeTimeout(node)) {
    const start = performance.now();
    node.asked ??= this.#probe(node, '/readyz', timeout).then(ready => {
      if (ready) node.distance.probeTook = performance.now() - start;
      else this.#near = this.#near.filter(other => other !== node);
      node.asked = undefined;
      node.up = ready;
      return ready;
    });
    return node.asked;
  }

  /** Returns how long a probe of a node may take.
   *  @param {Node} node */
  #probeTimeout({ distance }) {
    return PROBE_TIMEOUT + Math.ceil(distance.travelTime(this.#all.map(other => other.distance)));
  }

  /** Returns whether a node passes a check.
   *  @type {(node: Node, check: string, timeout?: number) => Promise<boolean>} */
  async #probe(node, check, timeout = this.#probeTimeout(node)) {
    const signal = /** @type {any} */ (AbortSignal).timeout(timeout);
    try {
      // No credential is sent, because a discovered URL may lead to some other server.
      const response = await fetchWhole(node.url + check, { method: 'GET', headers: new Headers(), signal });
      this.reached = true;
      await response.text();
      const found = `${response.headers.get('Kiss-Cluster')}/${response.headers.get('Kiss-Node')}`;
      if (found !== (node.id ?? found)) return false;
      if (response.headers.get('Kiss-Node') !== null) node.member = found;
      return response.ok;
    } catch {
      return false;
    }
  }

  /** Returns whether the membership is due for a refresh, and if so schedules the next one. */
  refreshDue() {
    if (Date.now() < this.#refreshAt) return false;
    this.#refreshAt = Date.now() + DISCOVERY_INTERVAL;
    return true;
  }

  /** Records the members' URLs. If all configured endpoints are encrypted, plaintext URLs are ignored.
   *  @param {{cluster: string, members: {id: string, url: string, urls?: string[]}[]}} view */
  update({ cluster, members }) {
    const scheme = this.#configured.every(({ url }) => url.startsWith('https:')) ? 'https:' : 'http';
    this.#discovered = members.flatMap(({ id, url, urls = [url] }) => (
      urls.map(url => this.#discover(trimmed(url), `${cluster}/${id}`))
    )).filter(({ url }) => url.startsWith(scheme) && !this.#configured.some(node => node.url === url));
    this.#rank();
  }

  /** Returns the Node for a member's URL. An already known Node is reused, so that it keeps its measurements.
   *  @type {(url: string, id: string) => Node} */
  #discover(url, id) {
    const distance = new Distance();
    distance.endRound(MEASURE_AFTER);
    return this.#discovered.find(node => node.url === url && node.id === id) ?? { url, id, distance };
  }
}

/** Resolves soon, but does not keep a program alive that has nothing else to do. */
function unlessExiting() {
  return new Promise(resolve => { /** @type {any} */ (setTimeout(resolve)).unref?.(); });
}

/** Returns `nodes` rotated so that the node after `last` comes first.
 *  @type {(nodes: Node[], last: Node) => Node[]} */
function rotate(nodes, last) {
  const next = nodes.findIndex(node => node.url === last.url) + 1;
  return [...nodes.slice(next), ...nodes.slice(0, next)];
}

/** Returns a URL without trailing slashes. */
const trimmed = (/** @type {string} */ url) => url.replace(/\/+$/, '');
