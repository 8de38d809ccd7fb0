import { h, show } from './dom.js';
import { t } from './i18n.js';

/** The number of items appended at a time. */
const PAGE_SIZE = 100;

/**
 * Fills a list lazily as the user scrolls, so that it can have any length.
 *
 * @template T
 * @param {HTMLElement} list
 * @param {AsyncIterable<T> | Iterable<T>} items
 * @param {(item: T) => HTMLElement} row
 * @param {{signal: AbortSignal, empty?: string}} options
 */
export function fill(list, items, row, { signal, empty = t('Nothing here yet') }) {
  const source = (/** @type {any} */ (items)[Symbol.asyncIterator] ?? /** @type {any} */ (items)[Symbol.iterator]).call(items);
  const end = h('li', { class: 'end', 'aria-hidden': 'true' }, '…');
  let adding = false, finished = false, count = 0;
  const add = async () => {
    if (adding || signal.aborted) return;
    adding = true;
    const rows = [];
    try {
      while (rows.length < PAGE_SIZE) {
        const { done, value } = await source.next();
        if (signal.aborted) return;
        if (done) {
          finished = true;
          end.remove();
          if (!count && !rows.length) show(list, h('li', { class: 'empty' }, empty));
          break;
        }
        rows.push(row(value));
      }
    } catch (/** @type {any} */ error) {
      if (signal.aborted) return;
      finished = true;
      show(end, h('span', { class: 'error', role: 'alert' }, error.message));
    }
    count += rows.length;
    if (end.isConnected) end.before(...rows);
    else list.append(...rows);
    adding = false;
    observer.unobserve(end); // fires again if the end is still near
    if (!finished) observer.observe(end);
  };
  const observer = new IntersectionObserver(entries => { if (entries.some(entry => entry.isIntersecting)) add(); }, { rootMargin: '800px' });
  signal.addEventListener('abort', () => {
    observer.disconnect();
    source.return?.();
  });
  show(list, end);
  add();
}

/**
 * Lets the arrow keys, Home and End move the focus between the rows of a list.
 * @param {HTMLElement} list
 */
export function arrowNavigation(list) {
  list.addEventListener('keydown', event => {
    const row = /** @type {HTMLElement} */ (event.target).closest('li, tr');
    /** @type {Record<string, Element | null | undefined>} */
    const to = { ArrowDown: row?.nextElementSibling, ArrowUp: row?.previousElementSibling, Home: list.firstElementChild, End: list.lastElementChild };
    const next = to[event.key]?.querySelector('button');
    if (!next) return;
    event.preventDefault();
    next.focus();
  });
  return list;
}
