import { codeEditor } from './code.js';
import { diff } from './diff.js';
import { ask, notify, report } from './dialog.js';
import { h, icon, show } from './dom.js';
import { confirmDiscard, drafts } from './drafts.js';
import { keyResource } from './grants.js';
import { parse, pretty } from './json.js';
import { session } from './session.js';
import { streamWhileVisible } from './visible.js';
import { duration, t } from './i18n.js';

/** @typedef {import('../client.js').KissVDB} KissVDB */
/**
 * @typedef {{value: any, revision: any, expires_at_ms?: number | null}} Stored a revision is compared only for equality
 */

/**
 * @typedef {object} Entry a key, a document or a vector
 * @property {string} name
 * @property {string} path an identifier that is unique among all entries
 * @property {string} resource the resource to which the user needs access
 * @property {boolean} [derived] whether the entry is computed from other data, and so is read-only
 * @property {any} [template] the initial value of a new entry
 * @property {(db: KissVDB) => Promise<Stored | undefined>} read
 * @property {(value: any, options: {if_revision: any, ttl_ms?: number, keep_ttl?: boolean}) =>
 *   Promise<Stored | undefined>} write
 * @property {(options: {if_revision: any}) => Promise<any>} remove
 * @property {import('../client.js').Selection} selection selects a stream that includes the entry's changes
 * @property {(data: any) => boolean} concerns tells whether an event of that stream may have changed the entry
 */

/**
 * Returns the entry of a key.
 * @param {string} key
 * @returns {Entry}
 */
export const keyEntry = key => ({
  name: key,
  path: `state/${key}`.replace(/^state\/doc:([^:]+):/, 'doc/$1/'),
  resource: keyResource(key),
  derived: key.startsWith('docidx:'),
  read: db => db.get(key),
  write: async (value, options) => ({ ...await session.db.put(key, value, options), value }),
  remove: options => session.db.delete(key, options),
  selection: { key_prefix: key },
  concerns: data => data.key === key,
});

/** Handles the keydown events of a form.
 *  @param {KeyboardEvent} event */
export function submitOnCtrlS(event) {
  if (!(event.ctrlKey || event.metaKey) || event.key !== 's') return;
  event.preventDefault();
  /** @type {HTMLFormElement} */ (event.currentTarget).requestSubmit();
}

/** @typedef {'mine' | 'stored' | 'merge'} Choice */

/** Shows the user's version of an item beside the stored version, which is undefined if the item has been deleted.
 *  @type {(name: string, mine: string, stored?: string, mergeable?: boolean) => Promise<Choice | undefined>} */
export async function askConflict(name, mine, stored, mergeable = false) {
  const body = [
    diff({ title: t('Yours'), text: mine }, { title: t('Stored'), text: stored ?? t('(deleted)') }),
    mergeable && h('p', {}, t('Keep mine writes all of your version, and so undoes the other changes.'), ' ',
      t('Merge shows the stored row with your edits, for you to check and save.')),
  ];
  const title = t('Somebody else has changed {name}', { name });
  const others = { stored: t('Take the stored one'), ...mergeable && { merge: t('Merge') } };
  const answer = await ask({ title, body, wide: 'wide', action: t('Keep mine'), others });
  return answer && /** @type {Choice} */ (answer.other ?? 'mine');
}

/**
 * An editor for a value. It shows concurrent changes, never overwrites them without asking, and keeps unsaved edits as
 * a draft.
 */
export class Editor {
  #entry;
  #owner;
  #href = location.hash;
  /** The stored version, or undefined if the item does not exist.
   *  @type {Stored | undefined} */ #stored;
  /** The revision on which the text is based, or 0 for a new item.
   *  @type {any} */ #base = 0;
  /** The contents of the input fields before any edits. */
  #clean = { text: '', ttl: '' };
  /** @type {Promise<void> | undefined} */ #saving;
  #code = codeEditor('json', {
    'aria-label': t('Value in JSON'), placeholder: t('Value in JSON'), readonly: true, oninput: () => this.#update(),
  });
  #ttl = h('input', {
    type: 'number',
    min: 0,
    step: 'any',
    placeholder: t('never'),
    'aria-label': t('Expires after seconds'),
    oninput: () => this.#update(),
  });
  #facts = h('p', { class: 'facts' });
  #problem = h('p', { class: 'error', role: 'alert' });
  #conflict = h('div', { class: 'news', role: 'status', hidden: true }, t('Somebody else has changed this.'), ' ',
    h('button', { type: 'button', onclick: () => this.#resolve().catch(report) }, t('Compare')));
  #expiry = h('label', {}, t('Expires after'), this.#ttl, 's');
  #discard = h('button', { type: 'button', onclick: () => this.#revert().catch(report) }, t('Discard'));
  #delete = h('button', { class: 'danger quiet', type: 'button', onclick: () => this.#remove() }, t('Delete'));
  #save = h('button', { class: 'primary', title: 'Ctrl+S' }, t('Save'));
  #footer = h('footer');

  /**
   * @param {Entry} entry
   * @param {{signal: AbortSignal, changed: (now?: Stored) => void, close: () => void}} owner
   */
  constructor(entry, owner) {
    this.#entry = entry;
    this.#owner = owner;
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      if (this.#saving || this.#save.disabled || !this.#save.isConnected) return;
      this.#saving = this.#write().finally(() => { this.#saving = undefined; });
    };
    this.element = h('form', { class: 'editor', onsubmit, onkeydown: submitOnCtrlS },
      h('header', {}, h('div', {}, h('h2', {}, h('bdi', {}, entry.name)), this.#facts),
        h('button', { class: 'plain', type: 'button', 'aria-label': t('Close'), onclick: owner.close }, icon('close'))),
      this.#conflict, this.#code.element, this.#problem, this.#footer);
    this.#follow().catch(error => { if (!owner.signal.aborted) this.#problem.textContent = error.message; });
  }

  get #edited() { return this.#code.text !== this.#clean.text || this.#ttl.value !== this.#clean.ttl; }

  /** Loads the value and its draft, and then shows concurrent changes. */
  async #follow() {
    const entry = this.#entry;
    const { signal } = this.#owner;
    const before = session.db.offset;
    const stored = await entry.read(session.db);
    if (signal.aborted) return;
    const draft = drafts.all.get(entry.path);
    this.#accept(stored);
    if (draft?.text !== undefined) {
      [this.#code.text, this.#ttl.value, this.#base] = [draft.text, draft.ttl ?? this.#clean.ttl, draft.revision];
      this.#observe(stored);
    }
    if (!stored) this.#code.field.focus();
    const db = session.background.with({ signal, retry_ms: 60_000 });
    let seen = before || db.offset;
    const events = streamWhileVisible(db, { ...entry.selection, since: seen }, signal);
    for await (const { type, offset, data } of events) {
      if (type !== 'gap' && (offset <= seen || !entry.concerns(data))) continue;
      await this.#saving;
      seen = db.offset;
      const base = this.#base;
      const now = await entry.read(db);
      if (base !== this.#base) continue; // A save has completed during the read, so the result is stale.
      this.#observe(now, data.reason === 'other_cluster');
    }
  }

  /** Shows the stored version, unless it would replace edits.
   *  @param {Stored | undefined} now
   *  @param {boolean} [otherCluster] whether `now` is from another cluster, whose revisions are not comparable */
  #observe(now, otherCluster) {
    // If the revision is the same, only the expiry can have changed.
    if ((now?.revision ?? 0) === this.#base && !(now && otherCluster)) {
      if ((now?.expires_at_ms ?? 0) !== (this.#stored?.expires_at_ms ?? 0)) this.#owner.changed(now);
      this.#rebase(now);
    } else if (!this.#edited) {
      this.#adopt(now);
      this.#facts.animate({ opacity: [0.2, 1] }, 600);
    } else {
      this.#conflict.hidden = false;
      this.#update();
    }
  }

  /** Shows a version that somebody else may have written, in the editor and in its table.
   *  @param {Stored | undefined} now */
  #adopt(now) {
    this.#accept(now);
    this.#owner.changed(now);
  }

  /** Replaces the contents of the input fields with the version `now`.
   *  @param {Stored | undefined} now */
  #accept(now) {
    this.#code.text = pretty(now ? now.value : this.#entry.template);
    this.#ttl.value = this.#clean.ttl;
    this.#rebase(now);
  }

  /** Makes `now` the version on which the edits are based.
   *  @param {Stored | undefined} now */
  #rebase(now) {
    const ttl = now?.expires_at_ms ? `${Math.max(0, Math.round((now.expires_at_ms - Date.now()) / 1000))}` : '';
    if (this.#ttl.value === this.#clean.ttl) this.#ttl.value = ttl;
    [this.#stored, this.#base] = [now, now?.revision ?? 0];
    this.#clean = { text: pretty(now ? now.value : this.#entry.template), ttl };
    this.#conflict.hidden = true;
    this.#update();
  }

  /** Stores the draft, and shows the state and the possible actions. */
  #update() {
    const { path, resource, derived } = this.#entry;
    const stored = this.#stored;
    const edited = this.#edited;
    const { text } = this.#code;
    const may = (/** @type {import('./grants.js').Action} */ action) =>
      !derived && session.grants.may(action, resource);
    const writable = may(stored ? 'update' : 'create');
    const ttl = this.#ttl.value === this.#clean.ttl ? undefined : this.#ttl.value;
    drafts.set(path, edited ? { text, ttl, revision: this.#base, href: this.#href } : undefined);
    this.#facts.textContent = [!stored && t('Does not exist yet'),
      typeof stored?.revision === 'number' && t('Revision {revision}', { revision: stored.revision }),
      stored?.expires_at_ms &&
        t('expires in {time}', { time: duration(Math.max(0, stored.expires_at_ms - Date.now())) }),
      !writable && t('read-only'), edited && t('not saved')].filter(Boolean).join(' · ');
    this.#problem.textContent = '';
    try {
      parse(text || 'null');
    } catch (/** @type {any} */ error) {
      this.#problem.textContent = error.message;
    }
    this.#code.field.readOnly = !writable;
    this.#save.disabled = !!this.#problem.textContent || !text.trim();
    const controls = [writable && this.#expiry, edited ? this.#discard : !!stored && may('delete') && this.#delete,
      writable && this.#save].filter(Boolean);
    if (controls.some((control, i) => control !== this.#footer.children[i]) ||
      controls.length !== this.#footer.childElementCount) {
      show(this.#footer, ...controls);
    }
  }

  async #write() {
    const { text } = this.#code;
    const ttl = this.#ttl.value;
    const kept = ttl === this.#clean.ttl && this.#stored?.expires_at_ms;
    const expiry = kept ? { keep_ttl: true } : ttl ? { ttl_ms: Math.round(Number(ttl) * 1000) } : {};
    try {
      const now = await this.#entry.write(parse(text), { if_revision: this.#base, ...expiry });
      this.#clean.ttl = ttl;
      if (this.#code.text === text && this.#ttl.value === ttl) this.#accept(now);
      else this.#rebase(now); // The user has kept editing during the save.
      notify(t('Saved'));
      this.#owner.changed(now);
    } catch (/** @type {any} */ error) {
      if (this.#owner.signal.aborted) report(error);
      else if (error.code === 'revision_mismatch') this.#resolve().catch(report);
      else this.#problem.textContent = error.message;
    }
  }

  /** Lets the user choose between the edited version and the stored one. */
  async #resolve() {
    const theirs = await this.#entry.read(session.background);
    const choice = await askConflict(this.#entry.name, this.#code.text, theirs && pretty(theirs.value));
    if (!choice) return;
    if (choice === 'stored') return this.#adopt(theirs);
    this.#rebase(theirs);
    this.element.requestSubmit();
  }

  async #revert() {
    if (await confirmDiscard(this.#entry.name)) this.#adopt(await this.#entry.read(session.db));
  }

  async #remove() {
    const entry = this.#entry;
    const options = { if_revision: this.#base };
    const title = t('Delete {name}?', { name: entry.name });
    if (!await ask({ title, action: t('Delete'), danger: true, run: () => entry.remove(options) })) return;
    notify(t('Deleted'));
    this.#owner.close();
    drafts.set(entry.path);
    this.#owner.changed();
  }
}
