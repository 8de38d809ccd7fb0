import { h } from './dom.js';

/** The largest product of line counts for which a diff is computed. */
const MAX_CELLS = 4_000_000;

/** @typedef {[left: string | undefined, right: string | undefined]} Pair */

/**
 * Aligns two texts: equal lines share a row, and an unmatched line stands alone.
 * @type {(left: string[], right: string[]) => Pair[]}
 */
export function align(left, right) {
  let start = 0;
  let end = 0;
  const shorter = Math.min(left.length, right.length);
  while (start < shorter && left[start] === right[start]) start++;
  while (end < shorter - start && left.at(-1 - end) === right.at(-1 - end)) end++;
  const equal = (/** @type {string} */ line) => /** @type {Pair} */ ([line, line]);
  const [a, b] = [left, right].map(lines => lines.slice(start, lines.length - end));
  const middle = a.length * b.length > MAX_CELLS ? [...a.map(line => /** @type {Pair} */ ([line, undefined])),
    ...b.map(line => /** @type {Pair} */ ([undefined, line]))] : alignByLCS(a, b);
  return [...left.slice(0, start).map(equal), ...pair(middle), ...left.slice(left.length - end).map(equal)];
}

/** Puts removed lines next to the lines that replace them.
 *  @type {(pairs: Pair[]) => Pair[]} */
function pair(pairs) {
  /** @type {Pair[]} */ const result = [];
  let [a, b] = [/** @type {string[]} */ ([]), /** @type {string[]} */ ([])];
  for (const [left, right] of [...pairs, /** @type {Pair} */ (['', ''])]) {
    if (left === undefined && right !== undefined) b.push(right);
    else if (right === undefined && left !== undefined) a.push(left);
    else {
      for (let i = 0; i < Math.max(a.length, b.length); i++) result.push([a[i], b[i]]);
      [a, b] = [[], []];
      result.push([left, right]);
    }
  }
  return result.slice(0, -1);
}

/** Aligns by the longest common subsequence.
 *  @type {(a: string[], b: string[]) => Pair[]} */
function alignByLCS(a, b) {
  const width = b.length + 1;
  const length = new Uint32Array((a.length + 1) * width);
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      length[i * width + j] = a[i] === b[j] ? length[(i + 1) * width + j + 1] + 1
        : Math.max(length[(i + 1) * width + j], length[i * width + j + 1]);
    }
  }
  /** @type {Pair[]} */ const pairs = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    if (i < a.length && j < b.length && a[i] === b[j]) {
      pairs.push([a[i++], b[j++]]);
    } else if (j === b.length || (i < a.length && length[(i + 1) * width + j] >= length[i * width + j + 1])) {
      pairs.push([a[i++], undefined]);
    } else {
      pairs.push([undefined, b[j++]]);
    }
  }
  return pairs;
}

/**
 * Shows a side-by-side diff of two texts.
 * @param {{title: string, text: string}} left
 * @param {{title: string, text: string}} right
 */
export function diff(left, right) {
  const side = (/** @type {string | undefined} */ line, /** @type {boolean} */ differs) => (
    h('td', { class: line === undefined ? 'none' : differs ? 'differs' : '' }, line ?? '')
  );
  const rows = align(left.text.split('\n'), right.text.split('\n'))
    .map(([a, b]) => h('tr', {}, side(a, a !== b), side(b, a !== b)));
  return h('div', { class: 'compare', tabindex: 0 }, h('table', {},
    h('thead', {}, h('tr', {}, h('th', {}, left.title), h('th', {}, right.title))), h('tbody', {}, ...rows)));
}
