// Carries SQL values between the database and form fields without changing a byte or a storage class.

import { toNumber } from '../json.js';
import { t } from '../i18n.js';
import { fromHex, toBase64, toHex } from './bytes.js';

/**
 * @typedef {'null' | 'default' | 'number' | 'blob' | 'text' | 'crlf' | 'escaped' | 'bytes'} Kind A number is a REAL if
 *   it has a point or an exponent. A blob is in hexadecimal. The last three kinds are texts that a text area would
 *   change: `crlf` has only CRLF line ends, `escaped` is a JSON string, and `bytes` is invalid UTF-8 in hexadecimal.
 */

/**
 * @typedef {object} Value a value as a form field shows it
 * @property {Kind} kind
 * @property {string} text
 * @property {boolean} [shortened] whether the text is only the beginning of the value
 * @property {number} [size] the number of bytes of the whole value, if it was shortened when it was read
 */

/** @typedef {Map<string, Value>} Values values by the names of their columns */
/** @typedef {{sql: string, params: any[]}} Statement */

/** @type {Value} */ export const NULL = { kind: 'null', text: '' };
/** @type {Value} */ export const DEFAULT = { kind: 'default', text: '' };

const INTEGER = /^[+-]?\d+$/;
const NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;
/** Matches the control characters other than tab and line feed. */
const CONTROL = /[\0-\x08\x0b-\x1f]/;

/** The number of characters above which a value counts as long. */
const LONG = 10_000;

/** The number of bytes of a text or blob in a cell. */
const CELL_BYTES = 120;
/** A cell has only the size of a larger value, because SQLite reads all of a value to return a part of it. */
const MAX_EXCERPTED = 256 << 10;

/** Quotes the name of a table or column.
 *  @type {(name: string) => string} */
export const identifier = name => `"${name.replaceAll('"', '""')}"`;

/** @type {(a: Value | undefined, b: Value | undefined) => boolean} */
export const same = (a, b) => a?.kind === b?.kind && a?.text === b?.text;

/** Returns whether SQLite can store a text as a number without rounding an integer.
 *  @type {(text: string) => boolean} */
export const isNumber = text =>
  (INTEGER.test(text) ? BigInt.asIntN(64, BigInt(text)) === BigInt(text) : NUMBER.test(text));

/** Returns what SQLite's typeof() gives for a value that was read.
 *  @param {Value} value */
export function storageClass({ kind, text }) {
  if (kind === 'number') return INTEGER.test(text) ? 'integer' : 'real';
  return kind === 'null' || kind === 'blob' ? kind : 'text';
}

/** Selects integers and infinity as strings, other reals as numbers, and texts and blobs as the bytes of `content`,
 *  after the first letter of their storage class.
 *  @type {(quotedColumn: string, content: string) => string} */
const tagged = (c, content) => `CASE typeof(${c}) WHEN 'null' THEN NULL WHEN 'integer' THEN ${c} || '' ` +
  `WHEN 'real' THEN iif(abs(${c}) = 9e999, replace(${c}, 'Inf', '9e999'), ${c}) ` +
  `ELSE CAST(substr(typeof(${c}), 1, 1) || ${content} AS BLOB) END`;

/** Returns the expression that selects a column for `decode`.
 *  @type {(column: string) => string} */
export const encoded = column => tagged(identifier(column), identifier(column));

/** Returns the expression that selects a column for `decodeCell`. A text or blob is its size, a colon and its start.
 *  @param {string} column */
export function encodedCell(column) {
  const c = identifier(column);
  const start = `iif(octet_length(${c}) BETWEEN 1 AND ${MAX_EXCERPTED}, substr(CAST(${c} AS BLOB), 1, ${CELL_BYTES}), '')`;
  return tagged(c, `octet_length(${c}) || ':' || ${start}`);
}

/** Joins expressions into result columns, whose names make Object.values return them in order.
 *  @type {(expressions: string[]) => string} */
export const resultColumns = expressions => expressions.map((sql, i) => `${sql} AS "${i}"`).join(', ');

/** Decodes the result of an `encoded` expression.
 *  @type {(result: any) => Value} */
export function decode(result) {
  if (result === null) return NULL;
  if (typeof result === 'string') return { kind: 'number', text: result };
  if (!(result instanceof Uint8Array)) return { kind: 'number', text: `${toNumber(result)}`.replace(INTEGER, '$&.0') };
  return decodeBytes(result[0], result.subarray(1), result.length - 1);
}

/** Decodes the result of an `encodedCell` expression.
 *  @type {(result: any) => Value} */
export function decodeCell(result) {
  if (!(result instanceof Uint8Array)) return decode(result);
  const colon = result.indexOf(':'.charCodeAt(0));
  const size = Number(String.fromCharCode(...result.subarray(1, colon)));
  return decodeBytes(result[0], result.subarray(colon + 1), size);
}

/** Returns the cell that shows the result of an `encoded` expression.
 *  @type {(result: any) => Value} */
export function asCell(result) {
  if (!(result instanceof Uint8Array)) return decode(result);
  const size = result.length - 1;
  return decodeBytes(result[0], result.subarray(1, size > MAX_EXCERPTED ? 1 : 1 + CELL_BYTES), size);
}

/** Decodes the first bytes of a text or blob that has `size` bytes.
 *  @type {(letter: number, bytes: Uint8Array, size: number) => Value} */
function decodeBytes(letter, bytes, size) {
  const shortened = bytes.length < size;
  const value = String.fromCharCode(letter) === 'b' ? blob(bytes) : decodeText(bytes, shortened);
  return shortened ? { ...value, shortened, size } : value;
}

/** @type {(bytes: Uint8Array) => Value} */
export const blob = bytes => ({ kind: 'blob', text: toHex(bytes) });

/** @type {(bytes: Uint8Array, shortened: boolean) => Value} */
function decodeText(bytes, shortened) {
  let text;
  try {
    text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: shortened });
  } catch {
    return { kind: 'bytes', text: toHex(bytes) };
  }
  if (!CONTROL.test(text)) return { kind: 'text', text };
  const lines = text.split('\r\n');
  if (lines.some(line => CONTROL.test(line) || line.includes('\n'))) {
    return { kind: 'escaped', text: JSON.stringify(text) };
  }
  return { kind: 'crlf', text: lines.join('\n') };
}

/**
 * Returns an expression without affinity for a value, and appends its parameter, if it needs one, to `params`. It
 * throws if the text of the value is malformed.
 * @type {(value: Value, params: any[]) => string}
 */
export function bind(value, params) {
  const parameter = (/** @type {any} */ json) => `?${params.push(json)}`;
  if (value.kind === 'null' || value.kind === 'default') return 'NULL';
  if (value.kind === 'number') return bindNumber(value.text.trim(), parameter);
  // A long text travels as bytes, because escapes could make it six times as long in JSON.
  if (!isHex(value) && !isLong(value)) return parameter(textOf(value));
  const bytes = bindBytes(bytesOf(value), params);
  return value.kind === 'blob' ? bytes : `+CAST(${bytes} AS TEXT)`;
}

/** Like `bind`, for the bytes of a blob.
 *  @type {(bytes: Uint8Array, params: any[]) => string} */
export const bindBytes = (bytes, params) => `?${params.push({ blob: toBase64(bytes) })}`;

/** @type {(value: Value) => boolean} */
export const isHex = ({ kind }) => kind === 'blob' || kind === 'bytes';

/** @type {(value: Value) => boolean} */
export const isLong = ({ kind, text }) => kind !== 'number' && text.length > LONG;

/** Returns the stored form of a text that is not in hexadecimal.
 *  @param {Value} value */
function textOf({ kind, text }) {
  if (kind === 'crlf') return text.replaceAll('\n', '\r\n');
  return kind === 'escaped' ? fromJSON(text) : text;
}

/** Returns the bytes of a text or blob. It throws if the text of the value is malformed.
 *  @param {Value} value */
export function bytesOf(value) {
  const bytes = isHex(value) ? fromHex(value.text) : new TextEncoder().encode(textOf(value));
  if (!bytes) throw new Error(t('Write two hexadecimal digits for each byte, such as 00ff.'));
  return bytes;
}

/** @type {(text: string, parameter: (json: any) => string) => string} */
function bindNumber(text, parameter) {
  if (!NUMBER.test(text)) throw new Error(t('Write a number such as 12 or 1.5, or choose another type.'));
  if (!isNumber(text)) throw new Error(t('The integer does not fit in 64 bits.'));
  const exactInSQL = INTEGER.test(text) || !Number.isFinite(Number(text));
  return exactInSQL ? text : `+CAST(${parameter(Number(text))} AS REAL)`;
}

/** Returns a value as an SQL literal would show it, but a text without quotes.
 *  @param {Value} value */
export function display({ kind, text, shortened }) {
  const shown = shortened ? `${text}…` : text;
  if (kind === 'null' || kind === 'default') return kind.toUpperCase();
  return kind === 'blob' || kind === 'bytes' ? `x'${shown}'` : shown;
}

/** Cuts the text of a value to a length.
 *  @type {(value: Value, length: number) => Value} */
export const shorten = (value, length) =>
  (value.text.length > length ? { ...value, text: value.text.slice(0, length), shortened: true } : value);

/** @type {(base64: string) => Value} */
export const decodeBlob = base64 => blob(Uint8Array.from(atob(base64), char => char.charCodeAt(0)));

/** @param {string} text */
function fromJSON(text) {
  try {
    const string = JSON.parse(text);
    if (typeof string === 'string') return string;
  } catch { // The message below covers both mistakes.
  }
  throw new Error(t('Write a JSON string, with its double quotes.'));
}
