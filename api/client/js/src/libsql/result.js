// Results, from the JSON of a node to libSQL's ResultSet.

import { KissVDBError } from '../../kissvdb.js';

/** @typedef {'number' | 'bigint' | 'string'} IntMode */
/** @typedef {null | string | number | bigint | ArrayBuffer} Value */
/** @typedef {{length: number, [index: number]: Value, [name: string]: Value}} Row only the names are enumerable */

/**
 * @typedef {object} ResultSet
 * @property {string[]} columns
 * @property {string[]} columnTypes the declared types; that of an expression is empty
 * @property {Row[]} rows
 * @property {number} rowsAffected
 * @property {bigint | undefined} lastInsertRowid
 * @property {() => any} toJSON
 */

/**
 * @typedef {object} Reply the result of a statement after `parseReply`
 * @property {string[]} [columns]
 * @property {(string | null)[]} [types]
 * @property {any[][]} [rows]
 * @property {any} [rows_affected]
 * @property {any} [last_insert_id]
 */

/** Requests results in which every value keeps its type: only an integer has neither a fraction nor an exponent. */
export const LOSSLESS = { rows: 'arrays', big_integers: 'numbers', infinity: 'numbers' };

/** @type {Record<IntMode, (digits: string) => number | bigint | string>} */
export const INTEGERS = {
  number: digits => {
    if (Number.isSafeInteger(Number(digits))) return Number(digits);
    throw new RangeError(`a number cannot represent the integer ${digits}: set intMode to "bigint" or "string"`);
  },
  bigint: BigInt,
  string: String,
};

/** Matches a string or a number of JSON, and captures the number. */
const JSON_SCALAR = /"[^"\\]*(?:\\.[^"\\]*)*"|(-?\d[\d.eE+-]*)/g;

/** Parses JSON. An integer in an array becomes `{digits}`, unless a number is both wanted and exact. The other
 *  integers, such as offsets and ids, become strings if a number would round them.
 *  @type {(text: string, intMode: IntMode) => any} */
export function parseReply(text, intMode) {
  if (intMode === 'number' && !/[[,:]-?\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text.replace(JSON_SCALAR, (token, number, at) => {
    if (!number || /[.eE]/.test(number)) return token;
    if (text[at - 1] !== ':') return `{"digits":"${number}"}`;
    return Number.isSafeInteger(Number(number)) ? token : `"${number}"`;
  }));
}

/** Parses the lines of a query's response: the columns, the rows, and possibly an error.
 *  @type {(text: string, intMode: IntMode) => Reply} */
export function parseLines(text, intMode) {
  const rows = parseReply(`[${text.trimEnd().replaceAll('\n', ',')}]`, intMode);
  if (rows.at(-1).error) throw new KissVDBError(rows.at(-1));
  return { ...rows.shift(), rows };
}

/** Implements ResultSet. */
export class Rows {
  /**
   * @param {Reply} reply
   * @param {IntMode} intMode
   */
  constructor({ columns = [], types = [], rows = [], rows_affected = 0, last_insert_id }, intMode) {
    this.columns = columns;
    this.columnTypes = types.map(type => type ?? '');
    this.rows = rows.map(rowBuilder(columns, intMode));
    /** @type {number} */
    this.rowsAffected = rows_affected;
    this.lastInsertRowid = last_insert_id === undefined ? undefined : BigInt(last_insert_id);
  }

  toJSON() {
    const { columns, columnTypes, rowsAffected } = this;
    const rows = this.rows.map(row => Array.from(row, valueToJSON));
    return { columns, columnTypes, rows, rowsAffected, lastInsertRowid: this.lastInsertRowid?.toString() ?? null };
  }
}

/** Returns a function that converts an array to a Row. A name belongs to its first column, and `length` to none.
 *  @type {(columns: string[], intMode: IntMode) => (values: any[]) => Row} */
function rowBuilder(columns, intMode) {
  // An index is also the name of a property, which its column keeps.
  const taken = new Set(['length', ...columns.map((_, i) => `${i}`)]);
  const named = columns.map(name => !taken.has(name) && Boolean(taken.add(name)));
  // The copies of this object share its layout, and even a column named __proto__ is an ordinary property of them.
  const empty = Object.fromEntries(columns.filter((_, i) => named[i]).map(name => [name, null]));
  return values => {
    /** @type {any} */ const row = { ...empty };
    for (let i = 0; i < values.length; i++) {
      const value = decodeValue(values[i], intMode);
      if (named[i]) row[columns[i]] = value;
      Object.defineProperty(row, i, { value });
    }
    return Object.defineProperty(row, 'length', { value: values.length });
  };
}

/** @type {(value: any, intMode: IntMode) => Value} */
function decodeValue(value, intMode) {
  if (value === null || typeof value !== 'object') return value;
  if (value.digits) return INTEGERS[intMode](value.digits);
  const chars = atob(value.blob), bytes = new Uint8Array(chars.length);
  for (let i = 0; i < chars.length; i++) bytes[i] = chars.charCodeAt(i);
  return bytes.buffer;
}

/** @param {Value} value */
function valueToJSON(value) {
  if (typeof value === 'bigint') return `${value}`;
  if (!(value instanceof ArrayBuffer)) return value;
  return btoa(Array.from(new Uint8Array(value), byte => String.fromCharCode(byte)).join(''));
}
