import { h, show } from './dom.js';
import { brief } from './json.js';
import { TOKEN } from './script.js';

/**
 * @typedef {object} Syntax
 * @property {RegExp} token
 * @property {(token: string, after: string) => string | false} kind returns the class of a token
 */

/** Longer texts are not colored, so that typing stays fast. */
const MAX_COLORED = 50_000;

const KEYWORDS = new Set(`ABORT ADD AFTER ALL ALTER ANALYZE AND AS ASC AUTOINCREMENT BEFORE BEGIN BETWEEN BLOB BY
  CASCADE CASE CAST CHECK COLLATE COLUMN COMMIT CONFLICT CONSTRAINT CREATE CROSS DEFAULT DEFERRED DELETE DESC
  DISTINCT DO DROP EACH ELSE END ESCAPE EXCEPT EXISTS EXPLAIN FILTER FOR FOREIGN FROM FULL GENERATED GLOB GROUP
  HAVING IF IGNORE IMMEDIATE IN INDEX INNER INSERT INSTEAD INTEGER INTERSECT INTO IS JOIN KEY LEFT LIKE LIMIT MATCH
  MATERIALIZED NATURAL NOT NOTHING NULL OFFSET ON OR ORDER OUTER OVER PARTITION PRAGMA PRIMARY REAL RECURSIVE
  REFERENCES RELEASE RENAME REPLACE RETURNING RIGHT ROLLBACK ROW SAVEPOINT SELECT SET STRICT TABLE TEXT THEN TO
  TRANSACTION TRIGGER UNION UNIQUE UPDATE USING VALUES VIEW VIRTUAL WHEN WHERE WINDOW WITH WITHOUT`.split(/\s+/));

/** @type {Record<'json' | 'sql', Syntax>} */
const SYNTAXES = {
  json: {
    token: /"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|-?\d[\d.eE+-]*|true|false|null/g,
    kind: (token, after) =>
      (token[0] === '"' ? (/^\s*:/.test(after) ? 'member' : 'string') : /\d/.test(token) ? 'numeral' : 'keyword'),
  },
  sql: {
    token: TOKEN,
    kind: token => (/^(--|\/\*)/.test(token) ? 'comment' : token[0] === "'" ? 'string' : /^["`[]/.test(token) ? 'member'
      : /^\d/.test(token) ? 'numeral' : KEYWORDS.has(token.toUpperCase()) && 'keyword'),
  },
};

/**
 * Splits a text, which need not be valid, into colored tokens and the text between them.
 * @param {string} text
 * @param {keyof SYNTAXES} [language]
 */
export function highlight(text, language = 'json') {
  const { token, kind } = SYNTAXES[language];
  const parts = document.createDocumentFragment();
  let from = 0;
  for (const { 0: found, index = 0 } of text.length > MAX_COLORED ? [] : text.matchAll(token)) {
    const end = index + found.length;
    const name = kind(found, text.slice(end, end + 8));
    if (!name) continue;
    parts.append(text.slice(from, index), h('span', { class: name }, found));
    from = end;
  }
  parts.append(text.slice(from));
  return parts;
}

/** Shows a value as one line of colored JSON.
 *  @type {(value: any) => HTMLElement} */
export const inline = value => h('code', {}, highlight(brief(value)));

/**
 * Creates an editor with colors: a transparent text area above a colored copy of its text. A browser hides the
 * selection of a text area without the focus, so a second copy marks the selection meanwhile.
 * @param {keyof SYNTAXES} language
 * @param {Record<string, any>} props the attributes of the text area
 */
export function codeEditor(language, props) {
  const colored = h('pre', { 'aria-hidden': 'true' });
  const marked = h('pre', { class: 'marked', 'aria-hidden': 'true' });
  const field = h('textarea', { spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off', ...props });
  const scroll = () => { for (const copy of [colored, marked]) copy.scrollTop = field.scrollTop; };
  const mark = () => {
    const { value, selectionStart: start, selectionEnd: end } = field;
    if (start === end || document.activeElement === field) show(marked);
    else show(marked, value.slice(0, start), h('mark', {}, value.slice(start, end)), value.slice(end), '\n');
    scroll();
  };
  const paint = () => {
    show(colored, highlight(field.value, language), '\n');
    mark();
  };
  for (const type of ['focus', 'blur', 'selectionchange']) field.addEventListener(type, mark);
  field.addEventListener('input', paint);
  field.addEventListener('scroll', scroll);
  return {
    element: h('div', { class: 'source' }, colored, marked, field),
    field,
    get text() { return field.value; },
    set text(text) {
      field.value = text;
      paint();
    },
  };
}
