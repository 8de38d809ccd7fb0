// Carries SQL values between the database and form fields without changing a byte or a storage class.

import { toNumber } from '../json.js';
import { t } from '../i18n.js';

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
 */

/** @typedef {Map<string, Value>} Values values by the names of their columns */
/** @typedef {{sql: string, params: any[]}} Statement */

/** @type {Value} */ export const NULL = { kind: 'null', text: '' };
/** @type {Value} */ export const DEFAULT = { kind: 'default', text: '' };

const INTEGER = /^[+-]?\d+$/;
const NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;
/** Matches the control characters other than tab and line feed. */
const CONTROL = /[\0-\x08\x0b-\x1f]/;
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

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

/**
 * Returns the expression that selects a column for `decode`. Integers and infinity travel as strings, and other reals
 * as numbers. Texts and blobs travel as bytes, after the first letter of their storage class.
 * @param {string} column
 * @param {number} [limit] the number of bytes to which texts and blobs are shortened
 */
export function encoded(column, limit) {
  const c = identifier(column);
  const bytes = limit ? `ifnull(substr(CAST(${c} AS BLOB), 1, ${limit + 1}), '')` : c;
  return `CASE typeof(${c}) WHEN 'null' THEN NULL WHEN 'integer' THEN ${c} || '' ` +
    `WHEN 'real' THEN iif(abs(${c}) = 9e999, replace(${c}, 'Inf', '9e999'), ${c}) ` +
    `ELSE CAST(substr(typeof(${c}), 1, 1) || ${bytes} AS BLOB) END`;
}

/** Joins expressions into result columns, whose names make Object.values return them in order.
 *  @type {(expressions: string[]) => string} */
export const resultColumns = expressions => expressions.map((sql, i) => `${sql} AS "${i}"`).join(', ');

/** Decodes the result of an `encoded` expression with the same limit.
 *  @type {(result: any, limit?: number) => Value} */
export function decode(result, limit = Infinity) {
  if (result === null) return NULL;
  if (typeof result === 'string') return { kind: 'number', text: result };
  if (!(result instanceof Uint8Array)) return { kind: 'number', text: `${toNumber(result)}`.replace(INTEGER, '$&.0') };
  const bytes = result.subarray(1, limit + 1);
  const shortened = result.length > limit + 1;
  const isBlob = String.fromCharCode(result[0]) === 'b';
  /** @type {Value} */ const value = isBlob ? { kind: 'blob', text: toHex(bytes) } : decodeText(bytes, shortened);
  return shortened ? { ...value, shortened } : value;
}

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
export function bind({ kind, text }, params) {
  const parameter = (/** @type {any} */ json) => `?${params.push(json)}`;
  switch (kind) {
    case 'number': return bindNumber(text.trim(), parameter);
    case 'blob': return parameter(fromHex(text));
    case 'bytes': return `+CAST(${parameter(fromHex(text))} AS TEXT)`;
    case 'text': return parameter(text);
    case 'crlf': return parameter(text.replaceAll('\n', '\r\n'));
    case 'escaped': return parameter(fromJSON(text));
    default: return 'NULL';
  }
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
export const decodeBlob = base64 =>
  ({ kind: 'blob', text: toHex(Uint8Array.from(atob(base64), char => char.charCodeAt(0))) });

/** @type {(bytes: Uint8Array) => string} */
const toHex = bytes => Array.from(bytes, byte => HEX[byte]).join('');

/** @param {string} text */
function fromHex(text) {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 || /[^\da-f]/i.test(digits)) {
    throw new Error(t('Write two hexadecimal digits for each byte, such as 00ff.'));
  }
  return { blob: btoa(digits.replace(/../g, pair => String.fromCharCode(parseInt(pair, 16)))) };
}

/** @param {string} text */
function fromJSON(text) {
  try {
    const string = JSON.parse(text);
    if (typeof string === 'string') return string;
  } catch { // The message below covers both mistakes.
  }
  throw new Error(t('Write a JSON string, with its double quotes.'));
}
