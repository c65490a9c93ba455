// Small charts of line counts over time, and their change since the range before.

import { el, svg } from '../base/dom.js';
import { count, several } from '../base/numbers.js';
import { shareWithin } from '../time/time.js';

/** Number of bars in a sparkline, and its size. */
export const BARS = 30;
const WIDTH = 90;
const HEIGHT = 16;

/** Factor from which growth is highlighted. */
const GROWN = 1.5;

/** @param {{ from: number, to: number, total: number }[]} points @param {import('../time/time.js').Span} span @param {string} colour */
export function sparkline(points, span, colour) {
  const most = Math.max(1, ...points.map(({ total }) => total));
  const xOf = (/** @type {number} */ ms) =>
    Math.max(0, Math.min(WIDTH, Math.round((WIDTH * (ms - span.from)) / (span.to - span.from))));
  const bars = points.map((bar) => {
    const [x, height] = [Math.min(WIDTH - 2, xOf(bar.from)), Math.max(1, (HEIGHT * bar.total) / most)];
    const shape = { x, y: HEIGHT - height, width: Math.max(2, xOf(bar.to) - x - 1), height };
    return bar.total > 0 && svg('rect', { class: shareWithin(bar, span) < 1 && 'partial', ...shape });
  });
  return svg('svg', { class: colour, width: WIDTH, height: HEIGHT, 'aria-hidden': true }, ...bars);
}

/** @param {number} before @param {number} lines */
export function change(before, lines) {
  const percent = Math.round(100 * (lines / before - 1)) || 0;
  const text = before ? `${percent > 0 ? '+' : ''}${count(percent)}%` : 'new';
  return el(lines >= GROWN * before ? 'mark' : 'span', { title: `${several(before, 'line')} before` }, text);
}
