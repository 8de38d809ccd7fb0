import { browse } from '../browse.js';
import { ask, report } from '../dialog.js';
import { h, show } from '../dom.js';
import { filterForm } from '../filter.js';
import { brief, parse } from '../json.js';
import { searchBox, snippets } from '../search.js';
import { session } from '../session.js';
import { number, t } from '../i18n.js';

/** @param {import('../console.js').Page} page */
export async function documents(page) {
  const { collections } = await session.db.call('GET', '/v1/doc');
  const name = page.params.get('collection') ?? collections[0]?.collection;
  if (name !== undefined && !collections.some((/** @type {any} */ { collection }) => collection === name)) {
    collections.push({ collection: name });
  }
  const choice = h('select', { 'aria-label': t('Collection'), onchange: () => page.go({ collection: choice.value }) },
    ...collections.map((/** @type {any} */ { collection, count }) => (
      h('option', { value: collection, selected: collection === name }, count === undefined ? collection : `${collection} (${number(count)})`)
    )));
  const create = async () => {
    const answer = await ask({ title: t('New document'), action: t('Continue'), body: [
      h('label', {}, t('Collection'), h('input', { name: 'collection', required: true, pattern: '[A-Za-z0-9_\\-][A-Za-z0-9_.\\-]*', value: name ?? '', autocomplete: 'off' })),
      h('label', {}, t('Id'), h('input', { name: 'id', required: true, autocomplete: 'off', spellcheck: 'false' }))] });
    if (answer) page.go({ collection: answer.collection, id: answer.id });
  };
  const add = h('button', { class: 'primary', onclick: create }, t('New document'));
  if (name === undefined) {
    show(page.tools, add);
    return show(page.root, h('p', { class: 'empty' }, t('No documents')));
  }

  const collection = session.db.documents(name);
  let filter = parse(page.params.get('filter') ?? '{}');
  const sort = h('input', { class: 'short', value: page.params.get('sort') ?? '', placeholder: t('Sort: -age, name'), 'aria-label': t('Sort by fields'),
    autocomplete: 'off', spellcheck: 'false', onchange: () => { page.set({ sort: sort.value }); refresh(); } });
  const box = searchBox(page, name, () => refresh());
  const { view, refresh, start } = browse(page, {
    param: 'id',
    items: () => {
      const hits = box.search(filter);
      sort.disabled = !!hits; // they are ordered by relevance
      return hits ?? session.db.documents(name).find(Object.keys(filter).length ? filter : undefined, {
        sort: sort.value.trim() ? sort.value.split(',').map(field => field.trim()) : undefined });
    },
    row: (/** @type {any} */ hit) => ({ name: hit.id, value: snippets(hit) ?? brief(hit.doc) }),
    entry: id => ({
      name: id,
      key: `doc:${name}:${id}`,
      read: () => session.db.get(`doc:${name}:${id}`),
      write: (doc, options) => session.db.documents(name).put(id, doc, options),
      remove: options => session.db.documents(name).delete(id, options),
    }),
    empty: t('No documents match'),
  });
  const drop = () => ask({ title: t('Delete all documents of {name}?', { name }), action: t('Delete'), danger: true, typed: name,
    run: () => collection.drop() }).then(answer => { if (answer) page.go({}); }, report);
  show(page.tools, choice, sort, h('button', { class: 'danger quiet', onclick: drop }, t('Delete collection')), add);
  show(page.root, box.form, filterForm(filter, changed => {
    filter = changed;
    page.set({ filter: Object.keys(filter).length ? JSON.stringify(filter) : null });
    refresh();
  }), box.facets, view);
  start();
}
