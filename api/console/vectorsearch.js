// The form that searches vectors, and the search that it describes.

import { parseFilter } from './conditions.js';
import { h, input, show } from './dom.js';
import { parse, toNumber } from './json.js';
import { plot } from './plot.js';
import { syntaxCheckbox } from './search.js';
import { session } from './session.js';
import { t } from './i18n.js';

/** @typedef {{id: string, meta: any, score?: HTMLElement, vector_score?: string, text_score?: string}} Point */

/**
 * @typedef {object} Query the contents of the form
 * @property {string} by tells whether `target` is an id or a vector
 * @property {string} target is empty if the search does not rank by similarity
 * @property {string} text is empty if the search does not rank by words
 * @property {'plain' | undefined} syntax
 * @property {number} weight
 * @property {string} filter
 * @property {number} k
 */

/**
 * Creates the form for searches. Each field applies as soon as it has changed, and is kept in the URL.
 * @param {import('./console.js').Page} page
 * @param {() => void} changed
 */
export function searchForm(page, changed) {
  const stored = (/** @type {string} */ name, initial = '') => ({ name, value: page.params.get(name) ?? initial });
  const clearable = { type: 'search', oninput: (/** @type {any} */ { target }) => target.value || submit() };
  const modes = { id: t('Similar to the id'), vector: t('Similar to the vector'), words: t('With the words') };
  const by = h('select', { name: 'by', 'aria-label': t('Search by') }, ...Object.entries(modes)
    .map(([value, label]) => h('option', { value, selected: value === page.params.get('by') }, label)));
  const what = input(t('What to search for'), { ...stored('what'), ...clearable });
  const text = input(t('Also rank by these words'), { ...stored('text'), ...clearable });
  const syntax = syntaxCheckbox(page);
  const weight = h('input', { ...stored('text_weight', '0.5'), type: 'number', min: 0, max: 1, step: 0.1 });
  const filter = input(t('Filter, such as {example}', { example: '{"lang":"es"}' }), stored('filter'));
  const k = h('input', { ...stored('k', '10'), type: 'number', min: 1 });

  /** @returns {Query} */
  const current = () => ({
    by: by.value,
    target: by.value === 'words' ? '' : what.value,
    text: (by.value === 'words' ? what : text).value.trim(),
    syntax: syntax.value(),
    weight: weight.valueAsNumber,
    filter: filter.value.trim(),
    k: k.valueAsNumber,
  });
  const disableUnused = () => { text.disabled = weight.disabled = by.value === 'words'; };
  const values = () => ({
    ...Object.fromEntries([by, what, text, weight, filter, k].map(({ name, value }) => [name, value])),
    syntax: syntax.value() ?? null,
  });
  let applied = JSON.stringify(values());
  const submit = () => {
    applied = JSON.stringify(values());
    disableUnused();
    page.set(values());
    changed();
  };
  // A field that was cleared reports its change again on losing the focus. Reloading then would swallow a click.
  const onchange = () => { if (JSON.stringify(values()) !== applied) submit(); };
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    submit();
  };
  const form = h('form', { class: 'filter search', role: 'search', novalidate: true, onchange, onsubmit },
    h('div', {}, by, what, filter),
    h('div', {}, text, syntax.label, h('label', { class: 'check' }, t('Text weight'), weight),
      h('label', { class: 'check' }, t('Hits'), k), h('button', {}, t('Search'))));
  const like = (/** @type {string} */ id) => {
    [by.value, what.value, text.value] = ['id', id, ''];
    submit();
  };
  disableUnused();
  return { form, current, like };
}

/**
 * Returns the vector that the hits must be similar to.
 * @type {(collection: string, query: Query) => Promise<number[]>}
 */
async function targetVector(collection, { by, target }) {
  if (by === 'id') {
    const point = await session.db.vectors(collection).get(target);
    if (!point) throw new Error(t('There is no vector with the id {id}', { id: target }));
    return point.vector;
  }
  try {
    return parse(target.trim().startsWith('[') ? target : `[${target}]`);
  } catch {
    throw new Error(t('Write the vector as numbers with commas between them.'));
  }
}

/**
 * Returns the request for a query.
 * @type {(collection: string, dim: number, query: Query) => Promise<import('../client.js').Search>}
 */
async function toRequest(collection, dim, query) {
  const { target, text, syntax, weight, k } = query;
  if (!Number.isInteger(k) || k < 1) throw new Error(t('The number of hits must be a positive integer.'));
  const request = { k, filter: parseFilter(query.filter), ...(text && { text, syntax }) };
  // The API requires a vector. The zero vector never reaches min_score, so the hits are ranked by text alone.
  if (!target) return { ...request, vector: Array(dim).fill(0), min_score: 1 };
  if (text && !(weight >= 0 && weight <= 1)) throw new Error(t('The text weight must be a number from 0 to 1.'));
  return { ...request, vector: await targetVector(collection, query), ...(text && { text_weight: weight }) };
}

/**
 * Yields the hits of a search, and shows a plot. For a search without words, it also shows the recall of the index.
 * @param {{collection: string, dim: number, metric: string}} about
 * @param {Query} query
 * @param {{caption: HTMLElement, picture: HTMLElement, signal: AbortSignal}} output
 * @returns {AsyncGenerator<Point, void>}
 */
export async function* search({ collection, dim, metric }, query, { caption, picture, signal }) {
  const request = await toRequest(collection, dim, query);
  /** @type {any[]} */
  const hits = await session.db.vectors(collection).search({ ...request, include_meta: true, include_vector: true });
  const exact = !query.text && await session.background.vectors(collection).search({ ...request, exact: true });
  if (signal.aborted) return;
  const found = (exact || []).filter(({ id }) => hits.some(hit => hit.id === id)).length;
  const scores = hits.map(({ score }) => toNumber(score));
  show(caption, t('Matches: {count}', { count: hits.length }),
    exact && ` · ${t('The index found {found} of the {all} best', { found, all: exact.length })}`);
  show(picture, hits.length > 2 && plot(hits.slice(0, 50), [...request.vector], metric));
  // Negative distances have no lower bound, so the meter ends a little beyond the last hit.
  const [min, max] = !exact ? [0, scores[0]]
    : metric === 'euclidean' ? [1.25 * scores[hits.length - 1] || -1, 0] : [0, Math.max(1, scores[0])];
  yield* hits.map(({ id, meta, score, vector_score, text_score }, i) => ({
    id,
    meta,
    score: h('span', {}, h('meter', { min, max, value: scores[i] }), formatScore(score)),
    vector_score: formatScore(vector_score),
    text_score: formatScore(text_score),
  }));
}

/** Formats a vector score or a text score. The score is undefined if the hit does not appear in that ranking.
 *  @type {(score: any) => string} */
const formatScore = score => (score === undefined ? '–' : toNumber(score).toFixed(4));
