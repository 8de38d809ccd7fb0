// Builds the filters of the API from what the user types and clicks.

import { isObject, parse } from './json.js';
import { t } from './i18n.js';

/** @typedef {Record<string, any>} Filter */

/** The maximum number of segments in a path. Each segment doubles the number of conditions, and a filter may have at
 *  most 1,024. */
const MAX_NAMES = 9;
/** The API's limits on the conditions of a filter, and on the different words of a text. */
const MAX_CONDITIONS = 1024;
const MAX_WORDS = 64;
const WORD = /[\p{L}\p{M}\p{N}]+\*?/gu;

/**
 * Parses the text of a filter. It returns undefined if the text has no condition, and throws if it is not an object.
 * @param {string} text
 * @returns {Filter | undefined}
 */
export function parseFilter(text) {
  let filter;
  try {
    filter = parse(text.trim() || '{}');
  } catch (/** @type {any} */ error) {
    throw new Error(t('The filter is not valid JSON: {reason}', { reason: error.message }));
  }
  if (!isObject(filter)) throw new Error(t('The filter must be a JSON object.'));
  return Object.keys(filter).length ? filter : undefined;
}

/**
 * Returns the conjunction of the filters that are defined, or undefined if there are none.
 * @param {(Filter | undefined)[]} filters
 */
export function allOf(filters) {
  const parts = filters.filter(Boolean);
  return parts.length > 1 ? { $and: parts } : parts[0];
}

/**
 * Returns a filter for the documents that the facet at `path` counts under `value`. A facet value is an array only if
 * it is nested in another array, so such a value needs `$contains`.
 * @type {(path: string, value: any) => Filter}
 */
export const facetFilter = (path, value) => comparison(path, Array.isArray(value) ? '$contains' : '$eq', value);

/**
 * Returns a filter that compares the values at `path` with `value`. As in a facet, the path descends into arrays. One
 * matching value is enough, but a negation must hold for all values.
 * @type {(path: string, operator: string, value: any) => Filter}
 */
export function comparison(path, operator, value) {
  const condition = { [operator]: value };
  if (path.startsWith('$')) return { [path]: condition };
  if (operator === '$exists' && value === false) return { $not: comparison(path, operator, true) };
  if (['$contains', '$exists', '$text'].includes(operator)) return throughArrays(split(path), condition);
  const inElements = operator === '$eq' ? { $contains: value } : { $elemMatch: condition };
  return throughArrays(split(path), { $or: [condition, inElements] });
}

/**
 * Returns a filter for arrays that have one of `values` as an element, and for strings that have the words of the last
 * value, which is a string. The last word may be incomplete.
 * @type {(path: string, values: any[]) => Filter}
 */
export function containing(path, values) {
  const text = values.at(-1);
  const inArray = values.map(value => ({ $contains: value }));
  const isString = { $gte: '' };
  const inString = /[\p{L}\p{N}]/u.test(text)
    ? { ...isString, $text: text.replace(/[\p{L}\p{N}]$/u, '$&*') }
    : { $eq: text };
  return throughArrays(split(path), { $or: [...inArray, inString] });
}

/** @type {(filters: Filter[]) => Filter} */
export const anyOf = filters => (filters.length > 1 ? { $or: filters } : filters[0]);

/** Returns whether a filter is within the limits of the API.
 *  @type {(filter: Filter | undefined) => boolean} */
export const fits = filter => size(filter) <= MAX_CONDITIONS;

/** Counts the conditions of a filter as the API does. A text with too many words counts as infinitely many.
 *  @type {(filter: any) => number} */
function size(filter) {
  if (!isObject(filter) && !Array.isArray(filter)) return 1;
  return Object.entries(filter).reduce((sum, [name, operand]) => sum + memberSize(name, operand), 0);
}

/** @type {(name: string, operand: any) => number} */
function memberSize(name, operand) {
  switch (name) {
    case '$eq': case '$contains': return 1;
    case '$in': case '$nin': return 1 + [operand].flat().length;
    case '$elemMatch': return 1 + size(operand);
    case '$text': return new Set(`${operand}`.toLowerCase().match(WORD)).size > MAX_WORDS ? Infinity : 1;
    default: return size(operand);
  }
}

/** @param {string} path */
function split(path) {
  const names = path.split('.');
  if (names.length > MAX_NAMES) {
    throw new Error(t('{path} has more than {count} levels. Write its filter in JSON.', { path, count: MAX_NAMES }));
  }
  return names;
}

/**
 * Applies a condition to a path. The paths of the API's filters stop at an array, and each document may have its arrays
 * at other levels, so the filter has an alternative for each level.
 * @type {(names: string[], condition: Filter) => Filter}
 */
function throughArrays(names, condition) {
  const alternatives = [{ [names.join('.')]: condition }];
  for (let i = 1; i < names.length; i++) {
    if (names[i].startsWith('$')) continue; // The API would take this name for an operator.
    alternatives.push({ [names.slice(0, i).join('.')]: { $elemMatch: throughArrays(names.slice(i), condition) } });
  }
  return anyOf(alternatives);
}
