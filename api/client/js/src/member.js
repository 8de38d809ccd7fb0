// A live query that may share its connection with others.

import { grantsOf } from './claims.js';
import { Literal, stringify } from './json.js';
import { abortable } from './wait.js';

/** @typedef {import('./call.js').Caller} Caller */
/** @template T @typedef {import('./live.js').LiveResults<T>} LiveResults */

/** The number of statements that a node accepts on one connection. */
export const MAX_LIVE_STATEMENTS = 16;
/** The fields of a body that apply to all its statements. */
const ROW_FORMAT = ['rows', 'big_integers', 'infinity'];

/** @type {WeakMap<object, number>} Numbers the objects and functions that `identify` has seen. */
const IDENTITIES = new WeakMap();
let identities = 0;

/** Returns whether a body of `POST /v1/sql/live` means the same if its statements are part of a longer list.
 *  @type {(body: any) => boolean} */
export function mayBundle(body) {
  const { statements, sql, params, ...format } = body ?? {};
  if (Object.keys(format).some(name => !ROW_FORMAT.includes(name))) return false;
  if (statements === undefined) return typeof sql === 'string';
  return Array.isArray(statements) && statements.length > 0 && statements.length <= MAX_LIVE_STATEMENTS
    && sql === undefined && params === undefined;
}

/** Returns the body that asks for the statements of several members of one kind. A single member keeps its own body.
 *  @type {(members: Member[]) => object} */
export function bodyOf(members) {
  if (members.length === 1) return members[0].body;
  return { ...members[0].format, statements: new Literal(`[${members.map(member => member.statements)}]`) };
}

/**
 * One call of `live`, `liveAll` or `liveCall`, which outlasts the connections that serve it. It holds only its latest
 * results, as JSON text, and parses them when its loop asks for them.
 */
export class Member {
  /** Members may share a connection if their kinds are equal. The kind covers the user, the options, the format, and
   *  whether the member is known to need the leader. */
  kind = '';
  /** The token with which the member has begun, or with which a node has last accepted it. */
  token = '';
  /** Whether a node has accepted the member. */
  accepted = false;
  /** The offset and the cluster of the latest results. */
  offset = 0;
  cluster = '';
  /** The bytes of the latest results. */
  size = 0;
  /** The largest number of members on its connection. */
  maxGroupSize = Infinity;
  /** How often in a row its connection has failed for a cause that no member has had alone. */
  groupFailures = 0;
  /** Whether the loop gets the next results even if they have not changed, as it does after a reconnect. */
  repeats = false;
  ended = false;

  /** @type {string[]} */ #results = [];
  /** Whether the loop has not seen the latest results. */
  #unseen = false;
  #needsLeader = false;
  /** @type {unknown} */ #error;
  #wake = () => {};

  /**
   * @param {Caller} caller
   * @param {any} body must satisfy `mayBundle`; it is encoded now, because the caller may change it afterwards
   */
  constructor(caller, body) {
    const { sql, params, statements = [{ sql, params }] } = body;
    const { signal, parse, ...options } = caller.options;
    const given = Object.entries(options).filter(([, value]) => value !== undefined).sort(([a], [b]) => (a < b ? -1 : 1));
    this.caller = caller;
    this.body = new Literal(stringify(body));
    this.format = Object.fromEntries(ROW_FORMAT.map(name => [name, body[name]]));
    this.statements = stringify(statements).slice(1, -1);
    /** @type {unknown[]} */ this.texts = statements.map((/** @type {any} */ statement) => statement?.sql);
    /** @type {number} */ this.count = statements.length;
    /** The part of the kind that never changes. */
    this.settings = stringify([this.format, [caller.session, caller.user, ...given.flat()].map(identify)]);
  }

  /** @param {string} token */
  actAs(token) {
    this.token = token;
    this.kind = this.settings + grantsOf(token) + this.#needsLeader;
  }

  /** Records that the member cannot start without a leader, like a bearer's call of a public query. */
  noteNeedOfLeader() {
    this.#needsLeader = true;
    this.actAs(this.token);
  }

  /** Takes the results of a run. The loop wakes only if they differ from the previous results.
   *  @type {(results: string[], offset: number, cluster: string) => void} */
  receive(results, offset, cluster) {
    const changed = cluster !== this.cluster || results.some((result, i) => result !== this.#results[i]);
    this.offset = offset;
    this.cluster = cluster;
    if (!changed && !this.repeats) return;
    this.#results = results;
    this.size = new TextEncoder().encode(results.join('')).length;
    this.repeats = false;
    this.#unseen = true;
    this.#wake();
  }

  /** Makes the loop throw, once it has seen the latest results.
   *  @param {unknown} error */
  end(error) {
    if (this.ended) return;
    this.ended = true;
    this.#error = error;
    this.#wake();
  }

  /** Waits for results that the loop has not seen.
   *  @returns {Promise<LiveResults<any>>} */
  async next() {
    const { signal } = this.caller.options;
    if (!this.#unseen && !this.ended) await abortable(new Promise(resolve => { this.#wake = () => resolve(0); }), signal);
    signal?.throwIfAborted();
    if (!this.#unseen) throw this.#error;
    this.#unseen = false;
    const { results } = this.caller.parse(`{"offset":${this.offset},"results":[${this.#results}]}`);
    return { offset: this.offset, results };
  }
}

/** Returns a value that JSON can represent, and that is equal only for identical arguments.
 *  @type {(value: any) => unknown} */
function identify(value) {
  if (Object(value) !== value) return `${value}`;
  if (!IDENTITIES.has(value)) IDENTITIES.set(value, ++identities);
  return IDENTITIES.get(value);
}
