// Sends the write of one row in such a way that the user can repeat it.

import { ask } from '../dialog.js';
import { h } from '../dom.js';
import { session } from '../session.js';
import { newID } from '../transfer.js';
import { t } from '../i18n.js';

/** @typedef {import('./value.js').Statement} Statement */
/**
 * @typedef {Statement & {id: string, bearer: string, time: number, counts?: string}} Write `id` is the idempotency key,
 *   and `counts` belongs to the Impact that the statement requires
 */

/** The errors that prove that no attempt of a write has taken effect. */
export const REFUSED = ['rows_mismatch', 'sqlite_error'];

/** How long a busy cluster is assumed to remember an idempotency key, in ms. */
const REMEMBERED = 300_000;

/** Identifies the credential in use without revealing it. Different bearers do not share idempotency keys. */
const bearer = () => JSON.stringify(session.grants.claims ?? {});

/** The id is not a UUID, because nodes would refuse it if the browser's clock is wrong.
 *  @type {(statement: Statement, counts?: string) => Write} */
export const newWrite = (statement, counts) =>
  ({ ...statement, counts, id: `console-${newID()}`, bearer: bearer(), time: Date.now() });

/** @param {Write} write */
export const send = ({ sql, params, id }) => session.once(id).exec(sql, params, { expect_rows: 1 });

/** Returns whether a write has exceeded the limit on work, and may succeed if it does not count the affected rows.
 *  @type {(write: Write, error: any) => boolean} */
export const countedTooLong = ({ counts }, error) => counts !== undefined && error.sqlite_code === 'SQLITE_INTERRUPT';

/** Returns whether an insert may be repeated. It asks the user if the cluster may not recognize the first attempt.
 *  @param {Write} write */
export async function mayInsertAgain(write) {
  if (write.bearer === bearer() && Date.now() - write.time < REMEMBERED) return true;
  const warning = t('The first attempt is old, or used another key or token. Save only if the table lacks the row.');
  return !!await ask({
    title: t('The row may be inserted twice'), body: [h('p', {}, warning)], action: t('Save'), danger: true,
  });
}
