import { browse } from '../browse.js';
import { ask } from '../dialog.js';
import { h, show } from '../dom.js';
import { brief } from '../json.js';
import { session } from '../session.js';
import { duration, t } from '../i18n.js';

/** @typedef {import('../../client.js').Item} Item */

/** @param {import('../console.js').Page} page */
export function keys(page) {
  const prefix = h('input', { type: 'search', value: page.params.get('prefix') ?? '', placeholder: t('Begins with …'),
    'aria-label': t('Begins with …'), autocomplete: 'off', spellcheck: 'false', oninput: () => {
      page.set({ prefix: prefix.value });
      refresh();
    } });
  const { view, refresh, open, start } = browse(page, {
    param: 'key',
    items: () => session.db.list(prefix.value),
    row: (/** @type {Item} */ { key, value, expires_at_ms }) => ({
      name: key, value: brief(value), note: expires_at_ms ? duration(Math.max(0, expires_at_ms - Date.now())) : undefined,
    }),
    entry: key => ({
      name: key,
      key,
      read: () => session.db.get(key),
      write: (value, options) => session.db.put(key, value, options),
      remove: options => session.db.delete(key, options),
    }),
    empty: t('No keys'),
  });
  const create = async () => {
    const answer = await ask({ title: t('New key'), action: t('Continue'),
      body: [h('label', {}, t('Key'), h('input', { name: 'key', required: true, value: prefix.value, autocomplete: 'off', spellcheck: 'false' }))] });
    if (answer) open(answer.key);
  };
  show(page.tools, prefix, h('button', { class: 'primary', onclick: create }, t('New key')));
  show(page.root, view);
  start();
}
