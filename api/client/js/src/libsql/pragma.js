// The meaning of pragmas. See api/client/testdata/pragmas.json for examples.

import { unquote } from './syntax.js';

const MAINTENANCE_PRAGMAS = ['INCREMENTAL_VACUUM', 'OPTIMIZE', 'SHRINK_MEMORY', 'WAL_CHECKPOINT'];
const TUNING_PRAGMAS = [
  'ANALYSIS_LIMIT', 'AUTO_VACUUM', 'BUSY_TIMEOUT', 'CACHE_SIZE', 'CACHE_SPILL', 'CHECKPOINT_FULLFSYNC', 'FULLFSYNC',
  'JOURNAL_MODE', 'JOURNAL_SIZE_LIMIT', 'LOCKING_MODE', 'MMAP_SIZE', 'PAGE_SIZE', 'READ_UNCOMMITTED', 'SYNCHRONOUS',
  'TEMP_STORE', 'THREADS', 'WAL_AUTOCHECKPOINT',
];
const ALWAYS_OFF_PRAGMAS = [
  'CASE_SENSITIVE_LIKE', 'IGNORE_CHECK_CONSTRAINTS', 'LEGACY_ALTER_TABLE', 'QUERY_ONLY', 'RECURSIVE_TRIGGERS',
];

/** The pragmas whose values are stored in the database. */
export const STORED_PRAGMAS = ['USER_VERSION', 'APPLICATION_ID'];

/** Returns the name and the value of a pragma. The value is empty only if there is none.
 *  @type {(words: string[]) => {name: string, value: string}} */
export function parsePragma(words) {
  const [name = '', mark, ...rest] = words.slice(words[2] === '.' ? 3 : 1);
  const value = rest.filter(word => !['=', '+', ')'].includes(word)).map(unquote).join('');
  return { name: unquote(name), value: mark === '=' || mark === '(' ? value || '0' : '' };
}

/** Returns whether a pragma is a query that a node can answer, such as `table_info`.
 *  @param {string[]} words */
export function describes(words) {
  const { name, value } = parsePragma(words);
  if (name === 'FOREIGN_KEYS') return false;
  if (name === 'DEFER_FOREIGN_KEYS' || STORED_PRAGMAS.includes(name)) return !value;
  return !isIgnored(name, value);
}

/** Returns whether a value turns a pragma on. SQLite takes a number beyond 32 bits for zero.
 *  @param {string} value */
export function isOn(value) {
  const number = Number(value.match(/^(0X[\dA-F]+|\d+)/)?.[0]);
  return ['ON', 'YES', 'TRUE'].includes(value) || (number > 0 && number < 2 ** 31);
}

/** Returns whether a pragma only tunes or maintains the file, or sets a value that is always in effect.
 *  @type {(name: string, value: string) => boolean} */
function isIgnored(name, value) {
  if (TUNING_PRAGMAS.includes(name)) return value !== '';
  if (ALWAYS_OFF_PRAGMAS.includes(name)) return ['0', 'OFF', 'NO', 'FALSE'].includes(value);
  if (name === 'ENCODING') return value === 'UTF-8' || value === 'UTF8';
  return MAINTENANCE_PRAGMAS.includes(name);
}
