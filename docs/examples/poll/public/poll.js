// The poll itself. It knows the names in the folder statements, and nothing about the tables.
import { attempt, element, onSubmit } from './dom.js';

/**
 * @typedef {import('kissvdb').KissVDB} KissVDB
 * @typedef {{id: number, label: string, votes: number}} Choice
 * @typedef {{name: string, chosen: number | null, suggested: number | null}} Me
 */

/** Shows the totals to a visitor, and keeps them up to date.
 *  @type {(db: KissVDB) => Promise<void>} */
export async function watchPoll(db) {
  for await (const { rows } of db.live('CALL totals')) {
    showChoices(/** @type {Choice[]} */ (rows), null, () => { throw new Error('Sign in to vote.'); });
  }
}

/** Shows the poll to a user, and keeps it up to date. The user's actions only write: the live query brings their
 *  effects back, like those of other users.
 *  @type {(db: KissVDB) => Promise<void>} */
export async function runPoll(db) {
  onSubmit(element('#suggest'), label => db.exec('CALL suggest', { label }));
  for await (const { results } of db.liveAll([{ sql: 'CALL totals' }, { sql: 'CALL me' }])) {
    const choices = /** @type {Choice[]} */ (results[0].rows);
    const me = /** @type {Me} */ (results[1].rows[0]);
    element('#user').textContent = me.name;
    showChoices(choices, me.chosen, choice => db.exec('CALL vote', { choice }));
    showSuggestion(db, choices.find(choice => choice.id === me.suggested));
  }
}

/** Removes all that belongs to the previous user.
 *  @type {() => void} */
export function clearPoll() {
  element('#summary').textContent = 'Connecting …';
  for (const selector of ['#user', '#choices']) element(selector).replaceChildren();
  for (const selector of ['#suggest', '#withdraw', '#offline', '#paused']) element(selector).hidden = true;
}

/** Updates the list in place, so that the bars move smoothly and the keyboard's focus stays on its choice.
 *  @type {(choices: Choice[], chosen: number | null, vote: (choice: number) => unknown) => void} */
function showChoices(choices, chosen, vote) {
  const total = choices.reduce((sum, choice) => sum + choice.votes, 0);
  const withdrawn = new Set(element('#choices').children);
  for (const { id, label, votes } of choices) {
    const item = document.getElementById(`choice-${id}`) ?? addItem(id, vote);
    withdrawn.delete(item);
    item.style.setProperty('--share', `${100 * votes / (total || 1)}%`);
    element('span', item).textContent = label;
    element('b', item).textContent = String(votes);
    element('button', item).setAttribute('aria-pressed', String(id === chosen));
  }
  for (const item of withdrawn) item.remove();
  const hint = chosen === null ? 'Pick one.' : 'You can change yours.';
  element('#summary').textContent = `${total} ${total === 1 ? 'vote' : 'votes'} so far. ${hint}`;
}

/** @type {(choice: number, vote: (choice: number) => unknown) => HTMLElement} */
function addItem(choice, vote) {
  const template = /** @type {HTMLTemplateElement} */ (element('template'));
  const item = element('li', document.importNode(template.content, true));
  item.id = `choice-${choice}`;
  element('button', item).onclick = () => attempt(() => vote(choice));
  return element('#choices').appendChild(item);
}

/** Offers to withdraw the user's own choice, or to suggest one if there is none.
 *  @type {(db: KissVDB, own: Choice | undefined) => void} */
function showSuggestion(db, own) {
  const button = element('#withdraw');
  element('#suggest').hidden = Boolean(own);
  button.hidden = !own;
  if (!own) return;
  button.textContent = `Withdraw “${own.label}” and its votes`;
  button.onclick = () => attempt(() => db.exec('CALL withdraw', { choice: own.id }));
}
