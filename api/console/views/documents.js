import { browse, collectionMenu, dropButton } from '../browse.js';
import { ask, firstStep, report } from '../dialog.js';
import { field, h, input, show } from '../dom.js';
import { keyEntry } from '../editor.js';
import { filterForm } from '../filter.js';
import { find } from '../find.js';
import { COLLECTION } from '../grants.js';
import { summary } from '../hit.js';
import { isObject } from '../json.js';
import { passageList, questionBox } from '../question.js';
import { Sample } from '../sample.js';
import { searchBox } from '../search.js';
import { session } from '../session.js';
import { fieldsOf } from '../table.js';
import { exportDocuments, importDocuments, newID } from '../transfer.js';
import { t } from '../i18n.js';

/** @typedef {import('../console.js').Page} Page */
/** @typedef {import('../transfer.js').Document} Document */

/** @param {Page} page */
export async function documents(page) {
  /** @type {{collections: {collection: string}[]}} */ const { collections } = await session.db.call('GET', '/v1/doc');
  const names = collections.map(({ collection }) => collection);
  const name = page.params.get('collection') ?? names[0];
  if (page.signal.aborted) return;
  if (name === undefined) return show(page.root, introduction(page));
  page.set({ collection: name });

  const count = h('p', { class: 'facts count', role: 'status' });
  const { grants } = session;
  const sort = input(t('Sort: -age, name'), {
    name: 'sort', value: page.params.get('sort') ?? '', onchange: () => order(sort.value),
  });
  const sample = new Sample(name);
  const box = searchBox(page, name, sample, count, () => refresh());
  const question = questionBox(page, name, count, () => refresh());
  const filter = filterForm(page.params.get('filter') ?? '', json => {
    page.set({ filter: json });
    refresh();
  });
  const narrowed = () => page.params.has('filter') || box.active() || question.active();
  const sortFields = () => (sort.value.trim() ? sort.value.split(',').map(field => field.trim()) : undefined);
  const matches = () => (question.active()
    ? question.answers(filter.current)
    : box.search(filter.current, sortFields()) ?? list(name, filter.current, sortFields(), count));
  const order = (/** @type {string} */ fields) => {
    if (question.active()) return; // Passages are always ordered by their score.
    page.set({ sort: sort.value = fields });
    refresh();
  };
  /** @type {(label: string, source: () => AsyncIterable<Document> | Document[]) => HTMLElement} */
  const exporter = (label, source) =>
    h('button', { onclick: async (/** @type {any} */ { target }) => {
      target.disabled = true;
      await exportDocuments(name, source()).catch(report);
      target.disabled = false;
    } }, label);
  /** The documents of the table's rows, by id.
   *  @type {Map<string, Document>} */ const listed = new Map();
  const selected = /** @returns {Document[]} */ () => table.selection.flatMap(id => listed.get(id) ?? []);
  const { view, table, refresh, start } = browse(page, {
    param: 'id',
    table: {
      heading: t('Id'),
      columns: { hit: t('Match') },
      sort: field => order(sort.value === field ? `-${field}` : sort.value === `-${field}` ? '' : field),
    },
    caption: count,
    items: /** @returns {AsyncIterable<Document>} */ () => {
      const asks = question.active();
      for (const unused of [box.form, box.facets, sort]) unused.hidden = asks;
      view.classList.toggle('hits', asks || box.hasText());
      table.showOrder(asks ? '' : sortFields()?.[0] ?? '');
      show(count);
      listed.clear();
      return matches();
    },
    row: (/** @type {any} */ hit) => {
      listed.set(hit.id, hit);
      const match = hit.passages ? passageList(hit.passages) : box.hasText() && summary(hit);
      return { name: hit.id, cells: [match], fields: fieldsOf(hit.doc) };
    },
    empty: () => (narrowed() ? noMatch(name, filter.current()) : introduction(page, name)),
    entry: id => documentEntry(name, id),
    edited: (id, { value, expires_at_ms }) =>
      !narrowed() && !sortFields() && { id, doc: value, expires_at_ms: expires_at_ms ?? undefined },
    remove: grants.may('delete', `doc/${name}`) &&
      (ids => session.db.commit(ids.map(id => ({ op: 'doc.delete', collection: name, id })))),
    actions: exporter(t('Export selected'), selected),
  });
  filter.form.append(sort);
  show(page.tools, collectionMenu(page, names, name),
    grants.may('write', `doc/${name}`) && dropButton(page, session.db.documents(name)),
    exporter(t('Export'), matches), ...creators(page, name));
  show(page.root, question.form, box.form, filter.form, box.facets, view);
  start();
}

/**
 * Creates the "no matches" message. It points out equality conditions that fail because their field holds arrays.
 * @param {string} collection
 * @param {Record<string, any>} [filter]
 */
function noMatch(collection, filter = {}) {
  const message = h('p', { class: 'empty' }, t('No documents match'));
  if (JSON.stringify(filter).includes('"$text":')) {
    message.append(h('br'), t('Text is matched by words, from their first letter.'));
  }
  for (const [field, condition] of Object.entries(filter)) {
    const value = isObject(condition) ? condition.$eq : condition;
    const contains = { [field]: { $contains: value } };
    if (value === undefined || field.startsWith('$')) continue;
    const hint = t('{field} holds arrays. This filter looks into them: {filter}', {
      field, filter: JSON.stringify(contains),
    });
    session.background.documents(collection).count(contains).then(found => found && message.append(h('br'), hint),
      () => {});
  }
  return message;
}

/** @type {(page: Page, collection?: string) => HTMLElement} */
const introduction = (page, collection) => firstStep('documents', t('No documents yet'),
  t('A document is JSON with an id. The first one creates its collection, and there is no schema.'),
  ...creators(page, collection));

/**
 * Returns the buttons that add documents, if the user is allowed to add any.
 * @param {Page} page
 * @param {string} [collection] the collection to suggest
 */
function creators(page, collection = '') {
  const create = async () => {
    const answer = await ask({ title: t('New document'), action: t('Continue'), body: [
      field(t('Collection'), {
        name: 'collection', required: true, pattern: COLLECTION, value: collection, autofocus: !collection,
      }),
      field(t('Id'), { name: 'id', placeholder: t('a new one that sorts by time'), autofocus: !!collection })] });
    if (answer) page.go({ collection: answer.collection, id: answer.id || newID() });
  };
  const load = async () => {
    const target = await importDocuments(collection);
    if (target) page.go({ collection: target });
  };
  if (!session.grants.mayAny('create', 'doc/')) return [];
  return [
    h('button', { onclick: load }, t('Import')),
    h('button', { class: 'primary', onclick: create }, t('New document')),
  ];
}

/** @type {(collection: string, id: string) => import('../editor.js').Entry} */
const documentEntry = (collection, id) => ({
  ...keyEntry(`doc:${collection}:${id}`),
  name: id,
  write: async (value, options) => ({ ...await session.db.documents(collection).put(id, value, options), value }),
  remove: options => session.db.documents(collection).delete(id, options),
});

/**
 * Yields the matching documents and shows their number. Without a filter, non-object documents are included.
 * @param {string} collection
 * @param {() => import('../conditions.js').Filter | undefined} currentFilter may throw
 * @param {string[] | undefined} sort
 * @param {HTMLElement} count
 * @returns {AsyncGenerator<Document, void>}
 */
async function* list(collection, currentFilter, sort, count) {
  const filter = currentFilter();
  const label = h('span');
  show(count, label); // A later listing replaces this label, so a stale count is never shown.
  yield* find('doc', collection, { filter, sort }, total => {
    label.textContent = t(filter ? 'Matches: {count}' : 'Documents: {count}', { count: total });
  });
}
