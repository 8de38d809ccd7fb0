import { KissVDB } from '../../client.js';
import { copy } from '../dialog.js';
import { h, show } from '../dom.js';
import { session } from '../session.js';
import { t } from '../i18n.js';
import { command } from './backup.js';

/** The minimum length of a signing key, in bytes. */
const MIN_KEY_BYTES = 32;

/** @param {import('../console.js').Page} page */
export function access(page) {
  const field = (/** @type {string} */ name, /** @type {string} */ label, /** @type {any} */ more) => (
    h('label', {}, label, h('input', { name, autocomplete: 'off', spellcheck: 'false', ...more })));
  const problem = h('p', { class: 'error', role: 'alert' }), token = h('div'), same = h('div');
  const make = h('button', { class: 'primary' }, t('Make a token'));
  const form = h('form', { class: 'panel', oninput: describe, onsubmit: async (/** @type {Event} */ event) => {
    event.preventDefault();
    problem.textContent = '';
    show(token);
    try {
      const text = await sign(formValues().key || session.key, claims());
      const test = new KissVDB(undefined, { key: text, retry_ms: 0, learn: false });
      await test.call('GET', '/v1/state', { query: { limit: 1 } }).catch(error => {
        throw error.code === 'unauthorized' ? new Error(t('The nodes do not accept it. If they have a TOKEN_KEY, enter that one.')) : error;
      });
      show(token, h('p', {}, t('It is shown only now:')), h('div', { class: 'command' }, h('code', {}, text), h('button', { type: 'button', onclick: () => copy(text) }, t('Copy'))));
    } catch (/** @type {any} */ error) {
      problem.textContent = error.message;
    }
  } }, h('h2', {}, t('New token')), h('p', {}, t('A token gives access to a part of the data until it expires. It cannot be revoked.')),
  field('read', t('May read'), { placeholder: 'doc/tasks, sql' }), field('write', t('May read and write'), { placeholder: 'state/board:*, vector/*' }),
  h('div', { class: 'columns' }, field('sub', t('Bearer'), { placeholder: 'ana' }), field('hours', t('Valid for hours'), { type: 'number', min: 1, value: 12, required: true }),
    field('key', t('TOKEN_KEY, if set'), { type: 'password', placeholder: t('the API key') })),
  problem, h('footer', {}, make), token);
  const formValues = () => /** @type {Record<string, string>} */ (Object.fromEntries(new FormData(form)));
  const patterns = (/** @type {string} */ text) => text.split(',').map(part => part.trim()).filter(Boolean);
  const claims = () => {
    const { read, write, sub, hours } = formValues();
    if (!patterns(read).length && !patterns(write).length) throw new Error(t('Name at least one resource'));
    return { exp: Math.floor(Date.now() / 1000) + 3600 * Number(hours), sub: sub || undefined, read: patterns(read), write: patterns(write) };
  };

  function describe() {
    const { read, write, sub, hours } = formValues();
    const flag = (/** @type {string} */ name, /** @type {string} */ value) => value && `--${name} '${value.replaceAll("'", "'\\''")}'`;
    show(same, command(t('The same on the command line:'), ['kissvdb token', `--expires ${hours}h`, flag('read', patterns(read).join(',')),
      flag('write', patterns(write).join(',')), flag('subject', sub)].filter(Boolean).join(' ')));
  }

  show(page.root, form, h('section', { class: 'panel' }, same, h('h2', {}, t('Resources')), h('dl', { class: 'resources' }, ...[
    ['state/KEY', t('a key')], ['doc/COLLECTION', t('documents')], ['vector/COLLECTION', t('vectors')], ['sql', t('all tables')],
    ['cluster, metrics', t('members and leadership; metrics')], ['*', t('everything')]].flatMap(([name, text]) => [h('dt', {}, h('code', {}, name)), h('dd', {}, text)])),
  h('p', {}, t('A * at the end stands for any text.'))));
  describe();
}

/**
 * Signs a JSON Web Token with HS256.
 * @param {string} key
 * @param {any} claims
 */
async function sign(key, claims) {
  if (/^[^.]+\.[^.]+\.[^.]+$/.test(key) || !key) throw new Error(t('Only the API key can sign. This page has none.'));
  if (new TextEncoder().encode(key).length < MIN_KEY_BYTES) throw new Error(t('The key is shorter than {count} bytes, so it could be guessed from a token', { count: MIN_KEY_BYTES }));
  if (!crypto.subtle) throw new Error(t('Browsers sign only on pages with HTTPS. Use the command line.'));
  const encode = (/** @type {Uint8Array} */ bytes) => (
    btoa(String.fromCharCode(...bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', ''));
  const json = (/** @type {any} */ value) => encode(new TextEncoder().encode(JSON.stringify(value)));
  const text = `${json({ alg: 'HS256', typ: 'JWT' })}.${json(claims)}`;
  const secret = await crypto.subtle.importKey('raw', new TextEncoder().encode(key), { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
  return `${text}.${encode(new Uint8Array(await crypto.subtle.sign('HMAC', secret, new TextEncoder().encode(text))))}`;
}
