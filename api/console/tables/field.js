import { h } from '../dom.js';
import { t } from '../i18n.js';
import { hasTextAffinity } from './schema.js';
import { bind, isNumber, same } from './value.js';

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
  #text;
  #problem = h('p', { class: 'error' });

  /**
   * @param {Column} column
   * @param {object} options
   * @param {Value} options.base the value before any edits
   * @param {Value} [options.value]
   * @param {string} [options.type] the declared type that suggests the kind of a new value
   * @param {string} options.placeholder describes the default value
   * @param {HTMLElement[]} options.links
   */
  constructor(column, { base, value = base, type, placeholder, links }) {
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
    const hidden = value.text.length > MAX_SHOWN;
    const unbroken = hidden && value.text.split(/\s/).some(word => word.length > MAX_WRAPPED_WORD);
    this.#text = h('textarea', {
      'aria-label': name, value: value.text, hidden, dir: 'auto', spellcheck: 'false', autocapitalize: 'off',
      wrap: unbroken ? 'off' : 'soft', oninput: () => this.#typed(), onkeydown: submitOnEnter,
    });
    this.element = h('div', { class: 'field' },
      h('div', {}, h('bdi', {}, name), h('small', {}, columnFacts(column)), ...links, this.#kind), this.#text,
      hidden && h('button', { type: 'button', onclick: () => this.focus() }, t('Show the long value')), this.#problem);
    this.#update();
  }

  get edited() { return !same(this.value, this.#base); }

  /** @param {boolean} locked */
  set locked(locked) {
    this.#text.readOnly = locked || !!this.#column.generated;
    this.#kind.disabled = this.#text.readOnly;
  }

  focus() {
    this.#reveal();
    this.#text.focus();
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

  #reveal() {
    this.element.querySelector('button')?.remove();
    this.#text.hidden = false;
  }

  #typed() {
    if (this.#guessing) this.#kind.value = usualKind(this.#type, this.#text.value);
    this.#changed();
  }

  #kindChosen() {
    const kind = this.#kind.value;
    this.#guessing = !hasText(kind);
    if (!hasText(kind)) this.#text.value = '';
    else if (kind === this.#base.kind && !this.#text.value) this.#text.value = this.#base.text;
    this.#reveal();
    this.#changed();
  }

  #changed() {
    this.value = { kind: /** @type {Kind} */ (this.#kind.value), text: this.#text.value };
    this.#update();
  }

  #update() {
    const { kind, text } = this.value;
    this.#text.placeholder = kind === 'default' ? this.#placeholder : kind === 'null' ? 'NULL' : t('empty');
    // The number of rows matters only in browsers without the CSS property field-sizing.
    this.#text.rows = Math.min(12, text.split('\n', 12).length + Math.floor(text.length / 60));
    this.#problem.textContent = '';
    this.element.dataset.kind = kind;
    this.element.classList.toggle('edited', this.edited);
  }
}
