import { h, show } from './dom.js';

/** The number of items appended at a time. */
const PAGE_SIZE = 100;

/**
 * Fills the body of a table lazily as the user scrolls, so that it can have any length.
 *
 * @template T
 * @param {HTMLElement} body
 * @param {AsyncIterable<T> | Iterable<T>} items
 * @param {(item: T) => HTMLElement} row
 * @param {{signal: AbortSignal, empty: () => void}} options `empty` is called if there are no items
 */
export function fill(body, items, row, { signal, empty }) {
  /** @type {any} */ const iterable = items;
  const source = (iterable[Symbol.asyncIterator] ?? iterable[Symbol.iterator]).call(iterable);
  const note = h('td', { colspan: 100 }, '…');
  const end = h('tr', { class: 'end' }, note);
  const add = async () => {
    observer.disconnect();
    try {
      for (let count = 0; count < PAGE_SIZE; count++) {
        const { done, value } = await source.next();
        if (signal.aborted) return;
        if (done) {
          end.remove();
          if (!body.firstChild) empty();
          return;
        }
        end.before(row(value));
      }
      observer.observe(end); // The observer fires at once if the end of the list is still near the viewport.
    } catch (/** @type {any} */ error) {
      show(note, h('span', { class: 'error', role: 'alert' }, error.message));
    }
  };
  const observer = new IntersectionObserver(entries => { if (entries.some(entry => entry.isIntersecting)) add(); },
    { rootMargin: '800px' });
  signal.addEventListener('abort', () => {
    observer.disconnect();
    source.return?.();
  });
  show(body, end);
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
    const to = {
      ArrowDown: row?.nextElementSibling,
      ArrowUp: row?.previousElementSibling,
      Home: list.firstElementChild,
      End: list.lastElementChild,
    };
    const next = to[event.key]?.querySelector('button');
    if (!next) return;
    event.preventDefault();
    next.focus();
  });
  return list;
}
