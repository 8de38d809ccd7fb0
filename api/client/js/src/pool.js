// The live queries of a client in a browser. See decision 64.

import { Bundle } from './bundle.js';
import { KissVDBError } from './error.js';
import { Member } from './member.js';
import { fitsConnection, mergeGroups, packMembers, surplusOf } from './packing.js';
import { LIVE_PATH, Reconnector } from './reconnector.js';
import { SOCKETS_PER_NODE, hasFewSockets, socketOwners, socketWatchers } from './sockets.js';

/** @typedef {import('./call.js').Caller} Caller */
/** @template T @typedef {import('./live.js').LiveResults<T>} LiveResults */
/** @typedef {import('./nodes.js').Nodes} Nodes */

/** Once live queries must share connections, the page aims at this many streams for each node, and for at least two. */
const FEW_STREAMS = 2;
/** A connection counts as cheap to open again if that takes less than CHEAP_DELAY ms, at the usual rate of a token. */
const CHEAP_DELAY = 100, BYTES_PER_MS = 1_000;
/** How long a node may go on running the statements of a member that has ended, in ms. A new member often takes its
 *  place within this time, so that the connection is opened only once. */
const VACANCY_TIMEOUT = 1_000;

/** @type {WeakMap<Nodes, LivePool>} The pool of each client, which the clients from `with` share. */
const LIVE_POOLS = new WeakMap();

/** Does what `liveResults` does, on a connection that other live queries may share.
 *  @type {(caller: Caller, body: object) => AsyncGenerator<LiveResults<any>, void>} */
export async function* followPooled(caller, body) {
  const { nodes, options: { signal } } = caller, member = new Member(caller, body);
  member.actAs(await new Reconnector(caller, 'POST', LIVE_PATH).firstToken());
  signal?.throwIfAborted();
  const pool = LIVE_POOLS.get(nodes) ?? new LivePool(nodes);
  LIVE_POOLS.set(nodes, pool);
  const leave = () => pool.remove(member);
  signal?.addEventListener('abort', leave);
  pool.add(member);
  try {
    for (;;) yield await member.next();
  } finally {
    signal?.removeEventListener('abort', leave);
    leave();
  }
}

/** Assigns live queries to connections, and reopens only the connections whose members must change. */
class LivePool {
  #nodes;
  /** @type {Member[]} */ #members = [];
  /** @type {Bundle[]} */ #bundles = [];
  /** @type {WeakSet<Bundle>} The bundles whose VACANCY_TIMEOUT has passed. */
  #overdue = new WeakSet();
  #scheduled = false;
  /** Whether the nodes have been discovered and probed. */
  #counted = false;
  /** The number of connections that the token's rate has admitted. It is forgotten when the last member ends. */
  #admitted = Infinity;

  /** @param {Nodes} nodes */
  constructor(nodes) { this.#nodes = nodes; }

  /** @param {Member} member */
  add(member) {
    this.#members.push(member);
    socketWatchers.add(this.#schedule);
    this.#schedule();
  }

  /** @param {Member} member */
  remove(member) {
    const bundle = this.#bundles.find(({ members }) => members.includes(member));
    member.end(undefined);
    if (bundle?.members.length) {
      setTimeout(() => {
        this.#overdue.add(bundle);
        this.#schedule();
      }, VACANCY_TIMEOUT);
    } else {
      bundle?.close();
      this.#schedule();
    }
  }

  /** Arranges the members after the current task, so that all its changes take effect together. */
  #schedule = () => {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setTimeout(async () => {
      let plan = this.#plan(1);
      // The nodes are probed only if one node is not enough, and before the members first share a connection.
      const beginsToShare = this.#hasFewSockets && !this.#counted && plan.groups.some(group => group.length > 1);
      if (plan.tight || beginsToShare) plan = this.#plan(await this.#countNodes());
      this.#scheduled = false;
      this.#apply(plan.groups, plan.surplus);
    });
  };

  /** Whether the browser limits the connections. Otherwise only the token's rate does, and all go to one node. */
  get #hasFewSockets() { return hasFewSockets(this.#nodes.current); }

  /** The number of connections that views, streams and the live queries of other clients occupy. */
  get #foreign() {
    return socketOwners(this.#nodes.urls).filter(owner => !this.#bundles.some(({ caller }) => caller === owner)).length;
  }

  /** The number of connections beyond which the members share them. They share none for as long as each node would have
   *  a free connection, even after the loss of another node. */
  get #target() {
    const usable = this.#hasFewSockets ? this.#nodes.usable : 1, foreign = this.#foreign;
    const ample = (SOCKETS_PER_NODE - 1) * Math.max(usable - 1, 1) - foreign;
    return Math.min(this.#members.length <= ample ? ample : FEW_STREAMS * Math.max(usable, 2) - foreign, this.#admitted);
  }

  /** Returns how many connections to a number of nodes the browser leaves for the members.
   *  @param {number} nodes */
  #sockets(nodes) { return this.#hasFewSockets ? SOCKETS_PER_NODE * nodes - this.#foreign : Infinity; }

  /** Rates the harm of changing a group, which repeats its results and makes its members wait for each other. Among groups
   *  of a similar cost, those that need a connection anyway have the lowest cost.
   *  @type {(group: Member[]) => number} */
  #cost = group => {
    const delays = this.#bundles.filter(({ members }) => members.includes(group[0])).map(({ delay }) => delay);
    const cost = Math.max(0, ...delays) + group.reduce((sum, { size }) => sum + size, 0) / BYTES_PER_MS;
    return Math.floor(Math.log2(1 + cost / CHEAP_DELAY)) + (this.#bundleOf(group) ? 0.5 : 0);
  };

  /** Returns how many connections the members may take on a number of nodes. Each node keeps one for other requests,
   *  unless all members could have a connection of their own, or the members have it already.
   *  @param {number} nodes */
  #capacity(nodes) {
    const free = this.#sockets(nodes);
    return Math.max(this.#members.length <= free ? free : free - nodes, this.#bundles.length, 1);
  }

  /** Returns the number of healthy nodes. During an outage, it counts all nodes, because they may return. */
  async #countNodes() {
    const nodes = this.#nodes;
    this.#members[0].caller.learn();
    const [others, current] = await Promise.all([nodes.healthyOthers([]), nodes.healthy(nodes.current)]);
    this.#counted = true;
    return others.length + Number(current) || nodes.urls.length;
  }

  /** Returns the groups that the members should form on a number of nodes, and the members that must end. A plan is
   *  `tight` if the number of nodes has limited it.
   *  @type {(nodes: number) => {groups: Member[][], surplus: Member[], tight: boolean}} */
  #plan(nodes) {
    this.#members = this.#members.filter(member => !member.ended);
    this.#bundles = this.#bundles.filter(bundle => bundle.members.length);
    const unlimited = this.#bundles.filter(bundle => !bundle.limited).length;
    if (unlimited < this.#bundles.length) this.#admitted = Math.min(this.#admitted, unlimited);
    if (!this.#members.length) this.#admitted = Infinity;
    const merge = (/** @type {Member[][]} */ groups) => mergeGroups(groups, this.#target, this.#cost);
    const needed = this.#currentGroups(), groups = merge(needed), capacity = this.#capacity(nodes);
    // Only a new or a grown member can cause a surplus. The loss of a node cannot, because the node may return.
    if (groups.length <= capacity || needed.length === this.#bundles.length) return { groups, surplus: [], tight: false };
    const surplus = surplusOf(this.#members, capacity);
    const kept = merge(groups.map(group => group.filter(member => !surplus.includes(member))).filter(group => group.length));
    const repacked = packMembers(kept.flat());
    return { groups: kept.length > Math.max(capacity, repacked.length) ? repacked : kept, surplus, tight: true };
  }

  /** Returns the members of each bundle, split if they have outgrown it, and a group for each new member. */
  #currentGroups() {
    const groups = this.#bundles.map(bundle => bundle.members), placed = new Set(groups.flat());
    const added = this.#members.filter(member => !placed.has(member)).map(member => [member]);
    return [...groups.flatMap(group => (fitsConnection(group) ? [group] : packMembers(group))), ...added];
  }

  /** Returns the bundle that can go on serving a group, if there is one.
   *  @param {Member[]} group */
  #bundleOf(group) {
    const bundle = this.#bundles.find(({ members }) => members.includes(group[0]));
    if (!bundle || bundle.closed || this.#overdue.has(bundle)) return undefined;
    const { members } = bundle;
    return members.length === group.length && group.every(member => members.includes(member)) ? bundle : undefined;
  }

  /** Ends the surplus, and gives each group a bundle. Connections close before others open, because a token may have a
   *  limit on streams. If the change depends on a busy bundle, it is put off for all members with that bundle's settings.
   *  @type {(groups: Member[][], surplus: Member[]) => void} */
  #apply(groups, surplus) {
    const kept = groups.map(group => this.#bundleOf(group));
    const awaited = this.#bundles.filter(bundle => bundle.busy && (surplus.length || !kept.includes(bundle)));
    const waiting = new Set(awaited.map(bundle => bundle.members[0].settings));
    const isDue = (/** @type {Member} */ member) => !waiting.has(member.settings);
    const obsolete = this.#bundles.filter(bundle => !kept.includes(bundle) && isDue(bundle.members[0]));
    const missing = groups.filter((group, i) => !kept[i] && isDue(group[0]));
    // A busy bundle may have to connect again. If further bundles took its connection, it would stay busy forever.
    const room = this.#sockets(Math.max(this.#nodes.usable, 1)) - this.#bundles.length + obsolete.length;
    const opened = missing.reverse().filter((_, i) => !awaited.length || i < room);
    surplus.filter(isDue).forEach(member => member.end(noRoomError()));
    obsolete.forEach(bundle => bundle.close());
    this.#bundles = this.#bundles.filter(bundle => !obsolete.includes(bundle));
    this.#bundles.push(...opened.map(group => new Bundle(group, this.#schedule)));
    if (!this.#members.length) socketWatchers.delete(this.#schedule);
  }
}

function noRoomError() {
  const message = "the page's live queries do not fit into the browser's connections: over plain HTTP, it has six to each "
    + 'node, one stays free for requests, each view takes one, and the others carry 16 statements of one client and user '
    + 'with 1 MiB of results; end some live queries or views, make large results smaller with LIMIT, or use HTTPS';
  return new KissVDBError({ error: 'sqlite_error', message, sqlite_code: 'SQLITE_TOOBIG' });
}
