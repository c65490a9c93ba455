// Resolves a time range to the times and steps that every view uses, and formats times.
//
// A span includes its start and excludes its end, like a search. Views derive no times of their own: what has passed of a
// span, the span before it, its steps and its form in a link all come from here.

import { settings } from '../base/settings.js';
import { now } from './now.js';
import { floorShown, parseTime, UNITS, unzoned, zoned } from './parse.js';

/** @typedef {{ from: string, to: string }} Range as written */
/** @typedef {{ from: number, to: number }} Span in milliseconds */

const NAMES = { s: 'second', m: 'minute', h: 'hour', d: 'day', w: 'week', M: 'month', y: 'year' };

/** The preset time ranges. */
export const QUICK = ['5m', '15m', '30m', '1h', '3h', '6h', '12h', '24h', '2d', '7d', '30d', '90d'];

/** The last time that the server's nanoseconds can hold, in the year 2262. */
const TIME_MAX = 9.2e12;

/** Steps between the points of a chart, in milliseconds. */
const STEPS = [
  1e3, 2e3, 5e3, 10e3, 15e3, 30e3, 60e3, 120e3, 300e3, 600e3, 900e3, 1800e3, 3600e3, 7200e3, 10800e3, 21600e3, 43200e3,
  86400e3, 172800e3, 604800e3,
];

/** Returns why a range cannot be used as written, or nothing. @param {Range} range */
export function faultOf(range) {
  const moment = now();
  const [from, to] = [parseTime(range.from, moment), parseTime(range.to, moment, true)];
  if (from === null || to === null) return `“${from === null ? range.from : range.to}” is not a time`;
  if (to <= 0 || from >= TIME_MAX) return 'Times must lie between 1970 and 2261';
  return from < to ? '' : 'The end must be after the start';
}

/** Returns the times of a range, or the last hour if it has a fault. @param {Range} range @returns {Span} */
export function resolve(range) {
  // Read the clock once for both ends, or an hour could be off by a millisecond.
  const moment = now();
  if (faultOf(range)) return { from: moment - UNITS.h, to: moment };
  const [from, to] = [parseTime(range.from, moment) ?? 0, parseTime(range.to, moment, true) ?? moment];
  return { from: Math.max(0, from), to: Math.min(TIME_MAX, to) };
}

/** Returns the range that always resolves to `span`, in any zone. @param {Span} span @returns {Range} */
export function fixed({ from, to }) {
  // Fewer digits would be read as seconds.
  const written = (/** @type {number} */ ms) => String(Math.max(0, ms)).padStart(13, '0');
  return { from: written(Math.floor(from)), to: written(Math.ceil(to)) };
}

/** Returns the part of a span that has passed, such as that of *Today*. It is never empty. @param {Span} span @returns {Span} */
export function elapsed({ from, to }) {
  return { from, to: Math.min(to, Math.max(from + 1, now())) };
}

/** Returns the span to compare with: it ends at the start of `span`, and is as long as what has passed. @param {Span} span */
export function before(span) {
  const { from, to } = elapsed(span);
  return { from: Math.max(0, 2 * from - to), to: from };
}

/**
 * Returns the ends of the steps that lie wholly in what has passed of `span`. They are multiples of `step`, since the server
 * would round other times, also into the future.
 *
 * @param {Span} span @param {number} step
 */
export function wholeSteps(span, step) {
  const [first, last] = [Math.ceil(span.from / step) + 1, Math.floor(elapsed(span).to / step)];
  return Array.from({ length: last - first + 1 }, (_, at) => (first + at) * step);
}

/** Returns the times of `part` that lie in `span`. @param {Span} part @param {Span} span @returns {Span} */
export function clipped(part, span) {
  return { from: Math.max(part.from, span.from), to: Math.min(part.to, span.to) };
}

/** Returns the share of a step that lies in what has passed of `span`. @param {Span} step @param {Span} span */
export function shareWithin(step, span) {
  const { from, to } = clipped(step, elapsed(span));
  return Math.max(0, to - from) / (step.to - step.from);
}

/** Formats the times of a step within `span`, and says if that is only a part of it. @param {Span} step @param {Span} span */
export function describePart(step, span) {
  const share = shareWithin(step, span);
  if (share === 0) return `${writeSpan(step)}, still to come`;
  return writeSpan(clipped(step, elapsed(span))) + (share < 1 ? ', part of a step' : '');
}

/** Describes a range as `Last 15 minutes` or by its two ends. @param {Range} range */
export function describe(range) {
  if (faultOf(range)) return 'Last 1 hour';
  const match = /^now-(\d+)([smhdwMy])$/.exec(range.from);
  if (match && range.to === 'now') {
    const [, count, unit] = match;
    return `Last ${count} ${NAMES[/** @type {keyof typeof NAMES} */ (unit)]}${count === '1' ? '' : 's'}`;
  }
  if (range.from === 'now/d' && range.to === 'now/d') return 'Today';
  return writeSpan(resolve(range));
}

/** Formats both ends of a span. One of more than ten seconds needs no milliseconds. @param {Span} span */
export function writeSpan(span) {
  const unit = span.to - span.from > 10e3 ? 1000 : 1;
  const [from, to] = [span.from, span.to].map((ms) => Math.floor(ms / unit) * unit);
  const [begin, end] = [writeTime(from), writeTime(to)];
  // Do not repeat the date.
  return begin.slice(0, 10) === end.slice(0, 10) ? `${begin} – ${end.slice(11)}` : `${begin} – ${end}`;
}

/** Formats date and time in the chosen zone, in a form that `parseTime` accepts. @param {number} ms */
export function writeTime(ms) {
  const text = zoned(ms).toISOString();
  const seconds = text.endsWith(':00.000Z') ? 16 : text.endsWith('.000Z') ? 19 : 23;
  return text.slice(0, seconds).replace('T', ' ');
}

/** Formats the time of a line, with the date unless it is today, and the year unless it is this one. @param {number} ms */
export function clock(ms) {
  const text = zoned(ms).toISOString();
  const today = zoned(now()).toISOString().slice(0, 10);
  const start = text.startsWith(today) ? 11 : text.startsWith(today.slice(0, 4)) ? 5 : 0;
  return text.slice(start, 23).replace('T', ' ');
}

/** Formats a time with nanosecond precision. @param {string} ns */
export function precise(ns) {
  const text = zoned(Number(ns.slice(0, -6))).toISOString();
  return `${text.slice(0, 10)} ${text.slice(11, 20)}${ns.slice(-9)}${settings.zone === 'utc' ? ' UTC' : ''}`;
}

/** Formats a tick label, as short as `step` allows. @param {number} ms @param {number} step */
export function tick(ms, step) {
  const text = zoned(ms).toISOString();
  if (step > 30 * UNITS.d) return text.slice(0, 10);
  if (step >= UNITS.d) return text.slice(5, 10);
  if (step >= 60e3) return text.slice(11, 16) === '00:00' ? text.slice(5, 10) : text.slice(11, 16);
  return text.slice(11, 19);
}

/** Returns the ticks for an axis with room for `most` of them. @param {Span} span @param {number} most */
export function ticks(span, most) {
  const step = stepFor(span, most);
  const within = roundTimes(span, step).filter((at) => at >= span.from && at < span.to);
  return within.map((at) => ({ at, text: tick(at, step) }));
}

/**
 * Returns the times at which the clock of the chosen zone shows a multiple of `step`, from the last one up to the start of
 * `span` to the first one from its end. Days begin at midnight, also those of 23 or 25 hours, and weeks on Mondays.
 *
 * @param {Span} span @param {number} step
 */
export function roundTimes({ from, to }, step) {
  const shift = zoned(from).getTime() - from;
  // Short steps keep their length when the clock changes, so that an hour that comes twice has its own.
  const instant = (/** @type {number} */ shown) => (step <= UNITS.h ? shown - shift : unzoned(shown));
  let shown = floorShown(from + shift, step);
  if (instant(shown) > from) shown -= step;
  const times = [instant(shown)];
  while (times[times.length - 1] < to) {
    shown += step;
    if (instant(shown) > times[times.length - 1]) times.push(instant(shown));
  }
  return times;
}

/** Names the chosen zone. */
export function zoneName() {
  return settings.zone === 'utc' ? 'UTC' : Intl.DateTimeFormat().resolvedOptions().timeZone;
}

/** Returns the step that gives a chart up to `most` points. @param {Span} span @param {number} most */
export function stepFor({ from, to }, most) {
  return STEPS.find((step) => (to - from) / step <= most) ?? Math.ceil((to - from) / most / UNITS.d) * UNITS.d;
}

/** Returns the milliseconds of a duration such as `30d1h`. @param {string} text */
export function lengthOf(text) {
  const units = { ...UNITS, ms: 1, y: 365 * UNITS.d };
  const parts = [...String(text).matchAll(/(\d+)(ms|[smhdwy])/g)];
  return parts.reduce(
    (sum, [, count, unit]) => sum + Number(count) * units[/** @type {keyof typeof units} */ (unit)],
    0,
  );
}

/** Formats a LogQL duration. @param {number} ms */
export function duration(ms) {
  for (const unit of /** @type {const} */ (['d', 'h', 'm', 's'])) {
    if (ms >= UNITS[unit] && ms % UNITS[unit] === 0) return `${ms / UNITS[unit]}${unit}`;
  }
  return `${ms}ms`;
}
