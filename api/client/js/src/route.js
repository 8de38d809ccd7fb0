// The choice of a node for each attempt of a call, and the watch over that attempt.

import { Abandonment, abandonment, occupiedSockets, occupySocket } from './sockets.js';
import { abortable } from './wait.js';

/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./error.js').KissVDBError} KissVDBError */
/** @typedef {import('./nodes.js').Node} Node */
/** @typedef {import('./transfer.js').Transfer} Transfer */

/** The lowest bound on staleness that the nodes apply, in ms. Every stale node exceeds it. */
const MAX_STALE = '10000';
/** How often a call is repeated because a node is stale. Only a proxy leads to a stale node again and again. */
const MAX_DETOURS = 8;
/** Error codes with which a node that responds explains why it cannot serve a call at the moment. */
const NOT_SERVING = ['no_leader', 'stale_read', 'overloaded', 'rate_limited'];

/** Ends an attempt that has met a stale node and has had no effect. The caller continues with `Route.detour`. */
export const STALE = new Error('the node is stale');

/**
 * @typedef {'read' | 'pinned' | 'write' | 'status' | 'discovery'} Purpose A `read` is spread over the nodes, whereas a
 *   `pinned` read goes where the writes go. `status` and `discovery` ask a node about itself and the members, which a
 *   stale node can answer too.
 */

/**
 * @typedef {object} Connection
 * @property {Node} node
 * @property {AbortSignal} signal
 * @property {'answer' | 'refusal'} [repeats] what is repeated if it comes from a stale node: any response, or only the
 *   refusal that Kiss-Max-Stale causes
 * @property {(error: KissVDBError) => void} noteRefusal records the error with which the node has responded
 * @property {(reason: Error) => void} abort ends the request and the watch over it
 * @property {() => void} close
 */

/**
 * Chooses the nodes for the attempts of one call. An attempt accepts a stale node only if no other node may be fresh.
 * Leaving a stale node is a detour: it does not count as a failure, so it needs no time for retries.
 */
export class Route {
  #caller;
  #purpose;
  #transfer;
  /** @type {Node[]} The nodes that could not serve this call, and so cannot replace a stale node. */
  #failed = [];
  /** The number of attempts that have ended with STALE. */
  detours = 0;
  /** @type {Node[]} The nodes that have had too much work for this call. */
  #overloaded = [];
  /** @type {{node: Node, error: KissVDBError} | undefined} */
  #excuse;
  /** @type {Node[] | undefined} The nodes that are left to try, during a search for the routes for files. */
  #pending;
  /** @type {Set<Node>} The nodes that have lacked these routes. */
  #lacking = new Set();

  /**
   * @param {Caller} caller
   * @param {Purpose} purpose
   * @param {Transfer} [transfer] keeps an attempt that makes progress from being abandoned
   */
  constructor(caller, purpose, transfer) {
    this.#caller = caller;
    this.#purpose = purpose;
    this.#transfer = transfer;
  }

  /** The latest error in NOT_SERVING, unless the connection to its node has failed since. */
  get excuse() { return this.#excuse?.error; }

  get #asksAboutNode() { return this.#purpose === 'status' || this.#purpose === 'discovery'; }

  /**
   * Chooses a node and starts to watch a request to it, by probing the node every `interval` ms. The returned signal
   * aborts when the caller's does, or when the request should be abandoned.
   * @type {(interval: number, deadline: number, failures?: number) => Connection}
   */
  connect(interval, deadline, failures = 0) {
    const readsLocally = this.#purpose === 'read' && this.#caller.options.consistency !== 'linearizable';
    const node = this.#pending?.shift() ?? this.#choose(failures);
    return this.#watch(node, interval, deadline, readsLocally || this.#asksAboutNode);
  }

  /** Does what `connect` does, for a stream. If a browser limits the connections, it chooses the healthy node with the
   *  fewest streams, so that other requests still get a connection. The caller may have `chosen` a node itself.
   *  @type {(interval: number, chosen?: Node) => Promise<Connection>} */
  async connectStream(interval, chosen) {
    if (chosen) return occupySocket(this.#watch(chosen, interval, Infinity, true), this.#caller);
    const { nodes } = this.#caller;
    /** @type {Node[]} */ let others = [];
    if (occupiedSockets(nodes.current) > 0) {
      this.#caller.learn();
      others = await abortable(nodes.healthyOthers(this.#failed), this.#caller.options.signal);
    }
    // Nothing is awaited between choosing and counting, so streams that start together see each other's choices.
    const [node] = [...others, nodes.current].sort((a, b) => occupiedSockets(a) - occupiedSockets(b));
    return occupySocket(this.#watch(node, interval, Infinity, true), this.#caller);
  }

  /** Returns the nodes to try in place of a node that lacks a route. They end with that node, because it may be a proxy.
   *  @type {(node: Node) => Promise<Node[]>} */
  async alternativesTo(node) {
    const { nodes } = this.#caller;
    this.#caller.learn();
    const others = await nodes.healthyOthers([node]);
    return [...others, nodes.current, ...Array(node.standing.isProxy ? MAX_DETOURS : 1).fill(node)];
  }

  /** Prepares the next attempt after a node has lacked the routes for files. It returns false once all ready nodes have.
   *  @type {(node: Node) => Promise<boolean>} */
  async seekFileRoute(node) {
    this.#lacking.add(node);
    this.#pending ??= await abortable(this.alternativesTo(node), this.#caller.options.signal);
    if (this.#pending.length) return true;
    this.#pending = undefined;
    this.#caller.nodes.probeOtherThan(this.#lacking); // The next search passes over a node that has been silent.
    return false;
  }

  /** Whether the search for the routes for files has missed a node. That node may be restarting with these routes. */
  get awaitsFileRoute() { return this.#lacking.size > 0 && this.#caller.nodes.hasOtherThan(this.#lacking); }

  /** Watches a request. It is `local` if a node can answer it without a majority.
   *  @type {(node: Node, interval: number, deadline: number, local: boolean) => Connection} */
  #watch(node, interval, deadline, local) {
    const { nodes, options: { signal } } = this.#caller;
    nodes.measure();
    const controller = new AbortController();
    const stop = () => controller.abort();
    const timer = setInterval(async () => {
      if (this.#transfer && await this.#transfer.mayBeMoving(nodes, node)) return;
      // A transfer may begin during the probes.
      if (await this.#shouldAbandon(node, deadline, local) && !this.#transfer?.moving) controller.abort(abandonment(node));
    }, interval);
    signal?.addEventListener('abort', stop);
    if (signal?.aborted) stop();
    const close = () => {
      clearInterval(timer);
      signal?.removeEventListener('abort', stop);
    };
    const abort = (/** @type {Error} */ reason) => {
      close();
      controller.abort(reason);
    };
    const noteRefusal = (/** @type {KissVDBError} */ error) => {
      if (NOT_SERVING.includes(error.code)) this.#excuse = { node, error };
    };
    return { node, signal: controller.signal, repeats: this.#repeats(node), noteRefusal, abort, close };
  }

  /** @param {number} failures */
  #choose(failures) {
    const { nodes } = this.#caller;
    if (this.#purpose === 'read') return nodes.forRead(failures, this.#overloaded);
    return this.#purpose === 'status' && failures === 0 ? nodes.forStatus() : nodes.current;
  }

  /** @type {(node: Node) => Connection['repeats']} */
  #repeats(node) {
    if (this.#asksAboutNode || this.detours >= MAX_DETOURS) return undefined;
    if (node.standing.stale && !this.#caller.nodes.mayHaveFresh(this.#failed)) return undefined;
    return this.#purpose === 'write' ? 'refusal' : 'answer';
  }

  /** Returns whether a node is unready or stale while another node is healthy, or is unready after the deadline.
   *  For a local request, any node that responds is also better than a silent one.
   *  @type {(node: Node, deadline: number, local: boolean) => Promise<boolean>} */
  async #shouldAbandon(node, deadline, local) {
    const { nodes } = this.#caller, responds = !this.#asksAboutNode || await nodes.ping(node);
    if (this.#asksAboutNode && responds && node.standing.stale) return false;
    const ready = responds && await nodes.ready(node);
    if (node.standing.stale) this.#caller.learn(); // The node may be the only one known.
    else if (ready) return false;
    const { current } = nodes;
    if (current !== node && await nodes.healthy(current)) return true;
    if (await nodes.failOver(current) || (!ready && Date.now() > deadline)) return true;
    return local && nodes.silentUnlikeCurrent(node);
  }

  /** Prepares the next attempt after `node` has turned out to be stale.
   *  @param {Node} node */
  async detour(node) {
    const { nodes, options: { signal } } = this.#caller;
    if (++this.detours === MAX_DETOURS) node.standing.forgetFresh();
    await abortable(nodes.leaveStale(node, this.#failed), signal);
  }

  /** Forgets the attempts so far, once a stream has been accepted. */
  restart() {
    this.#failed = [];
    this.detours = 0;
    this.#excuse = undefined;
  }

  /** Records that an attempt at a node has ended without its response.
   *  @type {(node: Node, cause: unknown) => void} */
  noteSilence(node, cause) {
    if (this.#excuse?.node === node && !(cause instanceof Abandonment)) this.#excuse = undefined;
  }

  /** Records that a node has had too much work for the call.
   *  @param {Node} node */
  noteOverload(node) { if (!this.#overloaded.includes(node)) this.#overloaded.push(node); }

  /** Avoids a node that could not serve the call, and returns whether another one is healthy.
   *  @param {Node} node */
  failOver(node) {
    if (!node.standing.isProxy && !this.#failed.includes(node)) this.#failed.push(node);
    return this.#caller.nodes.failOver(node);
  }
}

/** Asks a stale node to refuse a request at once if the request would be repeated anyway.
 *  @type {(connection: Connection, headers: Headers) => void} */
export function boundStaleness({ node, repeats }, headers) {
  if (repeats && !wouldAddPreflight(node, headers)) headers.set('Kiss-Max-Stale', MAX_STALE);
}

/** Returns whether a custom header would make a browser send a CORS preflight that the request does not need yet.
 *  @type {(node: Node, headers: Headers) => boolean} */
function wouldAddPreflight({ url }, headers) {
  const origin = globalThis.location?.origin;
  if (origin === undefined || `${url}/`.startsWith(`${origin}/`)) return false;
  return !needsPreflight(headers);
}

/** Returns whether a request to another origin needs a CORS preflight, whatever other headers it gets.
 *  @type {(headers: Headers) => boolean} */
export function needsPreflight(headers) {
  return ['Authorization', 'Content-Type', 'Idempotency-Key'].some(name => headers.has(name));
}
