import { ask, copy, firstStep, report } from './dialog.js';
import { h, icon, show } from './dom.js';
import { confirmDiscard, drafts } from './drafts.js';
import { HOME, MEMBERS, session } from './session.js';
import { status } from './status.js';
import { language, number, t } from './i18n.js';
import { access } from './views/access.js';
import { backup } from './views/backup.js';
import { cluster } from './views/cluster.js';
import { documents } from './views/documents.js';
import { keys } from './views/keys.js';
import { live } from './views/live.js';
import { rows } from './views/rows.js';
import { sql } from './views/sql.js';
import { vectors } from './views/vectors.js';

/**
 * @typedef {object} Page the argument of a view's open function
 * @property {HTMLElement} root
 * @property {HTMLElement} tools the toolbar next to the title
 * @property {URLSearchParams} params the parameters in the URL
 * @property {AbortSignal} signal aborts when another view is opened
 * @property {(values: Record<string, string | null>) => void} set changes parameters; null or '' removes one
 * @property {(values: Record<string, string>) => void} go reopens the view with these parameters
 * @property {() => void} reopen reopens the view with its current parameters
 * @property {(loss: () => string | undefined) => void} guard asks the user before leaving the view whenever the
 *   callback `loss` returns a description of what would be lost
 */

/** A view is offered if the user may read a resource that begins with `reads`.
 *  @type {{id: import('./dom.js').Icon, title: string, open: (page: Page) => any, reads: string}[]} */
const VIEWS = [
  { id: 'cluster', title: t('Cluster'), open: cluster, reads: 'cluster' },
  { id: 'live', title: t('Live'), open: live, reads: '' },
  { id: 'keys', title: t('Keys'), open: keys, reads: 'state/' },
  { id: 'documents', title: t('Documents'), open: documents, reads: 'doc/' },
  { id: 'vectors', title: t('Vectors'), open: vectors, reads: 'vector/' },
  { id: 'sql', title: t('SQL'), open: page => (page.params.has('table') ? rows(page) : sql(page)), reads: 'sql' },
  { id: 'backup', title: t('Backup'), open: backup, reads: '*' },
  { id: 'access', title: t('Access'), open: access, reads: '' },
];

const main = h('main', { tabindex: -1 });
const banner = h('div', { class: 'banner', role: 'alert', hidden: true });
const summary = h('p', { class: 'summary', role: 'status' });
const request = h('footer', { class: 'request' });
const links = VIEWS.map(({ id, title }, i) => (
  h('a', { href: `#/${id}`, title: `${title} (${i + 1})`, 'aria-keyshortcuts': `${i + 1}` }, icon(id),
    h('span', {}, title))
));
const unsaved = h('nav', { class: 'unsaved', 'aria-label': t('Not saved') });
const keyed = 'keyed' in document.documentElement.dataset;
let closing = new AbortController();
let prompting = false;
/** The open view. `showURL` puts its URL into the address bar, and `loss` describes what would be lost by leaving it.
 *  @type {{showURL: () => void, loss?: () => string | undefined} | undefined} */ let current;

/** Opens the view that the URL names, unless the user chooses to stay. */
async function navigate() {
  const text = current?.loss?.();
  if (!text) return open();
  const leave = await ask({ title: t('Leave this view?'), body: [h('p', {}, text)], action: t('Leave'), danger: true });
  if (leave) return open();
  current?.showURL();
}

/** Opens the view that the URL names. */
async function open() {
  const offered = VIEWS.filter(view => session.grants.mayAny('read', view.reads));
  links.forEach((link, i) => { link.hidden = !offered.includes(VIEWS[i]); });
  const [id, search] = location.hash.slice(2).split('?');
  const view = VIEWS.find(view => view.id === id) ?? offered.find(view => view.reads) ?? VIEWS[0];
  const params = new URLSearchParams(search);
  const root = h('div', { class: `view ${view.id}` });
  const tools = h('div', { class: 'tools' });
  closing.abort();
  closing = new AbortController();
  const { signal } = closing;
  // The address changes before the event hashchange aborts the signal. From that moment on, the view must not touch it.
  let { hash } = location;
  const isAddressed = () => location.hash === hash;
  const showURL = () => {
    const url = `#/${view.id}?${params}`.replace(/\?$/, '');
    if (url !== location.hash) history.replaceState(null, '', url);
    hash = location.hash;
  };
  for (const link of links) {
    link.removeAttribute('aria-current');
    if (link.hash !== `#/${view.id}`) continue;
    link.setAttribute('aria-current', 'page');
    link.scrollIntoView({ block: 'nearest', inline: 'center' });
  }
  document.title = `${view.title} · KissVDB`;
  session.clear();
  /** @type {NonNullable<typeof current>} */ const opened = { showURL };
  current = opened;
  show(main, h('header', {}, h('h1', {}, view.title), tools), root);
  const set = (/** @type {Record<string, string | null>} */ values) => {
    for (const [name, value] of Object.entries(values)) {
      if (value) params.set(name, value);
      else params.delete(name);
    }
    if (!signal.aborted && isAddressed()) showURL();
  };
  const go = (/** @type {Record<string, string>} */ values) => {
    if (!isAddressed()) return;
    history.pushState(null, '', `#/${view.id}?${new URLSearchParams(values)}`);
    open();
  };
  const reopen = () => { if (isAddressed()) open(); };
  try {
    await view.open({ root, tools, params, signal, set, go, reopen, guard: loss => { opened.loss = loss; } });
  } catch (/** @type {any} */ error) {
    if (signal.aborted) return;
    if (error.code === 'unauthorized') unlock();
    if (error.code !== 'not_enabled') return show(root, h('p', { class: 'error', role: 'alert' }, error.message));
    show(tools);
    show(root, firstStep(view.id, t('Turned off on this node'), error.message));
  }
}

/** Prompts for the API key or a token, unless the prompt is already open. */
async function unlock() {
  if (prompting) return;
  prompting = true;
  const answer = await ask({ title: t('Key or token'), action: t('Open'), body: [
    h('p', {}, t('This tab keeps it until you close the tab.')),
    h('input', {
      name: 'key', type: 'password', required: true, 'aria-label': t('Key or token'), autocomplete: 'off',
    })],
  run: async ({ key }) => {
    await session.verify(key.trim());
    session.key = key.trim();
  } });
  prompting = false;
  if (answer) start();
}

function start() {
  status.poll();
  open();
}

/** Removes the key and all else that the tab has stored. The browser asks first if there are unsaved edits. */
function forget() {
  drafts.store(); // A delayed store would undo the removal.
  sessionStorage.clear();
  location.reload();
}

/** Returns messages about the problems that keep the page from working, the most general first.
 *  @returns {string[]} */
function failures() {
  const { view, error, whyLeaderless } = status;
  if (error?.code === 'unreachable') return [t('This page reaches no node. It keeps trying.')];
  if (error || !view || view.leader) return [];
  const reason = whyLeaderless ? [`${view.node}: ${whyLeaderless}`] : [];
  return [t('No node leads. Nothing can be written.'), ...reason];
}

/** Links to the open view in the console of a node.
 *  @type {(name: string, url: string) => HTMLElement} */
function consoleLink(name, url) {
  return h('a', { href: `${url}/${location.hash}`, target: '_blank' }, t('Open {name}', { name }));
}

/** Shows the messages in `failed`, and tells the user if the page has failed over to another node.
 *  @param {string[]} failed */
function showBanner(failed) {
  const { view, error } = status;
  const content = h('div', {}, ...failed.map(text => h('p', {}, text)));
  if (error?.code === 'unreachable') {
    content.firstElementChild?.append(...MEMBERS.map(({ id, urls }) => consoleLink(id, urls[0])));
  } else if (session.url !== HOME && view?.members.some(member => !member.reachable)) {
    const text = t('The node of this page stopped answering. The page continues on {name}.', { name: view.node });
    content.append(h('p', {}, text, consoleLink(view.node, session.url)));
  }
  banner.hidden = !content.hasChildNodes();
  banner.classList.toggle('bad', failed.length > 0);
  // Leave an unchanged banner alone, so that selected text stays selected and screen readers announce it once.
  if (!content.isEqualNode(banner.firstChild)) show(banner, content);
}

/** Shows the cluster's status. */
function showStatus() {
  const { view, error } = status;
  const leader = view?.leader;
  const unreachable = error?.code === 'unreachable';
  const down = view?.members.filter(member => !member.reachable) ?? [];
  const failed = failures();
  if (error?.code === 'unauthorized') unlock();
  showBanner(failed);
  summary.className = `summary ${failed.length ? 'bad' : down.length ? 'warn' : error ? '' : 'good'}`;
  if (unreachable || !view) {
    return show(summary, unreachable ? t('Not connected') : error ? '…' : t('Connected'),
      !error && h('small', {}, new URL(session.url).host));
  }
  const all = view.members.length;
  const members = all ? t('{up} of {all} nodes', { up: all - down.length, all }) : t('not a member');
  show(summary, h('span', {}, `${view.node} · ${members}`),
    h('small', {}, leader ? t('{name} leads', { name: leader }) : t('Nobody leads')));
}

/** Shows a link to each unsaved edit. */
function showDrafts() {
  const discard = async (/** @type {string} */ name, /** @type {string} */ label) => {
    if (!await confirmDiscard(label)) return;
    drafts.set(name);
    navigate(); // Reload the open view, which may be showing the discarded edit.
  };
  unsaved.hidden = !drafts.all.size;
  show(unsaved, h('small', {}, t('Not saved')), ...[...drafts.all].map(([name, { href, label = name }]) => h('div', {},
    h('a', { href, title: label }, h('bdi', {}, label)),
    h('button', { class: 'plain', 'aria-label': t('Discard'), onclick: () => discard(name, label) }, icon('close')))));
}

/** Shows the last request, with a button that copies it as a curl command. */
function showRequest() {
  const { last } = session;
  request.hidden = !last;
  if (!last) return;
  const { method, path, ms, error } = last;
  show(request, h('code', { title: path }, h('strong', {}, method), ' ', h('bdi', {}, decodeURIComponent(path))),
    h('span', { class: error ? 'error' : '' }, error ?? (ms !== undefined && `${number(Math.round(ms))} ms`)),
    h('button', { onclick: () => copy(session.command()).catch(report) }, icon('copy'), t('Copy as curl')));
}

/**
 * @param {string} label
 * @param {[value: string, text: string][]} options
 * @param {string} value
 * @param {(value: string) => void} changed
 */
function choice(label, options, value, changed) {
  const select = h('select', { onchange: () => changed(select.value) },
    ...options.map(([value, text]) => h('option', { value }, text)));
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
    value => {
      session.consistency = /** @type {any} */ (value || undefined);
      navigate();
    }),
  choice(t('Colors'), [['', t('as the system')], ['light', t('light')], ['dark', t('dark')]],
    localStorage.getItem('theme') ?? '', theme),
  choice(t('Language'), [['en', 'English'], ['es', 'Español']], language, value => {
    localStorage.setItem('language', value);
    location.reload();
  }),
  h('button', { onclick: unlock }, t('Key or token')), keyed && h('button', { onclick: forget }, t('Forget the key')),
  h('a', { href: 'docs', target: '_blank' }, t('API pages')));

document.body.prepend(h('nav', { id: 'menu', 'aria-label': t('Views') },
  h('a', { class: 'brand', href: '#/' }, h('img', { src: 'console/icon.svg', alt: '', width: 28, height: 28 }),
    'KissVDB'),
  h('div', { class: 'links' }, ...links), unsaved, summary, settings),
  h('div', { id: 'content' }, banner, main, request));

session.addEventListener('request', showRequest);
session.addEventListener('denied', unlock);
status.addEventListener('change', showStatus);
drafts.addEventListener('change', showDrafts);
addEventListener('hashchange', () => {
  session.release();
  navigate();
});
for (const type of ['click', 'input']) {
  addEventListener(type, ({ target }) => { if (!request.contains(/** @type {Node} */ (target))) session.release(); },
    { capture: true });
}
addEventListener('beforeunload', event => { if (drafts.all.size || current?.loss?.()) event.preventDefault(); });
addEventListener('keydown', event => {
  const typing = /** @type {HTMLElement} */ (event.target).closest('input, textarea, select, dialog');
  if (typing || event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.key === '/') {
    event.preventDefault();
    main.querySelector('input')?.focus();
  } else if (links[Number(event.key) - 1]?.hidden === false) {
    links[Number(event.key) - 1].click();
  }
});
showDrafts();
if (keyed && !session.key) unlock();
else start();
