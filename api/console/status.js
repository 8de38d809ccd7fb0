import { session } from './session.js';

/** How often the cluster is polled, in ms. */
const POLL_INTERVAL = 2_000;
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
 * @property {number} [disk_free]
 * @property {{index: number, offset: number, hash: string}} [checksum]
 * @property {{check: string, message: string}[]} [warnings]
 */

/** @typedef {{cluster: string, node: string, leader: string | null, term: number, members: Member[]}} View */
/** @typedef {{at: number, offset: number, lag: number, ms: number}} Sample */

/** Polls the cluster while the page is visible, until the key is refused. Dispatches `change`. */
class Status extends EventTarget {
  /** The latest view; it is kept while the node is unreachable.
   *  @type {View | undefined} */ view;
  /** The error of the latest poll, if it failed.
   *  @type {any} */ error;
  /** @type {Sample[]} */ samples = [];
  /** The leaders since the page was opened.
   *  @type {{at: number, leader: string | null, term: number}[]} */ leaders = [];
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
  #polls = 0;

  constructor() {
    super();
    document.addEventListener('visibilitychange', () => { if (!document.hidden) this.poll(); });
  }

  /** Polls now, and schedules the next poll. */
  async poll() {
    const poll = ++this.#polls, start = performance.now();
    clearTimeout(this.#timer);
    /** @type {any} */ let error;
    const view = await session.background.cluster().catch(reason => { error = reason; });
    if (poll !== this.#polls) return; // superseded by a later poll
    this.error = error;
    if (view) {
      this.view = view;
      const { members, leader, term } = /** @type {View} */ (view), at = Date.now();
      const offset = Math.max(...members.map(member => member.applied_offset)), lag = Math.max(...members.map(member => member.lag));
      this.samples.push({ at, offset, lag, ms: performance.now() - start });
      if (this.leaders.at(-1)?.leader !== leader) this.leaders.push({ at, leader, term });
      this.samples.splice(0, this.samples.length - MAX_SAMPLES);
    }
    this.dispatchEvent(new Event('change'));
    if (!document.hidden && !['unauthorized', 'forbidden'].includes(error?.code)) this.#timer = setTimeout(() => this.poll(), POLL_INTERVAL);
  }
}

export const status = new Status();
