// Reads the definitions of tables and views.

import { statements } from '../script.js';
import { session } from '../session.js';
import { t } from '../i18n.js';

/** @typedef {{name: string, type: 'table' | 'view' | 'virtual' | 'shadow', wr: number}} Listed `wr` is WITHOUT ROWID */

/**
 * @typedef {object} Column
 * @property {string} name
 * @property {string} type the declared type
 * @property {number} notnull
 * @property {string | null} fallback the expression after DEFAULT
 * @property {number} pk the position in the primary key from 1, or 0
 * @property {number} generated
 */

/** @typedef {{name: string, desc?: number, coll?: string}} Term a column of an index, with its order and collation */
/** @typedef {{name: string, origin: string, sql: string | null, terms: Term[]}} Index */

/**
 * @typedef {object} ForeignKey
 * @property {string} table the referenced table
 * @property {[from: string, to: string, type: string][]} columns `type` is the declared type of the column `to`
 * @property {string} on_delete
 * @property {string} on_update
 */

/**
 * @typedef {object} Schema
 * @property {string} name
 * @property {Listed['type']} type
 * @property {string} sql the CREATE statement
 * @property {Column[]} columns
 * @property {Index[]} indexes
 * @property {ForeignKey[]} foreignKeys
 * @property {Term[]} primaryKey
 * @property {string} [rowid] a name for the rowid: the INTEGER PRIMARY KEY, or an alias that no column shadows
 * @property {boolean} resolvesConflicts whether a constraint has an ON CONFLICT clause
 */

const TABLES = `SELECT name, type, wr FROM pragma_table_list
  WHERE schema = 'main' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND name != '_kissvdb'
  ORDER BY type = 'shadow', name COLLATE NOCASE`;

export const DEFINITION = "SELECT sql FROM sqlite_schema WHERE name = ? AND type IN ('table', 'view')";

const COLUMNS = `SELECT name, type, "notnull", dflt_value AS fallback, pk, hidden > 1 AS generated
  FROM pragma_table_xinfo(?) WHERE hidden != 1 ORDER BY cid`;

const INDEXES = `SELECT i.name, i.origin,
    (SELECT sql FROM sqlite_schema WHERE type = 'index' AND name = i.name) AS sql,
    json_group_array(json_object('name', c.name, 'desc', c."desc", 'coll', c.coll) ORDER BY c.seqno) AS terms
  FROM pragma_index_list(?) i JOIN pragma_index_xinfo(i.name) c WHERE c.key GROUP BY i.name`;

/** A foreign key that names no columns references the primary key. */
const FOREIGN_KEYS = `SELECT f."table", f.on_delete, f.on_update,
    json_group_array(json_array(f."from", c.name, c.type) ORDER BY f.seq) AS columns
  FROM pragma_foreign_key_list(?) f JOIN pragma_table_xinfo(f."table") c
  WHERE ifnull(c.name = f."to" COLLATE NOCASE, c.pk = f.seq + 1) GROUP BY f.id`;

/** @type {(sql: string, ...params: string[]) => Promise<any[]>} */
const query = (sql, ...params) => session.background.query(sql, params);

/** SQLite ignores the case of ASCII letters in names.
 *  @type {(name: string) => string} */
export const fold = name => name.replace(/[A-Z]/g, letter => letter.toLowerCase());

/** Lists the tables and views, including views that cannot be compiled.
 *  @type {() => Promise<Listed[]>} */
export const listTables = () => query(TABLES);

/** @type {(table: string) => Promise<Column[]>} */
export const readColumns = table => query(COLUMNS, table);

/** @type {(tables: Listed[], name: string) => Listed | undefined} */
export const findTable = (tables, name) => tables.find(table => fold(table.name) === fold(name));

/** @type {(table: Listed) => Promise<Schema>} */
export async function readSchema({ name, type, wr }) {
  // The definition is read first, so that comparing it later reveals a change during the other queries.
  const [definition] = await query(DEFINITION, name);
  if (!definition) throw new Error(t('There is no table {name}', { name }));
  const [columns, indexRows, keyRows] =
    await Promise.all([readColumns(name), query(INDEXES, name), query(FOREIGN_KEYS, name)]);
  /** @type {Index[]} */ const indexes = indexRows.map(row => ({ ...row, terms: JSON.parse(row.terms) }));
  const foreignKeys = keyRows.map(row => ({ ...row, columns: JSON.parse(row.columns) }));
  const keyIndex = indexes.find(index => index.origin === 'pk');
  const integerKey = keyIndex ? undefined : columns.find(column => column.pk);
  const alias = ['rowid', '_rowid_', 'oid'].find(alias => !columns.some(column => fold(column.name) === alias));
  const [{ tokens }] = statements(definition.sql);
  return {
    name, type, columns, indexes, foreignKeys,
    sql: definition.sql,
    primaryKey: keyIndex?.terms ?? (integerKey ? [{ name: integerKey.name }] : []),
    rowid: type === 'view' || wr ? undefined : integerKey?.name ?? alias,
    resolvesConflicts: tokens.some((token, i) => token === 'on' && tokens[i + 1] === 'conflict'),
  };
}

/** Returns whether the user may change the rows of a table.
 *  @type {(schema: Schema) => boolean} */
export const isWritable = schema =>
  schema.type === 'table' && keyColumns(schema).length > 0 && session.grants.may('write', 'sql');

/** Returns the columns that can identify a row: the primary key and the rowid.
 *  @type {(schema: Schema) => string[]} */
export const keyColumns = ({ primaryKey, rowid }) =>
  [...new Set([...primaryKey.map(term => term.name), ...rowid === undefined ? [] : [rowid]])];

/** Returns whether SQLite converts numbers to text for a column.
 *  @type {(column: {type: string}) => boolean} */
export const hasTextAffinity = ({ type }) => /CHAR|CLOB|TEXT/i.test(type) && !/INT/i.test(type);

/** Returns the declared type of a column, or else the type of a column that it references, if either has a type.
 *  @type {(schema: Schema, column: Column) => string | undefined} */
export function expectedType({ foreignKeys }, column) {
  const references = foreignKeys.flatMap(key => key.columns).filter(([from]) => from === column.name);
  return [column.type, ...references.map(([, , type]) => type)].find(type => type && fold(type) !== 'any');
}

/** Returns the label of everything but an ordinary table.
 *  @type {(table: {type: Listed['type']}) => string} */
export const typeLabel = ({ type }) =>
  ({ table: '', view: t('view'), virtual: t('virtual'), shadow: t('internal') })[type];
