// One connection that serves several live queries.

import { KissVDBError } from './error.js';
import { parseResultTexts } from './json.js';
import { LiveCursor } from './livecursor.js';
import { bodyOf } from './member.js';
import { fitsConnection } from './packing.js';
import { LIVE_PATH } from './reconnector.js';
import { subscribe } from './subscription.js';

/** @typedef {import('./member.js').Member} Member */

/** The statuses of the errors that one statement can cause. Any other error concerns the whole connection. */
const STATEMENT_STATUSES = [400, 401, 403, 413, 422];

/**
 * Follows a fixed list of members, across failures of nodes, until it is closed or an error is final. It then ends the
 * members that would have had an error alone, and closes. It never occupies more than one connection.
 */
export class Bundle {
  #members;
  #changed;
  #controller = new AbortController();
  /** Whether the bundle is waiting for a node's first answer. If it were replaced now, its members might never get one. */
  busy = true;
  /** Whether the token's rate has refused the latest attempt to connect. */
  limited = false;
  #began = performance.now();
  /** @type {number | undefined} When the first results have arrived. */
  #answered;

  /**
   * @param {Member[]} members
   * @param {() => void} changed is called when the bundle closes itself, is no longer busy, becomes limited, or
   *   changes the kind of a member
   */
  constructor(members, changed) {
    this.#members = members;
    this.#changed = changed;
    this.caller = members[0].caller.with({ signal: this.#controller.signal, parse: parseResultTexts });
    this.caller.onOutage = error => this.members.forEach(member => member.caller.onOutage?.(error));
    this.#run();
  }

  /** The members that have not ended. */
  get members() { return this.#members.filter(member => !member.ended); }

  /** Whether the node still runs the statements of a member that has ended. */
  get hasEndedMember() { return this.#members.some(member => member.ended); }

  /** How long the first results have taken, or have taken so far, in ms. */
  get delay() { return (this.#answered ?? performance.now()) - this.#began; }

  get closed() { return this.#controller.signal.aborted; }

  close() {
    this.#controller.abort();
    this.busy = false;
  }

  async #run() {
    try {
      for await (const _ of this.#follow(this.#members)) {
        this.#answered ??= performance.now();
        this.#members.forEach(member => { member.groupFailures = 0; });
        this.#endBusy();
      }
    } catch (error) {
      const mayConcernOne = error instanceof KissVDBError && STATEMENT_STATUSES.includes(error.status ?? 0);
      if (mayConcernOne && this.#members.length > 1) await this.#runSeparately(error);
      else this.#fail(this.#members, error);
    }
    this.close();
    this.#changed();
  }

  #endBusy() {
    if (!this.busy) return;
    this.busy = false;
    this.#changed();
  }

  /** Hands each result to its member, and yields after each run.
   *  @param {Member[]} members */
  async *#follow(members) {
    const cursor = this.#cursorOf(members);
    const { token } = members.find(member => !member.accepted) ?? members[0]; // A new member has the latest token.
    const handover = { token, accepted: members.every(member => member.accepted) };
    for await (const { offset, results } of subscribe(this.caller, 'POST', LIVE_PATH, cursor, handover)) {
      if (this.closed) return;
      for (const member of members) member.receive(results.splice(0, member.count), offset, cursor.cluster);
      yield;
    }
  }

  /** Returns a Feed that begins at the members' highest offset, and tells them what happens to its connections.
   *  @param {Member[]} members */
  #cursorOf(members) {
    const cursor = new LiveCursor(this.caller, bodyOf(members)), open = cursor.opened.bind(cursor);
    let wasOpen = false;
    cursor.cluster = this.caller.session.cluster ?? '';
    cursor.at = Math.max(...members.map(({ cluster, offset }) => (cluster === cursor.cluster ? offset : 0)));
    return Object.assign(cursor, {
      opened: (/** @type {Headers} */ headers, authorization = '') => {
        open(headers);
        wasOpen = true;
        this.limited = false;
        for (const member of this.closed ? [] : members) {
          member.accepted = true;
          member.actAs(authorization.replace(/^Bearer /, ''));
        }
      },
      broken: (/** @type {unknown} */ error) => {
        const refusal = error instanceof KissVDBError && !error.retryable ? error : undefined;
        // A forbidden CALL is retried with another token, which must not become the token of the other members.
        if (refusal?.status === 403 && members.length > 1) throw refusal;
        if (refusal || this.closed) return;
        if (wasOpen) members.forEach(member => { member.repeats = true; });
        const passing = error instanceof KissVDBError ? error : undefined;
        const waiting = passing?.code === 'no_leader' ? membersWithTextOf(members, passing.operation) : [];
        waiting.forEach(member => member.noteNeedOfLeader());
        this.limited = passing?.code === 'rate_limited';
        if (this.limited || waiting.length) this.#changed();
        this.#endBusy();
      },
    });
  }

  /** Ends members with the error of their connection. A member that a node has accepted is retried for longer than a
   *  new one, so it is spared if the connection has given up for the sake of a new one.
   *  @type {(members: Member[], error: unknown) => void} */
  #fail(members, error) {
    if (this.closed) return;
    const fresh = members.filter(member => !member.accepted);
    for (const member of fresh.length ? fresh : members) member.end(error);
  }

  /** Runs each member alone that may have caused an error. The member then gets its own error, or else a result, which
   *  reveals its size.
   *  @param {KissVDBError} error */
  async #runSeparately({ operation, sqlite_code }) {
    const memberOfStatement = this.#members.flatMap(member => Array(member.count).fill(member));
    // If the results are too large together, the operation is merely the one that has crossed the limit.
    const suspect = sqlite_code === 'SQLITE_TOOBIG' ? undefined : memberOfStatement[operation ?? -1];
    for (const member of suspect ? [suspect] : this.#members) {
      if (member.ended || this.closed) continue;
      this.busy = true;
      const runs = this.#follow([member]);
      await runs.next().catch(error => this.#fail([member], error));
      await runs.return();
    }
    if (this.closed || this.hasEndedMember || !fitsConnection(this.#members)) return;
    // The cause has passed. If it returns at once, the members are too slow or their statements too long together.
    for (const member of this.#members) {
      if (++member.groupFailures > 1) member.maxGroupSize = Math.ceil(this.#members.length / 2);
    }
  }
}

/** Returns the members that have the text of the statement that an error names, if it names one.
 *  @type {(members: Member[], operation?: number) => Member[]} */
function membersWithTextOf(members, operation = -1) {
  const text = members.flatMap(({ texts }) => texts)[operation];
  return text === undefined ? [] : members.filter(({ texts }) => texts.includes(text));
}
