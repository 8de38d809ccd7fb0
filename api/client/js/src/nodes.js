// Discovery, health checks and failover.

import { RetryBudget } from './budget.js';
import { Contact } from './contact.js';
import { fetchWhole } from './http.js';
import { Distance, PINGS_PER_ROUND, nearest } from './latency.js';
import { Shared } from './shared.js';
import { Standing } from './standing.js';
import { aborted, unlessExiting, until } from './wait.js';

/** @typedef {import('./http.js').Answer} Answer */

/** How long a probe may take beyond the expected network delay. */
const PROBE_TIMEOUT = 1_000;
/**
 * The probe timeout for a node whose latency is unknown. It allows time to connect and for the node to consult its
 * peers.
 */
const DISTANT_TIMEOUT = 3_000;
/** How long a successful probe is reused. */
const PROBE_TTL = 250;
/**
 * The delay before a discovered node is first pinged, so that a ping in flight does not hold up a short program's exit.
 */
const MEASURE_AFTER = 1_000;
/** The number of failures after which a read no longer prefers near nodes, which may all be overloaded. */
const NEAR_ATTEMPTS = 2;
/** How often the membership is refreshed. */
const DISCOVERY_INTERVAL = 30_000;
/** How soon a failed refresh is repeated. */
const DISCOVERY_RETRY = 5_000;

/**
 * @typedef {object} Node
 * @property {string} url
 * @property {string} [id] the cluster and member id that a discovered node must present before it gets a request
 * @property {Shared<Promise<boolean>>} asked the readiness probe in progress
 * @property {number} [readyAt] when a readiness probe has last succeeded
 * @property {Shared<Promise<boolean>>} pinged the ping in progress
 * @property {string} [member] the cluster and member id that it has last presented
 * @property {boolean} [up] whether it is ready; it is unset until a discovered node is probed
 * @property {Distance} distance
 * @property {Standing} standing
 */

/**
 * @typedef {object} Roster the members according to one node
 * @property {string} cluster
 * @property {{id: string, url?: string, urls?: string[]}[]} members
 * @property {boolean} [stale] the node was stale, and so may not know all members
 */

/**
 * The known nodes of the cluster. Reads rotate among the usable nodes with the lowest latency. All other requests go to
 * the node `current`, until it fails or turns out to be stale or distant.
 *
 * A client with a single endpoint sends all requests there while that node is usable and near. Clients with the same
 * endpoint then see each other's writes.
 */
export class Nodes {
  /** @type {Node[]} */ #configured;
  /** @type {Node | undefined} The endpoint, if there is only one. */
  #home;
  /** @type {Node[]} */ #discovered = [];
  /** @type {Shared<Promise<unknown>>} Has a value during the first refresh of the membership. */
  #discovering = new Shared();
  /** @type {Shared<Promise<boolean>>} */ #failover = new Shared();
  /** @type {Node[]} */ #near = [];
  /** @type {Contact | undefined} */ #contact;
  #turn = 0;
  #refreshAt = 0;
  /** How far the nodes' clock is ahead of the local one, in ms. */
  skew = 0;
  /** Whether any endpoint has ever responded. */
  reached = false;
  /** Whether a node has refused to report the membership without a credential. */
  hidesMembers = false;
  budget = new RetryBudget();

  /**
   * @param {string[]} endpoints
   * @param {(connected: boolean) => unknown} [onConnection] is called when the cluster is lost or regained
   */
  constructor(endpoints, onConnection) {
    this.#configured = endpoints.map(url => {
      if (/^https?:\/\/[^/?#]+[^?#]*$/.test(url)) return { ...newNode(trimmed(url)), up: true };
      throw new TypeError(`endpoint ${url} is not a URL such as http://10.0.0.1:9917`);
    });
    if (!endpoints.length) throw new TypeError('there are no endpoints');
    this.current = this.#configured[Math.floor(Math.random() * endpoints.length)];
    if (endpoints.length === 1) this.#home = this.current;
    if (onConnection) this.#contact = new Contact(onConnection, () => this.#pingAll());
  }

  get #all() { return [...this.#configured, ...this.#discovered]; }

  /** The URLs of all known nodes. */
  get urls() { return this.#all.map(node => node.url); }

  /** The number of nodes that are ready, respond and are not stale, as far as is known. */
  get usable() { return this.#all.filter(isUsable).length; }

  /** Returns the node for the next attempt of a read, given its number of failures so far. If there is a choice, it
   *  passes over the nodes that were overloaded for this read.
   *  @type {(failures: number, overloaded: Node[]) => Node} */
  forRead(failures, overloaded) {
    const anywhere = failures >= NEAR_ATTEMPTS;
    // A web page keeps using its own origin, because any other origin costs a CORS preflight for each URL.
    const stays = this.current === this.#home || this.current.url === globalThis.location?.origin;
    if (stays && !anywhere && !overloaded.includes(this.current)) return this.current;
    const usable = anywhere ? this.#all.filter(isUsable) : this.#near;
    const untried = overloaded.length ? usable.filter(node => !overloaded.includes(node)) : usable;
    const choice = untried.length ? untried : usable;
    return choice.length ? choice[this.#turn++ % choice.length] : this.current;
  }

  /** Returns the node to ask about its own status. A single endpoint is still asked while it is stale, because whoever
   *  has named that node wants to see what is wrong with it. */
  forStatus() {
    const home = this.#home;
    return home?.standing.stale && !home.standing.silent ? home : this.current;
  }

  /** Returns the healthy nodes, apart from the current one and those in `failed`. It waits for the first discovery.
   *  @type {(failed: Node[]) => Promise<Node[]>} */
  async healthyOthers(failed) {
    await this.#discovering.value;
    const others = this.#all.filter(node => node !== this.current && isCandidate(node, failed));
    const healthy = await Promise.all(others.map(node => this.healthy(node)));
    return others.filter((_, i) => healthy[i]);
  }

  /** Returns whether a node apart from the given ones is configured or has ever responded.
   *  @param {Set<Node>} nodes */
  hasOtherThan(nodes) { return this.#all.some(node => !nodes.has(node) && (node.member || this.#configured.includes(node))); }

  /** Probes the nodes apart from the given ones in the background, so that a silent node is noticed when it returns.
   *  @param {Set<Node>} nodes */
  probeOtherThan(nodes) { for (const node of this.#all) if (!nodes.has(node)) this.ready(node); }

  /** Determines the near nodes, with one URL for each member, and replaces the current node if it is not near. */
  #rank() {
    const near = nearest(this.#all.filter(isUsable)), { current } = this;
    this.#near = near.filter(node => node === near.find(other => other.member === node.member));
    const measured = current.distance.latency < Infinity && (current !== this.#home || current.distance.settled);
    if (this.#home && near.includes(this.#home)) {
      this.current = this.#home;
    } else if (near.length && !near.includes(current) && (measured || current.standing.stale)) {
      this.current = near[Math.floor(Math.random() * near.length)];
    }
  }

  /** Records that a node has responded to any request.
   *  @type {(node: Node, headers: Pick<Headers, 'get'>) => void} */
  noteResponse({ standing }, headers) {
    const { unfit } = standing;
    standing.noteResponse(headers);
    if (unfit || standing.unfit) this.#rank();
    if (standing.unfit) this.#checkContact();
    else this.#contact?.confirm();
  }

  /** Puts the contact with the cluster in doubt if every node is silent or stale. */
  #checkContact() { if (this.#all.every(node => node.standing.unfit)) this.#contact?.doubt(); }

  async #pingAll() {
    await this.#discovering.value;
    await Promise.all(this.#all.map(node => this.#probe(node, '/v1/health', DISTANT_TIMEOUT)));
  }

  /** Starts the rounds of pings that are due, in the background. If there is only one node, it is not measured. */
  measure() {
    const all = this.#all, now = performance.now();
    if (all.length > 1) for (const node of all) if (node.distance.pingAt <= now) this.#pingRound(node);
  }

  /** @param {Node} node */
  async #pingRound(node) {
    const { distance } = node;
    distance.pingAt = Infinity;
    await unlessExiting();
    // The ping tells an unready node, which may still be better than a stale one, from a node that is down.
    if (!node.up) await Promise.all([this.ready(node, DISTANT_TIMEOUT), this.ping(node, DISTANT_TIMEOUT)]);
    for (let i = 0; i < PINGS_PER_ROUND; i++) {
      await unlessExiting();
      const start = performance.now(), answered = node.up && await this.#probe(node, '/v1/health', DISTANT_TIMEOUT);
      distance.notePing(answered && node.member ? performance.now() - start : Infinity);
      this.#rank();
    }
    // A URL that has never responded may belong to another network, so ping it less often.
    distance.endRound(node.member ? undefined : DISCOVERY_INTERVAL);
  }

  /** Returns whether there may be a node that is not stale, apart from those in `failed`.
   *  @param {Node[]} failed */
  mayHaveFresh(failed) {
    return this.#discovering.value !== undefined || this.#all.some(node => isCandidate(node, failed));
  }

  /** Looks for a node to use in place of one that has turned out to be stale. It returns as soon as one responds. If
   *  none does, `mayHaveFresh` is false afterwards, and requests go to the stale node.
   *  @type {(stale: Node, failed: Node[]) => Promise<void>} */
  async leaveStale(stale, failed) {
    await this.#discovering.value;
    if (!stale.standing.stale) return; // The node has caught up, or a proxy has other nodes behind it.
    const search = async (/** @type {Node} */ node) => (await this.#provesFresh(node) ? node : Promise.reject(node));
    // The stale node is asked too, because a second response may reveal that it is a proxy.
    const candidates = this.#all.filter(node => node === stale || isCandidate(node, failed));
    const found = await Promise.any(candidates.map(search)).catch(() => stale);
    this.#rank();
    if (this.current.standing.unfit || failed.includes(this.current)) this.current = found;
  }

  /** Pings a node, and returns whether it responds and is not stale. A proxy gets a round of pings.
   *  @param {Node} node */
  async #provesFresh(node) {
    const timeout = node.standing.silent ? undefined : DISTANT_TIMEOUT;
    for (let i = 0; i < PINGS_PER_ROUND && await this.ping(node, timeout); i++) {
      if (!node.standing.stale) return true;
      if (!node.standing.isProxy) break;
    }
    return false;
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
    return this.#failover.get(() => this.#replace(failed).finally(this.#failover.forget));
  }

  /** @param {Node} failed */
  async #replace(failed) {
    const all = this.#all, others = all.filter(node => node !== failed);
    try {
      const probes = others.map(async node => (
        await this.healthy(node, node.distance.probeTook ? undefined : DISTANT_TIMEOUT) ? node : Promise.reject(node)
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

  /** Returns whether a node does not respond although the current node does.
   *  @type {(node: Node) => Promise<boolean>} */
  async silentUnlikeCurrent(node) {
    const { current } = this;
    if (current === node) return false;
    await Promise.all([node.standing.silent || this.ping(node), this.ping(current)]);
    return node.standing.silent && !current.standing.silent;
  }

  /** Returns whether a node is ready and not stale.
   *  @type {(node: Node, timeout?: number) => Promise<boolean>} */
  async healthy(node, timeout = this.#probeTimeout(node)) { return await this.ready(node, timeout) && !node.standing.stale; }

  /** Like `healthy`, but shares no probe, because another probe may have a shorter timeout.
   *  @type {(node: Node, timeout: number) => Promise<boolean>} */
  async healthyWithin(node, timeout) { return await this.#probe(node, '/readyz', timeout) && !node.standing.stale; }

  /** Returns whether a node responds. Concurrent callers share one ping.
   *  @type {(node: Node, timeout?: number) => Promise<boolean>} */
  ping(node, timeout = this.#probeTimeout(node)) {
    return node.pinged.get(() => this.#probe(node, '/v1/health', timeout).finally(node.pinged.forget));
  }

  /** Returns whether a node is ready. Concurrent callers share one probe, and a recent success is reused.
   *  @type {(node: Node, timeout?: number) => Promise<boolean>} */
  ready(node, timeout = this.#probeTimeout(node)) {
    const start = performance.now();
    if (node.up && start - (node.readyAt ?? -Infinity) < PROBE_TTL) return Promise.resolve(true);
    return node.asked.get(() => this.#probe(node, '/readyz', timeout).then(ready => {
      if (ready) node.distance.probeTook = performance.now() - start;
      else this.#near = this.#near.filter(other => other !== node);
      node.readyAt = ready ? performance.now() : undefined;
      node.asked.forget();
      node.up = ready;
      return ready;
    }));
  }

  /** Returns how long a probe of a node may take.
   *  @param {Node} node */
  #probeTimeout({ distance }) {
    return PROBE_TIMEOUT + Math.ceil(distance.travelTime(this.#all.map(other => other.distance)));
  }

  /** Returns whether a node passes a check.
   *  @type {(node: Node, check: string, timeout?: number) => Promise<boolean>} */
  async #probe(node, check, timeout = this.#probeTimeout(node)) {
    const response = await this.#ask(node, check, timeout).catch(() => undefined);
    const fromNode = response !== undefined && response.headers.get('Kiss-Node') !== null;
    if (fromNode) {
      this.noteResponse(node, response.headers);
    } else if (check !== '/readyz') { // A node without a leader is slow to answer /readyz.
      node.standing.noteSilence();
      this.#checkContact();
    }
    return response?.ok ?? false;
  }

  /** Requests a check, and returns the response unless it comes from another server than the expected one.
   *  @type {(node: Node, check: string, timeout: number) => Promise<Answer | undefined>} */
  async #ask(node, check, timeout) {
    const signal = /** @type {any} */ (AbortSignal).timeout(timeout);
    // No credential is sent, because a discovered URL may lead to some other server.
    const response = await fetchWhole(node.url + check, { method: 'GET', headers: new Headers(), signal });
    this.reached = true;
    await response.text();
    const found = `${response.headers.get('Kiss-Cluster')}/${response.headers.get('Kiss-Node')}`;
    if (found !== (node.id ?? found)) return undefined;
    if (response.headers.get('Kiss-Node') !== null) node.member = found;
    return response;
  }

  /** Refreshes the membership in the background, if that is due.
   *  @param {() => Promise<Roster>} fetchRoster */
  refresh(fetchRoster) {
    if (Date.now() < this.#refreshAt) return;
    const first = this.#refreshAt === 0;
    this.#refreshAt = Date.now() + DISCOVERY_INTERVAL;
    const refreshed = fetchRoster().then(roster => this.#update(roster)).catch(error => {
      if (error?.code !== 'forbidden') this.#refreshAt = Date.now() + DISCOVERY_RETRY;
    });
    if (!first) return;
    const wait = until(performance.now() + DISTANT_TIMEOUT);
    refreshed.then(() => wait.abort());
    this.#discovering.get(() => aborted(wait.signal).then(this.#discovering.forget));
  }

  /** Records the members' URLs. If all configured endpoints are encrypted, plaintext URLs are ignored. A node is
   *  forgotten only if the roster shows that its member has left or has other URLs.
   *  @param {Roster} roster */
  #update({ cluster, members, stale }) {
    if (!members.length) return; // The node has not joined a cluster.
    const scheme = this.#configured.every(({ url }) => url.startsWith('https:')) ? 'https:' : 'http';
    const listed = members.flatMap(({ id, url = '', urls = [url] }) => {
      const named = urls.filter(Boolean).map(url => this.#discover(trimmed(url), `${cluster}/${id}`));
      return named.length ? named : this.#discovered.filter(node => node.id === `${cluster}/${id}`);
    });
    const kept = stale ? this.#discovered.filter(node => !listed.includes(node)) : [];
    this.#discovered = [...listed, ...kept]
      .filter(({ url }) => url.startsWith(scheme) && !this.#configured.some(node => node.url === url));
    this.#rank();
  }

  /** Returns the Node for a member's URL. An already known Node is reused, so that it keeps its measurements.
   *  @type {(url: string, id: string) => Node} */
  #discover(url, id) {
    const node = { ...newNode(url), id };
    node.distance.endRound(MEASURE_AFTER);
    return this.#discovered.find(known => known.url === url && known.id === id) ?? node;
  }
}

/** @type {(url: string) => Node} */
function newNode(url) {
  return { url, asked: new Shared(), pinged: new Shared(), distance: new Distance(), standing: new Standing() };
}

/** Returns whether a node is ready, responds and is not stale, as far as is known.
 *  @type {(node: Node) => boolean} */
function isUsable(node) { return node.up === true && !node.standing.unfit; }

/** Returns whether a node might replace a stale one, in a call that the nodes in `failed` could not serve.
 *  @type {(node: Node, failed: Node[]) => boolean} */
function isCandidate(node, failed) { return node.standing.mayBeFresh && !failed.includes(node); }

/** Returns `nodes` rotated so that the node after `last` comes first.
 *  @type {(nodes: Node[], last: Node) => Node[]} */
function rotate(nodes, last) {
  const next = nodes.findIndex(node => node.url === last.url) + 1;
  return [...nodes.slice(next), ...nodes.slice(0, next)];
}

/** Returns a URL without trailing slashes. */
const trimmed = (/** @type {string} */ url) => url.replace(/\/+$/, '');
