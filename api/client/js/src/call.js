// Requests and their retries.

import { Allowance, isOverload } from './budget.js';
import { KissVDBError, ProxyError, explainMissingFileRoute, invalid } from './error.js';
import { Combiners, combine } from './combine.js';
import { Credential, userOfCall } from './credential.js';
import { fetchWhole } from './http.js';
import { Literal, parseCounters, stringify } from './json.js';
import { Patience, statementTimeout } from './patience.js';
import { Route, STALE, boundStaleness, needsPreflight } from './route.js';
import { isStale } from './standing.js';
import { Strays, targetsOf } from './strays.js';
import { uuid } from './uuid.js';
import { sleep } from './wait.js';

/** @typedef {import('./credential.js').User} User */
/** @typedef {import('./http.js').Answer} Answer */
/** @typedef {import('./http.js').Init} Init */
/** @typedef {import('./journal.js').Step} Step */
/** @typedef {import('./nodes.js').Node} Node */
/** @typedef {import('./nodes.js').Nodes} Nodes */
/** @typedef {import('./route.js').Connection} Connection */
/** @typedef {import('./route.js').Purpose} Purpose */
/** @typedef {import('./transfer.js').Transfer} Transfer */

/** How often the node of a pending request is probed. All times are in ms. */
export const CHECK_INTERVAL = 500;
/** How long a read waits for a lagging node to catch up before it tries another node. */
const STALE_WAIT = 1_000;
/** The minimum number of attempts if the client has never reached a node. It does not apply after a connect timeout. */
export const MIN_CONTACT_ATTEMPTS = 3;
/** The number of attempts of a write on a full disk. A retry can succeed if a node with more space becomes leader. */
const DISK_FULL_ATTEMPTS = 4;
/** The longest pause between two attempts, unless a node asks for a longer one. */
export const MAX_BACKOFF = 1_000;

/** The routes with which a node reports on itself. */
const STATUS_PATHS = ['/v1/cluster', '/v1/metrics', '/v1/health'];

/** Node.js error codes of a request that was certainly not sent. */
const NOT_CONNECTED = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'UND_ERR_CONNECT_TIMEOUT'];

/** Error codes that leave open whether an earlier attempt took effect. */
const INCONCLUSIVE = [
  'unreachable', 'internal', 'unauthorized', 'forbidden', 'idempotency_expired', 'drafts_missing',
  // These errors depend on a node's settings or version, so another node may have accepted the write.
  'payload_too_large', 'not_enabled', 'unavailable', 'idempotency_mismatch', 'method_not_allowed',
];

/** @type {WeakSet<KissVDBError>} The errors that are the stored result of an earlier attempt. */
const REPLAYED = new WeakSet();

/**
 * @typedef {object} Options
 * @property {string | (() => string | null | undefined | Promise<string | null | undefined>)} [key] the API key or a
 *   token; a function is called at the start of each call, which keeps that token until it is refused, and then
 *   continues only with a token of the same user; if the function returns nothing, the call has no credential
 * @property {(token: string) => unknown} [on_refused] receives a token that a node has refused with 401, or with 403 for
 *   an SQL CALL; it is awaited before `key` is called again, so that it can drop the token from a cache
 * @property {(connected: boolean) => unknown} [on_connection] is called with false when every node is silent or stale,
 *   and with true when a node is back; only the constructor takes this option
 * @property {number} [retry_ms] how long a call retries temporary errors; 60,000 by default
 * @property {number} [statement_timeout_ms] how long each SQL request may run; it replaces the nodes' limits on steps,
 *   growth and time; above five minutes, it is also the lifetime of a transaction; `retry_ms` starts again when a node
 *   is lost during the statement
 * @property {boolean} [wait_for_nodes] retry even before any node has been reached, for a cluster that is still
 *   starting; by default, calls fail as soon as every endpoint has failed
 * @property {number} [page_size] the number of items that `list` and `find` fetch per request; 100 by default
 * @property {AbortSignal} [signal] aborts calls and iterations; an aborted write may have taken effect
 * @property {'linearizable' | 'local'} [consistency] `linearizable` reads reflect every write acknowledged to any
 *   client; `local` reads return whatever the node has applied; by default, reads reflect at least what this client
 *   has seen
 * @property {string} [idempotency_key] for a single write that must take effect once, even if the program repeats it
 *   after a restart
 * @property {number} [offset] starts a separate session, whose reads reflect its own writes and at least this offset
 * @property {boolean} [learn] discover the other nodes and fail over to them; true by default
 * @property {{cluster: string, members: {id: string, url?: string, urls?: string[]}[]}} [membership] a result of
 *   `cluster()` from which to learn the nodes, for a client whose token may not read the cluster
 * @property {boolean} [combine] let concurrent gets, puts and deletes share requests, and let live queries share
 *   connections if a browser has too few; true by default
 * @property {boolean} [drafts] let a node answer the statements of an SQL transaction before replicating them; true
 *   by default
 * @property {(text: string) => any} [parse] parses JSON; by default an integer beyond 2^53 is a BigInt if it is the
 *   value of a key, and is rounded within other values
 */

/**
 * @typedef {object} Call
 * @property {Record<string, any>} [query]
 * @property {any} [body]
 * @property {{bytes: Uint8Array, type: string}} [file] a body that is sent as it is
 * @property {Transfer} [transfer] the progress of an upload or a download
 * @property {boolean} [reads] the request is read-only although its method is not GET
 * @property {number} [minOffset] the offset that a read must reflect, in place of the session's
 * @property {string} [accept]
 * @property {boolean} [uncompressed] asks for a response without compression; browsers ignore it
 * @property {(text: string) => any} [parse] parses the response, unless the client has its own `parse`
 * @property {(offset: number) => void} [onOffset] receives the offset of the successful response
 * @property {(names: string) => void} [onIgnored] receives the names of the members that the node has ignored
 * @property {boolean} [tentative] disables retries after `overloaded`, because the caller has a fallback
 * @property {boolean} [once] disables retries after an attempt that may have taken effect
 * @property {number} [round] numbers the requests of one write from 0, so that each has its own idempotency key
 * @property {Credential} [credential] the token of a call, if it was taken before the call is sent
 * @property {Step} [step] the state of a request that belongs to an SQL transaction
 * @property {string | {op: string} & Record<string, string>} [shares] allows the call to be combined with other calls;
 *   it is the key of a read, or the transaction operation of a write without its value
 * @property {{body: () => any, retract: () => void}} [group] the callbacks of a shared request: `body` is called before
 *   each attempt, and returns the new body if it has changed; `retract` is called after a failure if no attempt can
 *   have taken effect
 */

/** Sends the requests of a client: it retries them, fails over, and keeps the offset of the session. */
export class Caller {
  /** @type {User | undefined} Is set if all calls act for one user. See `keepUser`. */
  user;
  /** @type {((error: unknown) => void) | undefined} Receives the error of each attempt that has failed although it was
   *  not among the first, or has found no leader. `with` does not pass it on. */
  onOutage;

  /**
   * @param {Nodes} nodes
   * @param {Options} options
   * @param {{offset: number, cluster?: string | null}} [session]
   */
  constructor(nodes, options, session = { offset: options.offset ?? 0 }) {
    this.nodes = nodes;
    this.options = options;
    this.session = session;
    this.combiners = new Combiners();
    this.strays = new Strays();
  }

  /** Returns a Caller with other options. It shares the nodes and, unless `options` has an offset, the session. Calls
   *  of the two Callers are combined into shared requests if their options differ only in `signal`.
   *  @param {Options} options */
  with(options) {
    const session = options.offset === undefined ? this.session : undefined;
    const caller = new Caller(this.nodes, { ...this.options, ...options }, session);
    caller.strays = this.strays;
    if (caller.options.key === this.options.key) caller.user = this.user;
    const names = /** @type {(keyof Options)[]} */ (Object.keys(options));
    if (session && names.every(name => name === 'signal' || options[name] === this.options[name])) {
      caller.combiners = this.combiners;
    }
    return caller;
  }

  /** Returns the credential of a call, which is new unless the call has waited.
   *  @param {Call} call */
  credentialOf(call) {
    const user = userOfCall(call, this.options.key) ?? this.user;
    return call.credential ?? new Credential(this.options, user);
  }

  get parse() { return this.options.parse ?? parseCounters; }

  /** The offset that a read must reflect. */
  get requiredOffset() { return this.options.consistency === 'local' ? 0 : this.session.offset; }

  /** @type {(method: string, path: string, call?: Call) => Promise<any>} */
  call(method, path, call = {}) {
    const { reads = method === 'GET' } = call;
    if (reads || this.strays.isEmpty) return this.#dispatch(method, path, call);
    return this.#dispatchAfterStrays(method, path, call);
  }

  /** Waits for aborted writes to the same keys, and then sends the call. The arguments and the token are taken first,
   *  because they may change during the wait.
   *  @type {(method: string, path: string, call: Call) => Promise<any>} */
  async #dispatchAfterStrays(method, path, call) {
    const json = stringify(call.body, false, updatesIn(method, path, call.body));
    const copy = { ...call, query: { ...call.query }, body: json === undefined ? undefined : new Literal(json) };
    const targets = targetsOf(method, path, call.body);
    copy.credential = this.credentialOf(call);
    await Promise.all([copy.credential.token(), this.strays.wait(targets, this.options.signal)]);
    return this.#dispatch(method, path, copy);
  }

  /** @type {(method: string, path: string, call: Call) => Promise<any>} */
  #dispatch(method, path, call) {
    if (!call.shares) return this.#callAlone(method, path, call);
    return combine(this, call, alone => this.#callAlone(method, path, alone));
  }

  /** Sends a call at once, in a request of its own.
   *  @type {(method: string, path: string, call: Call) => Promise<any>} */
  #callAlone(method, path, call) {
    const parse = this.options.parse ?? call.parse ?? parseCounters;
    return this.send(method, path, call, fetchWhole, async response => {
      call.onOffset?.(Number(response.headers.get('Kiss-Offset')));
      call.onIgnored?.(response.headers.get('Kiss-Ignored') ?? '');
      return parse(await response.text());
    });
  }

  /** Sends a request, with retries, and returns the result of `read` for the successful response.
   *  @type {<A extends Answer, T>(method: string, path: string, call: Call,
   *    fetcher: (url: string, init: Init) => Promise<A>, read: (response: A) => Promise<T>, purpose?: Purpose)
   *    => Promise<T>} */
  async send(method, path, call, fetcher, read, purpose = purposeOf(method, path, call)) {
    const reads = purpose !== 'write', { idempotency_key, retry_ms = 0 } = this.options;
    const timeout = statementTimeout(path, this.options.statement_timeout_ms), route = new Route(this, purpose, call.transfer);
    const patience = new Patience(retry_ms, timeout);
    const allowance = new Allowance(this.nodes.budget, holdsLock(path, call));
    const retry = this.retryPolicy(route, !reads, patience, call, allowance);
    const ownKey = idempotency_key && call.round ? `${idempotency_key}/${call.round}` : idempotency_key;
    const newKey = () => (reads ? undefined : ownKey ?? uuid(Date.now() + this.nodes.skew));
    const credential = this.credentialOf(call);
    let unknown = false, repetitions = 0; // An attempt that is repeated with another token or node is no failure.
    for (let idempotencyKey = newKey(), attempts = 0; ; attempts++) {
      const failures = attempts - route.detours - repetitions, body = call.group?.body();
      if (body) {
        call = { ...call, body };
        idempotencyKey = newKey();
      }
      const request = this.request(method, path, call, idempotencyKey), { headers } = request.init;
      await credential.authorize(headers);
      // Only the first attempt may be answered as a draft, before replication. A retry must go through the Raft log,
      // which decides which attempt counts.
      if (attempts === 0 && call.step?.after && call.step.mayDraft) headers.set('Kiss-Drafts', 'allow');
      if (timeout) headers.set('Kiss-Statement-Timeout', `${timeout}`);
      patience.sent = Date.now();
      const connection = route.connect(CHECK_INTERVAL, patience.deadline, failures);
      boundStaleness(connection, headers);
      try {
        const result = await read(await this.attempt(connection, request, fetcher, call.step, call.transfer));
        allowance.note();
        return result;
      } catch (error) {
        connection.close(); // The node needs no probes while the call waits for its next attempt.
        allowance.note(error);
        patience.deadline += call.transfer?.endAttempt(patience.sent, error) ?? 0;
        const code = error instanceof KissVDBError ? error.code : undefined;
        // The calls of a group replace their tokens separately, unless the shared request may have taken effect.
        if ((unknown || !call.group) && await credential.replace(error, { request, writes: !reads, unknown })) {
          repetitions++;
        } else if (call.transfer && code === 'method_not_allowed' && await route.seekFileRoute(connection.node)) {
          repetitions++;
        } else if (error === STALE) {
          await route.detour(connection.node);
        } else if (failures === 0 && !idempotency_key && code === 'idempotency_expired') {
          idempotencyKey = newKey(); // The local clock is wrong. The new key uses the skew learned from the response.
          call.group?.retract();
        } else if (code === 'drafts_missing' && call.step?.redo) {
          await call.step.redo().catch(failure => retry(connection.node, failure));
        } else {
          unknown = await retry(connection.node, error, unknown && await credential.callsSet(request));
        }
      } finally {
        connection.close();
      }
    }
  }

  /**
   * Builds the request for the next attempt, without its token and its minimum offset. Reads carry their options in the
   * query string, because a custom header would cost a CORS preflight for each URL.
   * @param {string} method
   * @param {string} path
   * @param {Call} call
   * @param {string} [idempotencyKey] the Idempotency-Key
   */
  request(method, path, call, idempotencyKey) {
    const { query, body, file, reads = method === 'GET', accept, uncompressed, step, minOffset = this.requiredOffset } = call;
    const { consistency } = this.options;
    const freshness = { consistency, wait_ms: STALE_WAIT };
    const search = new URLSearchParams({ strict: '1' });
    for (const [name, value] of Object.entries({ ...(reads && freshness), ...query })) {
      const text = typeof value === 'object' && !Array.isArray(value) ? stringify(value) : `${value}`;
      if (value !== undefined) search.set(name, text);
    }
    const headers = new Headers();
    if (body !== undefined) headers.set('Content-Type', 'application/json');
    if (file) headers.set('Content-Type', file.type);
    if (idempotencyKey) headers.set('Idempotency-Key', idempotencyKey);
    if (accept) headers.set('Accept', accept);
    if (uncompressed) headers.set('Accept-Encoding', 'identity');
    if (step?.announcesDrafts) headers.set('Kiss-Drafts', 'allow');
    if (step?.after) headers.set('Kiss-Step', step.after);
    const json = stringify(body, false, updatesIn(method, path, body));
    const init = { method, headers, body: file?.bytes ?? json };
    return { target: `${path}?${search}`, init, minOffset: reads && !search.has('min_offset') ? minOffset : 0 };
  }

  /**
   * Sends a request to a node once. It returns a successful response, and throws for any other. It throws
   * STALE if the connection asks to repeat the request.
   * @template {Answer} A
   * @param {Connection} connection
   * @param {{target: string, init: Omit<Init, 'signal'>, minOffset: number}} request
   * @param {(url: string, init: Init) => Promise<A>} fetcher
   * @param {Step} [step]
   * @param {Transfer} [transfer]
   */
  async attempt({ node, signal, repeats, noteRefusal }, { target, init, minOffset }, fetcher, step, transfer) {
    const onSent = transfer && (() => transfer.noteProgress());
    const response = await fetcher(withMinOffset(node.url + target, init.headers, minOffset), { ...init, signal, onSent });
    const { status, headers } = response, stale = isStale(headers);
    this.nodes.reached = true;
    if (headers.get('Kiss-Node') === null) throw new ProxyError(node.url, status, headers.get('Content-Type'));
    this.nodes.noteResponse(node, headers);
    if (step) step.answer = headers;
    this.#advanceSession(headers);
    const date = Date.parse(headers.get('Date') ?? '') || Date.now();
    this.nodes.skew = date - Date.now();
    if (response.ok || stale) this.learn();
    const repeated = stale && repeats === 'answer';
    if (response.ok && !repeated) return response;
    if (response.ok) {
      response.body?.cancel().catch(() => {});
      throw STALE;
    }
    const error = new KissVDBError(JSON.parse(await response.text()), { status, date });
    if (transfer) explainMissingFileRoute(error, headers, init.method === 'GET' && !init.headers.has('Authorization'));
    if (headers.get('Idempotency-Replayed')) REPLAYED.add(error);
    const delayed = status === 429 || (status === 503 && isOverload(error));
    if (delayed) error.retry_after_ms = 1_000 * Number(headers.get('Retry-After'));
    if (stale && repeats && error.code === 'stale_read') throw STALE;
    noteRefusal(error);
    throw repeated ? STALE : error;
  }

  /** Records the offset of a response. A node that has not joined a cluster leaves the session as it is.
   *  @param {Answer['headers']} headers */
  #advanceSession(headers) {
    const { session } = this, cluster = headers.get('Kiss-Cluster') || session.cluster;
    // The offsets of another cluster do not carry over.
    if (session.cluster && cluster !== session.cluster) session.offset = 0;
    session.cluster = cluster;
    session.offset = Math.max(session.offset, Number(headers.get('Kiss-Offset')));
  }

  /** Updates the known nodes in the background, if that is due and the token may read the cluster. */
  learn() {
    if (this.options.learn === false) return;
    this.nodes.refresh(async () => this.options.membership ?? this.#fetchRoster());
  }

  /** Asks a node for the members. Once it has been refused without a credential, it sends nothing until there is one. */
  async #fetchRoster() {
    const caller = this.with({ retry_ms: 0, signal: undefined }), credential = caller.credentialOf({});
    const anonymous = !await credential.token();
    if (anonymous && this.nodes.hidesMembers) throw new Error('the membership needs a credential');
    const read = async (/** @type {Answer} */ response) => (
      { ...JSON.parse(await response.text()), stale: isStale(response.headers) }
    );
    return caller.send('GET', '/v1/cluster', { credential }, fetchWhole, read, 'discovery').catch(error => {
      if (anonymous && error?.status === 401) this.nodes.hidesMembers = true;
      throw error;
    });
  }

  /**
   * Returns the retry policy of one call: a function that waits before the next attempt, or throws the final error.
   * Its result tells whether a write may have taken effect.
   * @param {Route} route
   * @param {boolean} [writes]
   * @param {Patience} [patience]
   * @param {Call} [call]
   * @param {Allowance} [allowance] the call's use of the retry budget; streams do not use the budget
   */
  retryPolicy(route, writes = false, patience = new Patience(), call = {}, allowance = undefined) {
    const failed = new Set();
    let attempts = 0, unknown = false;
    return async (/** @type {Node} */ node, /** @type {any} */ cause, callsSet = false) => {
      const { signal, wait_for_nodes } = this.options;
      if (signal?.aborted) throw signal.reason;
      const message = `${node.url}: ${cause.cause?.message ?? cause.message}`;
      const error = cause instanceof KissVDBError ? cause
        : new KissVDBError({ error: 'unreachable', message, retryable: true }, { cause });
      attempts++;
      const reason = cause.cause?.code; // Browsers do not report this code.
      const fromProxy = error instanceof ProxyError;
      unknown ||= writes && !(fromProxy && error.refused) && !NOT_CONNECTED.includes(reason)
        && ['unreachable', 'timeout', 'internal'].includes(error.code);
      if (!unknown) call.group?.retract();
      if (error.code === 'unreachable') route.noteSilence(node, cause);
      const outage = NOT_CONNECTED.includes(reason) || ['no_leader', 'stale_read'].includes(error.code);
      if (attempts === 1 || !outage) patience.renew();
      const failedOver = ['unreachable', 'no_leader', 'stale_read'].includes(error.code)
        && await route.failOver(node);
      if (isOverload(error)) route.noteOverload(node);
      const backoff = failedOver && attempts === 1 ? 0 : backoffAfter(error, attempts, patience.deadline);
      const full = error.code === 'insufficient_storage' && attempts === DISK_FULL_ATTEMPTS;
      const neverReached = !wait_for_nodes && this.nodes.unreachable(failed.add(node))
        && (attempts >= MIN_CONTACT_ATTEMPTS || reason === 'UND_ERR_CONNECT_TIMEOUT');
      const final = full || neverReached || (unknown ? call.once : call.tentative && error.code === 'overloaded');
      const mayPass = error.retryable || failedOver || (error.code === 'method_not_allowed' && route.awaitsFileRoute);
      if (mayPass && !final && Date.now() + backoff < patience.deadline) {
        const leaderless = error.code === 'no_leader' && !failedOver; // The node has waited for a leader already.
        if (attempts >= MIN_CONTACT_ATTEMPTS || leaderless) this.onOutage?.(route.excuse ?? error);
        const waiting = (!unknown && call.step?.caller) || signal;
        await sleep(backoff, waiting);
        if (!allowance || await allowance.wait(error, patience.deadline, waiting)) return unknown;
      }
      // If the last attempt got no response, the answer of a node that still runs says more.
      throw finalError(error.code === 'unreachable' ? route.excuse ?? error : error, unknown, callsSet);
    };
  }
}

/** Adds a minimum offset to a request, and returns its URL. A browser caches preflights by URL, so the offset goes into a
 *  header if the request needs a preflight anyway. Otherwise it goes into the URL, which keeps the request free of one.
 *  @type {(url: string, headers: Headers, offset: number) => string} */
function withMinOffset(url, headers, offset) {
  if (offset === 0) return url;
  if (!needsPreflight(headers)) return `${url}&min_offset=${offset}`;
  headers.set('Kiss-Min-Offset', `${offset}`);
  return url;
}

/** Returns the error of a call that ends with `error`, given whether an attempt may have taken effect.
 *  @type {(error: KissVDBError, unknown: boolean, callsSet: boolean) => KissVDBError} */
function finalError(error, unknown, callsSet) {
  const mayHaveOtherText = callsSet && !REPLAYED.has(error); // An earlier attempt may have run an earlier text.
  const inconclusive = error.retryable || error instanceof ProxyError || INCONCLUSIVE.includes(error.code);
  if (!unknown || !(inconclusive || mayHaveOtherText)) return error;
  const message = `the write may have taken effect: ${error.message}`;
  return new KissVDBError({ error: 'unknown_outcome', message }, { cause: error });
}

/**
 * A template tag that builds a path, escaping the interpolated names.
 * @param {TemplateStringsArray} parts
 * @param {string[]} names
 */
export function path(parts, ...names) {
  return String.raw({ raw: parts }, ...names.map(name => {
    if (!name || /^\.\.?$|\p{Surrogate}/u.test(name)) { // Such a name cannot be represented in a URL.
      throw invalid(`${JSON.stringify(name)} is not a valid key, id or collection: a URL cannot represent it`);
    }
    return encodeURIComponent(name);
  }));
}

/** Returns the pause after a number of failed attempts. After `overloaded`, the pause that the node asks for does not
 *  apply to the first retry, which may go to another node, and does not end a call before its deadline.
 *  @type {(error: KissVDBError, attempts: number, deadline: number) => number} */
function backoffAfter({ code, retry_after_ms }, attempts, deadline) {
  const usual = Math.min(10 * 2 ** attempts, MAX_BACKOFF) * (0.5 + Math.random());
  if (!retry_after_ms) return usual;
  const asked = retry_after_ms * (1 + Math.random() / 4);
  return code === 'overloaded' && (attempts === 1 || Date.now() + asked >= deadline) ? usual : asked;
}

/** Returns whether a delay of a call could block other clients or lose a lock: the call belongs to an open SQL
 *  transaction, or renews an expiry.
 *  @type {(path: string, call: Call) => boolean} */
function holdsLock(path, { step, body }) {
  if (!path.startsWith('/v1/sql/')) return path.endsWith('/touch');
  return path !== '/v1/sql/begin' && Boolean(step ?? body?.transaction);
}

/** @type {(method: string, path: string, call: Call) => Purpose} */
function purposeOf(method, path, { reads = method === 'GET', step }) {
  if (!reads) return 'write';
  if (STATUS_PATHS.includes(path)) return 'status';
  return step ? 'pinned' : 'read'; // The unreplicated statements of an SQL transaction are on one node.
}

/** Returns the parts of `body` that are updates by filter, and so may contain `storeTime()`.
 *  @type {(method: string, path: string, body: any) => object[]} */
function updatesIn(method, path, body) {
  if (method !== 'POST') return [];
  if (/^\/v1\/doc\/[^/]+\/update$/.test(path)) return [body];
  const operations = path === '/v1/tx' && Array.isArray(body?.operations) ? body.operations : [];
  return operations.filter((/** @type {any} */ operation) => operation?.op === 'doc.update');
}
