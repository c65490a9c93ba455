// Reads times as people and links write them: `now-1h`, `yesterday 23:50`, `2026-03-01 12:00`, or milliseconds.

import { settings } from '../base/settings.js';

export const UNITS = { s: 1e3, m: 60e3, h: 3600e3, d: 86400e3, w: 604800e3 };

/** A time of day. */
export const CLOCK = /^\d\d?:\d\d(:\d\d([.,]\d+)?)?$/;

const DATE = /^(\d{4})-(\d\d?)-(\d\d?)(?:[ T](\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?)?\s*(Z|[+-]\d\d:?\d\d)?$/;

/** Returns a date shifted so that its UTC fields show the chosen zone. @param {number} ms */
export function zoned(ms) {
  const bounded = Math.max(-8.6e15, Math.min(8.6e15, ms));
  return new Date(settings.zone === 'utc' ? bounded : bounded - new Date(bounded).getTimezoneOffset() * 60e3);
}

/** The inverse of `zoned`: returns the time at which the clock of the chosen zone shows `shown`. @param {number} shown */
export function unzoned(shown) {
  return settings.zone === 'utc' ? shown : Date.parse(new Date(shown).toJSON()?.slice(0, -1));
}

/**
 * Parses a time to milliseconds, or returns null. With `isEnd`, a day or `now/h` means its end instead of its start.
 *
 * @param {string} text @param {number} moment the value of `now`
 * @returns {number | null}
 */
export function parseTime(text, moment, isEnd = false) {
  const ms = read(text.trim(), moment, isEnd);
  return Number.isNaN(ms) ? null : ms;
}

/** @param {string} text @param {number} moment @param {boolean} isEnd @returns {number} */
function read(text, moment, isEnd) {
  if (text.startsWith('now')) return relative(text.slice(3), moment, isEnd);
  if (/^\d{9,10}$/.test(text)) return Number(text) * 1e3;
  if (/^\d{11,13}$/.test(text)) return Number(text);
  if (/^\d{18,19}$/.test(text)) return Number(text.slice(0, -6));
  const [, word, time] = /^(today|yesterday)?\s*(.*)$/is.exec(text) ?? [];
  if (!word && !CLOCK.test(time)) return absolute(text, isEnd);
  const on = (/** @type {number} */ daysAgo) =>
    absolute(`${new Date(zoned(moment).getTime() - daysAgo * UNITS.d).toISOString().slice(0, 10)} ${time}`, isEnd);
  // Without a day, it is the last time that the clock showed this.
  return on(Number(word ? word.toLowerCase() === 'yesterday' : on(0) > moment));
}

/** @param {string} text @param {boolean} isEnd */
function absolute(text, isEnd) {
  const match = DATE.exec(text);
  if (!match) return NaN;
  const [year, month, day, hour, minute, second] = match.slice(1, 7).map((part) => Number(part ?? 0));
  const midnight = new Date(Date.UTC(year, month - 1, day));
  const time = ((hour * 60 + minute) * 60 + second) * 1000 + Number((match[7] ?? '').padEnd(3, '0').slice(0, 3));
  // `Date` would make the 3rd of March of the 31st of February.
  const isDay = midnight.getUTCFullYear() === year && midnight.getUTCMonth() === month - 1;
  if (!isDay || time > UNITS.d || minute > 59 || second > 60) return NaN;
  const shown = midnight.getTime() + (isEnd && !match[4] ? UNITS.d : time);
  if (!match[8]) return unzoned(shown);
  const [, sign = '+', hours = 0, minutes = 0] = /^([+-])(\d\d):?(\d\d)$/.exec(match[8]) ?? [];
  return shown - Number(`${sign}1`) * (Number(hours) * UNITS.h + Number(minutes) * UNITS.m);
}

/** Parses the suffix of `now`: `-1h`, `-1d/d`, `/d`. @param {string} rest @param {number} moment @param {boolean} isEnd */
function relative(rest, moment, isEnd) {
  if (!/^(?:[+-]\d+[smhdwMy])*(?:\/[smhdwMy])?$/.test(rest)) return NaN;
  let time = moment;
  for (const [, count, unit] of rest.matchAll(/([+-]\d+)([smhdwMy])/g)) {
    if (unit === 'M' || unit === 'y') time = monthsLater(time, Number(count) * (unit === 'y' ? 12 : 1));
    else time += Number(count) * UNITS[/** @type {keyof typeof UNITS} */ (unit)];
  }
  const round = /\/(\w)$/.exec(rest)?.[1];
  return round ? rounded(time, round, isEnd) : new Date(time).getTime();
}

/** @param {number} time @param {number} months */
function monthsLater(time, months) {
  const date = zoned(time);
  const day = date.getUTCDate();
  date.setUTCMonth(date.getUTCMonth() + months);
  // A shorter month ends on its last day.
  if (date.getUTCDate() !== day) date.setUTCDate(0);
  return unzoned(date.getTime());
}

/** Rounds `time` to the start or end of a unit. @param {number} time @param {string} unit @param {boolean} isEnd */
function rounded(time, unit, isEnd) {
  const date = zoned(time);
  const next = Number(isEnd);
  if (unit === 'y') return unzoned(Date.UTC(date.getUTCFullYear() + next, 0));
  if (unit === 'M') return unzoned(Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + next));
  const length = UNITS[/** @type {keyof typeof UNITS} */ (unit)];
  const shown = floorShown(date.getTime(), length) + next * length;
  return length < UNITS.d ? time + shown - date.getTime() : unzoned(shown);
}

/** Rounds a clock's reading down to a multiple of `step`. Weeks begin on Mondays. @param {number} shown @param {number} step */
export function floorShown(shown, step) {
  const monday = step % UNITS.w === 0 ? 4 * UNITS.d : 0;
  return Math.floor((shown - monday) / step) * step + monday;
}
