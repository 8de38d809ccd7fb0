/**
 * @typedef {object} Control what a statement does to the transaction
 * @property {'begin' | 'commit' | 'rollback' | 'savepoint' | 'release' | 'rollback_to' | 'other' | 'invalid'} verb
 * @property {'deferred' | 'immediate'} [mode] the transaction mode, if the verb is `begin`
 * @property {string} [name] the name of the savepoint, without quotes and with ASCII letters in lower case
 */

/** @typedef {Control & {sql: string}} Step one control statement, or a run of statements with the verb `other` */

/** Matches a comment, a quoted text or name, a word, or any other character but space. */
export const TOKEN =
  /--[^\n]*|\/\*[^]*?(?:\*\/|$)|(?:'[^']*'?)+|(?:"[^"]*"?)+|(?:`[^`]*`?)+|\[[^\]]*\]?|(?!\ufeff)[\w$\x80-\uffff]+|\S/g;

// Patterns for the tokens of a statement, joined by spaces.
const NAME = /((?!to(?: |$))[\w\x80-\uffff][^ ]*|(?:'[^']*')+|(?:"[^"]*")+|(?:`[^`]*`)+|\[[^\]]*\])/.source;
const TRANSACTION = `(?: transaction(?: ${NAME})?)?`;
const SAVEPOINT = `(?: savepoint|(?! savepoint$)) (?<name>${NAME})`;
const TRIGGER = /^(explain (query plan )?)?create (temp(orary)? )?trigger /;

/** @type {[Control['verb'], string][]} The first pattern that matches a whole statement gives its verb. */
const GRAMMAR = [
  ['begin', `begin(?: deferred| (?<immediate>immediate|exclusive))?${TRANSACTION}`],
  ['commit', `(?:commit|end)${TRANSACTION}`],
  ['rollback', `rollback${TRANSACTION}`],
  ['rollback_to', `rollback${TRANSACTION} to${SAVEPOINT}`],
  ['savepoint', `savepoint (?<name>${NAME})`],
  ['release', `release${SAVEPOINT}`],
  ['invalid', '(?:begin|commit|end|rollback|savepoint|release)(?: [^]*)?'],
];
const PATTERNS = GRAMMAR.map(([verb, pattern]) => ({ verb, pattern: new RegExp(`^${pattern}$`) }));

/** The tokens of a FROM clause that a table may follow. */
const BEFORE_TABLE = ['from', 'join', ',', '('];

/** Yields the statements of a text: their tokens with ASCII letters in lower case, and their range.
 *  @type {(text: string) => Generator<{tokens: string[], start: number, end: number}, void>} */
export function* statements(text) {
  /** @type {string[]} */ let tokens = [];
  let start = 0;
  // A trigger contains semicolons, and ends with "; END".
  const inTrigger = () => TRIGGER.test(tokens.slice(0, 7).join(' ')) && tokens.slice(-2).join(' ') !== '; end';
  for (const { 0: token, index = 0 } of text.matchAll(TOKEN)) {
    if (token.startsWith('--') || token.startsWith('/*')) continue;
    if (!tokens.length) start = index;
    if (token !== ';' || inTrigger()) {
      tokens.push(token.replace(/[A-Z]+/g, letters => letters.toLowerCase()));
    } else if (tokens.length) {
      yield { tokens, start, end: index };
      tokens = [];
    }
  }
  if (tokens.length) yield { tokens, start, end: text.length };
}

/** Determines from its tokens how a statement affects the transaction. The test cases are in
 *  api/client/testdata/transaction_control.json.
 *  @type {(tokens: string[]) => Control} */
export function control(tokens) {
  const words = tokens.join(' ');
  for (const { verb, pattern } of PATTERNS) {
    const match = pattern.exec(words);
    if (!match) continue;
    const { immediate, name } = match.groups ?? {};
    if (verb === 'begin') return { verb, mode: immediate ? 'immediate' : 'deferred' };
    return name ? { verb, name: unquote(name) } : { verb };
  }
  return { verb: 'other' };
}

/** @param {string} name */
function unquote(name) {
  const quote = name[0];
  if (quote === '[') return name.slice(1, -1);
  return /['"`]/.test(quote) ? name.slice(1, -1).split(quote + quote).join(quote) : name;
}

/** Returns the pragma that a statement sets, and its value as a boolean. The name is empty for other statements.
 *  @type {(tokens: string[]) => {name: string, on: boolean}} */
export function setting(tokens) {
  const rest = tokens[0] === 'pragma' ? tokens.slice(tokens[2] === '.' ? 3 : 1) : [];
  // SQLite also accepts == in place of =, and a plus sign before the value.
  const [name, , value] = rest.filter((token, i) => i < 2 || !['=', '+'].includes(token)).map(unquote);
  if (value === undefined) return { name: '', on: false };
  const number = /^\d/.test(value) ? parseInt(value) : 0;
  return { name, on: ['on', 'yes', 'true'].includes(value) || (number > 0 && number < 2 ** 31) };
}

/** Returns whether a text begins with a pragma that decides what happens to references.
 *  @param {string} text */
export function setsReferences(text) {
  const [first] = statements(text);
  return ['foreign_keys', 'defer_foreign_keys', 'legacy_alter_table'].includes(setting(first?.tokens ?? []).name);
}

/**
 * @typedef {object} TableChange what a statement does to a table
 * @property {'fill' | 'rename' | 'drop' | 'other'} verb
 * @property {string} name
 * @property {string} newName the name after a rename, or an empty string
 * @property {string[]} sources the tables from which an INSERT or a CREATE TABLE fills it, and perhaps some other names
 */

/** Reports whether IF [NOT] EXISTS begins at an index. IF alone may be a name.
 *  @type {(tokens: string[], i: number) => boolean} */
const beginsIfExists = (tokens, i) => tokens[i] === 'if' && tokens[tokens[i + 1] === 'not' ? i + 2 : i + 1] === 'exists';

/** @type {(tokens: string[]) => TableChange} */
export function tableChange(tokens) {
  const words = tokens.filter((token, i) => !['not', 'exists'].includes(token) && !beginsIfExists(tokens, i));
  const nameAt = (/** @type {number} */ i) => unquote(words[words[i + 1] === '.' ? i + 2 : i] ?? '');
  const [first] = outline(tokens);
  // Both words are reserved, so they also mark a copy that has a syntax error.
  const start = words.findIndex(word => word === 'into' || word === 'table');
  const change = { name: nameAt(start + 1), newName: '', sources: [] };
  const isInert = first === 'explain' || TRIGGER.test(tokens.slice(0, 7).join(' '));
  if (start < 0 || isInert) return { ...change, verb: 'other' };
  if (first === 'drop') return { ...change, verb: 'drop' };
  if (words.slice(-3, -1).join(' ') === 'rename to') return { ...change, verb: 'rename', newName: nameAt(words.length - 1) };
  const from = words.indexOf('from');
  const names = words.flatMap((word, i) => (from >= 0 && i >= from && BEFORE_TABLE.includes(word) ? [nameAt(i + 1)] : []));
  return { ...change, verb: 'fill', sources: names.filter(name => name && name !== change.name) };
}

/** Splits `text` at the statements that control a transaction. An invalid control statement counts as `other`, and is
 *  left for the node to reject.
 *  @param {string} text */
export function steps(text) {
  /** @type {Step[]} */ const all = [];
  let from = 0;
  for (const { tokens, start, end } of statements(text)) {
    const step = control(tokens);
    if (step.verb === 'invalid') step.verb = 'other';
    if (step.verb === 'other' && all.at(-1)?.verb === 'other') all.pop();
    else from = start;
    all.push({ ...step, sql: text.slice(from, end) });
  }
  return all;
}

/** Returns whether steps need no open transaction, because one request can run them: each BEGIN has its COMMIT, and
 *  nothing is rolled back.
 *  @param {Step[]} steps */
export function selfContained(steps) {
  return /^(begin,commit,)*$/.test(steps.map(({ verb }) => (verb === 'other' ? '' : `${verb},`)).join(''));
}

/** Returns the tokens of a statement that are outside parentheses, without a leading WITH clause.
 *  @param {string[]} tokens */
function outline(tokens) {
  const outer = [];
  let depth = 0;
  for (const token of tokens) {
    if (token === '(') depth++;
    else if (token === ')') depth--;
    else if (depth === 0) outer.push(token);
  }
  if (outer[0] !== 'with') return outer;
  const verb = outer.findIndex(token => /^(select|values|insert|into|update|delete)$/.test(token));
  return verb < 0 ? outer : outer.slice(verb);
}

/** Returns whether a text begins with a statement that may be read-only.
 *  @param {string} text */
export function beginsWithQuery(text) {
  const [first] = statements(text);
  return /^(select|with|values|explain|pragma)$/.test(outline(first?.tokens ?? [])[0]);
}

/** Returns the statements of a text that drop an object or a column, or that delete or update without WHERE.
 *  @param {string} text */
export function destructive(text) {
  return [...statements(text)].filter(({ tokens }) => {
    const [verb, ...rest] = outline(tokens);
    if (verb === 'delete' || verb === 'update') return !rest.includes('where');
    return verb === 'drop' || (verb === 'alter' && rest.includes('drop'));
  }).map(({ start, end }) => text.slice(start, end));
}

/** Returns whether a text ends with a statement that returns rows, apart from any COMMIT.
 *  @param {string} text */
export function endsWithRows(text) {
  const last = [...statements(text)].filter(({ tokens }) => control(tokens).verb !== 'commit').at(-1);
  const words = outline(last?.tokens ?? []);
  return /^(select|values|explain|pragma)$/.test(words[0]) || words.includes('returning');
}
