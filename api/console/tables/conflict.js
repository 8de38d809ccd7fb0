// Lets the user choose between two versions of a row.

import { askConflict } from '../editor.js';
import { bytes } from '../i18n.js';
import { KINDS } from './field.js';
import { NULL, bytesOf, display, isHex, same, shorten } from './value.js';

/** @typedef {import('./value.js').Value} Value */
/** @typedef {import('./value.js').Values} Values */

/** The number of characters shown of a value on which both versions agree. */
const AGREED_LENGTH = 200;
/** The number of characters shown of a text, and of hexadecimal digits, on which the versions differ. */
const DIFFERING_LENGTH = 50_000;
const DIFFERING_DIGITS = 200;

/** Returns a text that tells a value from all values of other kinds.
 *  @type {(value: Value) => string} */
function literal(value) {
  switch (value.kind) {
    case 'text': return `'${display(value)}'`;
    case 'crlf': return `'${display(value)}' (${KINDS.crlf})`;
    case 'bytes': return `${display(value)} (${KINDS.bytes})`;
    default: return display(value);
  }
}

/** Returns the literal of a value. Of a long value, it returns the size and the part where it begins to differ.
 *  @type {(value: Value, other: Value) => string} */
function difference(value, other) {
  const { text } = value;
  const length = isHex(value) ? DIFFERING_DIGITS : DIFFERING_LENGTH;
  if (text.length <= length) return literal(value);
  let from = 0;
  while (from + length < text.length && other.text.startsWith(text.slice(from, from + length), from)) from += length;
  const part = shorten({ ...value, text: text.slice(from) }, length);
  return `${literal(from ? { ...part, text: `…${part.text}` } : part)} (${bytes(bytesOf(value).length)})`;
}

/**
 * Shows the row that the choice `mine` writes beside the stored row, and returns the user's choice.
 * @param {string} title
 * @param {Values} mine all columns that are not generated, including the edits
 * @param {Values} edits
 * @param {Values | undefined} stored undefined if the row has been deleted
 */
export function chooseVersion(title, mine, edits, stored) {
  const columns = [...mine.keys()];
  const differing = columns.filter(name => !same(mine.get(name), stored?.get(name)));
  /** @type {(row: Values, other?: Values) => string} */
  const describe = (row, other) => columns.map(name => {
    const value = row.get(name) ?? NULL;
    if (!differing.includes(name)) return `${name}: ${literal(shorten(value, AGREED_LENGTH))}`;
    return `${name}: ${difference(value, other?.get(name) ?? NULL)}`;
  }).join('\n');
  const mergeable = !!stored && differing.some(name => !edits.has(name));
  return askConflict(title, describe(mine, stored), stored && describe(stored, mine), mergeable);
}
