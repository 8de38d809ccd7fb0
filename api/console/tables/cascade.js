// Follows the actions of foreign keys from one row, and builds the query that counts the rows that they reach.

import { hasKey } from './row.js';
import { fold, readSchema } from './schema.js';
import { identifier } from './value.js';

/** @typedef {import('./schema.js').ForeignKey} ForeignKey */
/** @typedef {import('./schema.js').Schema} Schema */

/**
 * @typedef {object} Step one way in which a write changes rows of a table
 * @property {Schema} schema
 * @property {string} action a clause such as ON DELETE CASCADE, or empty for the write itself
 * @property {string[]} [columns] the columns that change, or undefined if the rows are deleted
 * @property {boolean} [uncertain] whether the step happens only if a generated column changes
 */

/** @typedef {{parent: number, child: number, key: ForeignKey}} Link joins two steps, given by their positions */
/** @typedef {{steps: Step[], links: Link[]}} Cascade the first step is the write itself; links may form cycles */

export const DELETES = 'ON DELETE CASCADE';

/** Lists the tables that reference a table with an action. */
const CHILDREN = `SELECT DISTINCT t.name, t.type, t.wr FROM pragma_table_list t JOIN pragma_foreign_key_list(t.name) f
  WHERE t.schema = 'main' AND f."table" = ?1 COLLATE NOCASE
    AND iif(?2, f.on_update, f.on_delete) NOT IN ('NO ACTION', 'RESTRICT') ORDER BY 1`;

/** Returns the step that a foreign key of `schema` takes after `parent`, if any.
 *  @type {(parent: Step, schema: Schema, key: ForeignKey) => Step | undefined} */
function nextStep(parent, schema, key) {
  const rule = parent.columns ? key.on_update : key.on_delete;
  if (fold(key.table) !== fold(parent.schema.name) || rule === 'NO ACTION' || rule === 'RESTRICT') return undefined;
  const action = `ON ${parent.columns ? 'UPDATE' : 'DELETE'} ${rule}`;
  if (action === DELETES) return { schema, action };
  const written = (/** @type {string} */ name) => parent.columns?.includes(name) ?? true;
  const generated = (/** @type {string} */ name) => parent.schema.columns.some(c => c.name === name && c.generated);
  const changed = key.columns.filter(([, to]) => written(to) || generated(to));
  if (!changed.length) return undefined;
  const columns = (rule === 'CASCADE' ? changed : key.columns).map(([from]) => from);
  return { schema, action, columns, uncertain: !!parent.uncertain || !changed.every(([, to]) => written(to)) };
}

/** @type {(step: Step) => string} */
const stepName = ({ schema, ...step }) => JSON.stringify([schema.name, step]);

/** Finds the steps that follow a change of `columns` in a row, or the deletion of the row if there are no `columns`.
 *  @type {(db: import('../../client.js').KissVDB, schema: Schema, columns?: string[]) => Promise<Cascade>} */
export async function readCascade(db, schema, columns) {
  /** @type {Step[]} */ const steps = [{ schema, action: '', columns }];
  /** @type {Link[]} */ const links = [];
  const schemas = new Map([[schema.name, schema]]);
  for (const [parent, step] of steps.entries()) { // The loop also visits the steps that it appends.
    /** @type {any[]} */ const tables = await db.query(CHILDREN, [step.schema.name, Number(!!step.columns)]);
    for (const table of await Promise.all(tables.map(table => schemas.get(table.name) ?? readSchema(table)))) {
      schemas.set(table.name, table);
      for (const key of table.foreignKeys) {
        const next = nextStep(step, table, key);
        if (!next) continue;
        const known = steps.map(stepName).indexOf(stepName(next));
        links.push({ parent, child: known < 0 ? steps.length : known, key });
        if (known < 0) steps.push(next);
      }
    }
  }
  return { steps, links };
}

/** Returns the columns that tell the rows of a table apart.
 *  @type {(schema: Schema) => import('./schema.js').Term[]} */
function identity({ rowid, primaryKey, columns }) {
  if (rowid !== undefined) return [{ name: rowid }];
  return primaryKey.length ? primaryKey : columns;
}

/** Returns the clauses that join a reached row `r` to its table `p`, and to the rows `c` that reference it.
 *  @type {(steps: Step[], link: Link) => string} */
function joinChildren(steps, { parent, child, key }) {
  const { schema } = steps[parent];
  const found = identity(schema).map(({ name, coll = 'BINARY' }, i) =>
    `p.${identifier(name)} IS r.k${i} COLLATE ${identifier(coll)}`);
  // An action compares in the collation of the parent column, but without its affinity, unless it is the rowid.
  const references = key.columns.map(([from, to]) =>
    `${to === schema.rowid ? '' : '+'}p.${identifier(to)} = c.${identifier(from)}`);
  const tables = ['reached r', `main.${identifier(schema.name)} p`, `main.${identifier(steps[child].schema.name)} c`];
  return `FROM ${tables.join(' CROSS JOIN ')} WHERE r.step = ${parent} AND ${[...found, ...references].join(' AND ')}`;
}

/**
 * Returns an expression for a JSON array of `[step, count]`, which omits the steps that reach no row. A deleted row does
 * not also count as changed, and the written row does not count at all. This relies on their actions sorting first.
 * @type {(cascade: Cascade, key: import('./row.js').Key, params: any[]) => string}
 */
export function countReached({ steps, links }, key, params) {
  const width = Math.max(...steps.map(({ schema }) => identity(schema).length));
  const keys = Array.from({ length: width }, (_, i) => `k${i}`);
  const select = (/** @type {number} */ step) => {
    const { schema, action } = steps[step];
    const table = steps.findIndex(other => other.schema === schema);
    const terms = identity(schema).map(({ name }) => `+c.${identifier(name)} COLLATE BINARY`);
    return `SELECT ${step}, ${table}, '${action}', ${keys.map((_, i) => terms[i] ?? 'NULL')}`;
  };
  const [{ schema }] = steps;
  const selects = [
    `${select(0)} FROM main.${identifier(schema.name)} c WHERE ${hasKey(schema, key, params)}`,
    ...links.map(link => `${select(link.child)} ${joinChildren(steps, link)}`),
  ];
  return `(WITH RECURSIVE reached(step, tab, clause, ${keys}) AS (${selects.join(' UNION ')}), ` +
    `ranked AS (SELECT step, clause, min(clause) OVER (PARTITION BY tab, ${keys}) AS strongest FROM reached), ` +
    'counts AS (SELECT step, count(*) AS n FROM ranked ' +
    `WHERE step > 0 AND (clause = strongest OR strongest > '${DELETES}') GROUP BY step) ` +
    'SELECT json_group_array(json_array(step, n) ORDER BY step) FROM counts)';
}
