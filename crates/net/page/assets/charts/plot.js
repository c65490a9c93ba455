// Plots series as curves or bars. A tooltip shows the values under the pointer or the finger, and a drag narrows the time
// range to whole steps.

import { el, show, svg } from '../base/dom.js';
import { describePart, shareWithin } from '../time/time.js';
import { roundValues, timeAxis } from './axis.js';

/** @typedef {{ name: string, colour: string, points: Map<number, number> }} Series a point ends its step, and may be infinite or NaN */
/** @typedef {import('../time/time.js').Span} Span */
/** @typedef {(of: number) => number} Scale */
/**
 * @typedef {object} Form
 * @property {Span} span
 * @property {number} step
 * @property {number} width
 * @property {number} [height] with the time axis
 * @property {boolean} hasBars
 * @property {boolean} isCount whether the values are amounts, whose bars are stacked and whose axis begins at 0
 * @property {Span} [counted] the times that the values cover, if the outer steps reach beyond them
 * @property {(value: number) => string} format
 * @property {(value: number, spread: number) => string} [formatExactly] for the tooltip
 * @property {(time: number) => string} [describe] names the times that a point covers, if those are not its step
 */

const HEIGHT = 324;

/** Room for the time axis, and for the marks above the highest value. */
const BELOW = 24;
const ABOVE = 16;

/** Room for one step of the value axis. */
const TICK_PIXELS = 100;

/** Margins, and the width of a character in the labels of the axis. */
const LEFT_MIN = 44;
const RIGHT = 8;
const CHARACTER_PIXELS = 6.5;

/** Curves that vary by less than this share of their values get an axis without 0. */
const NARROW = 0.1;

/** Maximum number of series in the tooltip. */
const TOLD_MAX = 12;

/** A drag shorter than this is a click. */
const DRAG_PIXELS = 8;

/** Returns the lowest and the highest of some numbers. @param {number[]} values */
export function extent(values) {
  return [values.reduce((a, b) => Math.min(a, b), Infinity), values.reduce((a, b) => Math.max(a, b), -Infinity)];
}

/** Orders numbers from the largest, and missing ones last. */
export function descending(a = NaN, b = NaN) {
  return Number(Number.isNaN(a)) - Number(Number.isNaN(b)) || b - a || 0;
}

/** @param {Series[]} series @param {Form} form @param {(span: Span) => void} narrow */
export function plot(series, form, narrow) {
  const { span, step, width, hasBars, isCount, counted = span, format, formatExactly = format } = form;
  const bottom = (form.height ?? HEIGHT) - BELOW;
  const times = [...new Set(series.flatMap((one) => [...one.points.keys()]))].sort((a, b) => a - b);
  const values =
    hasBars && isCount
      ? times.map((time) => finiteAt(series, time).reduce((sum, { value }) => sum + value, 0))
      : series.flatMap((one) => [...one.points.values()].filter(Number.isFinite));
  const [least, most] = extent(values);
  const variation = (most - least) / Math.abs(most);
  // Below a billionth, the differences are errors of rounding.
  const isNarrow = !hasBars && !isCount && variation > 1e-9 && variation < NARROW;
  const [from, to] = isNarrow ? [least, most] : [Math.min(0, least), Math.max(0, most)];
  const ticks = roundValues(from, to, Math.max(4, bottom / TICK_PIXELS));
  const labels = ticks.map((value) => format(value));
  const left = Math.max(LEFT_MIN, ...labels.map((text) => 8 + CHARACTER_PIXELS * text.length));
  const [low, top] = extent(ticks);
  const x = (/** @type {number} */ time) =>
    left + ((time - span.from) / (span.to - span.from)) * (width - left - RIGHT);
  const y = (/** @type {number} */ value) => bottom - ((value - low) / (top - low)) * (bottom - ABOVE);
  const markOf = (/** @type {number} */ time) => x(hasBars ? time - step / 2 : time);
  const marks = series.flatMap((one) => offScale(one, markOf, bottom));
  const shapes = hasBars
    ? times.flatMap((time) => bars(series, time, form, x, y))
    : series.flatMap((one) => curve(one, x, y, step));
  const grid = ticks.flatMap((value, at) => [
    svg('line', { class: 'grid', x1: left, x2: width - RIGHT, y1: y(value), y2: y(value) }),
    svg('text', { class: 'value', x: left - 8, y: y(value) + 4 }, labels[at]),
  ]);
  const band = svg('rect', { class: 'band', y: 0, height: bottom, width: 0 });
  const cursor = svg('line', { class: 'cursor', y1: 0, y2: bottom, visibility: 'hidden' });
  const tip = el('div', { class: 'tip', hidden: true });
  const label = `${series.length} series over time; the table has their values`;
  const axis = timeAxis(span, x, bottom);
  const drawing = svg('svg', { width, height: bottom + BELOW }, band, ...grid, ...axis, ...shapes, ...marks, cursor);
  const figure = el('div', { class: 'figure', role: 'img', 'aria-label': label, tabindex: -1 }, drawing, tip);

  /** Position at which a drag began. @type {number | null} */
  let begun = null;
  const place = (/** @type {PointerEvent} */ event) => event.clientX - figure.getBoundingClientRect().left;
  const point = (/** @type {PointerEvent} */ event) => {
    const at = place(event);
    band.setAttribute('x', String(Math.min(at, begun ?? at)));
    band.setAttribute('width', String(Math.abs(at - (begun ?? at))));
    if (!times.length) return;
    const time = times.reduce((a, b) => (Math.abs(markOf(b) - at) < Math.abs(markOf(a) - at) ? b : a));
    const mark = markOf(time);
    for (const end of ['x1', 'x2']) cursor.setAttribute(end, String(mark));
    cursor.setAttribute('visibility', 'visible');
    const when = form.describe?.(time) ?? describePart({ from: time - step, to: time }, counted);
    tell(tip, when, series, time, (value) => formatExactly(value, most - least));
    const beside = mark > width / 2 ? mark - tip.offsetWidth - 12 : mark + 12;
    tip.style.left = `${Math.max(0, Math.min(width - tip.offsetWidth, beside))}px`;
  };
  const leave = () => {
    begun = null;
    band.setAttribute('width', '0');
    tip.hidden = true;
    cursor.setAttribute('visibility', 'hidden');
  };
  figure.addEventListener('pointerdown', (event) => {
    if (event.button !== 0) return;
    begun = place(event);
    figure.setPointerCapture(event.pointerId);
    point(event);
  });
  figure.addEventListener('pointermove', point);
  figure.addEventListener('pointerup', (event) => {
    const [from, to] = extent([begun ?? place(event), place(event)]);
    begun = null;
    point(event);
    if (to - from < DRAG_PIXELS) return;
    const steps = (/** @type {number} */ at) => (at - left) / (x(span.from + step) - left);
    const part = {
      from: Math.max(span.from, span.from + Math.floor(steps(from)) * step),
      to: Math.min(span.to, span.from + Math.ceil(steps(to)) * step),
    };
    if (part.from < part.to) narrow(part);
  });
  // A finger leaves as soon as it is lifted, so its values stay until a tap elsewhere.
  figure.addEventListener('pointerleave', (event) => event.pointerType !== 'touch' && leave());
  figure.addEventListener('pointercancel', leave);
  figure.addEventListener('blur', leave);
  return figure;
}

/**
 * Shows the values at `time` in the tooltip, largest first.
 *
 * @param {HTMLElement} tip @param {string} when @param {Series[]} series @param {number} time
 * @param {(value: number) => string} format
 */
function tell(tip, when, series, time, format) {
  const there = pointsAt(series, time).sort((a, b) => descending(a.value, b.value));
  const told = there
    .slice(0, TOLD_MAX)
    .map(({ colour, name, value }) => el('span', { class: colour }, `${format(value)}  ${name}`));
  const rest = there.length - told.length;
  show(tip, el('b', null, when), ...told, rest > 0 && `and ${rest} more`);
  tip.hidden = false;
}

/** @param {Series[]} series @param {number} time */
function pointsAt(series, time) {
  return series.filter((one) => one.points.has(time)).map((one) => ({ ...one, value: one.points.get(time) ?? 0 }));
}

/** @param {Series[]} series @param {number} time */
function finiteAt(series, time) {
  return pointsAt(series, time).filter(({ value }) => Number.isFinite(value));
}

/**
 * Marks the values that have no place on an axis: an arrowhead for an infinite one, and a cross for NaN.
 *
 * @param {Series} one @param {Scale} x @param {number} bottom
 */
function offScale(one, x, bottom) {
  const odd = [...one.points].filter(([, value]) => !Number.isFinite(value));
  return odd.map(([time, value]) => {
    const shape = Number.isNaN(value) ? '3l6 6m0-6l-6 6' : value > 0 ? '9l3-7l3 7z' : `${bottom - 9}l3 7l3-7z`;
    return svg('path', { class: `off-scale ${one.colour}`, d: `M${(x(time) - 3).toFixed(1)} ${shape}` });
  });
}

/**
 * Draws a line with gaps for missing values.
 *
 * @param {Series} one @param {Scale} x @param {Scale} y @param {number} step
 */
function curve(one, x, y, step) {
  const points = [...one.points].filter(([, value]) => Number.isFinite(value));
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

/**
 * Draws the bars of one step. Percentiles or ratios have no sum, so each of their bars begins at 0, the shortest in front.
 *
 * @param {Series[]} series @param {number} time @param {Form} form @param {Scale} x @param {Scale} y
 */
function bars(series, time, { span, step, isCount, counted }, x, y) {
  const there = finiteAt(series, time).filter(({ value }) => value);
  if (!isCount) there.sort((a, b) => Math.abs(b.value) - Math.abs(a.value));
  const left = x(Math.max(span.from, time - step));
  const share = counted ? shareWithin({ from: time - step, to: time }, counted) : 1;
  const room = share * (x(time) - left);
  let sum = 0;
  return there.map(({ colour, value }) => {
    const [top, bottom] = extent([y(sum), y(sum + value)]);
    if (isCount) sum += value;
    return svg('rect', {
      class: share < 1 ? `${colour} partial` : colour,
      x: left.toFixed(1),
      y: top.toFixed(1),
      width: Math.max(1.5, room > 4 ? room - 1 : room).toFixed(1),
      height: Math.max(0.5, bottom - top).toFixed(1),
    });
  });
}
