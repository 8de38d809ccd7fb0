import { ask, copyable, notify, report } from '../dialog.js';
import { h, iconButton, show } from '../dom.js';
import { confirmDiscard, drafts } from '../drafts.js';
import { submitOnCtrlS } from '../editor.js';
import { session } from '../session.js';
import { t } from '../i18n.js';
import { chooseVersion } from './conflict.js';
import { Field } from './field.js';
import { referenceLinks, tableURL } from './filter.js';
import { rowTitle } from './grid.js';
import { describeImpact, readImpact } from './impact.js';
import {
  comparesAll, deleteStatement, insertStatement, readRow, returnedKey, sameRow, storedColumns, updateStatement,
} from './row.js';
import { expectedType, isWritable } from './schema.js';
import { DEFAULT, NULL, display } from './value.js';
import { REFUSED, countedTooLong, mayInsertAgain, newWrite, send } from './write.js';

/** @typedef {import('./value.js').Values} Values */
/** @typedef {import('./write.js').Write} Write */
/** @typedef {[column: string, value: import('./value.js').Value][]} Entries */
/** @typedef {{base?: Entries, edits: Entries, pending?: Write}} RowDraft */

/**
 * @typedef {object} Owner
 * @property {AbortSignal} signal aborts when the form is closed
 * @property {(position: number) => Promise<Values | undefined>} readAt
 * @property {(name: string | null) => void} open replaces the form with the form of a row, or closes it
 * @property {() => void} changed is called when the rows of the table have changed
 */

/** The name of the row that is yet to be inserted. The name of any other row is its Locator as JSON. */
export const NEW_ROW = 'new';

/**
 * A form that shows, inserts, updates or deletes one row. It writes only what it shows, to a row that is still as it
 * was shown. It keeps unsaved edits as a draft.
 */
export class RowForm {
  #schema;
  #name;
  #owner;
  #title;
  #writable;
  /** @type {import('./listing.js').Locator | undefined} */ #locator;
  /** The version of the row on which the edits are based, or undefined if saving inserts the row.
   *  @type {Values | undefined} */ #base;
  /** A save whose outcome is not known. The fields are locked meanwhile, and saving again repeats the same request.
   *  @type {Write | undefined} */ #pending;
  #busy = false;
  /** @type {Map<string, Field>} */ #fields = new Map();
  /** The edits of the draft whose columns have been renamed or dropped.
   *  @type {Values} */ #stranded = new Map();
  #body = h('div', { class: 'fields', oninput: () => this.#edited() });
  #facts = h('p', { class: 'facts' });
  #problem = h('p', { class: 'error', role: 'alert' });
  #unknown = h('p', { class: 'news', role: 'status', hidden: true },
    t('It is not known whether the row was saved. Save again to find out: it is not written twice.'));
  #outdated = h('p', { class: 'news', role: 'status', hidden: true }, t('Somebody else has changed this.'),
    h('button', { type: 'button', onclick: () => this.#act(async () => this.#resolve(await this.#read())) },
      t('Compare')));
  #discard = h('button', { type: 'button', onclick: () => this.#act(() => this.#revert()) }, t('Discard'));
  #delete = h('button', { type: 'button', class: 'danger quiet', onclick: () => this.#act(() => this.#remove()) },
    t('Delete'));
  #save = h('button', { class: 'primary', title: 'Ctrl+S' }, t('Save'));
  #footer = h('footer', { hidden: true }, this.#discard, this.#delete, this.#save);

  /**
   * @param {import('./schema.js').Schema} schema
   * @param {string} name
   * @param {Owner} owner
   * @param {string} [column] the column whose field gets the focus
   */
  constructor(schema, name, owner, column) {
    this.#schema = schema;
    this.#name = name;
    this.#owner = owner;
    this.#locator = name === NEW_ROW ? undefined : JSON.parse(name);
    this.#title = this.#locator === undefined ? t('New row') : rowTitle(this.#locator);
    this.#writable = isWritable(schema) && typeof this.#locator !== 'number';
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      if (!this.#footer.hidden && !this.#save.disabled) this.#act(() => this.#write());
    };
    this.element = h('form', { class: 'editor row', onsubmit, onkeydown: submitOnCtrlS },
      h('header', {}, h('div', {}, h('h2', {}, h('bdi', {}, this.#title)), this.#facts),
        iconButton('close', t('Close'), () => owner.open(null))),
      this.#body, this.#unknown, this.#outdated, this.#problem, this.#footer);
    this.#act(() => this.#load()).then(() => column !== undefined && this.#fields.get(column)?.focus());
  }

  /** Reads the row again. A form with edits keeps its values, and says whether the stored row has changed. */
  refresh() { this.#act(async () => this.#show(await this.#read(session.db))); }

  /** The URL of the form, which also names its draft. */
  get #href() { return tableURL(this.#schema.name, { row: this.#name }); }

  get #draft() { return drafts.all.get(this.#href)?.row; }

  /** @returns {Values} */
  get #edits() {
    return new Map([...this.#fields].filter(([, field]) => field.edited).map(([name, field]) => [name, field.value]));
  }

  /** Runs an action while the form is locked, and shows its error. It does nothing while another action runs.
   *  @param {() => Promise<void>} action */
  async #act(action) {
    if (this.#busy) return;
    this.#busy = true;
    this.#problem.textContent = '';
    this.#showState();
    try {
      await action();
    } catch (/** @type {any} */ error) {
      if (this.#owner.signal.aborted) report(error);
      else this.#problem.textContent = error.message;
    }
    this.#busy = false;
    this.#showState();
  }

  /** Reads the stored row. By default, the result reflects every completed write. */
  async #read(db = session.background.with({ consistency: 'linearizable' })) {
    const locator = this.#locator;
    if (locator === undefined) return undefined;
    return typeof locator === 'number' ? this.#owner.readAt(locator) : readRow(db, this.#schema, locator);
  }

  async #load() {
    const stored = await this.#read(session.db).catch(error => {
      show(this.#body, strandedEdits(new Map(this.#draft?.edits)));
      throw error;
    });
    this.#show(stored);
  }

  /** Shows the draft, with the version of the row on which it is based, or else the stored row.
   *  @param {Values | undefined} stored */
  #show(stored) {
    const draft = this.#draft;
    if (!draft) return stored || this.#name === NEW_ROW ? this.#showFields(stored, new Map()) : this.#showMissing();
    this.#pending = draft.pending;
    this.#stranded = new Map(draft.edits.filter(([name]) => !this.#schema.columns.some(c => c.name === name)));
    // The stored row supplies the columns that are newer than the draft.
    const base = draft.base && new Map([...stored ?? [], ...draft.base]);
    this.#showFields(base, new Map(draft.edits));
    this.#outdated.hidden = !base || !!this.#pending || this.#isBase(stored);
  }

  #showMissing() {
    show(this.#body);
    this.#footer.hidden = true;
    this.#outdated.hidden = true;
    this.#problem.textContent = t('The row does not exist.');
  }

  /** Returns whether a stored row is the version on which the form is based.
   *  @param {Values | undefined} stored */
  #isBase(stored) { return !!stored && !!this.#base && sameRow(this.#schema, this.#base, stored); }

  /** @type {(base: Values | undefined, edits: Values) => void} */
  #showFields(base, edits) {
    const schema = this.#schema;
    this.#base = base;
    this.#fields = new Map(schema.columns.map(column => {
      const { name, generated, fallback, notnull } = column;
      const automatic = generated || name === schema.rowid;
      return [name, new Field(column, {
        base: base ? base.get(name) ?? NULL : DEFAULT,
        value: edits.get(name),
        type: expectedType(schema, column),
        fileName: `${schema.name} ${this.#title} ${name}`.replace(/[^\p{L}\p{N}_]+/gu, '-'),
        placeholder: automatic ? t('automatic') : fallback ?? (notnull ? t('required') : 'NULL'),
        links: base ? referenceLinks(schema, name, base) : [],
      })];
    }));
    show(this.#body, strandedEdits(this.#stranded), ...[...this.#fields.values()].map(field => field.element));
    this.#footer.hidden = !this.#writable;
    this.#outdated.hidden = true;
    this.#showState();
  }

  #showState() {
    const savable = this.#edits.size > 0 || !!this.#pending;
    const unsaved = savable || this.#stranded.size > 0;
    for (const field of this.#fields.values()) field.locked = !this.#writable || this.#busy || !!this.#pending;
    this.#facts.textContent =
      [this.#schema.name, !this.#writable && t('read-only'), unsaved && t('not saved')].filter(Boolean).join(' · ');
    this.#unknown.hidden = this.#busy || !this.#pending;
    this.#discard.hidden = !unsaved;
    this.#delete.hidden = unsaved || !this.#base;
    this.#discard.disabled = this.#busy;
    this.#delete.disabled = this.#busy;
    this.#save.disabled = this.#busy || (!savable && !!this.#base);
  }

  #edited() {
    this.#problem.textContent = '';
    this.#storeDraft();
    this.#showState();
  }

  #storeDraft() {
    const edits = [...this.#edits, ...this.#stranded];
    const row = { base: this.#base && [...this.#base], edits, pending: this.#pending };
    const draft = { row, href: this.#href, label: `${this.#schema.name}: ${this.#title}` };
    drafts.set(this.#href, edits.length || this.#pending ? draft : undefined);
  }

  /** Ends the draft, and opens the named row unless the user has left the form.
   *  @param {string | null} name */
  #finish(name) {
    drafts.set(this.#href);
    this.#owner.changed();
    if (!this.#owner.signal.aborted) this.#owner.open(name);
  }

  /** Returns the write that saves the edits, or undefined if the user rejects its effects on other rows.
   *  @param {string} [problem] why the write cannot count these rows */
  async #prepare(problem) {
    const schema = this.#schema;
    if (!this.#base) return newWrite(insertStatement(schema, this.#edits));
    const impact = await readImpact(schema, this.#base, this.#edits, problem);
    if (impact.effects.length) {
      const title = t('Save {name}?', { name: this.#title });
      if (!await ask({ title, body: await describeImpact(impact), action: t('Save'), danger: true })) return undefined;
    }
    return newWrite(updateStatement(schema, this.#base, this.#edits, impact.guard), impact.counts);
  }

  /** Explains why a write has had no effect, although nobody has changed the row. A deletion has no `edits`.
   *  @param {Write} write
   *  @param {Values} [edits] */
  async #whyUnwritten({ counts }, edits) {
    const impact = counts === undefined ? undefined : this.#base && await readImpact(this.#schema, this.#base, edits);
    return new Error(impact?.counts === counts
      ? t('Nothing was written. A trigger may have ignored the change.')
      : t('Nothing was written, because the number of affected rows has changed. Try again to see the number.'));
  }

  /** @param {string} [problem] why the write cannot count the affected rows
   *  @returns {Promise<void>} */
  async #write(problem) {
    const [invalid] = [...this.#fields.values()].filter(field => !field.validate());
    if (invalid) return invalid.focus();
    if (this.#pending && !this.#base && !await mayInsertAgain(this.#pending)) return;
    const repeated = !!this.#pending;
    const write = this.#pending ?? await this.#prepare(problem);
    if (!write) return;
    if (!repeated && this.#base && !comparesAll(this.#base, this.#edits)) {
      const stored = await this.#read();
      if (!this.#isBase(stored)) return this.#resolve(stored);
    }
    this.#pending = write;
    this.#outdated.hidden = true;
    this.#storeDraft();
    drafts.store();
    let result;
    try {
      result = await send(write);
    } catch (/** @type {any} */ error) {
      if (repeated ? REFUSED.includes(error.code) : error.code !== 'unknown_outcome') this.#pending = undefined;
      this.#storeDraft();
      if (countedTooLong(write, error)) return this.#write(error.message);
      if (error.code !== 'rows_mismatch') throw error;
      const stored = await this.#read();
      if (!this.#base || this.#isBase(stored)) throw await this.#whyUnwritten(write, this.#edits);
      return this.#resolve(stored);
    }
    notify(t('Saved'));
    const key = returnedKey(this.#schema, result);
    this.#finish(key ? JSON.stringify(key) : null);
  }

  /** Lets the user choose between the row in the form and the stored row.
   *  @param {Values | undefined} stored */
  async #resolve(stored) {
    const edits = this.#edits;
    const mine = new Map(storedColumns(this.#schema).map(name => [name, this.#fields.get(name)?.value ?? NULL]));
    this.#outdated.hidden = false;
    const choice = await chooseVersion(this.#title, mine, edits, stored);
    if (!choice) return;
    if (choice === 'stored') return this.#finish(stored ? this.#name : null);
    this.#showFields(stored, choice === 'mine' ? mine : edits);
    this.#storeDraft();
    if (!this.#edits.size) this.#finish(this.#name);
    else if (choice === 'mine') await this.#write();
  }

  async #revert() {
    if (await confirmDiscard(this.#title)) this.#finish(this.#name);
  }

  /** @param {string} [problem] why the deletion cannot count the affected rows
   *  @returns {Promise<void>} */
  async #remove(problem) {
    const base = /** @type {Values} */ (this.#base);
    const impact = await readImpact(this.#schema, base, undefined, problem);
    const write = newWrite(deleteStatement(this.#schema, base, impact.guard), impact.counts);
    const body = await describeImpact(impact);
    if (this.#owner.signal.aborted) return; // The user has left the row while the console was counting.
    let found = true;
    let tooLong = '';
    const run = () => send(write).catch(error => {
      if (countedTooLong(write, error)) tooLong = error.message;
      else if (error.code === 'rows_mismatch') found = false;
      else throw error;
    });
    const title = t('Delete {name}?', { name: this.#title });
    if (!await ask({ title, body, action: t('Delete'), danger: true, run })) return;
    if (tooLong) return this.#remove(tooLong);
    const theirs = found ? undefined : await this.#read();
    if (theirs) {
      if (this.#isBase(theirs)) throw await this.#whyUnwritten(write);
      this.#showFields(theirs, new Map());
      throw new Error(t('Somebody else has changed the row, so it was not deleted. These are its current values.'));
    }
    if (found) notify(t('Deleted'));
    else notify(t('The row does not exist.'), 'error');
    this.#finish(null);
  }
}

/** Shows edits that have no field, so that the user can copy them.
 *  @param {Values} edits */
const strandedEdits = edits => edits.size > 0 && h('div', { class: 'field stranded' },
  h('p', { class: 'news', role: 'alert' }, t('These edits cannot be saved, because their columns could not be read.')),
  ...[...edits].flatMap(([name, value]) => [h('bdi', {}, name), copyable(value.text || display(value))]));
