import { session } from './session.js';

/** How often the cluster is polled, in ms. */
const POLL_INTERVAL = 2_000;
/** How long a node may take to run its readiness checks, in ms. */
const READY_TIMEOUT = 3_000;
/** The number of samples in a chart. */
const MAX_SAMPLES = 60;

/**
 * @typedef {object} Member as GET /v1/cluster describes it
 * @property {string} id
 * @property {string} url
 * @property {string} address
 * @property {boolean} voter
 * @property {string} role
 * @property {boolean} reachable
 * @property {number} applied_offset
 * @property {number} lag
 * @property {string} version
 * @property {number} [stale_ms]
 * @property {number} [disk_free]
 * @property {number} [memory]
 * @property {number} [memory_limit]
 * @property {Record<string, number>} [memory_parts]
 * @property {{index: number, offset: number, hash: string}} [checksum]
 * @property {{check: string, message: string}[]} [warnings]
 */

/** @typedef {{cluster: string, node: string, leader: string | null, term: number, members: Member[]}} View
 *  A node that has not joined a cluster lists no members. */
/** @typedef {{at: number, offset: number, lag: number, ms: number}} Sample */

/** Asks a node's /readyz why it knows no leader. /v1/cluster reports the reason only after a delay, and only if the
 *  node is a member.
 *  @type {(node: string) => Promise<string | undefined>} */
async function askWhyLeaderless(node) {
  const signal = /** @type {any} */ (AbortSignal).timeout(READY_TIMEOUT);
  const response = await fetch(`${session.url}/readyz`, { signal });
  const checks = await response.text();
  return response.headers.get('Kiss-Node') === node ? /^\[-\]leader failed: (.*)$/m.exec(checks)?.[1] : undefined;
}

/** Polls the cluster while the page is visible, until the key is refused. Dispatches `change`. */
class Status extends EventTarget {
  /** The latest response of /v1/cluster. While no node answers, all members are marked as unreachable.
   *  @type {View | undefined} */ view;
  /** The error of the latest poll, if it failed.
   *  @type {any} */ error;
  /** The reason why the node knows no leader, if it has given a reason.
   *  @type {string | undefined} */ whyLeaderless;
  /** @type {Sample[]} */ samples = [];
  /** The leaders since the page was opened.
   *  @type {{at: number, leader: string | null, term: number}[]} */ leaders = [];
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
  #polls = 0;

  constructor() {
    super();
    document.addEventListener('visibilitychange', () => { if (!document.hidden) this.poll(); });
    // The client does not tell which node it uses, but the browser reports the URL of each poll.
    new PerformanceObserver(list => {
      for (const { name } of list.getEntries()) {
        session.url = /^([^?]*)\/v1\/(cluster|health)\?/.exec(name)?.[1] ?? session.url;
      }
    }).observe({ type: 'resource' });
  }

  /** Polls now, and schedules the next poll. */
  async poll() {
    const poll = ++this.#polls;
    const start = performance.now();
    clearTimeout(this.#timer);
    /** @type {any} */ let error;
    const allowed = session.grants.may('read', 'cluster');
    const answer = await session.background.call('GET', allowed ? '/v1/cluster' : '/v1/health')
      .catch(reason => { error = reason; });
    const ms = performance.now() - start;
    const why = answer?.leader === null ? await askWhyLeaderless(answer.node).catch(() => undefined) : undefined;
    if (poll !== this.#polls) return; // A later poll has superseded this poll.
    this.error = error;
    this.whyLeaderless = why;
    if (!allowed) {
      this.view = undefined;
    } else if (answer) {
      this.#add(answer, ms);
    } else if (this.view && error.code === 'unreachable') {
      const members = this.view.members.map(member => ({
        ...member, reachable: false, memory_parts: {}, warnings: [],
      }));
      this.view = { ...this.view, leader: null, members };
    }
    this.dispatchEvent(new Event('change'));
    if (!document.hidden && !['unauthorized', 'forbidden'].includes(error?.code)) {
      this.#timer = setTimeout(() => this.poll(), POLL_INTERVAL);
    }
  }

  /** @type {(view: View, ms: number) => void} */
  #add(view, ms) {
    this.view = view;
    const { members, leader, term } = view;
    const at = Date.now();
    const offset = Math.max(0, ...members.map(member => member.applied_offset));
    const lag = Math.max(0, ...members.map(member => member.lag));
    this.samples.push({ at, offset, lag, ms });
    this.samples.splice(0, this.samples.length - MAX_SAMPLES);
    if (this.leaders.at(-1)?.leader !== leader) this.leaders.push({ at, leader, term });
  }
}

export const status = new Status();
