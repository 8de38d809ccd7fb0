import { chart } from '../chart.js';
import { ask, copyable, notify, report } from '../dialog.js';
import { h, show } from '../dom.js';
import { session } from '../session.js';
import { status } from '../status.js';
import { bytes, number, t, time } from '../i18n.js';

/** @typedef {import('../status.js').Member} Member */

/** How often the size of the data is polled, in ms. */
const SIZE_INTERVAL = 10_000;

/** The rows of the size panel, with the metrics that give each size. The logs come last.
 *  @type {[label: string, where: string, ...metrics: string[]][]} */
const PARTS = [
  [t('Keys and documents'), t('in memory and on disk'), 'kissvdb_key_bytes'],
  [t('Vectors'), t('on disk, the index also in memory'), 'kissvdb_vector_file_bytes', 'kissvdb_vector_index_bytes'],
  [t('SQL'), t('on disk'), 'kissvdb_sql_file_bytes'],
  [t('Logs'), t('on disk, in addition to the data'), 'kissvdb_stream_segment_bytes', 'kissvdb_raft_log_bytes'],
];

/** The labels of the parts of a node's memory. A part that is not listed is shown by its name.
 *  @type {Record<string, string>} */
const MEMORY_PARTS = {
  keys: t('Keys and documents'),
  vectors: t('Vectors'),
  tombstones: t('Revisions of deleted keys'),
  idempotency_keys: t('Idempotency keys'),
  log: t('Log'),
  indexes: t('Cached indexes'),
  update_indexes: t('Indexes for updates'),
  events: t('Cached events'),
  sql: t('SQL connections'),
  sql_transactions: t('SQL transactions'),
  other: t('Other'),
};

/** @param {import('../console.js').Page} page */
export function cluster(page) {
  const writes = chart(t('Changes per second'), value => number(Math.round(value)));
  const lag = chart(t('Largest lag'), number);
  const latency = chart(t('Time to answer'), value => `${number(Math.round(value))} ms`);
  const cards = h('div', { class: 'cards' });
  const leaders = h('ol', { class: 'leaders' });
  /** @type {Map<string, ReturnType<typeof card>>} */ const shown = new Map();
  show(page.tools, session.grants.may('write', 'cluster') && h('button', { onclick: verify }, t('Compare data')),
    session.grants.may('write', '*') && h('button', { class: 'primary', onclick: add }, t('Add a node')));
  show(page.root, cards, session.grants.may('read', 'metrics') && dataSize(page.signal),
    h('div', { class: 'charts' }, writes.element, lag.element, latency.element),
    h('section', {}, h('h2', {}, t('Leaders')), leaders));

  const update = () => {
    const { view, samples } = status;
    if (!view) {
      if (status.error) show(cards, h('p', { class: 'error', role: 'alert' }, status.error.message));
      return;
    }
    if (!shown.size) show(cards);
    for (const member of view.members) {
      if (!shown.has(member.id)) {
        shown.set(member.id, card(member.id));
        cards.append(/** @type {any} */ (shown.get(member.id)).element);
      }
      shown.get(member.id)?.update(member);
    }
    for (const [id, { element }] of shown) {
      if (view.members.some(member => member.id === id)) continue;
      element.remove();
      shown.delete(id);
    }
    writes.update(samples.slice(1)
      .map(({ at, offset }, i) => Math.max(0, offset - samples[i].offset) * 1000 / (at - samples[i].at)));
    lag.update(samples.map(sample => sample.lag));
    latency.update(samples.map(sample => sample.ms));
    show(leaders, ...status.leaders.map(({ at, leader, term }) => (
      h('li', {}, h('time', {}, time(at)),
        leader ? t('{name} leads, term {term}', { name: leader, term }) : t('Nobody leads'))
    )).reverse());
  };
  status.addEventListener('change', update, { signal: page.signal });
  session.record({ method: 'GET', path: '/v1/cluster', call: {} });
  update();
}

/**
 * Creates the panel with the size of the data, which every node holds.
 * @param {AbortSignal} signal
 */
function dataSize(signal) {
  const total = h('strong');
  const bar = h('div', { class: 'parts', 'aria-hidden': 'true' });
  const legend = h('dl');
  const update = async () => {
    const metric = await session.metrics();
    const sizes = PARTS.map(([, , ...names]) => names.reduce((sum, name) => sum + (metric(name) ?? 0), 0));
    const data = sizes.slice(0, -1);
    total.textContent = bytes(data.reduce((a, b) => a + b));
    show(bar, ...data.map(size => {
      const part = h('span', { hidden: !size });
      part.style.flexGrow = `${size}`;
      return part;
    }));
    show(legend,
      ...PARTS.map(([label, where], i) =>
        h('div', {}, h('dt', {}, label), h('dd', {}, bytes(sizes[i])), h('dd', { class: 'facts' }, where))));
  };
  const poll = () => update().catch(() => { total.textContent = '–'; });
  const timer = setInterval(() => document.hidden || poll(), SIZE_INTERVAL);
  signal.addEventListener('abort', () => clearInterval(timer));
  poll();
  return h('section', { class: 'card size' }, h('header', {}, h('h2', {}, t('Data on each node')), total), bar, legend);
}

/**
 * Creates the card of a node. It is updated in place, so that its buttons keep the focus.
 * @param {string} id
 */
function card(id) {
  const role = h('span', { class: 'role' });
  const link = h('a', { target: '_blank', rel: 'noreferrer' });
  const facts = h('dl');
  const warnings = h('ul', { class: 'warnings' });
  const parts = memoryParts();
  const lead = h('button', { onclick: () => transferLeadership(id) }, t('Make leader'));
  const remove = h('button', { class: 'danger quiet', onclick: () => removeMember(id) }, t('Remove'));
  const element = h('article', { class: 'card', 'aria-label': id }, h('header', {}, h('h2', {}, id), role), link,
    facts, parts.element, warnings,
    h('footer', {}, session.grants.may('write', 'cluster') && lead, session.grants.may('write', '*') && remove));
  /** @param {Member} member */
  const update = member => {
    const { reachable, url, applied_offset, version, disk_free, memory, memory_limit } = member;
    const leads = member.role === 'leader';
    const halted = member.role === 'halted';
    const stale = !!member.stale_ms;
    element.classList.toggle('down', !reachable);
    role.textContent = !reachable ? t('not reachable') : halted ? t('halted') : stale ? t('stale')
      : leads ? t('leader') : member.voter ? t('follower') : t('read replica');
    role.className = `role ${!reachable || halted || stale ? 'bad' : leads ? 'leader' : ''}`;
    if (url) link.textContent = url.replace(/^https?:\/\//, ''); // A node of 0.5.0 omits unreachable URLs.
    if (/^https?:/.test(url)) link.href = `${url}/${location.hash}`;
    /** @type {[string, string | number | undefined][]} */
    const rows = [
      [t('Free disk'), disk_free && bytes(disk_free)], [t('Version'), version], [t('Offset'), number(applied_offset)],
      [t('Behind'), number(member.lag)],
    ];
    const used = reachable && memory ? bytes(memory) : '–';
    const limit = reachable && memory_limit;
    show(facts, h('div', { class: 'memory' }, h('dt', {}, t('Memory')),
      h('dd', {}, used, limit ? h('small', {}, ` ${t('of {limit}', { limit: bytes(limit) })}`) : ''),
      h('dd', {},
        h('meter', {
          max: limit || 1, high: 0.6 * (limit || 1), value: limit ? memory ?? 0 : 0, 'aria-label': t('Memory'),
        }))),
    ...rows.map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, (reachable && value) || '–'))));
    parts.update(member.memory_parts ?? {});
    const inBanner = id === status.view?.node && status.whyLeaderless ? 'leader' : undefined;
    show(warnings, ...(member.warnings ?? []).filter(({ check }) => check !== inBanner)
      .map(({ check, message }) => h('li', {}, h('strong', {}, check), ' ', message)));
    lead.hidden = leads || !member.voter;
    lead.disabled = !reachable;
  };
  return { element, update };
}

/** Creates the breakdown of a node's memory use, with the largest part first. It omits empty parts. */
function memoryParts() {
  const list = h('ul');
  const element = h('section', { class: 'memory-parts' }, h('h3', {}, t('Parts of the memory')), list);
  /** @param {Record<string, number>} parts */
  const update = parts => {
    const sizes = Object.entries(parts).filter(([, size]) => size > 0).sort(([, a], [, b]) => b - a);
    element.hidden = !sizes.length;
    show(list, ...sizes.map(([name, size]) => (
      h('li', { title: name }, h('span', {}, MEMORY_PARTS[name] ?? name), h('span', {}, bytes(size)))
    )));
  };
  return { element, update };
}

/** @param {string} id */
async function transferLeadership(id) {
  const answer = await ask({ title: t('Make {name} the leader?', { name: id }), action: t('Make leader'),
    body: [h('p', {}, t('Writes pause for a moment. None is lost.'))],
    run: () => session.db.call('POST', '/v1/cluster/leader', { body: { id } }) });
  if (answer) await status.poll();
}

/** @param {string} id */
async function removeMember(id) {
  const answer = await ask({ title: t('Remove {name} from the cluster?', { name: id }), action: t('Remove'),
    danger: true, typed: id,
    body: [h('p', {},
      t('The node refuses all requests from then on, and a restart does not bring it back. Its data stays on its disk.'))],
    run: () => session.db.call('DELETE', `/v1/cluster/members/${encodeURIComponent(id)}`) });
  if (answer) await status.poll();
}

async function add() {
  const peers = status.view?.members.map(({ address }) => address).join(',') ?? '';
  const command = `kissvdb --node-id n4 --cluster-addr HOST:9918 --join ${peers} --data-dir ./data`;
  const answer = await ask({ title: t('Add a node'), action: t('Add'), body: [
    h('p', {}, t('A new node joins by itself. Start it with an empty folder, and otherwise like the other nodes:')),
    copyable(command),
    h('p', {}, t('A node that was removed must be added here before it is started:')),
    h('label', {}, t('Name'), h('input', { name: 'id', required: true, autocomplete: 'off' })),
    h('label', {}, t('Address for the other nodes'),
      h('input', { name: 'address', required: true, placeholder: 'db4:9918', autocomplete: 'off' })),
    h('label', { class: 'check' }, h('input', { name: 'voter', type: 'checkbox', checked: true }), t('It votes'))],
  run: ({ id, address, voter }) =>
    session.db.call('POST', '/v1/cluster/members', { body: { id, address, voter: !!voter } }) });
  if (answer) await status.poll();
}

/** Makes every node compute a checksum of its data at the same offset. */
async function verify() {
  try {
    const { index } = await session.db.call('POST', '/v1/cluster/checksum');
    for (let polls = 0; polls < 30; polls++) {
      await status.poll();
      const members = status.view?.members.filter(member => member.reachable) ?? [];
      const sums = members.map(({ checksum }) => (checksum && checksum.index >= index ? checksum : undefined));
      if (members.length && sums.every(sum => sum && sum.index === sums[0]?.index)) {
        const equal = sums.every(sum => sum?.hash === sums[0]?.hash);
        return notify(equal
          ? t('All {count} nodes hold the same data', { count: sums.length })
          : t('The data of the nodes differs'), equal ? 'done' : 'error');
      }
      await new Promise(resolve => setTimeout(resolve, 300));
    }
    notify(t('Not all nodes have answered yet'), 'error');
  } catch (error) {
    report(error);
  }
}
