import { h } from './dom.js';

const SVG = 'http://www.w3.org/2000/svg';

/**
 * Creates a sparkline of one metric.
 * @param {string} label
 * @param {(value: number) => string} format
 */
export function chart(label, format) {
  const svg = document.createElementNS(SVG, 'svg');
  const line = document.createElementNS(SVG, 'polyline');
  const area = document.createElementNS(SVG, 'polygon');
  svg.setAttribute('viewBox', '0 0 100 30');
  svg.setAttribute('preserveAspectRatio', 'none');
  svg.setAttribute('aria-hidden', 'true');
  svg.append(area, line);
  const newest = h('strong', {}, '–');
  return {
    element: h('figure', { class: 'chart' }, h('figcaption', {}, label, newest), svg),
    /** @param {number[]} values oldest first */
    update(values) {
      const peak = Math.max(1, ...values);
      const step = 100 / Math.max(1, values.length - 1);
      const points = values.map((value, i) => `${(i * step).toFixed(1)},${(28 - 26 * value / peak).toFixed(1)}`);
      line.setAttribute('points', points.join(' '));
      area.setAttribute('points', points.length ? `0,30 ${points.join(' ')} 100,30` : '');
      newest.textContent = values.length ? format(values[values.length - 1]) : '–';
    },
  };
}
