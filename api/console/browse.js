import { h, show } from './dom.js';
import { edit } from './editor.js';
import { brief } from './json.js';
import { arrowNavigation, fill } from './list.js';
import { t } from './i18n.js';

/** @typedef {import('./console.js').Page} Page */
/** @typedef {import('./editor.js').Entry} Entry */

/**
 * Shows a list next to an editor for the selected item. On narrow screens, the editor covers the list.
 *
 * @template T
 * @param {Page} page
 * @param {object} options
 * @param {string} options.param the URL parameter that holds the selected item
 * @param {() => AsyncIterable<T> | Iterable<T>} options.items
 * @param {(item: T) => {name: string, value: any, note?: string}} options.row
 * @param {(name: string) => Omit<Entry, 'changed' | 'close'>} options.entry
 * @param {string} [options.empty]
 */
export function browse(page, { param, items, row, entry, empty }) {
  const list = arrowNavigation(h('ul', { class: 'rows' }));
  const container = h('section', { class: 'detail' });
  let listing = new AbortController(), editing = new AbortController();
  page.signal.addEventListener('abort', () => { listing.abort(); editing.abort(); });

  function refresh() {
    listing.abort();
    listing = new AbortController();
    const { signal } = listing;
    fill(list, items(), item => {
      const { name, value, note } = row(item);
      const button = h('button', { 'aria-current': name === page.params.get(param) ? 'true' : undefined, onclick: () => open(name) },
        h('bdi', { class: 'name' }, name), note && h('small', {}, note), h('bdi', { class: 'value' }, value));
      button.dataset.name = name;
      return h('li', {}, button);
    }, { signal, empty });
  }

  /** @param {string | null} name null = nothing */
  function open(name) {
    page.set({ [param]: name });
    editing.abort();
    editing = new AbortController();
    view.classList.toggle('open', name !== null);
    for (const button of list.querySelectorAll('button')) {
      if (button.dataset.name === name) button.setAttribute('aria-current', 'true');
      else button.removeAttribute('aria-current');
    }
    if (name === null) return show(container, h('p', { class: 'empty' }, t('Select something to see it here')));
    edit(container, { ...entry(name), close: () => open(null), changed: now => {
      const value = list.querySelector('[aria-current] .value');
      if (now && value) value.textContent = brief(now.value);
      else refresh();
    } }, editing.signal);
  }

  const view = h('div', { class: 'browse' }, list, container);
  return { view, refresh, open, start: () => { refresh(); open(page.params.get(param)); } };
}
