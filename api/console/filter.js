import { allOf, anyOf, comparison, containing, fits, parseFilter } from './conditions.js';
import { h, input, show } from './dom.js';
import { parse } from './json.js';
import { t } from './i18n.js';

/** The API's operators and their labels.
 *  @type {[string, string][]} */
const OPERATORS = [['$eq', '='], ['$ne', '≠'], ['$gt', '>'], ['$gte', '≥'], ['$lt', '<'], ['$lte', '≤'],
  ['$in', t('one of')], ['$contains', t('contains')], ['$exists', t('exists')], ['$text', t('has the words')]];

/** Parses a value as JSON, or else as a string, so that quotes are optional.
 *  @type {(text: string) => any} */
function operand(text) {
  try {
    return parse(text);
  } catch {
    return text;
  }
}

/** Returns the values that a text can mean. Without quotes, 7 is both a number and a string, unless `narrow` is set.
 *  @type {(text: string, narrow: boolean) => any[]} */
function readings(text, narrow) {
  const value = operand(text);
  return narrow || typeof value === 'string' ? [value] : [value, text];
}

/** Returns the values of a JSON array, or the readings of the items between commas.
 *  @type {(text: string, narrow: boolean) => any[]} */
function alternatives(text, narrow) {
  const value = operand(text);
  if (Array.isArray(value)) return value;
  return value === text ? text.split(',').flatMap(item => readings(item.trim(), narrow)) : readings(text, narrow);
}

/** @type {(field: string, operator: string, text: string, narrow: boolean) => import('./conditions.js').Filter} */
function condition(field, operator, text, narrow) {
  const possible = (/** @type {any[]} */ values) =>
    values.filter(value => field !== '$id' || typeof value === 'string');
  const values = possible(readings(text, narrow));
  switch (operator) {
    case '$eq': return anyOf(values.map(value => comparison(field, operator, value)));
    case '$ne': return { $not: condition(field, '$eq', text, narrow) };
    case '$in': return comparison(field, operator, possible(alternatives(text, narrow)));
    case '$contains': return narrow ? comparison(field, operator, values[0]) : containing(field, values);
    case '$exists': return comparison(field, operator, text ? operand(text) : true);
    case '$text': return comparison(field, operator, text);
    default: return comparison(field, operator, values[0]);
  }
}

/**
 * Returns the filter for a row of the form, or undefined if the row is blank.
 * @param {Element} row
 * @param {boolean} narrow whether each value has only one reading, which makes the filter smaller
 */
function rowFilter(row, narrow) {
  const [field, operator, text] = [...row.querySelectorAll('input, select')]
    .map((/** @type {any} */ control) => control.value);
  if (field) return condition(field, operator, text, narrow && field !== '$id');
  if (!text) return undefined;
  if (operator !== '$text') throw new Error(t('A condition has no field.'));
  return { $text: text };
}

/**
 * Creates a filter builder, which also shows the filter as editable JSON. The builder's conditions are added to the
 * JSON that the user has written, and editing the JSON replaces these conditions. In the result, `current` returns the
 * filter, and throws if it is malformed.
 * @param {string} written the initial JSON
 * @param {(json: string) => void} changed
 */
export function filterForm(written, changed) {
  const rows = h('div', { class: 'conditions' });
  const json = h('input', { class: 'code', 'aria-label': t('Filter in JSON'), spellcheck: 'false', autocomplete: 'off',
    placeholder: '{"age":{"$gte":18}}', value: written, onchange: () => {
      written = json.value;
      show(rows);
      changed(written);
    } });
  const narrowed = h('p', { class: 'news', role: 'status', hidden: true },
    t('This filter is large, so numbers match only numbers, and “contains” looks only in arrays.'));
  const combine = (/** @type {boolean} */ narrow) =>
    allOf([parseFilter(written), ...[...rows.children].map(row => rowFilter(row, narrow))]);
  const current = () => {
    const narrow = !fits(combine(false)) && fits(combine(true));
    narrowed.hidden = !narrow;
    return combine(narrow);
  };
  const build = () => {
    try {
      json.value = JSON.stringify(current()) ?? '';
    } catch { // The table shows the error when it calls `current`.
    }
    changed(json.value);
  };
  const add = () => {
    const row = h('div', {},
      input(t('Field'), { onchange: build }),
      h('select', { 'aria-label': t('Comparison'), onchange: build },
        ...OPERATORS.map(([value, text]) => h('option', { value }, text))),
      input(t('Value'), { onchange: build }),
      h('button', { type: 'button', class: 'plain', 'aria-label': t('Remove the condition'), onclick: () => {
        row.remove();
        build();
      } }, '×'));
    rows.append(row);
    row.querySelector('input')?.focus();
  };
  const form = h('form', { class: 'filter', onsubmit: (/** @type {Event} */ event) => event.preventDefault() });
  show(form, rows, h('button', { type: 'button', onclick: add }, t('Add a condition')), json, narrowed);
  return { form, current };
}
