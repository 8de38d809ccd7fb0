import { ask } from './dialog.js';
import { t } from './i18n.js';

/**
 * @typedef {object} Draft
 * @property {string} text
 * @property {string} href the URL of the view that shows the draft
 * @property {string} [ttl] the content of the expiry field, if it was changed
 * @property {number | string} [revision] the revision of the stored value on which the text is based
 */

/**
 * Unsaved edits, keyed by the name of the edited item. They are kept in sessionStorage, so they survive a reload.
 *
 * Dispatches `change` when a draft is added or removed.
 */
class Drafts extends EventTarget {
  /** @type {Map<string, Draft>} */ all = new Map(JSON.parse(sessionStorage.getItem('drafts') ?? '[]'));

  /**
   * @param {string} name
   * @param {Draft} [draft] the new draft, or undefined to remove the draft
   */
  set(name, draft) {
    const { size } = this.all;
    if (draft) this.all.set(name, draft);
    else if (!this.all.delete(name)) return;
    try {
      sessionStorage.setItem('drafts', JSON.stringify([...this.all]));
    } catch { // The storage is full. The drafts stay in memory, and the page warns before it is unloaded.
      sessionStorage.removeItem('drafts');
    }
    if (size !== this.all.size) this.dispatchEvent(new Event('change'));
  }
}

export const drafts = new Drafts();

/** @param {string} name */
export const confirmDiscard = name =>
  ask({ title: t('Discard your changes to {name}?', { name }), action: t('Discard'), danger: true });
