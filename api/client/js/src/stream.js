// The stream of events.

import { IDLE_TIMEOUT } from './body.js';
import { CHECK_INTERVAL } from './call.js';
import { checkValues } from './check.js';
import { grantsOf } from './claims.js';
import { REOPEN, subscribe } from './subscription.js';

/** @template T @typedef {import('./check.js').Input<T>} Input */
/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./filter.js').Filter} Filter */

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
 *  @type {(caller: Caller, options: Input<Selection> & Start) => AsyncGenerator<Event, void>} */
export async function* streamEvents(caller, options) {
  const { since, cluster, snapshot, progress, ...selection } = checkValues(options);
  const lastSeen = since ? caller.session.cluster : undefined;
  const cursor = new StreamCursor(selection, { since, snapshot, cluster: cluster || lastSeen || '' });
  for await (const event of subscribe(caller, 'GET', '/v1/stream', cursor)) {
    if (progress || cursor.loading || (event.type !== 'caught_up' && event.type !== 'progress')) yield event;
  }
}

/** The Feed of a stream. */
class StreamCursor {
  #selection;
  #snapshot;
  /** The last offset of the newest transaction that the current connection has delivered. */
  #txEnd = 0;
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
  /** Whether the last event belonged to a snapshot. */
  loading = false;

  /**
   * @param {Input<Selection>} selection
   * @param {Start} start
   */
  constructor(selection, { since, cluster, snapshot }) {
    /** The offset of the last event, or undefined if a snapshot is needed. */
    this.at = since ?? (snapshot ? undefined : 0);
    /** The cluster that the offset belongs to, if it is known. */
    this.cluster = cluster;
    this.#selection = selection;
    this.#snapshot = snapshot;
  }

  call() {
    const start = this.#snapshot ? { snapshot: 1, lastEventId: this.at } : { since: this.at };
    return { query: { ...this.#selection, ...start, progress: 1 } };
  }

  /** The timeout is short while a view waits for the end of a transaction. If the transaction's last event is not
   *  selected, nodes of version 0.2 report progress only after 15 s, but they report it at once on a new connection. */
  idleTimeout() { return this.#snapshot && Number(this.at) < this.#txEnd ? CHECK_INTERVAL : IDLE_TIMEOUT; }

  /** Records the response header and the credential of a new connection.
   *  @type {(headers: Headers, credential: string) => void} */
  opened(headers, credential) {
    this.#responder = headers.get('Kiss-Cluster') ?? '';
    if (this.at === 'now' && this.#responder) { // A reconnect resumes from this offset.
      this.at = Number(headers.get('Kiss-Offset'));
      this.cluster = this.#responder;
    }
    const granted = grantsOf(credential);
    this.#outdated ||= this.#connected && granted !== this.#grants;
    this.#grants = granted;
    this.#connected = true;
    this.#txEnd = 0;
  }

  /** Advances past a frame, and returns its event unless it is to be skipped.
   *  @type {(frame: Record<string, string>, data: any) => Event | undefined} */
  advance(frame, data) {
    this.loading = this.at === undefined;
    const event = frame.event === 'hello' ? this.#handleHello(data) : this.#handleEvent(frame, data);
    if (!event) return undefined;
    event.cluster = this.cluster;
    this.#txEnd = event.tx?.[1] ?? this.#txEnd;
    return event;
  }

  /** @type {(frame: Record<string, string>, data: any) => Event | undefined} */
  #handleEvent({ event: type, id }, data) {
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
