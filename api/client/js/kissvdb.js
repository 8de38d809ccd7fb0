// Code generated from the modules in api/client/js/src. DO NOT EDIT.

/**
 * A client for KissVDB, for browsers and for Node 26 or later.
 *
 *     const db = new KissVDB(['http://10.0.0.1:9917', 'http://10.0.0.2:9917'], { key });
 *     await db.put('job:1', { state: 'waiting' }, { ttl_ms: 3_600_000 });
 *     const job = await db.get('job:1');
 *
 * Arguments and results have the same form as in the HTTP API, which every node documents at /docs.
 *
 * One endpoint is enough: the client discovers the other nodes from it, and fails over to one of them when its node is
 * lost. Every write carries an idempotency key, so it takes effect once however often it is retried. The client reads
 * its own writes on every node.
 *
 * @module
 */

// Response bodies that arrive in parts: lines of JSON, and server-sent events.

/** How long a response body may deliver nothing. Streams send a keepalive every 15 s. */
const IDLE_TIMEOUT = 25_000;

const IDLE = new Error('the node was silent for too long');

/** Yields the text of a response as it arrives, without a leading byte order mark. It throws IDLE if no data arrives
 *  within the idle timeout.
 *  @type {(response: Response, signal: AbortSignal | undefined, idleTimeout: () => number)
 *    => AsyncGenerator<string, void>} */
async function* textOf({ body }, signal, idleTimeout) {
  const reader = /** @type {ReadableStream<Uint8Array>} */ (body).getReader(), decoder = new TextDecoder();
  /** @type {Error | undefined} */ let stopped;
  const stop = (/** @type {any} */ reason) => {
    stopped = reason instanceof Error ? reason : signal?.reason;
    reader.cancel().catch(() => {});
  };
  signal?.addEventListener('abort', stop);
  try {
    for (;;) {
      const timer = setTimeout(stop, idleTimeout(), IDLE);
      const { done, value } = await reader.read().finally(() => clearTimeout(timer));
      if (stopped) throw stopped;
      if (done) return;
      const text = decoder.decode(value, { stream: true });
      if (text) yield text;
    }
  } finally {
    signal?.removeEventListener('abort', stop);
    reader.cancel().catch(() => {});
  }
}

/** Yields the lines of a text that end with LF, several at a time, because each step of an async generator is slow.
 *  @type {(text: AsyncIterable<string>) => AsyncGenerator<string[], void>} */
async function* linesOf(text) {
  let rest = '';
  for await (const part of text) {
    const lines = part.split('\n');
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? '';
    yield lines;
  }
}

/** Replaces CRLF and CR by LF. No part of the text may be empty.
 *  @type {(text: AsyncIterable<string>) => AsyncGenerator<string, void>} */
async function* withLineFeeds(text) {
  let afterCR = false;
  for await (const part of text) {
    const start = afterCR && part.startsWith('\n') ? 1 : 0;
    afterCR = part.endsWith('\r');
    yield part.slice(start).replace(/\r\n?/g, '\n');
  }
}

/** Parses server-sent events into their `event`, `id` and `data`. It skips events that lack a type or data. An id
 *  belongs only to its own event.
 *  @type {(text: AsyncIterable<string>) => AsyncGenerator<Record<string, string>, void>} */
async function* eventsOf(text) {
  /** @type {Record<string, string>} */ let frame = {};
  for await (const lines of linesOf(withLineFeeds(text))) {
    for (const line of lines) {
      const [name, value] = fieldOf(line);
      if (name === 'data') {
        frame.data = frame.data === undefined ? value : `${frame.data}\n${value}`;
      } else if (name === 'event' || name === 'id') {
        frame[name] = value;
      } else if (!line) {
        if (frame.event && frame.data?.trim()) yield frame;
        frame = {};
      }
    }
  }
}

/** Splits a line of an event into its name and its value.
 *  @type {(line: string) => [string, string]} */
function fieldOf(line) {
  const colon = line.indexOf(':');
  if (colon < 0) return [line, ''];
  const start = line[colon + 1] === ' ' ? colon + 2 : colon + 1;
  return [line.slice(0, colon), line.slice(start)];
}

// Errors and their codes.

/**
 * @typedef {'invalid_argument' | 'dim_mismatch' | 'sqlite_error' | 'unauthorized' | 'forbidden' | 'not_found'
 *   | 'not_enabled' | 'method_not_allowed' | 'request_timeout' | 'revision_mismatch' | 'already_exists'
 *   | 'payload_too_large' | 'unsupported_media_type' | 'unprocessable' | 'idempotency_mismatch' | 'idempotency_expired'
 *   | 'internal' | 'no_leader' | 'stale_read' | 'overloaded' | 'timeout' | 'insufficient_storage' | 'unavailable'
 *   | 'transaction_ended' | 'rows_mismatch' | 'documents_mismatch' | 'out_of_range' | 'wrong_type' | 'rate_limited'
 *   | 'drafts_missing' | 'unreachable' | 'unknown_outcome' | 'locked' | 'lock_lost' | 'claim_lost' | 'switch_held'} Code
 *   as described in docs/HTTP.md
 */

/** @typedef {{status: string, error?: {error: Code, message: string}}} Outcome the result of one write in a batch */

/** Maps the messages with which a node recommends another route to messages that recommend a method. */
const WRONG_METHOD = new Map([
  ['the statement only reads: send it to /v1/sql/query', 'the statement only reads: run it with db.query'],
  ['the statement writes: queries only read, /v1/sql/exec writes', 'the statement writes: run it with db.exec'],
]);

/**
 * The error of a failed call. `code` is the node's error code, such as `not_found`, or one of these:
 *
 * - `unreachable`: no node responded.
 * - `unknown_outcome`: a write got no response and may have taken effect. If it had an `idempotency_key`, repeat it
 *   with the same key to learn the outcome. After any other error, a write has not taken effect.
 * - `locked`, `lock_lost`, `claim_lost`: see `KissVDB.lock`, Lock and Job.
 * - `switch_held`: see `Documents.waitForEmbedding`.
 */
export class KissVDBError extends Error {
  /**
   * @param {{error: Code, message: string, retryable?: boolean, operation?: number, request_id?: string,
   *   sqlite_code?: string}} body
   * @param {{status?: number, cause?: unknown, date?: number, retry_after_ms?: number}} [details]
   */
  constructor({ error, message, retryable = false, operation, request_id, sqlite_code }, details = {}) {
    super(WRONG_METHOD.get(message) ?? message, { cause: details.cause });
    this.name = 'KissVDBError';
    this.code = error;
    /** The HTTP status; undefined if there was no response. */
    this.status = details.status;
    /** The time of the response by the node's clock, in ms, truncated to seconds. */
    this.date = details.date;
    this.retryable = retryable;
    /** How long to wait before the next request, if the code is `rate_limited` or `overloaded`. */
    this.retry_after_ms = details.retry_after_ms;
    /** The index of the refused operation of a batch or transaction. */
    this.operation = operation;
    /** The id of the request in the node's log. */
    this.request_id = request_id;
    /** SQLite's extended result code, such as `SQLITE_CONSTRAINT_UNIQUE`. */
    this.sqlite_code = sqlite_code;
    /** The results of the items that `upsertBatch` or `deleteBatch` completed before it failed.
     *  @type {({id: string} & Outcome)[] | undefined} */
    this.results = undefined;
  }
}

/** The statuses with which a proxy reports a temporary failure. */
const PROXY_STATUSES = [429, 502, 503, 504];

/** A response that does not come from a node. */
class ProxyError extends KissVDBError {
  /**
   * @param {string} url
   * @param {number} status
   * @param {string | null} type the Content-Type
   */
  constructor(url, status, type) {
    const error = status === 413 ? 'payload_too_large' : 'unreachable';
    const message = `${url} answers ${status}, but not as a node of KissVDB`;
    // A proxy that reaches no node may answer with an empty stream, so that an EventSource reconnects.
    const retryable = PROXY_STATUSES.includes(status) || (status === 200 && /^text\/event-stream/.test(type ?? ''));
    super({ error, message, retryable }, { status });
    /** Whether the proxy certainly did not forward the request. */
    this.refused = status >= 400 && status < 500 && status !== 408 && status !== 499;
  }
}

/** @param {string} message */
const invalid = message => new KissVDBError({ error: 'invalid_argument', message });

/** Turns a `not_found` error into undefined.
 *  @type {(result: Promise<any>) => Promise<any>} */
function orUndefined(result) {
  return result.catch(error => {
    if (error.code !== 'not_found') throw error;
  });
}

/** Changes the `not_found` of an older node that lacks the route for an action, because callers would mistake it for
 *  a missing collection.
 *  @type {(result: Promise<any>, action: string) => Promise<any>} */
function explainMissingRoute(result, action) {
  return result.catch(error => {
    if (error?.code === 'not_found' && error.message.startsWith('no such route')) {
      error.code = 'method_not_allowed';
      error.message = `the node cannot ${action} until it is upgraded`;
    }
    throw error;
  });
}

/** Changes the error of an older node that lacks the routes for files. That node answers `not_found`, or asks a visitor
 *  for a credential. Callers would mistake these answers for a missing file and for a private file.
 *  @type {(error: KissVDBError, headers: Pick<Headers, 'get'>, isVisitor: boolean) => void} */
function explainMissingFileRoute(error, headers, isVisitor) {
  const isAmbiguous = error.code === 'not_found' || (isVisitor && error.code === 'unauthorized');
  if (!isAmbiguous || headers.get('Kiss-File') !== null) return;
  error.code = 'method_not_allowed';
  error.message = 'no reachable node can transfer files: upgrade the nodes to version 0.10 or later';
}

// Ids that are ordered by time.

/**
 * Returns a UUIDv7. The nodes compare the timestamp of an idempotency key with the timestamps of evicted keys. The UUID
 * need only be unique, not unpredictable, so Math.random suffices.
 * @param {number} time in ms
 * @param {number} [fraction] 12 bits that order the UUIDs of one ms
 */
function uuid(time, fraction = Math.floor(Math.random() * 0x1000)) {
  const hex = time.toString(16).padStart(12, '0'), order = fraction.toString(16).padStart(3, '0');
  const digit = () => Math.floor(Math.random() * 16).toString(16);
  const random = (/** @type {number} */ length) => Array.from({ length }, digit).join('');
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7${order}-8${random(3)}-${random(12)}`;
}

// JSON encoding and parsing without loss of precision, and special values that the nodes interpret.

/** @typedef {number | bigint} Integer a BigInt beyond 2^53 */

/** The objects that `storeTime` has returned. The set tells them from user data that has a `$now` field. */
const STORE_TIMES = new WeakSet();

/** Stands for the store's time in Unix ms, plus an offset, in `updateMatching`. Anywhere else, and within `literal`,
 *  the error is `invalid_argument`.
 *  @type {(offset_ms?: number) => {$now: number}} */
export function storeTime(offset_ms = 0) {
  const time = { $now: offset_ms };
  STORE_TIMES.add(time);
  return time;
}

/** Protects a value in the `set` of `updateMatching`, so that a `$now` in it stays as it is.
 *  @type {(value: any) => {$literal: any}} */
export function literal(value) { return { $literal: value }; }

/** JSON text that is sent verbatim. In arithmetic, it acts as the nearest number. */
class Literal {
  /** @param {string} text */
  constructor(text) {
    this.text = text;
    // These functions are own properties so that structuredClone throws instead of returning an ordinary object.
    this.valueOf = this.toJSON = () => Number(text);
  }
}

/** Returns an SQL parameter that is a REAL even if it is a whole number: `? / 2` is 2 for 5, and 2.5 for `real(5)`.
 *  @type {(number: number) => {valueOf(): number}} */
export function real(number) {
  if (!Number.isFinite(number)) throw invalid(`${number} is not a finite number`);
  return new Literal(`${number}`.replace(/^-?\d+$/, '$&.0'));
}

/** The prefix of the placeholders for literals while JSON is parsed or serialized. */
const MARK = uuid(0);

/**
 * Serializes a value as JSON: a BigInt as an integer, a Uint8Array as a blob, and other typed arrays as numbers.
 * @param {any} body
 * @param {boolean} [exact] ignore a `toJSON` of BigInts
 * @param {object[]} [updates] the parts of `body` that may contain `storeTime()`
 */
function stringify(body, exact = false, updates = []) {
  /** @type {string[]} */ const literals = [];
  const timed = new Set(updates);
  const text = JSON.stringify(body, /** @this {any} */ function (name, value) {
    const own = this[name]; // This is the value before its toJSON method was applied.
    if (timed.has(this) && name !== '$literal') {
      if (typeof value === 'object') timed.add(value);
    } else if (STORE_TIMES.has(value)) {
      throw invalid('storeTime() works only in the filter and set of updateMatching, outside literal()');
    }
    if (own instanceof Literal) return MARK + (literals.push(own.text) - 1);
    const integer = exact && typeof own === 'bigint' ? own : value;
    if (typeof integer === 'bigint') return MARK + (literals.push(`${integer}`) - 1);
    if (own instanceof Uint8Array) return { blob: btoa(Array.from(own, byte => String.fromCharCode(byte)).join('')) };
    return ArrayBuffer.isView(own) ? Array.from(/** @type {Float32Array} */ (own)) : value;
  });
  return literals.length ? text.replace(new RegExp(`"${MARK}(\\d+)"`, 'g'), (_, i) => literals[i]) : text;
}

/**
 * Parses JSON without rounding. An integer that a number would round becomes a BigInt, and a fraction beyond the
 * precision or range of a number becomes a Literal. `exact` reports whether there was either.
 * @param {string} text
 * @param {boolean} [unsafe] make BigInts of all integers beyond 2^53, even if a number would print the same digits
 */
function parseExactly(text, unsafe = false) {
  const integer = /^-?\d+$/;
  const rounded = (/** @type {string} */ token) => (integer.test(token)
    ? !Number.isSafeInteger(Number(token)) && (unsafe || `${Number(token)}` !== token)
    : !Number.isFinite(Number(token)) || /[1-9]\d{16,}[1-9]/.test(token.replace('.', '')));
  const marked = markNumbers(text, rounded);
  const value = JSON.parse(marked, (_, value) => {
    if (typeof value !== 'string' || !value.startsWith(MARK)) return value;
    const token = value.slice(MARK.length);
    return integer.test(token) ? BigInt(token) : new Literal(token);
  });
  return { value, exact: marked !== text };
}

/** Replaces the selected numbers in JSON by placeholders, which are strings that end with the number's text.
 *  @type {(text: string, selects: (number: string) => boolean) => string} */
function markNumbers(text, selects) {
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|(-?\d[\d.eE+-]*)/g, (token, number) => (
    number && selects(number) ? `"${MARK}${number}"` : token
  ));
}

/** Parses JSON in which every integer beyond 2^53 becomes a BigInt.
 *  @type {(text: string) => any} */
const parseIntegers = text => (/\d{16}/.test(text) ? parseExactly(text, true).value : JSON.parse(text));

/** Parses an item, several items or an event. A value that is an integer keeps its digits, if necessary as a BigInt.
 *  @type {(text: string) => any} */
function parseCounters(text) {
  const parsed = JSON.parse(text), items = (/** @type {any} */ all) => [all?.data ?? all?.results ?? all].flat();
  if (!/"value":-?\d{16}/.test(text)) return parsed;
  const rounded = items(parsed);
  items(parseExactly(text).value).forEach((item, i) => {
    if (typeof item?.value === 'bigint' && 'revision' in item) rounded[i].value = item.value;
  });
  return parsed;
}

/** Parses an event of a live query, but leaves each element of `results` as its JSON text, unless it is null.
 *  @type {(text: string) => any} */
function parseResultTexts(text) {
  /** @type {(string | null)[]} */ const results = [];
  let depth = 0, name = '', start = 0, rest = '', copied = 0;
  for (const { 0: token, index = 0 } of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]|null/g)) {
    if (token === ']' || token === '}') depth--;
    if (depth === 1 && token.startsWith('"')) name = token;
    if (depth === 2 && name === '"results"') {
      if (token === 'null') results.push(null);
      if (token === '{') start = index;
      if (token === '}') {
        results.push(text.slice(start, index + 1));
        rest += `${text.slice(copied, start)}0`;
        copied = index + 1;
      }
    }
    if (token === '[' || token === '{') depth++;
  }
  return { ...JSON.parse(rest + text.slice(copied)), results };
}

// Checks of arguments, before anything is sent.

/**
 * @template T
 * @typedef {{[K in keyof T]: ReadonlyList<T[K]>}} Input an argument of type T whose arrays may be read-only, as they
 *   are after `as const`
 */
/** @template T @typedef {T extends (infer E)[] ? readonly E[] : T} ReadonlyList */

/** The valid field names of objects in which the nodes would not notice an unknown field. */
const OPTIONS = {
  client: ['key', 'retry_ms', 'wait_for_nodes', 'page_size', 'signal', 'consistency', 'idempotency_key', 'offset',
    'learn', 'membership', 'combine', 'drafts', 'parse', 'statement_timeout_ms', 'on_refused', 'on_connection'],
  put: ['ttl_ms', 'keep_ttl', 'if_revision'],
  add: ['min', 'max', 'ttl_ms'],
  wait: ['wait_ms', 'signal'],
  item: ['key', 'value', 'ttl_ms', 'keep_ttl', 'if_revision', 'revision', 'expires_at_ms'],
  point: ['id', 'vector', 'vector_b64', 'meta', 'ttl_ms', 'expires_at_ms'],
  search: ['vector', 'vector_b64', 'text', 'k', 'filter', 'filters', 'include_meta', 'exact', 'ef', 'min_score',
    'group_by', 'group_limit', 'include_vector', 'language', 'in', 'prefix', 'match', 'syntax', 'text_weight'],
  view: ['types', 'key_prefix', 'prefix', 'collection', 'filter', 'filters', 'tables', 'sort', 'limit'],
  /** The fields that an operation of a transaction may have, in addition to the fields in `item` and `point`. */
  operation: ['op', 'collection', 'doc', 'patch', 'filter', 'filters', 'sql', 'params', 'expect_rows', 'rows',
    'big_integers'],
  /** @type {Record<string, string[]>} The complete field lists of operations that the lists above do not cover. */
  operations: {
    'vector.update': ['op', 'collection', 'id', 'vector', 'vector_b64', 'meta', 'meta_patch'],
    'vector.upsert_batch': ['op', 'collection', 'items'],
    'state.add': ['op', 'key', 'by', 'min', 'max', 'ttl_ms'],
    'state.touch': ['op', 'key', 'ttl_ms', 'if_revision'],
    'doc.insert': ['op', 'collection', 'doc', 'ttl_ms'],
    'doc.update': ['op', 'collection', 'filter', 'sort', 'limit', 'set', 'unset', 'add', 'upsert', 'expect_documents'],
  },
  statement: ['sql', 'params', 'expect_rows'],
};

/** The methods that return an iterator instead of a promise, as far as `refuseOptions` wraps them. */
const ITERATORS = ['list', 'rows', 'live', 'liveAll', 'liveCall'];

/** Validates `options` and returns it. It throws for an option that is not in `names`, or that `checkValues` rejects.
 *  @type {<T>(options: T, names?: string[]) => T} */
function checkOptions(options, names = []) {
  if (names.length && options && typeof options !== 'object') {
    throw invalid(`options must be an object, not a ${typeof options}; known are ${names.join(', ')}`);
  }
  for (const [name, value] of Object.entries(typeof options === 'object' && options ? options : {})) {
    if (value === undefined || names.includes(name)) continue;
    throw invalid(`unknown option ${name}; ${names.length ? `known are ${names.join(', ')}` : 'this method has none'}`);
  }
  return checkValues(options);
}

/** Validates the fields of a request and returns them. It throws if JSON encoding would silently alter a filter, a
 *  condition or an array among SQL parameters.
 *  @type {<T>(members: T) => T} */
function checkValues(members) {
  for (const name of ['filter', 'filters', 'if_revision', 'ttl_ms', 'min_score', 'expect_rows', 'timeout_ms', 'in',
    'set', 'add', 'by', 'min', 'max', 'expect_documents', 'text_weight']) {
    const value = /** @type {any} */ (members)?.[name];
    if (value !== undefined) JSON.stringify({ [name]: value }, lossless);
  }
  const { by, min, max, add, params } = /** @type {any} */ (members) ?? {};
  for (const [name, value] of Object.entries(params ?? {})) checkArray(name, value);
  for (const [name, value] of Object.entries({ by, min, max }).concat(Object.entries(add ?? {}))) {
    if (typeof value !== 'number' || Math.abs(value) <= Number.MAX_SAFE_INTEGER) continue;
    throw invalid(`${name} is ${value}, which is not exact; beyond 2^53 use a BigInt`);
  }
  // A search may have nested options.
  if (/** @type {any} */ (members)?.options) checkValues(/** @type {any} */ (members).options);
  return members;
}

/** Returns a search, and throws if the caller has passed only its text or its vector.
 *  @type {<T>(search: T) => T} */
function checkSearch(search) {
  if (search && typeof search === 'object' && !('length' in search)) return search;
  throw invalid('a search must be an object with named fields, such as text or vector');
}

/** Throws if an SQL parameter is an array with a value that JSON would drop or alter.
 *  @type {(name: string, param: unknown) => void} */
function checkArray(name, param) {
  if (!Array.isArray(param) && (!ArrayBuffer.isView(param) || param instanceof Uint8Array)) return;
  const what = `a value in the parameter ${name}`;
  JSON.stringify(param, /** @this {any} */ function (key, value) {
    const own = this[key];
    if (own instanceof Uint8Array || own instanceof DataView) {
      throw invalid(`${what} is a blob, which JSON cannot express: pass it in hexadecimal, for unhex()`);
    }
    if (own === undefined && !Array.isArray(this)) return undefined; // SQLite reads an absent member as NULL.
    return ArrayBuffer.isView(own) ? Array.from(/** @type {Float32Array} */ (own)) : expressible(what, own, value);
  });
}

/** Throws unless an option is a function or is absent.
 *  @type {(name: string, callback: unknown) => void} */
function checkCallback(name, callback) {
  if (callback !== undefined && typeof callback !== 'function') throw invalid(`${name} must be a function`);
}

/** Throws unless `ms` is a whole number of at least `least`.
 *  @type {(name: string, ms: number, least: number) => void} */
function checkDuration(name, ms, least) {
  if (!Number.isSafeInteger(ms) || ms < least) throw invalid(`${name} must be a whole number, at least ${least}`);
}

/**
 * A replacer for JSON.stringify that throws for a value that JSON would drop or alter.
 * @this {any}
 * @param {string} name
 * @param {any} value
 */
function lossless(name, value) { return expressible(name, this[name], value); }

/** Implements `lossless`. `own` is the value before its toJSON method was applied.
 *  @type {(name: string, own: any, value: any) => any} */
function expressible(name, own, value) {
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
  const refuse = (/** @type {string} */ what) => { throw invalid(`${name} is ${what}, which JSON cannot express`); };
  if (type === 'BigInt' || own instanceof Literal) return null;
  if (type === 'Object') {
    const hidden = !Object.keys(value).length
      && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype);
    if (hidden) refuse('an object without properties of its own');
    if (Object.getOwnPropertySymbols({ ...value }).length) refuse('an object with a symbol as a key');
  } else if (type === 'Undefined' || type === 'Number' ? !Number.isFinite(Number(value))
    : own !== null && value === null) {
    refuse(String(own));
  } else if (!['Null', 'Boolean', 'Number', 'String', 'Array'].includes(type) && !ArrayBuffer.isView(value)) {
    refuse(`of type ${type}`);
  }
  return value;
}

/** Wraps the methods of a class so that they fail if an extra argument holds options. JavaScript would ignore the
 *  argument, so `drop(filter)` would delete everything. `parameters` maps each method name to its arity.
 *  @type {(type: Function, parameters: Record<string, number>) => void} */
function refuseOptions({ prototype }, parameters) {
  for (const [name, count] of Object.entries(parameters)) {
    const method = prototype[name];
    prototype[name] = function (/** @type {any[]} */ ...args) {
      try {
        checkOptions(args[count]);
      } catch (error) {
        if (ITERATORS.includes(name)) throw error;
        return Promise.reject(error);
      }
      return method.apply(this, args);
    };
  }
}

// Deadlines and abort signals.

/** The longest delay that `setTimeout` accepts. */
const MAX_TIMER = 2 ** 31 - 1;

/**
 * @typedef {object} Wait
 * @property {number} [wait_ms] how long to wait; unlimited by default
 * @property {AbortSignal} [signal] ends the wait, in place of the client's signal
 */

/** Returns the abort signal and the deadline for a call that waits. The deadline is a `performance.now` time.
 *  @type {(options: Wait, client: Options) => {signal?: AbortSignal, deadline: number}} */
function waitOptions(options, client) {
  if (client.idempotency_key) throw invalid('idempotency_key is for a single write, not for a lock or a claim');
  const { wait_ms = Infinity, signal = client.signal } = checkOptions(options, OPTIONS.wait);
  if (typeof wait_ms !== 'number' || !(wait_ms >= 0)) throw invalid('wait_ms must be a number that is not negative');
  return { signal, deadline: performance.now() + wait_ms };
}

/** Returns a controller that aborts when one of `signals` does, or at `deadline`, a `performance.now` time. It holds a
 *  timer until it is aborted.
 *  @type {(deadline: number, ...signals: (AbortSignal | undefined)[]) => AbortController} */
function until(deadline, ...signals) {
  const controller = new AbortController();
  /** @type {ReturnType<typeof setTimeout> | undefined} */ let timer;
  const check = () => {
    const left = deadline - performance.now(), cause = signals.find(signal => signal?.aborted);
    if (cause || !(left > 0)) controller.abort(cause?.reason);
    else timer = setTimeout(check, Math.min(Math.ceil(left), MAX_TIMER));
  };
  signals.forEach(signal => signal?.addEventListener('abort', check));
  controller.signal.addEventListener('abort', () => {
    clearTimeout(timer);
    signals.forEach(signal => signal?.removeEventListener('abort', check));
  });
  check();
  return controller;
}

/** Resolves when a signal has aborted.
 *  @type {(signal: AbortSignal) => Promise<unknown>} */
const aborted = async signal => signal.aborted
  || new Promise(resolve => signal.addEventListener('abort', resolve));

/** Waits for ms, or rejects when the signal aborts.
 *  @type {(ms: number, signal?: AbortSignal) => Promise<void>} */
async function sleep(ms, signal) {
  await aborted(until(performance.now() + ms, signal).signal);
  signal?.throwIfAborted();
}

/** Resolves after `ms`, but does not keep a program alive that has nothing else to do. */
function unlessExiting(ms = 0) {
  return new Promise(resolve => { /** @type {any} */ (setTimeout(resolve, ms)).unref?.(); });
}

/** Returns `result`, or rejects as soon as the signal aborts.
 *  @type {<T>(result: Promise<T>, signal?: AbortSignal) => Promise<T>} */
function abortable(result, signal) {
  if (!signal) return result;
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
    result.finally(() => signal.removeEventListener('abort', abort)).then(resolve, reject);
  });
}

/** Returns the result of `work`. If `signal` aborts first, it rejects at once, lets `work` finish in the background,
 *  and passes the result to `undo`.
 *  @type {<T>(work: () => Promise<T>, undo: (result: T) => Promise<unknown>, signal?: AbortSignal) => Promise<T>} */
async function shielded(work, undo, signal) {
  signal?.throwIfAborted();
  const result = work(), wait = until(Infinity, signal);
  await Promise.race([result, aborted(wait.signal)]).finally(() => wait.abort());
  if (signal?.aborted) result.then(undo).catch(() => {});
  signal?.throwIfAborted();
  return result;
}

// The budget that keeps the retries of a client from multiplying the load on an overloaded cluster. The Go and Python
// clients have the same budget, with the same constants.

/** What a served request adds to the budget, and the limit of the budget. */
const RETRIES_PER_SUCCESS = 0.1, MAX_RETRIES = 100;
/**
 * What a retry from the budget adds if it is served. It exceeds the retry's cost, so that the waiting calls follow
 * quickly once an overload has ended.
 */
const RETRIES_PER_SERVED_RETRY = 1.5;
/**
 * The budget also grows with time up to a reserve, so that a few calls never wait for it, and so that a client without
 * successes notices the end of an overload.
 */
const RETRIES_PER_SECOND = 5, RESERVED_RETRIES = 10;
/**
 * The longest time that a retry waits for the budget, in ms. Most callers that give up do so sooner, while a patient
 * call still gets a dozen attempts in a minute.
 */
const MAX_HOLD = 4_000;
/** A waiting retry looks at the budget at intervals that double within these bounds. */
const MIN_HOLD_PAUSE = 50, MAX_HOLD_PAUSE = 500;

/** A retry after an overload takes one unit, and earns more if it is served, so retries are free while they help. */
class RetryBudget {
  #retries = 0;
  #grownAt = -Infinity;

  /** Takes one retry from the budget, and returns whether there was one. */
  take() {
    const now = performance.now(), grown = this.#retries + RETRIES_PER_SECOND * (now - this.#grownAt) / 1_000;
    this.#retries = Math.max(this.#retries, Math.min(grown, RESERVED_RETRIES));
    this.#grownAt = now;
    if (this.#retries < 1) return false;
    this.#retries--;
    return true;
  }

  /** Records a served request.
   *  @param {boolean} borrowed whether the request was a retry that was taken from the budget */
  reward(borrowed) {
    this.#retries = Math.min(this.#retries + (borrowed ? RETRIES_PER_SERVED_RETRY : RETRIES_PER_SUCCESS), MAX_RETRIES);
  }
}

/** One call's use of the budget. */
class Allowance {
  #budget;
  #exempt;
  #borrowed = false;

  /**
   * @param {RetryBudget} budget
   * @param {boolean} exempt whether the call is retried regardless of the budget
   */
  constructor(budget, exempt) {
    this.#budget = budget;
    this.#exempt = exempt;
  }

  /** Records the outcome of an attempt. An error such as `not_found` counts as served: the node has done the work.
   *  @param {unknown} [error] */
  note(error) {
    const fromNode = error instanceof KissVDBError && !(error instanceof ProxyError);
    if (!error || (fromNode && !error.retryable && Number(error.status) < 500)) this.#budget.reward(this.#borrowed);
    this.#borrowed = false;
  }

  /** Waits until the attempt that has failed with `error` may be retried. Returns false if the deadline passes first.
   *  @type {(error: KissVDBError, deadline: number, signal?: AbortSignal) => Promise<boolean>} */
  async wait(error, deadline, signal) {
    if (this.#exempt || !isOverload(error)) return true;
    for (let pause = MIN_HOLD_PAUSE, start = performance.now(); ; pause = Math.min(2 * pause, MAX_HOLD_PAUSE)) {
      this.#borrowed = this.#budget.take();
      if (this.#borrowed || performance.now() - start >= MAX_HOLD) return true;
      if (Date.now() >= deadline) return false;
      await sleep(Math.min(pause * (0.5 + Math.random()), deadline - Date.now()), signal);
    }
  }
}

/** Returns whether an error says that a node has too much work. A wait for the SQL write lock is no work.
 *  @type {(error: unknown) => boolean} */
function isOverload(error) {
  if (error instanceof ProxyError) return error.status === 429 || error.status === 503;
  if (!(error instanceof KissVDBError)) return false;
  return error.code === 'timeout' || (error.code === 'overloaded' && error.sqlite_code !== 'SQLITE_BUSY');
}

// Groups of calls that wait while other requests are in flight.

/** The limit on a combiner's requests in flight. Further calls wait, and are combined into a group. */
const MAX_IN_FLIGHT = 4;
/**
 * With CROWD or more calls in flight, the limit drops to MAX_CROWDED requests, so that nearly all calls are combined.
 */
const CROWD = 32, MAX_CROWDED = 2;
/** The number of calls at which a group is sent without waiting. */
const MAX_GROUP = 128;
/** How many ms a group waits at most. After that, the requests in flight no longer count toward the limit. */
const STALL_TIME = 5;

/** The result that tells a call that it had no effect and must be sent in its own request. */
const SEND_ALONE = Symbol('send alone');

/** @typedef {(offer: Offer, signal: AbortSignal) => Promise<any[]>} SendGroup returns a result for each call */
/** @typedef {{element: string, resolve: (result: any) => void, reject: (error: any) => void}} SharedCall */

/**
 * @typedef {object} Group the calls that share a request
 * @property {string | undefined} credential the API key or token that all its calls use
 * @property {SendGroup} send
 * @property {Set<SharedCall>} calls the calls that have not been aborted
 * @property {ReturnType<typeof setTimeout>} stall
 * @property {AbortController} controller aborts the shared request
 * @property {Offer} [offer] is set once the group is sent
 */

/** The calls that are included in a group's request. They can change only while no attempt may have taken effect. */
class Offer {
  /** @type {SharedCall[]} */ calls = [];
  /** Exists while a request with these calls may still take effect, and resolves when it no longer can.
   *  @type {Promise<void> | undefined} */
  settled;
  #resolve = () => {};
  #waiting;

  /** @param {Set<SharedCall>} waiting the calls of the group that have not been aborted */
  constructor(waiting) { this.#waiting = waiting; }

  /**
   * Drops aborted calls before the next attempt, and returns whether the set of calls has changed. The set then stays
   * fixed until `settle` is called.
   */
  renew() {
    if (this.settled) return false;
    this.settled = new Promise(resolve => { this.#resolve = resolve; });
    const changed = this.calls.length !== this.#waiting.size;
    this.calls = [...this.#waiting];
    return changed;
  }

  /** Resolves `settled`, because no attempt has taken effect or because the request has ended. */
  settle() {
    this.#resolve();
    this.settled = undefined;
  }
}

/** Collects calls into groups. */
class Combiner {
  /** Maps each request to its number of calls. @type {Map<Promise<unknown>, number>} */ #inFlight = new Map();
  #limit = MAX_IN_FLIGHT;
  /** @type {Group | undefined} */ #open;
  #pausedUntil = 0;
  /** The mean length of the results of the last group. */
  resultLength = Infinity;

  /** Whether the next call should join a group instead of being sent at once. */
  get busy() { return this.#inFlight.size >= this.#limit && performance.now() >= this.#pausedUntil; }

  /** Suspends combining for `ms` milliseconds.
   *  @param {number} ms */
  pause(ms) { this.#pausedUntil = performance.now() + ms; }

  /** Counts a request as in flight, and returns its result.
   *  @type {<T>(request: Promise<T>, calls?: number) => Promise<T>} */
  track(request, calls = 1) {
    this.#inFlight.set(request, calls);
    return request.finally(() => {
      this.#inFlight.delete(request);
      this.#sendIfDue();
    });
  }

  /** Adds a call to the open group, and returns its result. If `signal` aborts, the call is removed from the group. If
   *  it has already been sent and may still take effect, `stray` is called with a promise for the end of that request,
   *  and returns the call's error. The request itself is aborted when its last call is removed.
   *  @type {(element: string, credential: string | undefined, send: SendGroup, signal?: AbortSignal,
   *    stray?: (settled: Promise<void>) => Error) => Promise<any>} */
  join(element, credential, send, signal, stray) {
    const group = this.#open ??= this.#newGroup(credential, send);
    if (group.credential !== credential) return Promise.resolve(SEND_ALONE);
    let leave = () => {};
    const result = new Promise((resolve, reject) => {
      const call = { element, resolve, reject };
      group.calls.add(call);
      leave = () => {
        const settled = group.offer?.settled;
        reject(stray && settled ? stray(settled) : signal?.reason);
        group.calls.delete(call);
        if (!group.calls.size) this.#abandon(group);
      };
    });
    signal?.addEventListener('abort', leave);
    this.#sendIfDue();
    return signal ? result.finally(() => signal.removeEventListener('abort', leave)) : result;
  }

  /** @type {(credential: string | undefined, send: SendGroup) => Group} */
  #newGroup(credential, send) {
    const stall = setTimeout(() => {
      this.#inFlight.clear();
      this.#sendIfDue();
    }, STALL_TIME);
    return { credential, send, calls: new Set(), stall, controller: new AbortController() };
  }

  /** @param {Group} group */
  #abandon(group) {
    clearTimeout(group.stall);
    group.controller.abort();
    if (group === this.#open) this.#open = undefined;
  }

  #sendIfDue() {
    const group = this.#open;
    if (!group || (this.#inFlight.size >= this.#limit && group.calls.size < MAX_GROUP)) return;
    clearTimeout(group.stall);
    this.#open = undefined;
    const offer = new Offer(group.calls);
    group.offer = offer;
    this.track(group.send(offer, group.controller.signal), group.calls.size).then(
      results => offer.calls.forEach((call, i) => call.resolve(results[i])),
      error => group.calls.forEach(call => call.reject(error)),
    ).finally(() => offer.settle());
    const inFlight = [...this.#inFlight.values()].reduce((sum, calls) => sum + calls);
    this.#limit = inFlight >= CROWD ? MAX_CROWDED : MAX_IN_FLIGHT;
  }
}

// What the claims of a token say about its user.

/** The claims that only date or identify a token. */
const TRANSIENT_CLAIMS = [
  'exp', 'iat', 'nbf', 'jti',
  'auth_time', 'nonce', 'at_hash', 'c_hash', 's_hash', 'rt_hash', // OpenID Connect
  'uti', 'aio', 'rh', // Microsoft Entra
  'origin_jti', 'event_id', // Amazon Cognito
];

/**
 * Returns whether a call may continue with the `fresh` credential in place of the `refused` credential.
 * @param {string} refused
 * @param {string} fresh
 * @param {{writingCall?: boolean, unknown?: boolean}} situation whether the call is a write with an SQL CALL, and
 *   whether an attempt may have taken effect
 */
function mayReplace(refused, fresh, { writingCall, unknown }) {
  if (!refused || !fresh || fresh === refused || userOf(refused) !== userOf(fresh)) return false;
  // The cluster keeps idempotency keys separately for each set of permissions, so the write could take effect twice.
  if (unknown && permissionsOf(refused) !== permissionsOf(fresh)) return false;
  // Unless the claim `sql` lists the values that a statement takes from the token, any claim may be such a value.
  const listsValues = [refused, fresh].every(credential => isObject(claimsOf(credential)?.sql));
  return !writingCall || listsValues || grantsOf(refused) === grantsOf(fresh);
}

/** Returns whether a credential is a token that does not list SQL statements, and so can call only those of a set.
 *  @type {(credential: string) => boolean} */
function lacksStatements(credential) {
  const claims = claimsOf(credential);
  return claims !== undefined && !claims.sql?.statements;
}

/** Returns a string that is equal for the credentials of one user. All API keys count as one user.
 *  @type {(credential: string) => string} */
function userOf(credential) {
  const claims = claimsOf(credential);
  if (!claims) return '';
  const { iss, sub = null, sql, rules } = claims;
  // Without a subject, the rules say whose items a request changes.
  return canonical([iss, sub, sql?.set, sql?.params, sub === null ? rules : null]);
}

/** Returns a string that is equal for credentials that grant the same access in every respect.
 *  @type {(credential: string) => string} */
function grantsOf(credential) {
  const claims = claimsOf(credential);
  if (!claims) return credential;
  for (const name of TRANSIENT_CLAIMS) delete claims[name];
  return canonical(claims);
}

/** Returns a string that is equal for credentials that may read and write the same items.
 *  @type {(credential: string) => string} */
function permissionsOf(credential) {
  const { read, write, rules } = claimsOf(credential) ?? {};
  return canonical([read, write, rules]);
}

/** Decodes the claims of a token for comparisons, without verifying them. The result is undefined for an API key.
 *  @type {(credential: string) => Record<string, any> | undefined} */
function claimsOf(credential) {
  const parts = credential.split('.');
  if (parts.length !== 3) return undefined;
  try {
    const bytes = Uint8Array.from(atob(parts[1].replace(/-/g, '+').replace(/_/g, '/')), char => char.charCodeAt(0));
    const claims = JSON.parse(markNumbers(new TextDecoder().decode(bytes), () => true));
    return isObject(claims) ? claims : undefined;
  } catch {
    return undefined;
  }
}

/** Serializes a value so that the order of the members of objects does not matter.
 *  @type {(value: unknown) => string} */
function canonical(value) {
  return JSON.stringify(value, (_, part) => (
    isObject(part) ? Object.fromEntries(Object.keys(part).sort().map(name => [name, part[name]])) : part
  ));
}

/** @type {(value: unknown) => boolean} */
function isObject(value) { return typeof value === 'object' && value !== null && !Array.isArray(value); }

// The token of a call, which keeps its user even if the program's token function changes users.

/** @typedef {{token?: Promise<string>}} User holds the latest token of the requests that must act for one user */

/**
 * @typedef {object} Attempt what decides whether a request may be repeated with another token
 * @property {{target: string, init: {body?: string | Uint8Array}}} [request] may be omitted if it contains no SQL
 * @property {boolean} [writes]
 * @property {boolean} [unknown] whether an earlier attempt may have taken effect
 * @property {boolean} [anyUser] whether the token of another user is acceptable
 */

/** How often in a row a call replaces a refused token. */
const MAX_REPLACEMENTS = 2;

/** @type {WeakMap<KissVDB, Caller>} The Caller of each client. */
const CALLERS = new WeakMap();

/** The member of a Call in which `keepUser` passes the user. It is a symbol, so that a Call can be cloned. */
const USER_FOR = Symbol('userFor');

/** Returns a client whose requests all act for the user of its first request. Every operation that takes several
 *  requests must use such a client. Its requests pass through `db`, which may be an instance of a subclass.
 *  @type {(db: KissVDB) => KissVDB} */
function keepUser(db) {
  const caller = CALLERS.get(db);
  if (typeof caller?.options.key !== 'function' || caller.user) return db;
  const kept = db.with({}), user = {};
  /** @type {Caller} */ (CALLERS.get(kept)).user = user;
  const userFor = (/** @type {Options['key']} */ key) => (key === caller.options.key ? user : undefined);
  const member = { [USER_FOR]: userFor };
  kept.call = (method, target, call) => db.call(method, target, { ...call, ...member });
  kept.lines = (method, target, call) => db.lines(method, target, { ...call, ...member });
  return kept;
}

/** Returns the user of the operation that a call belongs to, unless that operation has another token function.
 *  @type {(call: any, key: Options['key']) => User | undefined} */
function userOfCall(call, key) { return call[USER_FOR]?.(key); }

/** Returns a string that identifies the user of a client from `keepUser`.
 *  @type {(db: KissVDB) => Promise<string>} */
async function keptUser(db) { return userOf(await CALLERS.get(db)?.user?.token ?? ''); }

/** Returns whether the token function has moved on to another user or other permissions than a client from `keepUser` has.
 *  @type {(db: KissVDB) => Promise<boolean>} */
async function isSuperseded(db) {
  const caller = CALLERS.get(db);
  if (!caller?.user?.token) return false;
  const fresh = await new Credential(caller.options).token().catch(() => '');
  return fresh !== '' && grantsOf(fresh) !== grantsOf(await caller.user.token);
}

/** The API key or token of one request. Every attempt sends the same token, until a node refuses that token. */
class Credential {
  #options;
  #user;
  /** @type {Promise<string> | undefined} */ #token;
  /** The number of attempts in a row whose token was refused. */
  #refusals = 0;

  /**
   * @param {Options} options
   * @param {User} [user] supplies the first token, and receives its replacements
   */
  constructor(options, user = {}) {
    this.#options = options;
    this.#user = user;
  }

  /** Returns the token for the next attempt, or '' if there is none. The first call chooses the user. */
  token() {
    this.#user.token ??= this.#fetch();
    this.#token ??= this.#user.token;
    return abortable(this.#token, this.#options.signal);
  }

  /** Adds the token to the headers of a request.
   *  @param {Headers} headers */
  async authorize(headers) {
    const token = await this.token();
    if (token) headers.set('Authorization', `Bearer ${token}`);
  }

  /** Returns whether a request has a CALL whose text is stored in the database, and not in the token.
   *  @param {Attempt['request']} request */
  async callsSet(request) { return hasSQLCall(request) && lacksStatements(await this.token()); }

  /** Handles the error of an attempt. It returns whether the token was refused and has been replaced.
   *  @type {(error: unknown, attempt: Attempt) => Promise<boolean>} */
  async replace(error, { request, writes, unknown, anyUser }) {
    if (!(error instanceof KissVDBError) || !refusesToken(error, request)) {
      this.#refusals = 0;
      return false;
    }
    const refused = await this.token();
    const successor = this.#successorOf(refused).catch(cause => { error.cause = cause; });
    const fresh = await abortable(successor, this.#options.signal);
    if (!fresh) return false;
    const writingCall = writes && hasSQLCall(request);
    const acceptable = anyUser ? fresh !== refused : mayReplace(refused, fresh, { writingCall, unknown });
    if (!acceptable) return false;
    this.#token = Promise.resolve(fresh);
    this.#user.token = this.#token;
    return true;
  }

  /** Reports a refused token to the program. Returns the program's next token, or '' if the call must not use it.
   *  @param {string} refused */
  async #successorOf(refused) {
    if (!refused) return '';
    await this.#options.on_refused?.(refused);
    this.#refusals++;
    return this.#refusals <= MAX_REPLACEMENTS ? this.#fetch() : '';
  }

  async #fetch() {
    const { key } = this.#options, token = typeof key === 'function' ? await key() : key;
    return token ? `${token}` : '';
  }
}

/** Returns whether a request was refused in a way that another token of the same user could remedy.
 *  @type {(error: KissVDBError, request: Attempt['request']) => boolean} */
function refusesToken({ status, code }, request) {
  if (status === 401) return true; // A proxy in front of the nodes may check tokens too.
  return status === 403 && code === 'forbidden' && hasSQLCall(request);
}

/** Returns whether a request contains the SQL statement CALL, or stands for it as a file's request does. It parses
 *  the HTTP request, so that it works for `KissVDB.call` too.
 *  @type {(request: Attempt['request']) => boolean} */
function hasSQLCall(request) {
  if (request?.target.startsWith('/v1/file/')) return true;
  if (!request?.target.startsWith('/v1/sql/')) return false;
  const body = JSON.parse(`${request.init.body ?? null}`);
  return [body, body?.statements].flat().some(statement => `${statement?.sql}`.startsWith('CALL '));
}

// Single HTTP requests.

/** How long a connection may take to open, and may stay idle, in ms. */
const SOCKET_TIMEOUT = 10_000;

/** The size of the largest response that node:http reads, in bytes. */
const MAX_RESPONSE = 2 ** 30;
/** The size of the parts in which node:http sends a file, in bytes. */
const SEND_SIZE = 2 ** 16;
/** The headers that Node's fetch adds to a request for an `http:` URL. */
const FETCH_HEADERS = {
  accept: '*/*',
  'accept-encoding': 'gzip, deflate',
  'accept-language': '*',
  'sec-fetch-mode': 'cors',
  'user-agent': 'node',
};

/** @type {any} */
const host = globalThis;
const http = host.process?.getBuiltinModule?.('node:http');
const zlib = host.process?.getBuiltinModule?.('node:zlib');
const agent = http && new http.Agent({ keepAlive: true, timeout: SOCKET_TIMEOUT });

/**
 * @typedef {{method: string, headers: Headers, body?: string | Uint8Array, signal: AbortSignal, onSent?: () => void}} Init
 *   Only node:http calls `onSent`, each time that the socket has taken a part of the body.
 */
/**
 * @typedef {Pick<Response, 'status' | 'ok' | 'text'> & {headers: Pick<Headers, 'get'>, body?: Response['body']}} Answer
 */

/** Returns once the headers have arrived. Redirects are not followed: a write would become a read.
 *  @type {(url: string, init: Init) => Promise<Response>} */
function fetchStream(url, { onSent, ...init }) { return fetch(url, { ...init, redirect: 'manual' }); }

/** Like `fetchStream`, but bypasses a browser's cache, whose responses have old data and old news of their node.
 *  @type {(url: string, init: Init) => Promise<Response>} */
function fetchUncached(url, init) { return fetchStream(url, Object.assign({ cache: 'no-store' }, init)); }

/** Sends a request and reads the whole response. Where possible it uses node:http, which is several times as fast as
 *  Node's fetch. With node:http, `text()` rejects if the body exceeds `limit` bytes or is too long for a string.
 *  @type {(url: string, init: Init, limit?: number) => Promise<Answer>} */
function fetchWhole(url, init, limit = MAX_RESPONSE) {
  if (!http || !url.startsWith('http:') || !isUsual(init) || isCustomized()) return fetchStream(url, init);
  return new Promise((resolve, reject) => {
    const { method, signal } = init;
    signal.throwIfAborted();
    /** @type {Record<string, string>} */
    const headers = Object.assign({}, FETCH_HEADERS);
    for (const [name, value] of init.headers) headers[name] = value;
    // With a string as the body, node:http would encode the headers in UTF-8 too. fetch encodes them in Latin-1.
    const body = init.body === undefined ? undefined : host.Buffer.from(init.body);
    // node:http adds Content-Length only for some methods. Without it, the server assumes that there is no body.
    if (body !== undefined) headers['content-length'] = `${body.length}`;
    const request = http.request(url, { method, agent, headers });
    const fail = (/** @type {Error} */ cause) => {
      reject(signal.aborted ? signal.reason : new TypeError('fetch failed', { cause }));
    };
    const abort = () => request.destroy(new Error('aborted'));
    signal.addEventListener('abort', abort);
    request.on('close', () => signal.removeEventListener('abort', abort));
    request.on('error', fail);
    request.on('timeout', () => {
      if (!request.socket.connecting) return;
      request.destroy(Object.assign(new Error('connecting timed out'), { code: 'UND_ERR_CONNECT_TIMEOUT' }));
    });
    request.on('response', (/** @type {any} */ response) => {
      /** @type {Uint8Array[]} */ const parts = [];
      const answer = () => resolve(answerOf(response, parts, limit));
      let size = 0;
      response.on('error', fail);
      response.on('end', answer);
      response.on('data', (/** @type {Uint8Array} */ part) => {
        parts.push(part);
        size += part.length;
        if (size <= limit) return;
        answer();
        response.destroy();
      });
    });
    if (body && init.onSent) sendInParts(request, body, init.onSent);
    else request.end(body);
  });
}

/** Writes the body of a node:http request, and ends the request.
 *  @type {(request: any, body: Uint8Array, onSent: () => void) => void} */
function sendInParts(request, body, onSent) {
  if (body.length === 0) {
    request.end();
    return;
  }
  request.write(body.subarray(0, SEND_SIZE), (/** @type {unknown} */ error) => {
    if (error) return; // The request reports the error too.
    onSent();
    sendInParts(request, body.subarray(SEND_SIZE), onSent);
  });
}

/** Returns whether node:http and fetch treat the method and the body of a request alike.
 *  @type {(init: Init) => boolean} */
function isUsual({ method, body }) {
  if (method === 'GET') return body === undefined;
  return ['PUT', 'POST', 'PATCH', 'DELETE'].includes(method);
}

/** Returns whether the program has replaced fetch or configured its dispatcher, for example for a mock or a proxy. */
function isCustomized() {
  // If both dispatchers exist, fetch uses the second version, and the first version only wraps it.
  const dispatcher = host[Symbol.for('undici.globalDispatcher.2')] ?? host[Symbol.for('undici.globalDispatcher.1')];
  return !String(fetch).includes('internal/deps/undici') || (dispatcher !== undefined && !isDefaultAgent(dispatcher));
}

/** Returns whether a dispatcher is an Agent of undici without options, interceptors or listeners. undici has no public
 *  way to tell, so an Agent with unknown internals counts as configured.
 *  @type {(dispatcher: any) => boolean} */
function isDefaultAgent(dispatcher) {
  const { constructor, dispatch } = dispatcher;
  if (constructor?.name !== 'Agent' || dispatch !== constructor.prototype.dispatch) return false;
  const symbols = Object.getOwnPropertySymbols(dispatcher);
  const field = (/** @type {string} */ name) => dispatcher[symbols.find(symbol => symbol.description === name) ?? name];
  const options = field('options');
  if (!options || field('factory')?.name !== 'defaultFactory' || dispatcher.eventNames().length > 0) return false;
  return Object.values(options).every(value => value === undefined || value === Infinity);
}

/** Wraps a node:http response to look like a fetch response. `text()` rejects if the body cannot be decoded.
 *  @type {(response: {statusCode: number, headers: Record<string, string>}, parts: Uint8Array[], limit: number)
 *    => Answer} */
function answerOf({ statusCode: status, headers }, parts, limit) {
  const get = (/** @type {string} */ name) => headers[name.toLowerCase()] ?? null;
  const text = async () => {
    const body = parts.length === 1 ? parts[0] : host.Buffer.concat(parts);
    if (body.length > limit) throw new RangeError(`the response exceeds ${limit} bytes`);
    const compressed = /gzip|deflate/i.test(headers['content-encoding'] ?? '');
    return (compressed ? zlib.unzipSync(body, { maxOutputLength: limit }) : body).toString();
  };
  return { status, ok: status >= 200 && status < 300, headers: { get }, text };
}

// State that concurrent calls share, and that depends on the I/O of one of them.

/** Whether this is workerd, the runtime of Cloudflare Workers. There, timers and connections belong to the incoming request
 *  that has created them, and end with it. Any other request that waits for them hangs. */
const IS_WORKERD = 'WebSocketPair' in globalThis;

/**
 * A value that the first call creates, and that later calls share. On workerd, they share it only until the next
 * microtask, because nothing else shows that they belong to the same incoming request.
 * @template T
 */
class Shared {
  /** @type {T | undefined} */ value;

  /** Returns the value, which it creates if there is none.
   *  @param {() => T} create */
  get(create) {
    if (this.value === undefined && IS_WORKERD) queueMicrotask(this.forget);
    this.value ??= create();
    return this.value;
  }

  forget = () => { this.value = undefined; };
}

// Combines concurrent calls: reads into one batch_get, and writes into one transaction.

/**
 * The size in bytes above which a call is sent in its own request. It keeps a shared request below 1 MiB, the usual
 * limit of proxies.
 */
const MAX_ELEMENT = 8_000;
/** The length up to which nodes do not compress a response. For a group of such results, compression would cost more
 *  time than it saves. */
const SMALL_RESULT = 1_024;
/** The response size in bytes above which a combined read may be abandoned and its calls resent separately. */
const MAX_ITEMS = 16 * 2 ** 20;
/** How many ms combining is suspended after a node has refused a shared request as a whole. */
const REFUSAL_PAUSE = 1_000;

/** One combiner for reads and one for writes. Clients that use the same instance may share requests. */
class Combiners {
  /** @type {Shared<Combiner>} */ reads = new Shared();
  /** @type {Shared<Combiner>} */ writes = new Shared();
}

/**
 * Sends `call` in a request shared with other calls, or else by passing it to `alone`. A combined read returns the
 * item, or undefined if the key does not exist.
 * @param {Caller} caller
 * @param {Call} call
 * @param {(call: Call) => Promise<any>} alone
 */
async function combine(caller, call, alone) {
  const { parse, idempotency_key, signal } = caller.options, { shares, query, body } = call;
  const reads = typeof shares === 'string';
  if (caller.options.combine === false || parse || idempotency_key || !mayShare(query)) return alone(call);
  if (IS_WORKERD && signal && !reads) return alone(call); // The writes of other requests could not wait for a stray.
  const combiner = (reads ? caller.combiners.reads : caller.combiners.writes).get(() => new Combiner());
  if (!combiner.busy) return combiner.track(alone(call));

  const json = stringify(body); // Encode the body now, because the caller may change it afterwards.
  const element = reads ? JSON.stringify(shares) : operationOf(call, json);
  if (!element || isLarge(element)) return alone(call);
  // Fetch the token here, because it may depend on the caller's asynchronous context.
  const credential = caller.credentialOf(call), token = await credential.token();
  signal?.throwIfAborted();
  const send = inThisContext((offer, signal) => sendGroup(caller.with({ signal }), combiner, token, reads, offer));
  /** @type {(settled: Promise<void>) => Error} */
  const stray = settled => {
    caller.strays.add(/** @type {object} */ (shares), settled);
    return abortedInDoubt(signal?.reason);
  };
  try {
    const result = await combiner.join(element, token, send, signal, reads ? undefined : stray);
    if (result !== SEND_ALONE) return result ?? undefined;
  } catch (error) {
    if (!await credential.replace(error, { writes: !reads })) throw error;
  }
  return alone({ ...call, credential, body: json === undefined ? undefined : new Literal(json) });
}

/** Binds one call of `send` to the current asynchronous context, on which the token function may depend. It relies on
 *  promise callbacks running in the context in which they were registered.
 *  @type {(send: SendGroup) => SendGroup} */
function inThisContext(send) {
  /** @type {(args: Parameters<SendGroup>) => void} */ let start;
  const results = new Promise(resolve => { start = resolve; }).then(([offer, signal]) => send(offer, signal));
  return (offer, signal) => {
    start([offer, signal]);
    return results;
  };
}

/** Returns whether an element exceeds MAX_ELEMENT in UTF-8, where a code unit takes at most three bytes.
 *  @type {(element: string) => boolean} */
function isLarge(element) {
  if (element.length > MAX_ELEMENT) return true;
  return 3 * element.length > MAX_ELEMENT && new TextEncoder().encode(element).length > MAX_ELEMENT;
}

/** Returns the error for an aborted write whose shared request may still take effect. The error takes its name and
 *  message from `reason`, so that programs still recognize it as an abort.
 *  @type {(reason: any) => KissVDBError} */
function abortedInDoubt(reason) {
  const message = reason?.message ?? 'the write was aborted, and may take effect';
  const error = new KissVDBError({ error: 'unknown_outcome', message }, { cause: reason });
  error.name = reason?.name ?? error.name;
  return error;
}

/** Returns whether a write with these options may share a request. A write with a precondition may not, because its
 *  refusal would fail the whole transaction.
 *  @type {(options: any) => boolean} */
function mayShare(options) {
  const { ttl_ms = 0, keep_ttl = false, ...others } = options ?? {};
  const valid = Number.isSafeInteger(ttl_ms) && typeof keep_ttl === 'boolean';
  return valid && Object.values(others).every(value => value === undefined);
}

/** Encodes a write with the body `json` as an operation of a transaction. Returns undefined if that is not possible.
 *  @type {(call: Call, json: string | undefined) => string | undefined} */
function operationOf({ shares, query }, json) {
  const operation = { ...query, .../** @type {{op: string}} */ (shares) };
  const start = JSON.stringify(operation).slice(0, -1);
  if (operation.op === 'doc.put') return json && `${start},"doc":${json}}`;
  if (operation.op === 'state.put') return json === '{}' ? undefined : `${start},${json?.slice(1)}`;
  return Object.keys(query ?? {}).length ? undefined : `${start}}`;
}

/** @type {(caller: Caller, combiner: Combiner, token: string, reads: boolean, offer: Offer) => Promise<any[]>} */
async function sendGroup(caller, combiner, token, reads, offer) {
  const credential = new Credential(caller.options, { token: Promise.resolve(token) });
  const [path, name] = reads ? ['/v1/state/batch_get', 'keys'] : ['/v1/tx', 'operations'];
  const group = {
    body: () => (offer.renew() ? new Literal(`{"${name}":[${offer.calls.map(call => call.element)}]}`) : undefined),
    retract: () => offer.settle(),
  };
  const call = { reads, group, credential, uncompressed: combiner.resultLength <= SMALL_RESULT };
  /** @type {typeof fetchWhole} */
  const fetcher = (url, init) => fetchWhole(url, init, reads ? MAX_ITEMS : undefined);
  try {
    const results = await caller.send('POST', path, call, fetcher, answer => resultsOf(answer, combiner, reads));
    if (results.length === offer.calls.length) return results;
    const message = `${offer.calls.length} calls have ${results.length} results`;
    throw new KissVDBError({ error: 'unknown_outcome', message });
  } catch (error) {
    const refused = refusalOfGroup(error);
    if (!refused) throw error;
    // If no operation is named, the request was refused as a whole, for example by an older node.
    if (refused.operation === undefined) combiner.pause(REFUSAL_PAUSE);
    return offer.calls.map(() => SEND_ALONE);
  }
}

/** Returns the results of a shared request. The response to combined reads may exceed MAX_ITEMS or the maximum string
 *  length. JavaScript engines report that in different ways, so any failure to read that response counts as a refusal.
 *  @type {(answer: Answer, combiner: Combiner, reads: boolean) => Promise<any[]>} */
async function resultsOf(answer, combiner, reads) {
  try {
    const text = await answer.text();
    const { results } = parseCounters(text);
    combiner.resultLength = text.length / results.length;
    return results;
  } catch (cause) {
    if (!reads) throw cause;
    throw new KissVDBError({ error: 'payload_too_large', message: 'the response cannot be read' }, { cause });
  }
}

/** Returns the node's refusal if the shared request certainly had no effect and its calls may succeed when sent
 *  separately with the same token. Otherwise it returns undefined.
 *  @type {(error: any) => KissVDBError | undefined} */
function refusalOfGroup(error) {
  if (!(error instanceof KissVDBError) || error.code === 'unauthorized') return undefined;
  if (error.code === 'unknown_outcome') {
    // All attempts had the same permissions, so a forbidden operation was refused every time and nothing was written.
    const { cause } = error, forbidden = cause instanceof KissVDBError && cause.code === 'forbidden';
    return forbidden && cause.operation !== undefined ? cause : undefined;
  }
  return !error.retryable || error.code === 'insufficient_storage' ? error : undefined;
}

// How long a call is retried, and how long its SQL may run.

/** The longest statement timeout that the nodes accept. All times are in ms. */
const MAX_STATEMENT_TIMEOUT = 604_800_000;
/** How long the nodes let a transaction last, unless it was begun with a statement timeout. */
const TRANSACTION_LIFETIME = 300_000;
/**
 * How long a call may take, as a multiple of its statement timeout: one timeout to wait for the write lock, one to run
 * the statement, and two to wait for slower nodes.
 */
const TIMEOUTS_PER_CALL = 4;
/** The duration after which a failed attempt is assumed to have been waiting for a running statement. */
const LONG_ATTEMPT = 1_000;

/** Throws unless `ms` is a statement timeout that the nodes accept. */
function checkStatementTimeout(ms = 0) {
  if (Number.isInteger(ms) && ms >= 0 && ms <= MAX_STATEMENT_TIMEOUT) return;
  throw invalid(`statement_timeout_ms must be a whole number from 0 to ${MAX_STATEMENT_TIMEOUT}`);
}

/** Returns the statement timeout to send with a request to `path`, or 0 for none. A begin request gets a timeout only
 *  if that extends the transaction's lifetime.
 *  @type {(path: string, ms?: number) => number} */
function statementTimeout(path, ms = 0) {
  if (path === '/v1/sql/begin') return ms > TRANSACTION_LIFETIME ? ms : 0;
  return ms > 0 && /^\/v1\/sql\/(exec|query|commit|redo)$/.test(path) ? ms : 0;
}

/** Keeps the deadline for the retries of one call. */
class Patience {
  constructor(retry_ms = Infinity, statement_timeout_ms = 0) {
    this.retry_ms = retry_ms;
    /** When the last attempt was sent. */
    this.sent = Date.now();
    this.deadline = this.sent + retry_ms;
    this.renewableUntil = this.sent + TIMEOUTS_PER_CALL * statement_timeout_ms;
  }

  /** Restarts the retry period if the attempt that has just failed may have waited for a long statement. */
  renew() {
    const now = Date.now();
    if (now - this.sent >= LONG_ATTEMPT && now <= this.renewableUntil) this.deadline = now + this.retry_ms;
  }
}

// A browser's limit on connections. Over plain HTTP, all its tabs share six connections to each host and port, and
// every stream occupies one of them.

const SOCKETS_PER_NODE = 6;

/** @type {Map<Connection, Caller>} The open streams of all clients of this page. Those of other tabs are unknown. */
const openStreams = new Map();
/** @type {Set<() => void>} The functions to call when a stream occupies a connection. */
const socketWatchers = new Set();

/** Returns whether a browser sends the requests. Deno, and Node with jsdom, may have a location too. A page in Electron or
 *  NW.js has both Node and a browser. A page's polyfill of `process` may name a version of Node, but lacks its tag. */
function isBrowser() {
  const { location, Deno, process } = /** @type {any} */ (globalThis);
  const isNode = process?.[Symbol.toStringTag] === 'process', { chrome, chromium } = process?.versions ?? {};
  return Boolean(location && !Deno && (!isNode || chrome || chromium));
}

/** Returns whether the limit applies to a node.
 *  @type {(node: Node) => boolean} */
function hasFewSockets({ url }) { return isBrowser() && url.startsWith('http:'); }

/** Returns how many of a node's limited connections the streams of this page occupy.
 *  @type {(node: Node) => number} */
function occupiedSockets(node) {
  return hasFewSockets(node) ? [...openStreams.keys()].filter(stream => stream.node.url === node.url).length : 0;
}

/** Returns the Caller of each stream that occupies a limited connection to one of `urls`.
 *  @type {(urls: string[]) => Caller[]} */
function socketOwners(urls) {
  const streams = [...openStreams].filter(([{ node, signal }]) => urls.includes(node.url) && !signal.aborted);
  return streams.map(([, owner]) => owner);
}

/** Counts the connection of a stream until the returned connection is closed.
 *  @type {(connection: Connection, owner: Caller) => Connection} */
function occupySocket(connection, owner) {
  if (hasFewSockets(connection.node)) {
    openStreams.set(connection, owner);
    socketWatchers.forEach(watcher => watcher());
  }
  const close = () => {
    openStreams.delete(connection);
    connection.close();
  };
  return { ...connection, close };
}

/** The error of a request that the client has ended itself, although its connection has not failed. */
class Abandonment extends Error {}

/** Returns the reason for abandoning a request. A page cannot tell a silent node from a lack of connections.
 *  @type {(node: Node) => Error} */
function abandonment(node) {
  if (!hasFewSockets(node)) return new Abandonment('the node does not work any more');
  return new Abandonment('the node does not work any more, or the browser has no free connection to it: '
    + 'over plain HTTP, all tabs share six, and views, streams and live queries hold theirs '
    + `(${occupiedSockets(node)} in this tab); close some, or use HTTPS`);
}

// The choice of a node for each attempt of a call, and the watch over that attempt.

/** The lowest bound on staleness that the nodes apply, in ms. Every stale node exceeds it. */
const MAX_STALE = '10000';
/** How often a call is repeated because a node is stale. Only a proxy leads to a stale node again and again. */
const MAX_DETOURS = 8;
/** Error codes with which a node that responds explains why it cannot serve a call at the moment. */
const NOT_SERVING = ['no_leader', 'stale_read', 'overloaded', 'rate_limited'];

/** Ends an attempt that has met a stale node and has had no effect. The caller continues with `Route.detour`. */
const STALE = new Error('the node is stale');

/**
 * @typedef {'read' | 'pinned' | 'write' | 'status' | 'discovery'} Purpose A `read` is spread over the nodes, whereas a
 *   `pinned` read goes where the writes go. `status` and `discovery` ask a node about itself and the members, which a
 *   stale node can answer too.
 */

/**
 * @typedef {object} Connection
 * @property {Node} node
 * @property {AbortSignal} signal
 * @property {'answer' | 'refusal'} [repeats] what is repeated if it comes from a stale node: any response, or only the
 *   refusal that Kiss-Max-Stale causes
 * @property {(error: KissVDBError) => void} noteRefusal records the error with which the node has responded
 * @property {(reason: Error) => void} abort ends the request and the watch over it
 * @property {() => void} close
 */

/**
 * Chooses the nodes for the attempts of one call. An attempt accepts a stale node only if no other node may be fresh.
 * Leaving a stale node is a detour: it does not count as a failure, so it needs no time for retries.
 */
class Route {
  #caller;
  #purpose;
  #transfer;
  /** @type {Node[]} The nodes that could not serve this call, and so cannot replace a stale node. */
  #failed = [];
  /** The number of attempts that have ended with STALE. */
  detours = 0;
  /** @type {Node[]} The nodes that have had too much work for this call. */
  #overloaded = [];
  /** @type {{node: Node, error: KissVDBError} | undefined} */
  #excuse;
  /** @type {Node[] | undefined} The nodes that are left to try, during a search for the routes for files. */
  #pending;
  /** @type {Set<Node>} The nodes that have lacked these routes. */
  #lacking = new Set();

  /**
   * @param {Caller} caller
   * @param {Purpose} purpose
   * @param {Transfer} [transfer] keeps an attempt that makes progress from being abandoned
   */
  constructor(caller, purpose, transfer) {
    this.#caller = caller;
    this.#purpose = purpose;
    this.#transfer = transfer;
  }

  /** The latest error in NOT_SERVING, unless the connection to its node has failed since. */
  get excuse() { return this.#excuse?.error; }

  get #asksAboutNode() { return this.#purpose === 'status' || this.#purpose === 'discovery'; }

  /**
   * Chooses a node and starts to watch a request to it, by probing the node every `interval` ms. The returned signal
   * aborts when the caller's does, or when the request should be abandoned.
   * @type {(interval: number, deadline: number, failures?: number) => Connection}
   */
  connect(interval, deadline, failures = 0) {
    const readsLocally = this.#purpose === 'read' && this.#caller.options.consistency !== 'linearizable';
    const node = this.#pending?.shift() ?? this.#choose(failures);
    return this.#watch(node, interval, deadline, readsLocally || this.#asksAboutNode);
  }

  /** Does what `connect` does, for a stream. If a browser limits the connections, it chooses the healthy node with the
   *  fewest streams, so that other requests still get a connection. The caller may have `chosen` a node itself.
   *  @type {(interval: number, chosen?: Node) => Promise<Connection>} */
  async connectStream(interval, chosen) {
    if (chosen) return occupySocket(this.#watch(chosen, interval, Infinity, true), this.#caller);
    const { nodes } = this.#caller;
    /** @type {Node[]} */ let others = [];
    if (occupiedSockets(nodes.current) > 0) {
      this.#caller.learn();
      others = await abortable(nodes.healthyOthers(this.#failed), this.#caller.options.signal);
    }
    // Nothing is awaited between choosing and counting, so streams that start together see each other's choices.
    const [node] = [...others, nodes.current].sort((a, b) => occupiedSockets(a) - occupiedSockets(b));
    return occupySocket(this.#watch(node, interval, Infinity, true), this.#caller);
  }

  /** Returns the nodes to try in place of a node that lacks a route. They end with that node, because it may be a proxy.
   *  @type {(node: Node) => Promise<Node[]>} */
  async alternativesTo(node) {
    const { nodes } = this.#caller;
    this.#caller.learn();
    const others = await nodes.healthyOthers([node]);
    return [...others, nodes.current, ...Array(node.standing.isProxy ? MAX_DETOURS : 1).fill(node)];
  }

  /** Prepares the next attempt after a node has lacked the routes for files. It returns false once all ready nodes have.
   *  @type {(node: Node) => Promise<boolean>} */
  async seekFileRoute(node) {
    this.#lacking.add(node);
    this.#pending ??= await abortable(this.alternativesTo(node), this.#caller.options.signal);
    if (this.#pending.length) return true;
    this.#pending = undefined;
    this.#caller.nodes.probeOtherThan(this.#lacking); // The next search passes over a node that has been silent.
    return false;
  }

  /** Whether the search for the routes for files has missed a node. That node may be restarting with these routes. */
  get awaitsFileRoute() { return this.#lacking.size > 0 && this.#caller.nodes.hasOtherThan(this.#lacking); }

  /** Watches a request. It is `local` if a node can answer it without a majority.
   *  @type {(node: Node, interval: number, deadline: number, local: boolean) => Connection} */
  #watch(node, interval, deadline, local) {
    const { nodes, options: { signal } } = this.#caller;
    nodes.measure();
    const controller = new AbortController();
    const stop = () => controller.abort();
    const timer = setInterval(async () => {
      if (this.#transfer && await this.#transfer.mayBeMoving(nodes, node)) return;
      // A transfer may begin during the probes.
      if (await this.#shouldAbandon(node, deadline, local) && !this.#transfer?.moving) controller.abort(abandonment(node));
    }, interval);
    signal?.addEventListener('abort', stop);
    if (signal?.aborted) stop();
    const close = () => {
      clearInterval(timer);
      signal?.removeEventListener('abort', stop);
    };
    const abort = (/** @type {Error} */ reason) => {
      close();
      controller.abort(reason);
    };
    const noteRefusal = (/** @type {KissVDBError} */ error) => {
      if (NOT_SERVING.includes(error.code)) this.#excuse = { node, error };
    };
    return { node, signal: controller.signal, repeats: this.#repeats(node), noteRefusal, abort, close };
  }

  /** @param {number} failures */
  #choose(failures) {
    const { nodes } = this.#caller;
    if (this.#purpose === 'read') return nodes.forRead(failures, this.#overloaded);
    return this.#purpose === 'status' && failures === 0 ? nodes.forStatus() : nodes.current;
  }

  /** @type {(node: Node) => Connection['repeats']} */
  #repeats(node) {
    if (this.#asksAboutNode || this.detours >= MAX_DETOURS) return undefined;
    if (node.standing.stale && !this.#caller.nodes.mayHaveFresh(this.#failed)) return undefined;
    return this.#purpose === 'write' ? 'refusal' : 'answer';
  }

  /** Returns whether a node is unready or stale while another node is healthy, or is unready after the deadline.
   *  For a local request, any node that responds is also better than a silent one.
   *  @type {(node: Node, deadline: number, local: boolean) => Promise<boolean>} */
  async #shouldAbandon(node, deadline, local) {
    const { nodes } = this.#caller, responds = !this.#asksAboutNode || await nodes.ping(node);
    if (this.#asksAboutNode && responds && node.standing.stale) return false;
    const ready = responds && await nodes.ready(node);
    if (node.standing.stale) this.#caller.learn(); // The node may be the only one known.
    else if (ready) return false;
    const { current } = nodes;
    if (current !== node && await nodes.healthy(current)) return true;
    if (await nodes.failOver(current) || (!ready && Date.now() > deadline)) return true;
    return local && nodes.silentUnlikeCurrent(node);
  }

  /** Prepares the next attempt after `node` has turned out to be stale.
   *  @param {Node} node */
  async detour(node) {
    const { nodes, options: { signal } } = this.#caller;
    if (++this.detours === MAX_DETOURS) node.standing.forgetFresh();
    await abortable(nodes.leaveStale(node, this.#failed), signal);
  }

  /** Forgets the attempts so far, once a stream has been accepted. */
  restart() {
    this.#failed = [];
    this.detours = 0;
    this.#excuse = undefined;
  }

  /** Records that an attempt at a node has ended without its response.
   *  @type {(node: Node, cause: unknown) => void} */
  noteSilence(node, cause) {
    if (this.#excuse?.node === node && !(cause instanceof Abandonment)) this.#excuse = undefined;
  }

  /** Records that a node has had too much work for the call.
   *  @param {Node} node */
  noteOverload(node) { if (!this.#overloaded.includes(node)) this.#overloaded.push(node); }

  /** Avoids a node that could not serve the call, and returns whether another one is healthy.
   *  @param {Node} node */
  failOver(node) {
    if (!node.standing.isProxy && !this.#failed.includes(node)) this.#failed.push(node);
    return this.#caller.nodes.failOver(node);
  }
}

/** Asks a stale node to refuse a request at once if the request would be repeated anyway.
 *  @type {(connection: Connection, headers: Headers) => void} */
function boundStaleness({ node, repeats }, headers) {
  if (repeats && !wouldAddPreflight(node, headers)) headers.set('Kiss-Max-Stale', MAX_STALE);
}

/** Returns whether a custom header would make a browser send a CORS preflight that the request does not need yet.
 *  @type {(node: Node, headers: Headers) => boolean} */
function wouldAddPreflight({ url }, headers) {
  const origin = globalThis.location?.origin;
  if (origin === undefined || `${url}/`.startsWith(`${origin}/`)) return false;
  return !needsPreflight(headers);
}

/** Returns whether a request to another origin needs a CORS preflight, whatever other headers it gets.
 *  @type {(headers: Headers) => boolean} */
function needsPreflight(headers) {
  return ['Authorization', 'Content-Type', 'Idempotency-Key'].some(name => headers.has(name));
}

// Whether an endpoint responds, and whether it is stale.

/** How many ms it takes until a response, or the lack of one, no longer tells anything about an endpoint. */
const STANDING_LIFETIME = 10_000;

/** Returns whether a response comes from a stale node.
 *  @type {(headers: Pick<Headers, 'get'>) => boolean} */
function isStale(headers) { return headers.get('Kiss-Stale') !== null; }

/** What the latest responses of an endpoint have shown. The endpoint may be a proxy in front of several nodes. */
class Standing {
  /** The node that has responded last. */
  #name = '';
  #lastWasStale = false;
  /** The last node that was not stale when it responded, unless it has been stale since. */
  #freshName = '';
  #freshAt = -Infinity;
  #checkedAt = -Infinity;
  /** Whether different nodes have responded. */
  isProxy = false;
  /** Whether the latest ping got no response, and no other request has got one since. */
  silent = false;

  /** Whether the latest response was stale. A proxy is not stale while another node behind it is known not to be. */
  get stale() { return this.#lastWasStale && performance.now() - this.#freshAt > STANDING_LIFETIME; }

  /** Whether the endpoint was stale or silent when it was last tried. */
  get unfit() { return this.silent || this.stale; }

  /** Whether the endpoint is worth trying in place of a stale node. */
  get mayBeFresh() { return !this.unfit || performance.now() - this.#checkedAt > STANDING_LIFETIME; }

  /** Records the response of a node.
   *  @param {Pick<Headers, 'get'>} headers */
  noteResponse(headers) {
    const name = headers.get('Kiss-Node') ?? '';
    this.isProxy ||= this.#name !== '' && name !== this.#name;
    this.#name = name;
    this.#lastWasStale = isStale(headers);
    this.#checkedAt = performance.now();
    this.silent = false;
    if (!this.#lastWasStale) {
      this.#freshName = name;
      this.#freshAt = this.#checkedAt;
    } else if (name === this.#freshName) {
      this.forgetFresh();
    }
  }

  /** Records a ping that no node has answered. */
  noteSilence() {
    this.#checkedAt = performance.now();
    this.silent = true;
  }

  /** Stops expecting that a proxy leads to a node that is not stale. */
  forgetFresh() { this.#freshAt = -Infinity; }
}

// A stray is an aborted write that may still take effect, because it is part of a shared request in flight.

/** @typedef {{key: string, isPrefix?: boolean}} Target a key that a request may write, or the prefix of such keys */

/**
 * Tracks the aborted writes that may still take effect, for a client and all clients derived from it. A later write to
 * the same key must wait, or the aborted write could overwrite it.
 */
class Strays {
  /** @type {Set<{key: string, settled: Promise<void>}>} */ #all = new Set();

  get isEmpty() { return this.#all.size === 0; }

  /** Records an aborted write. `settled` resolves when its shared request has ended or will be retried without it.
   *  @type {(operation: object, settled: Promise<void>) => void} */
  add(operation, settled) {
    const stray = { key: targetOfOperation(operation).key, settled };
    this.#all.add(stray);
    settled.then(() => this.#all.delete(stray));
  }

  /** Resolves when no aborted write to any of `targets` is in flight, or rejects when `signal` aborts.
   *  @type {(targets: Target[], signal?: AbortSignal) => Promise<void>} */
  async wait(targets, signal) {
    const earlier = [...this.#all].filter(({ key }) => targets.some(target => covers(target, key)));
    await abortable(Promise.all(earlier.map(stray => stray.settled)), signal);
  }
}

/** Returns the keys and key prefixes that a request may write. It parses the HTTP request, so that it works for
 *  `KissVDB.call` too.
 *  @type {(method: string, path: string, body: any) => Target[]} */
function targetsOf(method, path, body) {
  const posts = method.toUpperCase() === 'POST';
  if (posts && ['/v1/tx', '/v1/state/batch_put'].includes(path)) {
    return Array.isArray(body?.operations) ? body.operations.map(targetOfOperation) : [];
  }
  const [model, name, id] = path.split('/').slice(2).map(decodeURIComponent);
  if (model === 'state') return [{ key: name }];
  return model === 'doc' ? [documentTarget(name, posts ? '' : id)] : [];
}

/** @type {(operation: any) => Target} */
function targetOfOperation(operation) {
  const { op, key, collection, id } = operation ?? {};
  return `${op}`.startsWith('doc.') ? documentTarget(collection, id) : { key };
}

/** Returns a target that covers one document, or the whole collection if there is no id.
 *  @type {(collection: string, id?: string) => Target} */
function documentTarget(collection, id = '') { return { key: `doc:${collection}:${id}`, isPrefix: id === '' }; }

/** @type {(target: Target, key: string) => boolean} */
function covers(target, key) { return target.isPrefix ? key.startsWith(target.key) : key === target.key; }

// Requests and their retries.

/** How often the node of a pending request is probed. All times are in ms. */
const CHECK_INTERVAL = 500;
/** How long a read waits for a lagging node to catch up before it tries another node. */
const STALE_WAIT = 1_000;
/** The minimum number of attempts if the client has never reached a node. It does not apply after a connect timeout. */
const MIN_CONTACT_ATTEMPTS = 3;
/** The number of attempts of a write on a full disk. A retry can succeed if a node with more space becomes leader. */
const DISK_FULL_ATTEMPTS = 4;
/** The longest pause between two attempts, unless a node asks for a longer one. */
const MAX_BACKOFF = 1_000;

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
class Caller {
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
function path(parts, ...names) {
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

// The types with which the declarations of `kissvdb deploy --types` check calls.
//
// The declarations add the property `~calls` to KissVDB, and a second signature to each method that takes calls. Below,
// `C` is a table that maps the name of each call to its `params` and its `row`.
// `S` is the type of an SQL text, or of a name if `Prefix` is empty.

/**
 * @template D the client
 * @typedef {{[Name in keyof D & '~calls']: never}} DeclaredNameAndParams is empty in a program without declarations. With
 *   them, it matches no value, so that a mistyped call cannot fall back on a method's unchecked signature. Its name is all
 *   that TypeScript 7 reports about such a call.
 */

/**
 * @typedef {string | number | bigint | boolean | null | Date | Uint8Array | readonly unknown[] | {blob: string}
 *   | {valueOf(): number}} CallValue the value of a parameter of a call
 */

/**
 * @template C, S
 * @template {string} [Prefix='CALL ']
 * @typedef {S extends `${Prefix}${infer Name}` ? Name extends keyof C ? C[Name] : undefined : undefined
 * } DeclaredCall the entry of the call that `S` names, or undefined
 */

/**
 * @template C, S
 * @template {string} [Prefix='CALL ']
 * @typedef {S extends `${Prefix}${string}`
 *   ? {} extends Record<S, 0> ? S : DeclaredCall<C, S, Prefix> extends undefined ? `${Prefix}${keyof C & string}` : S
 *   : S} CheckedText is `S`, unless that is a literal that calls an unknown name; then it lists the known calls
 */

/**
 * @template P, None
 * @template {unknown[]} Rest
 * @typedef {{} extends P ? [params?: P | None, ...rest: Rest] : [params: P, ...rest: Rest]
 * } ParamsFirst arguments that begin with the parameters `P`, which may be omitted or `None` if `P` requires nothing
 */

/**
 * @template C, S
 * @template {unknown[]} [Rest=[]]
 * @typedef {DeclaredCall<C, S> extends {params: infer P} ? ParamsFirst<P, readonly [], Rest> : [params?: Params, ...rest: Rest]
 * } CallArguments the arguments that follow the text
 */

/**
 * @template C, S
 * @template [T=Record<string, any>]
 * @typedef {DeclaredCall<C, S> extends {row: infer Row} ? Row : T} CallRow a row of a call, or `T` for other SQL
 */

/**
 * @template Row
 * @typedef {{} extends Row ? Result<Row> : Omit<Result, 'rows'> & {rows: Row[]}
 * } ResultWith the result of a write, which always has `rows` if a row has columns
 */

/**
 * @template C, S
 * @template [T=Record<string, any>]
 * @typedef {DeclaredCall<C, S> extends {row: infer Row} ? ResultWith<Row> : Result<T>} CallResult the result of a write
 */

/**
 * @template C, S
 * @typedef {DeclaredCall<C, S> extends {params: infer P} ? {} extends P ? {params?: P | readonly []} : {params: P}
 *   : {params?: Params}} StatementParams
 */

/**
 * @template C
 * @template {readonly string[]} Texts
 * @template [Further=unknown]
 * @typedef {readonly [...{[I in keyof Texts]: {sql: CheckedText<C, Texts[I]>} & StatementParams<C, Texts[I]> & Further}]
 * } CallStatements a statement for each text
 */

/**
 * @template P, Filled
 * @typedef {P extends unknown ? string extends keyof P ? P : keyof P extends Filled ? Record<string, never>
 *   : {[Name in Exclude<keyof P, Filled>]: FileParams[string]} : never
 * } InQueryString the parameters `P` as a URL carries them, without those that the request fills in another way
 */

/**
 * @template C, S, Filled
 * @template {unknown[]} [Rest=[]]
 * @typedef {DeclaredCall<C, S, ''> extends {params: infer P} ? ParamsFirst<InQueryString<P, Filled>, never, Rest>
 *   : [params?: FileParams, ...rest: Rest]} FileArguments the arguments that follow the name and the blob of a file
 */

/**
 * @template V
 * @typedef {V extends Uint8Array ? string : V} UploadedValue a value in the result of an upload, where a blob is base64
 */

/**
 * @template C, S, T
 * @typedef {DeclaredCall<C, S, ''> extends {row: infer Row} ? ResultWith<{[Name in keyof Row]: UploadedValue<Row[Name]>}>
 *   : Result<T>} UploadResult the result of an upload
 */

export {};

// Questions to a collection of documents, and the status of its embedding.

/**
 * @typedef {object} Question
 * @property {string} text up to 4 KiB
 * @property {Filter} [filter] may use only `$id` and the `filter_fields` of the collection's embedding
 * @property {number} [limit] the maximum number of hits; 5 by default
 * @property {number} [per_document] the maximum number of hits from one document; 1 by default
 * @property {string[]} [fields] the fields to return in `doc`; none by default
 * @property {string} [language] such as `german`, for stemming and stop words, or `none`; `english` by default if the
 *   answer is `semantic`
 * @property {number} [text_weight] the share of the words in the score, from 0 to 1; 0.5 by default, and 0 ranks by
 *   meaning alone; ignored if the answer is not `semantic`
 */

/**
 * @template [T=any]
 * @typedef {{id: string, field: string, passage: string, score: number, similarity?: number, doc?: Partial<T>,
 *   revision: number}} PassageHit `similarity` is the cosine between the passage and the question; it is missing if the
 *   answer is not `semantic`, or if the node is of version 0.8
 */

/**
 * @template [T=any]
 * @typedef {{hits: PassageHit<T>[], semantic: boolean}} AskResult `semantic` is false if the question could not be
 *   embedded, so that the hits are ranked by their words alone
 */

/**
 * @typedef {object} Embedding how the cluster splits documents into passages and embeds them
 * @property {string} model the provider's name for the embedding model
 * @property {string[]} fields the paths of the texts; each leads to a string or to an array of strings
 * @property {string} [title_field] the path of a title whose first 200 bytes precede each passage, for the model and
 *   for the words
 * @property {string[]} [filter_fields] the fields that the filter of a question and the rules of a token may use
 * @property {number} [dimensions] asks the provider for vectors of this length
 * @property {number} [passage_bytes] the maximum size of a passage; 1,000 by default
 * @property {number} [max_passages] the number of passages above which a document is set aside; 2,000 by default
 * @property {string} [passage_prefix] precedes each passage that is sent to the provider
 * @property {string} [question_prefix] precedes each question that is sent to the provider
 */

/**
 * @typedef {Embedding & {passages: number, queued: number, failed: number, failures?: {id: string, error: string}[],
 *   error?: string, held?: boolean}} EmbeddingProgress `queued` counts the documents that wait, and `failed` counts the
 *   passages and documents that were set aside. `held` is true if the cluster does not switch to this setting, because
 *   answers would be lost; `error` says why
 */

/**
 * @typedef {EmbeddingProgress & {next?: EmbeddingProgress, ready: boolean}} EmbeddingStatus `ready` is true if no
 *   switch to `next` is pending, and every change that the client has seen is embedded or set aside
 */

/** The shortest and the longest pause between two requests for the status, in ms. */
const MIN_STATUS_PAUSE = 20;
const MAX_STATUS_PAUSE = 500;

/** Sends a request to a route below /v1/embed.
 *  @type {(db: KissVDB, method: string, target: string, call?: Call) => Promise<any>} */
const sendEmbed = (db, method, target, call) =>
  explainMissingRoute(db.call(method, target, call), 'embed documents');

/** Repeats the request for the status at `target` until it is ready, a switch is held, or the wait is over.
 *  @type {(client: KissVDB, target: string, options: Wait) => Promise<EmbeddingStatus>} */
async function waitUntilEmbedded(client, target, options) {
  const { signal, deadline } = waitOptions(options, {});
  const db = keepUser(signal ? client.with({ signal }) : client);
  await sendEmbed(db, 'GET', target);
  // Keep asking about the offset of that response, because a busy collection is never ready at the latest offset.
  const query = { consistency: 'local', min_offset: db.offset };
  for (let pause = MIN_STATUS_PAUSE; ; pause = Math.min(2 * pause, MAX_STATUS_PAUSE)) {
    const status = await sendEmbed(db, 'GET', target, { query });
    if (status.next?.held) throw new KissVDBError({ error: 'switch_held', message: status.next.error });
    const left = deadline - performance.now();
    if (status.ready || left <= 0) return status;
    await sleep(Math.min(pause, left), signal);
  }
}

// Keys, and the read-modify-write cycle that documents share with them.

/** The largest page of keys that nodes return. */
const MAX_PAGE = 1_000;

/**
 * @template [T=any]
 * @typedef {{key: string, value: T, revision: number, expires_at_ms: number | null}} Item
 */

/** @typedef {{key: string, revision: number, expires_at_ms: number | null}} Written */
/** @typedef {{if_revision?: number}} Condition `if_revision: 0` requires that the item does not exist */
/** @typedef {Condition & {ttl_ms?: number, keep_ttl?: boolean}} PutOptions by default, a put clears the expiry */
/** @typedef {PutOptions & {key: string, value: any}} Put */
/**
 * @template T
 * @typedef {(old: T | undefined) => T | Promise<T>} Change computes the new value from the current one
 */

/**
 * Repeats a read-modify-write cycle until its conditional write succeeds.
 * @param {(call: Call) => Promise<Item>} read
 * @param {Change<any>} change
 * @param {PutOptions} options
 * @param {(value: any, call: Call) => Promise<any>} write
 */
async function update(read, change, options, write) {
  const { ttl_ms } = checkOptions(options, OPTIONS.put), keep_ttl = options.keep_ttl ?? ttl_ms === undefined;
  if (keep_ttl && ttl_ms !== undefined) throw invalid('keep_ttl and ttl_ms exclude each other');
  for (;;) {
    /** @type {{value?: Item, exact?: boolean}} */ let parsed = {};
    const old = await orUndefined(read({ parse: text => (parsed = parseExactly(text)).value }));
    const value = await change(old?.value), text = parsed.exact && stringify(value, true);
    const body = text ? new Literal(text) : value, if_revision = old?.revision ?? 0;
    try {
      const written = await (keep_ttl && old?.expires_at_ms ? keepExpiry(old, body, write)
        : write(body, { query: { if_revision, ttl_ms: ttl_ms ?? undefined } }));
      return { written, value: text ? JSON.parse(text) : value };
    } catch (/** @type {any} */ error) {
      if (error.code !== 'revision_mismatch') throw error;
    }
  }
}

/** Replaces an item and keeps its expiry. If some node does not support `keep_ttl` yet, it writes the remaining time as
 *  a TTL.
 *  @type {(old: Item, value: any, write: (value: any, call: Call) => Promise<any>) => Promise<any>} */
async function keepExpiry({ revision: if_revision, expires_at_ms }, value, write) {
  try {
    return await write(value, { query: { if_revision, keep_ttl: true }, tentative: true });
  } catch (/** @type {any} */ error) {
    if (error.code !== 'invalid_argument' && error.code !== 'overloaded') throw error;
    const now = Math.min(Math.max(Date.now(), error.date), error.date + 1_000);
    return write(value, { query: { if_revision, ttl_ms: Math.max(Number(expires_at_ms) - now, 0) } });
  }
}

// Filters of documents and of the metadata of vectors.

/** @typedef {Record<string, any>} Filter such as `{city: 'Lima', age: {$gte: 18}}`; `undefined` in it is an error */

/** Fetches pages with `fetchPage`, and yields the items in `page[member]`, up to `limit` in total.
 *  @type {(db: KissVDB, fetchPage: (body: object) => Promise<any>, member: string,
 *    query: {filter: Filter, limit?: number}) => AsyncGenerator<any, void>} */
async function* findMatching(db, fetchPage, member, { limit, ...query }) {
  let left = limit ?? Infinity;
  if (left < 0 || left !== Math.floor(left)) throw invalid('limit must be a whole number that is not negative');
  for (let after; left > 0;) {
    /** @type {Record<string, any>} */
    const page = await fetchPage({ ...query, limit: Math.min(db.page_size ?? MAX_PAGE, left), after });
    yield* page[member];
    after = page.next;
    left = after ? left - page[member].length : 0;
  }
}

/** Repeats a request, which deletes up to 10,000 items, until nothing matches.
 *  @type {(db: KissVDB, path: string, filter: Filter) => Promise<number>} */
async function deleteMatching(db, path, filter) {
  const kept = keepUser(db);
  for (let deleted = 0, round = 0; ; round++) {
    const result = await kept.call('POST', path, { body: checkValues({ filter }), round });
    deleted += result.deleted;
    if (!result.more) return deleted;
  }
}

// Collections of documents, and their ranked search.

/**
 * @template [T=any]
 * @typedef {{id: string, doc: T, revision: number, expires_at_ms?: number}} Document the result of a write has no `doc`
 *   if the token may not read it
 */

/**
 * @typedef {object} Update the changes of `updateMatching`; fields are named by paths such as `address.city`
 * @property {Record<string, any>} [set] the new value for each path; wrap untrusted data in `literal`
 * @property {string[]} [unset] paths to remove
 * @property {Record<string, Integer>} [add] the number to add for each path
 * @property {string[]} [sort] the order in which documents are chosen; by id by default
 * @property {number} [limit] the maximum number of documents to change; 1 by default, at most 1,000
 * @property {boolean} [upsert] with the filter `{$id: id}`: create the document if it is absent
 * @property {number} [expect_documents] the number of documents that must change; otherwise the error is
 *   `documents_mismatch`, and nothing is written
 */

/**
 * @typedef {object} TextSearch a ranked search of documents
 * @property {string} [text] as people type it: any word may match, `"a phrase"` must occur, `-word` must not, and
 *   `wor*` is a prefix; without a word, all documents match
 * @property {string} [language] such as `english`, for stemming and stop words
 * @property {Record<string, number>} [in] the fields to search, with their weights; by default all
 * @property {boolean} [prefix] the last word may be unfinished
 * @property {'any' | 'all'} [match] which words a document must have; `any` by default
 * @property {'plain'} [syntax] with `plain`, quotes, minus signs and stars in `text` have no meaning
 * @property {Filter} [filter]
 * @property {string[]} [sort] as for `find`, but `-$score` may be combined with other fields; best first by default
 * @property {string[]} [fields] the fields to return
 * @property {number} [limit] the maximum number of hits; 20 by default
 * @property {number} [offset] the number of hits to skip, at most 10,000
 * @property {string[]} [facets] fields whose values are counted over all matches
 * @property {boolean} [highlight] report where the words occur
 */

/**
 * @template [T=any]
 * @typedef {Document<T> & {score: number, highlights?: Record<string, [number, number][]>}} DocumentHit `highlights`
 *   count code points, which `slice` does not: use `fragments`
 */

/**
 * @template [T=any]
 * @typedef {{hits: DocumentHit<T>[], count: number,
 *   facets?: Record<string, {value: any, count: number}[]>}} SearchResult
 */

/**
 * Matches document paths that are within the nodes' default limits. A shared request reads a document as a plain key,
 * which skips the validation of its collection name and id, so only these reads are combined.
 */
const USUAL_DOCUMENT = /^\/v1\/doc\/[\w-][\w.-]{0,63}\/.{1,128}$/;

/** Converts the item of a document that was read as a plain key to a Document.
 *  @type {(item: {value: any, revision: number, expires_at_ms: number | null}, id: string) => Document} */
function documentOf({ value, revision, expires_at_ms }, id) {
  const doc = typeof value === 'bigint' ? Number(value) : value;
  return expires_at_ms === null ? { id, revision, doc } : { id, revision, doc, expires_at_ms };
}

/**
 * A collection of JSON documents.
 * @template [T=any]
 */
export class Documents {
  /**
   * @param {KissVDB} db
   * @param {string} name
   */
  constructor(db, name) {
    this.db = db;
    this.name = name;
  }

  /** Returns a document, or undefined if it does not exist.
   *  @type {(id: string) => Promise<Document<T> | undefined>} */
  get(id) {
    const target = path`/v1/doc/${this.name}/${id}`;
    const shares = USUAL_DOCUMENT.test(target) ? `doc:${this.name}:${id}` : undefined;
    return orUndefined(this.db.call('GET', target, { shares })).then(found => (
      found?.key === undefined ? found : documentOf(found, `${id}`)
    ));
  }

  /** Creates or replaces a document.
   *  @type {(id: string, doc: T, options?: PutOptions) => Promise<Document<T>>} */
  put(id, doc, options = {}) {
    const shares = { op: 'doc.put', collection: `${this.name}`, id: `${id}` };
    return this.db.call('PUT', path`/v1/doc/${this.name}/${id}`, { query: options, body: doc, shares });
  }

  /** Creates a document under a new id. Later documents get higher ids.
   *  @type {(doc: T, options?: {ttl_ms?: number}) => Promise<Document<T>>} */
  async insert(doc, options = {}) {
    return this.db.call('POST', path`/v1/doc/${this.name}`, { query: checkOptions(options, ['ttl_ms']), body: doc });
  }

  /** Lets a document expire `ttl_ms` from now, as `KissVDB.touch` does for a key.
   *  @type {(id: string, ttl_ms: number, options?: Condition) => Promise<Written>} */
  touch(id, ttl_ms, options = {}) { return this.db.touch(`doc:${this.name}:${id}`, ttl_ms, options); }

  /** Applies a JSON merge patch: null removes a field, and nested objects are merged.
   *  @type {(id: string, patch: any, options?: Condition) => Promise<Document<T>>} */
  patch(id, patch, options = {}) {
    return this.db.call('PATCH', path`/v1/doc/${this.name}/${id}`, { query: options, body: patch });
  }

  /** Atomically replaces a document with the result of `change`, as `KissVDB.update` does for a key.
   *  @type {(id: string, change: Change<T>, options?: PutOptions) => Promise<Document<T>>} */
  async update(id, change, options = {}) {
    const db = keepUser(this.db), { name } = this, target = path`/v1/doc/${name}/${id}`;
    // Nodes of version 0.2 report a document's expiry only if the document is read as a key.
    const key = `doc:${name}:${id}`;
    const read = (/** @type {Call} */ call) => db.call('GET', path`/v1/state/${key}`, call).catch(error => {
      if (error.code !== 'invalid_argument') throw error; // That code means that the key exceeds MAX_KEY_LEN.
      return db.call('GET', target, call).then(old => ({ ...old, value: old.doc }));
    });
    return (await update(read, change, options, (body, call) => db.call('PUT', target, { ...call, body }))).written;
  }

  /** Removes a document, and returns whether it existed.
   *  @type {(id: string, options?: Condition) => Promise<boolean>} */
  async delete(id, options = {}) {
    const call = { query: options, shares: { op: 'doc.delete', collection: `${this.name}`, id: `${id}` } };
    return (await this.db.call('DELETE', path`/v1/doc/${this.name}/${id}`, call)).deleted;
  }

  /**
   * Yields the documents that match, by default all. They are ordered by `sort`, such as `['city', '-age']`, then by
   * id. `fields` selects the fields to return, and `limit` is the maximum number of documents.
   * @type {(filter?: Filter, options?: {sort?: readonly string[], fields?: readonly string[], limit?: number})
   *   => AsyncGenerator<Document<T>, void>}
   */
  async *find(filter = {}, options = {}) {
    const query = { ...checkOptions(options, ['sort', 'fields', 'limit']), filter };
    const db = keepUser(this.db), target = path`/v1/doc/${this.name}/find`;
    const fetchPage = (/** @type {object} */ body) => db.call('POST', target, { body, reads: true });
    yield* findMatching(db, fetchPage, 'documents', checkValues(query));
  }

  /** Returns the documents that are most relevant to a text, best first, and the number of all matches.
   *  @type {(search: Input<TextSearch>) => Promise<SearchResult<T>>} */
  async search(search) {
    const body = checkValues(checkSearch(search));
    return this.db.call('POST', path`/v1/doc/${this.name}/search`, { body, reads: true });
  }

  /** Returns the number of documents that match.
   *  @type {(filter?: Filter) => Promise<number>} */
  async count(filter = {}) {
    const body = checkValues({ filter, count: true, limit: 1 });
    return (await this.db.call('POST', path`/v1/doc/${this.name}/find`, { body, reads: true })).count;
  }

  /** Atomically changes the first documents that match, and returns the updated documents, with BigInts for integers
   *  beyond 2^53. The filter and `set` may contain `storeTime()`.
   *  @type {(filter: Filter, update: Input<Update>) => Promise<Document<T>[]>} */
  async updateMatching(filter, update) {
    const body = checkValues({ ...update, filter });
    return (await this.db.call('POST', path`/v1/doc/${this.name}/update`, { body, parse: parseIntegers })).documents;
  }

  /** Deletes the documents that match, 10,000 per request, and returns their number. The filter must not be empty.
   *  @param {Filter} filter */
  deleteMatching(filter) { return deleteMatching(this.db, path`/v1/doc/${this.name}/delete`, filter); }

  /** Deletes all documents, and returns their number.
   *  @returns {Promise<number>} */
  async drop() { return (await this.db.call('DELETE', path`/v1/doc/${this.name}`)).deleted; }

  /** Returns the passages that best match a question, by meaning and by words. It fails with `not_found` unless the
   *  collection has a setting from `setEmbedding`.
   *  @type {(question: Input<Question> | string) => Promise<AskResult<T>>} */
  async ask(question) {
    const body = typeof question === 'string' ? { text: question } : checkValues(question);
    return this.db.call('POST', path`/v1/doc/${this.name}/ask`, { body, reads: true });
  }

  /** Makes the cluster embed the documents in the background, and follow their changes. An earlier setting keeps
   *  answering questions until its successor is complete. The same setting again changes nothing.
   *  @type {(setting: Input<Embedding>) => Promise<EmbeddingStatus>} */
  async setEmbedding(setting) { return sendEmbed(this.db, 'PUT', path`/v1/embed/${this.name}`, { body: setting }); }

  /** Returns the collection's setting and its progress, or undefined if it has no setting.
   *  @returns {Promise<EmbeddingStatus | undefined>} */
  async embedding() { return orUndefined(sendEmbed(this.db, 'GET', path`/v1/embed/${this.name}`)); }

  /** Waits until no switch is pending, and the changes from before the call are embedded or set aside. An outage of
   *  the provider does not end the wait, but a held switch makes it fail with `switch_held`. After `wait_ms`, the
   *  result is a status that is not `ready`.
   *  @type {(options?: Wait) => Promise<EmbeddingStatus>} */
  async waitForEmbedding(options = {}) { return waitUntilEmbedded(this.db, path`/v1/embed/${this.name}`, options); }

  /** Queues the passages and documents that were set aside again.
   *  @returns {Promise<EmbeddingStatus>} */
  async retryEmbedding() { return sendEmbed(this.db, 'POST', path`/v1/embed/${this.name}/retry`); }

  /** Deletes the setting and the passages, but no document, and returns whether there was a setting.
   *  @returns {Promise<boolean>} */
  async dropEmbedding() { return (await sendEmbed(this.db, 'DELETE', path`/v1/embed/${this.name}`)).deleted; }
}

refuseOptions(Documents, {
  get: 1, search: 1, count: 1, updateMatching: 2, deleteMatching: 1, drop: 0,
  ask: 1, setEmbedding: 1, embedding: 0, retryEmbedding: 0, dropEmbedding: 0,
});

/**
 * Splits the string in a field of a hit at the boundaries of its highlights. `field` has the form of the keys of
 * `highlights`. The result is empty if the document has no such string. The fragments are plain text, not HTML.
 * @type {(hit: DocumentHit, field: string) => {text: string, match: boolean}[]}
 */
export function fragments({ id, doc, highlights }, field) {
  const characters = [...field === '$id' ? id : typeof doc === 'string' && !field ? doc : stringAt(doc, `.${field}`)];
  const ranges = Object.entries(highlights ?? {}).find(([name]) => name === field)?.[1] ?? [];
  const bounds = [0, ...ranges.flat()];
  return bounds.map((from, i) => ({ text: characters.slice(from, bounds[i + 1]).join(''), match: i % 2 === 1 }))
    .filter(({ text }) => text);
}

/** Returns the string at `path` within `value`, or ''. In `path`, a dot precedes each field name or array index. Field
 *  names may themselves contain dots.
 *  @type {(value: any, path: string) => string} */
function stringAt(value, path) {
  if (!path || typeof value !== 'object' || !value) return !path && typeof value === 'string' ? value : '';
  let text = '';
  for (let end = path.length; end > 0 && !text; end = path.lastIndexOf('.', end - 1)) {
    text = stringAt(value[path.slice(1, end)], path.slice(end));
  }
  return text;
}

// The progress of an upload or a download.

/** How long a transfer counts as moving after its last bytes, in ms. It allows for the buffers of a socket, which take
 *  the bytes of an upload in bursts. */
const TRANSFER_GRACE = 5_000;
/** How often the time for a probe beside an upload may double. */
const MAX_PROBE_DOUBLINGS = 4;

/**
 * Records the progress of the attempts of one call. A file can fill a slow link, so that the probes of its node time
 * out, and can take longer than the retry period.
 */
class Transfer {
  #uploads;
  #failures = 0;
  /** When the current attempt has last sent or received a part of a body, or 0. */
  #movedAt = 0;
  /** When the node of the current attempt has last passed the probe of `#isReady`, or 0. */
  #readyAt = 0;
  /** @type {Promise<boolean> | undefined} */ #probe;

  /** @param {boolean} uploads */
  constructor(uploads) { this.#uploads = uploads; }

  noteProgress() { this.#movedAt = Date.now(); }

  /** Whether the current attempt has recently sent or received bytes. */
  get moving() { return Date.now() - this.#movedAt < TRANSFER_GRACE; }

  /** Returns whether the current attempt may be making progress. fetch does not report the progress of an upload, so
   *  such an upload goes on for as long as its node passes a probe, even a slow one.
   *  @type {(nodes: Nodes, node: Node) => Promise<boolean>} */
  async mayBeMoving(nodes, node) {
    if (this.#movedAt || !this.#uploads) return this.moving;
    this.#probe ??= this.#isReady(nodes, node).finally(() => { this.#probe = undefined; });
    return this.#probe;
  }

  /** Probes a node. The timeout grows with the failures, in case the link has delayed the earlier probes.
   *  @type {(nodes: Nodes, node: Node) => Promise<boolean>} */
  async #isReady(nodes, node) {
    const timeout = TRANSFER_GRACE * 2 ** Math.min(this.#failures, MAX_PROBE_DOUBLINGS);
    const ready = await nodes.healthyWithin(node, timeout);
    if (ready) this.#readyAt = Date.now();
    return ready;
  }

  /** Returns for how long the attempt that has failed with `error` has made progress, in ms.
   *  @type {(sent: number, error: unknown) => number} */
  endAttempt(sent, error) {
    const responded = error instanceof KissVDBError;
    const until = responded ? this.#movedAt : Math.max(this.#movedAt, this.#readyAt);
    if (!responded) this.#failures++;
    this.#movedAt = 0;
    this.#readyAt = 0;
    this.#probe = undefined;
    return Math.max(until - sent, 0);
  }
}

// Uploads and downloads.

/** @typedef {Record<string, string | number | bigint | Date>} FileParams are bound as text */

const OCTET_STREAM = 'application/octet-stream';

/** The parameters that have a meaning on all routes. */
const COMMON_PARAMS = ['consistency', 'min_offset', 'wait_ms', 'strict', 'access_token'];

/** Matches a media type in lower case, and captures it without its parameters. */
const MEDIA_TYPE = /^([\w.+-]+\/[\w.+-]+)[ \t]*(?:;[ -~]*)?$/;
/** Matches the media types that a browser renders as a document with scripts, or replaces by a guess. */
const ACTIVE_TYPE = /html|svg|xsl|\bxml\b|unknown|^multipart\/|^message\//;

/** Matches a parameter of Content-Disposition, and captures its name and its quoted or plain value. */
const DISPOSITION_PARAM = /;\s*([^\s=;]+)=(?:"((?:[^"\\]|\\.)*)"|([^\s;]*))/g;

/** Implements `KissVDB.upload`.
 *  @type {(caller: Caller, name: string, blob: Blob, params: FileParams, options: {type?: string}) => Promise<any>} */
async function uploadFile(caller, name, blob, params, options) {
  if (typeof blob?.arrayBuffer !== 'function') throw invalid('upload takes a Blob or a File, such as new Blob([bytes])');
  const type = checkOptions(options, ['type'])?.type ?? blob.type ?? '';
  if (typeof type !== 'string' || /[^ -~]/.test(type)) throw invalid(`the type ${JSON.stringify(type)} is not printable ASCII`);
  const target = path`/v1/file/${name}`, query = fileQuery(params), credential = caller.credentialOf({});
  // The file is read once, so that all attempts send the same bytes. The user is chosen before that wait.
  const [buffer] = await Promise.all([blob.arrayBuffer(), credential.token()]);
  const file = { bytes: new Uint8Array(buffer), type: type.trim() || OCTET_STREAM };
  const call = { query, file, credential, transfer: new Transfer(true) };
  return caller.send('POST', target, call, fetchWhole, async response => parseUploadResult(await response.text()));
}

/** Parses the result of an upload. As in the result of `exec`, integers beyond 2^53 are strings.
 *  @type {(text: string) => any} */
function parseUploadResult(text) {
  const withStrings = (/** @type {object} */ members) => Object.fromEntries(
    Object.entries(members).map(([name, value]) => [name, typeof value === 'bigint' ? `${value}` : value]),
  );
  const { columns, rows, ...result } = parseIntegers(text);
  return { ...withStrings(result), ...(rows && { rows: rows.map(withStrings) }) };
}

/** Implements `KissVDB.download`.
 *  @type {(caller: Caller, name: string, params: FileParams, options: {keep_type?: boolean}) => Promise<any>} */
async function downloadFile(caller, name, params, options) {
  const keepsType = checkOptions(options, ['keep_type'])?.keep_type === true;
  const transfer = new Transfer(false), call = { query: fileQuery(params), transfer };
  return orUndefined(caller.send('GET', path`/v1/file/${name}`, call, fetchUncached, async response => {
    const parts = await partsOf(response, transfer), stored = response.headers.get('Content-Type') ?? '';
    const type = keepsType ? stored : inertType(stored);
    const fileName = fileNameIn(response.headers.get('Content-Disposition') ?? '');
    return fileName ? new File(parts, fileName, { type }) : new Blob(parts, { type });
  }));
}

/** Implements `KissVDB.fileURL`.
 *  @type {(caller: Caller, name: string, params: FileParams) => string} */
function urlOfFile(caller, name, params) {
  const url = caller.nodes.current.url + path`/v1/file/${name}`, search = `${new URLSearchParams(fileQuery(params))}`;
  return search ? `${url}?${search}` : url;
}

/** Returns parameters as the members of a query string. It throws if a node would not bind them as they are.
 *  @type {(params: FileParams) => Record<string, string>} */
function fileQuery(params) {
  if (Object.prototype.toString.call(params ?? {}) !== '[object Object]') {
    throw invalid('the parameters of a file must be an object, such as { id: 7 }');
  }
  return Object.fromEntries(Object.entries(params ?? {}).map(([name, value]) => {
    if (COMMON_PARAMS.includes(name)) throw invalid(`the parameter ${name} has a meaning on all routes; rename it in the statement`);
    const text = paramText(value);
    if (text === undefined || /\p{Surrogate}/u.test(`${name}=${text}`)) {
      throw invalid(`a URL cannot carry the parameter ${name}: pass Unicode text or a finite number, and a BigInt beyond 2^53`);
    }
    return [name, text];
  }));
}

/** Returns the text of an SQL parameter, or undefined if no text represents the value.
 *  @type {(value: unknown) => string | undefined} */
function paramText(value) {
  if (value instanceof Date) return value.toJSON() ?? undefined;
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? `${value}` : undefined;
  return typeof value === 'string' || typeof value === 'bigint' ? `${value}` : undefined;
}

/** Reads a body to its end. It rejects if the body breaks off.
 *  @type {(response: Response, transfer: Transfer) => Promise<Uint8Array[]>} */
async function partsOf({ body }, transfer) {
  const reader = body?.getReader(), parts = [];
  for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) {
    parts.push(part.value);
    transfer.noteProgress();
  }
  return parts;
}

/** Returns a type with which an object URL cannot run scripts: the given type if it is harmless, or else OCTET_STREAM.
 *  @type {(type: string) => string} */
function inertType(type) {
  const [, essence] = MEDIA_TYPE.exec(type.toLowerCase()) ?? [];
  if (!essence || ACTIVE_TYPE.test(essence)) return OCTET_STREAM;
  return type.includes(',') ? essence : type; // A browser may take what follows a comma for a second type.
}

/** Returns the name in a Content-Disposition, or '' if there is none.
 *  @type {(disposition: string) => string} */
function fileNameIn(disposition) {
  const values = new Map([...disposition.matchAll(DISPOSITION_PARAM)].map(
    ([, name, quoted, plain]) => [name.toLowerCase(), plain ?? quoted.replace(/\\(.)/g, '$1')],
  ));
  const [, encoded] = /^utf-8'[^']*'(.*)/i.exec(values.get('filename*') ?? '') ?? [];
  if (encoded === undefined) return values.get('filename') ?? '';
  // Unlike decodeURIComponent, URLSearchParams accepts invalid UTF-8.
  return new URLSearchParams(`name=${encoded.replace(/[+&]/g, encodeURIComponent)}`).get('name') ?? '';
}

// The jobs of a queue, and the claims on them. docs/RECIPES.md describes their layout.

/** The field with the id of a job's latest claim. */
const CLAIM = '_claim';
/** The codes with which a claim is refused because of the job's document. */
const UNCLAIMABLE = ['wrong_type', 'out_of_range', 'payload_too_large'];

/**
 * A claimed job. Settle it with `ack` or `retry`. Its methods fail with `claim_lost` if the job is already settled, or
 * has been claimed or pushed again. The methods run in the order in which they are called, even if the client's signal
 * has aborted. The worker may change the job's document, except for `due`, `attempts` and `_claim`.
 * @template [T=any]
 */
export class Job {
  /** @type {Claim} */ #claim;
  /** @type {Promise<unknown>} Resolves when all calls so far have completed. */
  #idle = Promise.resolve();

  /**
   * @param {Documents} jobs
   * @param {Document} document
   * @param {boolean} last whether this is the job's last allowed attempt
   */
  constructor(jobs, document, last) {
    this.#claim = new Claim(jobs, document, last);
    CLAIMS.set(this, this.#claim);
    this.id = document.id;
    /** @type {T} */
    this.payload = document.doc.payload;
    /** @type {number} The number of claims, including this claim. */
    this.attempts = document.doc.attempts;
  }

  /** Removes the job, because it is done.
   *  @returns {Promise<void>} */
  async ack() { await this.#inTurn(() => this.#claim.ack()); }

  /** Returns an operation for `KissVDB.commit` that acknowledges the job. The transaction fails if the claim is lost.
   *  With an `idempotency_key`, it also fails if the job's document has changed since the claim was last extended.
   *  @returns {Operation} */
  ackOperation() { return this.#claim.ackOperation(); }

  /** Makes the job due again after `delay_ms`, or a dead letter after its last attempt.
   *  @type {(delay_ms?: number) => Promise<void>} */
  async retry(delay_ms = 0) {
    checkDuration('delay_ms', delay_ms, 0);
    await this.#inTurn(() => this.#claim.require(this.#claim.retry(delay_ms)));
  }

  /** Keeps the claim for `timeout_ms` from now.
   *  @type {(timeout_ms: number) => Promise<void>} */
  async extend(timeout_ms) {
    checkDuration('timeout_ms', timeout_ms, 1);
    await this.#inTurn(() => this.#claim.require(this.#claim.update(dueAfter(timeout_ms))));
  }

  /** @param {() => Promise<unknown>} write */
  #inTurn(write) {
    const result = this.#idle.then(write);
    this.#idle = result.catch(() => {});
    return result;
  }
}

/** The collection that holds a queue's jobs, with methods to claim them. */
class Jobs {
  /**
   * @param {Documents} documents
   * @param {number} maxAttempts
   */
  constructor(documents, maxAttempts) {
    this.documents = documents;
    this.name = documents.name;
    this.maxAttempts = maxAttempts;
  }

  /** Changes the first job that matches, and returns it.
   *  @type {(filter: Filter, update: Update) => Promise<Document | undefined>} */
  async update(filter, update) { return (await this.documents.updateMatching(filter, update))[0]; }

  /** Claims the first job that is due and may run. Earlier jobs that may not run become dead letters.
   *  @type {(timeout_ms: number) => Promise<Job | undefined>} */
  async claim(timeout_ms) {
    for (;;) {
      const first = await this.update(DUE, claimUpdate(timeout_ms)).catch(unclaimable);
      if (!first) return undefined;
      const job = await (first instanceof KissVDBError ? this.#claimRefused(timeout_ms) : this.#admit(first));
      if (job) return job;
    }
  }

  /** Acknowledges the job `done`, and claims the next due job, if any, in the same request.
   *  @type {(done: Claim, timeout_ms: number) => Promise<Job | undefined>} */
  async advance(done, timeout_ms) {
    const next = { op: 'doc.update', collection: this.name, filter: DUE, ...claimUpdate(timeout_ms) };
    const results = await done.ack(next).catch(unclaimable);
    if (results instanceof KissVDBError) return done.ack().then(() => undefined);
    const [first] = results[1].documents;
    return first && this.#admit(first);
  }

  /** Handles a job whose claim was refused. It tries again, if necessary without a claim id to save space, and turns
   *  the job into a dead letter if that fails too.
   *  @type {(timeout_ms: number) => Promise<Job | undefined>} */
  async #claimRefused(timeout_ms) {
    // The error does not say which job could not be claimed. Find its id with an update that selects the same job but
    // does not make its document larger.
    const first = await this.update(DUE, { sort: ['due'], unset: [CLAIM] });
    if (!first) return undefined;
    const update = (/** @type {Update} */ update) => this.update({ ...DUE, $id: first.id }, update);
    let reason = '';
    for (const withID of [true, false]) {
      const claimed = await update(claimUpdate(timeout_ms, withID)).catch(unclaimable);
      if (!(claimed instanceof KissVDBError)) return claimed && this.#admit(claimed);
      reason = claimed.message;
    }
    return this.#setAside(first.id, reason, update);
  }

  /** Returns the Job for a claimed document. If the attempt count is invalid or over the limit, it turns the job into a
   *  dead letter and returns undefined.
   *  @type {(claimed: Document) => Promise<Job | undefined>} */
  async #admit(claimed) {
    if (!claimed.doc) {
      const message = `the token may not read job ${claimed.id} of ${this.name}`;
      throw new KissVDBError({ error: 'forbidden', message });
    }
    const { attempts } = claimed.doc, whole = Number.isSafeInteger(attempts);
    const job = new Job(this.documents, claimed, attempts >= this.maxAttempts);
    if (whole && attempts <= this.maxAttempts) return job;
    const reason = whole ? 'it has no attempts left' : 'its attempt count is not a whole number below 2^53';
    return this.#setAside(job.id, reason, update => claimOf(job).revoke(update));
  }

  /** @type {(id: string, reason: string, apply: (update: Update) => Promise<unknown>) => Promise<undefined>} */
  async #setAside(id, reason, apply) {
    if (await bury(apply)) console.warn(`kissvdb: job ${id} of ${this.name} is set aside as a dead letter: ${reason}`);
    return undefined;
  }
}

/** @type {WeakMap<object, Claim>} The claim of each Job, and of each result of `ackOperation`. */
const CLAIMS = new WeakMap();

/** @type {(job: Job) => Claim} */
const claimOf = job => /** @type {Claim} */ (CLAIMS.get(job));

/** A claim on a job. Methods that update the job return whether the claim was still valid. */
class Claim {
  /** @type {Documents} */ #jobs;
  /** @type {boolean} */ #last;
  /** @type {Filter} Matches the document while this claim lasts. */
  #held = {};
  /** The revision of the job's document after the last update. */
  #revision = 0;
  /** @type {Promise<unknown>} Serializes updates, because each needs the result of the previous update. */
  #idle = Promise.resolve();
  settled = false;

  /**
   * @param {Documents} jobs
   * @param {Document} claimed
   * @param {boolean} last
   */
  constructor(jobs, claimed, last) {
    this.#jobs = jobs;
    this.#last = last;
    this.id = claimed.id;
    this.#observe(claimed);
  }

  /** Records the job's document after a claim or an update. The filter checks `attempts` and `due` as well as the claim
   *  id, because workers of version 0.3 claim a job without changing the claim id.
   *  @param {Document} job */
  #observe({ id, doc, revision }) {
    this.#revision = revision;
    if (doc) this.#held = { $id: id, attempts: doc.attempts, due: doc.due, [CLAIM]: doc[CLAIM] ?? { $exists: false } };
  }

  /** @type {(update: Update, settles?: boolean) => Promise<boolean>} */
  update(update, settles = false) {
    const result = this.#idle.then(async () => {
      if (this.settled) return false;
      const [updated] = await this.#jobs.updateMatching(this.#held, update).catch(error => {
        if (error.code === 'unknown_outcome') this.#held.due = { $exists: true };
        throw error;
      });
      if (!updated) return false;
      if (settles) this.settled = true; // Keep the old revision, so that a later ack fails.
      else this.#observe(updated);
      return true;
    });
    this.#idle = result.catch(() => {});
    return result;
  }

  /** Ends the claim with an update.
   *  @param {Update} update */
  settle(update) { return this.update({ ...update, unset: [...update.unset ?? [], CLAIM] }, true); }

  /** Like `settle`, but this claim does not count as an attempt.
   *  @param {Update} update */
  revoke(update) { return this.settle({ ...update, add: { attempts: -1 } }); }

  /** @param {number} delay_ms */
  retry(delay_ms) {
    return this.#last ? bury(update => this.settle(update)) : this.settle(dueAfter(delay_ms));
  }

  /** Extends the claim three times per timeout, until the signal aborts. It rejects if the claim is lost.
   *  @type {(timeout_ms: number, done: AbortSignal) => Promise<void>} */
  async keep(timeout_ms, done) {
    for (;;) {
      await aborted(until(performance.now() + timeout_ms / 3, done).signal);
      if (done.aborted) return;
      const held = await this.update(dueAfter(timeout_ms)).catch(() => true); // The next extension may succeed.
      if (this.settled) return;
      if (!held) throw this.#lost();
    }
  }

  /** @returns {Operation} */
  ackOperation() {
    const ack = { op: 'doc.delete', collection: this.#jobs.name, id: this.id, if_revision: this.#revision };
    CLAIMS.set(ack, this);
    return ack;
  }

  /** Acknowledges the job in one transaction with `operations`, which must not have preconditions. Returns all results.
   *  @param {readonly Operation[]} operations */
  ack(...operations) {
    return this.#jobs.db.commit([this.ackOperation(), ...operations]).catch(error => {
      throw error.code === 'revision_mismatch' ? this.#lost() : error;
    });
  }

  acknowledged() { this.settled = true; }

  /** Sets the current revision in a refused acknowledgment, and returns whether the transaction should be retried.
   *  @param {Operation} ack */
  async refresh(ack) {
    if (!await this.update({ add: { attempts: 0 } })) return false;
    // The update above added one revision. If that is the only difference, the mismatch was caused by the transaction
    // itself changing the job.
    const changed = this.#revision > ack.if_revision + 1;
    ack.if_revision = this.#revision;
    return changed;
  }

  /** Waits for `update`, and throws `claim_lost` if it reports that the claim is no longer valid.
   *  @param {Promise<unknown>} update */
  async require(update) {
    if (!await update) throw this.#lost();
  }

  #lost() {
    const reason = this.settled ? 'is settled already' : 'was claimed again or removed';
    return new KissVDBError({ error: 'claim_lost', message: `job ${this.id} of ${this.#jobs.name} ${reason}` });
  }
}

/** The filter of the jobs that can be claimed. */
const DUE = { due: { $lte: storeTime() } };

/** @type {(delay_ms: number) => Update} */
const dueAfter = delay_ms => ({ set: { due: storeTime(delay_ms) } });

/** Returns the update that claims the first job that matches.
 *  @type {(timeout_ms: number, withID?: boolean) => Update} */
function claimUpdate(timeout_ms, withID = true) {
  const set = { due: storeTime(timeout_ms), ...(withID && { [CLAIM]: newClaimID() }) };
  return { sort: ['due'], set, add: { attempts: 1 } };
}

/** Returns 64 random bits. It is short because a full store accepts only small updates. */
function newClaimID() {
  const bytes = Array.from({ length: 8 }, () => Math.floor(Math.random() * 256));
  return btoa(String.fromCharCode(...bytes)).replace('=', '');
}

/** Returns `error` if it means that the job's document prevents a claim, and throws it otherwise.
 *  @type {(error: any) => KissVDBError} */
function unclaimable(error) {
  if (!UNCLAIMABLE.includes(error.code)) throw error;
  return error;
}

/** Makes a claimed job due again, and does not count the attempt.
 *  @type {(job?: Job) => Promise<unknown>} */
const giveBack = async job => job && claimOf(job).revoke(dueAfter(0));

/** Turns a job into a dead letter, and returns the result of `apply`. If the document has no room for the timestamp
 *  `failed_at`, it tries the shorter value 1, and then omits the field.
 *  @type {(apply: (update: Update) => Promise<unknown>) => Promise<unknown>} */
async function bury(apply) {
  for (const failed_at of [storeTime(), 1]) {
    try {
      return await apply({ unset: ['due'], set: { failed_at } });
    } catch (/** @type {any} */ error) {
      if (error.code !== 'payload_too_large') throw error;
    }
  }
  return apply({ unset: ['due'] });
}

// The life of a web page. A browser keeps a page that the user has left in its back/forward cache, and leaves the page's
// connections open. They would count toward the browser's limit on connections and the token's limit on streams.

/** The reason with which a connection is aborted when the user leaves the page. */
const PAGE_LEFT = new Error('the user has left the page');

/** Closes the connections of streams on `pagehide`, and holds new connections back until `pageshow`. Outside a web
 *  page, it does nothing. */
class Page {
  /** @type {Set<Connection>} */ #connections = new Set();
  /** @type {Promise<void> | undefined} Exists while the user is away, and resolves when the user returns. */
  #returned;
  #resume = () => {};

  constructor() {
    globalThis.addEventListener?.('pagehide', () => {
      this.#returned ??= new Promise(resolve => { this.#resume = resolve; });
      for (const connection of this.#connections) connection.abort(PAGE_LEFT);
    });
    globalThis.addEventListener?.('pageshow', () => {
      this.#returned = undefined;
      this.#resume();
    });
  }

  /** Waits while the user is away, or rejects when the signal aborts.
   *  @param {AbortSignal} [signal] */
  async shown(signal) { if (this.#returned) await abortable(this.#returned, signal); }

  /** Aborts a connection if the user leaves before the returned connection is closed.
   *  @type {(connection: Connection) => Connection} */
  attach(connection) {
    if (this.#returned) connection.abort(PAGE_LEFT);
    this.#connections.add(connection);
    const close = () => {
      this.#connections.delete(connection);
      connection.close();
    };
    return { ...connection, close };
  }
}

const thisPage = new Page();

// When and where a stream or a live query connects.

/**
 * @typedef {object} Handover the state with which a subscription takes over live queries that have begun elsewhere
 * @property {string} token is used in place of the program's current token, until a node has accepted or refused it
 * @property {boolean} accepted whether a node has accepted these queries before
 */

const LIVE_PATH = '/v1/sql/live';

/** How often the node of a stream is probed. All times are in ms. */
const STREAM_CHECK_INTERVAL = 5_000;
/** A connection to a stale node that lasts longer than this has not been broken off for staleness. */
const STALE_CONNECTION = 4_000;
/** The first and the longest pause while all nodes are stale, or while the token function fails. */
const MIN_STREAM_PAUSE = 250, MAX_STREAM_PAUSE = 3_000;

/** Opens the connections of one stream, and waits between them. */
class Reconnector {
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

// Subscriptions to server-sent events.

/** Ends a connection without marking its node as failed. */
const REOPEN = new Error('the stream must be opened again');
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
async function* subscribe(caller, method, path, feed, handover = undefined) {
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
function stoppable(caller, open) {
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
function beforeExit(generator, stop) {
  for (const name of /** @type {const} */ (['return', 'throw'])) {
    const finish = generator[name].bind(generator);
    generator[name] = (/** @type {any} */ value) => {
      stop();
      return finish(value);
    };
  }
  return generator;
}

// The state that a live query keeps across its connections.

/** How far the loop over a live query may fall behind. The node cannot skip the results that wait in the network's
 *  buffers, so the client then opens another connection, which begins with the current result. */
const MAX_LIVE_LAG = 1000;

/** The statuses of the `error` events that refuse the sender. All other such events have the status 400. */
const REFUSAL_STATUSES = new Map([['unauthorized', 401], ['forbidden', 403]]);

/** The Feed of a live query. */
class LiveCursor {
  #caller;
  #body;
  /** @type {any[]} The latest result of each statement. */
  #results = [];
  /** Estimates how long the next result has been waiting. It grows while the loop's body runs, and shrinks while the
   *  loop waits. */
  #lag = 0;
  /** When the loop last began to run its body or to wait. */
  #since = 0;
  /** The offset of the latest results. */
  at = 0;
  cluster = '';

  /**
   * @param {Caller} caller
   * @param {object} body
   */
  constructor(caller, body) {
    this.#caller = caller;
    this.#body = new Literal(stringify(body)); // Encode the body now, because the caller may change it afterwards.
  }

  call() {
    const { session, requiredOffset } = this.#caller;
    const reached = session.cluster === this.cluster ? this.at : 0; // The offsets of another cluster do not carry over.
    return { reads: true, body: this.#body, minOffset: Math.max(requiredOffset, reached) };
  }

  idleTimeout() { return IDLE_TIMEOUT; }

  /** @param {Headers} headers */
  opened(headers) {
    const cluster = headers.get('Kiss-Cluster') ?? '';
    if (cluster !== this.cluster) this.at = 0;
    this.cluster = cluster;
    this.#lag = 0;
  }

  /** @type {(frame: Record<string, string>, data: any) => LiveResults<any> | undefined} */
  advance({ event }, data) {
    if (event === 'error') throw new KissVDBError(data, { status: REFUSAL_STATUSES.get(data.error) ?? 400 });
    if (!this.cluster) throw new Error('the node has not joined a cluster yet');
    if (event !== 'result') return undefined; // Ignore an unknown event from a newer server.
    const { offset, results } = /** @type {LiveResults<any>} */ (data);
    this.at = offset; // Even a dropped result counts, so that no later connection begins with an earlier one.
    this.#lag = Math.max(0, this.#lag - this.#lap());
    if (this.#lag > MAX_LIVE_LAG) throw REOPEN;
    this.#results = results.map((result, i) => result ?? this.#results[i]);
    return { offset, results: [...this.#results] };
  }

  consumed() { this.#lag += this.#lap(); }

  /** Returns the time since its previous call. */
  #lap() {
    const since = this.#since;
    this.#since = performance.now();
    return this.#since - since;
  }
}

// A live query that may share its connection with others.

/** The number of statements that a node accepts on one connection. */
const MAX_LIVE_STATEMENTS = 16;
/** The fields of a body that apply to all its statements. */
const ROW_FORMAT = ['rows', 'big_integers', 'infinity'];

/** @type {WeakMap<object, number>} Numbers the objects and functions that `identify` has seen. */
const IDENTITIES = new WeakMap();
let identities = 0;

/** Returns whether a body of `POST /v1/sql/live` means the same if its statements are part of a longer list.
 *  @type {(body: any) => boolean} */
function mayBundle(body) {
  const { statements, sql, params, ...format } = body ?? {};
  if (Object.keys(format).some(name => !ROW_FORMAT.includes(name))) return false;
  if (statements === undefined) return typeof sql === 'string';
  return Array.isArray(statements) && statements.length > 0 && statements.length <= MAX_LIVE_STATEMENTS
    && sql === undefined && params === undefined;
}

/** Returns the body that asks for the statements of several members of one kind. A single member keeps its own body.
 *  @type {(members: Member[]) => object} */
function bodyOf(members) {
  if (members.length === 1) return members[0].body;
  return { ...members[0].format, statements: new Literal(`[${members.map(member => member.statements)}]`) };
}

/**
 * One call of `live`, `liveAll` or `liveCall`, which outlasts the connections that serve it. It holds only its latest
 * results, as JSON text, and parses them when its loop asks for them.
 */
class Member {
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

// Which live queries share a connection. A group is the members of one connection. Members and groups are listed from
// the oldest to the newest. These functions do not change their arguments.

/** The bytes that the results of one connection may have together. */
const MAX_LIVE_BYTES = 2 ** 20;

/** Returns whether one connection can serve a group.
 *  @type {(group: Member[]) => boolean} */
function fitsConnection(group) {
  const total = (/** @type {'count' | 'size'} */ name) => group.reduce((sum, member) => sum + member[name], 0);
  return group.length === 1 || (group.every(({ kind, maxGroupSize }) => kind === group[0].kind && maxGroupSize >= group.length)
    && total('count') <= MAX_LIVE_STATEMENTS && total('size') <= MAX_LIVE_BYTES);
}

/** Adds each member, from the largest to the smallest, to the first group that has room for it, or to a further group.
 *  @type {(members: Member[], groups?: Member[][]) => Member[][]} */
function packMembers(members, groups = []) {
  const packed = [...groups];
  for (const member of [...members].sort((a, b) => b.size - a.size || b.count - a.count)) {
    const i = packed.findIndex(group => fitsConnection([...group, member]));
    if (i < 0) packed.push([member]);
    else packed[i] = [...packed[i], member];
  }
  return packed;
}

/** Reduces the number of groups to `limit`, or as far as possible. It changes the groups whose `cost` is lowest, and as
 *  few groups as it can.
 *  @type {(groups: Member[][], limit: number, cost: (group: Member[]) => number) => Member[][]} */
function mergeGroups(groups, limit, cost) {
  let merged = [...groups].reverse();
  while (merged.length > limit) {
    const fewer = dissolveGroup(merged, cost);
    if (!fewer) break;
    merged = fewer;
  }
  return merged;
}

/** Distributes one group among the others, which it fills one by one. It returns undefined if they have room for none.
 *  @type {(groups: Member[][], cost: (group: Member[]) => number) => Member[][] | undefined} */
function dissolveGroup(groups, cost) {
  const rated = groups.map(group => ({ group, cost: cost(group) }));
  const sorted = (/** @type {1 | -1} */ byLength) => [...rated]
    .sort((a, b) => a.cost - b.cost || byLength * (a.group.length - b.group.length)).map(({ group }) => group);
  const hosts = sorted(-1);
  for (const group of sorted(1)) {
    const fewer = packMembers(group, hosts.filter(host => host !== group));
    if (fewer.length < groups.length) return fewer;
  }
  return undefined;
}

/** Returns the members that must end so that the others fit into `limit` groups. These are the newest members if the
 *  statements or their kinds are too many at any size, and then the members with the largest results.
 *  @type {(members: Member[], limit: number) => Member[]} */
function surplusOf(members, limit) {
  /** @type {Member[]} */ let kept = [];
  for (const member of members) {
    const emptied = /** @type {Member[]} */ ([...kept, member].map(other => ({ ...other, size: 0 })));
    if (packMembers(emptied).length <= limit) kept.push(member);
  }
  for (let groups; (groups = packMembers(kept)).length > limit;) {
    // Only a kind with several groups can free a connection by becoming smaller.
    const kinds = groups.map(([{ kind }]) => kind);
    const crowded = kept.filter(({ kind }) => kinds.indexOf(kind) !== kinds.lastIndexOf(kind));
    const largest = crowded.sort((a, b) => a.size - b.size).pop();
    kept = kept.filter(member => member !== largest);
  }
  return members.filter(member => !kept.includes(member));
}

// One connection that serves several live queries.

/** The statuses of the errors that one statement can cause. Any other error concerns the whole connection. */
const STATEMENT_STATUSES = [400, 401, 403, 413, 422];

/**
 * Follows a fixed list of members, across failures of nodes, until it is closed or an error is final. It then ends the
 * members that would have had an error alone, and closes. It never occupies more than one connection.
 */
class Bundle {
  #members;
  #changed;
  #controller = new AbortController();
  /** Whether the bundle is waiting for a node's first answer. If it were replaced now, its members might never get one. */
  busy = true;
  /** Whether the token's rate has refused the latest attempt to connect. */
  limited = false;
  #began = performance.now();
  /** @type {number | undefined} When the first results have arrived. */
  #answered;

  /**
   * @param {Member[]} members
   * @param {() => void} changed is called when the bundle closes itself, is no longer busy, becomes limited, or
   *   changes the kind of a member
   */
  constructor(members, changed) {
    this.#members = members;
    this.#changed = changed;
    this.caller = members[0].caller.with({ signal: this.#controller.signal, parse: parseResultTexts });
    this.caller.onOutage = error => this.members.forEach(member => member.caller.onOutage?.(error));
    this.#run();
  }

  /** The members that have not ended. */
  get members() { return this.#members.filter(member => !member.ended); }

  /** Whether the node still runs the statements of a member that has ended. */
  get hasEndedMember() { return this.#members.some(member => member.ended); }

  /** How long the first results have taken, or have taken so far, in ms. */
  get delay() { return (this.#answered ?? performance.now()) - this.#began; }

  get closed() { return this.#controller.signal.aborted; }

  close() {
    this.#controller.abort();
    this.busy = false;
  }

  async #run() {
    try {
      for await (const _ of this.#follow(this.#members)) {
        this.#answered ??= performance.now();
        this.#members.forEach(member => { member.groupFailures = 0; });
        this.#endBusy();
      }
    } catch (error) {
      const mayConcernOne = error instanceof KissVDBError && STATEMENT_STATUSES.includes(error.status ?? 0);
      if (mayConcernOne && this.#members.length > 1) await this.#runSeparately(error);
      else this.#fail(this.#members, error);
    }
    this.close();
    this.#changed();
  }

  #endBusy() {
    if (!this.busy) return;
    this.busy = false;
    this.#changed();
  }

  /** Hands each result to its member, and yields after each run.
   *  @param {Member[]} members */
  async *#follow(members) {
    const cursor = this.#cursorOf(members);
    const { token } = members.find(member => !member.accepted) ?? members[0]; // A new member has the latest token.
    const handover = { token, accepted: members.every(member => member.accepted) };
    for await (const { offset, results } of subscribe(this.caller, 'POST', LIVE_PATH, cursor, handover)) {
      if (this.closed) return;
      for (const member of members) member.receive(results.splice(0, member.count), offset, cursor.cluster);
      yield;
    }
  }

  /** Returns a Feed that begins at the members' highest offset, and tells them what happens to its connections.
   *  @param {Member[]} members */
  #cursorOf(members) {
    const cursor = new LiveCursor(this.caller, bodyOf(members)), open = cursor.opened.bind(cursor);
    let wasOpen = false;
    cursor.cluster = this.caller.session.cluster ?? '';
    cursor.at = Math.max(...members.map(({ cluster, offset }) => (cluster === cursor.cluster ? offset : 0)));
    return Object.assign(cursor, {
      opened: (/** @type {Headers} */ headers, authorization = '') => {
        open(headers);
        wasOpen = true;
        this.limited = false;
        for (const member of this.closed ? [] : members) {
          member.accepted = true;
          member.actAs(authorization.replace(/^Bearer /, ''));
        }
      },
      broken: (/** @type {unknown} */ error) => {
        const refusal = error instanceof KissVDBError && !error.retryable ? error : undefined;
        // A forbidden CALL is retried with another token, which must not become the token of the other members.
        if (refusal?.status === 403 && members.length > 1) throw refusal;
        if (refusal || this.closed) return;
        if (wasOpen) members.forEach(member => { member.repeats = true; });
        const passing = error instanceof KissVDBError ? error : undefined;
        const waiting = passing?.code === 'no_leader' ? membersWithTextOf(members, passing.operation) : [];
        waiting.forEach(member => member.noteNeedOfLeader());
        this.limited = passing?.code === 'rate_limited';
        if (this.limited || waiting.length) this.#changed();
        this.#endBusy();
      },
    });
  }

  /** Ends members with the error of their connection. A member that a node has accepted is retried for longer than a
   *  new one, so it is spared if the connection has given up for the sake of a new one.
   *  @type {(members: Member[], error: unknown) => void} */
  #fail(members, error) {
    if (this.closed) return;
    const fresh = members.filter(member => !member.accepted);
    for (const member of fresh.length ? fresh : members) member.end(error);
  }

  /** Runs each member alone that may have caused an error. The member then gets its own error, or else a result, which
   *  reveals its size.
   *  @param {KissVDBError} error */
  async #runSeparately({ operation, sqlite_code }) {
    const memberOfStatement = this.#members.flatMap(member => Array(member.count).fill(member));
    // If the results are too large together, the operation is merely the one that has crossed the limit.
    const suspect = sqlite_code === 'SQLITE_TOOBIG' ? undefined : memberOfStatement[operation ?? -1];
    for (const member of suspect ? [suspect] : this.#members) {
      if (member.ended || this.closed) continue;
      this.busy = true;
      const runs = this.#follow([member]);
      await runs.next().catch(error => this.#fail([member], error));
      await runs.return();
    }
    if (this.closed || this.hasEndedMember || !fitsConnection(this.#members)) return;
    // The cause has passed. If it returns at once, the members are too slow or their statements too long together.
    for (const member of this.#members) {
      if (++member.groupFailures > 1) member.maxGroupSize = Math.ceil(this.#members.length / 2);
    }
  }
}

/** Returns the members that have the text of the statement that an error names, if it names one.
 *  @type {(members: Member[], operation?: number) => Member[]} */
function membersWithTextOf(members, operation = -1) {
  const text = members.flatMap(({ texts }) => texts)[operation];
  return text === undefined ? [] : members.filter(({ texts }) => texts.includes(text));
}

// The live queries of a client in a browser. See decision 64.

/** Once live queries must share connections, the page aims at this many streams for each node, and for at least two. */
const FEW_STREAMS = 2;
/** A connection counts as cheap to open again if that takes less than CHEAP_DELAY ms, at the usual rate of a token. */
const CHEAP_DELAY = 100, BYTES_PER_MS = 1_000;
/** How long a node may go on running the statements of a member that has ended, in ms. A new member often takes its
 *  place within this time, so that the connection is opened only once. */
const VACANCY_TIMEOUT = 1_000;

/** @type {WeakMap<Nodes, LivePool>} The pool of each client, which the clients from `with` share. */
const LIVE_POOLS = new WeakMap();

/** Does what `liveResults` does, on a connection that other live queries may share.
 *  @type {(caller: Caller, body: object) => AsyncGenerator<LiveResults<any>, void>} */
async function* followPooled(caller, body) {
  const { nodes, options: { signal } } = caller, member = new Member(caller, body);
  member.actAs(await new Reconnector(caller, 'POST', LIVE_PATH).firstToken());
  signal?.throwIfAborted();
  const pool = LIVE_POOLS.get(nodes) ?? new LivePool(nodes);
  LIVE_POOLS.set(nodes, pool);
  const leave = () => pool.remove(member);
  signal?.addEventListener('abort', leave);
  pool.add(member);
  try {
    for (;;) yield await member.next();
  } finally {
    signal?.removeEventListener('abort', leave);
    leave();
  }
}

/** Assigns live queries to connections, and reopens only the connections whose members must change. */
class LivePool {
  #nodes;
  /** @type {Member[]} */ #members = [];
  /** @type {Bundle[]} */ #bundles = [];
  /** @type {WeakSet<Bundle>} The bundles whose VACANCY_TIMEOUT has passed. */
  #overdue = new WeakSet();
  #scheduled = false;
  /** Whether the nodes have been discovered and probed. */
  #counted = false;
  /** The number of connections that the token's rate has admitted. It is forgotten when the last member ends. */
  #admitted = Infinity;

  /** @param {Nodes} nodes */
  constructor(nodes) { this.#nodes = nodes; }

  /** @param {Member} member */
  add(member) {
    this.#members.push(member);
    socketWatchers.add(this.#schedule);
    this.#schedule();
  }

  /** @param {Member} member */
  remove(member) {
    const bundle = this.#bundles.find(({ members }) => members.includes(member));
    member.end(undefined);
    if (bundle?.members.length) {
      setTimeout(() => {
        this.#overdue.add(bundle);
        this.#schedule();
      }, VACANCY_TIMEOUT);
    } else {
      bundle?.close();
      this.#schedule();
    }
  }

  /** Arranges the members after the current task, so that all its changes take effect together. */
  #schedule = () => {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setTimeout(async () => {
      let plan = this.#plan(1);
      // The nodes are probed only if one node is not enough, and before the members first share a connection.
      const beginsToShare = this.#hasFewSockets && !this.#counted && plan.groups.some(group => group.length > 1);
      if (plan.tight || beginsToShare) plan = this.#plan(await this.#countNodes());
      this.#scheduled = false;
      this.#apply(plan.groups, plan.surplus);
    });
  };

  /** Whether the browser limits the connections. Otherwise only the token's rate does, and all go to one node. */
  get #hasFewSockets() { return hasFewSockets(this.#nodes.current); }

  /** The number of connections that views, streams and the live queries of other clients occupy. */
  get #foreign() {
    return socketOwners(this.#nodes.urls).filter(owner => !this.#bundles.some(({ caller }) => caller === owner)).length;
  }

  /** The number of connections beyond which the members share them. They share none for as long as each node would have
   *  a free connection, even after the loss of another node. */
  get #target() {
    const usable = this.#hasFewSockets ? this.#nodes.usable : 1, foreign = this.#foreign;
    const ample = (SOCKETS_PER_NODE - 1) * Math.max(usable - 1, 1) - foreign;
    return Math.min(this.#members.length <= ample ? ample : FEW_STREAMS * Math.max(usable, 2) - foreign, this.#admitted);
  }

  /** Returns how many connections to a number of nodes the browser leaves for the members.
   *  @param {number} nodes */
  #sockets(nodes) { return this.#hasFewSockets ? SOCKETS_PER_NODE * nodes - this.#foreign : Infinity; }

  /** Rates the harm of changing a group, which repeats its results and makes its members wait for each other. Among groups
   *  of a similar cost, those that need a connection anyway have the lowest cost.
   *  @type {(group: Member[]) => number} */
  #cost = group => {
    const delays = this.#bundles.filter(({ members }) => members.includes(group[0])).map(({ delay }) => delay);
    const cost = Math.max(0, ...delays) + group.reduce((sum, { size }) => sum + size, 0) / BYTES_PER_MS;
    return Math.floor(Math.log2(1 + cost / CHEAP_DELAY)) + (this.#bundleOf(group) ? 0.5 : 0);
  };

  /** Returns how many connections the members may take on a number of nodes. Each node keeps one for other requests,
   *  unless all members could have a connection of their own, or the members have it already.
   *  @param {number} nodes */
  #capacity(nodes) {
    const free = this.#sockets(nodes);
    return Math.max(this.#members.length <= free ? free : free - nodes, this.#bundles.length, 1);
  }

  /** Returns the number of healthy nodes. During an outage, it counts all nodes, because they may return. */
  async #countNodes() {
    const nodes = this.#nodes;
    this.#members[0].caller.learn();
    const [others, current] = await Promise.all([nodes.healthyOthers([]), nodes.healthy(nodes.current)]);
    this.#counted = true;
    return others.length + Number(current) || nodes.urls.length;
  }

  /** Returns the groups that the members should form on a number of nodes, and the members that must end. A plan is
   *  `tight` if the number of nodes has limited it.
   *  @type {(nodes: number) => {groups: Member[][], surplus: Member[], tight: boolean}} */
  #plan(nodes) {
    this.#members = this.#members.filter(member => !member.ended);
    this.#bundles = this.#bundles.filter(bundle => bundle.members.length);
    const unlimited = this.#bundles.filter(bundle => !bundle.limited).length;
    if (unlimited < this.#bundles.length) this.#admitted = Math.min(this.#admitted, unlimited);
    if (!this.#members.length) this.#admitted = Infinity;
    const merge = (/** @type {Member[][]} */ groups) => mergeGroups(groups, this.#target, this.#cost);
    const needed = this.#currentGroups(), groups = merge(needed), capacity = this.#capacity(nodes);
    // Only a new or a grown member can cause a surplus. The loss of a node cannot, because the node may return.
    if (groups.length <= capacity || needed.length === this.#bundles.length) return { groups, surplus: [], tight: false };
    const surplus = surplusOf(this.#members, capacity);
    const kept = merge(groups.map(group => group.filter(member => !surplus.includes(member))).filter(group => group.length));
    const repacked = packMembers(kept.flat());
    return { groups: kept.length > Math.max(capacity, repacked.length) ? repacked : kept, surplus, tight: true };
  }

  /** Returns the members of each bundle, split if they have outgrown it, and a group for each new member. */
  #currentGroups() {
    const groups = this.#bundles.map(bundle => bundle.members), placed = new Set(groups.flat());
    const added = this.#members.filter(member => !placed.has(member)).map(member => [member]);
    return [...groups.flatMap(group => (fitsConnection(group) ? [group] : packMembers(group))), ...added];
  }

  /** Returns the bundle that can go on serving a group, if there is one.
   *  @param {Member[]} group */
  #bundleOf(group) {
    const bundle = this.#bundles.find(({ members }) => members.includes(group[0]));
    if (!bundle || bundle.closed || this.#overdue.has(bundle)) return undefined;
    const { members } = bundle;
    return members.length === group.length && group.every(member => members.includes(member)) ? bundle : undefined;
  }

  /** Ends the surplus, and gives each group a bundle. Connections close before others open, because a token may have a
   *  limit on streams. If the change depends on a busy bundle, it is put off for all members with that bundle's settings.
   *  @type {(groups: Member[][], surplus: Member[]) => void} */
  #apply(groups, surplus) {
    const kept = groups.map(group => this.#bundleOf(group));
    const awaited = this.#bundles.filter(bundle => bundle.busy && (surplus.length || !kept.includes(bundle)));
    const waiting = new Set(awaited.map(bundle => bundle.members[0].settings));
    const isDue = (/** @type {Member} */ member) => !waiting.has(member.settings);
    const obsolete = this.#bundles.filter(bundle => !kept.includes(bundle) && isDue(bundle.members[0]));
    const missing = groups.filter((group, i) => !kept[i] && isDue(group[0]));
    // A busy bundle may have to connect again. If further bundles took its connection, it would stay busy forever.
    const room = this.#sockets(Math.max(this.#nodes.usable, 1)) - this.#bundles.length + obsolete.length;
    const opened = missing.reverse().filter((_, i) => !awaited.length || i < room);
    surplus.filter(isDue).forEach(member => member.end(noRoomError()));
    obsolete.forEach(bundle => bundle.close());
    this.#bundles = this.#bundles.filter(bundle => !obsolete.includes(bundle));
    this.#bundles.push(...opened.map(group => new Bundle(group, this.#schedule)));
    if (!this.#members.length) socketWatchers.delete(this.#schedule);
  }
}

function noRoomError() {
  const message = "the page's live queries do not fit into the browser's connections: over plain HTTP, it has six to each "
    + 'node, one stays free for requests, each view takes one, and the others carry 16 statements of one client and user '
    + 'with 1 MiB of results; end some live queries or views, make large results smaller with LIMIT, or use HTTPS';
  return new KissVDBError({ error: 'sqlite_error', message, sqlite_code: 'SQLITE_TOOBIG' });
}

// A draft is a statement of an SQL transaction that is answered but not yet in the Raft log.

/**
 * @typedef {object} Step the state that a request in an SQL transaction keeps across its attempts
 * @property {boolean} [announcesDrafts] makes a begin request tell the node that the client supports drafts
 * @property {AbortSignal} [caller] the signal of the caller of a begin request, which does not abort that request; once
 *   it aborts, the request is retried only if an attempt may have taken the write lock
 * @property {string} [after] the position of the transaction's previous statement
 * @property {boolean} [mayDraft] allows the first attempt to be answered before it is replicated
 * @property {() => Promise<void>} [redo] sends the drafts again, after `drafts_missing`
 * @property {Pick<Headers, 'get'>} [answer] is set to the headers of the last response
 */

/**
 * The prefix that a node adds to a transaction id if it agrees to use drafts. A commit that uses the prefixed id must
 * name the position of the last statement.
 */
const DRAFTS_MARK = '0';

/**
 * Keeps the drafts of a transaction, so that they can be resent if their node fails. Only `close` may be called while a
 * request is in flight.
 */
class Journal {
  /** @type {{body: object, position: string}[]} */ #drafts = [];
  /** @type {string | undefined} */ #position;
  #open = false;

  /** Allows statements to be answered as drafts, before they are replicated.
   *  @param {Step} begin the Step of the begin request */
  open(begin) {
    this.#open = true;
    this.note(begin, {});
  }

  /** Disables drafts for later statements, and returns the position of the last draft, if there is one. */
  close() {
    this.#open = false;
    return this.#drafts.at(-1)?.position;
  }

  /** Returns the Step for the next request. If the journal is closed and empty, the Step names no position, because
   *  other clients may have added statements to the transaction.
   *  @type {(db: KissVDB, writes?: boolean) => Step} */
  next(db, writes = false) {
    if (!this.#open && this.#drafts.length === 0) return {};
    return { after: this.#position, mayDraft: writes && this.#open, redo: () => this.#redo(db) };
  }

  /** Records an answered statement, and drops the drafts that have since reached the Raft log.
   *  @type {(step: Step, body: object) => void} */
  note({ answer }, body) {
    const position = answer?.get('Kiss-Step');
    if (!position) return;
    this.#position = position;
    this.#drafts.push({ body, position });
    this.#drafts.splice(0, this.#drafts.length - Number(answer?.get('Kiss-Drafts')));
  }

  /** If the journal is closed, resends its remaining drafts so that they are written to the Raft log.
   *  @param {KissVDB} db */
  async drain(db) {
    if (this.#open || this.#drafts.length === 0) return;
    await this.#redo(db);
    if (this.#drafts.length > 0) {
      throw new KissVDBError({ error: 'transaction_ended', message: 'the transaction has ended' });
    }
  }

  /** Resends the drafts so that they are written to the Raft log. If the transaction has already ended, it does not
   *  throw: the retry of the original request finds out how it ended.
   *  @param {KissVDB} db */
  async #redo(db) {
    if (this.#drafts.length === 0) {
      const message = 'the cluster has lost statements of the transaction';
      throw new KissVDBError({ error: 'transaction_ended', message });
    }
    try {
      for (const { body, position } of this.#drafts) {
        await db.call('POST', '/v1/sql/redo', { body, step: { after: position } });
      }
      this.#drafts = [];
    } catch (error) {
      if (!(error instanceof KissVDBError) || error.code !== 'transaction_ended') throw error;
    }
  }
}

// SQL statements and transactions.

/** How long a rollback is retried. If it fails, the timeout of the transaction has the same effect. */
const ROLLBACK_RETRY = 5_000;

/** Requests SQL results in a lossless form: a JSON number would round integers beyond 2^53. */
const EXACT = { rows: 'arrays', big_integers: 'strings' };

/** @typedef {any[] | Record<string, any>} Params for `?` or `:name`; a Uint8Array is a blob; in a CALL, an array is
 *    bound as JSON text; see also `real` */
/** @typedef {{expect_rows?: number}} Expectation the error is `rows_mismatch` unless that many rows are changed */
/** @typedef {{sql: string, params?: Params, expect_rows?: number}} Statement */

/**
 * @template [T=Record<string, any>]
 * @typedef {{rows_affected: number, last_insert_id: number, rows?: T[]}} Result
 */

/**
 * @template T
 * @typedef {{type: T}} Typed carries the result of a method in a type parameter that callers omit. TypeScript compares
 *   `R['type']` by the constraint of `R`, so a subclass or a test double can implement the method without row types.
 */

/**
 * @typedef {object} TransactionOptions
 * @property {'immediate' | 'deferred' | 'read'} [mode] when the transaction takes the write lock: at once, which is the
 *   default, at its first write, or never
 * @property {number} [timeout_ms] how long it may be idle; 5,000 by default, at most 60,000
 */

/**
 * @typedef {object} RowChange an element of `data.changes` in an `sql_executed` event
 * @property {string} table
 * @property {'insert' | 'update' | 'delete'} op
 * @property {number | null} rowid null for a table WITHOUT ROWID
 * @property {RowKey} [key] missing in events that earlier versions have written
 * @property {RowKey} [old_key] the previous key, if an update has changed it
 */

/**
 * @typedef {Record<string, number | string | {blob: string} | null>} RowKey the primary key, or `rowid`; it can be
 *   passed as Params
 */

/** Sends SQL statements, alone or as part of a transaction. */
class SQL {
  /**
   * @param {KissVDB} db
   * @param {string} [transaction]
   */
  constructor(db, transaction) {
    this.db = db;
    this.transaction = transaction;
    this.journal = transaction === undefined ? undefined : new Journal();
  }

  /** @type {(statements: object, call?: Call) => Promise<any>} */
  async write(statements, call = {}) {
    const members = { ...EXACT, ...statements, transaction: this.transaction };
    if (!this.journal) return this.db.call('POST', '/v1/sql/exec', { ...call, body: members });
    const body = new Literal(stringify(members)); // Encode the body now, because the caller may change it afterwards.
    const step = this.journal.next(this.db, true);
    try {
      return await this.db.call('POST', '/v1/sql/exec', { ...call, body, step });
    } finally {
      this.journal.note(step, body);
      // If `Transaction.id` was read during the request, that id does not cover this statement. The statement must then
      // be in the Raft log before its result is returned.
      await this.journal.drain(this.db).catch(cause => {
        if (!(cause instanceof KissVDBError)) throw cause;
        throw new KissVDBError({ error: 'unknown_outcome', message: cause.message }, { cause });
      });
    }
  }

  /** @type {(query: object, call?: Call) => Promise<any>} */
  read(query, call = {}) { return this.db.call('POST', '/v1/sql/query', { ...call, ...this.#callOf(query) }); }

  /** @type {(query: object) => Call} */
  #callOf(query) {
    const body = { ...EXACT, ...query, transaction: this.transaction };
    return { body, reads: true, step: this.journal?.next(this.db) };
  }

  /** @type {(sql: string, params: Params) => Promise<any[]>} */
  async query(sql, params) { return decodeRows(await this.read(checkValues({ sql, params }))).rows; }

  /** @type {(sql: string, params: Params) => AsyncGenerator<Record<string, any>, void>} */
  async *rows(sql, params) {
    /** @type {ReturnType<typeof rowDecoder> | undefined} */ let decode;
    for await (const row of this.db.lines('POST', '/v1/sql/query', this.#callOf(checkValues({ sql, params })))) {
      if (row.error) throw new KissVDBError(row);
      if (decode) yield decode(row);
      else decode = rowDecoder(row.columns);
    }
  }

  /** @type {(sql: string, params: Params, options: Expectation) => Promise<Result>} */
  async exec(sql, params, options) {
    const expect_rows = checkOptions(options, ['expect_rows'])?.expect_rows;
    return decodeRows(await this.write(checkValues({ sql, params, expect_rows })));
  }

  /** @type {(statements: readonly Statement[]) => Promise<Result[]>} */
  async execAll(statements) {
    statements.forEach(statement => checkOptions(statement, OPTIONS.statement));
    const { results } = await this.write({ statements, ...(expectsRows(statements) && { expect_rows: null }) });
    return results.map(decodeRows);
  }

  /** @type {(sql: string, params: Record<string, any>) => Promise<Result & {results: Result[]}>} */
  async script(sql, params) {
    const result = await this.write({ sql, params, script: true });
    return { ...result, results: result.results.map(decodeRows) };
  }
}

/**
 * Returns whether any of `elements` has `expect_rows`. Nodes of version 0.2 would silently ignore it, so the request
 * must then get a harmless top-level field that makes those nodes refuse it.
 * @param {readonly Record<string, any>[]} elements
 */
const expectsRows = elements => elements.some(element => element.expect_rows !== undefined);

/**
 * An open SQL transaction, from `KissVDB.transaction` or `begin`. Its SQL methods work like the methods of `KissVDB`,
 * and run in the order in which they are called. If its node fails, the transaction continues on another node.
 *
 * A refused statement has no effect, and usually leaves the transaction open. Once the transaction has ended, calls
 * fail with `transaction_ended`. Unless `id` has been read, only `commit` can fail with `unknown_outcome`.
 */
export class Transaction {
  /** @type {SQL} */ #sql;
  /** @type {string} */ #id;
  /** @type {string | undefined} */ #sharedID;
  /** @type {Promise<unknown>} Resolves when all calls so far have completed. */
  #idle = Promise.resolve();
  #ended = false;
  #savepoints = 0;

  /**
   * @param {KissVDB} db
   * @param {string} id
   * @param {Step} [begin] the Step of the begin request
   */
  constructor(db, id, begin = {}) {
    this.#sql = new SQL(db, id);
    this.#id = id;
    if (begin.answer && id.startsWith(DRAFTS_MARK)) {
      this.#id = id.slice(DRAFTS_MARK.length);
      this.#sql.journal?.open(begin);
    }
  }

  /**
   * The id to pass as `transaction` in the HTTP API. A request with this id either runs after all statements that have
   * returned, or is refused. Once the id has been read, each statement is replicated before it is answered.
   */
  get id() {
    this.#sharedID ??= this.#share();
    return this.#sharedID;
  }

  /** Disables drafts, and returns an id that makes the nodes wait until the earlier drafts are in the Raft log. */
  #share() {
    const { db, journal } = this.#sql, position = journal?.close();
    // If this fails, the next request sends the remaining drafts.
    this.#inTurn(async () => journal?.drain(db)).catch(() => {});
    return position ? `${this.#id}.${position}` : this.#id;
  }

  /** @type {<T extends Record<string, any> = Record<string, any>>(sql: string, params?: Params) => Promise<T[]>} */
  query(sql, params = []) { return this.#inTurn(() => this.#sql.query(sql, params)); }

  /** Yields up to 64 MiB of rows. The loop may run other statements, which do not affect the yielded rows.
   *  @type {(sql: string, params?: Params) => AsyncGenerator<Record<string, any>, void>} */
  async *rows(sql, params = []) {
    yield* await this.#inTurn(async () => {
      const rows = [];
      for await (const row of this.#sql.rows(sql, params)) rows.push(row);
      return rows;
    });
  }

  /** @type {<T extends Record<string, any> = Record<string, any>, R extends Typed<Result> = Typed<Result<T>>>(
   *    sql: string, params?: Params, options?: Expectation) => Promise<R['type']>} */
  exec(sql, params = [], options = {}) { return this.#write(() => this.#sql.exec(sql, params, options)); }

  /** @type {(statements: readonly Statement[]) => Promise<Result[]>} */
  execAll(statements) { return this.#write(() => this.#sql.execAll(statements)); }

  /** @type {(sql: string, params?: Record<string, any>) => Promise<Result & {results: Result[]}>} */
  script(sql, params = {}) { return this.#write(() => this.#sql.script(sql, params)); }

  /** Like `query`, but takes any body of `POST /v1/sql/query`, and leaves the result in the form that the node sends.
   *  @type {(body: object, call?: Pick<Call, 'accept' | 'parse'>) => Promise<any>} */
  queryCall(body, call = {}) { return this.#inTurn(() => this.#sql.read(body, call)); }

  /** Like `queryCall`, for `POST /v1/sql/exec`.
   *  @type {(body: object, call?: Pick<Call, 'parse'>) => Promise<any>} */
  execCall(body, call = {}) { return this.#write(() => this.#sql.write(body, call)); }

  /** Calls `work` within a savepoint, and returns its result. If it throws, only its own changes are rolled back.
   *  Savepoints may nest, but must not run concurrently.
   *  @type {<T>(work: (tx: Transaction) => T | Promise<T>) => Promise<T>} */
  async savepoint(work) {
    const name = `kissvdb_${++this.#savepoints}`;
    await this.exec(`SAVEPOINT ${name}`);
    try {
      const result = await work(this);
      await this.exec(`RELEASE ${name}`);
      return result;
    } catch (error) {
      // If the changes cannot be undone, they must not be committed.
      await this.exec(`ROLLBACK TO ${name}`).then(() => this.exec(`RELEASE ${name}`))
        .catch(() => this.rollback()).catch(() => {});
      throw error;
    }
  }

  /** Makes the changes visible. If it is refused, the transaction is rolled back.
   *  @returns {Promise<void>} */
  commit() {
    return this.#inTurn(async () => {
      try {
        const { db, journal } = this.#sql;
        await db.call('POST', '/v1/sql/commit', { body: { transaction: this.#id }, step: journal?.next(db) });
        this.#ended = true;
      } finally {
        // Roll back after a failure, so that a delayed commit request cannot take effect later.
        await this.#abandon().catch(() => {});
      }
    });
  }

  /** Discards the changes, even if the client's signal has aborted. It does nothing if the transaction has ended.
   *  @returns {Promise<void>} */
  rollback() { return this.#enqueue(() => this.#abandon()); }

  async #abandon() {
    if (this.#ended) return;
    this.#ended = true;
    const db = this.#sql.db.with({ signal: undefined, retry_ms: ROLLBACK_RETRY });
    await db.call('POST', '/v1/sql/rollback', { body: { transaction: this.#id } }).catch(error => {
      if (error.code !== 'transaction_ended') throw error.code === 'unknown_outcome' ? error.cause : error;
    });
  }

  /** Sends statements that write. If their outcome is unknown, it rolls the transaction back.
   *  @type {<T>(send: () => Promise<T>) => Promise<T>} */
  #write(send) {
    return this.#inTurn(() => send().catch(async error => {
      const answered = error instanceof KissVDBError;
      if (answered && error.code !== 'unknown_outcome' && error.code !== 'idempotency_expired') throw error;
      await this.#abandon().catch(() => {});
      // If the id was shared, another client may have committed the statement.
      if (!answered || this.#sharedID) throw error;
      const message = `the transaction is rolled back, because a statement got no result: ${error.message}`;
      throw new KissVDBError({ error: 'transaction_ended', message }, { cause: error });
    }));
  }

  /** Like `#enqueue`, but fails if the transaction has ended by then.
   *  @type {<T>(send: () => Promise<T>) => Promise<T>} */
  #inTurn(send) {
    return this.#enqueue(() => {
      if (this.#ended) throw new KissVDBError({ error: 'transaction_ended', message: 'the transaction has ended' });
      return send();
    });
  }

  /** Calls `send` after all earlier calls have completed.
   *  @type {<T>(send: () => Promise<T>) => Promise<T>} */
  async #enqueue(send) {
    const result = this.#idle.then(send);
    this.#idle = result.catch(() => {});
    return result;
  }
}

refuseOptions(Transaction, { query: 2, rows: 2, execAll: 1, script: 2 });

/** Converts the rows of an SQL result, if any, from arrays to objects.
 *  @param {any} result */
function decodeRows({ columns, types, rows, ...result }) {
  return rows ? { ...result, rows: rows.map(rowDecoder(columns)) } : result;
}

/** Returns a function that converts a row from an array to an object.
 *  @type {(columns: string[]) => (row: any[]) => Record<string, any>} */
function rowDecoder(columns = []) {
  // The copies of this object share its layout, and even a column named __proto__ is an ordinary property of them.
  /** @type {Record<string, any>} */ const empty = Object.fromEntries(columns.map(name => [name, null]));
  return row => {
    const object = { ...empty };
    for (let i = 0; i < row.length; i++) {
      const value = row[i];
      object[columns[i]] = value?.blob === undefined ? value : decodeBlob(value.blob);
    }
    return object;
  };
}

/** @type {(base64: string) => Uint8Array} */
function decodeBlob(base64) {
  const chars = atob(base64);
  const bytes = new Uint8Array(chars.length);
  for (let i = 0; i < chars.length; i++) bytes[i] = chars.charCodeAt(i);
  return bytes;
}

// Live queries.

/**
 * @template [T={rows: Record<string, any>[]}]
 * @typedef {object} LiveResults the results of several live queries at one offset
 * @property {number} offset
 * @property {T[]} results one for each statement
 */

/** Implements `KissVDB.live`.
 *  @type {(caller: Caller, sql: string, params: Params) => AsyncGenerator<{offset: number, rows: any[]}, void>} */
async function* liveQuery(caller, sql, params) {
  for await (const { offset, results } of liveRows(caller, [{ sql, params }])) yield { offset, rows: results[0].rows };
}

/** Implements `KissVDB.liveAll`.
 *  @type {(caller: Caller, statements: readonly {sql: string, params?: Params}[])
 *    => AsyncGenerator<LiveResults<any>, void>} */
async function* liveRows(caller, statements) {
  if (!Array.isArray(statements) || statements.some(statement => typeof statement?.sql !== 'string')) {
    throw invalid('live takes the text of a statement, and liveAll takes an array of {sql, params}');
  }
  statements.forEach(statement => checkOptions(statement, ['sql', 'params']));
  for await (const { offset, results } of liveResults(caller, { statements, ...EXACT })) {
    yield { offset, results: results.map(decodeRows) };
  }
}

/** Implements `KissVDB.liveCall`.
 *  @type {(caller: Caller, body: object) => AsyncGenerator<LiveResults<any>, void>} */
function liveResults(caller, body) {
  const shares = isBrowser() && caller.options.combine !== false && mayBundle(body);
  return shares ? followPooled(caller, body) : subscribe(caller, 'POST', LIVE_PATH, new LiveCursor(caller, body));
}

// Locks. docs/RECIPES.md describes their layout.

/** The collection of the holders and waiters of locks. */
const LOCKS = 'locks';
/** The shortest TTL of a lock, and the shortest timeout of a worker's claim. */
const MIN_LEASE = 100;
/** The fraction of a TTL that a holder can rely on, because the store's clock may run 10% fast. */
const TRUSTED_TTL = 0.9;

/** A held lock, as returned by `KissVDB.lock`. Until the lock is acquired, the object is a waiter's place in line. */
export class Lock {
  /** @type {KissVDB} */ #db;
  /** @type {Document} */ #document;
  /** @type {number} */ #ttl;
  /** @type {number} When the last successful write was sent, by `performance.now`. */
  #renewed;
  /** @type {KissVDBError | undefined} A permanent error of a renewal, which a new lock would get too. */
  #refusal;
  /** @type {Promise<void> | undefined} */ #released;
  #ended = new AbortController();

  /**
   * @param {KissVDB} db
   * @param {{name: string, ttl_ms: number, document: Document, token: number, sent: number}} created
   */
  constructor(db, { name, ttl_ms, document, token, sent }) {
    [this.#db, this.#document, this.#ttl, this.#renewed] = [db, document, ttl_ms, sent];
    this.name = name;
    /** The fencing token: every later holder has a higher one. */
    this.token = token;
    this.#renew().catch(() => {}); // Both loops reject when the lock is released or lost.
    this.#expire().catch(() => {});
  }

  /** Implements `KissVDB.lock`, which programs should call instead.
   *  @type {(db: KissVDB, name: string, ttl_ms: number, deadline: number, signal?: AbortSignal) => Promise<Lock>} */
  static async acquire(db, name, ttl_ms, deadline, signal) {
    const join = async () => {
      let token = 0;
      const sent = performance.now(), body = { name, owner: globalThis.location?.host ?? 'node' };
      const call = { query: { ttl_ms }, body, onOffset: (/** @type {number} */ offset) => { token = offset; } };
      return new Lock(db, { name, ttl_ms, document: await db.call('POST', `/v1/doc/${LOCKS}`, call), token, sent });
    };
    do {
      const lock = await shielded(join, lock => lock.release(), signal);
      let held = false;
      try {
        if (!lock.#document.doc) {
          throw new KissVDBError({ error: 'forbidden', message: `the token may not read doc/${LOCKS}` });
        }
        held = await lock.#waitFirst(deadline, signal);
        if (held) return lock;
        if (lock.#refusal) throw lock.#refusal;
      } finally {
        if (!held) await lock.release().catch(() => {});
      }
    } while (performance.now() < deadline);
    throw new KissVDBError({ error: 'locked', message: `the lock ${JSON.stringify(name)} was not free in time` });
  }

  /** A signal that aborts with `lock_lost` when the lock is released or may have passed to another holder. */
  get signal() {
    if (this.#remaining <= 0) this.#end('was not renewed in time'); // The expiry timer may fire late.
    return this.#ended.signal;
  }

  /** Returns an operation for `KissVDB.commit`, which fails the transaction unless the lock is still held.
   *  @returns {Operation} */
  checkOperation() { return { op: 'state.check', key: this.#key, if_revision: this.#document.revision }; }

  /** Releases the lock. The error is `lock_lost` if it was already lost. If no node responds, the lock is left to
   *  expire.
   *  @returns {Promise<void>} */
  release() { return this.#released ??= this.#release(); }

  async #release() {
    const { reason } = this.signal;
    this.#end('is released');
    const locks = this.#db.with({ retry_ms: Math.min(this.#ttl, ROLLBACK_RETRY) }).documents(LOCKS);
    const deleted = await locks.delete(this.#document.id).catch(() => true);
    if (reason || !deleted) throw reason ?? this.#lost('was removed');
  }

  get #key() { return `doc:${LOCKS}:${this.#document.id}`; }

  /** How many more ms the lock's document is certain not to expire. */
  get #remaining() { return this.#renewed + TRUSTED_TTL * this.#ttl - performance.now(); }

  /** @param {string} how */
  #lost(how) {
    const message = `the lock ${JSON.stringify(this.name)} ${how}`;
    return new KissVDBError({ error: 'lock_lost', message }, { cause: this.#refusal });
  }

  /** @param {string} how */
  #end(how) { this.#ended.abort(this.#lost(how)); }

  async #expire() {
    while (!this.signal.aborted) await sleep(this.#remaining, this.signal);
  }

  async #renew() {
    for (let sent = this.#renewed; !this.signal.aborted;) {
      await sleep(sent + this.#ttl / 3 - performance.now(), this.signal);
      sent = performance.now();
      try {
        await this.#db.with({ signal: this.signal, retry_ms: this.#remaining }).touch(this.#key, this.#ttl);
        this.#renewed = sent;
      } catch (/** @type {any} */ error) {
        if (error.code === 'not_found') this.#end('was removed');
        if (['unauthorized', 'forbidden', 'invalid_argument'].includes(error.code)) this.#refusal = error;
      }
    }
  }

  /** Waits until this waiter is first in line and so holds the lock. Returns false if its place in line is lost or the
   *  deadline passes.
   *  @type {(deadline: number, signal?: AbortSignal) => Promise<boolean>} */
  async #waitFirst(deadline, signal) {
    const filter = { name: this.name };
    const { value: oldest } = await this.#db.with({ signal }).documents(LOCKS).find(filter, { limit: 1 }).next();
    if (oldest?.id === this.#document.id) return !this.signal.aborted;
    const wait = until(deadline, signal, this.signal);
    try {
      wait.signal.throwIfAborted();
      for await (const { keys } of this.#db.with({ signal: wait.signal }).view({ collection: LOCKS, filter })) {
        if (!keys.has(this.#key)) break;
        if ([...keys.keys()].every(key => key >= this.#key)) return !this.signal.aborted;
      }
    } catch (error) {
      if (!wait.signal.aborted || signal?.aborted) throw error;
    } finally {
      wait.abort();
    }
    return false;
  }
}

// Tells a program when its client loses and regains the cluster.

/** The pause between two searches for a lost cluster, in ms. */
const SEARCH_INTERVAL = 2_000;

/** Reports the changes of a client's contact with its cluster. A client is assumed to have contact at first. */
class Contact {
  #listener;
  #search;
  #connected = true;
  /** Whether no node has been in contact since the last call of `doubt`. */
  #doubted = false;
  #searching = false;

  /**
   * @param {(connected: boolean) => unknown} listener
   * @param {() => Promise<unknown>} search pings all nodes, which leads to `confirm` if any node is in contact
   */
  constructor(listener, search) {
    this.#listener = listener;
    this.#search = search;
  }

  /** Records that a node has responded and is not stale. */
  confirm() {
    this.#doubted = false;
    this.#report(true);
  }

  /** Records that every node seems to be silent or stale. The cluster counts as lost if a search fails too. The search
   *  is repeated until it succeeds, because a program may make no calls while it has no contact. */
  async doubt() {
    this.#doubted = true;
    if (this.#searching) return;
    this.#searching = true;
    await unlessExiting();
    while (this.#doubted) {
      await this.#search();
      if (!this.#doubted) break;
      this.#report(false);
      await unlessExiting(SEARCH_INTERVAL);
    }
    this.#searching = false;
  }

  /** @param {boolean} connected */
  #report(connected) {
    if (connected === this.#connected) return;
    this.#connected = connected;
    queueMicrotask(() => this.#listener(connected)); // An error of the listener must not fail a request.
  }
}

// The latency of a node is the duration of its fastest recent ping. A ping waits neither for data nor for other nodes,
// and taking the minimum excludes connection setup and most queuing delay. The Go and Python clients follow the same
// rules.

const PINGS_PER_ROUND = 3;
const PINGS_KEPT = 12;
/** The time between two rounds of pings to a node. */
const PING_INTERVAL = 5_000;
/** Replaces PING_INTERVAL until PINGS_KEPT pings are known. */
const PING_WARMUP = 250;
/**
 * A node counts as near if its latency is at most 1.5 times the lowest median ping time of any node, plus this margin.
 * Medians rise when the client or all nodes are busy, so one unusually fast ping does not make the other nodes look
 * distant.
 */
const NEAR_MARGIN = 5;

/** The latency measurements of a node, in ms. */
class Distance {
  /** @type {number[]} */ #pings = [];
  /** The duration of the fastest ping, or Infinity if no ping was answered. */
  latency = Infinity;
  /** The median of the answered pings. */
  median = Infinity;
  /** When the next round is due, by `performance.now`. */
  pingAt = 0;
  /** The duration of the last successful probe. */
  probeTook = 0;

  /** Whether a whole round of pings is known. The first ping includes the time to connect. */
  get settled() { return this.#pings.length >= PINGS_PER_ROUND; }

  /** Records the duration of a ping, which is infinite if it has failed.
   *  @param {number} took */
  notePing(took) {
    this.#pings = [...this.#pings, took].slice(-PINGS_KEPT);
    const answered = this.#pings.filter(Number.isFinite).sort((a, b) => a - b);
    this.latency = answered[0] ?? Infinity;
    this.median = answered[Math.floor(answered.length / 2)] ?? Infinity;
  }

  /** Schedules the next round. */
  endRound(pause = this.#pings.length < PINGS_KEPT ? PING_WARMUP : PING_INTERVAL) {
    this.pingAt = performance.now() + pause;
  }

  /**
   * Estimates the network delay of a readiness probe: three round trips to connect and send the request, plus the time
   * that the node needs to consult its peers. The second part is estimated from the last probe. That probe may also
   * have waited for an election, so the estimate is capped at four round trips to the most distant node.
   * @param {Distance[]} all
   */
  travelTime(all) {
    const known = (/** @type {Distance} */ { latency }) => (latency < Infinity ? latency : 0);
    return 3 * known(this) + Math.min(2 * this.probeTook, 4 * Math.max(...all.map(known)));
  }
}

/** Returns the nodes whose measured latency is low enough to count as near.
 *  @type {<N extends {distance: Distance}>(nodes: N[]) => N[]} */
function nearest(nodes) {
  const limit = 1.5 * Math.min(...nodes.map(node => node.distance.median)) + NEAR_MARGIN;
  return limit < Infinity ? nodes.filter(node => node.distance.latency <= limit) : [];
}

// Discovery, health checks and failover.

/** How long a probe may take beyond the expected network delay. */
const PROBE_TIMEOUT = 1_000;
/**
 * The probe timeout for a node whose latency is unknown. It allows time to connect and for the node to consult its
 * peers.
 */
const DISTANT_TIMEOUT = 3_000;
/** How long a successful probe is reused. */
const PROBE_TTL = 250;
/**
 * The delay before a discovered node is first pinged, so that a ping in flight does not hold up a short program's exit.
 */
const MEASURE_AFTER = 1_000;
/** The number of failures after which a read no longer prefers near nodes, which may all be overloaded. */
const NEAR_ATTEMPTS = 2;
/** How often the membership is refreshed. */
const DISCOVERY_INTERVAL = 30_000;
/** How soon a failed refresh is repeated. */
const DISCOVERY_RETRY = 5_000;

/**
 * @typedef {object} Node
 * @property {string} url
 * @property {string} [id] the cluster and member id that a discovered node must present before it gets a request
 * @property {Shared<Promise<boolean>>} asked the readiness probe in progress
 * @property {number} [readyAt] when a readiness probe has last succeeded
 * @property {Shared<Promise<boolean>>} pinged the ping in progress
 * @property {string} [member] the cluster and member id that it has last presented
 * @property {boolean} [up] whether it is ready; it is unset until a discovered node is probed
 * @property {Distance} distance
 * @property {Standing} standing
 */

/**
 * @typedef {object} Roster the members according to one node
 * @property {string} cluster
 * @property {{id: string, url?: string, urls?: string[]}[]} members
 * @property {boolean} [stale] the node was stale, and so may not know all members
 */

/**
 * The known nodes of the cluster. Reads rotate among the usable nodes with the lowest latency. All other requests go to
 * the node `current`, until it fails or turns out to be stale or distant.
 *
 * A client with a single endpoint sends all requests there while that node is usable and near. Clients with the same
 * endpoint then see each other's writes.
 */
class Nodes {
  /** @type {Node[]} */ #configured;
  /** @type {Node | undefined} The endpoint, if there is only one. */
  #home;
  /** @type {Node[]} */ #discovered = [];
  /** @type {Shared<Promise<unknown>>} Has a value during the first refresh of the membership. */
  #discovering = new Shared();
  /** @type {Shared<Promise<boolean>>} */ #failover = new Shared();
  /** @type {Node[]} */ #near = [];
  /** @type {Contact | undefined} */ #contact;
  #turn = 0;
  #refreshAt = 0;
  /** How far the nodes' clock is ahead of the local one, in ms. */
  skew = 0;
  /** Whether any endpoint has ever responded. */
  reached = false;
  /** Whether a node has refused to report the membership without a credential. */
  hidesMembers = false;
  budget = new RetryBudget();

  /**
   * @param {string[]} endpoints
   * @param {(connected: boolean) => unknown} [onConnection] is called when the cluster is lost or regained
   */
  constructor(endpoints, onConnection) {
    this.#configured = endpoints.map(url => {
      if (/^https?:\/\/[^/?#]+[^?#]*$/.test(url)) return { ...newNode(trimmed(url)), up: true };
      throw new TypeError(`endpoint ${url} is not a URL such as http://10.0.0.1:9917`);
    });
    if (!endpoints.length) throw new TypeError('there are no endpoints');
    this.current = this.#configured[Math.floor(Math.random() * endpoints.length)];
    if (endpoints.length === 1) this.#home = this.current;
    if (onConnection) this.#contact = new Contact(onConnection, () => this.#pingAll());
  }

  get #all() { return [...this.#configured, ...this.#discovered]; }

  /** The URLs of all known nodes. */
  get urls() { return this.#all.map(node => node.url); }

  /** The number of nodes that are ready, respond and are not stale, as far as is known. */
  get usable() { return this.#all.filter(isUsable).length; }

  /** Returns the node for the next attempt of a read, given its number of failures so far. If there is a choice, it
   *  passes over the nodes that were overloaded for this read.
   *  @type {(failures: number, overloaded: Node[]) => Node} */
  forRead(failures, overloaded) {
    const anywhere = failures >= NEAR_ATTEMPTS;
    // A web page keeps using its own origin, because any other origin costs a CORS preflight for each URL.
    const stays = this.current === this.#home || this.current.url === globalThis.location?.origin;
    if (stays && !anywhere && !overloaded.includes(this.current)) return this.current;
    const usable = anywhere ? this.#all.filter(isUsable) : this.#near;
    const untried = overloaded.length ? usable.filter(node => !overloaded.includes(node)) : usable;
    const choice = untried.length ? untried : usable;
    return choice.length ? choice[this.#turn++ % choice.length] : this.current;
  }

  /** Returns the node to ask about its own status. A single endpoint is still asked while it is stale, because whoever
   *  has named that node wants to see what is wrong with it. */
  forStatus() {
    const home = this.#home;
    return home?.standing.stale && !home.standing.silent ? home : this.current;
  }

  /** Returns the healthy nodes, apart from the current one and those in `failed`. It waits for the first discovery.
   *  @type {(failed: Node[]) => Promise<Node[]>} */
  async healthyOthers(failed) {
    await this.#discovering.value;
    const others = this.#all.filter(node => node !== this.current && isCandidate(node, failed));
    const healthy = await Promise.all(others.map(node => this.healthy(node)));
    return others.filter((_, i) => healthy[i]);
  }

  /** Returns whether a node apart from the given ones is configured or has ever responded.
   *  @param {Set<Node>} nodes */
  hasOtherThan(nodes) { return this.#all.some(node => !nodes.has(node) && (node.member || this.#configured.includes(node))); }

  /** Probes the nodes apart from the given ones in the background, so that a silent node is noticed when it returns.
   *  @param {Set<Node>} nodes */
  probeOtherThan(nodes) { for (const node of this.#all) if (!nodes.has(node)) this.ready(node); }

  /** Determines the near nodes, with one URL for each member, and replaces the current node if it is not near. */
  #rank() {
    const near = nearest(this.#all.filter(isUsable)), { current } = this;
    this.#near = near.filter(node => node === near.find(other => other.member === node.member));
    const measured = current.distance.latency < Infinity && (current !== this.#home || current.distance.settled);
    if (this.#home && near.includes(this.#home)) {
      this.current = this.#home;
    } else if (near.length && !near.includes(current) && (measured || current.standing.stale)) {
      this.current = near[Math.floor(Math.random() * near.length)];
    }
  }

  /** Records that a node has responded to any request.
   *  @type {(node: Node, headers: Pick<Headers, 'get'>) => void} */
  noteResponse({ standing }, headers) {
    const { unfit } = standing;
    standing.noteResponse(headers);
    if (unfit || standing.unfit) this.#rank();
    if (standing.unfit) this.#checkContact();
    else this.#contact?.confirm();
  }

  /** Puts the contact with the cluster in doubt if every node is silent or stale. */
  #checkContact() { if (this.#all.every(node => node.standing.unfit)) this.#contact?.doubt(); }

  async #pingAll() {
    await this.#discovering.value;
    await Promise.all(this.#all.map(node => this.#probe(node, '/v1/health', DISTANT_TIMEOUT)));
  }

  /** Starts the rounds of pings that are due, in the background. If there is only one node, it is not measured. */
  measure() {
    const all = this.#all, now = performance.now();
    if (all.length > 1) for (const node of all) if (node.distance.pingAt <= now) this.#pingRound(node);
  }

  /** @param {Node} node */
  async #pingRound(node) {
    const { distance } = node;
    distance.pingAt = Infinity;
    await unlessExiting();
    // The ping tells an unready node, which may still be better than a stale one, from a node that is down.
    if (!node.up) await Promise.all([this.ready(node, DISTANT_TIMEOUT), this.ping(node, DISTANT_TIMEOUT)]);
    for (let i = 0; i < PINGS_PER_ROUND; i++) {
      await unlessExiting();
      const start = performance.now(), answered = node.up && await this.#probe(node, '/v1/health', DISTANT_TIMEOUT);
      distance.notePing(answered && node.member ? performance.now() - start : Infinity);
      this.#rank();
    }
    // A URL that has never responded may belong to another network, so ping it less often.
    distance.endRound(node.member ? undefined : DISCOVERY_INTERVAL);
  }

  /** Returns whether there may be a node that is not stale, apart from those in `failed`.
   *  @param {Node[]} failed */
  mayHaveFresh(failed) {
    return this.#discovering.value !== undefined || this.#all.some(node => isCandidate(node, failed));
  }

  /** Looks for a node to use in place of one that has turned out to be stale. It returns as soon as one responds. If
   *  none does, `mayHaveFresh` is false afterwards, and requests go to the stale node.
   *  @type {(stale: Node, failed: Node[]) => Promise<void>} */
  async leaveStale(stale, failed) {
    await this.#discovering.value;
    if (!stale.standing.stale) return; // The node has caught up, or a proxy has other nodes behind it.
    const search = async (/** @type {Node} */ node) => (await this.#provesFresh(node) ? node : Promise.reject(node));
    // The stale node is asked too, because a second response may reveal that it is a proxy.
    const candidates = this.#all.filter(node => node === stale || isCandidate(node, failed));
    const found = await Promise.any(candidates.map(search)).catch(() => stale);
    this.#rank();
    if (this.current.standing.unfit || failed.includes(this.current)) this.current = found;
  }

  /** Pings a node, and returns whether it responds and is not stale. A proxy gets a round of pings.
   *  @param {Node} node */
  async #provesFresh(node) {
    const timeout = node.standing.silent ? undefined : DISTANT_TIMEOUT;
    for (let i = 0; i < PINGS_PER_ROUND && await this.ping(node, timeout); i++) {
      if (!node.standing.stale) return true;
      if (!node.standing.isProxy) break;
    }
    return false;
  }

  /** Returns whether all endpoints have failed and none has ever responded. In that case they are more likely
   *  misconfigured than down.
   *  @type {(failed: Set<Node>) => boolean} */
  unreachable(failed) { return !this.reached && failed.size === this.#configured.length; }

  /** Avoids a node after a failure, and returns whether another one is healthy.
   *  @type {(failed: Node) => Promise<boolean>} */
  async failOver(failed) {
    failed.up = false;
    this.#near = this.#near.filter(node => node !== failed);
    if (this.current !== failed) return true;
    return this.#failover.get(() => this.#replace(failed).finally(this.#failover.forget));
  }

  /** @param {Node} failed */
  async #replace(failed) {
    const all = this.#all, others = all.filter(node => node !== failed);
    try {
      const probes = others.map(async node => (
        await this.healthy(node, node.distance.probeTook ? undefined : DISTANT_TIMEOUT) ? node : Promise.reject(node)
      ));
      this.current = await Promise.any(probes);
      return true;
    } catch { // No node is ready, but a live node can still serve local reads.
      this.current = await this.#firstLive(rotate(all, failed)) ?? rotate(this.#configured, failed)[0];
      return false;
    }
  }

  /** Returns the first of the nodes that passes its liveness check.
   *  @type {(nodes: Node[]) => Promise<Node | undefined>} */
  async #firstLive(nodes) {
    const probes = nodes.map(node => this.#probe(node, '/livez'));
    for (const [i, probe] of probes.entries()) if (await probe) return nodes[i];
  }

  /** Returns whether a node does not respond although the current node does.
   *  @type {(node: Node) => Promise<boolean>} */
  async silentUnlikeCurrent(node) {
    const { current } = this;
    if (current === node) return false;
    await Promise.all([node.standing.silent || this.ping(node), this.ping(current)]);
    return node.standing.silent && !current.standing.silent;
  }

  /** Returns whether a node is ready and not stale.
   *  @type {(node: Node, timeout?: number) => Promise<boolean>} */
  async healthy(node, timeout = this.#probeTimeout(node)) { return await this.ready(node, timeout) && !node.standing.stale; }

  /** Like `healthy`, but shares no probe, because another probe may have a shorter timeout.
   *  @type {(node: Node, timeout: number) => Promise<boolean>} */
  async healthyWithin(node, timeout) { return await this.#probe(node, '/readyz', timeout) && !node.standing.stale; }

  /** Returns whether a node responds. Concurrent callers share one ping.
   *  @type {(node: Node, timeout?: number) => Promise<boolean>} */
  ping(node, timeout = this.#probeTimeout(node)) {
    return node.pinged.get(() => this.#probe(node, '/v1/health', timeout).finally(node.pinged.forget));
  }

  /** Returns whether a node is ready. Concurrent callers share one probe, and a recent success is reused.
   *  @type {(node: Node, timeout?: number) => Promise<boolean>} */
  ready(node, timeout = this.#probeTimeout(node)) {
    const start = performance.now();
    if (node.up && start - (node.readyAt ?? -Infinity) < PROBE_TTL) return Promise.resolve(true);
    return node.asked.get(() => this.#probe(node, '/readyz', timeout).then(ready => {
      if (ready) node.distance.probeTook = performance.now() - start;
      else this.#near = this.#near.filter(other => other !== node);
      node.readyAt = ready ? performance.now() : undefined;
      node.asked.forget();
      node.up = ready;
      return ready;
    }));
  }

  /** Returns how long a probe of a node may take.
   *  @param {Node} node */
  #probeTimeout({ distance }) {
    return PROBE_TIMEOUT + Math.ceil(distance.travelTime(this.#all.map(other => other.distance)));
  }

  /** Returns whether a node passes a check.
   *  @type {(node: Node, check: string, timeout?: number) => Promise<boolean>} */
  async #probe(node, check, timeout = this.#probeTimeout(node)) {
    const response = await this.#ask(node, check, timeout).catch(() => undefined);
    const fromNode = response !== undefined && response.headers.get('Kiss-Node') !== null;
    if (fromNode) {
      this.noteResponse(node, response.headers);
    } else if (check !== '/readyz') { // A node without a leader is slow to answer /readyz.
      node.standing.noteSilence();
      this.#checkContact();
    }
    return response?.ok ?? false;
  }

  /** Requests a check, and returns the response unless it comes from another server than the expected one.
   *  @type {(node: Node, check: string, timeout: number) => Promise<Answer | undefined>} */
  async #ask(node, check, timeout) {
    const signal = /** @type {any} */ (AbortSignal).timeout(timeout);
    // No credential is sent, because a discovered URL may lead to some other server.
    const response = await fetchWhole(node.url + check, { method: 'GET', headers: new Headers(), signal });
    this.reached = true;
    await response.text();
    const found = `${response.headers.get('Kiss-Cluster')}/${response.headers.get('Kiss-Node')}`;
    if (found !== (node.id ?? found)) return undefined;
    if (response.headers.get('Kiss-Node') !== null) node.member = found;
    return response;
  }

  /** Refreshes the membership in the background, if that is due.
   *  @param {() => Promise<Roster>} fetchRoster */
  refresh(fetchRoster) {
    if (Date.now() < this.#refreshAt) return;
    const first = this.#refreshAt === 0;
    this.#refreshAt = Date.now() + DISCOVERY_INTERVAL;
    const refreshed = fetchRoster().then(roster => this.#update(roster)).catch(error => {
      if (error?.code !== 'forbidden') this.#refreshAt = Date.now() + DISCOVERY_RETRY;
    });
    if (!first) return;
    const wait = until(performance.now() + DISTANT_TIMEOUT);
    refreshed.then(() => wait.abort());
    this.#discovering.get(() => aborted(wait.signal).then(this.#discovering.forget));
  }

  /** Records the members' URLs. If all configured endpoints are encrypted, plaintext URLs are ignored. A node is
   *  forgotten only if the roster shows that its member has left or has other URLs.
   *  @param {Roster} roster */
  #update({ cluster, members, stale }) {
    if (!members.length) return; // The node has not joined a cluster.
    const scheme = this.#configured.every(({ url }) => url.startsWith('https:')) ? 'https:' : 'http';
    const listed = members.flatMap(({ id, url = '', urls = [url] }) => {
      const named = urls.filter(Boolean).map(url => this.#discover(trimmed(url), `${cluster}/${id}`));
      return named.length ? named : this.#discovered.filter(node => node.id === `${cluster}/${id}`);
    });
    const kept = stale ? this.#discovered.filter(node => !listed.includes(node)) : [];
    this.#discovered = [...listed, ...kept]
      .filter(({ url }) => url.startsWith(scheme) && !this.#configured.some(node => node.url === url));
    this.#rank();
  }

  /** Returns the Node for a member's URL. An already known Node is reused, so that it keeps its measurements.
   *  @type {(url: string, id: string) => Node} */
  #discover(url, id) {
    const node = { ...newNode(url), id };
    node.distance.endRound(MEASURE_AFTER);
    return this.#discovered.find(known => known.url === url && known.id === id) ?? node;
  }
}

/** @type {(url: string) => Node} */
function newNode(url) {
  return { url, asked: new Shared(), pinged: new Shared(), distance: new Distance(), standing: new Standing() };
}

/** Returns whether a node is ready, responds and is not stale, as far as is known.
 *  @type {(node: Node) => boolean} */
function isUsable(node) { return node.up === true && !node.standing.unfit; }

/** Returns whether a node might replace a stale one, in a call that the nodes in `failed` could not serve.
 *  @type {(node: Node, failed: Node[]) => boolean} */
function isCandidate(node, failed) { return node.standing.mayBeFresh && !failed.includes(node); }

/** Returns `nodes` rotated so that the node after `last` comes first.
 *  @type {(nodes: Node[], last: Node) => Node[]} */
function rotate(nodes, last) {
  const next = nodes.findIndex(node => node.url === last.url) + 1;
  return [...nodes.slice(next), ...nodes.slice(0, next)];
}

/** Returns a URL without trailing slashes. */
const trimmed = (/** @type {string} */ url) => url.replace(/\/+$/, '');

// Queues: pushing jobs, waiting for them, and running them.

/** The initial delay before trying again when a job appears to be due but the claim finds nothing. */
const MIN_RECHECK = 20;
/** The delay after which `Queue.work` retries a job doubles with each attempt. */
const MIN_RETRY_DELAY = 1_000, MAX_RETRY_DELAY = 300_000;

/**
 * A queue, from `KissVDB.queue`. Jobs are claimed in the order in which they are due.
 * @template [T=any]
 */
export class Queue {
  /** @type {KissVDB} */ #db;
  /** @type {Options} */ #options;
  /** @type {Jobs} */ #jobs;
  /** @type {Map<string, Waiters>} The waiters of each user, because users may see different jobs. */
  #waiters = new Map();

  /**
   * @param {KissVDB} db
   * @param {Options} options the options of `db`
   * @param {string} name
   * @param {number} max_attempts
   */
  constructor(db, options, name, max_attempts) {
    [this.#db, this.#options] = [db, options];
    this.#jobs = new Jobs(db.with({ signal: undefined }).documents(name), max_attempts);
    this.name = name;
  }

  /** Adds a job that is due after `delay_ms`, and returns its id. If the client has an idempotency key, that is the id.
   *  @type {(payload: T, options?: {delay_ms?: number}) => Promise<string>} */
  async push(payload, options = {}) {
    const { filter, update } = newJob(this.#options.idempotency_key ?? newJobID(), payload, options);
    await this.#db.documents(this.name).updateMatching(filter, update);
    return filter.$id;
  }

  /** Returns an operation for `KissVDB.commit` that does what `push` does. `filter.$id` is the id of the job.
   *  @type {(payload: T, options?: {delay_ms?: number}) => Operation} */
  pushOperation(payload, options = {}) {
    const { filter, update } = newJob(newJobID(), payload, options);
    return { op: 'doc.update', collection: this.name, filter, ...update };
  }

  /**
   * Waits for a job, and hides it from other workers for `timeout_ms`. Unless it is settled by then, it is due again.
   * The result is undefined if no job is due within `wait_ms`.
   * @type {(timeout_ms: number, options?: Wait) => Promise<Job<T> | undefined>}
   */
  async claim(timeout_ms, options = {}) {
    const { signal, deadline } = waitOptions(options, this.#options);
    checkDuration('timeout_ms', timeout_ms, 1);
    const queue = this.#keepUser();
    return await queue.#claimNow(timeout_ms, signal) ?? queue.#wait(timeout_ms, deadline, signal);
  }

  /** @type {(timeout_ms: number, signal?: AbortSignal) => Promise<Job | undefined>} */
  #claimNow(timeout_ms, signal) { return shielded(() => this.#jobs.claim(timeout_ms), giveBack, signal); }

  /** Returns a queue whose claims and jobs all act for one user.
   *  @returns {Queue<T>} */
  #keepUser() {
    const db = keepUser(this.#db);
    if (db === this.#db) return this;
    const queue = new Queue(db, this.#options, this.name, this.#jobs.maxAttempts);
    queue.#waiters = this.#waiters;
    return queue;
  }

  /** Waits for a job together with the other waiters of the same user.
   *  @type {(timeout_ms: number, deadline: number, signal?: AbortSignal) => Promise<Job | undefined>} */
  async #wait(timeout_ms, deadline, signal) {
    const user = await keptUser(this.#db);
    const waiters = this.#waiters.get(user) ?? new Waiters(this.#db, this.name, () => this.#waiters.delete(user));
    this.#waiters.set(user, waiters);
    return waiters.wait(() => this.#claimNow(timeout_ms, signal), deadline, signal);
  }

  /**
   * Calls `handle` for one job after another, until none is due within `wait_ms`. It rejects if the store fails, or
   * with the reason of `signal`. Call it several times to work in parallel.
   *
   * If `handle` returns, the job is acknowledged. If it throws, the error goes to `console.warn`, and the job is
   * retried after a second, doubled for each further attempt up to five minutes. While `handle` runs, the claim is
   * extended, so `timeout_ms` only determines how long the job of a dead worker is delayed. The signal of `handle`
   * aborts with `claim_lost`, or with `signal`. If `handle` throws after that, the job is due again at once, and the
   * attempt does not count.
   * @type {(timeout_ms: number, handle: (job: Job<T>, signal: AbortSignal) => unknown, options?: Wait)
   *   => Promise<void>}
   */
  async work(timeout_ms, handle, options = {}) {
    const { signal } = waitOptions(options, this.#options);
    checkDuration('timeout_ms', timeout_ms, MIN_LEASE);
    if (typeof handle !== 'function') throw invalid('handle must be a function');
    for (let queue = this.#keepUser(); ;) {
      const { deadline } = waitOptions(options, this.#options);
      let job = await queue.#claimNow(timeout_ms, signal);
      try {
        job ??= await queue.#wait(timeout_ms, deadline, signal);
        if (!job) return;
        while (job) job = await queue.#run(job, timeout_ms, handle, signal);
      } catch (/** @type {any} */ error) {
        if (error?.code === 'claim_lost' && error !== signal?.reason) console.warn(`kissvdb: ${error.message}`);
        else if (error?.status !== 401 || !await isSuperseded(queue.#db)) throw error;
      }
      if (await isSuperseded(queue.#db)) queue = this.#keepUser();
    }
  }

  /**
   * Runs a job, and then acknowledges or retries it. Returns the next job if the same request has claimed one.
   * @param {Job<T>} job
   * @param {number} timeout_ms
   * @param {(job: Job<T>, signal: AbortSignal) => unknown} handle
   * @param {AbortSignal} [signal]
   */
  async #run(job, timeout_ms, handle, signal) {
    const claim = claimOf(job);
    const working = until(Infinity, signal), done = new AbortController();
    claim.keep(timeout_ms, done.signal).catch(error => working.abort(error));
    try {
      await handle(job, working.signal);
    } catch (error) {
      if (!signal?.aborted) {
        console.warn(`kissvdb: job ${job.id} of ${this.name} failed in attempt ${job.attempts}:`, error);
      }
      const delay = Math.min(MIN_RETRY_DELAY * 2 ** Math.max(job.attempts - 1, 0), MAX_RETRY_DELAY);
      if (!claim.settled) await claim.require(signal?.aborted ? claim.revoke(dueAfter(0)) : claim.retry(delay));
    } finally {
      done.abort();
      working.abort();
    }
    if (claim.settled) return undefined;
    if (await isSuperseded(this.#db) || signal?.aborted) return job.ack().then(() => undefined);
    const next = await this.#jobs.advance(claim, timeout_ms);
    if (!signal?.aborted) return next;
    await giveBack(next);
    return undefined;
  }
}

/** Returns the arguments of the update that creates a job.
 *  @type {(id: string, payload: any, options: {delay_ms?: number}) => {filter: {$id: string}, update: Update}} */
function newJob(id, payload, options) {
  const { delay_ms = 0 } = checkOptions(options, ['delay_ms']);
  checkDuration('delay_ms', delay_ms, 0);
  // Encoding the payload here skips the strict checks of an update, so that any valid document is accepted.
  const text = stringify(payload);
  if (text === undefined) throw invalid('a job needs a payload');
  const set = { payload: literal(new Literal(text)), due: storeTime(delay_ms), attempts: 0 };
  return { filter: { $id: id }, update: { set, upsert: true } };
}

/** The timestamp of the last job id: Unix ms, and a fraction in units of 1/4096 ms. */
const lastJob = { ms: 0, fraction: 0 };

/** Returns an id that is higher than the last, so that jobs of one millisecond keep their order. */
function newJobID() {
  const ms = Math.max(Date.now(), lastJob.ms + Number(lastJob.fraction === 0xfff));
  Object.assign(lastJob, { ms, fraction: ms === lastJob.ms ? lastJob.fraction + 1 : 0 });
  return uuid(ms, lastJob.fraction);
}

/**
 * The callers that wait for a job of one queue. They share a live view of the job that is due next, which stays open
 * while anybody waits. Only the first waiter is woken; when it leaves, the next waiter takes its place.
 */
class Waiters {
  /** @type {{alarm?: AbortController}[]} */ #waiters = [];
  /** @type {AbortController | undefined} Stops the view. If the view fails, its error is the abort reason. */
  #watch;
  /** When the first waiter should claim, by `performance.now`. */
  #due = Infinity;
  #recheck = MIN_RECHECK;

  /**
   * @param {KissVDB} db
   * @param {string} collection
   * @param {() => void} onEmpty is called when the last waiter has left, after which this object must not be used
   */
  constructor(db, collection, onEmpty) {
    this.db = db;
    this.collection = collection;
    this.onEmpty = onEmpty;
  }

  /** Calls `claim` whenever it is this waiter's turn, until it returns a job or the deadline passes.
   *  @type {<T>(claim: () => Promise<T | undefined>, deadline: number, signal?: AbortSignal)
   *    => Promise<T | undefined>} */
  async wait(claim, deadline, signal) {
    /** @type {{alarm?: AbortController}} */ const waiter = {};
    this.#waiters.push(waiter);
    try {
      for (let now; (now = performance.now()) < deadline;) {
        this.#watch ??= this.#open();
        [signal, this.#watch.signal].forEach(signal => signal?.throwIfAborted());
        const due = this.#waiters[0] === waiter ? this.#due : Infinity;
        if (now < due) {
          waiter.alarm = until(Math.min(due, deadline), signal, this.#watch.signal);
          await aborted(waiter.alarm.signal);
          continue;
        }
        // Schedule another try, in case the store's clock is behind ours and the job is not due yet. If this or another
        // worker claims the job, the view changes and resets the schedule.
        [this.#due, this.#recheck] = [now + this.#recheck, Math.min(2 * this.#recheck, MAX_BACKOFF)];
        const job = await claim();
        if (job) return job;
      }
    } finally {
      this.#waiters.splice(this.#waiters.indexOf(waiter), 1);
      this.#waiters[0]?.alarm?.abort();
      if (!this.#waiters.length) {
        this.#watch?.abort();
        this.onEmpty();
      }
    }
  }

  #open() {
    const watch = new AbortController();
    this.#follow(watch.signal).catch(error => watch.abort(error));
    return watch;
  }

  /** @param {AbortSignal} signal */
  async #follow(signal) {
    // A linearizable snapshot reflects the claim that has just found nothing, so its timestamp is recent.
    const db = this.db.with({ signal, consistency: 'linearizable', parse: undefined });
    const next = { collection: this.collection, filter: { due: { $gte: 0 } }, sort: ['due'], limit: 1 };
    // `ahead` is a lower bound on how far the store's clock is ahead of `performance.now`.
    let ahead = -Infinity, loading = true;
    for await (const { type, data, ts_ms } of db.stream({ ...next, snapshot: true })) {
      if (signal.aborted) return;
      if (type === 'snapshot' || type === 'caught_up') loading = type === 'snapshot';
      if (type === 'caught_up') continue;
      // After a reconnect, the snapshot's timestamp is the time of the last write, which may be long ago.
      if (ts_ms) ahead = Math.max(ts_ms - performance.now(), loading ? ahead : -Infinity);
      // When the first job changes, the event that removes the old job arrives before the event for the new job.
      this.#due = type === 'state_updated' ? data.value.due - ahead : Infinity;
      this.#recheck = MIN_RECHECK;
      this.#waiters[0].alarm?.abort();
    }
  }
}

// The stream of events.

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
async function* streamEvents(caller, options) {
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

// Batches of vectors, which may take several requests.

/** These are the nodes' default values of MAX_VECTOR_BATCH and MAX_BODY_BYTES. */
const MAX_BATCH_ITEMS = 256, MAX_BATCH_BYTES = 16 << 20;

/** Sends items in parts, and returns the result of each. The size of the parts is halved whenever a part is too large.
 *  @type {(db: KissVDB, path: string, member: string, list: readonly unknown[])
 *    => Promise<({id: string} & Outcome)[]>} */
async function writeBatch(db, path, member, list) {
  if (!Array.isArray(list)) throw invalid(`${member} must be an array`);
  const items = [...list], results = []; // The caller may reuse its array during the call.
  const kept = keepUser(db);
  for (let size = MAX_BATCH_ITEMS, start = 0; start < items.length;) {
    size = Math.min(size, items.length - start);
    try {
      const json = stringify({ [member]: items.slice(start, start + size) });
      if (size > 1 && new TextEncoder().encode(json).length > MAX_BATCH_BYTES) {
        throw new KissVDBError({ error: 'payload_too_large', message: 'the batch is too large' });
      }
      results.push(...(await kept.call('POST', path, { body: new Literal(json), round: start })).results);
      start += size;
    } catch (error) {
      if (!(error instanceof KissVDBError)) throw error;
      if (size === 1 || !batchTooLarge(error)) {
        error.results = results;
        if (error.operation !== undefined) error.operation += start;
        throw error;
      }
      size >>= 1;
    }
  }
  return results;
}

/** Reports whether a batch was refused for its size and certainly had no effect.
 *  @type {(error: KissVDBError) => boolean} */
function batchTooLarge({ code, message }) {
  return code === 'payload_too_large' || (code === 'invalid_argument' && message.includes('(MAX_VECTOR_BATCH)'));
}

// Collections of vectors.

/** @typedef {number[] | Float32Array} Vector */
/** @typedef {{id: string, vector?: Vector, meta?: any, ttl_ms?: number}} Point */
/**
 * @typedef {{id: string, score: number, meta: any, vector?: number[], vector_score?: number, text_score?: number}} Hit
 *   `meta` is null without `include_meta`; `vector` needs `include_vector`. A search with `text` reports the score in
 *   each ranking that has the hit, except on nodes of version 0.4.
 */

/**
 * @typedef {{vector: Vector, text?: string, k: number, filter?: Filter, include_meta?: boolean, exact?: boolean,
 *   ef?: number, min_score?: number, group_by?: string, group_limit?: number, include_vector?: boolean,
 *   language?: string, in?: Record<string, number>, prefix?: boolean, match?: 'any' | 'all', syntax?: 'plain',
 *   text_weight?: number}} Search as described in docs/VECTORS.md
 */

/** A collection of vectors, searched by similarity. */
export class Vectors {
  /**
   * @param {KissVDB} db
   * @param {string} name
   */
  constructor(db, name) {
    this.db = db;
    this.name = name;
  }

  /** @type {(verb: string, body: any, reads?: boolean) => Promise<any>} */
  async #post(verb, body, reads = false) {
    return this.db.call('POST', path`/v1/vector/${this.name}/${verb}`, { body: checkValues(body), reads });
  }

  /** Creates the collection. If it exists, the error is `already_exists`. With `exist_ok`, an existing collection is
   *  accepted if it has the same dimension and metric.
   *  @type {(dim: number, metric?: 'cosine' | 'dot' | 'euclidean', options?: {exist_ok?: boolean}) => Promise<void>} */
  async create(dim, metric = 'cosine', options = {}) {
    const { exist_ok } = checkOptions(options, ['exist_ok']), db = keepUser(this.db);
    try {
      return await db.call('POST', path`/v1/vector/${this.name}`, { body: { dim, metric } });
    } catch (/** @type {any} */ error) {
      if (!exist_ok || error?.code !== 'already_exists') throw error;
      const existing = await db.with({ consistency: 'linearizable' }).vectors(this.name).describe();
      if (existing.dim === dim && existing.metric === metric) return undefined;
      error.message = `collection ${this.name} exists with dim ${existing.dim} and metric ${existing.metric}, `
        + `not dim ${dim} and metric ${metric}`;
      throw error;
    }
  }

  /** Returns the collection's settings and statistics.
   *  @returns {Promise<{dim: number, metric: string, count: number, deleted: number, unindexed: number,
   *    memory: number}>} */
  describe() { return this.db.call('GET', path`/v1/vector/${this.name}`); }

  /** Removes the collection with all its vectors.
   *  @returns {Promise<void>} */
  drop() { return this.db.call('DELETE', path`/v1/vector/${this.name}`); }

  /** Inserts a vector. If its id exists, the error is `already_exists`.
   *  @type {(point: Input<Point>) => Promise<void>} */
  add(point) { return this.#post('add', point); }

  /** Inserts a vector, or replaces the one with the same id.
   *  @type {(point: Input<Point>) => Promise<void>} */
  upsert(point) { return this.#post('upsert', point); }

  /** Changes the vector or the metadata of an existing point. `meta_patch` is a JSON merge patch of the metadata.
   *  @type {(point: Input<Point> & {meta_patch?: any}) => Promise<void>} */
  update(point) { return this.#post('update', point); }

  /** Removes a vector. If it does not exist, the error is `not_found`.
   *  @type {(id: string) => Promise<void>} */
  delete(id) { return this.#post('delete', { id }); }

  /** Upserts any number of vectors independently. The result of a refused point has an `error`. The points are sent
   *  in order, in as many requests as the nodes' limits require. If a request fails, the earlier requests stay in
   *  effect, and the KissVDBError has their `results`.
   *  @type {(items: readonly Input<Point>[]) => Promise<({id: string} & Outcome)[]>} */
  async upsertBatch(items) {
    items.forEach(item => checkOptions(item, OPTIONS.point));
    return writeBatch(this.db, path`/v1/vector/${this.name}/upsert_batch`, 'items', items);
  }

  /** Deletes any number of vectors. It sends requests and reports errors as `upsertBatch` does.
   *  @type {(ids: readonly string[]) => Promise<({id: string} & Outcome)[]>} */
  async deleteBatch(ids) { return writeBatch(this.db, path`/v1/vector/${this.name}/delete_batch`, 'ids', ids); }

  /** Deletes the vectors whose metadata matches, and returns their number. The filter must not be empty.
   *  @param {Filter} filter */
  deleteMatching(filter) { return deleteMatching(this.db, path`/v1/vector/${this.name}/delete_matching`, filter); }

  /** Returns a vector exactly as it was written, or undefined if it does not exist.
   *  @type {(id: string) => Promise<{id: string, vector: number[], meta: any} | undefined>} */
  get(id) { return orUndefined(this.db.call('GET', path`/v1/vector/${this.name}/get`, { query: { id } })); }

  /** Yields all vectors, in byte order of their ids.
   *  @returns {AsyncGenerator<{id: string, vector: number[], meta: any}, void>} */
  list() { return this.db.lines('GET', path`/v1/vector/${this.name}/list`); }

  /**
   * Yields up to `limit` points whose metadata matches, by default all, in byte order of their ids. Points are fetched
   * in pages, so the result is not a snapshot.
   * @type {(filter?: Filter, options?: {limit?: number, include_vector?: boolean})
   *   => AsyncGenerator<{id: string, meta: any, vector?: number[]}, void>}
   */
  async *find(filter = {}, options = {}) {
    const query = { ...checkOptions(options, ['limit', 'include_vector']), filter };
    const kept = new Vectors(keepUser(this.db), this.name);
    yield* findMatching(this.db, body => kept.#findPage(body), 'points', query);
  }

  /** Returns the number of points whose metadata matches.
   *  @type {(filter?: Filter) => Promise<number>} */
  async count(filter = {}) { return (await this.#findPage({ filter, count: true, limit: 1 })).count; }

  /** @type {(body: {filter?: Filter, count?: boolean, limit?: number}) => Promise<any>} */
  #findPage(body) {
    // An empty filter would skip the points without metadata.
    const filter = stringify(checkValues(body).filter) === '{}' ? undefined : body.filter;
    return explainMissingRoute(this.#post('find', { ...body, filter }, true), 'find or count vectors');
  }

  /** Returns the nearest vectors, best first.
   *  @type {(search: Input<Search>) => Promise<Hit[]>} */
  async search(search) { return (await this.#post('search', checkSearch(search), true)).hits; }

  /** Runs several searches on the same snapshot and returns the hits of each.
   *  @type {(searches: readonly Input<Search>[]) => Promise<Hit[][]>} */
  async searchBatch(searches) {
    searches.forEach(search => checkOptions(checkSearch(search), OPTIONS.search));
    // Nodes of version 0.2 would silently ignore these options within a batch. A top-level `include_vector` makes them
    // refuse the request instead.
    const guarded = searches.some(search => search.include_vector || search.language || search.in);
    const body = { searches, ...(guarded && { include_vector: false }) };
    // Newer nodes report the options that they ignore. Fail then, because the hits belong to a different search.
    let ignored = '';
    const call = { body, reads: true, onIgnored: (/** @type {string} */ names) => { ignored = names; } };
    const { results } = await this.db.call('POST', path`/v1/vector/${this.name}/search_batch`, call);
    if (ignored) throw invalid(`the node does not support ${ignored} until it is upgraded`);
    return results.map((/** @type {{hits: Hit[]}} */ result) => result.hits);
  }
}

refuseOptions(Vectors, {
  add: 1, upsert: 1, update: 1, upsertBatch: 1, deleteMatching: 1, list: 0, count: 1, search: 1, drop: 0,
});

// Live views, which apply the stream to a snapshot.

/** @typedef {{sort?: string[], limit?: number}} Order selects the first documents of a collection in an order */

/**
 * @typedef {object} View the state of the selected items at one offset
 * @property {number} offset
 * @property {Map<string, any>} keys the keys and documents with their `value` and `revision`, indexed by key; they are
 *   in order if `sort` or `limit` is set
 * @property {Map<string, any>} vectors the vectors with their `vector` and `meta`, indexed by `collection/id`
 * @property {Event} change the latest change; of type `caught_up` after a reload
 * @property {Event[]} changes all changes since the previous iteration; empty after a reload
 */

/** Implements `KissVDB.view` with `db.stream`, which a subclass may override.
 *  @type {(db: KissVDB, selection: Input<Selection & Order>) => AsyncGenerator<View, void>} */
function streamViews(db, selection) {
  /** @type {AsyncGenerator<Event, void> | undefined} */ let events;
  const views = viewsOf(selection, options => {
    events = db.stream(options);
    return events;
  });
  const endEvents = async () => events?.return();
  return beforeExit(views, () => endEvents().catch(() => {}));
}

/** Opens a stream of the selected items, and yields their state after each change.
 *  @type {(selection: Input<Selection & Order>, open: KissVDB['stream']) => AsyncGenerator<View, void>} */
async function* viewsOf(selection, open) {
  /** @type {View | undefined} */ let view;
  /** @type {Event[]} The events of a transaction or group that is not yet complete. */
  let pending = [];
  let loading = false;
  const ordered = selection.sort !== undefined || selection.limit !== undefined;
  const options = { ...checkOptions(selection, OPTIONS.view), snapshot: true, progress: true };
  for await (const event of open(options)) {
    const position = event.type === 'caught_up' || event.type === 'progress';
    if (event.type === 'snapshot' || !view) {
      view = { offset: event.offset, keys: new Map(), vectors: new Map(), change: event, changes: [] };
      [loading, pending] = [true, []];
    } else if (loading) {
      apply(view, event);
      loading = !position;
      if (position) yield Object.assign(view, { change: event });
    } else if (ordered) {
      if (!position) pending.push(event);
      else if (pending.length) yield commitGroup(view, pending.splice(0), event.offset);
    } else {
      if (!position) {
        // First finish an earlier transaction, whose last event may have been filtered out.
        yield* commit(view, pending, event.offset - 1);
        pending.push(event);
      }
      yield* commit(view, pending, event.offset);
    }
  }
}

/** Applies the pending events and yields the view, if their transaction has ended at or before `offset`.
 *  @type {(view: View, pending: Event[], offset: number) => Generator<View, void>} */
function* commit(view, pending, offset) {
  const change = pending.at(-1), end = change?.tx?.[1] ?? change?.offset ?? Infinity;
  if (offset < end) return;
  const changes = pending.splice(0);
  changes.forEach(event => apply(view, event));
  yield Object.assign(view, { offset: end, change, changes });
}

/** Applies a group of changes to a sorted view. The updates arrive in ascending order of their final positions.
 *  @type {(view: View, changes: Event[], offset: number) => View} */
function commitGroup(view, changes, offset) {
  changes.forEach(({ data }) => view.keys.delete(data.key));
  const ordered = [...view.keys.values()];
  for (const { type, data } of changes) if (type === 'state_updated') ordered.splice(data.position, 0, data);
  view.keys.clear();
  ordered.forEach(data => view.keys.set(data.key, data));
  return Object.assign(view, { offset, change: changes.at(-1), changes });
}

/** Applies a change to a view.
 *  @type {(view: View, event: Event) => void} */
function apply({ keys, vectors }, { type, data }) {
  const id = `${data.collection}/${data.id}`;
  if (type === 'state_updated') keys.set(data.key, data);
  else if (type === 'state_deleted') keys.delete(data.key);
  else if (type === 'vector_deleted') vectors.delete(id);
  else if (['vector_added', 'vector_upserted', 'vector_updated'].includes(type)) vectors.set(id, data);
  else if (type === 'vector_collection_deleted') {
    for (const id of vectors.keys()) if (id.startsWith(`${data.collection}/`)) vectors.delete(id);
  }
}

// The class KissVDB, from which programs reach everything else.

/** @typedef {{op: string} & Record<string, any>} Operation an element of `KissVDB.commit` */

/** Returns the URL of the node that served this module. */
function servingNode() {
  // Bundlers take `import.meta.url` in the arguments of `new URL` for a reference to a file, which they then emit.
  const moduleURL = import.meta.url;
  return new URL('.', moduleURL).href;
}

/** A client of a cluster. It need not be closed. */
export class KissVDB {
  /** @type {Caller} */ #caller;

  /**
   * @param {string | readonly string[]} [endpoints] URLs of nodes; by default the node that served this module
   * @param {Options} [options]
   */
  constructor(endpoints = servingNode(), options = {}) {
    checkOptions(options, OPTIONS.client);
    checkStatementTimeout(options?.statement_timeout_ms);
    checkCallback('on_refused', options?.on_refused);
    checkCallback('on_connection', options?.on_connection);
    const nodes = new Nodes([endpoints].flat(), options?.on_connection);
    this.#caller = new Caller(nodes, { retry_ms: 60_000, page_size: 100, ...options });
    CALLERS.set(this, this.#caller);
  }

  /**
   * Returns a client with different options that shares this one's nodes and session:
   *
   *     await db.with({ consistency: 'linearizable' }).get('job:1');
   *
   * @param {Options} options
   */
  with(options) {
    if (options.on_connection) throw invalid('on_connection is an option of the constructor, not of with()');
    const client = new KissVDB(this.#caller.nodes.current.url, { ...this.#options, ...options });
    client.#caller = this.#caller.with(options);
    CALLERS.set(client, client.#caller);
    return client;
  }

  /** The highest offset that this client has seen. Pass it as the `offset` option to continue the session elsewhere. */
  get offset() { return this.#caller.session.offset; }

  get #options() { return this.#caller.options; }

  get page_size() { return this.#options.page_size; }

  /** Returns the item stored under a key, or undefined if there is none.
   *  @type {<T = any>(key: string) => Promise<Item<T> | undefined>} */
  get(key) { return orUndefined(this.call('GET', path`/v1/state/${key}`, { shares: `${key}` })); }

  /** Stores a value, which can be anything that JSON can represent.
   *  @type {(key: string, value: any, options?: PutOptions) => Promise<Written>} */
  async put(key, value, options = {}) {
    const target = path`/v1/state/${key}`, body = { ...checkOptions(options, OPTIONS.put), value };
    const shares = mayShare(options) ? { op: 'state.put', key: `${key}` } : undefined;
    return this.call('PUT', target, { body, shares });
  }

  /**
   * Atomically adds to a 64-bit integer, and returns the sum. An absent key counts as 0. The error is `out_of_range` if
   * the sum would be below `min` or above `max`, and `wrong_type` if the value is not an integer. `ttl_ms` applies only
   * if the key is created.
   * @type {(key: string, by?: Integer, options?: {min?: Integer, max?: Integer, ttl_ms?: number})
   *   => Promise<Item<Integer>>}
   */
  async add(key, by = 1, options = {}) {
    const body = checkValues({ ...checkOptions(options, OPTIONS.add), by });
    return this.call('POST', path`/v1/state/${key}/add`, { body, parse: parseIntegers });
  }

  /** Makes a key expire `ttl_ms` from now, without changing its value or revision. If the key does not exist, the error
   *  is `not_found`.
   *  @type {(key: string, ttl_ms: number, options?: Condition) => Promise<Written>} */
  async touch(key, ttl_ms, options = {}) {
    const body = checkValues({ ...checkOptions(options, ['if_revision']), ttl_ms });
    return this.call('POST', path`/v1/state/${key}/touch`, { body });
  }

  /** Removes a key, and returns whether it existed.
   *  @type {(key: string, options?: Condition) => Promise<boolean>} */
  async delete(key, options = {}) {
    const call = { query: options, shares: { op: 'state.delete', key: `${key}` } };
    return (await this.call('DELETE', path`/v1/state/${key}`, call)).deleted;
  }

  /**
   * Atomically replaces the value of a key with the result of `change`, which receives undefined if the key does not
   * exist. After a conflicting write, `change` is called again. The key keeps its expiry unless `options` has `ttl_ms`
   * or `keep_ttl: false`. Integers that a number would round are passed to `change` as BigInts.
   * @type {<T = any>(key: string, change: Change<T>, options?: PutOptions) => Promise<Item<T>>}
   */
  async update(key, change, options = {}) {
    const db = keepUser(this), target = path`/v1/state/${key}`;
    const { written, value } = await update(call => db.call('GET', target, call), change, options, (value, call) => (
      db.call('PUT', target, { ...call, body: { value } })
    ));
    return { ...written, value };
  }

  /** Yields the items whose keys start with `prefix`, in byte order of the keys.
   *  @type {<T = any>(prefix?: string) => AsyncGenerator<Item<T>, void>} */
  async *list(prefix = '') {
    const db = keepUser(this), limit = Math.min(this.#options.page_size ?? MAX_PAGE, MAX_PAGE);
    for (let after, page; !page || page.length === limit; after = page.at(-1)?.key) {
      page = await db.call('GET', '/v1/state', { query: { prefix, limit, after } });
      yield* page;
    }
  }

  /**
   * Writes several keys in one request. With `atomic`, all are written or none; otherwise the result of a refused write
   * has an `error`.
   * @type {(operations: readonly Put[], options?: {atomic?: boolean}) => Promise<(Written & Outcome)[]>}
   */
  async write(operations, options = {}) {
    operations.forEach(operation => checkOptions(operation, OPTIONS.item));
    return (await this.call('POST', '/v1/state/batch_put', { body: { ...options, operations } })).results;
  }

  /** Returns a collection of documents. It need not be created: it exists as long as it contains a document.
   *  @type {<T = any>(name: string) => Documents<T>} */
  documents(name) { return new Documents(this, name); }

  /** Returns a collection of vectors.
   *  @param {string} name */
  vectors(name) { return new Vectors(this, name); }

  /**
   * Waits for a lock and acquires it. Waiters get the lock in the order of their arrival; after `wait_ms` the error is
   * `locked`. The client renews the lock until it is released. If the holder dies or is cut off, the lock expires after
   * `ttl_ms`.
   *
   *     const lock = await db.lock('report', 10_000);
   *     try {
   *       await work(lock.token, lock.signal);
   *     } finally {
   *       await lock.release();
   *     }
   * @type {(name: string, ttl_ms: number, options?: Wait) => Promise<Lock>}
   */
  async lock(name, ttl_ms, options = {}) {
    const { signal, deadline } = waitOptions(options, this.#options);
    if (typeof name !== 'string' || !name) throw invalid('a lock name must be a non-empty string');
    checkDuration('ttl_ms', ttl_ms, MIN_LEASE);
    const db = this.with({ signal: undefined, consistency: undefined, parse: undefined, combine: false });
    return Lock.acquire(keepUser(db), name, ttl_ms, deadline, signal);
  }

  /**
   * Returns a queue of jobs, which are the documents of the collection `name`. A job that has been claimed
   * `max_attempts` times without an `ack` becomes a dead letter: it stays in the collection, with the field
   * `failed_at`.
   * @type {<T = any>(name: string, options?: {max_attempts?: number}) => Queue<T>}
   */
  queue(name, options = {}) {
    const { max_attempts = Infinity } = checkOptions(options, ['max_attempts']);
    if (!(max_attempts >= 1)) throw invalid('max_attempts must be at least 1');
    return new Queue(this, this.#options, name, max_attempts);
  }

  /** Runs a read-only SQL statement and returns its rows. Blobs are Uint8Arrays; integers beyond 2^53 are strings.
   *  @type {<T extends Record<string, any> = Record<string, any>>(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params)
   *    => Promise<T[]>} */
  async query(sql, params = []) { return new SQL(this).query(sql, params); }

  /** Like `query`, but streams the rows. Their number is not limited, and all come from one snapshot.
   *  @type {(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params) => AsyncGenerator<Record<string, any>, void>} */
  async *rows(sql, params = []) { yield* new SQL(this).rows(sql, params); }

  /**
   * Yields the rows of a read-only statement, and yields them again when they have changed, until the loop exits:
   *
   *     for await (const { rows } of db.live('SELECT state, count(*) n FROM orders GROUP BY state')) show(rows);
   *
   * The rows equal the result of `query` at `offset`. States may be skipped, but the latest always arrives. A live query
   * fails over and renews its token as a view does, and then yields the current rows, even if they have not changed.
   * @type {<T extends Record<string, any> = Record<string, any>>(sql: string & DeclaredNameAndParams<KissVDB>, params?: Params)
   *   => AsyncGenerator<{offset: number, rows: T[]}, void>}
   */
  live(sql, params = []) { return stoppable(this.#caller, caller => liveQuery(caller, sql, params)); }

  /** Like `live`, for up to 16 statements on one connection. Each iteration has all results, at the same offset.
   *  `T` lists the type of each statement's rows.
   *  @type {<T extends Record<string, any>[] = Record<string, any>[],
   *    R extends Typed<LiveResults> = Typed<{offset: number, results: {[I in keyof T]: {rows: T[I][]}}}>>(
   *    statements: readonly {sql: string & DeclaredNameAndParams<KissVDB>, params?: Params}[]) => AsyncGenerator<R['type'], void>} */
  liveAll(statements) { return stoppable(this.#caller, caller => liveRows(caller, statements)); }

  /** Runs an SQL statement that writes. `T` is the type of the rows of `RETURNING`.
   *  @type {<T extends Record<string, any> = Record<string, any>, R extends Typed<Result> = Typed<Result<T>>>(
   *    sql: string & DeclaredNameAndParams<KissVDB>, params?: Params, options?: Expectation) => Promise<R['type']>} */
  async exec(sql, params = [], options = {}) { return new SQL(this).exec(sql, params, options); }

  /** Runs SQL statements in one transaction.
   *  @type {(statements: readonly (Statement & {sql: DeclaredNameAndParams<KissVDB>})[]) => Promise<Result[]>} */
  async execAll(statements) { return new SQL(this).execAll(statements); }

  /** Runs a text with any number of SQL statements, such as a dump, in one transaction.
   *  @type {(sql: string, params?: Record<string, any>) => Promise<Result & {results: Result[]}>} */
  async script(sql, params = {}) { return new SQL(this).script(sql, params); }

  /** Calls the write `name` of the token's set, with the blob as `:body`, and with its type or `options.type` as `:type`.
   *  The time in which bytes are being transferred does not count toward `retry_ms`.
   *  @type {<T extends Record<string, any> = Record<string, any>, R extends Typed<Result> = Typed<Result<T>>>(
   *    name: string & DeclaredNameAndParams<KissVDB>, blob: Blob, params?: FileParams, options?: {type?: string})
   *    => Promise<R['type']>} */
  upload(name, blob, params = {}, options = {}) { return uploadFile(this.#caller, name, blob, params, options); }

  /** Calls the query `name` of the token's set or of the public set, and returns its file, or undefined if there is none.
   *  HTML, SVG and XML get the type `application/octet-stream`, because an object URL would run their scripts in the
   *  page's origin. Set `keep_type` only for files that you trust.
   *  @type {(name: string & DeclaredNameAndParams<KissVDB>, params?: FileParams, options?: {keep_type?: boolean})
   *    => Promise<(Blob & {name?: string}) | undefined>} */
  download(name, params = {}, options = {}) { return downloadFile(this.#caller, name, params, options); }

  /** Returns the URL of a file of the public set, for example for an `<img>`. It names one node, and has no token.
   *  @type {(name: string & DeclaredNameAndParams<KissVDB>, params?: FileParams) => string} */
  fileURL(name, params = {}) { return urlOfFile(this.#caller, name, params); }

  /** Rolls back the statement or transaction that holds the SQL write lock, and returns whether the lock was held. It
   *  needs the API key or a token that may write `*`. It is not retried after a lost response, because the retry could
   *  abort the next statement.
   *  @returns {Promise<boolean>} */
  async abortSQL() { return (await this.call('POST', '/v1/sql/abort', { once: true })).aborted; }

  /**
   * Calls `work` once in an SQL transaction, and returns its result. It commits if `work` returns, and rolls back if
   * `work` throws:
   *
   *     await db.transaction(async tx => {
   *       const [{ stock }] = await tx.query('SELECT stock FROM items WHERE id = ?', [id]);
   *       await tx.exec('UPDATE items SET stock = ? WHERE id = ?', [stock - 1, id]);
   *     });
   * @type {<T>(work: (tx: Transaction) => T | Promise<T>, options?: TransactionOptions) => Promise<T>}
   */
  async transaction(work, options = {}) {
    const tx = await this.begin(options);
    try {
      const result = await work(tx);
      await tx.commit();
      return result;
    } finally {
      await tx.rollback().catch(() => {}); // A failed rollback must not hide the original error.
    }
  }

  /** Begins an SQL transaction. The caller must commit it or roll it back.
   *  @type {(options?: TransactionOptions) => Promise<Transaction>} */
  async begin(options = {}) {
    if (this.#options.idempotency_key) throw invalid('idempotency_key is for a single write, not for a transaction');
    const body = checkOptions(options, ['mode', 'timeout_ms']);
    // The signal must not abort the request, because releasing the write lock requires the transaction id from the
    // response.
    const step = { announcesDrafts: this.#options.drafts !== false, caller: this.#options.signal };
    const db = keepUser(this);
    const send = () => db.with({ signal: undefined }).call('POST', '/v1/sql/begin', { body, step }).then(
      ({ transaction }) => new Transaction(db, transaction, step),
      // Beginning a transaction writes no data, so report the cause instead of an unknown outcome.
      error => { throw error?.code === 'unknown_outcome' ? error.cause : error; },
    );
    return shielded(send, tx => tx.rollback(), this.#options.signal);
  }

  /**
   * Applies operations on keys, documents, vectors and SQL atomically, and returns the result of each:
   *
   *     await db.commit([
   *       { op: 'state.check', key: 'account:1', if_revision: 3 },
   *       { op: 'doc.put', collection: 'orders', id: '17', doc: order },
   *       { op: 'sql.exec', sql: 'INSERT INTO audit VALUES (?)', params: ['17'] },
   *     ]);
   * @type {(operations: readonly Operation[]) => Promise<any[]>}
   */
  async commit(operations) {
    const db = keepUser(this);
    for (;;) {
      try {
        const results = await db.#commit(operations);
        operations.forEach(operation => CLAIMS.get(operation)?.acknowledged());
        return results;
      } catch (/** @type {any} */ error) {
        const refused = error?.code === 'revision_mismatch' ? operations[error.operation] : undefined;
        // Retry if the acknowledgment of a job had a stale revision. That is not possible with the caller's own
        // idempotency key, which cannot be reused for a changed request.
        if (!refused || this.#options.idempotency_key || !await CLAIMS.get(refused)?.refresh(refused)) throw error;
      }
    }
  }

  /** @type {(operations: readonly Operation[]) => Promise<any[]>} */
  async #commit(operations) {
    const names = [...OPTIONS.operation, ...OPTIONS.item, ...OPTIONS.point];
    operations.forEach(operation => checkOptions(operation, OPTIONS.operations[operation.op] ?? names));
    operations.flatMap(({ items }) => items ?? []).forEach(item => checkOptions(item, OPTIONS.point));
    const exact = operations.map(operation => operation.op === 'sql.exec' && !operation.rows);
    const body = { operations: operations.map((operation, i) => (exact[i] ? { ...EXACT, ...operation } : operation)) };
    // Older nodes refuse an empty batch. Send a delete that matches nothing, so that later operations keep their
    // indexes.
    const empty = operations.flatMap(({ items }, i) => (items?.length === 0 ? [i] : []));
    for (const i of empty) {
      body.operations[i] = { op: 'vector.delete_matching', collection: operations[i].collection, filter: { $id: '' } };
    }
    if (expectsRows(operations)) Object.assign(body, { rows: 'objects' });
    const counts = operations.some(({ op }) => op === 'state.add' || op === 'doc.update');
    const { results } = await this.call('POST', '/v1/tx', { body, parse: counts ? parseIntegers : undefined });
    for (const i of empty) results[i] = { results: [] };
    // Nodes of version 0.2 return objects here, and no `columns`.
    return results.map((/** @type {any} */ result, /** @type {number} */ i) => (
      exact[i] && result.columns ? decodeRows(result) : result
    ));
  }

  /** Returns the members and the leader, as seen by the node that responds. */
  cluster() { return this.call('GET', '/v1/cluster'); }

  /**
   * Makes a halted or stuck node set its data aside and copy the data of the other nodes.
   * @param {string} id
   */
  async rebuildMember(id) { await this.call('POST', path`/v1/cluster/members/${id}/rebuild`); }

  /**
   * Yields the changes of the store in order, until the loop exits:
   *
   *     for await (const event of db.stream({ since: last, cluster, key_prefix: 'job:' })) {
   *       ...
   *       [last, cluster] = [event.offset, event.cluster];
   *     }
   *
   * After a failure, the stream resumes without losing or repeating an event. A `gap` event reports that the events up
   * to its offset are no longer retained, or that the position came from another cluster.
   *
   * With `snapshot`, the stream starts with the current state: a `snapshot` event, on which the consumer must discard
   * its state, then the items, then `caught_up`. A new snapshot is sent in place of a gap, and when the token's grants
   * change.
   * @type {(options?: Input<Selection> & Start) => AsyncGenerator<Event, void>}
   */
  stream(options = {}) { return stoppable(this.#caller, caller => streamEvents(caller, options)); }

  /**
   * Yields the current state of the selected items, and yields it again after each change:
   *
   *     for await (const view of db.view({ collection: 'tasks', filter: { state: 'open' } })) {
   *       show([...view.keys.values()].map(task => task.value));
   *     }
   *
   * A transaction is applied as one change. The view fails over to another node and always equals the store at its
   * offset: if events were missed or the token's grants have changed, it is reloaded. The maps are valid only until the
   * next iteration. With `sort` and `limit`, `keys` has the first documents of a collection, in that order.
   * @type {(selection?: Input<Selection & Order>) => AsyncGenerator<View, void>}
   */
  view(selection = {}) { return streamViews(this, selection); }

  /** Returns a full backup, in the format that `kissvdb restore` reads.
   *  @returns {Promise<ReadableStream<Uint8Array>>} */
  async backup() {
    return this.#caller.send('GET', '/v1/backup', {}, fetchStream, async r => /** @type {any} */ (r.body));
  }

  /** Sends a request to any route that responds with JSON, and returns the parsed response.
   *  @type {(method: string, path: string, call?: Call) => Promise<any>} */
  call(method, path, call = {}) { return this.#caller.call(method, path, call); }

  /** Like `call`, for routes that respond with JSON lines. An error after the first line is not retried.
   *  @type {(method: string, path: string, call?: Call) => AsyncGenerator<any, void>} */
  async *lines(method, path, call = {}) {
    const lines = { ...call, accept: 'application/x-ndjson' };
    const response = await this.#caller.send(method, path, lines, fetchStream, async r => r);
    // A query may find no row for as long as it may run.
    const silence = IDLE_TIMEOUT + statementTimeout(path, this.#options.statement_timeout_ms);
    const text = textOf(response, this.#options.signal, () => silence);
    for await (const arrived of linesOf(text)) {
      for (const line of arrived) yield this.#caller.parse(line);
    }
  }

  /** Like `liveAll`, but takes any body of `POST /v1/sql/live`, and leaves the results in the form that the node sends.
   *  @type {(body: object) => AsyncGenerator<LiveResults<any>, void>} */
  liveCall(body) { return stoppable(this.#caller, caller => liveResults(caller, body)); }
}

refuseOptions(KissVDB, {
  get: 1, list: 1, query: 2, rows: 2, live: 2, liveAll: 1, liveCall: 1, execAll: 1, script: 2, commit: 1, abortSQL: 0,
});
