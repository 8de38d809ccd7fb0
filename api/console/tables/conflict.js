// Lets the user choose between two versions of a row.

import { askConflict } from '../editor.js';
import { KINDS } from './field.js';
import { NULL, display, same, shorten } from './value.js';

/** @typedef {import('./value.js').Value} Value */
/** @typedef {import('./value.js').Values} Values */

/** The number of characters shown of a value on which both versions agree. */
const AGREED_LENGTH = 200;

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
  const describe = (/** @type {Values} */ row) => columns.map(name => {
    const value = row.get(name) ?? NULL;
    return `${name}: ${literal(differing.includes(name) ? value : shorten(value, AGREED_LENGTH))}`;
  }).join('\n');
  const mergeable = !!stored && differing.some(name => !edits.has(name));
  return askConflict(title, describe(mine), stored && describe(stored), mergeable);
}
