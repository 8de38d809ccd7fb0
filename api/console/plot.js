import { h } from './dom.js';
import { toNumber } from './json.js';

const SVG = 'http://www.w3.org/2000/svg';

/** These sizes are in SVG units. Labels use a monospaced font. */
const HALF_WIDTH = 115;
const HALF_HEIGHT = 100;
const RADIUS = 2;
const LETTER_WIDTH = 4;
const LINE_HEIGHT = 8;
const DESCENT = 2;

/** @typedef {{id: string, vector: number[]}} Point */
/** @typedef {{left: number, right: number, top: number, bottom: number}} Box */

/**
 * Plots vectors along their first two principal components, so that similar vectors are close together.
 * @param {Point[]} points
 * @param {number[]} target the query vector
 * @param {string} metric the metric of the collection; the length of a vector matters only for `euclidean`
 */
export function plot(points, target, metric) {
  const rows = [...points.map(({ vector }) => vector), target].map(vector => vector.map(toNumber))
    .map(row => (metric === 'euclidean' ? row : unit(row)));
  const mean = rows[0].map((_, i) => rows.reduce((sum, row) => sum + row[i], 0) / rows.length);
  const centered = rows.map(row => row.map((value, i) => value - mean[i]));
  const first = principalComponent(centered, []);
  const second = principalComponent(centered, [first]);
  const positions = centered.map(row => [dot(row, first), dot(row, second)]);
  const size = Math.max(1e-9, ...positions.flat().map(Math.abs));
  const svg = element('svg', {
    viewBox: `${-HALF_WIDTH} ${-HALF_HEIGHT} ${2 * HALF_WIDTH} ${2 * HALF_HEIGHT}`, 'aria-hidden': 'true',
  });
  const centers = positions.map(([x, y]) => [90 * x / size, 90 * y / size]);
  const taken = centers.map(([x, y]) => ({ left: x - RADIUS, right: x + RADIUS, top: y - RADIUS, bottom: y + RADIUS }));
  centers.forEach(([cx, cy], i) => {
    const circle = svg.appendChild(element('circle', {
      cx, cy, r: points[i] ? RADIUS : 3.5, class: points[i] ? '' : 'target',
    }));
    if (!points[i]) return;
    circle.append(element('title', {}, points[i].id));
    const text = points[i].id.slice(0, 20);
    const box = points.length <= 20 && placeLabel(cx, cy, text, taken);
    if (!box) return;
    taken.push(box);
    svg.append(element('text', { x: (box.left + box.right) / 2, y: box.bottom - DESCENT, 'text-anchor': 'middle' },
      text));
  });
  return h('figure', { class: 'picture' }, svg);
}

/** @type {(name: string, attributes: Record<string, string | number>, text?: string) => SVGElement} */
function element(name, attributes, text = '') {
  const created = document.createElementNS(SVG, name);
  for (const [key, value] of Object.entries(attributes)) created.setAttribute(key, `${value}`);
  created.textContent = text;
  return created;
}

/** Returns a free place for the label of a point: above, below or beside it. It returns undefined if there is none.
 *  @type {(x: number, y: number, text: string, taken: Box[]) => Box | undefined} */
function placeLabel(x, y, text, taken) {
  const wide = text.match(/[^\0-\u2e7f]/gu)?.length ?? 0; // Wide characters, as in Chinese, count twice.
  const width = LETTER_WIDTH * (text.length + wide);
  const gap = RADIUS + 1;
  const centered = Math.max(-HALF_WIDTH, Math.min(x - width / 2, HALF_WIDTH - width));
  const middle = y - LINE_HEIGHT / 2;
  return [[centered, y - gap - LINE_HEIGHT], [centered, y + gap], [x + gap, middle], [x - gap - width, middle]]
    .map(([left, top]) => ({ left, top, right: left + width, bottom: top + LINE_HEIGHT }))
    .filter(box =>
      box.left >= -HALF_WIDTH && box.right <= HALF_WIDTH && box.top >= -HALF_HEIGHT && box.bottom <= HALF_HEIGHT)
    .find(box =>
      !taken.some(other =>
        box.left < other.right && other.left < box.right && box.top < other.bottom && other.top < box.bottom));
}

/** @type {(a: number[], b: number[]) => number} */
const dot = (a, b) => a.reduce((sum, value, i) => sum + value * b[i], 0);

/** @type {(vector: number[]) => number[]} */
function unit(vector) {
  const length = Math.sqrt(dot(vector, vector)) || 1;
  return vector.map(value => value / length);
}

/** Uses power iteration to find the principal component of `rows` that is orthogonal to the vectors in `others`.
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
