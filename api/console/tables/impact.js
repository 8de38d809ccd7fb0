// Tells the user which other rows an update or a deletion changes, and holds the write to these numbers.

import { shortList } from '../dialog.js';
import { h } from '../dom.js';
import { statements } from '../script.js';
import { session } from '../session.js';
import { number, t } from '../i18n.js';
import { DELETES, countReached, readCascade } from './cascade.js';
import { hasKey, keyOf } from './row.js';
import { fold } from './schema.js';
import { bind, identifier, isLong, resultColumns } from './value.js';

/** @typedef {import('../../client.js').KissVDB} KissVDB */
/** @typedef {import('../dom.js').Child} Child */
/** @typedef {import('./cascade.js').Step} Step */
/** @typedef {import('./row.js').Key} Key */
/** @typedef {import('./schema.js').Schema} Schema */
/** @typedef {import('./value.js').Values} Values */
/** @typedef {Step & {count?: number}} Effect a step with the number of its rows, unless counting has failed */

/**
 * @typedef {object} Impact
 * @property {Step} cause the write itself
 * @property {Effect[]} effects
 * @property {import('./row.js').Guard} guard holds while the effects have the same counts
 * @property {string} [counts] a text that changes whenever a count changes
 * @property {string} [problem] why the rows could not be counted
 */

const TRIGGERS = "SELECT name, tbl_name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name";

/** Returns the edited columns that change for a foreign key, which compares with affinity and collation. A long
 *  value is taken to change, which saves sending it twice.
 *  @type {(db: KissVDB, schema: Schema, key: Key, edits: Values) => Promise<string[]>} */
async function changedColumns(db, schema, key, edits) {
  /** @type {any[]} */ const params = [];
  const list = resultColumns([...edits].map(([name, value]) =>
    (isLong(value) ? '0' : `${identifier(name)} IS ${bind(value, params)}`)));
  const sql = `SELECT ${list} FROM ${identifier(schema.name)} WHERE ${hasKey(schema, key, params)}`;
  const [equal] = await db.query(sql, params);
  return [...edits.keys()].filter((_, i) => !equal?.[i]);
}

/**
 * Counts the rows that foreign keys change if `edits` are saved, or if the row is deleted when there are no `edits`.
 * @param {Schema} schema
 * @param {Values} row
 * @param {Values} [edits]
 * @param {string} [problem] why the write cannot count the rows; if it is given, only the tables are listed
 * @returns {Promise<Impact>}
 */
export async function readImpact(schema, row, edits, problem) {
  const db = session.background.with({ consistency: 'linearizable' });
  const key = /** @type {Key} */ (keyOf(schema, row));
  const cascade = await readCascade(db, schema, edits && await changedColumns(db, schema, key, edits));
  const [cause, ...steps] = cascade.steps;
  /** @type {Impact} */ const uncounted = { cause, effects: steps, guard: () => '1' };
  if (!steps.length) return uncounted;
  if (problem) return { ...uncounted, problem };
  try {
    /** @type {any[]} */ const params = [];
    const [{ counts }] = await db.query(`SELECT ${countReached(cascade, key, params)} AS counts`, params);
    /** @type {[step: number, count: number][]} */ const reached = JSON.parse(counts);
    return {
      cause, counts,
      effects: reached.map(([step, count]) => ({ ...cascade.steps[step], count })),
      guard: params => `${countReached(cascade, key, params)} = ${bind({ kind: 'text', text: counts }, params)}`,
    };
  } catch (/** @type {any} */ error) { // The query can exceed a limit that the write does not exceed.
    if (error.code !== 'sqlite_error') throw error;
    return { ...uncounted, problem: error.message };
  }
}

/** Returns the names of the triggers that steps may run.
 *  @type {(steps: Step[]) => Promise<string[]>} */
async function readTriggers(steps) {
  const triggers = await session.background.query(TRIGGERS);
  return triggers.filter(({ tbl_name, sql }) => {
    const [{ tokens }] = statements(sql);
    const event = tokens.find(token => /^(insert|update|delete)$/.test(token));
    return steps.some(({ schema, columns }) =>
      fold(schema.name) === fold(tbl_name) && event === (columns ? 'update' : 'delete'));
  }).map(({ name }) => name);
}

/** @param {Effect} effect */
function effectItem({ schema, action, columns, uncertain, count }) {
  const rows = count === undefined ? '?' : `${uncertain ? '≤ ' : ''}${number(count)}`;
  const target = columns ? `${schema.name}.${columns.join(', ')}` : schema.name;
  return h('li', {}, h('span', {}, h('bdi', {}, target), ' ', h('small', {}, `(${action})`)), ' ',
    h('strong', {}, t(action === DELETES ? 'Rows to delete: {rows}' : 'Rows to change: {rows}', { rows })));
}

/** Returns the body of the dialog that confirms a write.
 *  @type {(impact: Impact) => Promise<Child[]>} */
export async function describeImpact({ cause, effects, problem }) {
  const triggers = await readTriggers([cause, ...effects]);
  /** @type {Child[]} */ const body = [];
  if (effects.length) {
    body.push(h('p', {}, t('Through foreign keys, this also affects:')));
    body.push(h('ul', { class: 'effects' }, ...effects.map(effectItem)));
  }
  if (problem) body.push(h('p', { class: 'error' }, t('The rows could not be counted: {problem}', { problem })));
  if (triggers.length) body.push(h('p', {}, t('These triggers may change further rows:')), ...shortList(triggers));
  return body;
}
