import { ask, copy, report } from './dialog.js';
import { h, icon, show } from './dom.js';
import { session } from './session.js';
import { status } from './status.js';
import { language, number, t } from './i18n.js';
import { access } from './views/access.js';
import { backup } from './views/backup.js';
import { cluster } from './views/cluster.js';
import { documents } from './views/documents.js';
import { keys } from './views/keys.js';
import { live } from './views/live.js';
import { sql } from './views/sql.js';
import { vectors } from './views/vectors.js';

/**
 * @typedef {object} Page the argument of a view's open function
 * @property {HTMLElement} root
 * @property {HTMLElement} tools the toolbar next to the title
 * @property {URLSearchParams} params of the URL
 * @property {AbortSignal} signal aborts when another view is opened
 * @property {(values: Record<string, string | null>) => void} set changes parameters; null or '' removes one
 * @property {(values: Record<string, string>) => void} go reopens the view with these parameters
 */

/** @type {{id: import('./dom.js').Icon, title: string, open: (page: Page) => any}[]} */
const VIEWS = [
  { id: 'cluster', title: t('Cluster'), open: cluster },
  { id: 'live', title: t('Live'), open: live },
  { id: 'keys', title: t('Keys'), open: keys },
  { id: 'documents', title: t('Documents'), open: documents },
  { id: 'vectors', title: t('Vectors'), open: vectors },
  { id: 'sql', title: t('SQL'), open: sql },
  { id: 'backup', title: t('Backup'), open: backup },
  { id: 'access', title: t('Access'), open: access },
];

const main = h('main', { tabindex: -1 }), banner = h('div', { class: 'banner', role: 'alert', hidden: true });
const summary = h('p', { class: 'summary', role: 'status' }), request = h('footer', { class: 'request' });
const links = VIEWS.map(({ id, title }, i) => (
  h('a', { href: `#/${id}`, title: `${title} (${i + 1})`, 'aria-keyshortcuts': `${i + 1}` }, icon(id), h('span', {}, title))
));
let closing = new AbortController(), prompting = false;

/** Opens the view that the URL names. */
async function open() {
  const [id, search] = location.hash.slice(2).split('?'), view = VIEWS.find(view => view.id === id) ?? VIEWS[0];
  const params = new URLSearchParams(search), root = h('div', { class: `view ${view.id}` }), tools = h('div', { class: 'tools' });
  closing.abort();
  closing = new AbortController();
  const { signal } = closing, url = () => `#/${view.id}?${params}`.replace(/\?$/, '');
  for (const link of links) {
    link.removeAttribute('aria-current');
    if (link.hash !== `#/${view.id}`) continue;
    link.setAttribute('aria-current', 'page');
    link.scrollIntoView({ block: 'nearest', inline: 'center' });
  }
  document.title = `${view.title} · KissVDB`;
  session.last = undefined;
  showRequest();
  show(main, h('header', {}, h('h1', {}, view.title), tools), root);
  const set = (/** @type {Record<string, string | null>} */ values) => {
    for (const [name, value] of Object.entries(values)) {
      if (value) params.set(name, value);
      else params.delete(name);
    }
    if (!signal.aborted) history.replaceState(null, '', url());
  };
  const go = (/** @type {Record<string, string>} */ values) => {
    history.pushState(null, '', `#/${view.id}?${new URLSearchParams(values)}`);
    open();
  };
  try {
    await view.open({ root, tools, params, signal, set, go });
  } catch (/** @type {any} */ error) {
    if (!signal.aborted) show(root, h('p', { class: 'error', role: 'alert' }, error.message));
  }
}

/** Prompts for the API key or a token, unless the prompt is already open. */
async function unlock() {
  if (prompting) return;
  prompting = true;
  const answer = await ask({ title: t('Key or token'), action: t('Open'), body: [
    h('p', {}, t('It stays in the memory of this page, and is gone when you close it.')),
    h('input', { name: 'key', type: 'password', required: true, 'aria-label': t('Key or token'), autocomplete: 'off' })],
  run: async ({ key }) => {
    session.key = key.trim();
    await session.background.call('GET', '/v1/state', { query: { limit: 1 } }); // allowed for every valid key and token
  } });
  prompting = false;
  if (answer) start();
}

function start() {
  status.poll();
  open();
}

/** Shows the cluster's status, and links to other nodes if this one is unreachable. */
function showStatus() {
  const { view, error } = status, leader = view?.leader;
  const others = view?.members.filter(({ id, url }) => id !== view.node && /^https?:/.test(url)) ?? [];
  const unreachable = error?.code === 'unreachable', down = view?.members.filter(member => !member.reachable) ?? [];
  const warning = unreachable ? t('This node does not answer. Continue on') : !error && view && !leader ? t('No node leads. Nothing can be written.') : '';
  if (error?.code === 'unauthorized') unlock();
  banner.hidden = !warning;
  show(banner, warning, ...(unreachable ? others.map(({ id, url }) => h('a', { href: `${url}/${location.hash}` }, id)) : []));
  summary.className = `summary ${warning ? 'bad' : down.length ? 'warn' : view ? 'good' : ''}`;
  show(summary, view ? h('span', {}, `${view.node} · ${t('{up} of {all} nodes', { up: view.members.length - down.length, all: view.members.length })}`) : '…',
    view && h('small', {}, leader ? t('{name} leads', { name: leader }) : t('Nobody leads')));
}

/** Shows the last request, with a button that copies it as a curl command. */
function showRequest() {
  const { last } = session;
  request.hidden = !last;
  if (!last) return;
  const { method, path, ms, error } = last;
  show(request, h('code', { title: path }, h('strong', {}, method), ' ', h('bdi', {}, decodeURIComponent(path))), h('span', { class: error ? 'error' : '' },
    error ?? (ms !== undefined && `${number(Math.round(ms))} ms`)), h('button', { onclick: () => copy(session.command()).catch(report) }, icon('copy'), t('Copy as curl')));
}

/**
 * @param {string} label
 * @param {[value: string, text: string][]} options
 * @param {string} value
 * @param {(value: string) => void} changed
 */
function choice(label, options, value, changed) {
  const select = h('select', { onchange: () => changed(select.value) }, ...options.map(([value, text]) => h('option', { value }, text)));
  select.value = value;
  return h('label', {}, label, select);
}

const theme = (/** @type {string} */ value) => {
  localStorage.setItem('theme', value);
  document.documentElement.dataset.theme = value;
};
theme(localStorage.getItem('theme') ?? '');
document.documentElement.lang = language;
const settings = h('details', { class: 'settings' }, h('summary', {}, t('Settings')),
  choice(t('Reads'), [['', t('see own writes')], ['linearizable', t('linearizable')], ['local', t('local')]], '',
    value => { session.consistency = /** @type {any} */ (value || undefined); open(); }),
  choice(t('Colors'), [['', t('as the system')], ['light', t('light')], ['dark', t('dark')]], localStorage.getItem('theme') ?? '', theme),
  choice(t('Language'), [['en', 'English'], ['es', 'Español']], language, value => { localStorage.setItem('language', value); location.reload(); }),
  h('button', { onclick: unlock }, t('Key or token')), h('a', { href: 'docs' }, t('API pages')));

document.body.prepend(h('nav', { id: 'menu', 'aria-label': t('Views') },
  h('a', { class: 'brand', href: '#/cluster' }, h('img', { src: 'console/icon.svg', alt: '', width: 28, height: 28 }), 'KissVDB'),
  h('div', { class: 'links' }, ...links), summary, settings), h('div', { id: 'content' }, banner, main, request));

session.addEventListener('request', showRequest);
session.addEventListener('denied', unlock);
status.addEventListener('change', showStatus);
addEventListener('hashchange', open);
addEventListener('keydown', event => {
  const typing = /** @type {HTMLElement} */ (event.target).closest('input, textarea, select, dialog');
  if (typing || event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.key === '/') {
    event.preventDefault();
    main.querySelector('input')?.focus();
  } else {
    links[Number(event.key) - 1]?.click();
  }
});
if ('keyed' in document.documentElement.dataset) unlock();
else start();
