import { highlight, inline } from '../code.js';
import { parseFilter } from '../conditions.js';
import { copyable, firstStep } from '../dialog.js';
import { h, input, show } from '../dom.js';
import { arrowNavigation } from '../list.js';
import { pretty } from '../json.js';
import { session } from '../session.js';
import { number, t, time } from '../i18n.js';

/** @typedef {import('../../client.js').Event} Event */

/** The number of changes that the list keeps. */
const MAX_EVENTS = 300;
/** How long changes are collected before they are shown, in ms. */
const DRAW_INTERVAL = 100;

const TYPES = ['state_updated', 'state_touched', 'state_deleted', 'vector_collection_created',
  'vector_collection_deleted', 'vector_added', 'vector_upserted', 'vector_updated', 'vector_deleted', 'sql_executed'];

/** @param {import('../console.js').Page} page */
export function live(page) {
  const field = (/** @type {string} */ name, /** @type {string} */ label) =>
    input(label, { name, value: page.params.get(name) ?? '' });
  const onsubmit = (/** @type {SubmitEvent} */ event) => event.preventDefault();
  const form = h('form', { class: 'filter', onchange: restart, onsubmit },
    h('select', { name: 'since', 'aria-label': t('Start') }, h('option', { value: 'last' }, t('Last 100 changes')),
      h('option', { value: 'now' }, t('From now on')), h('option', { value: 'oldest' }, t('From the oldest'))),
    h('select', { name: 'types', 'aria-label': t('Type') }, h('option', { value: '' }, t('All types')),
      ...TYPES.map(type => h('option', { selected: type === page.params.get('types') }, type))),
    field('key_prefix', t('Key begins with')), field('collection', t('Collection')),
    field('filter', t('Filter, such as {example}', { example: '{"city":"Lima"}' })),
    field('tables', t('SQL tables')));
  const list = arrowNavigation(h('ul', { class: 'events' }));
  const count = h('output', { class: 'facts' });
  const problem = h('p', { class: 'error', role: 'alert' });
  const pause = h('button', { 'aria-pressed': 'false', onclick: () => {
    paused = !paused;
    pause.setAttribute('aria-pressed', `${paused}`);
    pause.textContent = paused ? t('Continue') : t('Pause');
    draw();
  } }, t('Pause'));
  show(page.tools, count, pause, h('button', { onclick: () => {
    show(list);
    total = 0;
  } }, t('Clear')));
  show(page.root, form, problem, list,
    firstStep('live', t('Waiting for changes'), t('Every write on any node appears here at once.'),
      copyable(`kissvdb put hello '"world"'`)));

  /** @type {Event[]} */ let waiting = [];
  let paused = false;
  let total = 0;
  let recent = 0;
  let drawing = 0;
  let reading = new AbortController();
  page.signal.addEventListener('abort', () => {
    reading.abort();
    clearInterval(clock);
    clearTimeout(drawing);
  });
  const clock = setInterval(() => {
    const backlog = paused && waiting.length ? ` · ${t('{count} waiting', { count: waiting.length })}` : '';
    count.textContent = `${t('Changes: {count} · {rate} per second', { count: total, rate: recent })}${backlog}`;
    recent = 0;
  }, 1_000);

  /** Renders the changes since the last call. Only the newest are rendered, however many there are. */
  function draw() {
    drawing = 0;
    if (paused) return;
    list.prepend(...waiting.slice(-MAX_EVENTS).reverse().map(row));
    waiting = [];
    while (list.childElementCount > MAX_EVENTS) list.lastElementChild?.remove();
  }

  async function restart() {
    reading.abort();
    reading = new AbortController();
    const { signal } = reading;
    const { since, ...selection } = Object.fromEntries(Object.entries(formValues()).filter(([, value]) => value));
    show(list);
    problem.textContent = '';
    [waiting, total] = [[], 0];
    try {
      const { filter, types, tables } = selection;
      const options = { ...selection, ...(filter && { filter: parseFilter(filter) }), ...(types && { types: [types] }),
        ...(tables && { tables: tables.split(',').map(name => name.trim()) }),
        since: since === 'last' ? Math.max(0, await head() - 100) : since };
      session.record({ method: 'GET', path: '/v1/stream', call: { query: options } });
      const db = session.background.with({ signal, retry_ms: 60_000 });
      for await (const event of db.stream(/** @type {any} */ (options))) {
        total++;
        recent++;
        waiting.push(event);
        if (waiting.length > 2 * MAX_EVENTS) waiting.splice(0, MAX_EVENTS);
        drawing ||= setTimeout(draw, DRAW_INTERVAL);
      }
    } catch (/** @type {any} */ error) {
      if (!signal.aborted) problem.textContent = error.message;
    }
  }

  const formValues = () => /** @type {Record<string, string>} */ (Object.fromEntries(new FormData(form)));
  form.addEventListener('change', () => {
    const { since, ...rest } = formValues();
    page.set(rest);
  });
  restart();
}

/** Returns the latest offset, which every response carries. */
async function head() {
  await session.background.call('GET', '/v1/state', { query: { limit: 1 } });
  return session.background.offset;
}

/** @param {{reason: string, dropped: number}} gap */
function describeGap({ reason, dropped }) {
  if (reason === 'other_cluster') return t('Later changes are from another cluster');
  if (reason === 'restored') return t('The cluster was restored from a backup');
  return t('{count} changes are no longer kept', { count: dropped });
}

/** @param {Event} event */
function row(event) {
  const { type, offset, ts_ms, data } = event;
  const gap = type === 'gap';
  const name = gap ? describeGap(data) : data.key ?? [data.collection, data.id].filter(Boolean).join('/') ?? '';
  const kind = gap ? 'gap' : type.endsWith('deleted') ? 'deleted' : type.split('_')[0];
  const content = data.value ?? data.meta ??
    (type === 'sql_executed' ? data.tables
      : type === 'state_touched' ? { expires_at_ms: data.expires_at_ms } : data.reason);
  const toggle = () => {
    const open = item.querySelector('pre');
    if (open) open.remove();
    else item.append(h('pre', {}, highlight(pretty(event))));
    button.setAttribute('aria-expanded', `${!open}`);
  };
  const button = h('button', { 'aria-expanded': 'false', onclick: toggle }, h('time', {}, ts_ms ? time(ts_ms) : ''),
    h('small', {}, number(offset)),
    h('span', { class: `type ${kind}` }, type), h('bdi', { class: 'name' }, name),
    h('bdi', { class: 'value' }, content !== undefined && inline(content)));
  const item = h('li', { class: gap ? 'gap' : '' }, button);
  return item;
}
