import { allOf, comparison, parseFilter } from './conditions.js';
import { h, input, show } from './dom.js';
import { parse } from './json.js';
import { t } from './i18n.js';

/** The API's operators and their labels.
 *  @type {[string, string][]} */
const OPERATORS = [['$eq', '='], ['$ne', '≠'], ['$gt', '>'], ['$gte', '≥'], ['$lt', '<'], ['$lte', '≤'],
  ['$in', t('one of')], ['$contains', t('contains')], ['$exists', t('exists')], ['$text', t('has the words')]];

/**
 * Parses a value as JSON, or else as a string, so that quotes are optional.
 * @param {string} operator
 * @param {string} text
 * @returns {any}
 */
function operand(operator, text) {
  if (operator === '$text') return text;
  if (operator === '$exists' && !text) return true;
  try {
    const value = parse(text);
    return operator === '$in' ? [value].flat() : value;
  } catch {
    return operator === '$in' ? text.split(',').map(part => operand('$eq', part.trim())) : text;
  }
}

/**
 * Returns the filter for a row of the form, or undefined if the row is blank.
 * @param {Element} row
 */
function rowFilter(row) {
  const [field, operator, text] = [...row.querySelectorAll('input, select')]
    .map((/** @type {any} */ control) => control.value);
  if (field) return comparison(field, operator, operand(operator, text));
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
  const current = () => allOf([parseFilter(written), ...[...rows.children].map(rowFilter)]);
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
  show(form, rows, h('button', { type: 'button', onclick: add }, t('Add a condition')), json);
  return { form, current };
}
