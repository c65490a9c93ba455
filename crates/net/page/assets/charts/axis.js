// The axes of charts.

import { svg } from '../base/dom.js';
import { ticks } from '../time/time.js';

/** Room for one label of the time axis. */
const LABEL_PIXELS = 84;

/**
 * Draws a time axis with its ticks and labels.
 *
 * @param {import('../time/time.js').Span} span @param {(ms: number) => number} xOf @param {number} y
 */
export function timeAxis(span, xOf, y) {
  const [left, right] = [xOf(span.from), xOf(span.to)];
  const marks = ticks(span, Math.max(3, (right - left) / LABEL_PIXELS)).flatMap(({ at, text }) => {
    const x = Math.round(xOf(at)) + 0.5;
    const fits = x + 3.5 * text.length < right + 8;
    return [
      svg('line', { class: 'axis', x1: x, x2: x, y1: y, y2: y + 4 }),
      fits && svg('text', { class: 'time', x, y: y + 16 }, text),
    ];
  });
  return [svg('line', { class: 'axis', x1: left, x2: right, y1: y + 0.5, y2: y + 0.5 }), ...marks];
}

/** Returns round values from `low` or below to `high` or above, in about `steps` steps or fewer. @param {number} low @param {number} high */
export function roundValues(low, high, steps = 4) {
  const least = (high - low || 1) / steps;
  const power = 10 ** Math.floor(Math.log10(least));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10);
  // A value on a tick must not add another by an error of rounding.
  const [first, last] = [Math.floor(low / step + 1e-6), Math.ceil((high > low ? high : low + 1) / step - 1e-6)];
  return Array.from({ length: last - first + 1 }, (_, at) => (first + at) * step);
}
