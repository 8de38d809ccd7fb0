// The token of a call, which keeps its user even if the program's token function changes users.

import { grantsOf, lacksStatements, mayReplace, userOf } from './claims.js';
import { KissVDBError } from './error.js';
import { abortable } from './wait.js';

/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./call.js').Options} Options */
/** @typedef {import('./client.js').KissVDB} KissVDB */

/** @typedef {{token?: Promise<string>}} User holds the latest token of the requests that must act for one user */

/**
 * @typedef {object} Attempt what decides whether a request may be repeated with another token
 * @property {{target: string, init: {body?: string | Uint8Array}}} [request] may be omitted if it contains no SQL
 * @property {boolean} [writes]
 * @property {boolean} [unknown] whether an earlier attempt may have taken effect
 * @property {boolean} [anyUser] whether the token of another user is acceptable
 */

/** How often in a row a call replaces a refused token. */
const MAX_REPLACEMENTS = 2;

/** @type {WeakMap<KissVDB, Caller>} The Caller of each client. */
export const CALLERS = new WeakMap();

/** The member of a Call in which `keepUser` passes the user. It is a symbol, so that a Call can be cloned. */
const USER_FOR = Symbol('userFor');

/** Returns a client whose requests all act for the user of its first request. Every operation that takes several
 *  requests must use such a client. Its requests pass through `db`, which may be an instance of a subclass.
 *  @type {(db: KissVDB) => KissVDB} */
export function keepUser(db) {
  const caller = CALLERS.get(db);
  if (typeof caller?.options.key !== 'function' || caller.user) return db;
  const kept = db.with({}), user = {};
  /** @type {Caller} */ (CALLERS.get(kept)).user = user;
  const userFor = (/** @type {Options['key']} */ key) => (key === caller.options.key ? user : undefined);
  const member = { [USER_FOR]: userFor };
  kept.call = (method, target, call) => db.call(method, target, { ...call, ...member });
  kept.lines = (method, target, call) => db.lines(method, target, { ...call, ...member });
  return kept;
}

/** Returns the user of the operation that a call belongs to, unless that operation has another token function.
 *  @type {(call: any, key: Options['key']) => User | undefined} */
export function userOfCall(call, key) { return call[USER_FOR]?.(key); }

/** Returns a string that identifies the user of a client from `keepUser`.
 *  @type {(db: KissVDB) => Promise<string>} */
export async function keptUser(db) { return userOf(await CALLERS.get(db)?.user?.token ?? ''); }

/** Returns whether the token function has moved on to another user or other permissions than a client from `keepUser` has.
 *  @type {(db: KissVDB) => Promise<boolean>} */
export async function isSuperseded(db) {
  const caller = CALLERS.get(db);
  if (!caller?.user?.token) return false;
  const fresh = await new Credential(caller.options).token().catch(() => '');
  return fresh !== '' && grantsOf(fresh) !== grantsOf(await caller.user.token);
}

/** The API key or token of one request. Every attempt sends the same token, until a node refuses that token. */
export class Credential {
  #options;
  #user;
  /** @type {Promise<string> | undefined} */ #token;
  /** The number of attempts in a row whose token was refused. */
  #refusals = 0;

  /**
   * @param {Options} options
   * @param {User} [user] supplies the first token, and receives its replacements
   */
  constructor(options, user = {}) {
    this.#options = options;
    this.#user = user;
  }

  /** Returns the token for the next attempt, or '' if there is none. The first call chooses the user. */
  token() {
    this.#user.token ??= this.#fetch();
    this.#token ??= this.#user.token;
    return abortable(this.#token, this.#options.signal);
  }

  /** Adds the token to the headers of a request.
   *  @param {Headers} headers */
  async authorize(headers) {
    const token = await this.token();
    if (token) headers.set('Authorization', `Bearer ${token}`);
  }

  /** Returns whether a request has a CALL whose text is stored in the database, and not in the token.
   *  @param {Attempt['request']} request */
  async callsSet(request) { return hasSQLCall(request) && lacksStatements(await this.token()); }

  /** Handles the error of an attempt. It returns whether the token was refused and has been replaced.
   *  @type {(error: unknown, attempt: Attempt) => Promise<boolean>} */
  async replace(error, { request, writes, unknown, anyUser }) {
    if (!(error instanceof KissVDBError) || !refusesToken(error, request)) {
      this.#refusals = 0;
      return false;
    }
    const refused = await this.token();
    const successor = this.#successorOf(refused).catch(cause => { error.cause = cause; });
    const fresh = await abortable(successor, this.#options.signal);
    if (!fresh) return false;
    const writingCall = writes && hasSQLCall(request);
    const acceptable = anyUser ? fresh !== refused : mayReplace(refused, fresh, { writingCall, unknown });
    if (!acceptable) return false;
    this.#token = Promise.resolve(fresh);
    this.#user.token = this.#token;
    return true;
  }

  /** Reports a refused token to the program. Returns the program's next token, or '' if the call must not use it.
   *  @param {string} refused */
  async #successorOf(refused) {
    if (!refused) return '';
    await this.#options.on_refused?.(refused);
    this.#refusals++;
    return this.#refusals <= MAX_REPLACEMENTS ? this.#fetch() : '';
  }

  async #fetch() {
    const { key } = this.#options, token = typeof key === 'function' ? await key() : key;
    return token ? `${token}` : '';
  }
}

/** Returns whether a request was refused in a way that another token of the same user could remedy.
 *  @type {(error: KissVDBError, request: Attempt['request']) => boolean} */
function refusesToken({ status, code }, request) {
  if (status === 401) return true; // A proxy in front of the nodes may check tokens too.
  return status === 403 && code === 'forbidden' && hasSQLCall(request);
}

/** Returns whether a request contains the SQL statement CALL, or stands for it as a file's request does. It parses
 *  the HTTP request, so that it works for `KissVDB.call` too.
 *  @type {(request: Attempt['request']) => boolean} */
function hasSQLCall(request) {
  if (request?.target.startsWith('/v1/file/')) return true;
  if (!request?.target.startsWith('/v1/sql/')) return false;
  const body = JSON.parse(`${request.init.body ?? null}`);
  return [body, body?.statements].flat().some(statement => `${statement?.sql}`.startsWith('CALL '));
}
