// The stream of events, and responses that consist of lines.

import { CHECK_INTERVAL } from './call.js';
import { checkValues } from './check.js';
import { KissVDBError } from './error.js';
import { fetchStream } from './http.js';

/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./filter.js').Filter} Filter */

/** How often the node of a stream is probed. */
const STREAM_CHECK_INTERVAL = 5_000;
/** How long a response body may deliver nothing. Streams send a keepalive every 15 s. */
const IDLE_TIMEOUT = 25_000;

const IDLE = new Error('the node was silent for too long');

/**
 * @typedef {object} Selection selects the events of a stream; by default all
 * @property {string[]} [types]
 * @property {string} [key_prefix]
 * @property {string} [collection] of documents or vectors
 * @property {Filter} [filter] with `collection`: only matching documents, or vectors with matching metadata
 * @property {string[]} [tables] only SQL statements that changed one of these tables
 */

/**
 * @typedef {object} Start
 * @property {number | 'now' | 'oldest'} [since] the offset after which the stream starts; 0 by default
 * @property {boolean} [snapshot] start with the current state of the selected items
 * @property {boolean} [progress] also yield the position while no event is selected
 */

/**
 * @typedef {object} Event a change, or a `gap`, `snapshot`, `caught_up` or `progress` marker
 * @property {string} type
 * @property {number} offset its position in the stream
 * @property {any} data as described in docs/STREAM.md; see also RowChange
 * @property {number} [ts_ms]
 * @property {[number, number]} [tx] the first and last offset of its transaction
 */

/** Implements `KissVDB.stream`.
 *  @type {(caller: Caller, options: Selection & Start) => AsyncGenerator<Event, void>} */
export async function* streamEvents(caller, options) {
  const { since, snapshot, progress, ...selection } = checkValues(options);
  /** @type {string | undefined} The cluster and the grants of the last connection. */
  let scope;
  /** The offset of the last event; undefined = a snapshot is due. */
  let at = since ?? (snapshot ? undefined : 0);
  const openBy = Date.now() + (caller.options.retry_ms ?? 0);
  for (let retry = caller.retryPolicy(), from = at; ; from = at) {
    const start = snapshot ? { snapshot: 1, lastEventId: at } : { since: at };
    const request = await caller.request('GET', '/v1/stream', { query: { ...selection, ...start, progress: 1 } });
    const connection = caller.nodes.connect(STREAM_CHECK_INTERVAL, Infinity, caller.options.signal);
    // A view waits for the end of a transaction. If the last event of that is not selected, nodes of version 0.2
    // report the position only after 15 s, but at once on a new connection.
    let txEnd = 0;
    const idleTimeout = () => (snapshot && Number(at) < txEnd ? CHECK_INTERVAL : IDLE_TIMEOUT);
    try {
      const response = await caller.attempt(connection, request, fetchStream), before = scope;
      if (at === 'now') at = Number(response.headers.get('Kiss-Offset'));
      scope = `${response.headers.get('Kiss-Cluster')} ${grants(request.init.headers.get('Authorization') ?? '')}`;
      if (snapshot && at !== undefined && scope !== (before ?? scope)) { // the last snapshot is of other data
        at = undefined;
        await response.body?.cancel();
        continue;
      }
      for await (const { event, id, data } of eventsOf(linesOf(response, connection.signal, idleTimeout))) {
        if (event === 'expired') {
          const renewed = typeof caller.options.key === 'function';
          throw new KissVDBError({ error: 'unauthorized', message: 'the token has expired', retryable: renewed });
        }
        const payload = caller.parse(data), change = 'type' in payload; // otherwise a control frame
        const offset = payload.to_offset ?? payload.head ?? payload.offset, loading = at === undefined;
        const position = event === 'caught_up' || event === 'progress';
        if (event === 'snapshot') {
          at = undefined;
        } else if (id || position) {
          at = offset;
        } else if (!snapshot || !change) {
          continue; // hello, or a control frame of a newer server
        }
        txEnd = payload.tx?.[1] ?? txEnd;
        caller.session.offset = Math.max(caller.session.offset, offset); // a read after an event reflects it
        if (!position || progress || loading) yield change ? payload : { type: event, offset, data: payload };
      }
      throw new Error('the stream has ended');
    } catch (error) {
      if (error instanceof KissVDBError && error.code === 'rate_limited' && !scope && Date.now() > openBy) throw error;
      if (at !== from) retry = caller.retryPolicy(); // the connection worked: reset the backoff
      if (error !== IDLE || idleTimeout() === IDLE_TIMEOUT) await retry(connection.node, error);
    } finally {
      connection.close();
    }
  }
}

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
 *  @type {(response: Response, signal?: AbortSignal, idleTimeout?: () => number) => AsyncGenerator<string, void>} */
export async function* linesOf({ body }, signal, idleTimeout = () => IDLE_TIMEOUT) {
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
