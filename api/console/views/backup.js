import { copyable, download, notify, report } from '../dialog.js';
import { h, show } from '../dom.js';
import { session } from '../session.js';
import { bytes, duration, dateTime, number, t } from '../i18n.js';

/** How often the backup's lag is polled, in ms. */
const POLL_INTERVAL = 5_000;

/** @typedef {{time: string, offset: number, bytes: number, log_until?: string}} Saved */

/** @param {import('../console.js').Page} page */
export async function backup(page) {
  const age = h('dl', { class: 'figures' });
  const hint = h('div');
  const saved = h('div');
  const start = h('button', { onclick: () => add(start, saved, page.signal) }, t('Back up now'));
  const save = h('button', { class: 'primary', onclick: () => saveBackup(save, page.signal) }, t('Download a backup'));
  show(page.root,
    h('section', { class: 'panel' }, h('h2', {}, t('Continuous backup')), age, hint, saved),
    h('section', { class: 'panel' }, h('h2', {}, t('One file')),
      h('p', {}, t('All data as it is at one moment. The cluster continues to work meanwhile.')), h('div', {}, save)),
    h('section', { class: 'panel' }, h('h2', {}, t('On the command line')),
      command(t('Keep many backups in a folder or bucket:'), 'kissvdb backup backups/'),
      command(t('List them:'), 'kissvdb backup list backups/'),
      command(t('Restore one in an empty folder:'), 'kissvdb restore backups/ --data-dir DIR')));
  const poll = async () => {
    const metric = await session.metrics();
    const offset = metric('kissvdb_backup_offset');
    const seconds = metric('kissvdb_backup_age_seconds') ?? 0;
    const head = metric('kissvdb_applied_offset') ?? 0;
    if (offset === undefined) {
      return show(hint,
        command(t('There is none. To have every change saved within seconds, start all nodes with:'),
          'BACKUP_TO=s3://my-bucket/kissvdb'));
    }
    /** @type {[string, string][]} */ const facts = [
      [t('Behind'), seconds ? duration(seconds * 1000) : t('up to date')],
      [t('Saved up to offset'), number(offset)],
      [t('Changes since then'), number(Math.max(0, head - offset))],
    ];
    show(age, ...facts.map(([name, value]) =>
      h('div', {}, h('dt', {}, name), h('dd', { class: seconds > 60 ? 'error' : '' }, value))));
  };
  const timer = setInterval(() => poll().catch(() => {}), POLL_INTERVAL);
  page.signal.addEventListener('abort', () => clearInterval(timer));
  session.record({ method: 'GET', path: '/v1/backup', call: {} });
  await poll().catch(error => show(hint, h('p', { class: 'error' }, error.message)));
  if (age.childElementCount) {
    if (session.grants.may('write', '*')) hint.append(start);
    await list(saved).catch(report);
  }
}

/**
 * Starts a full backup to the destination of the continuous backup, and refreshes the list until it is done.
 * @param {HTMLButtonElement} button
 * @param {Element} saved
 * @param {AbortSignal} signal
 */
async function add(button, saved, signal) {
  button.disabled = true;
  try {
    await session.db.call('POST', '/v1/backups');
    while (!signal.aborted && await list(saved)) await new Promise(resolve => setTimeout(resolve, 1_000));
  } catch (error) {
    report(error);
  }
  button.disabled = false;
}

/**
 * Lists the backups, newest first. Returns whether one is in progress.
 * @param {Element} saved
 * @returns {Promise<boolean>}
 */
async function list(saved) {
  const { target, running, error, backups } = await session.db.call('GET', '/v1/backups');
  /** @type {(backup: Saved) => Element} */ const row = backup => h('tr', {},
    h('td', {}, dateTime(backup.time)), h('td', { class: 'number' }, number(backup.offset)),
    h('td', { class: 'number' }, bytes(backup.bytes)), h('td', {}, backup.log_until && dateTime(backup.log_until)));
  show(saved, running && h('p', { role: 'status' }, t('A backup is being made.')),
    error && h('p', { class: 'error', role: 'alert' }, error),
    h('p', {}, t('Backups in {target}:', { target })),
    backups.length > 0 ? h('div', { class: 'table', tabindex: 0 }, h('table', {},
      h('thead', {},
        h('tr', {}, ...[t('Time'), t('Offset'), t('Size'), t('Every change until')].map(name => h('th', {}, name)))),
      h('tbody', {}, ...backups.reverse().map(row)))) : h('p', { class: 'empty' }, t('None yet')));
  return running;
}

/**
 * @param {string} text
 * @param {string} code
 */
const command = (text, code) => h('div', {}, h('p', {}, text), copyable(code));

/**
 * Downloads a backup. Where the browser can write files directly, it is streamed instead of buffered.
 * @param {HTMLButtonElement} button
 * @param {AbortSignal} signal
 */
async function saveBackup(button, signal) {
  const name = `kissvdb-${new Date().toISOString().slice(0, 16).replace(/[:T]/g, '-')}.backup`;
  const label = button.textContent ?? '';
  try {
    const file = await /** @type {any} */ (window).showSaveFilePicker?.({ suggestedName: name });
    button.disabled = true;
    let size = 0;
    const counted = (await session.db.backup()).pipeThrough(new TransformStream({ transform(chunk, controller) {
      size += chunk.length;
      button.textContent = bytes(size);
      controller.enqueue(chunk);
    } }));
    if (file) {
      await counted.pipeTo(await file.createWritable(), { signal });
    } else {
      download(name, await new Response(counted).blob());
    }
    notify(t('Saved: {size}', { size: bytes(size) }));
  } catch (error) {
    report(error);
  }
  button.disabled = false;
  button.textContent = label;
}
