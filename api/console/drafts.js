import { ask } from './dialog.js';
import { t } from './i18n.js';

/**
 * @typedef {object} Draft
 * @property {string} [text]
 * @property {import('./tables/form.js').RowDraft} [row] replaces the text in the draft of an SQL row
 * @property {string} href the URL of the view that shows the draft
 * @property {string} [label] shown in place of the name
 * @property {string} [ttl] the content of the expiry field, if it was changed
 * @property {number | string} [revision] the revision of the stored value on which the text is based
 */

/** How long typing must pause before the drafts are stored, in ms. Storing a large draft would delay each keystroke. */
const STORE_DELAY = 500;

/**
 * Unsaved edits, keyed by the name of the edited item. They are kept in sessionStorage, so they survive a reload.
 *
 * Dispatches `change` when a draft is added or removed.
 */
class Drafts extends EventTarget {
  /** @type {Map<string, Draft>} */ all = new Map(JSON.parse(sessionStorage.getItem('drafts') ?? '[]'));
  #timer = 0;

  constructor() {
    super();
    addEventListener('pagehide', () => { if (this.#timer) this.store(); });
  }

  /**
   * @param {string} name
   * @param {Draft} [draft] the new draft, or undefined to remove the draft
   */
  set(name, draft) {
    const { size } = this.all;
    if (draft) this.all.set(name, draft);
    else if (!this.all.delete(name)) return;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.store(), STORE_DELAY);
    if (size !== this.all.size) this.dispatchEvent(new Event('change'));
  }

  /** Stores the drafts without delay. */
  store() {
    clearTimeout(this.#timer);
    this.#timer = 0;
    const entries = [...this.all].map(entry => JSON.stringify(entry));
    sessionStorage.removeItem('drafts');
    for (const { length } of [...entries].sort((a, b) => b.length - a.length)) {
      try {
        return sessionStorage.setItem('drafts', `[${entries.filter(entry => entry.length <= length)}]`);
      } catch { // The storage is full. The largest draft stays only in memory, and the page warns before it is unloaded.
      }
    }
  }
}

export const drafts = new Drafts();

/** @param {string} name */
export const confirmDiscard = name =>
  ask({ title: t('Discard your changes to {name}?', { name }), action: t('Discard'), danger: true });
