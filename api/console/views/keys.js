import { browse } from '../browse.js';
import { inline } from '../code.js';
import { ask, copyable, firstStep } from '../dialog.js';
import { field, h, icon, input, show } from '../dom.js';
import { keyEntry } from '../editor.js';
import { session } from '../session.js';
import { duration, number, t } from '../i18n.js';

/** @typedef {import('../../client.js').Item} Item */
/** @typedef {{folder: string, count: number}} Folder `count` is at most PAGE_SIZE */

const PAGE_SIZE = 100;
/** Sorts after every other character. */
const LAST = '\u{10FFFF}';
/** These key prefixes are hidden, because they belong to documents, which have their own view. */
const HIDDEN = ['doc:', 'docidx:'];

/** @param {import('../console.js').Page} page */
export function keys(page) {
  const path = h('nav', { class: 'path', 'aria-label': t('Folders') });
  const writer = session.grants.mayAny('write', 'state/');
  const prefix = input(t('Begins with …'), { type: 'search', value: page.params.get('prefix') ?? '', oninput: () => {
    page.set({ prefix: prefix.value });
    refresh();
  } });
  const enter = (/** @type {string} */ prefix) => () => page.go(prefix ? { prefix } : {});
  const folders = () => prefix.value.match(/[^:/]*[:/]/g) ?? [];
  const relative = (/** @type {string} */ key) =>
    (key.startsWith(prefix.value) && key.slice(folders().join('').length)) || key;
  const create = async () => {
    const answer = await ask({
      title: t('New key'),
      action: t('Continue'),
      body: [field(t('Key'), { name: 'key', required: true, value: prefix.value })],
    });
    if (answer) open(answer.key);
  };
  const add = () => writer && h('button', { class: 'primary', onclick: create }, t('New key'));
  const { view, refresh, open, start } = browse(page, {
    param: 'key',
    table: { heading: t('Key'), columns: { value: t('Value'), expiry: t('Expires') } },
    caption: path,
    items: () => {
      show(path, h('button', { onclick: enter('') }, t('All keys')),
        ...folders()
          .map((name, i, all) => h('button', { onclick: enter(all.slice(0, i + 1).join('')) }, h('bdi', {}, name))));
      return children(prefix.value);
    },
    row: (/** @type {Item | Folder} */ item) => ('folder' in item ? {
      name: item.folder, enter: enter(item.folder),
      label: h('span', { class: 'folder' }, icon('folder'), h('bdi', {}, relative(item.folder))),
      cells: [h('small', {},
        t('Keys: {count}', { count: `${number(item.count)}${item.count === PAGE_SIZE ? '+' : ''}` }))],
    } : {
      name: item.key, label: relative(item.key), cells: [
        inline(item.value), item.expires_at_ms && duration(Math.max(0, item.expires_at_ms - Date.now())),
      ],
    }),
    empty: () =>
      (prefix.value ? h('p', { class: 'empty' }, t('No key begins with this')) : firstStep('keys', t('No keys yet'),
        t('A key holds any JSON value, and may expire. Names with : or / form folders.'), add(),
        writer && copyable(`kissvdb put greeting:en '"hello"'`))),
    entry: keyEntry,
    edited: (key, now) => ({ key, expires_at_ms: null, ...now }),
    remove: writer && (keys => session.db.commit(keys.map(key => ({ op: 'state.delete', key })))),
  });
  show(page.tools, prefix, add());
  show(page.root, view);
  start();
}

/**
 * Yields the keys and folders directly below a prefix. It reads at most two pages of a folder, and skips the rest.
 * @param {string} prefix
 * @returns {AsyncGenerator<Item | Folder, void>}
 */
async function* children(prefix) {
  /** @type {Folder | undefined} */ let open;
  const visible = () => (open && !HIDDEN.includes(open.folder) ? [open] : []);
  for (let after; ;) {
    /** @type {Item[]} */ const items = await session.db.call('GET', '/v1/state',
      { query: { prefix, after, limit: PAGE_SIZE } });
    for (const item of items) {
      const end = item.key.slice(prefix.length).search(/[:/]/);
      const folder = end < 0 ? undefined : item.key.slice(0, prefix.length + end + 1);
      if (folder !== open?.folder) {
        yield* visible();
        open = folder === undefined ? undefined : { folder, count: 0 };
      }
      if (open) open.count = Math.min(open.count + 1, PAGE_SIZE);
      else yield item;
    }
    if (items.length < PAGE_SIZE) return yield* visible();
    const { key } = items[PAGE_SIZE - 1];
    const beyond = `${open?.folder}${LAST}`;
    const skip = open && (open.count === PAGE_SIZE || !visible().length) && !key.startsWith(beyond);
    after = skip ? beyond : key;
  }
}
