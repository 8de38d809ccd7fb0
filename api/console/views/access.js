import { copyable } from '../dialog.js';
import { field, h, show } from '../dom.js';
import { checkPattern, Grants } from '../grants.js';
import { isObject, parse } from '../json.js';
import { quote, session } from '../session.js';
import { setsPanel } from '../sets.js';
import { t } from '../i18n.js';

/** The minimum length of a signing key, in bytes. */
const MIN_KEY_BYTES = 32;

/** The values of the form fields, except the key. They are kept when the user leaves the view.
 *  @type {Record<string, string>} */
let values = { read: '', write: '', rules: '', set: '', sub: '', hours: '12' };

/** @type {(text: string, separator: string) => string[]} */
const split = (text, separator) => text.split(separator).map(part => part.trim()).filter(Boolean);

/** @param {import('../console.js').Page} page */
export function access(page) {
  const kept = (/** @type {string} */ name, /** @type {string} */ label, /** @type {any} */ more) =>
    field(label, { name, value: values[name], ...more });
  const problem = h('p', { class: 'error', role: 'alert' });
  const token = h('div', { class: 'token' });
  const same = h('div');
  const key = h('input', { type: 'password', autocomplete: 'off', placeholder: t('the API key') });
  const oninput = () => {
    values = /** @type {Record<string, string>} */ (Object.fromEntries(new FormData(form)));
    show(token); // Clear the displayed token, because it no longer matches the form.
    show(same, h('p', {}, t('The same on the command line:')), copyable(command()));
  };
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    problem.textContent = '';
    show(token);
    try {
      const text = await sign(claims(), key.value || session.key);
      await session.verify(text).catch(error => {
        throw error.code === 'unauthorized'
          ? new Error(t('The nodes refuse it: {reason}. If they have a TOKEN_KEY, enter that one.',
            { reason: error.message }))
          : error;
      });
      show(token, h('p', {}, t('It is shown only now:')), copyable(text));
    } catch (/** @type {any} */ error) {
      problem.textContent = error.message;
    }
  };
  const form = h('form', { class: 'panel', oninput, onsubmit },
    h('h2', {}, t('New token')),
    h('p', {}, t('A token gives access to a part of the data until it expires. It cannot be revoked.')),
    kept('read', t('May read'), { placeholder: 'doc/tasks, sql' }),
    kept('write', t('May read and write'), { placeholder: 'state/board:*, vector/*' }),
    h('label', {}, t('Rules for single documents or vectors, one per line'), h('textarea', {
      name: 'rules', class: 'code', rows: 2, spellcheck: 'false', value: values.rules,
      placeholder: 'doc/messages read,create {"owner":"ana"}' })),
    kept('set', t('May call the statements of the set'), { placeholder: 'app' }),
    h('div', { class: 'columns' }, kept('sub', t('Bearer'), { placeholder: 'ana' }),
      kept('hours', t('Valid for hours'), { type: 'number', min: 1, required: true }),
      h('label', {}, t('TOKEN_KEY, if set'), key)),
    problem, h('footer', {}, h('button', { class: 'primary' }, t('Make a token'))), token);

  const resources = [
    ['state/KEY', t('a key')], ['doc/COLLECTION', t('documents')], ['vector/COLLECTION', t('vectors')],
    ['sql', t('all tables')], ['cluster, metrics', t('members and leadership; metrics')], ['*', t('everything')],
  ].flatMap(([name, text]) => [h('dt', {}, h('code', {}, name)), h('dd', {}, text)]);
  show(page.root, form, h('section', { class: 'panel' }, same,
    h('h2', {}, t('Resources')),
    h('dl', { class: 'resources' }, ...resources),
    h('p', {}, t('A * at the end stands for any text.'))), setsPanel());
  oninput();
}

/** Returns the claims that the form describes. It throws if a part of them would grant nothing. */
function claims() {
  const [read, write] = [values.read, values.write].map(text => split(text, ',').map(checkPattern));
  const rules = split(values.rules, '\n').map(rule);
  const set = values.set.trim();
  if (!read.length && !write.length && !rules.length && !set) throw new Error(t('Name at least one resource or a set'));
  if (set && !values.sub) throw new Error(t('A token for a set must name its bearer'));
  return {
    exp: Math.floor(Date.now() / 1000) + 3600 * Number(values.hours),
    sub: values.sub || undefined,
    read,
    write,
    rules: rules.length ? rules : undefined,
    sql: set ? { set } : undefined,
  };
}

/** Parses a rule in the syntax of `kissvdb token --rule`.
 *  @type {(line: string) => import('../grants.js').Rule} */
function rule(line) {
  const syntax =
    /^((?:doc|vector)\/\S+)\s+((?:read|create|update|delete)(?:,(?:read|create|update|delete))*)(?:\s+(.+))?$/;
  const [, resource, actions, filter] = syntax.exec(line) ?? [];
  let where;
  try {
    where = filter && parse(filter);
  } catch { // An invalid filter is reported below.
  }
  if (!resource || (filter && !isObject(where))) {
    throw new Error(
      t('{line} is not a rule. Write a collection, some of read,create,update,delete, and a filter in JSON.',
        { line }));
  }
  return { resource: checkPattern(resource), allow: actions.split(','), where };
}

/** Returns the command that makes the same token. */
function command() {
  const { read, write, rules, set, sub, hours } = values;
  const flags = [
    ['read', split(read, ',').join(',')], ['write', split(write, ',').join(',')],
    ...split(rules, '\n').map(line => ['rule', line]), ['sql-set', set.trim()], ['subject', sub],
  ];
  return [`kissvdb token --expires ${hours}h`,
    ...flags.filter(([, value]) => value).map(([name, value]) => `--${name} ${quote(value)}`)].join(' ');
}

/**
 * Signs a JSON Web Token with HS256.
 * @param {any} claims
 * @param {string} key
 */
async function sign(claims, key) {
  if (!key || new Grants(key).claims) throw new Error(t('Only the API key can sign. This page has none.'));
  if (new TextEncoder().encode(key).length < MIN_KEY_BYTES) {
    throw new Error(t('The key is shorter than {count} bytes, so it could be guessed from a token',
      { count: MIN_KEY_BYTES }));
  }
  if (!crypto.subtle) throw new Error(t('Browsers sign only on pages with HTTPS. Use the command line.'));
  const encode = (/** @type {Uint8Array} */ bytes) => (
    btoa(String.fromCharCode(...bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', ''));
  const json = (/** @type {any} */ value) => encode(new TextEncoder().encode(JSON.stringify(value)));
  const text = `${json({ alg: 'HS256', typ: 'JWT' })}.${json(claims)}`;
  const secret = await crypto.subtle.importKey('raw', new TextEncoder().encode(key), { name: 'HMAC', hash: 'SHA-256' },
    false, ['sign']);
  return `${text}.${encode(new Uint8Array(await crypto.subtle.sign('HMAC', secret, new TextEncoder().encode(text))))}`;
}
