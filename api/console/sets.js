import { highlight } from './code.js';
import { h, show } from './dom.js';
import { t } from './i18n.js';
import { session } from './session.js';

/** @typedef {{name: string, sql: string}} Text */

/** Returns a panel that lists the statement sets. It stays hidden if the user may not read them, or if SQL is off. */
export function setsPanel() {
  const panel = h('section', { class: 'panel sets', hidden: true });
  const reveal = (/** @type {HTMLElement[]} */ ...content) => {
    show(panel, h('h2', {}, t('Statement sets')), ...content);
    panel.hidden = false;
  };
  if (!session.grants.may('read', 'sql')) return panel;
  readSets().then(sets => reveal(...describe(sets)), error => {
    if (error.code !== 'not_enabled') reveal(h('p', { class: 'error' }, error.message));
  });
  return panel;
}

/** Returns the texts of each set, ordered by their names. */
async function readSets() {
  /** @type {Map<string, Text[]>} */ const sets = new Map();
  const columns = await session.background.query("SELECT 1 FROM pragma_table_info('kissvdb_statements')");
  if (!columns.length) return sets;
  const query = 'SELECT set_name, name, sql FROM kissvdb_statements ORDER BY set_name, name';
  for await (const { set_name, name, sql } of session.db.rows(query)) {
    if (!sets.has(set_name)) sets.set(set_name, []);
    sets.get(set_name)?.push({ name, sql });
  }
  return sets;
}

/** @type {(sets: Map<string, Text[]>) => HTMLElement[]} */
function describe(sets) {
  if (!sets.size) return [h('p', {}, t('No sets yet. Create them with kissvdb deploy.'))];
  return [
    h('p', {}, t('A token for a set may call its statements.')),
    ...[...sets].map(([name, texts]) => h('div', {}, h('h3', {}, name), ...texts.map(disclosure))),
  ];
}

/** Shows the name of a text, and its SQL once the user opens it.
 *  @type {(text: Text) => HTMLElement} */
function disclosure({ name, sql }) {
  const code = h('pre');
  const ontoggle = () => show(code, highlight(sql, 'sql'));
  return h('details', { ontoggle }, h('summary', {}, h('code', {}, name)), code);
}
