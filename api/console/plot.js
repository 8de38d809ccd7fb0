import { h } from './dom.js';
import { toNumber } from './json.js';

const SVG = 'http://www.w3.org/2000/svg';

/** @typedef {{id: string, vector: number[]}} Point */

/**
 * Plots vectors along their first two principal components, so that similar ones are close together.
 * @param {Point[]} points
 * @param {number[]} target the query vector
 * @param {string} metric only for `euclidean` does the length of a vector matter
 */
export function plot(points, target, metric) {
  const rows = [...points.map(({ vector }) => vector), target].map(vector => vector.map(toNumber)).map(row => (metric === 'euclidean' ? row : unit(row)));
  const mean = rows[0].map((_, i) => rows.reduce((sum, row) => sum + row[i], 0) / rows.length);
  const centered = rows.map(row => row.map((value, i) => value - mean[i]));
  const first = principalComponent(centered, []), second = principalComponent(centered, [first]);
  const positions = centered.map(row => [dot(row, first), dot(row, second)]);
  const size = Math.max(1e-9, ...positions.flat().map(Math.abs));
  const svg = document.createElementNS(SVG, 'svg');
  svg.setAttribute('viewBox', '-115 -100 230 200');
  svg.setAttribute('aria-hidden', 'true');
  positions.forEach(([x, y], i) => {
    const dot = document.createElementNS(SVG, 'circle'), name = document.createElementNS(SVG, 'text');
    const [cx, cy] = [90 * x / size, 90 * y / size];
    for (const [key, value] of Object.entries({ cx, cy, r: points[i] ? 2 : 3.5, class: points[i] ? '' : 'target' })) dot.setAttribute(key, `${value}`);
    for (const [key, value] of Object.entries({ x: cx, y: cy - 4, 'text-anchor': 'middle' })) name.setAttribute(key, `${value}`);
    name.textContent = points[i] && points.length <= 20 ? points[i].id.slice(0, 20) : '';
    svg.append(dot, name);
  });
  return h('figure', { class: 'picture' }, svg);
}

/** @type {(a: number[], b: number[]) => number} */
const dot = (a, b) => a.reduce((sum, value, i) => sum + value * b[i], 0);

/** @type {(vector: number[]) => number[]} */
function unit(vector) {
  const length = Math.sqrt(dot(vector, vector)) || 1;
  return vector.map(value => value / length);
}

/** Returns the principal component of rows that is orthogonal to others, by power iteration.
 *  @type {(rows: number[][], others: number[][]) => number[]} */
function principalComponent(rows, others) {
  let result = unit(rows[0].map((_, i) => Math.sin(i + 1 + others.length)));
  for (let round = 0; round < 30; round++) {
    const next = rows[0].map(() => 0);
    for (const row of rows) {
      const weight = dot(row, result);
      row.forEach((value, i) => { next[i] += weight * value; });
    }
    for (const other of others) {
      const part = dot(next, other);
      other.forEach((value, i) => { next[i] -= part * value; });
    }
    result = unit(next);
  }
  return result;
}
