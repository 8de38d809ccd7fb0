// The jobs of a queue, and the claims on them. docs/RECIPES.md describes their layout.

import { checkDuration } from './check.js';
import { KissVDBError } from './error.js';
import { storeTime } from './json.js';
import { aborted, until } from './wait.js';

/** @typedef {import('./client.js').Operation} Operation */
/** @typedef {import('./documents.js').Document} Document */
/** @typedef {import('./documents.js').Documents} Documents */
/** @typedef {import('./documents.js').Update} Update */
/** @typedef {import('./filter.js').Filter} Filter */

/** The field with the id of a job's latest claim. */
const CLAIM = '_claim';
/** The codes with which a claim is refused because of the job's document. */
const UNCLAIMABLE = ['wrong_type', 'out_of_range', 'payload_too_large'];

/**
 * A claimed job. Settle it with `ack` or `retry`. Its methods fail with `claim_lost` if the job is already settled, or
 * has been claimed or pushed again. The methods run in the order in which they are called, even if the client's signal
 * has aborted. The worker may change the job's document, except for `due`, `attempts` and `_claim`.
 * @template [T=any]
 */
export class Job {
  /** @type {Claim} */ #claim;
  /** @type {Promise<unknown>} Resolves when all calls so far have completed. */
  #idle = Promise.resolve();

  /**
   * @param {Documents} jobs
   * @param {Document} document
   * @param {boolean} last whether this is the job's last allowed attempt
   */
  constructor(jobs, document, last) {
    this.#claim = new Claim(jobs, document, last);
    CLAIMS.set(this, this.#claim);
    this.id = document.id;
    /** @type {T} */
    this.payload = document.doc.payload;
    /** @type {number} The number of claims, including this claim. */
    this.attempts = document.doc.attempts;
  }

  /** Removes the job, because it is done.
   *  @returns {Promise<void>} */
  async ack() { await this.#inTurn(() => this.#claim.ack()); }

  /** Returns an operation for `KissVDB.commit` that acknowledges the job. The transaction fails if the claim is lost.
   *  With an `idempotency_key`, it also fails if the job's document has changed since the claim was last extended.
   *  @returns {Operation} */
  ackOperation() { return this.#claim.ackOperation(); }

  /** Makes the job due again after `delay_ms`, or a dead letter after its last attempt.
   *  @type {(delay_ms?: number) => Promise<void>} */
  async retry(delay_ms = 0) {
    checkDuration('delay_ms', delay_ms, 0);
    await this.#inTurn(() => this.#claim.require(this.#claim.retry(delay_ms)));
  }

  /** Keeps the claim for `timeout_ms` from now.
   *  @type {(timeout_ms: number) => Promise<void>} */
  async extend(timeout_ms) {
    checkDuration('timeout_ms', timeout_ms, 1);
    await this.#inTurn(() => this.#claim.require(this.#claim.update(dueAfter(timeout_ms))));
  }

  /** @param {() => Promise<unknown>} write */
  #inTurn(write) {
    const result = this.#idle.then(write);
    this.#idle = result.catch(() => {});
    return result;
  }
}

/** The collection that holds a queue's jobs, with methods to claim them. */
export class Jobs {
  /**
   * @param {Documents} documents
   * @param {number} maxAttempts
   */
  constructor(documents, maxAttempts) {
    this.documents = documents;
    this.name = documents.name;
    this.maxAttempts = maxAttempts;
  }

  /** Changes the first job that matches, and returns it.
   *  @type {(filter: Filter, update: Update) => Promise<Document | undefined>} */
  async update(filter, update) { return (await this.documents.updateMatching(filter, update))[0]; }

  /** Claims the first job that is due and may run. Earlier jobs that may not run become dead letters.
   *  @type {(timeout_ms: number) => Promise<Job | undefined>} */
  async claim(timeout_ms) {
    for (;;) {
      const first = await this.update(DUE, claimUpdate(timeout_ms)).catch(unclaimable);
      if (!first) return undefined;
      const job = await (first instanceof KissVDBError ? this.#claimRefused(timeout_ms) : this.#admit(first));
      if (job) return job;
    }
  }

  /** Acknowledges the job `done`, and claims the next due job, if any, in the same request.
   *  @type {(done: Claim, timeout_ms: number) => Promise<Job | undefined>} */
  async advance(done, timeout_ms) {
    const next = { op: 'doc.update', collection: this.name, filter: DUE, ...claimUpdate(timeout_ms) };
    const results = await done.ack(next).catch(unclaimable);
    if (results instanceof KissVDBError) return done.ack().then(() => undefined);
    const [first] = results[1].documents;
    return first && this.#admit(first);
  }

  /** Handles a job whose claim was refused. It tries again, if necessary without a claim id to save space, and turns
   *  the job into a dead letter if that fails too.
   *  @type {(timeout_ms: number) => Promise<Job | undefined>} */
  async #claimRefused(timeout_ms) {
    // The error does not say which job could not be claimed. Find its id with an update that selects the same job but
    // does not make its document larger.
    const first = await this.update(DUE, { sort: ['due'], unset: [CLAIM] });
    if (!first) return undefined;
    const update = (/** @type {Update} */ update) => this.update({ ...DUE, $id: first.id }, update);
    let reason = '';
    for (const withID of [true, false]) {
      const claimed = await update(claimUpdate(timeout_ms, withID)).catch(unclaimable);
      if (!(claimed instanceof KissVDBError)) return claimed && this.#admit(claimed);
      reason = claimed.message;
    }
    return this.#setAside(first.id, reason, update);
  }

  /** Returns the Job for a claimed document. If the attempt count is invalid or over the limit, it turns the job into a
   *  dead letter and returns undefined.
   *  @type {(claimed: Document) => Promise<Job | undefined>} */
  async #admit(claimed) {
    if (!claimed.doc) {
      const message = `the token may not read job ${claimed.id} of ${this.name}`;
      throw new KissVDBError({ error: 'forbidden', message });
    }
    const { attempts } = claimed.doc, whole = Number.isSafeInteger(attempts);
    const job = new Job(this.documents, claimed, attempts >= this.maxAttempts);
    if (whole && attempts <= this.maxAttempts) return job;
    const reason = whole ? 'it has no attempts left' : 'its attempt count is not a whole number below 2^53';
    return this.#setAside(job.id, reason, update => claimOf(job).revoke(update));
  }

  /** @type {(id: string, reason: string, apply: (update: Update) => Promise<unknown>) => Promise<undefined>} */
  async #setAside(id, reason, apply) {
    if (await bury(apply)) console.warn(`kissvdb: job ${id} of ${this.name} is set aside as a dead letter: ${reason}`);
    return undefined;
  }
}

/** @type {WeakMap<object, Claim>} The claim of each Job, and of each result of `ackOperation`. */
export const CLAIMS = new WeakMap();

/** @type {(job: Job) => Claim} */
export const claimOf = job => /** @type {Claim} */ (CLAIMS.get(job));

/** A claim on a job. Methods that update the job return whether the claim was still valid. */
class Claim {
  /** @type {Documents} */ #jobs;
  /** @type {boolean} */ #last;
  /** @type {Filter} Matches the document while this claim lasts. */
  #held = {};
  /** The revision of the job's document after the last update. */
  #revision = 0;
  /** @type {Promise<unknown>} Serializes updates, because each needs the result of the previous update. */
  #idle = Promise.resolve();
  settled = false;

  /**
   * @param {Documents} jobs
   * @param {Document} claimed
   * @param {boolean} last
   */
  constructor(jobs, claimed, last) {
    this.#jobs = jobs;
    this.#last = last;
    this.id = claimed.id;
    this.#observe(claimed);
  }

  /** Records the job's document after a claim or an update. The filter checks `attempts` and `due` as well as the claim
   *  id, because workers of version 0.3 claim a job without changing the claim id.
   *  @param {Document} job */
  #observe({ id, doc, revision }) {
    this.#revision = revision;
    if (doc) this.#held = { $id: id, attempts: doc.attempts, due: doc.due, [CLAIM]: doc[CLAIM] ?? { $exists: false } };
  }

  /** @type {(update: Update, settles?: boolean) => Promise<boolean>} */
  update(update, settles = false) {
    const result = this.#idle.then(async () => {
      if (this.settled) return false;
      const [updated] = await this.#jobs.updateMatching(this.#held, update).catch(error => {
        if (error.code === 'unknown_outcome') this.#held.due = { $exists: true };
        throw error;
      });
      if (!updated) return false;
      if (settles) this.settled = true; // Keep the old revision, so that a later ack fails.
      else this.#observe(updated);
      return true;
    });
    this.#idle = result.catch(() => {});
    return result;
  }

  /** Ends the claim with an update.
   *  @param {Update} update */
  settle(update) { return this.update({ ...update, unset: [...update.unset ?? [], CLAIM] }, true); }

  /** Like `settle`, but this claim does not count as an attempt.
   *  @param {Update} update */
  revoke(update) { return this.settle({ ...update, add: { attempts: -1 } }); }

  /** @param {number} delay_ms */
  retry(delay_ms) {
    return this.#last ? bury(update => this.settle(update)) : this.settle(dueAfter(delay_ms));
  }

  /** Extends the claim three times per timeout, until the signal aborts. It rejects if the claim is lost.
   *  @type {(timeout_ms: number, done: AbortSignal) => Promise<void>} */
  async keep(timeout_ms, done) {
    for (;;) {
      await aborted(until(performance.now() + timeout_ms / 3, done).signal);
      if (done.aborted) return;
      const held = await this.update(dueAfter(timeout_ms)).catch(() => true); // The next extension may succeed.
      if (this.settled) return;
      if (!held) throw this.#lost();
    }
  }

  /** @returns {Operation} */
  ackOperation() {
    const ack = { op: 'doc.delete', collection: this.#jobs.name, id: this.id, if_revision: this.#revision };
    CLAIMS.set(ack, this);
    return ack;
  }

  /** Acknowledges the job in one transaction with `operations`, which must not have preconditions. Returns all results.
   *  @param {readonly Operation[]} operations */
  ack(...operations) {
    return this.#jobs.db.commit([this.ackOperation(), ...operations]).catch(error => {
      throw error.code === 'revision_mismatch' ? this.#lost() : error;
    });
  }

  acknowledged() { this.settled = true; }

  /** Sets the current revision in a refused acknowledgment, and returns whether the transaction should be retried.
   *  @param {Operation} ack */
  async refresh(ack) {
    if (!await this.update({ add: { attempts: 0 } })) return false;
    // The update above added one revision. If that is the only difference, the mismatch was caused by the transaction
    // itself changing the job.
    const changed = this.#revision > ack.if_revision + 1;
    ack.if_revision = this.#revision;
    return changed;
  }

  /** Waits for `update`, and throws `claim_lost` if it reports that the claim is no longer valid.
   *  @param {Promise<unknown>} update */
  async require(update) {
    if (!await update) throw this.#lost();
  }

  #lost() {
    const reason = this.settled ? 'is settled already' : 'was claimed again or removed';
    return new KissVDBError({ error: 'claim_lost', message: `job ${this.id} of ${this.#jobs.name} ${reason}` });
  }
}

/** The filter of the jobs that can be claimed. */
const DUE = { due: { $lte: storeTime() } };

/** @type {(delay_ms: number) => Update} */
export const dueAfter = delay_ms => ({ set: { due: storeTime(delay_ms) } });

/** Returns the update that claims the first job that matches.
 *  @type {(timeout_ms: number, withID?: boolean) => Update} */
function claimUpdate(timeout_ms, withID = true) {
  const set = { due: storeTime(timeout_ms), ...(withID && { [CLAIM]: newClaimID() }) };
  return { sort: ['due'], set, add: { attempts: 1 } };
}

/** Returns 64 random bits. It is short because a full store accepts only small updates. */
function newClaimID() {
  const bytes = Array.from({ length: 8 }, () => Math.floor(Math.random() * 256));
  return btoa(String.fromCharCode(...bytes)).replace('=', '');
}

/** Returns `error` if it means that the job's document prevents a claim, and throws it otherwise.
 *  @type {(error: any) => KissVDBError} */
function unclaimable(error) {
  if (!UNCLAIMABLE.includes(error.code)) throw error;
  return error;
}

/** Makes a claimed job due again, and does not count the attempt.
 *  @type {(job?: Job) => Promise<unknown>} */
export const giveBack = async job => job && claimOf(job).revoke(dueAfter(0));

/** Turns a job into a dead letter, and returns the result of `apply`. If the document has no room for the timestamp
 *  `failed_at`, it tries the shorter value 1, and then omits the field.
 *  @type {(apply: (update: Update) => Promise<unknown>) => Promise<unknown>} */
async function bury(apply) {
  for (const failed_at of [storeTime(), 1]) {
    try {
      return await apply({ unset: ['due'], set: { failed_at } });
    } catch (/** @type {any} */ error) {
      if (error.code !== 'payload_too_large') throw error;
    }
  }
  return apply({ unset: ['due'] });
}
