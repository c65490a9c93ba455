// Plots series as curves or stacked bars. A tooltip shows the values under the pointer, and a drag narrows the time
// range.

import { el, show, svg } from '../shell/dom.js';
import { writeTime } from '../time/time.js';
import { timeAxis } from './axis.js';
import { short } from './numbers.js';

/** @typedef {Omit<import('./metric.js').Series, 'last' | 'mean'>} Series */
/** @typedef {import('../time/time.js').Span} Span */
/** @typedef {(of: number) => number} Scale */

const HEIGHT = 300;

/** Margin for the axis labels. */
const LEFT = 52;
const RIGHT = 8;

/** Maximum number of series in the tooltip. */
const TOLD_MAX = 12;

/** A drag shorter than this is a click. */
const DRAG_PIXELS = 5;

/**
 * @param {Series[]} series
 * @param {{ span: Span, step: number, width: number, isStacked: boolean, format?: typeof short }} form
 * @param {(span: Span) => void} narrow
 */
export function plot(series, { span, step, width, isStacked, format = short }, narrow) {
  const times = [...new Set(series.flatMap((one) => [...one.points.keys()]))].sort((a, b) => a - b);
  const sums = times.map((time) => series.reduce((sum, one) => sum + Math.max(0, one.points.get(time) ?? 0), 0));
  const top = (isStacked ? sums : series.map((one) => one.most)).reduce((a, b) => Math.max(a, b), 1e-12);
  const low = isStacked ? 0 : series.reduce((a, one) => Math.min(a, one.least), 0);
  const room = width - LEFT - RIGHT;
  const x = (/** @type {number} */ time) => LEFT + ((time - span.from) / (span.to - span.from)) * room;
  const y = (/** @type {number} */ value) => HEIGHT - ((value - low) / (top - low)) * (HEIGHT - 12);
  const each = Math.max(1, (step / (span.to - span.from)) * room);
  const shapes = isStacked ? bars(series, times, x, y, each) : series.flatMap((one) => curve(one, x, y, step));
  const lines = [0, 0.25, 0.5, 0.75, 1].flatMap((part) => {
    const value = low + part * (top - low);
    return [
      svg('line', { class: 'grid', x1: LEFT, x2: width - RIGHT, y1: y(value), y2: y(value) }),
      svg('text', { class: 'value', x: LEFT - 8, y: y(value) + 4 }, format(value)),
    ];
  });
  const marks = timeAxis(span, x, HEIGHT);
  const band = svg('rect', { class: 'band', y: 0, height: HEIGHT, width: 0 });
  const cursor = svg('line', { class: 'cursor', y1: 0, y2: HEIGHT, visibility: 'hidden' });
  const tip = el('div', { class: 'tip', hidden: true });
  const label = `${series.length} series over time; the table has their values`;
  const drawing = svg('svg', { width, height: HEIGHT + 24 }, band, ...lines, ...marks, ...shapes, cursor);
  const figure = el('div', { class: 'figure', role: 'img', 'aria-label': label }, drawing, tip);

  /** Position at which a drag began. @type {number | null} */
  let begun = null;
  const place = (/** @type {PointerEvent} */ event) => event.clientX - figure.getBoundingClientRect().left;
  const time = (/** @type {number} */ at) => span.from + ((at - LEFT) / room) * (span.to - span.from);
  figure.addEventListener('pointermove', (event) => {
    const at = place(event);
    if (begun !== null) {
      band.setAttribute('x', String(Math.min(at, begun)));
      band.setAttribute('width', String(Math.abs(at - begun)));
    }
    const nearest = times.reduce((a, b) => (Math.abs(x(b) - at) < Math.abs(x(a) - at) ? b : a), times[0]);
    if (nearest === undefined) return;
    for (const end of ['x1', 'x2']) cursor.setAttribute(end, String(x(nearest)));
    cursor.setAttribute('visibility', 'visible');
    tell(tip, series, nearest, format);
    const left = x(nearest) > width / 2 ? x(nearest) - tip.offsetWidth - 12 : x(nearest) + 12;
    tip.style.left = `${Math.max(0, Math.min(width - tip.offsetWidth, left))}px`;
  });
  figure.addEventListener('pointerdown', (event) => {
    if (event.button !== 0) return;
    begun = place(event);
    figure.setPointerCapture(event.pointerId);
  });
  figure.addEventListener('pointerup', (event) => {
    const [from, to] = [begun ?? 0, place(event)].sort((a, b) => a - b);
    const isDrag = begun !== null && to - from >= DRAG_PIXELS;
    begun = null;
    band.setAttribute('width', '0');
    if (!isDrag) return;
    // Round to seconds unless the range is very short.
    const unit = time(to) - time(from) > 10e3 ? 1000 : 1;
    const round = (/** @type {number} */ at) => Math.round(time(at) / unit) * unit;
    narrow({ from: Math.max(span.from, round(from)), to: Math.min(span.to, round(to)) });
  });
  figure.addEventListener('pointerleave', () => {
    tip.hidden = true;
    cursor.setAttribute('visibility', 'hidden');
  });
  return figure;
}

/**
 * Shows the values at `time` in the tooltip, largest first.
 *
 * @param {HTMLElement} tip @param {Series[]} series @param {number} time @param {typeof short} format
 */
function tell(tip, series, time, format) {
  const value = (/** @type {Series} */ one) => one.points.get(time) ?? 0;
  const there = series.filter((one) => one.points.has(time)).sort((a, b) => value(b) - value(a));
  const told = there
    .slice(0, TOLD_MAX)
    .map((one) => el('span', { class: one.colour }, `${format(value(one))}  ${one.name}`));
  const rest = there.length - told.length;
  show(tip, el('b', null, writeTime(time)), ...told, rest > 0 && `and ${rest} more`);
  tip.hidden = false;
}

/**
 * Draws a line with gaps for missing values.
 *
 * @param {Series} one @param {Scale} x @param {Scale} y @param {number} step
 */
function curve(one, x, y, step) {
  const points = [...one.points];
  const alone = [];
  let [d, last] = ['', -Infinity];
  for (const [at, [time, value]] of points.entries()) {
    const isJoined = time - last <= step * 1.5;
    const next = points[at + 1]?.[0] ?? Infinity;
    if (!isJoined && next - time > step * 1.5) {
      alone.push(svg('circle', { class: `dot ${one.colour}`, cx: x(time), cy: y(value), r: 2.5 }));
    }
    d += `${isJoined ? 'L' : 'M'}${x(time).toFixed(1)} ${y(value).toFixed(1)}`;
    last = time;
  }
  return [svg('path', { class: `curve ${one.colour}`, d }), ...alone];
}

/** @param {Series[]} series @param {number[]} times @param {Scale} x @param {Scale} y @param {number} each */
function bars(series, times, x, y, each) {
  return times.flatMap((time) => {
    let sum = 0;
    return series.map((one) => {
      const value = Math.max(0, one.points.get(time) ?? 0);
      if (!value) return null;
      const bottom = y(sum);
      sum += value;
      // A value covers the step that ends at its time.
      const left = Math.max(LEFT, x(time) - each);
      const width = Math.max(1, x(time) - left - (each > 4 ? 1 : 0));
      const height = Math.max(0.5, bottom - y(sum));
      return svg('rect', {
        class: one.colour,
        x: left.toFixed(1),
        y: y(sum).toFixed(1),
        width: width.toFixed(1),
        height: height.toFixed(1),
      });
    });
  });
}
