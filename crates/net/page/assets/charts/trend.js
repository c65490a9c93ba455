// Small charts of line counts over time, and their change since the range before.

import { el, svg } from '../base/dom.js';
import { count, several } from '../base/numbers.js';
import { shareWithin } from '../time/time.js';

/** Number of bars in a sparkline. */
export const BARS = 30;

/** Factor from which growth is highlighted. */
const GROWN = 1.5;

/** @param {{ from: number, to: number, total: number }[]} points @param {import('../time/time.js').Span} span @param {string} colour */
export function sparkline(points, span, colour, { width, height } = { width: 90, height: 16 }) {
  const most = Math.max(1, ...points.map(({ total }) => total));
  const xOf = (/** @type {number} */ ms) =>
    Math.max(0, Math.min(width, Math.round((width * (ms - span.from)) / (span.to - span.from))));
  const bars = points.map((bar) => {
    const [x, length] = [Math.min(width - 2, xOf(bar.from)), Math.max(1, (height * bar.total) / most)];
    const shape = { x, y: height - length, width: Math.max(2, xOf(bar.to) - x - 1), height: length };
    return bar.total > 0 && svg('rect', { class: shareWithin(bar, span) < 1 && 'partial', ...shape });
  });
  return svg('svg', { class: colour, width, height, viewBox: `0 0 ${width} ${height}`, 'aria-hidden': true }, ...bars);
}

/** @param {number} before @param {number} lines */
export function change(before, lines) {
  const percent = Math.round(100 * (lines / before - 1)) || 0;
  const text = before ? `${percent > 0 ? '+' : ''}${count(percent)}%` : 'new';
  return el(lines >= GROWN * before ? 'mark' : 'span', { title: `${several(before, 'line')} before` }, text);
}
