// Discovery, health checks and failover.

/** The timeout of a probe. */
const PROBE_TIMEOUT = 1_000;
/** How often the membership is refreshed. */
const DISCOVERY_INTERVAL = 30_000;

/**
 * @typedef {object} Node
 * @property {string} url
 * @property {string} [id] of a discovered node: the cluster and member id that it must present before it gets a request
 * @property {Promise<boolean>} [asked] the probe in progress
 */

/** @typedef {{node: Node, signal: AbortSignal, close: () => void}} Connection */

/** The known nodes of the cluster. All requests go to the current one until it fails. */
export class Nodes {
  /** @type {Node[]} */ #configured;
  /** @type {Node[]} */ #discovered = [];
  /** @type {Promise<boolean> | undefined} */ #failover;
  #refreshAt = 0;
  /** How far the nodes' clock is ahead of the local one, in ms. */
  skew = 0;
  /** Whether any endpoint has ever responded. */
  reached = false;

  /** @param {string[]} endpoints */
  constructor(endpoints) {
    this.#configured = endpoints.map(url => {
      if (/^https?:\/\/[^/?#]+[^?#]*$/.test(url)) return { url: trimmed(url) };
      throw new TypeError(`endpoint ${url} is no URL such as http://10.0.0.1:9917`);
    });
    if (!endpoints.length) throw new TypeError('there are no endpoints');
    this.current = this.#configured[Math.floor(Math.random() * endpoints.length)];
  }

  /**
   * Starts a request to the current node and probes that node at each interval. The returned signal aborts with the
   * caller's, or when the node is unhealthy and either another is healthy or the deadline has passed.
   * @type {(interval: number, deadline: number, caller?: AbortSignal) => Connection}
   */
  connect(interval, deadline, caller) {
    const node = this.current, controller = new AbortController();
    const stop = () => controller.abort();
    const timer = setInterval(async () => {
      if (await this.#healthy(node)) return;
      if (await this.failOver(node) || Date.now() > deadline) {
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

  /** Returns whether all endpoints have failed and none has ever responded: more likely misconfigured than down.
   *  @type {(failed: Set<Node>) => boolean} */
  unreachable(failed) { return !this.reached && failed.size === this.#configured.length; }

  /** Replaces the current node after a failure, and returns whether the new one is healthy.
   *  @type {(failed: Node) => Promise<boolean>} */
  async failOver(failed) {
    if (this.current !== failed) return true;
    this.#failover ??= this.#replace(failed).finally(() => { this.#failover = undefined; });
    return this.#failover;
  }

  /** @param {Node} failed */
  async #replace(failed) {
    const all = [...this.#configured, ...this.#discovered], others = all.filter(node => node !== failed);
    try {
      const probes = others.map(async node => await this.#healthy(node) ? node : Promise.reject(node));
      this.current = await Promise.any(probes);
      return true;
    } catch { // none is ready, but one that runs still serves local reads
      this.current = await this.#firstLive(rotate(all, failed)) ?? rotate(this.#configured, failed)[0];
      return false;
    }
  }

  /** Returns the first of the nodes that passes its liveness check.
   *  @type {(nodes: Node[]) => Promise<Node | undefined>} */
  async #firstLive(nodes) {
    const probes = nodes.map(node => this.#probe(node, '/livez').catch(() => false));
    for (const [i, probe] of probes.entries()) if (await probe) return nodes[i];
  }

  /** Returns whether a node is ready. Concurrent callers share one probe.
   *  @type {(node: Node) => Promise<boolean>} */
  #healthy(node) {
    node.asked ??= this.#probe(node, '/readyz').catch(() => false).finally(() => { node.asked = undefined; });
    return node.asked;
  }

  /** @type {(node: Node, check: string) => Promise<boolean>} */
  async #probe({ url, id }, check) {
    // No credential is sent, because a discovered URL may lead to some other server.
    const response = await fetch(url + check, { signal: /** @type {any} */ (AbortSignal).timeout(PROBE_TIMEOUT) });
    this.reached = true;
    await response.text();
    const found = `${response.headers.get('Kiss-Cluster')}/${response.headers.get('Kiss-Node')}`;
    return response.ok && found === (id ?? found);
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
      urls.map(url => ({ url: trimmed(url), id: `${cluster}/${id}` }))
    )).filter(({ url }) => url.startsWith(scheme) && !this.#configured.some(node => node.url === url));
  }
}

/** Returns the nodes in the order in which they take turns after `last`.
 *  @type {(nodes: Node[], last: Node) => Node[]} */
function rotate(nodes, last) {
  const next = nodes.findIndex(node => node.url === last.url) + 1;
  return [...nodes.slice(next), ...nodes.slice(0, next)];
}

/** Returns a URL without trailing slashes. */
const trimmed = (/** @type {string} */ url) => url.replace(/\/+$/, '');
