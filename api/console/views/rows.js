import { collectionMenu } from '../browse.js';
import { report } from '../dialog.js';
import { h, show } from '../dom.js';
import { sqlImportButton } from '../importcommand.js';
import { conditionsForm } from '../tables/filter.js';
import { NEW_ROW, RowForm } from '../tables/form.js';
import { Grid } from '../tables/grid.js';
import { MAX_COLUMNS } from '../tables/listing.js';
import { findTable, isWritable, listTables, readSchema, typeLabel } from '../tables/schema.js';
import { showStructure } from '../tables/structure.js';
import { t } from '../i18n.js';

/** @typedef {import('../console.js').Page} Page */

/** Shows the rows of the SQL table or view that the parameter `table` names.
 *  @param {Page} page */
export async function rows(page) {
  const name = page.params.get('table') ?? '';
  const tables = await listTables();
  const table = findTable(tables, name);
  show(page.tools, collectionMenu(page, tables.map(({ name }) => name), table?.name ?? name, 'table'),
    h('button', { onclick: () => page.go({}) }, t('SQL editor')));
  if (!table) throw new Error(t('There is no table {name}', { name }));
  const schema = await readSchema(table);
  if (page.signal.aborted) return;

  const open = browseRows(page, schema);
  const writable = isWritable(schema);
  const first = schema.columns.find(column => !column.generated && column.name !== schema.rowid);
  show(page.tools, ...page.tools.children,
    h('button', { onclick: () => showStructure(table).catch(report) },
      table.type === 'view' ? t('Definition') : t('Indexes')),
    writable && sqlImportButton(table.name),
    writable && h('button', { class: 'primary', onclick: () => open(NEW_ROW, first?.name) }, t('New row')));
  open(page.params.get('row'));
}

/**
 * Shows the filter and the rows, and returns a function that opens a row in a form beside them.
 * @param {Page} page
 * @param {import('../tables/schema.js').Schema} schema
 */
function browseRows(page, schema) {
  /** @type {RowForm | undefined} */ let form;
  const grid = new Grid(page, schema, { open, altered: page.reopen, refreshed: () => form?.refresh() });
  const filter = conditionsForm(schema, grid.listing.conditions,
    conditions => grid.select({ where: conditions.length ? JSON.stringify(conditions) : null }));
  const facts = [typeLabel(schema), !isWritable(schema) && t('read-only'),
    schema.columns.length > MAX_COLUMNS && t('the first {count} columns', { count: MAX_COLUMNS })];
  const caption = h('div', { class: 'caption' }, filter.button, h('small', {}, facts.filter(Boolean).join(' · ')));
  const detail = h('section', { class: 'detail' });
  const view = h('div', { class: 'browse grid' }, h('header', {}, caption, grid.controls), grid.table.element, detail);
  let editing = new AbortController();
  page.signal.addEventListener('abort', () => editing.abort());

  /**
   * @param {string | null} name the row to open, or null to close the form
   * @param {string} [column]
   */
  function open(name, column) {
    page.set({ row: name });
    editing.abort();
    editing = new AbortController();
    view.classList.toggle('open', name !== null);
    grid.table.mark(name);
    /** @type {import('../tables/form.js').Owner} */ const owner = {
      signal: editing.signal, open, readAt: position => grid.readAt(position), changed: () => grid.refresh(),
    };
    form = name === null ? undefined : new RowForm(schema, name, owner, column);
    show(detail, form?.element);
  }

  show(page.root, filter.form, view);
  grid.refresh();
  return open;
}
