// Small charts of line counts over time.

import { svg } from '../shell/dom.js';

/** Number of bars in a sparkline, and its size. */
export const BARS = 30;
const WIDTH = 90;
const HEIGHT = 16;

/** @param {{ from: number, total: number }[]} points @param {import('../time/time.js').Span} span @param {string} colour */
export function sparkline(points, span, colour) {
  const most = Math.max(1, ...points.map(({ total }) => total));
  const bars = points.map(({ from, total }) => {
    const x = Math.max(0, Math.min(WIDTH - 2, Math.round((WIDTH * (from - span.from)) / (span.to - span.from))));
    const height = Math.max(1, (HEIGHT * total) / most);
    return total > 0 && svg('rect', { x, y: HEIGHT - height, width: WIDTH / BARS - 1, height });
  });
  return svg('svg', { class: colour, width: WIDTH, height: HEIGHT, 'aria-hidden': true }, ...bars);
}
