import { KissVDB, KissVDBError } from '../client.js';
import { parse } from './json.js';

/** @typedef {import('../client.js').Options} Options */
/** @typedef {import('../client.js').Call} Call */
/** @typedef {{method: string, path: string, call: Call, ms?: number, error?: string}} Request */

/** A client that records its last request, so that the user can copy it as a command. */
class Client extends KissVDB {
  /** @type {(method: string, path: string, call?: Call) => Promise<any>} */
  async call(method, path, call = {}) {
    const done = session.record({ method, path, call });
    try {
      const result = await super.call(method, path, call);
      done();
      return result;
    } catch (/** @type {any} */ error) {
      done(error.code);
      throw error;
    }
  }

  /** @type {(method: string, path: string, call?: Call) => AsyncGenerator<any, void>} */
  async *lines(method, path, call = {}) {
    const done = session.record({ method, path, call });
    try {
      for await (const line of super.lines(method, path, call)) {
        if (session.last?.ms === undefined) done();
        yield line;
      }
    } catch (/** @type {any} */ error) {
      done(error.code);
      throw error;
    }
  }
}

/**
 * The page's connection to the store. The key is kept only in memory.
 *
 * Dispatches `request` when the last request changes, and `denied` when the key is missing or wrong.
 */
class Session extends EventTarget {
  #key = '';
  /** @type {Options['consistency']} */ #consistency;
  /** @type {Request | undefined} */ last;
  /** For the user's actions. */
  db = new Client();
  /** For the page's own requests. It does not retry. */
  background = new KissVDB();

  constructor() {
    super();
    this.#connect();
  }

  #connect() {
    // The browser's security policy allows no other node.
    const options = { key: this.#key, parse, offset: this.db.offset, learn: false };
    this.db = new Client(undefined, { ...options, consistency: this.#consistency, retry_ms: 8_000 });
    this.background = new KissVDB(undefined, { ...options, retry_ms: 0 });
  }

  get key() { return this.#key; }
  set key(key) {
    this.#key = key;
    this.#connect();
  }

  /** The consistency of reads; undefined = they reflect what this page has seen. */
  get consistency() { return this.#consistency; }
  set consistency(consistency) {
    this.#consistency = consistency;
    this.#connect();
  }

  /**
   * Records a request as the last one, and returns a function to call when it completes.
   * @param {Request} request
   */
  record(request) {
    const start = performance.now();
    this.last = request;
    this.dispatchEvent(new Event('request'));
    return (/** @type {string | undefined} */ error = undefined) => {
      Object.assign(request, { ms: performance.now() - start, error });
      if (error === 'unauthorized') this.dispatchEvent(new Event('denied'));
      if (this.last === request) this.dispatchEvent(new Event('request'));
    };
  }

  /**
   * Fetches a route that responds with plain text.
   * @param {string} path
   */
  async text(path) {
    const headers = this.#key ? { Authorization: `Bearer ${this.#key}` } : undefined;
    const response = await fetch(new URL(`..${path}`, import.meta.url), { headers });
    if (!response.ok) throw new KissVDBError(await response.json(), { status: response.status });
    return response.text();
  }

  /**
   * Returns a function that sends a POST with the current key, even while the page is closing. Its outcome is ignored.
   * @param {string} path
   * @param {any} body
   */
  beacon(path, body) {
    const headers = { 'Content-Type': 'application/json', ...(this.#key && { Authorization: `Bearer ${this.#key}` }) };
    const init = { method: 'POST', headers, body: JSON.stringify(body), keepalive: true };
    return () => { fetch(new URL(`..${path}`, import.meta.url), init).catch(() => {}); };
  }

  /** Returns the last request as a curl command. */
  command() {
    if (!this.last) return '';
    const { method, path, call: { query = {}, body, accept, reads = method === 'GET' } } = this.last;
    const search = new URLSearchParams();
    for (const [name, value] of Object.entries({ ...(reads && { consistency: this.#consistency }), ...query })) {
      if (value !== undefined) search.set(name, typeof value === 'object' && !Array.isArray(value) ? JSON.stringify(value) : `${value}`);
    }
    const url = new URL(`..${path}`, import.meta.url).href + `?${search}`.replace(/\?$/, '');
    return ['curl', method !== 'GET' && (method !== 'POST' || body === undefined) && `-X ${method}`, quote(url),
      this.#key && '-H "Authorization: Bearer $RUSTKISS_API_KEY"', accept && `-H ${quote(`Accept: ${accept}`)}`,
      body !== undefined && `--json ${quote(JSON.stringify(body))}`].filter(Boolean).join(' ');
  }
}

/** @type {(text: string) => string} */
const quote = text => `'${text.replaceAll("'", "'\\''")}'`;

export const session = new Session();
