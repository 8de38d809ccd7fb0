// Reads one row, and builds the statements that write it.

import { keyColumns } from './schema.js';
import {
  NULL, bind, bindBytes, bytesOf, decode, encoded, identifier, isLong, resultColumns, same, storageClass,
} from './value.js';

/** @typedef {import('./schema.js').Schema} Schema */
/** @typedef {import('./value.js').Statement} Statement */
/** @typedef {import('./value.js').Values} Values */
/** @typedef {[column: string, value: import('./value.js').Value][]} Key identifies one row */
/** @typedef {(params: any[]) => string} Guard returns a further condition of a write, and appends its parameters */

/** The number of bytes of long values, old and new, that a write carries. In base64, they fit MAX_BODY_BYTES. */
const MAX_CARRIED = 11 << 20;

/** @type {(row: Values, columns: string[]) => Key} */
const pick = (row, columns) => columns.map(name => [name, row.get(name) ?? NULL]);

/** @type {(columns: string[]) => string} */
export const selectList = columns => resultColumns(columns.map(name => encoded(name)));

/** Decodes a result row of `selectList`.
 *  @type {(columns: string[], result: Record<number, any>) => Values} */
export const decodeRow = (columns, result) => new Map(columns.map((name, i) => [name, decode(result[i])]));

/** Returns the columns of a table, and its rowid.
 *  @type {(schema: Schema) => string[]} */
export const allColumns = schema => [...new Set([...schema.columns.map(({ name }) => name), ...keyColumns(schema)])];

/** Returns whether a row has a primary key without NULL. Several rows may share a key that contains NULL.
 *  @type {(schema: Schema, row: Values) => boolean} */
const hasPrimaryKey = ({ primaryKey }, row) =>
  primaryKey.length > 0 && primaryKey.every(({ name }) => row.get(name)?.kind !== 'null');

/** Returns the primary key of a row, or else its rowid, or else undefined.
 *  @type {(schema: Schema, row: Values) => Key | undefined} */
export function keyOf(schema, row) {
  if (hasPrimaryKey(schema, row)) return pick(row, schema.primaryKey.map(({ name }) => name));
  return schema.rowid === undefined ? undefined : pick(row, [schema.rowid]);
}

/** @type {(schema: Schema) => string[]} */
export const storedColumns = ({ columns }) => columns.filter(column => !column.generated).map(({ name }) => name);

/** @type {(schema: Schema, a: Values, b: Values) => boolean} */
export const sameRow = (schema, a, b) => storedColumns(schema).every(name => same(a.get(name), b.get(name)));

/** Returns the condition that finds a row. A key is unique in the collation of its index, not of its columns.
 *  @type {(schema: Schema, key: Key, params: any[]) => string} */
export function hasKey({ primaryKey }, key, params) {
  return key.map(([name, value]) => {
    const collation = primaryKey.find(term => term.name === name)?.coll ?? 'BINARY';
    return `${identifier(name)} = ${bind(value, params)} COLLATE ${identifier(collation)}`;
  }).join(' AND ');
}

/** @type {(values: import('./value.js').Value[]) => number} */
const longBytes = values => values.filter(isLong).reduce((sum, value) => sum + bytesOf(value).length, 0);

/** Returns whether an update has room for all old values beside the new ones, and so compares every byte.
 *  @type {(base: Values, edits: Values) => boolean} */
export const comparesAll = (base, edits) => longBytes([...base.values(), ...edits.values()]) <= MAX_CARRIED;

/**
 * Returns the condition that finds a row only if all columns have the same bytes and storage classes as in `base`. The
 * key alone does not identify a row, because a new row can get the key of a deleted row. Of the long values, it compares
 * the sizes and the first `room` bytes.
 * @type {(schema: Schema, base: Values, room: number, params: any[]) => string}
 */
function isUnchanged(schema, base, room, params) {
  const found = hasKey(schema, /** @type {Key} */ (keyOf(schema, base)), params);
  const equal = pick(base, storedColumns(schema)).map(([name, value]) => {
    const c = identifier(name);
    const sameClass = `typeof(${c}) = '${storageClass(value)}'`;
    if (!isLong(value)) return `+${c} IS ${bind(value, params)} COLLATE BINARY AND ${sameClass}`;
    const bytes = bytesOf(value);
    const start = bytes.subarray(0, Math.max(room, 0));
    room -= start.length;
    return `${sameClass} AND octet_length(${c}) IS ${bytes.length} AND ` +
      `substr(CAST(${c} AS BLOB), 1, ${start.length}) IS ${bindBytes(start, params)}`;
  });
  // A chain of ANDs would exceed SQLite's limit on the depth of expressions in a very wide table.
  return `${found} AND 0 NOT IN (${equal.join(', ')})`;
}

/** Returns the first row of a query. It is read as NDJSON, whose size has no limit.
 *  @type {(db: import('../../client.js').KissVDB, query: Statement) => Promise<Record<number, any> | undefined>} */
export async function readFirst(db, { sql, params }) {
  const results = [];
  for await (const result of db.rows(sql, params)) results.push(result);
  return results[0];
}

/** @type {(db: import('../../client.js').KissVDB, schema: Schema, key: Key) => Promise<Values | undefined>} */
export async function readRow(db, schema, key) {
  /** @type {any[]} */ const params = [];
  const columns = allColumns(schema);
  const sql = `SELECT ${selectList(columns)} FROM ${identifier(schema.name)} WHERE ${hasKey(schema, key, params)}`;
  const result = await readFirst(db, { sql: `${sql} LIMIT 1`, params });
  return result && decodeRow(columns, result);
}

/** Keeps ON CONFLICT REPLACE from deleting another row. The clause is left out where possible, because it also
 *  overrides OR IGNORE and OR REPLACE in triggers.
 *  @type {(schema: Schema) => string} */
const orAbort = schema => (schema.resolvesConflicts ? ' OR ABORT' : '');

/** @type {(schema: Schema) => string} */
const returningKey = schema => `RETURNING ${selectList(keyColumns(schema))}`;

/** Returns the key in the result of an insert or update.
 *  @type {(schema: Schema, result: import('../../client.js').Result) => Key | undefined} */
export const returnedKey = (schema, { rows = [] }) => keyOf(schema, decodeRow(keyColumns(schema), rows[0]));

/** @type {(schema: Schema, values: Values) => Statement} */
export function insertStatement(schema, values) {
  /** @type {any[]} */ const params = [];
  const names = [...values.keys()].map(identifier).join(', ');
  const expressions = [...values.values()].map(value => bind(value, params)).join(', ');
  const row = values.size ? `(${names}) VALUES (${expressions})` : 'DEFAULT VALUES';
  return { sql: `INSERT${orAbort(schema)} INTO ${identifier(schema.name)} ${row} ${returningKey(schema)}`, params };
}

/** @type {(schema: Schema, base: Values, edits: Values, guard: Guard) => Statement} */
export function updateStatement(schema, base, edits, guard) {
  /** @type {any[]} */ const params = [];
  const set = [...edits].map(([name, value]) => `${identifier(name)} = ${bind(value, params)}`).join(', ');
  const room = MAX_CARRIED - longBytes([...edits.values()]);
  const where = `${isUnchanged(schema, base, room, params)} AND ${guard(params)}`;
  const sql = `UPDATE${orAbort(schema)} ${identifier(schema.name)} SET ${set} WHERE ${where} ${returningKey(schema)}`;
  return { sql, params };
}

/** @type {(schema: Schema, base: Values, guard: Guard) => Statement} */
export function deleteStatement(schema, base, guard) {
  /** @type {any[]} */ const params = [];
  const where = `${isUnchanged(schema, base, MAX_CARRIED, params)} AND ${guard(params)}`;
  return { sql: `DELETE FROM ${identifier(schema.name)} WHERE ${where}`, params };
}
