import { fragments } from '../client.js';
import { h, input, show } from './dom.js';
import { brief, isObject, parse } from './json.js';
import { session } from './session.js';
import { language, number, t } from './i18n.js';

/** @typedef {import('../client.js').DocumentHit} DocumentHit */
/** @typedef {{text: string, match: boolean}} Fragment */
/** @typedef {[field: string, value: any]} Choice a value of a facet */

/** The languages of a search, with their ISO 639 codes. */
const LANGUAGES = { arabic: 'ar', danish: 'da', dutch: 'nl', english: 'en', finnish: 'fi', french: 'fr', german: 'de',
  hungarian: 'hu', irish: 'ga', italian: 'it', norwegian: 'no', portuguese: 'pt', romanian: 'ro', russian: 'ru',
  spanish: 'es', swedish: 'sv', tamil: 'ta', turkish: 'tr' };

/** How long typing must pause before a search starts, in ms. */
const DEBOUNCE = 200;
const PAGE_SIZE = 100;
/** How many facets are suggested, and how many values of each are shown at first. */
const FACETS = 3, FACET_VALUES = 6;
/** The characters of a snippet before its first match, those whose matches are compared, and all. */
const LEAD = 40, WINDOW = 120, LENGTH = 400;

/**
 * Creates the search box of a collection of documents, and its facets. Their state is in the URL.
 * @param {import('./console.js').Page} page
 * @param {string} collection
 * @param {HTMLElement} count shows the number of matches
 * @param {() => void} changed
 */
export function searchBox(page, collection, count, changed) {
  /** @type {Choice[]} */ let chosen = parse(page.params.get('chosen') ?? '[]');
  /** @type {Promise<string[]> | undefined} */ let suggested;
  let timer = 0, latest = 0;
  const update = () => {
    clearTimeout(timer);
    page.set({ text: text.value, language: select.value, facets: fields.value, chosen: chosen.length ? JSON.stringify(chosen) : null });
    if (!page.signal.aborted) changed();
  };
  const text = input(t('Search: words, "a phrase", -without'), { name: 'text', value: page.params.get('text') ?? '', type: 'search', oninput: () => {
    clearTimeout(timer);
    timer = setTimeout(update, DEBOUNCE);
  } });
  const fields = input(t('Facets: brand, tags'), { name: 'facets', value: page.params.get('facets') ?? '', onchange: update });
  const names = new Intl.DisplayNames(language, { type: 'language' });
  const options = Object.entries(LANGUAGES).map(([value, code]) => h('option', { value }, names.of(code)));
  const select = h('select', { name: 'language', 'aria-label': t('Language'), onchange: update },
    h('option', { value: '' }, t('Exact words')), ...options.sort((a, b) => a.text.localeCompare(b.text, language)));
  select.value = page.params.get('language') ?? '';
  const facets = h('div', { class: 'facets', tabindex: -1 });

  const active = () => !!(text.value.trim() || fields.value.trim() || chosen.length);

  /** @param {Choice} choice */
  function toggle(choice) {
    const others = chosen.filter(other => !same(other, choice));
    chosen = others.length < chosen.length ? others : [...chosen, choice];
    facets.focus(); // the button is about to be replaced
    update();
  }

  /**
   * Returns the hits, which are fetched in pages, and shows their facets. It returns undefined if the box is empty.
   * @param {Record<string, any>} filter
   */
  function search(filter) {
    const id = ++latest;
    if (active()) return hits(filter, () => id === latest);
    show(facets);
    return undefined;
  }

  /** @type {(filter: Record<string, any>, current: () => boolean) => AsyncGenerator<DocumentHit, void>} */
  async function* hits(filter, current) {
    const conditions = chosen.map(([field, value]) => ({ $or: [{ [field]: { $eq: value } }, { [field]: { $contains: value } }] }));
    if (Object.keys(filter).length) conditions.push(/** @type {any} */ (filter));
    const query = { text: text.value, language: select.value || undefined, filter: conditions.length ? { $and: conditions } : undefined };
    const documents = session.db.documents(collection), seen = new Set();
    try {
      const named = fields.value.split(',').map(field => field.trim()).filter(Boolean);
      const counted = new Set([...named.length ? named : await (suggested ??= suggestFacets(collection)), ...chosen.map(([field]) => field)]);
      for (let offset = 0, total = 1; offset < total;) {
        const found = await documents.search({ ...query, limit: PAGE_SIZE, offset, highlight: true, facets: !offset && counted.size ? [...counted] : undefined });
        if (!offset && current()) {
          show(facets, ...facetList(found.facets ?? {}, chosen, toggle));
          show(count, t('Matches: {count}', { count: found.count }));
        }
        yield* found.hits.filter(({ id }) => !seen.has(id) && seen.add(id)); // a write may shift the pages
        offset += found.hits.length;
        total = found.hits.length && found.count;
      }
    } catch (error) {
      if (!seen.size && current()) show(facets, ...facetList({}, chosen, toggle));
      throw error;
    }
  }

  const form = h('form', { class: 'filter search', role: 'search', onsubmit: (/** @type {Event} */ event) => event.preventDefault() }, text, select, fields);
  return { form, facets, active, search };
}

/** @type {(a: Choice, b: Choice) => boolean} */
const same = (a, b) => JSON.stringify(a) === JSON.stringify(b);

/**
 * Returns the top-level fields whose values are short and repeat in a sample of the documents.
 * @param {string} collection
 */
async function suggestFacets(collection) {
  /** @type {Map<string, string[]>} */ const values = new Map();
  try {
    for await (const { doc } of session.background.documents(collection).find(undefined, { limit: PAGE_SIZE })) {
      for (const [field, value] of Object.entries(isObject(doc) ? doc : {})) {
        const scalars = [value].flat().filter(element => typeof element !== 'object' && element !== '');
        values.set(field, [...values.get(field) ?? [], ...scalars.map(element => JSON.stringify(element))]);
      }
    }
  } catch { // the search reports what is wrong
  }
  const fits = (/** @type {string[]} */ all) => (
    new Set(all).size > 1 && new Set(all).size <= all.length * 2 / 3 && all.every(value => value.length <= 40));
  return [...values].filter(([field, all]) => /^[^$]/.test(field) && fits(all)).slice(0, FACETS).map(([field]) => field);
}

/**
 * Creates a row of buttons for each facet. A chosen value has one even if nothing matches, so that it can be undone.
 * @param {Record<string, {value: any, count: number}[]>} facets
 * @param {Choice[]} chosen
 * @param {(choice: Choice) => void} toggle
 */
function facetList(facets, chosen, toggle) {
  const byField = new Map(Object.entries(facets));
  for (const [field, value] of chosen) {
    const values = byField.get(field) ?? [], found = values.find(other => same([field, other.value], [field, value]));
    byField.set(field, [found ?? { value, count: 0 }, ...values.filter(other => other !== found)]);
  }
  return [...byField].filter(([, values]) => values.length).map(([field, values]) => {
    const buttons = values.map(({ value, count }) => h('button', {
      'aria-pressed': `${chosen.some(choice => same(choice, [field, value]))}`, onclick: () => toggle([field, value]),
    }, h('bdi', { class: 'name' }, value && typeof value === 'string' ? value : brief(value)), h('small', {}, number(count))));
    const rest = buttons.splice(FACET_VALUES);
    const more = h('button', { class: 'more', onclick: () => { more.replaceWith(...rest); rest[0].focus(); } }, t('{count} more', { count: rest.length }));
    return h('div', { role: 'group', 'aria-label': field }, h('bdi', { class: 'facts' }, field), h('div', {}, ...buttons, rest.length > 0 && more));
  });
}

/**
 * Returns the passage in a top-level field of a hit that matches best, or undefined if the field has no highlights.
 * @param {DocumentHit} hit
 * @param {string} field
 */
export function snippet(hit, field) {
  const paths = Object.keys(hit.highlights ?? {}).filter(path => path === field || path.startsWith(`${field}.`));
  const [best] = paths.map(path => passage(fragments(hit, path))).sort((a, b) => b.weight - a.weight);
  return best && h('bdi', { class: 'snippet' }, ...best.parts.map(({ text, match }) => (match ? h('mark', {}, text) : text)));
}

/**
 * Returns the part of a string in which the distinct matches are longest, because long words tend to be the rare ones.
 * @param {Fragment[]} all
 */
function passage(all) {
  const weights = all.map(({ match }, i) => {
    const words = match ? take(all.slice(i, i + WINDOW), WINDOW).filter(part => part.match).map(part => part.text.toLowerCase()) : [];
    return [...new Set(words)].join('').length;
  });
  const weight = weights.reduce((a, b) => Math.max(a, b), 0), start = weights.indexOf(weight);
  const before = all.slice(0, start), reverse = (/** @type {Fragment[]} */ parts) => (
    parts.map(({ text, match }) => ({ text: [...text].reverse().join(''), match })).reverse());
  return { weight, parts: [...reverse(take(reverse(before), LEAD)), ...take(all.slice(start), LENGTH)] };
}

/**
 * Returns about `length` characters of fragments. It cuts between words if it can, and marks the cut with an ellipsis.
 * @type {(all: Fragment[], length: number) => Fragment[]}
 */
function take(all, length) {
  const parts = [];
  for (const { text, match } of all) {
    if (!match && text.length > length) {
      return [...parts, { text: `${[...text].slice(0, Math.max(length, 0)).join('').replace(/\s\S*$/, '')}…`, match }];
    }
    parts.push({ text, match });
    length -= text.length;
  }
  return parts;
}
