// JSON encoding and parsing without loss of precision, and special values that the nodes interpret.

import { invalid } from './error.js';
import { uuid } from './uuid.js';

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
export class Literal {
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
export function stringify(body, exact = false, updates = []) {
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
export function parseExactly(text, unsafe = false) {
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
export function markNumbers(text, selects) {
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|(-?\d[\d.eE+-]*)/g, (token, number) => (
    number && selects(number) ? `"${MARK}${number}"` : token
  ));
}

/** Parses JSON in which every integer beyond 2^53 becomes a BigInt.
 *  @type {(text: string) => any} */
export const parseIntegers = text => (/\d{16}/.test(text) ? parseExactly(text, true).value : JSON.parse(text));

/** Parses an item, several items or an event. A value that is an integer keeps its digits, if necessary as a BigInt.
 *  @type {(text: string) => any} */
export function parseCounters(text) {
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
export function parseResultTexts(text) {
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
