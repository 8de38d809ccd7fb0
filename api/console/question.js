import { report } from './dialog.js';
import { h, input, show } from './dom.js';
import { toNumber } from './json.js';
import { languageMenu } from './search.js';
import { session } from './session.js';
import { t } from './i18n.js';

/** @typedef {import('../client.js').EmbeddingProgress} EmbeddingProgress */
/** @typedef {import('../client.js').EmbeddingStatus} EmbeddingStatus */
/** @typedef {import('../client.js').PassageHit} PassageHit */
/** @typedef {import('./conditions.js').Filter} Filter */
/** @typedef {import('./transfer.js').Document} Document */

/** How many passages a question lists, and how many of them may come from one document. */
const HITS = 10;
const PER_DOCUMENT = 3;
/** How often the status is read while the nodes are embedding, and otherwise, in ms. */
const BUSY_INTERVAL = 1000;
const IDLE_INTERVAL = 3000;

/**
 * Creates the box for questions to a collection of documents, with the progress of its embedding. The question is in
 * the URL. It is sent only when the user submits it, because the provider may charge for each request.
 * @param {import('./console.js').Page} page
 * @param {string} collection
 * @param {HTMLElement} count shows the number of passages, and how they were ranked
 * @param {() => void} changed
 */
export function questionBox(page, collection, count, changed) {
  const question = () => page.params.get('question') ?? '';
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    page.set({ question: text.value.trim() });
    changed();
  };
  const language = languageMenu(page, 'question_language', { '': t('Default language'), none: t('No language') }, () => {
    page.set({ question_language: language.value });
    if (question()) changed();
  });
  const text = input(t('Ask a question'), {
    name: 'question', type: 'search', value: question(),
    oninput: (/** @type {Event} */ event) => { if (question() && !text.value) submit(event); },
  });
  const progress = h('div', { class: 'embedding facts' });
  const form = h('form', { class: 'filter question', role: 'search', hidden: !question(), onsubmit: submit },
    text, language, h('button', {}, t('Ask')), progress);

  let shown = '';
  async function follow() {
    if (page.signal.aborted) return;
    let interval = IDLE_INTERVAL;
    try {
      const status = await session.background.documents(collection).embedding();
      form.hidden = !status && !question();
      if (!status) return show(progress);
      // Keep the elements while nothing changes, so that the user can select their text.
      const current = JSON.stringify(status);
      if (current !== shown) show(progress, ...describeStatus(collection, status));
      shown = current;
      if (!status.ready) interval = BUSY_INTERVAL;
    } catch (/** @type {any} */ error) {
      // A token with rules may ask questions, but may not read the status.
      if (error.code === 'forbidden') form.hidden = false;
      if (!error.retryable) return;
    }
    setTimeout(follow, interval);
  }
  follow();

  /** @type {(filter: () => Filter | undefined) => AsyncGenerator<Document, void>} */
  const answers = filter =>
    answer(collection, { text: question(), language: language.value || undefined }, filter, count);
  return { form, answers, active: () => !!question() };
}

/**
 * Yields the documents of the best passages, each once and with its `passages`.
 * @param {string} collection
 * @param {{text: string, language?: string}} question
 * @param {() => Filter | undefined} filter may throw
 * @param {HTMLElement} count
 * @returns {AsyncGenerator<Document & {passages: PassageHit[]}, void>}
 */
async function* answer(collection, question, filter, count) {
  const label = h('span');
  show(count, label); // A later listing replaces this label, so a stale count is never shown.
  const { hits, semantic } = await session.db.documents(collection)
    .ask({ ...question, filter: filter(), limit: HITS, per_document: PER_DOCUMENT });
  const ids = [...new Set(hits.map(({ id }) => id))];
  const found = await Promise.all(ids.map(id => session.background.documents(collection).get(id)));
  show(label, t('Passages: {count}', { count: hits.length }), ' ',
    !semantic && h('span', { class: 'caution' }, t('The question could not be embedded, so only its words count.')));
  for (const document of found) {
    if (document) yield { ...document, passages: hits.filter(({ id }) => id === document.id) };
  }
}

/** Shows the passages of one document, each with its similarity to the question.
 *  @param {PassageHit[]} hits */
export const passageList = hits => h('div', {}, ...hits.map(({ passage, similarity }) => h('div', { class: 'answer' },
  h('div', { class: 'passage' }, passage),
  similarity !== undefined && h('small', { class: 'facts' }, `${t('Similarity')} ${toNumber(similarity).toFixed(2)}`))));

/** @type {(collection: string, status: EmbeddingStatus) => import('./dom.js').Child[]} */
function describeStatus(collection, status) {
  const { model, next, ready, failed } = status;
  const retry = () => session.db.documents(collection).retryEmbedding().catch(report);
  const mayRetry = failed + (next?.failed ?? 0) > 0 && session.grants.may('write', '*');
  const title = ready || next ? t('Embedded with {model}', { model }) : t('Embedding with {model}…', { model });
  return [
    describeProgress(title, status),
    next && describeProgress(next.held
      ? t('The switch to {model} is held', { model: next.model })
      : t('Switching to {model}…', { model: next.model }), next),
    mayRetry && h('button', { type: 'button', onclick: retry }, t('Retry what was set aside')),
  ];
}

/** @type {(title: string, progress: EmbeddingProgress) => HTMLElement} */
function describeProgress(title, { passages, queued, failed, failures = [], error, held }) {
  const facts = [title, t('Passages: {count}', { count: passages })];
  if (queued) facts.push(t('Documents waiting: {count}', { count: queued }));
  return h('div', {},
    h('p', {}, facts.join(' · ')),
    // While nothing waits, the last error is one of the failures, unless it says why a switch is held.
    error && (held || queued > 0 || !failed) && h('p', { class: 'caution' }, error),
    failed > 0 && h('details', {}, h('summary', { class: 'caution' }, t('Set aside: {count}', { count: failed })),
      ...failures.map(failure => h('p', {}, h('bdi', {}, failure.id), ': ', failure.error))));
}
