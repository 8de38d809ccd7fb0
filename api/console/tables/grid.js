import { h, icon, iconButton, show } from '../dom.js';
import { Table } from '../table.js';
import { bytes, t } from '../i18n.js';
import { referenceLinks } from './filter.js';
import { Listing, MAX_COLUMNS } from './listing.js';
import { display, isHex, shorten } from './value.js';

/** @typedef {import('./listing.js').Locator} Locator */

/** The number of hexadecimal digits of a blob in a cell. A UUID fits. */
const BLOB_DIGITS = 32;
/** The number of digits of a longer blob, which leaves room for its size. */
const START_DIGITS = 12;

/** Displays a value with a sign for each line break.
 *  @type {(value: import('./value.js').Value) => string} */
const oneLine = value => display(value).replaceAll('\n', '↵');

/** Names a row for the user.
 *  @type {(locator: Locator) => string} */
export const rowTitle = locator => (typeof locator === 'number'
  ? t('Row {number}', { number: locator + 1 })
  : locator.map(([name, value]) => `${name} ${oneLine(shorten(value, 60))}`).join(', '));

/** @param {import('./value.js').Value} value */
function cell(value) {
  switch (value.kind) {
    case 'null': return h('code', { class: 'null' }, 'NULL');
    case 'number': return h('code', { class: 'numeral' }, value.text);
    case 'blob': case 'bytes':
      return h('code', { class: 'keyword' }, display(value.text.length > BLOB_DIGITS ? shorten(value, START_DIGITS) : value));
    default: return h('bdi', {}, oneLine(value));
  }
}

/** Shows the size of a blob that does not fit its cell, or of a text whose start was not read.
 *  @param {import('./value.js').Value} value */
function cellSize(value) {
  const { text, size = text.length / 2, shortened } = value;
  const shown = isHex(value) ? shortened || text.length > BLOB_DIGITS : shortened && !text;
  return shown && h('small', {}, bytes(size));
}

/** Shows a page of rows and its controls. If it can, it follows the changes of the rows while the tab is visible. */
export class Grid {
  #page;
  #schema;
  #altered;
  #refreshed;
  /** @type {import('./listing.js').ListedRow[]} */ #rows = [];
  #loading = new AbortController();
  #live = h('span', { class: 'role live', hidden: true }, t('Live'));
  #range = h('output', { class: 'facts count' });
  #previous = iconButton('previous', t('Previous page'), () => this.select({ page: `${this.listing.page - 1}` }));
  #next = iconButton('next', t('Next page'), () => this.select({ page: `${this.listing.page + 1}` }));
  controls = h('div', { class: 'pager' }, this.#live, this.#range, this.#previous, this.#next,
    iconButton('refresh', t('Refresh'), () => this.refresh(this.#refreshed)));

  /**
   * @param {import('../console.js').Page} page
   * @param {import('./schema.js').Schema} schema
   * @param {object} owner
   * @param {(name: string, column?: string) => void} owner.open receives the Locator of a clicked row as JSON
   * @param {() => void} owner.altered is called when the definition of the table has changed
   * @param {() => void} owner.refreshed is called when the refresh button has loaded the rows
   */
  constructor(page, schema, { open, altered, refreshed }) {
    this.#page = page;
    this.#schema = schema;
    this.#altered = altered;
    this.#refreshed = refreshed;
    // The fields of the table are the positions of the columns, because a column may have any name.
    const columnAt = (/** @type {string | undefined} */ field) => schema.columns[Number(field)]?.name;
    this.table = new Table({
      heading: '',
      fields: schema.columns.slice(0, MAX_COLUMNS).map(({ name, type, pk }, i) => [`${i}`,
        h('span', { class: 'column' }, pk > 0 && icon('keys'), h('bdi', {}, name), h('small', {}, type))]),
      open: (name, field) => open(name, columnAt(field)),
      sort: field => this.#sort(columnAt(field)),
    });
    page.signal.addEventListener('abort', () => this.#loading.abort());
    document.addEventListener('visibilitychange', () => { if (this.listing.mayBeLive) this.refresh(); },
      { signal: page.signal });
  }

  get listing() { return new Listing(this.#schema, this.#page.params); }

  /** Returns the whole values of a row that has no key.
   *  @param {number} position */
  readAt(position) { return this.listing.readAt(position, this.#rows.find(row => row.locator === position)?.cells); }

  /** Changes parameters of the listing. Unless they name a page, it returns to the first page.
   *  @param {Record<string, string | null>} params */
  select(params) {
    this.#page.set({ page: null, ...params });
    this.table.element.scrollTop = 0;
    this.refresh();
  }

  /** @param {() => void} [loaded] is called when the rows are shown */
  async refresh(loaded) {
    if (this.#page.signal.aborted) return;
    this.#loading.abort();
    this.#loading = new AbortController();
    const { signal } = this.#loading;
    const { listing } = this;
    this.#live.hidden = true;
    if (!await this.#load(listing, signal)) return;
    loaded?.();
    if (!listing.mayBeLive || document.hidden) return;
    try {
      for await (const rows of listing.follow(signal)) {
        if (signal.aborted) return;
        this.#live.hidden = false;
        this.#show(listing, rows);
      }
    } catch { // If the cause is not specific to live queries, an ordinary query reports it.
      if (signal.aborted) return;
      this.#live.hidden = true;
      await this.#load(listing, signal);
    }
  }

  /** Reads and shows the rows, and returns whether it has succeeded.
   *  @type {(listing: Listing, signal: AbortSignal) => Promise<boolean>} */
  async #load(listing, signal) {
    const { sort } = listing;
    const position = this.#schema.columns.findIndex(({ name }) => name === sort?.name);
    this.table.showOrder(sort ? `${sort.desc ? '-' : ''}${position}` : '');
    this.table.element.ariaBusy = 'true';
    this.#previous.disabled = listing.page === 1;
    const outcome = await listing.read().catch((/** @type {Error} */ error) => error);
    if (signal.aborted) return false;
    this.table.element.ariaBusy = 'false';
    if (outcome instanceof Error) {
      this.table.update([], h('p', { class: 'empty error', role: 'alert' }, outcome.message));
      this.#next.disabled = true;
      show(this.#range);
      return false;
    }
    this.#show(listing, outcome);
    return true;
  }

  /** @type {(listing: Listing, rows: import('./listing.js').Rows) => void} */
  #show({ start, conditions }, { rows, more, altered }) {
    if (altered) return this.#altered();
    this.#rows = rows;
    const empty = h('p', { class: 'empty' }, conditions.length ? t('No rows match') : t('No rows'));
    this.table.update(rows.map(({ locator, cells }) => ({
      name: JSON.stringify(locator),
      title: rowTitle(locator),
      label: icon('expand'),
      fields: [...cells].map(([name, value], i) =>
        [`${i}`, h('span', { class: 'cell' },
          cell(value), cellSize(value), ...referenceLinks(this.#schema, name, cells))]),
    })), empty);
    this.#next.disabled = !more;
    const range = rows.length ? t('Rows {first}–{last}', { first: start + 1, last: start + rows.length }) : '';
    if (range !== this.#range.value) this.#range.value = range; // Screen readers announce each assignment.
  }

  /** Cycles through ascending order, descending order and key order.
   *  @param {string} name */
  #sort(name) {
    const { sort } = this.listing;
    if (sort?.name !== name) this.select({ sort: `asc.${name}` });
    else this.select({ sort: sort.desc ? null : `desc.${name}` });
  }
}
