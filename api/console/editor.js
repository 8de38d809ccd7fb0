import { diff } from './diff.js';
import { ask, notify, report } from './dialog.js';
import { h, icon, show } from './dom.js';
import { parse, pretty } from './json.js';
import { session } from './session.js';
import { duration, t } from './i18n.js';

/** @typedef {{value: any, revision: number, expires_at_ms?: number | null}} Stored */

/**
 * @typedef {object} Entry a key or a document
 * @property {string} name
 * @property {string} key its key in the store, by which the stream reports changes
 * @property {() => Promise<Stored | undefined>} read
 * @property {(value: any, options: {if_revision: number, ttl_ms?: number, keep_ttl?: boolean}) => Promise<any>} write
 * @property {(options: {if_revision: number}) => Promise<boolean>} remove
 * @property {(now?: Stored) => void} changed is called with the new stored value
 * @property {() => void} close
 */

/**
 * Shows an editor for a value, and follows concurrent changes. It never overwrites such a change without asking.
 * @param {HTMLElement} container
 * @param {Entry} entry
 * @param {AbortSignal} signal
 */
export async function edit(container, entry, signal) {
  const { name } = entry;
  /** The version being edited; undefined = it does not exist.
   *  @type {Stored | undefined} */ let stored;
  let saving = false, seconds = '';
  const text = h('textarea', { 'aria-label': t('Value in JSON'), spellcheck: 'false', oninput: () => check() });
  const problem = h('p', { class: 'error', role: 'alert' }), facts = h('p', { class: 'facts' });
  const ttl = h('input', { type: 'number', min: 0, step: 'any', placeholder: t('never'), 'aria-label': t('Expires after seconds') });
  const conflict = h('div', { class: 'news', role: 'status', hidden: true });
  const save = h('button', { class: 'primary' }, t('Save')), remove = h('button', { class: 'danger quiet', type: 'button', onclick: drop }, t('Delete'));
  const edited = () => text.value !== (stored ? pretty(stored.value) : '');

  function check() {
    problem.textContent = '';
    try {
      parse(text.value || 'null');
    } catch (/** @type {any} */ error) {
      problem.textContent = error.message;
    }
    save.disabled = !!problem.textContent || !text.value.trim();
  }

  /** @param {Stored | undefined} now */
  function accept(now) {
    stored = now;
    text.value = now ? pretty(now.value) : '';
    ttl.value = seconds = now?.expires_at_ms ? `${Math.max(0, Math.round((now.expires_at_ms - Date.now()) / 1000))}` : '';
    state();
  }

  function state() {
    const expiry = stored?.expires_at_ms;
    show(facts, stored ? t('Revision {revision}', { revision: stored.revision }) : t('Does not exist yet'),
      expiry && ` · ${t('expires in {time}', { time: duration(Math.max(0, expiry - Date.now())) })}`);
    remove.hidden = !stored;
    conflict.hidden = true;
    check();
  }

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    if (save.disabled) return;
    save.disabled = saving = true;
    try {
      const kept = ttl.value === seconds && stored?.expires_at_ms;
      const expiry = kept ? { keep_ttl: true } : ttl.value ? { ttl_ms: Math.round(Number(ttl.value) * 1000) } : {};
      const options = { if_revision: stored?.revision ?? 0, ...expiry };
      await entry.write(parse(text.value), options);
      accept(await entry.read());
      notify(t('Saved'));
      entry.changed(stored);
    } catch (/** @type {any} */ error) {
      if (error.code === 'revision_mismatch') await resolveConflict().catch(report);
      else problem.textContent = error.message;
    }
    save.disabled = saving = false;
  }

  /** Lets the user choose between the edited version and the stored one. */
  async function resolveConflict() {
    const theirs = await entry.read();
    const body = diff({ title: t('Yours'), text: text.value }, { title: t('Stored'), text: theirs ? pretty(theirs.value) : t('(deleted)') });
    const answer = await ask({ title: t('Somebody else has changed {name}', { name }), body: [body], wide: 'wide',
      action: t('Keep mine'), other: t('Take the stored one') });
    if (!answer) return;
    if (answer.other) {
      accept(theirs);
    } else {
      stored = theirs;
      state();
      form.requestSubmit();
    }
  }

  async function drop() {
    const answer = await ask({ title: t('Delete {name}?', { name }), action: t('Delete'), danger: true,
      run: () => entry.remove({ if_revision: stored?.revision ?? 0 }) });
    if (!answer) return;
    notify(t('Deleted'));
    entry.changed();
    entry.close();
  }

  /** Shows concurrent changes, unless they would replace unsaved edits. */
  async function follow() {
    const db = session.background.with({ signal, retry_ms: 60_000 });
    for await (const { type, data } of db.stream({ since: session.db.offset, key_prefix: entry.key, types: ['state_updated', 'state_deleted'] })) {
      if (data.key !== entry.key || data.revision <= (stored?.revision ?? 0) || saving) continue;
      if (!edited()) {
        accept(type === 'state_updated' ? data : undefined);
        entry.changed(stored);
        facts.animate({ opacity: [0.2, 1] }, 600);
      } else {
        show(conflict, t('Somebody else has changed this.'), ' ', h('button', { type: 'button', onclick: () => resolveConflict().catch(report) }, t('Compare')));
        conflict.hidden = false;
      }
    }
  }

  const form = h('form', { class: 'editor', onsubmit: submit, onkeydown: (/** @type {KeyboardEvent} */ event) => {
    if ((event.ctrlKey || event.metaKey) && event.key === 's') submit(event);
  } },
  h('header', {}, h('button', { class: 'plain back', type: 'button', 'aria-label': t('Back'), onclick: entry.close }, icon('back')),
    h('h2', {}, h('bdi', {}, name)), facts),
  conflict, text, problem,
  h('footer', {}, h('label', {}, t('Expires after'), ttl, 's'), remove, save));
  show(container, form);
  try {
    accept(await entry.read());
    if (!stored) text.focus();
    await follow();
  } catch (/** @type {any} */ error) {
    if (!signal.aborted) problem.textContent = error.message;
  }
}
