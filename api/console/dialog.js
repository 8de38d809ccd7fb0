import { h, icon } from './dom.js';
import { t } from './i18n.js';

/** @typedef {import('./dom.js').Child} Child */

/**
 * Opens a modal dialog, and returns the values of its form, or undefined if it was canceled.
 *
 * @param {object} question
 * @param {string} question.title
 * @param {Child[]} [question.body] may contain named form fields
 * @param {string} [question.action] the label of the submit button; without it, the dialog can only be closed
 * @param {boolean} [question.danger]
 * @param {string} [question.typed] text that the user must type to confirm
 * @param {string} [question.wide]
 * @param {Record<string, string>} [question.others] the labels of further buttons, by the value to which each button
 *   sets `other` in the result
 * @param {(answer: Record<string, string>, signal: AbortSignal) => Promise<any>} [question.run] performs the
 *   action; on error, the dialog stays open. The signal aborts when the dialog is closed
 * @returns {Promise<Record<string, string> | undefined>}
 */
export function ask({ title, body = [], action, danger, typed, wide, others = {}, run }) {
  return new Promise(resolve => {
    /** @type {Record<string, string> | undefined} */ let answer;
    const closed = new AbortController();
    const confirm = h('button', { class: danger ? 'danger' : 'primary', disabled: !!typed }, action);
    const problem = h('p', { class: 'error', role: 'alert', hidden: true });
    const check = typed && h('label', {}, t('Type {name} to confirm', { name: typed }), h('input', {
      autocomplete: 'off', spellcheck: 'false',
      oninput: (/** @type {any} */ event) => { confirm.disabled = event.target.value !== typed; },
    }));
    const cancel = h('button', { type: 'button', onclick: () => dialog.close() }, action ? t('Cancel') : t('Close'));
    const further = Object.entries(others).map(([value, label]) => h('button', { value }, label));
    const submit = async (/** @type {SubmitEvent} */ event) => {
      event.preventDefault();
      const values = /** @type {Record<string, string>} */ (Object.fromEntries(new FormData(form)));
      const other = further.find(button => button === event.submitter);
      if (other) values.other = other.value;
      confirm.disabled = true;
      try {
        await run?.(values, closed.signal);
        answer = values;
        dialog.close();
      } catch (/** @type {any} */ error) {
        problem.textContent = error.message;
        problem.hidden = false;
      }
      confirm.disabled = false;
    };
    const form = h('form', { onsubmit: submit }, h('h2', {}, title), ...body, check, problem,
      h('footer', {}, cancel, ...further, action && confirm));
    const dialog = h('dialog', { class: wide ? 'wide' : '', 'aria-label': title, onclose: () => {
      closed.abort();
      dialog.remove();
      resolve(answer);
    } }, form);
    document.body.append(dialog);
    dialog.showModal();
  });
}

/**
 * Shows a notification for a few seconds. An error stays until it is dismissed.
 * @param {string} message
 * @param {'done' | 'error'} [kind]
 */
export function notify(message, kind = 'done') {
  const area = /** @type {HTMLElement} */ (document.getElementById('notices'));
  const close = h('button', { class: 'plain', 'aria-label': t('Close'), onclick: () => notice.remove() },
    icon('close'));
  const notice = h('div', { class: kind, role: kind === 'error' ? 'alert' : 'status' }, h('span', {}, message), close);
  area.replaceChildren(notice);
  if (kind === 'done') setTimeout(() => notice.remove(), 4_000);
}

/**
 * Shows the error of a user's action.
 * @param {any} error
 */
export function report(error) {
  if (error?.name === 'AbortError') return;
  const id = error.request_id ? ` (${error.code}, ${error.request_id})` : error.code ? ` (${error.code})` : '';
  notify(`${error.message}${id}`, 'error');
}

/**
 * Copies text to the clipboard. Pages without HTTPS lack the Clipboard API and fall back to a text field.
 * @param {string} text
 */
export async function copy(text) {
  if (navigator.clipboard) {
    await navigator.clipboard.writeText(text);
  } else {
    const field = h('textarea', { value: text });
    (document.querySelector('dialog') ?? document.body).append(field); // A dialog makes the rest of the page inert.
    field.select();
    document.execCommand('copy');
    field.remove();
  }
  notify(t('Copied'));
}

/**
 * Shows a text with a button that copies it.
 * @param {string} code
 */
export const copyable = code => h('div', { class: 'command' }, h('code', {}, code),
  h('button', { type: 'button', onclick: () => copy(code).catch(report) }, t('Copy')));

/**
 * Saves data as a file.
 * @param {string} name
 * @param {Blob} data
 */
export function download(name, data) {
  // The URL has the origin of the console. With this type, a browser never opens it as a page.
  const url = URL.createObjectURL(new Blob([data], { type: 'application/octet-stream' }));
  h('a', { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

/**
 * Creates the placeholder for a view that has no data yet. It suggests how to get started.
 * @param {import('./dom.js').Icon} symbol
 * @param {string} title
 * @param {string} text
 * @param {...Child} steps buttons and commands
 */
export const firstStep = (symbol, title, text, ...steps) => (
  h('div', { class: 'first-step' }, icon(symbol), h('h2', {}, title), h('p', {}, text), h('div', {}, ...steps)));

/**
 * Lists the first five of the items that a dialog asks about, and counts the rest.
 * @param {string[]} items
 * @returns {Child[]}
 */
export function shortList(items) {
  const shown = items.slice(0, 5);
  return [h('ul', { class: 'names' }, ...shown.map(item => h('li', {}, h('bdi', {}, item)))),
    items.length > shown.length && h('p', {}, t('{count} more', { count: items.length - shown.length }))];
}
