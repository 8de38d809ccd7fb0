// When and where a stream or a live query connects.

import { MIN_CONTACT_ATTEMPTS } from './call.js';
import { Credential } from './credential.js';
import { KissVDBError } from './error.js';
import { thisPage } from './page.js';
import { Patience } from './patience.js';
import { Route, STALE } from './route.js';
import { isStale } from './standing.js';
import { sleep } from './wait.js';

/** @typedef {import('./call.js').Call} Call */
/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./credential.js').User} User */
/** @typedef {import('./nodes.js').Node} Node */

/**
 * @typedef {object} Handover the state with which a subscription takes over live queries that have begun elsewhere
 * @property {string} token is used in place of the program's current token, until a node has accepted or refused it
 * @property {boolean} accepted whether a node has accepted these queries before
 */

export const LIVE_PATH = '/v1/sql/live';

/** How often the node of a stream is probed. All times are in ms. */
const STREAM_CHECK_INTERVAL = 5_000;
/** A connection to a stale node that lasts longer than this has not been broken off for staleness. */
const STALE_CONNECTION = 4_000;
/** The first and the longest pause while all nodes are stale, or while the token function fails. */
const MIN_STREAM_PAUSE = 250, MAX_STREAM_PAUSE = 3_000;

/** Opens the connections of one stream, and waits between them. */
export class Reconnector {
  #caller;
  #method;
  #path;
  #route;
  #retry;
  #credential;
  /** Whether the last attempt has ended with the replacement of its token. */
  #replaced = false;
  /** @type {ReturnType<Caller['request']> | undefined} */ #request;
  /** When the stream stops waiting for the token's limit on open streams, if no node has accepted it. */
  #openBy;
  #accepted = false;
  /** Whether a node has accepted one of these connections, as opposed to one before a handover. */
  #wasOpen = false;
  /** When the current connection was accepted, if its node was stale. */
  #staleSince = -Infinity;
  /** The number of pauses since a node that was not stale has accepted the stream. */
  #breaks = 0;
  /** @type {Node[] | undefined} The nodes that are left to try during a search for a node with live queries. */
  #candidates;
  /** @type {number | undefined} When such a search has first failed since the last connection. */
  #unsupportedSince;

  /**
   * @param {Caller} caller
   * @param {string} method
   * @param {string} path
   * @param {Handover} [handover]
   */
  constructor(caller, method, path, handover) {
    this.#caller = caller;
    this.#method = method;
    this.#path = path;
    this.#credential = this.#newCredential(handover && { token: Promise.resolve(handover.token) });
    this.#route = new Route(caller, 'pinned');
    // Until a node has accepted a live query, it is retried only as long as any other query.
    const patience = new Patience(path === LIVE_PATH ? caller.options.retry_ms : undefined);
    this.#retry = caller.retryPolicy(this.#route, false, patience);
    this.#openBy = Date.now() + (caller.options.retry_ms ?? 0);
    if (handover?.accepted) this.#accept();
  }

  /** Returns the token for the first connection. It waits while the user is away from the web page. */
  async firstToken() {
    await thisPage.shown(this.#caller.options.signal);
    return this.#credential.token();
  }

  /** Builds the request for the next connection. It waits while the user is away from the web page.
   *  @param {Call} call */
  async request(call) {
    await thisPage.shown(this.#caller.options.signal);
    // A stream that has been open reconnects with the program's current token.
    if (this.#wasOpen && !this.#replaced) this.#credential = this.#newCredential();
    this.#replaced = false;
    this.#request = this.#caller.request(this.#method, this.#path, call);
    await this.#credential.authorize(this.#request.init.headers);
    return this.#request;
  }

  /** @param {User} [first] supplies the first token, unless all calls act for one user */
  #newCredential(first) {
    const { options, user = first } = this.#caller;
    return new Credential({ ...options, key: () => this.#fetchToken() }, user);
  }

  /** Returns the API key or token. Once a node has accepted the stream, the token function is retried without limit,
   *  unless it throws a KissVDBError that is not retryable. */
  async #fetchToken() {
    const { key, signal } = this.#caller.options;
    if (typeof key !== 'function') return key ?? '';
    for (let attempts = 1; ; attempts++) {
      try {
        return await key();
      } catch (error) {
        if (error instanceof KissVDBError && !error.retryable) throw error;
        if (attempts >= MIN_CONTACT_ATTEMPTS) this.#caller.onOutage?.(error);
        if (!this.#accepted && attempts === MIN_CONTACT_ATTEMPTS) throw error;
      }
      await sleep(streamPause(attempts), signal);
    }
  }

  async connect() {
    this.#staleSince = -Infinity;
    return thisPage.attach(await this.#route.connectStream(STREAM_CHECK_INTERVAL, this.#candidates?.shift()));
  }

  /** Records that a node has accepted the stream.
   *  @param {Headers} headers */
  opened(headers) {
    if (!this.#accepted) this.#accept();
    this.#wasOpen = true;
    this.#unsupportedSince = undefined;
    this.#route.restart();
    if (isStale(headers)) this.#staleSince = performance.now();
    else this.#breaks = 0;
  }

  #accept() {
    this.#accepted = true;
    this.advanced();
  }

  /** Records that a connection has made progress, which resets the backoff and lifts the time limit for retries. */
  advanced() { this.#retry = this.#caller.retryPolicy(this.#route); }

  /** Waits until the next connection is due, or throws the error that ends the stream.
   *  @type {(node: Node, error: unknown) => Promise<unknown>} */
  async recover(node, error) {
    const anyUser = this.#accepted && !this.#caller.user;
    this.#replaced = await this.#credential.replace(error, { request: this.#request, anyUser });
    if (this.#replaced) return undefined;
    const code = error instanceof KissVDBError ? error.code : undefined;
    if (code === 'not_found' && this.#path === LIVE_PATH) return this.#seekLiveQueries(node, error);
    this.#candidates = undefined;
    if (error === STALE) return this.#route.detour(node);
    if (code === 'rate_limited' && !this.#accepted && Date.now() > this.#openBy) throw error;
    // A stale node breaks off each connection after it has sent what it has. That is no failure of the node.
    const brokenOff = !code && performance.now() - this.#staleSince < STALE_CONNECTION;
    return brokenOff ? sleep(streamPause(++this.#breaks), this.#caller.options.signal) : this.#retry(node, error);
  }

  /** Prepares the next attempt after a node has lacked the route of live queries. It throws once all nodes have. If a
   *  node has served the query before, it may only be restarting, so the search is repeated for `retry_ms`.
   *  @type {(node: Node, cause: unknown) => Promise<void>} */
  async #seekLiveQueries(node, cause) {
    const { retry_ms = 0, signal } = this.#caller.options;
    this.#candidates ??= await this.#route.alternativesTo(node);
    if (this.#candidates.length) return;
    this.#candidates = undefined;
    this.#unsupportedSince ??= Date.now();
    if (this.#accepted && Date.now() < this.#unsupportedSince + retry_ms) {
      return sleep(streamPause(++this.#breaks), signal);
    }
    const message = 'no reachable node has live queries: upgrade the nodes to version 0.7 or later';
    throw new KissVDBError({ error: 'not_found', message }, { status: 404, cause });
  }
}

/** Returns the pause after a number of fruitless attempts in a row.
 *  @type {(attempts: number) => number} */
function streamPause(attempts) {
  return Math.min(MIN_STREAM_PAUSE * 2 ** (attempts - 1), MAX_STREAM_PAUSE) * (0.5 + Math.random());
}
