// Statements and their arguments.

import { real } from '../../kissvdb.js';
import { describes } from './pragma.js';
import { INTEGERS } from './result.js';
import { classify } from './syntax.js';

/** @typedef {import('./result.js').IntMode} IntMode */
/** @typedef {import('./result.js').Value} Value */
/** @typedef {import('./syntax.js').Syntax} Syntax */

/** @typedef {Value | boolean | Uint8Array | Date} InValue a number is bound as a REAL, and a Date as its Unix ms */
/** @typedef {InValue[] | Record<string, InValue>} InArgs */
/** @typedef {string | {sql: string, args?: InArgs}} InStatement */

/** @typedef {Syntax & {body: {sql: string, params: object}, size: number}} Prepared `size` is roughly in bytes */

/** The limits of a group, which is a list of writes that share a request. */
const MAX_GROUP = 1024, MAX_GROUP_BYTES = 2 ** 20;

/** Validates a statement and copies its arguments, which the caller may change afterwards.
 *  @type {(statement: InStatement | [string, InArgs?], intMode: IntMode) => Prepared} */
export function prepare(statement, intMode) {
  const [sql, given] = typeof statement === 'string' ? [statement]
    : Array.isArray(statement) ? statement : [statement?.sql, statement?.args];
  const args = given ?? [];
  if (typeof sql !== 'string') throw new TypeError('a statement must be a string, or an object with sql and args');
  if (typeof args !== 'object') throw new TypeError(`args must be an array or an object, not a ${typeof args}`);
  let size = sql.length;
  const encode = (/** @type {any} */ value) => {
    size += value?.byteLength ?? value?.length ?? 8;
    return encodeValue(value, intMode);
  };
  const params = Array.isArray(args) ? Array.from(args, encode)
    : Object.fromEntries(Object.entries(args).map(([name, value]) => [name, encode(value)]));
  return { ...classify(sql), body: { sql, params }, size };
}

/** Converts an argument to the parameter that libSQL binds for a local file.
 *  @type {(value: unknown, intMode: IntMode) => unknown} */
function encodeValue(value, intMode) {
  switch (typeof value) {
    case 'string':
      return value.replace(/\p{Surrogate}/gu, '\ufffd');
    case 'number':
      if (Number.isFinite(value)) return real(value);
      throw new RangeError(`an argument must be a finite number, not ${value}`);
    case 'bigint':
      if (BigInt.asIntN(64, value) === value) return value;
      throw new RangeError(`the bigint ${value} does not fit into a 64-bit integer`);
    case 'boolean':
      return encodeValue(INTEGERS[intMode](value ? '1' : '0'), intMode);
  }
  if (value === null) return null;
  if (value instanceof Date) return encodeValue(value.getTime(), intMode);
  if (value instanceof ArrayBuffer) return new Uint8Array(value.slice(0));
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
  const type = value === undefined ? 'undefined' : `a value of type ${Object(value).constructor?.name ?? 'Object'}`;
  throw new TypeError(`${type} cannot be passed as an argument to the database`);
}

/** Returns whether a statement only reads, and does not depend on the state of a connection.
 *  @param {Prepared} statement */
export function isQuery({ kind, words, counters }) {
  return kind === 'pragma' ? describes(words) : kind === 'read' && counters.length === 0;
}

/** Returns the writes from `start` on that can share a request. It returns none if that statement is no write.
 *  @type {(statements: Prepared[], start: number) => Prepared[]} */
export function groupAt(statements, start) {
  let end = start;
  for (let size = 0; statements[end]?.kind === 'write' && end - start < MAX_GROUP; end++) {
    size += statements[end].size;
    if (size > MAX_GROUP_BYTES && end > start) break;
  }
  return statements.slice(start, end);
}
