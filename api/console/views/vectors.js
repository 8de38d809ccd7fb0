import { ask, report } from '../dialog.js';
import { h, show } from '../dom.js';
import { brief, parse, pretty, toNumber } from '../json.js';
import { arrowNavigation, fill } from '../list.js';
import { plot } from '../plot.js';
import { session } from '../session.js';
import { number, t } from '../i18n.js';

/** @typedef {{id: string, vector: number[], meta: any}} Point */

/** @type {Record<string, string>} */
const METRICS = { cosine: t('cosine'), dot: t('inner product'), euclidean: t('Euclidean distance') };

/** @param {import('../console.js').Page} page */
export async function vectors(page) {
  /** @type {{collections: any[]}} */ const { collections } = await session.db.call('GET', '/v1/vector');
  const about = collections.find(({ collection }) => collection === page.params.get('collection')) ?? collections[0];
  const choice = h('select', { 'aria-label': t('Collection'), onchange: () => page.go({ collection: choice.value }) },
    ...collections.map(({ collection }) => h('option', { value: collection, selected: collection === about.collection }, collection)));
  const create = async () => {
    const answer = await ask({ title: t('New collection'), action: t('Create'), body: [
      h('label', {}, t('Name'), h('input', { name: 'name', required: true, autocomplete: 'off' })),
      h('label', {}, t('Dimensions'), h('input', { name: 'dim', type: 'number', min: 1, required: true })),
      h('label', {}, t('Similarity'), h('select', { name: 'metric' }, ...Object.entries(METRICS).map(([value, text]) => h('option', { value }, text))))],
    run: ({ name, dim, metric }) => session.db.vectors(name).create(Number(dim), /** @type {any} */ (metric)) });
    if (answer) page.go({ collection: answer.name });
  };
  const add = h('button', { class: 'primary', onclick: create }, t('New collection'));
  if (!about) {
    show(page.tools, add);
    return show(page.root, h('p', { class: 'empty' }, t('No collections')));
  }
  const name = about.collection, drop = () => ask({ title: t('Delete the collection {name}?', { name }), action: t('Delete'), danger: true, typed: name,
    run: () => session.db.vectors(name).drop() }).then(answer => { if (answer) page.go({}); }, report);
  show(page.tools, choice, h('button', { class: 'danger quiet', onclick: drop }, t('Delete collection')), add);

  /** @type {[string, any][]} */ const facts = [[t('Vectors'), about.live_count], [t('Dimensions'), about.dim],
    [t('Not indexed yet'), about.unindexed], [t('Similarity'), METRICS[about.metric]]];
  const list = arrowNavigation(h('ul', { class: 'rows' })), results = h('div', { class: 'hits' });
  const { form, like } = searchForm(name, about.metric, results);
  fill(list, session.db.vectors(name).list(), (/** @type {Point} */ { id, meta }) => h('li', {},
    h('button', { title: t('Show similar ones'), onclick: () => like(id) }, h('bdi', { class: 'name' }, id), h('bdi', { class: 'value' }, meta === null ? '' : brief(meta)))),
  { signal: page.signal, empty: t('No vectors') });
  show(page.root, h('dl', { class: 'figures' }, ...facts.map(([name, value]) => (
    h('div', {}, h('dt', {}, name), h('dd', {}, typeof value === 'number' ? number(value) : value))))),
  h('div', { class: 'browse both' }, list, h('section', { class: 'detail' }, form, results)));
}

/**
 * Creates the form for searches in a collection.
 * @param {string} name
 * @param {string} metric
 * @param {HTMLElement} results
 */
function searchForm(name, metric, results) {
  const text = (/** @type {string} */ name, /** @type {string} */ label, /** @type {any} */ more = {}) => (
    h('input', { name, placeholder: label, 'aria-label': label, autocomplete: 'off', spellcheck: 'false', ...more }));
  const problem = h('p', { class: 'error', role: 'alert' });
  const by = h('select', { name: 'by', 'aria-label': t('Search by') }, h('option', { value: 'id' }, t('Similar to the id')),
    h('option', { value: 'vector' }, t('Similar to the vector')), h('option', { value: 'words' }, t('With the words')));
  const what = text('what', t('What to search for'), { required: true });
  const form = h('form', { class: 'filter', onsubmit: (/** @type {Event} */ event) => { event.preventDefault(); run(); } },
    by, what, text('filter', t('Filter, such as {example}', { example: '{"lang":"es"}' })),
    h('label', { class: 'check' }, t('Hits'), h('input', { name: 'k', type: 'number', min: 1, value: 10, class: 'short' })),
    h('button', { class: 'primary' }, t('Search')), problem);

  async function run() {
    const { by, what, filter, k } = /** @type {Record<string, string>} */ (Object.fromEntries(new FormData(form)));
    const collection = session.db.vectors(name);
    problem.textContent = '';
    show(results);
    try {
      const search = await query(name, by, what);
      const options = { ...search, k: Number(k), include_meta: true, filter: filter ? parse(filter) : undefined };
      // The exact search runs first, so that "Copy as curl" shows the ordinary one.
      const exact = by === 'words' ? undefined : await collection.search({ ...options, exact: true });
      const hits = await collection.search({ ...options, include_vector: true });
      const found = exact?.filter(({ id }) => hits.some(hit => hit.id === id)).length;
      const scores = hits.map(({ score }) => toNumber(score));
      // Negative distances have no lower bound, so the meter ends a little beyond the last hit.
      const [min, max] = !exact ? [0, scores[0]] : metric === 'euclidean' ? [1.25 * scores[hits.length - 1] || -1, 0] : [0, 1];
      show(results, exact && h('p', { class: 'facts' }, t('The index found {found} of the {all} best', { found: found ?? 0, all: exact.length })),
        hits.length > 2 && plot(/** @type {Point[]} */ (hits.slice(0, 50)), search.vector, metric),
        h('ol', {}, ...hits.map(found => hit(found, min, max))), !hits.length && h('p', { class: 'empty' }, t('Nothing found')));
    } catch (/** @type {any} */ error) {
      problem.textContent = error.message;
    }
  }

  /** @param {string} id */
  const like = id => {
    by.value = 'id';
    what.value = id;
    run();
  };
  /** @type {(hit: import('../../client.js').Hit, min: number, max: number) => HTMLElement} */
  const hit = ({ id, score, meta }, min, max) => {
    const value = toNumber(score);
    return h('li', {}, h('details', {}, h('summary', {}, h('bdi', { class: 'name' }, id), h('meter', { min, max: Math.max(max, value), value }), h('small', {}, value.toFixed(4))),
      h('pre', {}, pretty(meta)), h('button', { onclick: () => like(id) }, t('Show similar ones'))));
  };
  return { form, like };
}

/**
 * Builds the search for the user's input.
 * @param {string} name
 * @param {string} by
 * @param {string} what
 */
async function query(name, by, what) {
  if (by === 'vector') return { vector: parse(what.trim().startsWith('[') ? what : `[${what}]`) };
  if (by === 'id') {
    const point = await session.db.vectors(name).get(what);
    if (!point) throw new Error(t('There is no vector with the id {id}', { id: what }));
    return { vector: point.vector };
  }
  // A search needs a vector. No score of the zero vector reaches min_score, so only the words rank.
  return { vector: Array((await session.db.vectors(name).describe()).dim).fill(0), text: what, min_score: 1 };
}
