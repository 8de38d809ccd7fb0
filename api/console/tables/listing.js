// Reads the rows of a table, one page at a time.

import { session } from '../session.js';
import { t } from '../i18n.js';
import { whereClause } from './filter.js';
import { allColumns, decodeRow, keyOf, readFirst, selectList } from './row.js';
import { DEFINITION, keyColumns } from './schema.js';
import { asCell, decodeCell, encoded, encodedCell, identifier, resultColumns, same } from './value.js';

/** @typedef {import('./schema.js').Schema} Schema */
/** @typedef {import('./schema.js').Term} Term */
/** @typedef {import('./row.js').Key | number} Locator the key of a row, or its position if it has no key */
/** @typedef {{locator: Locator, cells: import('./value.js').Values}} ListedRow the cells may be shortened */
/** @typedef {{rows: ListedRow[], more: boolean, altered: boolean}} Rows `altered` means that the schema is outdated */

/** With shortened cells, these limits keep a page within the 1 MiB of a live query. */
export const PAGE_SIZE = 50;
export const MAX_COLUMNS = 100;

/** @type {(a: import('./value.js').Value, b: import('./value.js').Value) => boolean} */
const sameCell = (a, b) => same(a, b) && a.size === b.size;

/** The page of a table that the parameters `where`, `sort` and `page` of a URL select. It never counts the rows. */
export class Listing {
  #schema;
  /** @type {import('./filter.js').Condition[]} */ conditions;
  /** @type {Term | undefined} */ sort;
  /** The number of the page, from 1. */
  page;

  /**
   * @param {Schema} schema
   * @param {URLSearchParams} params
   */
  constructor(schema, params) {
    const [, direction, name] = /^(asc|desc)\.([^]*)$/.exec(params.get('sort') ?? '') ?? [];
    this.#schema = schema;
    this.conditions = JSON.parse(params.get('where') ?? '[]');
    if (schema.columns.some(column => column.name === name)) this.sort = { name, desc: Number(direction === 'desc') };
    this.page = Math.max(1, parseInt(params.get('page') ?? '') || 1);
  }

  /** The position of the first row of the page, from 0. */
  get start() { return (this.page - 1) * PAGE_SIZE; }

  /** Whether the rows are unfiltered and in key order, so that reading them after each write is cheap. */
  get mayBeLive() {
    const { type, primaryKey } = this.#schema;
    const inKeyOrder = !this.sort || this.sort.name === primaryKey[0]?.name;
    return type !== 'view' && inKeyOrder && !this.conditions.length;
  }

  /** @returns {Promise<Rows>} */
  async read() {
    const { sql, params } = this.#statement();
    const definition = await session.db.query(DEFINITION, [this.#schema.name]);
    const results = [];
    if (!this.#isAltered(definition)) for await (const result of session.db.rows(sql, params)) results.push(result);
    return this.#decode(results, definition);
  }

  /** Yields the page now and after each change.
   *  @type {(signal: AbortSignal) => AsyncGenerator<Rows, void>} */
  async *follow(signal) {
    const db = session.background.with({ signal, retry_ms: 60_000 });
    for await (const { results } of db.liveAll([this.#statement(), { sql: DEFINITION, params: [this.#schema.name] }])) {
      yield this.#decode(results[0].rows, results[1].rows);
    }
  }

  /**
   * Returns the whole row at a position. It throws if another row has taken the place of the listed row.
   * @param {number} position
   * @param {ListedRow['cells']} [listed] the cells that the page shows at the position
   */
  async readAt(position, listed = new Map()) {
    const columns = allColumns(this.#schema);
    if (columns.every(name => listed.has(name) && !listed.get(name)?.shortened)) return listed;
    const result = await readFirst(session.db, this.#select(selectList(columns), position, 1));
    if (!result) return undefined;
    if (![...listed.values()].every((cell, i) => sameCell(cell, asCell(result[i])))) {
      throw new Error(t('The row has changed or moved. Refresh the rows, and open it again.'));
    }
    return decodeRow(columns, result);
  }

  get #shown() { return this.#schema.columns.slice(0, MAX_COLUMNS).map(({ name }) => name); }

  /** Selects whole keys and shortened cells. An extra row tells whether there is another page. */
  #statement() {
    const keys = keyColumns(this.#schema).map(name => encoded(name));
    const cells = this.#shown.map(name => encodedCell(name));
    return this.#select(resultColumns([...keys, ...cells]), this.start, PAGE_SIZE + 1);
  }

  /** @type {(results: Record<number, any>[], definition: Record<string, any>[]) => Rows} */
  #decode(results, definition) {
    const keys = keyColumns(this.#schema);
    const rows = results.slice(0, PAGE_SIZE).map((result, i) => ({
      locator: keyOf(this.#schema, decodeRow(keys, result)) ?? this.start + i,
      cells: new Map(this.#shown.map((name, j) => [name, decodeCell(result[keys.length + j])])),
    }));
    return { rows, more: results.length > PAGE_SIZE, altered: this.#isAltered(definition) };
  }

  /** @param {Record<string, any>[]} definition */
  #isAltered(definition) { return definition[0]?.sql !== this.#schema.sql; }

  /** @type {(list: string, offset: number, limit: number) => import('./value.js').Statement} */
  #select(list, offset, limit) {
    /** @type {any[]} */ const params = [];
    // The alias t keeps a column named "1" from being taken for a result column.
    const terms = this.#order().map(({ name, coll, desc }) =>
      `t.${identifier(name)}${coll ? ` COLLATE ${identifier(coll)}` : ''}${desc ? ' DESC' : ''}`);
    const clauses = [
      `SELECT ${list} FROM ${identifier(this.#schema.name)} t`,
      whereClause(this.#schema, this.conditions, params),
      terms.length > 0 && `ORDER BY ${terms.join(', ')}`,
      `LIMIT ${limit} OFFSET ${offset}`,
    ];
    return { sql: clauses.filter(Boolean).join(' '), params };
  }

  /** Returns the order of the rows. Ties are broken as in an index, so that SQLite can use one instead of sorting.
   *  @returns {Term[]} */
  #order() {
    const { sort } = this;
    const { type, primaryKey, rowid } = this.#schema;
    // A virtual table may have to read all of its rows to sort them by rowid.
    const byRowid = rowid === undefined || type === 'virtual' ? [] : [{ name: rowid }];
    if (!sort) return primaryKey.length ? primaryKey : byRowid;
    /** @type {(terms: Term[], reverse: any) => Term[]} */
    const directed = (terms, reverse) => terms.map(term => (reverse ? { ...term, desc: Number(!term.desc) } : term));
    if (sort.name === primaryKey[0]?.name) return directed(primaryKey, !sort.desc !== !primaryKey[0].desc);
    return [sort, ...directed(byRowid.length ? byRowid : primaryKey, sort.desc)];
  }
}
