// Queues: pushing jobs, waiting for them, and running them.

import { MAX_BACKOFF } from './call.js';
import { checkDuration, checkOptions } from './check.js';
import { isSuperseded, keepUser, keptUser } from './credential.js';
import { invalid } from './error.js';
import { Jobs, claimOf, dueAfter, giveBack } from './job.js';
import { Literal, literal, storeTime, stringify } from './json.js';
import { MIN_LEASE } from './lock.js';
import { uuid } from './uuid.js';
import { aborted, shielded, until, waitOptions } from './wait.js';

/** @typedef {import('./call.js').Options} Options */
/** @typedef {import('./client.js').KissVDB} KissVDB */
/** @typedef {import('./client.js').Operation} Operation */
/** @typedef {import('./documents.js').Update} Update */
/** @template [T=any] @typedef {import('./job.js').Job<T>} Job */
/** @typedef {import('./wait.js').Wait} Wait */

/** The initial delay before trying again when a job appears to be due but the claim finds nothing. */
const MIN_RECHECK = 20;
/** The delay after which `Queue.work` retries a job doubles with each attempt. */
const MIN_RETRY_DELAY = 1_000, MAX_RETRY_DELAY = 300_000;

/**
 * A queue, from `KissVDB.queue`. Jobs are claimed in the order in which they are due.
 * @template [T=any]
 */
export class Queue {
  /** @type {KissVDB} */ #db;
  /** @type {Options} */ #options;
  /** @type {Jobs} */ #jobs;
  /** @type {Map<string, Waiters>} The waiters of each user, because users may see different jobs. */
  #waiters = new Map();

  /**
   * @param {KissVDB} db
   * @param {Options} options the options of `db`
   * @param {string} name
   * @param {number} max_attempts
   */
  constructor(db, options, name, max_attempts) {
    [this.#db, this.#options] = [db, options];
    this.#jobs = new Jobs(db.with({ signal: undefined }).documents(name), max_attempts);
    this.name = name;
  }

  /** Adds a job that is due after `delay_ms`, and returns its id. If the client has an idempotency key, that is the id.
   *  @type {(payload: T, options?: {delay_ms?: number}) => Promise<string>} */
  async push(payload, options = {}) {
    const { filter, update } = newJob(this.#options.idempotency_key ?? newJobID(), payload, options);
    await this.#db.documents(this.name).updateMatching(filter, update);
    return filter.$id;
  }

  /** Returns an operation for `KissVDB.commit` that does what `push` does. `filter.$id` is the id of the job.
   *  @type {(payload: T, options?: {delay_ms?: number}) => Operation} */
  pushOperation(payload, options = {}) {
    const { filter, update } = newJob(newJobID(), payload, options);
    return { op: 'doc.update', collection: this.name, filter, ...update };
  }

  /**
   * Waits for a job, and hides it from other workers for `timeout_ms`. Unless it is settled by then, it is due again.
   * The result is undefined if no job is due within `wait_ms`.
   * @type {(timeout_ms: number, options?: Wait) => Promise<Job<T> | undefined>}
   */
  async claim(timeout_ms, options = {}) {
    const { signal, deadline } = waitOptions(options, this.#options);
    checkDuration('timeout_ms', timeout_ms, 1);
    const queue = this.#keepUser();
    return await queue.#claimNow(timeout_ms, signal) ?? queue.#wait(timeout_ms, deadline, signal);
  }

  /** @type {(timeout_ms: number, signal?: AbortSignal) => Promise<Job | undefined>} */
  #claimNow(timeout_ms, signal) { return shielded(() => this.#jobs.claim(timeout_ms), giveBack, signal); }

  /** Returns a queue whose claims and jobs all act for one user.
   *  @returns {Queue<T>} */
  #keepUser() {
    const db = keepUser(this.#db);
    if (db === this.#db) return this;
    const queue = new Queue(db, this.#options, this.name, this.#jobs.maxAttempts);
    queue.#waiters = this.#waiters;
    return queue;
  }

  /** Waits for a job together with the other waiters of the same user.
   *  @type {(timeout_ms: number, deadline: number, signal?: AbortSignal) => Promise<Job | undefined>} */
  async #wait(timeout_ms, deadline, signal) {
    const user = await keptUser(this.#db);
    const waiters = this.#waiters.get(user) ?? new Waiters(this.#db, this.name, () => this.#waiters.delete(user));
    this.#waiters.set(user, waiters);
    return waiters.wait(() => this.#claimNow(timeout_ms, signal), deadline, signal);
  }

  /**
   * Calls `handle` for one job after another, until none is due within `wait_ms`. It rejects if the store fails, or
   * with the reason of `signal`. Call it several times to work in parallel.
   *
   * If `handle` returns, the job is acknowledged. If it throws, the error goes to `console.warn`, and the job is
   * retried after a second, doubled for each further attempt up to five minutes. While `handle` runs, the claim is
   * extended, so `timeout_ms` only determines how long the job of a dead worker is delayed. The signal of `handle`
   * aborts with `claim_lost`, or with `signal`. If `handle` throws after that, the job is due again at once, and the
   * attempt does not count.
   * @type {(timeout_ms: number, handle: (job: Job<T>, signal: AbortSignal) => unknown, options?: Wait)
   *   => Promise<void>}
   */
  async work(timeout_ms, handle, options = {}) {
    const { signal } = waitOptions(options, this.#options);
    checkDuration('timeout_ms', timeout_ms, MIN_LEASE);
    if (typeof handle !== 'function') throw invalid('handle must be a function');
    for (let queue = this.#keepUser(); ;) {
      const { deadline } = waitOptions(options, this.#options);
      let job = await queue.#claimNow(timeout_ms, signal);
      try {
        job ??= await queue.#wait(timeout_ms, deadline, signal);
        if (!job) return;
        while (job) job = await queue.#run(job, timeout_ms, handle, signal);
      } catch (/** @type {any} */ error) {
        if (error?.code === 'claim_lost' && error !== signal?.reason) console.warn(`kissvdb: ${error.message}`);
        else if (error?.status !== 401 || !await isSuperseded(queue.#db)) throw error;
      }
      if (await isSuperseded(queue.#db)) queue = this.#keepUser();
    }
  }

  /**
   * Runs a job, and then acknowledges or retries it. Returns the next job if the same request has claimed one.
   * @param {Job<T>} job
   * @param {number} timeout_ms
   * @param {(job: Job<T>, signal: AbortSignal) => unknown} handle
   * @param {AbortSignal} [signal]
   */
  async #run(job, timeout_ms, handle, signal) {
    const claim = claimOf(job);
    const working = until(Infinity, signal), done = new AbortController();
    claim.keep(timeout_ms, done.signal).catch(error => working.abort(error));
    try {
      await handle(job, working.signal);
    } catch (error) {
      if (!signal?.aborted) {
        console.warn(`kissvdb: job ${job.id} of ${this.name} failed in attempt ${job.attempts}:`, error);
      }
      const delay = Math.min(MIN_RETRY_DELAY * 2 ** Math.max(job.attempts - 1, 0), MAX_RETRY_DELAY);
      if (!claim.settled) await claim.require(signal?.aborted ? claim.revoke(dueAfter(0)) : claim.retry(delay));
    } finally {
      done.abort();
      working.abort();
    }
    if (claim.settled) return undefined;
    if (await isSuperseded(this.#db) || signal?.aborted) return job.ack().then(() => undefined);
    const next = await this.#jobs.advance(claim, timeout_ms);
    if (!signal?.aborted) return next;
    await giveBack(next);
    return undefined;
  }
}

/** Returns the arguments of the update that creates a job.
 *  @type {(id: string, payload: any, options: {delay_ms?: number}) => {filter: {$id: string}, update: Update}} */
function newJob(id, payload, options) {
  const { delay_ms = 0 } = checkOptions(options, ['delay_ms']);
  checkDuration('delay_ms', delay_ms, 0);
  // Encoding the payload here skips the strict checks of an update, so that any valid document is accepted.
  const text = stringify(payload);
  if (text === undefined) throw invalid('a job needs a payload');
  const set = { payload: literal(new Literal(text)), due: storeTime(delay_ms), attempts: 0 };
  return { filter: { $id: id }, update: { set, upsert: true } };
}

/** The timestamp of the last job id: Unix ms, and a fraction in units of 1/4096 ms. */
const lastJob = { ms: 0, fraction: 0 };

/** Returns an id that is higher than the last, so that jobs of one millisecond keep their order. */
function newJobID() {
  const ms = Math.max(Date.now(), lastJob.ms + Number(lastJob.fraction === 0xfff));
  Object.assign(lastJob, { ms, fraction: ms === lastJob.ms ? lastJob.fraction + 1 : 0 });
  return uuid(ms, lastJob.fraction);
}

/**
 * The callers that wait for a job of one queue. They share a live view of the job that is due next, which stays open
 * while anybody waits. Only the first waiter is woken; when it leaves, the next waiter takes its place.
 */
class Waiters {
  /** @type {{alarm?: AbortController}[]} */ #waiters = [];
  /** @type {AbortController | undefined} Stops the view. If the view fails, its error is the abort reason. */
  #watch;
  /** When the first waiter should claim, by `performance.now`. */
  #due = Infinity;
  #recheck = MIN_RECHECK;

  /**
   * @param {KissVDB} db
   * @param {string} collection
   * @param {() => void} onEmpty is called when the last waiter has left, after which this object must not be used
   */
  constructor(db, collection, onEmpty) {
    this.db = db;
    this.collection = collection;
    this.onEmpty = onEmpty;
  }

  /** Calls `claim` whenever it is this waiter's turn, until it returns a job or the deadline passes.
   *  @type {<T>(claim: () => Promise<T | undefined>, deadline: number, signal?: AbortSignal)
   *    => Promise<T | undefined>} */
  async wait(claim, deadline, signal) {
    /** @type {{alarm?: AbortController}} */ const waiter = {};
    this.#waiters.push(waiter);
    try {
      for (let now; (now = performance.now()) < deadline;) {
        this.#watch ??= this.#open();
        [signal, this.#watch.signal].forEach(signal => signal?.throwIfAborted());
        const due = this.#waiters[0] === waiter ? this.#due : Infinity;
        if (now < due) {
          waiter.alarm = until(Math.min(due, deadline), signal, this.#watch.signal);
          await aborted(waiter.alarm.signal);
          continue;
        }
        // Schedule another try, in case the store's clock is behind ours and the job is not due yet. If this or another
        // worker claims the job, the view changes and resets the schedule.
        [this.#due, this.#recheck] = [now + this.#recheck, Math.min(2 * this.#recheck, MAX_BACKOFF)];
        const job = await claim();
        if (job) return job;
      }
    } finally {
      this.#waiters.splice(this.#waiters.indexOf(waiter), 1);
      this.#waiters[0]?.alarm?.abort();
      if (!this.#waiters.length) {
        this.#watch?.abort();
        this.onEmpty();
      }
    }
  }

  #open() {
    const watch = new AbortController();
    this.#follow(watch.signal).catch(error => watch.abort(error));
    return watch;
  }

  /** @param {AbortSignal} signal */
  async #follow(signal) {
    // A linearizable snapshot reflects the claim that has just found nothing, so its timestamp is recent.
    const db = this.db.with({ signal, consistency: 'linearizable', parse: undefined });
    const next = { collection: this.collection, filter: { due: { $gte: 0 } }, sort: ['due'], limit: 1 };
    // `ahead` is a lower bound on how far the store's clock is ahead of `performance.now`.
    let ahead = -Infinity, loading = true;
    for await (const { type, data, ts_ms } of db.stream({ ...next, snapshot: true })) {
      if (signal.aborted) return;
      if (type === 'snapshot' || type === 'caught_up') loading = type === 'snapshot';
      if (type === 'caught_up') continue;
      // After a reconnect, the snapshot's timestamp is the time of the last write, which may be long ago.
      if (ts_ms) ahead = Math.max(ts_ms - performance.now(), loading ? ahead : -Infinity);
      // When the first job changes, the event that removes the old job arrives before the event for the new job.
      this.#due = type === 'state_updated' ? data.value.due - ahead : Infinity;
      this.#recheck = MIN_RECHECK;
      this.#waiters[0].alarm?.abort();
    }
  }
}
