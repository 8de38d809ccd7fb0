import { codeEditor, highlight } from '../code.js';
import { ask, copy, firstStep, report, shortList } from '../dialog.js';
import { h, show } from '../dom.js';
import { drafts } from '../drafts.js';
import { sqlImportButton } from '../importcommand.js';
import { fill } from '../list.js';
import { beginsWithQuery, destructive, endsWithRows, setsReferences, steps } from '../script.js';
import { session } from '../session.js';
import { listTables } from '../tables/schema.js';
import { tableEntry } from '../tables/structure.js';
import { decodeBlob, display, identifier } from '../tables/value.js';
import { bytes, t } from '../i18n.js';
import { Transaction } from '../transaction.js';

/** @typedef {{columns: string[], rows: any[], more?: boolean, changed?: number}} Result each row is an array */

/** The maximum number of rows read from a result. */
const MAX_ROWS = 10_000;

/** The format of results. By default, a node sends infinity as null. */
const FORMAT = { rows: 'arrays', infinity: 'numbers' };

const EXAMPLE = `CREATE TABLE books (id INTEGER PRIMARY KEY, title TEXT NOT NULL, year INTEGER);
INSERT INTO books (title, year) VALUES ('Rayuela', 1963), ('Ficciones', 1944);
SELECT * FROM books ORDER BY year;`;

/** The number of statements in the history. */
const MAX_HISTORY = 30;

/**
 * Creates the editor, its Run button and its history. The editor starts with text that has not been run, or else with
 * the last statement if that was a query. A statement that may write is restored only from the history.
 * @param {(text: string) => Promise<void>} run
 * @param {AbortSignal} signal
 */
function statementEditor(run, signal) {
  const history = h('ul', { class: 'history' });
  /** @type {string[]} */ let past = JSON.parse(sessionStorage.getItem('history') ?? '[]');
  const code = codeEditor('sql', { 'aria-label': t('SQL statement'), placeholder: 'SELECT …',
    oninput: () => drafts.set('SQL', code.text.trim() ? { text: code.text, href: '#/sql' } : undefined),
    onkeydown: (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      if (!event.repeat) button.click();
    } });
  const selection = () => code.text.slice(code.field.selectionStart, code.field.selectionEnd);
  const chosen = () => (selection() || code.text).trim();
  const onclick = async (/** @type {MouseEvent} */ event) => {
    const text = chosen();
    if (!text || event.detail > 1) return; // A quick statement completes between the clicks of a double click.
    button.disabled = true;
    if (await confirmed(text)) {
      archive(text);
      await run(text);
    }
    button.disabled = false;
  };
  const button = h('button', { class: 'primary', title: 'Ctrl+Enter', onclick }, t('Run'));
  const label = () => { button.textContent = selection() ? t('Run selection') : t('Run'); };
  for (const type of ['selectionchange', 'select', 'input']) document.addEventListener(type, label, { signal });
  const showHistory = () => show(history, ...past.map(old =>
    h('li', {}, h('button', { title: old, onclick: () => replace(old) }, highlight(old.slice(0, 100), 'sql')))));

  /** Adds a text to the history. The draft ends if the text is all that the editor holds. */
  function archive(text = code.text.trim()) {
    past = [...new Set([text, ...past])].slice(0, MAX_HISTORY);
    showHistory();
    if (text === code.text.trim()) drafts.set('SQL');
    sessionStorage.removeItem('query');
    store('history', JSON.stringify(past));
  }

  /** @param {string} text */
  function replace(text) {
    if (drafts.all.has('SQL')) archive();
    code.text = text;
    code.field.setSelectionRange(text.length, text.length);
    label();
    code.field.focus();
  }

  code.text = drafts.all.get('SQL')?.text ?? sessionStorage.getItem('query') ?? '';
  showHistory();
  return { code, button, history, chosen, replace };
}

/** Returns whether a text may run. It asks the user if the text has destructive statements.
 *  @param {string} text */
async function confirmed(text) {
  const found = destructive(text).map(statement => statement.replace(/^([^]{200})[^]+/u, '$1…'));
  if (!found.length) return true;
  const warning = h('p', {}, t('DROP cannot be undone. Without WHERE, DELETE and UPDATE change every row.'));
  return !!await ask({
    title: t('Run a destructive statement?'), body: [...shortList(found), warning], action: t('Run'), danger: true,
  });
}

/** @type {(name: string, text: string) => void} */
function store(name, text) {
  try {
    sessionStorage.setItem(name, text);
  } catch { // A script that is too large for the storage must still run.
  }
}

/** @param {import('../console.js').Page} page */
export async function sql(page) {
  const schema = h('nav', { 'aria-label': t('Tables') });
  const { code, button, history, chosen, replace } = statementEditor(text => run(text, execute), page.signal);
  const result = h('div', { class: 'result' });
  const facts = h('output', { class: 'facts' });
  let showing = new AbortController();
  page.signal.addEventListener('abort', () => showing.abort());
  const transaction = new Transaction(page.signal, () => refreshSchema());
  page.guard(() => (transaction.isOpen ? t('The open transaction will be rolled back.') : undefined));
  /** @type {(statement: string, id?: string) => Promise<Result>} */
  const execute = (statement, id) => send(statement, transaction.connection, id);

  /** Runs a statement and shows its result.
   *  @param {string} statement
   *  @param {(statement: string, transaction?: string) => Promise<Result>} how */
  async function run(statement, how) {
    if (!statement) return;
    showing.abort();
    showing = new AbortController();
    const { signal } = showing;
    const start = performance.now();
    facts.textContent = t('Running …');
    try {
      const outcome = await (how === execute
        ? transaction.run(statement, how)
        : transaction.within(id => how(statement, id)));
      if (signal.aborted) return;
      const ms = Math.round(performance.now() - start);
      if (!outcome) { // The text had only transaction control, such as BEGIN.
        facts.textContent = t('Done · {ms} ms', { ms });
        return show(result);
      }
      facts.textContent = outcome.changed === undefined
        ? t(outcome.more ? 'The first {count} rows · {ms} ms' : 'Rows: {count} · {ms} ms', {
          count: outcome.rows.length, ms,
        })
        : t('Rows changed: {count} · {ms} ms', { count: outcome.changed, ms });
      const outdated = how === execute && !endsWithRows(statement);
      show(result, outcome.columns.length > 0 && table(outcome, outdated, signal));
      if (outcome.changed !== undefined) refreshSchema();
      else if (how === execute && beginsWithQuery(statement) && steps(statement).length === 1) store('query', statement);
    } catch (/** @type {any} */ error) {
      if (signal.aborted) return;
      facts.textContent = '';
      show(result, h('p', { class: 'error', role: 'alert' }, error.message));
    }
  }

  const showError = (/** @type {Error} */ error) => show(schema, h('p', { class: 'error' }, error.message));
  const refreshSchema = () => readSchema().catch(showError);

  /** Shows the committed tables. */
  async function readSchema() {
    const tables = (await listTables()).filter(table => table.type !== 'shadow');
    const open = new Set([...schema.querySelectorAll('details[open]')].map(details =>
      details.getAttribute('data-name')));
    const showRows = (/** @type {string} */ name) => h('button', { onclick: () => {
      replace(`SELECT * FROM ${identifier(name)}`);
      button.click();
    } }, t('Show rows'));
    show(schema, ...tables.map(table => tableEntry(table, open.has(table.name), showRows(table.name))),
      !tables.length && h('p', { class: 'facts' }, t('None yet')));
    if (tables.length || result.firstChild || facts.textContent) return;
    show(result, firstStep('sql', t('No tables yet'), t('All nodes hold the same SQLite database.'),
      session.grants.may('write', 'sql') &&
        h('button', { onclick: () => replace(EXAMPLE) }, t('Start with an example'))));
  }

  show(page.tools, sqlImportButton());
  show(page.root, h('div', { class: 'sql' },
    h('aside', {}, h('h2', {}, t('Tables')), schema,
      h('details', { open: true }, h('summary', {}, t('History')), history)),
    h('section', {}, transaction.element, transaction.connection.element, code.element,
      h('footer', {}, facts, h('button', { onclick: () => run(chosen(), explain) }, t('Explain')), button), result)));
  code.field.focus();
  await readSchema().catch(error => {
    if (error.code === 'not_enabled') throw error;
    showError(error);
  });
}

/**
 * Runs a statement as a query, or if it writes, as a script.
 * @param {string} statement
 * @param {import('../connection.js').Connection} connection
 * @param {string} [transaction]
 * @returns {Promise<Result>}
 */
async function send(statement, connection, transaction) {
  if (!transaction && connection.set(statement)) return { columns: [], rows: [], changed: 0 };
  try {
    if (beginsWithQuery(statement) && !setsReferences(statement)) return await query(statement, transaction);
  } catch (/** @type {any} */ error) {
    if (error.code !== 'invalid_argument' && !/;\s*\S/.test(statement)) throw error;
  }
  /** @type {{results?: Partial<Result>[], rows_affected: number}} */
  const { results = [], rows_affected } = await connection.run(statement, !!transaction, sql =>
    session.db.call('POST', '/v1/sql/exec', { body: { sql, script: true, transaction, ...FORMAT } }));
  const result = results.filter(result => result.columns).at(-1);
  return { columns: [], rows: [], ...result, changed: rows_affected };
}

/**
 * @param {string} statement
 * @param {string} [transaction]
 * @returns {Promise<Result>}
 */
async function query(statement, transaction) {
  /** @type {Result} */ const result = { columns: [], rows: [] };
  const body = { sql: statement, transaction, ...FORMAT };
  for await (const line of session.db.lines('POST', '/v1/sql/query', { body, reads: true })) {
    if (line.error) throw new Error(line.message);
    if (!Array.isArray(line)) result.columns = line.columns;
    else if (result.rows.push(line) === MAX_ROWS) return { ...result, more: true };
  }
  return result;
}

/** Returns the query plan of a statement, as an indented list.
 *  @type {(statement: string, transaction?: string) => Promise<Result>} */
async function explain(statement, transaction) {
  const { rows } = await query(`EXPLAIN QUERY PLAN ${statement}`, transaction);
  const depth = new Map([[0, 0]]);
  return { columns: [t('Plan')], rows: rows.map(([id, parent, , detail]) => {
    const level = depth.get(parent) ?? 0;
    depth.set(id, level + 1);
    return ['    '.repeat(level) + detail];
  }) };
}

/** The longest blob that a result shows whole, in characters of base64. */
const MAX_BLOB = 16_384;

/** Returns a value of a result as an SQL literal, but a text without quotes.
 *  @type {(value: any) => string} */
function cellText(value) {
  if (value === null) return 'NULL';
  if (typeof value === 'string') return value;
  if (value.blob === undefined) return JSON.stringify(value);
  if (value.blob.length <= MAX_BLOB) return display(decodeBlob(value.blob));
  const start = display({ ...decodeBlob(value.blob.slice(0, 24)), shortened: true });
  return `${start} (${bytes(atob(value.blob).length)})`;
}

/**
 * @param {Result} result
 * @param {boolean} outdated whether other statements have run after the statement that returned the rows
 * @param {AbortSignal} signal
 */
function table({ columns, rows }, outdated, signal) {
  const body = h('tbody');
  const none = h('p', { class: 'empty', hidden: true }, t('No rows'));
  const cell = (/** @type {any} */ value) =>
    h('td', { class: value === null ? 'null' : typeof value === 'string' ? '' : 'number numeral', dir: 'auto' },
      cellText(value));
  fill(body, rows, row => h('tr', {}, ...row.map(cell)), { signal, empty: () => { none.hidden = false; } });
  // As in an export, an apostrophe keeps a spreadsheet from running text as a formula.
  const quoteFormula = (/** @type {string} */ text) => text.replace(/^(?='*[=+\-@\t\r])/, "'");
  const csv = () => [columns, ...rows].map(row => row.map((/** @type {any} */ value) => (
    value === null
      ? ''
      : `"${(typeof value === 'string' ? quoteFormula(value) : JSON.stringify(value)).replaceAll('"', '""')}"`))
    .join(',')).join('\r\n');
  return h('div', {}, outdated && h('p', { class: 'news' }, t('Later statements may have changed these rows.')),
    h('div', { class: 'table', tabindex: 0 },
      h('table', {}, h('thead', {}, h('tr', {}, ...columns.map(name => h('th', { dir: 'auto' }, name)))), body), none),
    h('button', { onclick: () => copy(csv()).catch(report) }, t('Copy as CSV')));
}
