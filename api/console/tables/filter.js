// Filters the rows of a table, and links to the rows that foreign keys reference.

import { h, icon, iconButton, input } from '../dom.js';
import { t } from '../i18n.js';
import { hasTextAffinity } from './schema.js';
import { compareTimes, isImpossibleTime, readTime } from './time.js';
import { NULL, bind, display, identifier, isNumber, storageClass } from './value.js';

/** @typedef {import('./schema.js').Schema} Schema */
/** @typedef {import('./value.js').Value} Value */
/**
 * @typedef {[column: string, operator: string, operand: string | Value]} Condition the operand is a text that the user
 *   has typed, or the exact value of a foreign key
 */

/** @typedef {import('./schema.js').Column} Column */

/**
 * @typedef {object} Operand the right side of a condition
 * @property {Column} column the column with which the operand is compared
 * @property {Value[]} values what the operand can mean, the most specific value last
 * @property {import('./time.js').Time} [time] the time that the operand means, if the column holds times
 * @property {any[]} params the parameters of the statement
 */

/** @typedef {(quotedColumn: string, operand: Operand) => string} Comparison */

/** @type {Comparison} */
const equals = (c, { values, time, params }) => {
  const listed = `${c} IN (${values.map(value => bind(value, params)).join(', ')})`;
  return time ? `(${listed} OR ${compareTimes(c, '=', time, params)})` : listed;
};

/** @type {Comparison} */
const contains = (c, { values, params }) => `instr(lower(${c}), lower(${bind(values[0], params)}))`;

/**
 * Returns a comparison that matches only values of the operand's kind, whereas SQLite takes every text to be greater
 * than every number. A number is also compared with texts that begin with a digit, because it may be a year.
 * @type {(symbol: string) => Comparison}
 */
const ordered = symbol => (c, { column, values, time, params }) => {
  if (time) return compareTimes(c, symbol, time, params);
  const value = values[values.length - 1];
  const compared = `${c} ${symbol} ${bind(value, params)}`;
  if (value.kind !== 'number') return `${compared} AND typeof(${c}) = '${storageClass(value)}'`;
  const numbers = `${compared} AND typeof(${c}) IN ('integer', 'real')`;
  // An OR would keep SQLite from reading a range of an integer key in order.
  if (column.pk && /INT/i.test(column.type)) return numbers;
  const text = bind({ ...value, kind: 'text' }, params);
  // The range lets an index skip the numbers. The plus keeps the column's affinity from converting the text.
  const texts = `${c} > '' AND ${c} < ':' AND +${c} >= '0' AND +${c} ${symbol} ${text}`;
  return `(${numbers} OR ${texts})`;
};

/** @type {Map<string, {label: string, unary?: boolean, sql: Comparison}>} */
const OPERATORS = new Map([
  ['=', { label: '=', sql: (c, operand) => equals(c, operand) }],
  ['!=', { label: '≠', sql: (c, operand) => `(${c} IS NULL OR NOT ${equals(c, operand)})` }],
  ['>', { label: '>', sql: ordered('>') }],
  ['>=', { label: '≥', sql: ordered('>=') }],
  ['<', { label: '<', sql: ordered('<') }],
  ['<=', { label: '≤', sql: ordered('<=') }],
  ['contains', { label: t('contains'), sql: contains }],
  ['empty', { label: t('is empty'), unary: true, sql: c => `octet_length(${c}) = 0` }],
  ['null', { label: t('is NULL'), unary: true, sql: c => `${c} IS NULL` }],
  ['not null', { label: t('is not NULL'), unary: true, sql: c => `${c} IS NOT NULL` }],
]);

/** Returns the number that a text means in SQL, if any. An integer beyond 64 bits is a real.
 *  @type {(text: string) => string | undefined} */
function numberOf(text) {
  if (/^true$/i.test(text)) return '1';
  if (/^false$/i.test(text)) return '0';
  return [text, `${text}e0`].find(isNumber);
}

/** Returns the values that a typed text can mean in a column, the text itself first.
 *  @type {(column: Column, text: string) => Value[]} */
function readings(column, text) {
  /** @type {Value[]} */ const values = [{ kind: 'text', text }];
  const number = numberOf(text.trim());
  if (number && !hasTextAffinity(column)) values.push({ kind: 'number', text: number });
  if (/^x'([\da-f]{2})*'$/i.test(text)) values.push({ kind: 'blob', text: text.slice(2, -1) });
  return values;
}

/** @type {(schema: Schema, conditions: Condition[], params: any[]) => string} */
export function whereClause({ columns }, conditions, params) {
  const terms = conditions.map(([name, symbol, operand]) => {
    const column = columns.find(column => column.name === name);
    const operator = OPERATORS.get(symbol);
    if (!column || !operator) throw new Error(t('The condition on {name} does not fit this table.', { name }));
    const values = typeof operand === 'string' ? readings(column, operand) : [operand];
    if (typeof operand === 'string' && /[<>]/.test(symbol) && isImpossibleTime(column, operand.trim())) {
      throw new Error(t('The calendar has no time {time}.', { time: operand }));
    }
    const time = typeof operand === 'string' ? readTime(column, operand.trim()) : undefined;
    return operator.sql(identifier(name), { column, values, time, params });
  });
  return terms.length ? `WHERE ${terms.join(' AND ')}` : '';
}

/**
 * Creates the form for the conditions. A condition takes effect once it has a value.
 * @param {Schema} schema
 * @param {Condition[]} initial
 * @param {(conditions: Condition[]) => void} changed
 */
export function conditionsForm({ columns }, initial, changed) {
  const rows = h('div', { class: 'conditions' });
  /** @type {Set<() => Condition[]>} */ const readers = new Set();
  const apply = () => changed([...readers].flatMap(read => read()));

  /** @param {Condition} condition */
  function add([name, symbol, operand]) {
    const names = new Set([...columns.map(column => column.name), name]);
    const column = h('select', { 'aria-label': t('Column') },
      ...[...names].map(value => h('option', { value, selected: value === name }, value)));
    const unary = () => !!OPERATORS.get(operator.value)?.unary;
    const operator = h('select', { 'aria-label': t('Comparison'), onchange: () => { text.disabled = unary(); } },
      ...[...OPERATORS].map(([value, { label }]) => h('option', { value, selected: value === symbol }, label)));
    const text = input(t('Value'), {
      value: typeof operand === 'string' ? operand : display(operand),
      disabled: unary(),
      oninput: () => { operand = text.value; },
    });
    /** @type {() => Condition[]} */
    const read = () => (operand || unary() ? [[column.value, operator.value, operand]] : []);
    const remove = iconButton('close', t('Remove the condition'), () => {
      readers.delete(read);
      remove.parentElement?.remove();
      apply();
    });
    readers.add(read);
    rows.append(h('div', { onchange: apply }, column, operator, text, remove));
    return column;
  }

  initial.forEach(add);
  return {
    form: h('div', { class: 'filter' }, rows),
    button: h('button', { onclick: () => add([columns[0].name, '=', '']).focus() }, t('Add a condition')),
  };
}

/** Returns the URL of a table's page.
 *  @type {(table: string, params?: Record<string, string>) => string} */
export const tableURL = (table, params) => `#/sql?${new URLSearchParams({ table, ...params })}`;

/** Returns links to the rows that a column of `row` references.
 *  @type {(schema: Schema, column: string, row: import('./value.js').Values) => HTMLElement[]} */
export function referenceLinks({ foreignKeys }, column, row) {
  const keys = foreignKeys.filter(({ columns }) => columns.some(([from]) => from === column));
  return keys.flatMap(({ table, columns }) => {
    const values = columns.map(([from]) => row.get(from) ?? NULL);
    if (values.some(value => value.kind === 'null' || value.shortened)) return [];
    const href = tableURL(table, { where: JSON.stringify(columns.map(([, to], i) => [to, '=', values[i]])) });
    const title = t('Open {name}', { name: table });
    return [h('a', { class: 'action reference', href, title, 'aria-label': title }, icon('follow'))];
  });
}
