// Subscriptions to server-sent events, and responses that consist of lines.

import { KissVDBError } from './error.js';
import { fetchStream } from './http.js';
import { Reconnector } from './reconnector.js';

/** @typedef {import('./call.js').Call} Call */
/** @typedef {import('./call.js').Caller} Caller */

/** How long a response body may deliver nothing. Streams send a keepalive every 15 s. */
export const IDLE_TIMEOUT = 25_000;

const IDLE = new Error('the node was silent for too long');
/** Ends a connection without marking its node as failed. */
export const REOPEN = new Error('the stream must be opened again');

/**
 * @template T
 * @typedef {object} Feed the state that a stream or a live query keeps across its connections
 * @property {number | string | undefined} at its position, which changes when a connection makes progress
 * @property {string | undefined} cluster the cluster that the position belongs to
 * @property {() => Call} call returns the parameters and the body for the next connection
 * @property {(headers: Headers, credential: string) => void} opened records that a node has accepted a connection
 * @property {(frame: Record<string, string>, data: any) => T | undefined} advance returns the item of a frame, if any
 * @property {() => void} [consumed] records that the consumer has asked for the next item
 * @property {() => number} idleTimeout returns how long the connection may be silent; if a timeout below IDLE_TIMEOUT
 *   passes, the node does not count as failed
 */

/** Yields the items of a feed, failing over from node to node, until an error is final.
 *  @type {<T extends {offset: number}>(caller: Caller, method: string, path: string, feed: Feed<T>)
 *    => AsyncGenerator<T, void>} */
export async function* subscribe(caller, method, path, feed) {
  const { session } = caller;
  for (const reconnector = new Reconnector(caller, method, path); ;) {
    const from = feed.at;
    const request = await reconnector.request(feed.call());
    const connection = await reconnector.connect();
    try {
      const response = await caller.attempt(connection, request, fetchStream);
      reconnector.opened(response.headers);
      feed.opened(response.headers, request.init.headers.get('Authorization') ?? '');
      for await (const frame of eventsOf(linesOf(response, connection.signal, () => feed.idleTimeout()))) {
        if (frame.event === 'expired') {
          const renewed = typeof caller.options.key === 'function';
          throw new KissVDBError({ error: 'unauthorized', message: 'the token has expired', retryable: renewed });
        }
        const item = feed.advance(frame, caller.parse(frame.data));
        if (!item) continue;
        // Advance the session, so that later reads reflect this item.
        if (!session.cluster || session.cluster === feed.cluster) {
          session.offset = Math.max(session.offset, item.offset);
        }
        yield item;
        feed.consumed?.();
      }
      throw new Error('the stream has ended');
    } catch (error) {
      connection.close();
      if (feed.at !== from) reconnector.advanced();
      const reopens = error === REOPEN || (error === IDLE && feed.idleTimeout() !== IDLE_TIMEOUT);
      if (!reopens) await reconnector.recover(connection.node, error);
    } finally {
      connection.close();
    }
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
