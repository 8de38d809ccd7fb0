// As much of SQLite's grammar as tells where a statement ends and what kind it is.

/**
 * @typedef {object} Syntax
 * @property {'read' | 'write' | 'pragma' | 'control' | 'nothing' | 'several'} kind `control` begins or ends a
 *   transaction or a savepoint; `several` is a pragma or a control that is followed by another statement
 * @property {string[]} words the first tokens in upper case, or all tokens of a `pragma` or a `control`
 * @property {string[]} counters those of LAST_INSERT_ROWID, CHANGES and TOTAL_CHANGES that it takes from earlier writes
 */

/** Matches space, a comment, a quoted token, a word or any other character. */
const TOKEN =
  /([ \t\r\n\f\ufeff]+|--[^\n]*|\/\*[^]*?(?:\*\/|$))|'[^']*'?|(?:"[^"]*"?)+|`[^`]*`?|\[[^\]]*\]?|[\w$\x80-\uffff]+|[^]/y;

const QUERY_VERBS = ['SELECT', 'VALUES', 'EXPLAIN'];
export const INSERT_VERBS = ['INSERT', 'REPLACE'];
const CONTROL_VERBS = ['BEGIN', 'COMMIT', 'END', 'ROLLBACK', 'SAVEPOINT', 'RELEASE'];
/** The tokens of a FROM clause that a table follows. A parenthesis after any other token holds values. */
const BEFORE_TABLE = ['FROM', 'JOIN', ',', '('];
const COUNTERS = ['LAST_INSERT_ROWID', 'CHANGES', 'TOTAL_CHANGES'];
const MENTIONS_COUNTER = new RegExp(COUNTERS.join('|'), 'i');

/** Splits a text into tokens, without space and comments. */
class Lexer {
  /** The position after the latest token. */
  at = 0;

  /** @param {string} text */
  constructor(text) { this.text = text; }

  /** Returns the next token with its ASCII letters in upper case, or an empty string at the end. */
  next() {
    TOKEN.lastIndex = this.at;
    for (let match; (match = TOKEN.exec(this.text));) {
      this.at = TOKEN.lastIndex;
      if (!match[1]) return match[0].replace(/[a-z][ -~]*/g, ascii => ascii.toUpperCase());
    }
    return '';
  }

  /** Returns the remaining tokens. */
  rest() {
    const tokens = [];
    for (let token; (token = this.next());) tokens.push(token);
    return tokens;
  }
}

/** Returns the kind of a statement. A node compiles it in any case, and refuses a query that writes.
 *  @type {(sql: string) => Syntax} */
export function classify(sql) {
  const lexer = new Lexer(sql);
  let verb = lexer.next();
  while (verb === ';') verb = lexer.next();
  if (verb === 'PRAGMA' || verb === 'VACUUM' || CONTROL_VERBS.includes(verb)) {
    const words = [verb, ...lexer.rest()];
    while (words.at(-1) === ';') words.pop();
    return { kind: kindOfCommand(words), words, counters: [] };
  }
  if (!verb) return { kind: 'nothing', words: [], counters: [] };
  if (verb === 'WITH') verb = verbAfterTables(lexer);
  const kind = QUERY_VERBS.includes(verb) ? 'read' : 'write';
  return { kind, words: [verb, lexer.next()], counters: countersIn(sql, verb) };
}

/** @type {(words: string[]) => Syntax['kind']} */
function kindOfCommand(words) {
  if (words.includes(';')) return 'several';
  if (words[0] === 'VACUUM') return words.includes('INTO') ? 'write' : 'nothing'; // Each node maintains its own file.
  return words[0] === 'PRAGMA' ? 'pragma' : 'control';
}

/** Skips the common table expressions after WITH, and returns the first token of the statement that uses them.
 *  @param {Lexer} lexer */
function verbAfterTables(lexer) {
  for (let depth = 0, previous = '', token; (token = lexer.next()); previous = token) {
    if (depth === 0 && previous === ')' && token !== ',' && token !== 'AS') return token;
    if (token === '(') depth++;
    if (token === ')') depth--;
  }
  return 'SELECT'; // The node reports the syntax error.
}

/** @type {(sql: string, verb: string) => string[]} */
function countersIn(sql, verb) {
  if (!MENTIONS_COUNTER.test(sql) || verb === 'ALTER' || verb === 'EXPLAIN') return [];
  const tokens = new Lexer(sql).rest();
  if (verb === 'CREATE' && !createsTableFromQuery(tokens)) return [];
  // RETURNING is evaluated after each row has been inserted, but an upsert may update the row instead.
  const returning = INSERT_VERBS.includes(verb) && !tokens.includes('UPDATE') ? tokens.indexOf('RETURNING') : -1;
  return tokens.map(unquote).filter((name, i) => {
    const called = tokens[i + 1] === '(' && tokens[tokens[i + 2] === '*' ? i + 3 : i + 2] === ')';
    const settled = name === 'LAST_INSERT_ROWID' && returning >= 0 && i > returning;
    return called && !settled && COUNTERS.includes(name);
  });
}

/** Returns whether a CREATE is CREATE TABLE ... AS, the only definition that evaluates its expressions at once.
 *  @param {string[]} tokens */
function createsTableFromQuery(tokens) {
  const head = tokens.slice(0, tokens.indexOf('('));
  return head.includes('TABLE') && head.includes('AS');
}

/** @param {string} token */
export const unquote = token => (/^['"`[]/.test(token) ? token.slice(1, -1).replaceAll('""', '"') : token);

/** Reports whether IF [NOT] EXISTS begins at an index. IF alone may be a name.
 *  @type {(tokens: string[], i: number) => boolean} */
const beginsIfExists = (tokens, i) => tokens[i] === 'IF' && tokens[tokens[i + 1] === 'NOT' ? i + 2 : i + 1] === 'EXISTS';

/** Describes a write that creates, fills, renames or drops a table. For any other write, all parts are empty.
 *  @param {{words: string[], body: {sql: string}}} write */
export function parseChange({ words: [verb], body: { sql } }) {
  const tokens = /\b(TABLE|FROM)\b/i.test(sql) ? new Lexer(sql).rest() : [];
  const words = tokens.filter((token, i) => !['NOT', 'EXISTS', ';'].includes(token) && !beginsIfExists(tokens, i));
  const nameAt = (/** @type {number} */ i) => unquote(words[words[i + 1] === '.' ? i + 2 : i] ?? '');
  const start = INSERT_VERBS.includes(verb) ? words.indexOf('INTO') : words.slice(0, 3).indexOf('TABLE');
  if (start < 0) return { verb: '', name: '', newName: '', sources: [], ifExists: false };
  const newName = words.at(-3) === 'RENAME' && words.at(-2) === 'TO' ? nameAt(words.length - 1) : '';
  const inFrom = [false]; // for each open parenthesis, innermost first, whether its current clause is FROM
  const sources = words.flatMap((word, i) => {
    if (word === '(') inFrom.unshift(inFrom[0] && BEFORE_TABLE.includes(words[i - 1]));
    if (word === ')') inFrom.shift();
    if (['FROM', 'SELECT', 'VALUES', 'WHERE', 'GROUP', 'ORDER'].includes(word)) inFrom[0] = word === 'FROM';
    return inFrom[0] && BEFORE_TABLE.includes(word) ? [nameAt(i + 1)] : [];
  });
  return { verb, name: nameAt(start + 1), newName, sources, ifExists: beginsIfExists(tokens, 2) };
}

/** Splits a script into its statements. A trigger contains semicolons, and ends with `; END`.
 *  @type {(script: string) => string[]} */
export function split(script) {
  const lexer = new Lexer(script), statements = [];
  /** @type {string[]} */ let tokens = [];
  let start = 0;
  for (let token; (token = lexer.next());) {
    if (token !== ';' || (createsTrigger(tokens) && (tokens.at(-2) !== ';' || tokens.at(-1) !== 'END'))) {
      tokens.push(token);
      continue;
    }
    if (tokens.length > 0) statements.push(script.slice(start, lexer.at - 1));
    tokens = [];
    start = lexer.at;
  }
  if (tokens.length > 0) statements.push(script.slice(start));
  return statements;
}

/** @param {string[]} tokens */
function createsTrigger([first, second, third]) {
  return first === 'CREATE' && (second === 'TEMP' || second === 'TEMPORARY' ? third : second) === 'TRIGGER';
}

/**
 * @typedef {object} Control
 * @property {string} verb BEGIN, COMMIT, ROLLBACK, SAVEPOINT, RELEASE or ROLLBACK TO
 * @property {string} name the name of the savepoint
 * @property {boolean} readOnly whether BEGIN has libSQL's keyword READONLY
 */

/** The words that may follow the verb of a statement that begins or ends a transaction. */
const TRANSACTION_WORDS = ['DEFERRED', 'IMMEDIATE', 'EXCLUSIVE', 'READONLY', 'TRANSACTION'];

/** Parses the words of a `control`. It returns undefined for a syntax error.
 *  @type {(words: string[]) => Control | undefined} */
export function parseControl([first, ...rest]) {
  const name = unquote(rest.at(-1) ?? ''), readOnly = rest.includes('READONLY');
  if (first === 'SAVEPOINT' || first === 'RELEASE') return { verb: first, name, readOnly };
  if (first === 'ROLLBACK' && rest.includes('TO')) return { verb: 'ROLLBACK TO', name, readOnly };
  const unnamed = rest.at(-2) === 'TRANSACTION' ? rest.slice(0, -1) : rest; // SQLite ignores the name of a transaction.
  if (!unnamed.every(word => TRANSACTION_WORDS.includes(word))) return undefined;
  return { verb: first === 'END' ? 'COMMIT' : first, name, readOnly };
}
