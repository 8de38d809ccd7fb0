import { h, input, show } from './dom.js';
import { parse } from './json.js';
import { t } from './i18n.js';

/** @typedef {[field: string, operator: string, value: string]} Condition */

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
export function operand(operator, text) {
  if (operator === '$text') return text;
  if (operator === '$exists') return text !== 'false';
  try {
    return parse(text);
  } catch {
    return operator === '$in' ? text.split(',').map(part => operand('$eq', part.trim())) : text;
  }
}

/**
 * Returns what a field must be. In a field of arrays, a value is compared with the elements.
 * @type {(operator: string, value: any, holdsArrays: boolean) => any}
 */
function requirement(operator, value, holdsArrays) {
  const scalar = Object(value) !== value;
  if (operator === '$eq' && scalar) return holdsArrays ? { $contains: value } : value;
  if (operator === '$ne' && scalar && holdsArrays) return { $not: { $contains: value } };
  if (operator === '$in' && holdsArrays) return { $elemMatch: { $in: value } };
  return { [operator]: value };
}

/**
 * Returns the API filter for a conjunction of conditions.
 * @param {Condition[]} conditions
 * @param {Set<string>} arrays the fields that hold arrays
 */
function toFilter(conditions, arrays) {
  const parts = conditions.filter(([field, operator]) => field || operator === '$text')
    .map(([field, operator, text]) => {
      const value = operand(operator, text);
      return field ? { [field]: requirement(operator, value, arrays.has(field)) } : { [operator]: value };
    });
  const fields = parts.flatMap(Object.keys);
  return new Set(fields).size === fields.length ? Object.assign({}, ...parts) : { $and: parts };
}

/**
 * Creates a filter builder. It also shows the filter as editable JSON.
 * @param {any} filter the initial filter
 * @param {import('./sample.js').Sample} sample
 * @param {(filter: any) => void} changed
 */
export function filterForm(filter, sample, changed) {
  const rows = h('div', { class: 'conditions' });
  const json = h('input', { class: 'code', 'aria-label': t('Filter in JSON'), spellcheck: 'false', autocomplete: 'off',
    placeholder: '{"age":{"$gte":18}}', value: Object.keys(filter).length ? JSON.stringify(filter) : '',
    onchange: () => read() });
  const read = () => {
    try {
      changed(parse(json.value || '{}'));
      json.setCustomValidity('');
    } catch (/** @type {any} */ error) {
      json.setCustomValidity(error.message);
      json.reportValidity();
    }
  };
  const build = async () => {
    const arrays = await sample.arrays();
    const conditions = [...rows.children].map(row => (
      /** @type {Condition} */ ([...row.querySelectorAll('input, select')]
        .map((/** @type {any} */ field) => field.value))
    ));
    json.value = conditions.length ? JSON.stringify(toFilter(conditions, arrays)) : '';
    read();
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
  return form;
}
