// Checks of arguments, before anything is sent.

import { invalid } from './error.js';
import { Literal } from './json.js';

/**
 * @template T
 * @typedef {{[K in keyof T]: ReadonlyList<T[K]>}} Input an argument of type T whose arrays may be read-only, as they
 *   are after `as const`
 */
/** @template T @typedef {T extends (infer E)[] ? readonly E[] : T} ReadonlyList */

/** The valid field names of objects in which the nodes would not notice an unknown field. */
export const OPTIONS = {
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
export function checkOptions(options, names = []) {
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
export function checkValues(members) {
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
export function checkSearch(search) {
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
export function checkCallback(name, callback) {
  if (callback !== undefined && typeof callback !== 'function') throw invalid(`${name} must be a function`);
}

/** Throws unless `ms` is a whole number of at least `least`.
 *  @type {(name: string, ms: number, least: number) => void} */
export function checkDuration(name, ms, least) {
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
export function refuseOptions({ prototype }, parameters) {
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
