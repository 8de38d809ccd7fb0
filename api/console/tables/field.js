import { h } from '../dom.js';
import { t } from '../i18n.js';
import { fromHex } from './bytes.js';
import { FilePanel, imageExtension } from './file.js';
import { hasTextAffinity } from './schema.js';
import { bind, blob, isNumber, same } from './value.js';

/** @typedef {import('./schema.js').Column} Column */
/** @typedef {import('./value.js').Kind} Kind */
/** @typedef {import('./value.js').Value} Value */

/** @type {Record<Kind, string>} */
export const KINDS = {
  default: t('default'),
  null: 'NULL',
  text: t('text'),
  crlf: t('text with CRLF'),
  escaped: t('text as JSON'),
  bytes: t('text in hex'),
  number: t('number'),
  blob: t('blob in hex'),
};

/** A longer value is shown only on request, because laying it out can take seconds. */
const MAX_SHOWN = 50_000;
/** A longer blob is changed only as a file, and a longer text is not shown merely because it gets the focus. */
const MAX_TYPED = 1_000_000;
/** A long value is not wrapped if it has a longer word, because browsers are very slow to break such words. */
const MAX_WRAPPED_WORD = 10_000;

/** Matches a number as people write it, but no code such as 007, +34 or 1e5. */
const PLAIN_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?$/;

/** Returns the kind of value that a declared type suggests. Without a type, the text decides.
 *  @type {(type: string | undefined, text: string) => Kind} */
function usualKind(type, text) {
  if (!type) return PLAIN_NUMBER.test(text) && isNumber(text) ? 'number' : 'text';
  if (hasTextAffinity({ type })) return 'text';
  if (/INT(?!ERVAL)|REAL|FLOA|DOUB|NUM|DEC|BOOL/i.test(type)) return 'number';
  return /BLOB|BINARY|BYTEA/i.test(type) ? 'blob' : 'text';
}

/** @type {(kind: string) => boolean} */
const hasText = kind => kind !== 'null' && kind !== 'default';

/** @type {(value: Value) => boolean} */
const isOnlyFile = ({ kind, text }) => kind === 'blob' && text.length > MAX_TYPED;

/** @type {(value: Value) => boolean} */
const isShownAtOnce = ({ kind, text }) => text.length <= MAX_SHOWN && !(kind === 'blob' && imageExtension(text));

/** @type {(value: Value) => boolean} */
const isUnbroken = ({ text }) =>
  text.length > MAX_SHOWN && text.split(/\s/).some(word => word.length > MAX_WRAPPED_WORD);

/** Describes a column in a few words.
 *  @type {(column: Column) => string} */
export const columnFacts = ({ type, pk, generated }) =>
  [type, pk && t('key'), generated && t('generated')].filter(Boolean).join(' · ');

/** Makes Enter submit the form while a text area has one line. Touch keyboards lack Shift+Enter, so they are exempt.
 *  @param {KeyboardEvent} event */
function submitOnEnter(event) {
  const { value, form } = /** @type {HTMLTextAreaElement} */ (event.currentTarget);
  if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
  if (value.includes('\n') || matchMedia('(pointer: coarse)').matches) return;
  event.preventDefault();
  if (!event.repeat) form?.requestSubmit();
}

/** The form field of a column: a text, and a menu that says what kind of value the text is. */
export class Field {
  #column;
  #base;
  #placeholder;
  #type;
  #kind;
  /** Whether typing sets the kind, because neither a stored value nor the user has chosen a kind. */
  #guessing;
  /** The text area, which is empty while it is hidden. */
  #text;
  #file;
  #revealer = h('button', { type: 'button', onclick: () => this.#edit() });
  #problem = h('p', { class: 'error' });

  /**
   * @param {Column} column
   * @param {object} options
   * @param {Value} options.base the value before any edits
   * @param {Value} [options.value]
   * @param {string} [options.type] the declared type that suggests the kind of a new value
   * @param {string} options.placeholder describes the default value
   * @param {string} options.fileName the name of a downloaded blob, without an extension
   * @param {HTMLElement[]} options.links
   */
  constructor(column, { base, value = base, type, placeholder, fileName, links }) {
    const { name } = column;
    this.#column = column;
    this.#base = base;
    /** The value changes only through the user's input, whatever a browser does to the text of a field. */
    this.value = value;
    this.#placeholder = placeholder;
    this.#type = type;
    this.#guessing = !hasText(value.kind);
    /** @type {Set<string>} */ const offered = new Set([base.kind, value.kind, 'text', 'blob']);
    if (!column.notnull && !column.pk) offered.add('null');
    if (!hasTextAffinity(column)) offered.add('number');
    this.#kind = h('select', { 'aria-label': t('Type of {name}', { name }), oninput: () => this.#kindChosen() },
      ...Object.entries(KINDS).filter(([kind]) => offered.has(kind))
        .map(([kind, label]) => h('option', { value: kind, selected: kind === value.kind }, label)));
    this.#text = h('textarea', {
      'aria-label': name, dir: 'auto', spellcheck: 'false', autocapitalize: 'off',
      oninput: () => this.#typed(), onkeydown: submitOnEnter,
    });
    this.#file = new FilePanel(fileName, {
      chosen: bytes => this.#fileChosen(bytes),
      failed: message => { this.#problem.textContent = message; },
    });
    this.element = h('div', { class: 'field' },
      h('div', {}, h('bdi', {}, name), h('small', {}, columnFacts(column)), ...links, this.#kind),
      this.#text, this.#file.element, this.#problem);
    this.#set(value);
  }

  get edited() { return !same(this.value, this.#base); }

  /** @param {boolean} locked */
  set locked(locked) {
    this.#text.readOnly = locked || !!this.#column.generated;
    this.#kind.disabled = this.#text.readOnly;
    this.#file.locked = this.#text.readOnly;
  }

  focus() {
    if (!this.#text.hidden) this.#text.focus();
    else if (this.value.kind === 'blob') this.#file.focus();
    else if (this.value.text.length > MAX_TYPED) this.#revealer.focus();
    else this.#edit();
  }

  /** Returns whether the value can be saved, and shows the reason if not. */
  validate() {
    try {
      if (this.edited) bind(this.value, []);
      return true;
    } catch (/** @type {any} */ error) {
      this.#problem.textContent = error.message;
      return false;
    }
  }

  /** Replaces the value, and shows its text unless that is long or an image.
   *  @param {Value} value */
  #set(value) {
    this.value = value;
    this.#kind.value = value.kind;
    this.#text.value = '';
    this.#text.hidden = true;
    this.#text.wrap = isUnbroken(value) ? 'off' : 'soft';
    this.#revealer.hidden = isOnlyFile(value);
    this.#revealer.textContent = value.kind === 'blob' ? t('Show in hex') : t('Show the long value');
    if (value.kind === 'blob') this.#file.buttons.append(this.#revealer);
    else this.#text.after(this.#revealer);
    if (isShownAtOnce(value)) this.#reveal();
    this.#update();
  }

  #reveal() {
    this.#text.value = this.value.text;
    this.#text.hidden = false;
    this.#revealer.hidden = true;
  }

  #edit() {
    this.#reveal();
    this.#text.focus();
  }

  #typed() {
    if (this.#guessing) this.#kind.value = usualKind(this.#type, this.#text.value);
    this.value = { kind: /** @type {Kind} */ (this.#kind.value), text: this.#text.value };
    this.#update();
  }

  #kindChosen() {
    const kind = /** @type {Kind} */ (this.#kind.value);
    const text = hasText(kind) && !isOnlyFile(this.value) ? this.value.text : '';
    this.#guessing = !hasText(kind);
    this.#set(kind === this.#base.kind && !text ? this.#base : { kind, text });
  }

  /** @param {Uint8Array} bytes */
  #fileChosen(bytes) {
    if (this.#text.readOnly) return; // A save has begun while the file was read.
    this.#guessing = false;
    this.#set(blob(bytes));
    this.element.dispatchEvent(new Event('input', { bubbles: true }));
  }

  #update() {
    const { kind, text } = this.value;
    this.#text.placeholder = kind === 'default' ? this.#placeholder : kind === 'null' ? 'NULL' : t('empty');
    // The number of rows matters only in browsers without the CSS property field-sizing.
    this.#text.rows = Math.min(12, text.split('\n', 12).length + Math.floor(text.length / 60));
    this.#file.element.hidden = (hasText(kind) ? kind : usualKind(this.#type, '')) !== 'blob';
    this.#file.show(kind === 'blob' ? fromHex(text) : undefined);
    this.#problem.textContent = '';
    this.element.dataset.kind = kind;
    this.element.classList.toggle('edited', this.edited);
  }
}
