// The stream of events, and responses that consist of lines.

import { CHECK_INTERVAL } from './call.js';
import { checkValues } from './check.js';
import { KissVDBError } from './error.js';
import { fetchStream } from './http.js';
import { Reconnector } from './reconnector.js';

/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./filter.js').Filter} Filter */

/** How long a response body may deliver nothing. Streams send a keepalive every 15 s. */
export const IDLE_TIMEOUT = 25_000;

const IDLE = new Error('the node was silent for too long');
/** Ends a connection without marking its node as failed. */
const REOPEN = new Error('the stream must be opened again');

/**
 * @typedef {object} Selection selects the events of a stream; by default all
 * @property {string[]} [types]
 * @property {string} [key_prefix]
 * @property {string} [collection] a collection of documents or vectors
 * @property {Filter} [filter] with `collection`: only matching documents, or vectors with matching metadata
 * @property {string[]} [tables] only SQL statements that changed one of these tables
 */

/**
 * @typedef {object} Start
 * @property {number | 'now' | 'oldest'} [since] the offset after which the stream starts; 0 by default
 * @property {string} [cluster] the cluster that was stored with `since`; by default the last that the client saw
 * @property {boolean} [snapshot] start with the current state of the selected items
 * @property {boolean} [progress] also yield the position while no event is selected
 */

/**
 * @typedef {object} Event a change, or a `gap`, `snapshot`, `caught_up` or `progress` marker
 * @property {string} type
 * @property {number} offset its position in the stream
 * @property {string} [cluster] the cluster that the offset belongs to; every event of a stream has it
 * @property {any} data as described in docs/STREAM.md; see also RowChange
 * @property {number} [ts_ms]
 * @property {[number, number]} [tx] the first and last offset of its transaction
 */

/** Implements `KissVDB.stream`.
 *  @type {(caller: Caller, options: Selection & Start) => AsyncGenerator<Event, void>} */
export async function* streamEvents(caller, options) {
  const { since, cluster, snapshot, progress, ...selection } = checkValues(options);
  const { session } = caller, lastSeen = since ? session.cluster : undefined;
  const cursor = new StreamCursor({ since, snapshot, cluster: cluster || lastSeen || '' });
  for (const reconnector = new Reconnector(caller); ;) {
    const from = cursor.at, start = snapshot ? { snapshot: 1, lastEventId: from } : { since: from };
    const request = await reconnector.request({ ...selection, ...start, progress: 1 });
    const connection = await reconnector.connect();
    // Use a short timeout while a view waits for the end of a transaction. If the transaction's last event is not
    // selected, nodes of version 0.2 report progress only after 15 s, but they report it at once on a new connection.
    let txEnd = 0;
    const idleTimeout = () => (snapshot && Number(cursor.at) < txEnd ? CHECK_INTERVAL : IDLE_TIMEOUT);
    try {
      const response = await caller.attempt(connection, request, fetchStream);
      reconnector.opened(response.headers);
      cursor.opened(response.headers, request.init.headers.get('Authorization') ?? '');
      for await (const frame of eventsOf(linesOf(response, connection.signal, idleTimeout))) {
        if (frame.event === 'expired') {
          const renewed = typeof caller.options.key === 'function';
          throw new KissVDBError({ error: 'unauthorized', message: 'the token has expired', retryable: renewed });
        }
        const loading = cursor.at === undefined, event = cursor.advance(frame, caller.parse(frame.data));
        if (!event) continue;
        event.cluster = cursor.cluster;
        txEnd = event.tx?.[1] ?? txEnd;
        // Advance the session, so that later reads reflect this event.
        if (!session.cluster || session.cluster === event.cluster) {
          session.offset = Math.max(session.offset, event.offset);
        }
        if (progress || loading || (event.type !== 'caught_up' && event.type !== 'progress')) yield event;
      }
      throw new Error('the stream has ended');
    } catch (error) {
      connection.close();
      if (cursor.at !== from) reconnector.advanced();
      const reopens = error === REOPEN || (error === IDLE && idleTimeout() !== IDLE_TIMEOUT);
      if (!reopens) await reconnector.recover(connection.node, error);
    } finally {
      connection.close();
    }
  }
}

/** The position of a stream, across reconnects. */
class StreamCursor {
  #snapshot;
  /** Whether the position belonged to an unrelated cluster, and the gap event for that has not been yielded yet. */
  #gapDue = false;
  /** The cluster that the last connection named in its header. */
  #responder = '';
  /** The permissions of the credential that the last connection used. */
  #grants = '';
  /** Whether the permissions have changed since the last snapshot. */
  #outdated = false;
  /** Whether a node has accepted the stream. */
  #connected = false;

  /** @param {Start} start */
  constructor({ since, cluster, snapshot }) {
    /** The offset of the last event, or undefined if a snapshot is needed. */
    this.at = since ?? (snapshot ? undefined : 0);
    /** The cluster that the offset belongs to, if it is known. */
    this.cluster = cluster;
    this.#snapshot = snapshot;
  }

  /** Records the response header and the credential of a new connection.
   *  @type {(headers: Headers, credential: string) => void} */
  opened(headers, credential) {
    this.#responder = headers.get('Kiss-Cluster') ?? '';
    if (this.at === 'now' && this.#responder) { // A reconnect resumes from this offset.
      this.at = Number(headers.get('Kiss-Offset'));
      this.cluster = this.#responder;
    }
    const granted = grants(credential);
    this.#outdated ||= this.#connected && granted !== this.#grants;
    this.#grants = granted;
    this.#connected = true;
  }

  /** Advances past a frame, and returns its event unless it is to be skipped.
   *  @type {(frame: Record<string, string>, data: any) => Event | undefined} */
  advance({ event: type, id }, data) {
    if (type === 'hello') return this.#handleHello(data);
    const offset = data.to_offset ?? data.head ?? data.offset, change = 'type' in data;
    if (type === 'gap' && offset === this.at) return undefined; // This gap was already reported after the hello frame.
    if (type === 'snapshot') {
      this.at = undefined;
      this.#outdated = false;
    } else if (id || type === 'caught_up' || type === 'progress') {
      this.at = offset;
    } else if (!this.#snapshot || !change) {
      return undefined; // Ignore an unknown control frame from a newer server.
    }
    return change ? data : { type, offset, data };
  }

  /** Checks the cluster id of a new connection, and returns a gap event if the cluster has changed. The client compares
   *  the ids itself, because older nodes ignore the request header Kiss-Cluster, and sending it would cost a CORS
   *  preflight.
   *  @type {(hello: {cluster: string, oldest: number}) => Event | undefined} */
  #handleHello(hello) {
    const cluster = this.#responder || hello.cluster;
    if (!cluster || this.at === 'now') throw new Error('the node has not joined a cluster yet');
    const resumes = this.#resumesIn(cluster);
    this.cluster = cluster;
    if (!resumes) {
      this.at = this.#snapshot ? undefined : 0;
      this.#gapDue = !this.#snapshot;
      throw REOPEN;
    }
    if (!this.#gapDue) return undefined;
    const offset = hello.oldest - 1;
    this.at = offset;
    this.#gapDue = false;
    const data = { from_offset: 1, to_offset: offset, dropped: offset, reason: 'other_cluster' };
    return { type: 'gap', offset, data };
  }

  /** Returns whether the position is valid in `cluster`. It is also valid in a cluster restored from a backup of the
   *  original cluster, which reports any gap itself.
   *  @type {(cluster: string) => boolean} */
  #resumesIn(cluster) {
    const origin = this.cluster || cluster;
    if (this.#snapshot) return this.at === undefined || (origin === cluster && !this.#outdated);
    return origin === cluster || this.#gapDue || this.at === 'oldest' || restoredFrom(cluster, origin);
  }
}

/** Returns whether `cluster` was restored from a backup of `parent`. The id of a restored cluster contains the first
 *  digits of its parent's id.
 *  @type {(cluster: string, parent: string) => boolean} */
function restoredFrom(cluster, parent) { return cluster.length === 32 && parent.startsWith(cluster.slice(10, 18)); }

/** Returns a string that is equal for credentials that grant the same access: the claims of a token, except those
 *  that a renewal changes.
 *  @param {string} credential */
function grants(credential) {
  try {
    const claims = JSON.parse(atob(credential.split('.')[1].replace(/-/g, '+').replace(/_/g, '/')));
    const lasting = Object.entries(claims).filter(([name]) => !['exp', 'iat', 'nbf', 'jti'].includes(name));
    return JSON.stringify(lasting.sort());
  } catch {
    return credential;
  }
}

/** Yields the lines of a response. It throws IDLE if no data arrives within the idle timeout.
 *  @type {(response: Response, signal: AbortSignal | undefined, idleTimeout: () => number)
 *    => AsyncGenerator<string, void>} */
export async function* linesOf({ body }, signal, idleTimeout) {
  const reader = /** @type {ReadableStream<Uint8Array>} */ (body).getReader(), decoder = new TextDecoder();
  /** @type {Error | undefined} */ let stopped;
  const stop = (/** @type {any} */ reason) => {
    stopped = reason instanceof Error ? reason : signal?.reason;
    reader.cancel().catch(() => {});
  };
  signal?.addEventListener('abort', stop);
  try {
    for (let rest = ''; ;) {
      const timer = setTimeout(stop, idleTimeout(), IDLE);
      const { done, value } = await reader.read().finally(() => clearTimeout(timer));
      if (stopped) throw stopped;
      if (done) return;
      const parts = decoder.decode(value, { stream: true }).split('\n');
      parts[0] = rest + parts[0];
      rest = parts.pop() ?? '';
      yield* parts;
    }
  } finally {
    signal?.removeEventListener('abort', stop);
    reader.cancel().catch(() => {});
  }
}

/** Parses server-sent events.
 *  @type {(lines: AsyncIterable<string>) => AsyncGenerator<Record<string, string>, void>} */
async function* eventsOf(lines) {
  /** @type {Record<string, string>} */ let frame = {};
  for await (const line of lines) {
    const colon = line.indexOf(':');
    if (colon > 0) {
      frame[line.slice(0, colon)] = line.slice(colon + 1).trimStart();
    } else if (!line) {
      if (frame.data) yield frame;
      frame = {};
    }
  }
}
