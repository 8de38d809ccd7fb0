import { fragments } from '../client.js';
import { h } from './dom.js';
import { isObject } from './json.js';

/** @typedef {{text: string, match: boolean}} Fragment */

/** The names of the fields that can serve as the title of a hit, in order of preference. */
const TITLES = ['title', 'name', 'headline', 'subject', 'label'];
/** Snippet sizes in characters. LEAD is the context before the first match, WINDOW is the span in which matches are
 *  scored, and LENGTH is the maximum length from the first match on. */
const LEAD = 40;
const WINDOW = 120;
const LENGTH = 400;

/**
 * Shows the title of a hit, and the passage of another field that matches best.
 * @param {import('../client.js').DocumentHit} hit
 */
export function summary(hit) {
  const strings = Object.keys(isObject(hit.doc) ? hit.doc : {}).filter(field => typeof hit.doc[field] === 'string');
  const [title] = TITLES.flatMap(name => strings.filter(field => field.toLowerCase() === name));
  const paths = Object.keys(hit.highlights ?? {}).filter(path => path !== title);
  const [best] = paths.map(path => passage(fragments(hit, path))).sort((a, b) => b.weight - a.weight);
  return h('div', {},
    title !== undefined && h('bdi', { class: 'title' }, ...marked(take(fragments(hit, title), LENGTH))),
    best && h('bdi', { class: 'snippet' }, ...marked(best.parts)));
}

/** @param {Fragment[]} parts */
const marked = parts => parts.map(({ text, match }) => (match ? h('mark', {}, text) : text));

/**
 * Returns the passage whose distinct matching words have the greatest total length, because long words tend to be rare.
 * @param {Fragment[]} all
 */
function passage(all) {
  const weights = all.map(({ match }, i) => {
    const words = match
      ? take(all.slice(i, i + WINDOW), WINDOW).filter(part => part.match).map(part => part.text.toLowerCase())
      : [];
    return [...new Set(words)].join('').length;
  });
  const weight = weights.reduce((a, b) => Math.max(a, b), 0);
  const start = weights.indexOf(weight);
  const before = all.slice(0, start);
  const reverse = (/** @type {Fragment[]} */ parts) => (
    parts.map(({ text, match }) => ({ text: [...text].reverse().join(''), match })).reverse());
  return { weight, parts: [...reverse(take(reverse(before), LEAD)), ...take(all.slice(start), LENGTH)] };
}

/**
 * Returns about `length` characters of fragments. It cuts between words if it can, and marks the cut with an ellipsis.
 * @type {(all: Fragment[], length: number) => Fragment[]}
 */
function take(all, length) {
  const parts = [];
  for (const { text, match } of all) {
    if (!match && text.length > length) {
      return [...parts, { text: `${[...text].slice(0, Math.max(length, 0)).join('').replace(/\s\S*$/, '')}…`, match }];
    }
    parts.push({ text, match });
    length -= text.length;
  }
  return parts;
}
