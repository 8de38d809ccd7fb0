import { allOf, facetFilter } from './conditions.js';
import { h, input, show } from './dom.js';
import { brief, parse } from './json.js';
import { session } from './session.js';
import { language, number, t } from './i18n.js';

/** @typedef {import('../client.js').DocumentHit} DocumentHit */
/** @typedef {import('./conditions.js').Filter} Filter */
/** @typedef {[field: string, value: any]} Choice a value of a facet */

/** The languages of a search, with their ISO 639 codes. */
const LANGUAGES = { arabic: 'ar', danish: 'da', dutch: 'nl', english: 'en', finnish: 'fi', french: 'fr', german: 'de',
  hungarian: 'hu', irish: 'ga', italian: 'it', norwegian: 'no', portuguese: 'pt', romanian: 'ro', russian: 'ru',
  spanish: 'es', swedish: 'sv', tamil: 'ta', turkish: 'tr' };

/** How long typing must pause before a search starts, in ms. */
const DEBOUNCE = 80;
const PAGE_SIZE = 100;
/** How many facets are suggested, and how many values of each are shown at first. */
const FACETS = 3;
const FACET_VALUES = 6;

/**
 * Creates the checkbox that turns off the operators in the text of a search. `value` returns the `syntax` to send.
 * @param {import('./console.js').Page} page
 * @param {() => void} [onchange]
 */
export function syntaxCheckbox(page, onchange) {
  const checked = page.params.get('syntax') === 'plain';
  const box = h('input', { name: 'syntax', type: 'checkbox', checked, onchange });
  const title = t('Quotes, minus signs and stars have no meaning.');
  /** @type {() => 'plain' | undefined} */ const value = () => (box.checked ? 'plain' : undefined);
  return { label: h('label', { class: 'check', title }, box, t('Plain text')), value };
}

/**
 * Creates the menu that chooses the `language` of a search or a question.
 * @param {import('./console.js').Page} page
 * @param {string} name the parameter of the URL that holds the choice
 * @param {Record<string, string>} first the labels of the options before the languages, by their values
 * @param {() => void} onchange
 */
export function languageMenu(page, name, first, onchange) {
  const names = new Intl.DisplayNames(language, { type: 'language' });
  const options = Object.entries(LANGUAGES).map(([value, code]) => h('option', { value }, names.of(code)));
  const select = h('select', { name, 'aria-label': t('Language'), onchange },
    ...Object.entries(first).map(([value, label]) => h('option', { value }, label)),
    ...options.sort((a, b) => a.text.localeCompare(b.text, language)));
  select.value = page.params.get(name) ?? '';
  return select;
}

/**
 * Creates the search box of a collection of documents, and its facets. Their state is in the URL.
 * @param {import('./console.js').Page} page
 * @param {string} collection
 * @param {import('./sample.js').Sample} sample
 * @param {HTMLElement} count shows the number of matches
 * @param {() => void} changed
 */
export function searchBox(page, collection, sample, count, changed) {
  /** @type {Choice[]} */ let chosen = parse(page.params.get('chosen') ?? '[]');
  let timer = 0;
  let latest = 0;
  const update = () => {
    clearTimeout(timer);
    page.set({
      text: text.value,
      syntax: syntax.value() ?? null,
      language: select.value,
      facets: fields.value,
      chosen: chosen.length ? JSON.stringify(chosen) : null,
    });
    if (!page.signal.aborted) changed();
  };
  const text = input(t('Search: words, "a phrase", -without'),
    { name: 'text', value: page.params.get('text') ?? '', type: 'search', oninput: () => {
      clearTimeout(timer);
      timer = setTimeout(update, DEBOUNCE);
    } });
  const syntax = syntaxCheckbox(page, update);
  const fields = input(t('Facets: brand, tags'), {
    name: 'facets', value: page.params.get('facets') ?? '', onchange: update,
  });
  const select = languageMenu(page, 'language', { '': t('Exact words') }, update);
  const facets = h('div', { class: 'facets', tabindex: -1 });

  const active = () => !!(text.value.trim() || fields.value.trim() || chosen.length);

  /** @param {Choice} choice */
  function toggle(choice) {
    const others = chosen.filter(other => !same(other, choice));
    chosen = others.length < chosen.length ? others : [...chosen, choice];
    facets.focus(); // Move the focus, because the clicked button is about to be replaced.
    update();
  }

  /**
   * Returns the hits, which are fetched in pages, and shows their facets. It returns undefined if the box is empty.
   * @param {() => Filter | undefined} filter may throw
   * @param {string[]} [sort] the fields to sort by; ties are ordered by relevance
   */
  function search(filter, sort) {
    const id = ++latest;
    if (active()) return hits(filter, sort && [...new Set([...sort, '-$score'])], () => id === latest);
    show(facets);
    return undefined;
  }

  /**
   * @type {(filter: () => Filter | undefined, sort: string[] | undefined, current: () => boolean) =>
   *   AsyncGenerator<DocumentHit, void>}
   */
  async function* hits(filter, sort, current) {
    const documents = session.db.documents(collection);
    const seen = new Set();
    try {
      const query = { text: text.value, syntax: syntax.value(), prefix: true, language: select.value || undefined, sort,
        filter: allOf([filter(), ...chosen.map(choice => facetFilter(...choice))]) };
      const named = fields.value.split(',').map(field => field.trim()).filter(Boolean);
      const counted = new Set([
        ...named.length ? named : (await sample.categories()).slice(0, FACETS), ...chosen.map(([field]) => field),
      ]);
      const exact = await byID(collection, query);
      for (let offset = 0, total = 1; offset < total;) {
        const found = await documents.search({
          ...query,
          limit: PAGE_SIZE,
          offset,
          highlight: true,
          facets: !offset && counted.size ? [...counted] : undefined,
        });
        if (!offset && current()) {
          show(facets, ...facetList(found.facets ?? {}, chosen, toggle));
          show(count, t('Matches: {count}', { count: found.count + exact.uncounted }));
        }
        // Skip duplicates, because a concurrent write may shift the pages.
        yield* [...exact.hits, ...found.hits].filter(({ id }) => !seen.has(id) && seen.add(id));
        offset += found.hits.length;
        total = found.hits.length && found.count;
      }
    } catch (error) {
      if (!seen.size && current()) show(facets, ...facetList({}, chosen, toggle));
      throw error;
    }
  }

  const onsubmit = (/** @type {Event} */ event) => event.preventDefault();
  const form = h('form', { class: 'filter search', role: 'search', onsubmit }, text, syntax.label, select, fields);
  return { form, facets, active, search, hasText: () => !!text.value.trim() };
}

/**
 * Looks up the document whose id is the text of a search. `uncounted` is 1 if the search itself does not find it.
 * @param {string} collection
 * @param {{text: string, filter?: Filter}} query
 * @returns {Promise<{hits: DocumentHit[], uncounted: number}>}
 */
async function byID(collection, query) {
  const documents = session.background.documents(collection);
  const filter = allOf([query.filter, { $id: query.text.trim() }]);
  for await (const document of documents.find(filter)) {
    const { hits } = await documents.search({ ...query, filter, highlight: true });
    return hits.length ? { hits, uncounted: 0 } : { hits: [{ ...document, score: 0 }], uncounted: 1 };
  }
  return { hits: [], uncounted: 0 };
}

/** @type {(a: Choice, b: Choice) => boolean} */
const same = (a, b) => JSON.stringify(a) === JSON.stringify(b);

/**
 * Creates a row of buttons for each facet. A selected value keeps its button even if nothing matches, so that the user
 * can deselect it.
 * @param {Record<string, {value: any, count: number}[]>} facets
 * @param {Choice[]} chosen
 * @param {(choice: Choice) => void} toggle
 */
function facetList(facets, chosen, toggle) {
  const byField = new Map(Object.entries(facets));
  for (const [field, value] of chosen) {
    const values = byField.get(field) ?? [];
    const found = values.find(other => same([field, other.value], [field, value]));
    byField.set(field, [found ?? { value, count: 0 }, ...values.filter(other => other !== found)]);
  }
  return [...byField].filter(([, values]) => values.length).map(([field, values]) => {
    const buttons = values.map(({ value, count }) => h('button', {
      'aria-pressed': `${chosen.some(choice => same(choice, [field, value]))}`, onclick: () => toggle([field, value]),
    }, h('bdi', { class: 'name' }, value && typeof value === 'string' ? value : brief(value)),
      h('small', {}, number(count))));
    const rest = buttons.splice(FACET_VALUES);
    const more = h('button', { class: 'more', onclick: () => {
      more.replaceWith(...rest);
      rest[0].focus();
    } }, t('{count} more', { count: rest.length }));
    return h('div', { role: 'group', 'aria-label': field }, h('bdi', { class: 'facts' }, field),
      h('div', {}, ...buttons, rest.length > 0 && more));
  });
}
