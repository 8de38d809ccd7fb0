import { KissVDBError } from '../../client.js';
import { browse, collectionMenu, dropButton } from '../browse.js';
import { ask, copyable, firstStep } from '../dialog.js';
import { field, h, input, show } from '../dom.js';
import { COLLECTION } from '../grants.js';
import { isObject, parse, toNumber } from '../json.js';
import { plot } from '../plot.js';
import { session } from '../session.js';
import { fieldsOf } from '../table.js';
import { t } from '../i18n.js';

/** @typedef {import('../console.js').Page} Page */
/** @typedef {{id: string, meta: any, score?: HTMLElement}} Point */
/** @typedef {Record<'by' | 'what' | 'filter' | 'k', string>} Search the fields of the form */

/** @type {Record<string, string>} */
const METRICS = { cosine: t('cosine'), dot: t('inner product'), euclidean: t('Euclidean distance') };

/** @param {Page} page */
export async function vectors(page) {
  /** @type {{collections: any[]}} */ const { collections } = await session.db.call('GET', '/v1/vector');
  if (page.signal.aborted) return;
  const names = collections.map(({ collection }) => collection);
  const name = page.params.get('collection') ?? names[0];
  const { grants } = session;
  const about = collections.find(({ collection }) => collection === name);
  const create = (/** @type {string} */ kind) =>
    grants.mayAny('write', 'vector/') &&
      h('button', { class: kind, onclick: () => createCollection(page) }, t('New collection'));
  if (!about) {
    show(page.tools, names.length > 0 && collectionMenu(page, names, name));
    return show(page.root,
      firstStep('vectors', name ? t('There is no collection {name}', { name }) : t('No collections yet'),
        t('A collection stores vectors of one dimension, with metadata, and finds the most similar ones.'),
        create('primary')));
  }
  page.set({ collection: name });

  const caption = h('p', { class: 'facts count', role: 'status' });
  const picture = h('aside', { class: 'neighbors' });
  const { form, current, like } = searchForm(page, () => refresh());
  const listsAll = () => !current().what && !current().filter;
  const add = () => grants.may('create', `vector/${name}`) && h('button', { class: 'primary', onclick: async () => {
    const answer = await ask({
      title: t('New vector'), action: t('Continue'), body: [field(t('Id'), { name: 'id', required: true })],
    });
    if (answer) open(answer.id);
  } }, t('New vector'));
  const { view, refresh, open, start } = browse(page, {
    param: 'id',
    table: { heading: t('Id'), columns: { score: t('Score'), action: '' } },
    caption,
    items: signal => {
      view.classList.toggle('hits', !!current().what);
      show(picture);
      show(caption);
      if (listsAll()) return list(name, caption, signal);
      return (current().what ? search : matching)(about, current(), { caption, picture, signal });
    },
    row: (/** @type {Point} */ { id, meta, score }) => ({
      name: id,
      cells: [score, h('button', { onclick: () => like(id) }, t('Similar'))],
      fields: meta === null ? [] : fieldsOf(meta),
    }),
    empty: () =>
      (!listsAll() ? h('p', { class: 'empty' }, t('Nothing found')) : firstStep('vectors', t('No vectors yet'),
        t('Add one here, or import a JSON Lines or NumPy file.'), add(),
        copyable(`kissvdb import vector/${name} FILE`))),
    entry: id => vectorEntry(name, id),
    edited: (id, { value }) => listsAll() && { id, meta: value.meta },
    remove: grants.may('delete', `vector/${name}`) && (async ids => {
      const results = await session.db.vectors(name).deleteBatch(ids);
      const refused = results.find(({ error }) => error && error.error !== 'not_found');
      if (refused) throw new Error(`${refused.id}: ${refused.error?.message}`);
    }),
  });
  view.append(picture);
  show(page.tools, collectionMenu(page, names, name),
    grants.may('write', `vector/${name}`) && dropButton(page, session.db.vectors(name)), create(''), add());
  show(page.root, form, view);
  start();
}

/** @param {Page} page */
async function createCollection(page) {
  const answer = await ask({ title: t('New collection'), action: t('Create'), body: [
    field(t('Name'), { name: 'name', required: true, pattern: COLLECTION }),
    field(t('Dimensions'), { name: 'dim', type: 'number', min: 1, required: true }),
    h('label', {}, t('Similarity'),
      h('select', { name: 'metric' },
        ...Object.entries(METRICS).map(([value, text]) => h('option', { value }, text))))],
  run: ({ name, dim, metric }) => session.db.vectors(name).create(Number(dim), /** @type {any} */ (metric)) });
  if (answer) page.go({ collection: answer.name });
}

/**
 * Returns the entry of a vector. Vectors have no revisions, so its JSON serves as one, and is compared just
 * before a write.
 * @type {(collection: string, id: string) => import('../editor.js').Entry}
 */
function vectorEntry(collection, id) {
  const read = async (/** @type {import('../../client.js').KissVDB} */ db) => {
    /** @type {any} */ const point = await db.vectors(collection).get(id);
    const value = point && { meta: point.meta, vector: point.vector };
    return point && { value, revision: JSON.stringify(value), expires_at_ms: point.expires_at_ms };
  };
  const unchanged = async (/** @type {any} */ revision) => {
    const stored = await read(session.background);
    if ((stored?.revision ?? 0) !== revision) {
      throw new KissVDBError({ error: 'revision_mismatch', message: t('Somebody else has changed this.') });
    }
    return stored;
  };
  return {
    name: id,
    path: `vector/${collection}/${id}`,
    resource: `vector/${collection}`,
    template: { meta: {}, vector: [] },
    read,
    write: async (value, { if_revision, keep_ttl, ttl_ms }) => {
      const { vector, meta = null, ...others } = isObject(value) ? value : /** @type {any} */ ({});
      if (!vector || Object.keys(others).length) {
        throw new Error(t('Write an object with "vector" and "meta", and no other members.'));
      }
      const stored = await unchanged(if_revision);
      const points = session.db.vectors(collection);
      if (!stored) {
        await points.add({ id, vector, meta, ttl_ms });
      } else if (keep_ttl && meta !== null) {
        await points.update({ id, vector, meta });
      } else {
        await points.upsert({
          id, vector, meta, ttl_ms: keep_ttl ? Math.max(1, stored.expires_at_ms - Date.now()) : ttl_ms,
        });
      }
      return read(session.background);
    },
    remove: ({ if_revision }) => unchanged(if_revision).then(() => session.db.vectors(collection).delete(id)),
    selection: {
      collection,
      types: ['vector_added', 'vector_upserted', 'vector_updated', 'vector_deleted', 'vector_collection_deleted'],
    },
    concerns: data => (data.id ?? id) === id,
  };
}

/**
 * Creates the form for searches. `current` returns the search that was last submitted, which is in the URL.
 * @param {Page} page
 * @param {() => void} changed
 */
function searchForm(page, changed) {
  const current = () => /** @type {Search} */ ({
    by: 'id', what: '', filter: '', k: '10', ...Object.fromEntries(page.params),
  });
  const submit = () => {
    page.set(/** @type {Search} */ (Object.fromEntries(new FormData(form))));
    changed();
  };
  const by = h('select', { name: 'by', 'aria-label': t('Search by') },
    h('option', { value: 'id' }, t('Similar to the id')),
    h('option', { value: 'vector' }, t('Similar to the vector')), h('option', { value: 'words' }, t('With the words')));
  by.value = current().by;
  const what = input(t('What to search for'), {
    name: 'what',
    type: 'search',
    value: current().what,
    oninput: () => { if (!what.value) submit(); },
  });
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    submit();
  };
  const form = h('form', { class: 'filter search', role: 'search', onsubmit }, by, what,
    input(t('Filter, such as {example}', { example: '{"lang":"es"}' }), {
      name: 'filter', value: current().filter, onchange: submit,
    }),
    h('label', { class: 'check' }, t('Hits'),
      h('input', { name: 'k', type: 'number', min: 1, required: true, value: current().k })),
    h('button', {}, t('Search')));
  const like = (/** @type {string} */ id) => {
    [by.value, what.value] = ['id', id];
    submit();
  };
  return { form, current, like };
}

/** Yields all vectors, and describes their collection.
 *  @type {(name: string, caption: HTMLElement, signal: AbortSignal) => AsyncGenerator<Point, void>} */
async function* list(name, caption, signal) {
  const { count, dim, metric, unindexed } = await session.background.vectors(name).describe();
  if (signal.aborted) return;
  show(caption, [t('Vectors: {count}', { count }), t('Dimensions: {dim}', { dim }), METRICS[metric],
    unindexed && t('not indexed yet: {count}', { count: unindexed })].filter(Boolean).join(' · '));
  yield* session.db.vectors(name).list();
}

/**
 * Yields up to `k` vectors that match a filter. Only a search takes a filter, so it searches for the zero vector.
 * @param {{collection: string, dim: number}} about
 * @param {Search} fields
 * @param {{caption: HTMLElement, signal: AbortSignal}} output
 * @returns {AsyncGenerator<Point, void>}
 */
async function* matching({ collection, dim }, { filter, k }, { caption, signal }) {
  const hits = await session.db.vectors(collection).search({
    vector: Array(dim).fill(0), k: Number(k), filter: parse(filter), exact: true, include_meta: true,
  });
  if (signal.aborted) return;
  show(caption, t('Matches: {count}', { count: hits.length }),
    hits.length === Number(k) && ` · ${t('There may be more: raise the number of hits')}`);
  yield* hits.map(({ id, meta }) => ({ id, meta }));
}

/**
 * Yields the hits of a search, and shows the recall of the index and a plot.
 * @param {{collection: string, dim: number, metric: string}} about
 * @param {Search} fields
 * @param {{caption: HTMLElement, picture: HTMLElement, signal: AbortSignal}} output
 * @returns {AsyncGenerator<Point, void>}
 */
async function* search({ collection, dim, metric }, { by, what, filter, k }, { caption, picture, signal }) {
  const vector = by === 'words' ? Array(dim).fill(0)
    : by === 'vector' ? parse(what.trim().startsWith('[') ? what : `[${what}]`)
      : (await session.db.vectors(collection).get(what))?.vector;
  if (!vector) throw new Error(t('There is no vector with the id {id}', { id: what }));
  // A search needs a vector. No score of the zero vector reaches min_score, so only the words rank.
  const options = {
    vector,
    ...(by === 'words' && { text: what, min_score: 1 }),
    k: Number(k),
    filter: filter ? parse(filter) : undefined,
  };
  const hits = await session.db.vectors(collection).search({ ...options, include_meta: true, include_vector: true });
  const exact = by === 'words'
    ? undefined
    : await session.background.vectors(collection).search({ ...options, exact: true });
  if (signal.aborted) return;
  const found = exact?.filter(({ id }) => hits.some(hit => hit.id === id)).length ?? 0;
  const scores = hits.map(({ score }) => toNumber(score));
  show(caption, t('Matches: {count}', { count: hits.length }),
    exact && ` · ${t('The index found {found} of the {all} best', { found, all: exact.length })}`);
  show(picture, hits.length > 2 && plot(/** @type {any[]} */ (hits.slice(0, 50)), vector, metric));
  // Negative distances have no lower bound, so the meter ends a little beyond the last hit.
  const [min, max] = !exact ? [0, scores[0]]
    : metric === 'euclidean' ? [1.25 * scores[hits.length - 1] || -1, 0] : [0, Math.max(1, scores[0])];
  yield* hits.map(({ id, meta }, i) => ({
    id, meta, score: h('span', {}, h('meter', { min, max, value: scores[i] }), scores[i].toFixed(4)),
  }));
}
