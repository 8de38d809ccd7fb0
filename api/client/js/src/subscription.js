// Subscriptions to server-sent events.

import { IDLE, IDLE_TIMEOUT, eventsOf, textOf } from './body.js';
import { KissVDBError } from './error.js';
import { fetchStream } from './http.js';
import { PAGE_LEFT } from './page.js';
import { Reconnector } from './reconnector.js';
import { abortable } from './wait.js';

/** @typedef {import('./call.js').Call} Call */
/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./reconnector.js').Handover} Handover */

/** Ends a connection without marking its node as failed. */
export const REOPEN = new Error('the stream must be opened again');
/** The reason with which a subscription is aborted when its consumer ends it. */
const STOPPED = new Error('the consumer has ended the stream');
/** The member of a generator in which `useLive` passes `Caller.onOutage`. */
const ON_OUTAGE = Symbol.for('kissvdb.onOutage');

/**
 * @template T
 * @typedef {object} Feed the state that a stream or a live query keeps across its connections
 * @property {number | string | undefined} at its position, which changes when a connection makes progress
 * @property {string | undefined} cluster the cluster that the position belongs to
 * @property {() => Call} call returns the parameters and the body for the next connection
 * @property {(headers: Headers, credential: string) => void} opened records that a node has accepted a connection
 * @property {(frame: Record<string, string>, data: any) => T | undefined} advance returns the item of a frame, if any
 * @property {() => void} [consumed] records that the consumer has asked for the next item
 * @property {(error: unknown) => void} [broken] records that a connection, or an attempt to open one, has failed;
 *   it may throw to end the subscription
 * @property {() => number} idleTimeout returns how long the connection may be silent; if a timeout below IDLE_TIMEOUT
 *   passes, the node does not count as failed
 */

/** Yields the items of a feed, failing over from node to node, until an error is final.
 *  @type {<T extends {offset: number}>(caller: Caller, method: string, path: string, feed: Feed<T>,
 *    handover?: Handover) => AsyncGenerator<T, void>} */
export async function* subscribe(caller, method, path, feed, handover = undefined) {
  const { session, options: { signal } } = caller;
  for (const reconnector = new Reconnector(caller, method, path, handover); ;) {
    const from = feed.at;
    const request = await reconnector.request(feed.call());
    const connection = await reconnector.connect();
    try {
      const response = await caller.attempt(connection, request, fetchStream);
      reconnector.opened(response.headers);
      feed.opened(response.headers, request.init.headers.get('Authorization') ?? '');
      for await (const frame of eventsOf(textOf(response, connection.signal, () => feed.idleTimeout()))) {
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
      feed.broken?.(error);
      if (feed.at !== from) reconnector.advanced();
      const reopens = error === REOPEN || connection.signal.reason === PAGE_LEFT
        || (error === IDLE && feed.idleTimeout() !== IDLE_TIMEOUT);
      if (!reopens) await abortable(reconnector.recover(connection.node, error), signal);
    } finally {
      connection.close();
    }
  }
}

/**
 * Returns the items of `open` as a generator whose `return` and `throw` take effect at once, and end a pending `next`.
 * An ordinary generator would first wait for its next item, which may never come.
 * @type {<T>(caller: Caller, open: (caller: Caller) => AsyncGenerator<T, void>) => AsyncGenerator<T, void>}
 */
export function stoppable(caller, open) {
  const { signal } = caller.options, controller = new AbortController();
  const own = caller.with({ signal: controller.signal }), items = open(own);
  const abort = () => controller.abort(signal?.reason);
  async function* relay() {
    signal?.throwIfAborted();
    signal?.addEventListener('abort', abort);
    try {
      for await (const item of items) yield item;
    } catch (error) {
      if (error !== STOPPED) throw error;
    } finally {
      signal?.removeEventListener('abort', abort);
    }
  }
  const generator = beforeExit(relay(), () => controller.abort(STOPPED));
  own.onOutage = error => /** @type {any} */ (generator)[ON_OUTAGE]?.(error);
  return generator;
}

/** Makes `return` and `throw` of a generator call `stop` at once, even if a `next` is pending.
 *  @type {<T>(generator: AsyncGenerator<T, void>, stop: () => void) => AsyncGenerator<T, void>} */
export function beforeExit(generator, stop) {
  for (const name of /** @type {const} */ (['return', 'throw'])) {
    const finish = generator[name].bind(generator);
    generator[name] = (/** @type {any} */ value) => {
      stop();
      return finish(value);
    };
  }
  return generator;
}
