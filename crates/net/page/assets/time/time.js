// Conversions between user input (`now-1h`, `2026-03-01 12:00`), API timestamps (nanoseconds) and displayed times.

import { settings } from '../shell/settings.js';
import { now } from './now.js';

/** @typedef {{ from: string, to: string }} Range as written */
/** @typedef {{ from: number, to: number }} Span in milliseconds */

const UNITS = { s: 1e3, m: 60e3, h: 3600e3, d: 86400e3, w: 604800e3 };
const NAMES = { s: 'second', m: 'minute', h: 'hour', d: 'day', w: 'week', M: 'month', y: 'year' };

/** The preset time ranges. */
export const QUICK = ['5m', '15m', '30m', '1h', '3h', '6h', '12h', '24h', '2d', '7d', '30d', '90d'];

/** A time of day. */
export const CLOCK = /^\d\d?:\d\d(:\d\d([.,]\d+)?)?$/;

/** Steps between the points of a chart, in milliseconds. */
const STEPS = [
  1e3, 2e3, 5e3, 10e3, 15e3, 30e3, 60e3, 120e3, 300e3, 600e3, 900e3, 1800e3, 3600e3, 7200e3, 10800e3, 21600e3, 43200e3,
  86400e3, 172800e3, 604800e3,
];

/**
 * Parses a time to milliseconds, or returns null. `isEnd` makes `now/d` the end of the day instead of its start.
 *
 * @param {string} text
 * @param {number} moment the value of `now`
 * @param {boolean} [isEnd]
 * @returns {number | null}
 */
export function parseTime(text, moment, isEnd = false) {
  const written = text.trim();
  if (written.startsWith('now')) return relative(written.slice(3), moment, isEnd);
  const [, word, time] = /^(today|yesterday)?\s*(.*)$/is.exec(written) ?? [];
  const daysAgo = Number(word?.toLowerCase() === 'yesterday');
  if (word && !time) return relative(`-${daysAgo}d/d`, moment, isEnd);
  if (CLOCK.test(time)) {
    const on = (/** @type {number} */ ago) =>
      parseTime(`${writeTime(moment - ago * UNITS.d).slice(0, 10)} ${time}`, moment);
    // Without a day, it is the last time that the clock showed this.
    return on(word ? daysAgo : Number((on(0) ?? 0) > moment));
  }
  if (/^\d{9,10}$/.test(written)) return Number(written) * 1e3;
  if (/^\d{13}$/.test(written)) return Number(written);
  if (/^\d{19}$/.test(written)) return Number(written.slice(0, 13));
  const match =
    /^(\d{4})-(\d\d?)-(\d\d?)(?:[ T](\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?)?\s*(Z|[+-]\d\d:?\d\d)?$/.exec(
      written,
    );
  if (!match) return null;
  const [year, month, day, hour, minute, second] = match.slice(1, 7).map((part) => Number(part ?? 0));
  const millis = Number((match[7] ?? '').padEnd(3, '0').slice(0, 3));
  if (month < 1 || month > 12 || day < 1 || day > 31 || hour > 24 || minute > 59 || second > 60) return null;
  const zone = match[8];
  if (zone || settings.zone === 'utc') {
    const offset = /^([+-])(\d\d):?(\d\d)$/.exec(zone ?? '');
    const minutes = offset ? Number(`${offset[1]}1`) * (Number(offset[2]) * 60 + Number(offset[3])) : 0;
    return Date.UTC(year, month - 1, day, hour, minute, second, millis) - minutes * 60e3;
  }
  return new Date(year, month - 1, day, hour, minute, second, millis).getTime();
}

/**
 * Parses the suffix of `now`: `-1h`, `-1d/d`, `/d`.
 *
 * @param {string} rest
 * @param {number} moment the value of `now`
 * @param {boolean} isEnd
 */
function relative(rest, moment, isEnd) {
  if (!/^(?:[+-]\d+[smhdwMy])*(?:\/[smhdwMy])?$/.test(rest)) return null;
  const time = new Date(moment);
  for (const [, sign, count, unit] of rest.matchAll(/([+-])(\d+)([smhdwMy])/g)) {
    const by = Number(`${sign}${count}`);
    if (unit === 'M') time.setMonth(time.getMonth() + by);
    else if (unit === 'y') time.setFullYear(time.getFullYear() + by);
    else time.setTime(time.getTime() + by * UNITS[/** @type {keyof typeof UNITS} */ (unit)]);
  }
  if (Number.isNaN(time.getTime())) return null;
  const round = /\/(\w)$/.exec(rest)?.[1];
  return round ? rounded(time, round, isEnd) : time.getTime();
}

/** Rounds `time` to the start or end of a unit. @param {Date} time @param {string} unit @param {boolean} isEnd */
function rounded(time, unit, isEnd) {
  const utc = settings.zone === 'utc';
  const shift = utc ? 0 : time.getTimezoneOffset() * 60e3;
  const local = new Date(time.getTime() - shift);
  const parts = [
    local.getUTCFullYear(),
    local.getUTCMonth(),
    local.getUTCDate(),
    local.getUTCHours(),
    local.getUTCMinutes(),
    local.getUTCSeconds(),
  ];
  const kept = { y: 1, M: 2, w: 3, d: 3, h: 4, m: 5, s: 6 }[unit] ?? 6;
  const begin = parts.map((part, i) => (i < kept ? part : i === 2 ? 1 : 0));
  // Weeks begin on Mondays.
  if (unit === 'w') begin[2] -= (local.getUTCDay() + 6) % 7;
  if (isEnd) begin[kept - 1] += unit === 'w' ? 7 : 1;
  const [year, month, day, hour, minute, second] = begin;
  const at = utc
    ? Date.UTC(year, month, day, hour, minute, second)
    : new Date(year, month, day, hour, minute, second).getTime();
  return isEnd ? at - 1 : at;
}

/** @param {Range} range @returns {Span} */
export function resolve(range) {
  // Read the clock once for both ends, or an hour could be off by a millisecond.
  const moment = now();
  const to = parseTime(range.to, moment, true) ?? moment;
  const from = parseTime(range.from, moment) ?? to - UNITS.h;
  return from < to ? { from, to } : { from: to, to: from + 1 };
}

/** Describes a range as `Last 15 minutes` or by its two ends. @param {Range} range */
export function describe(range) {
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

/** Returns a date shifted so that its UTC fields show the chosen zone. @param {number} ms */
function zoned(ms) {
  const bounded = Math.max(-8.64e15, Math.min(8.64e15, ms));
  return new Date(settings.zone === 'utc' ? bounded : bounded - new Date(bounded).getTimezoneOffset() * 60e3);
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
  const instant = (/** @type {number} */ shown) =>
    step <= UNITS.h || settings.zone === 'utc'
      ? shown - shift
      : new Date(new Date(shown).toISOString().slice(0, -1)).getTime();
  const monday = step % UNITS.w === 0 ? 4 * UNITS.d : 0;
  let shown = Math.floor((from + shift - monday) / step) * step + monday;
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
