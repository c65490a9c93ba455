// Runs a metric query on the steps of a time range, and gives each series its points.

import { codeIn, ratioIn, windowsIn } from '../base/shape.js';
import { countsDistinct, unitOf } from '../base/units.js';
import { elapsed, stepFor, wholeSteps } from '../time/time.js';
import { justBefore, nanos, reportWarning } from './api.js';
import { POINTS_MAX, query, sent } from './query.js';

/** @typedef {import('../time/time.js').Span} Span */
/** @typedef {{ metric: Record<string, string>, values: [number, string][] }} Matrix */
/** @typedef {{ name: string, points: Map<number, number> }} Series a point may be infinite or NaN */
/**
 * @typedef {object} Measured
 * @property {string} query
 * @property {Series[]} series
 * @property {Span} span from the start of the first step to the time of the last point
 * @property {number} end that of the range, or the present
 * @property {number} step
 * @property {{ ms: number, offset: number }[]} windows in the order of the query
 * @property {import('../base/units.js').Unit} unit
 * @property {number} estimatedFrom the size from which a value may be an estimate
 * @property {boolean} isTotal whether each series has one value, for the whole range
 * @property {boolean} isCount whether the values count lines or bytes, and can be added
 * @property {Promise<Measured | null>} [completed] with the infinite values of a ratio, if it has any
 */

/** Distinct counts are exact up to 1024, but the estimate of a few more values may be lower than that. */
const DISTINCT_EXACT = 990;

/** @param {string} text @param {Span} range @param {AbortSignal} signal */
export async function measure(text, range, signal) {
  const past = elapsed(range);
  const form = formOf(text, past);
  const { step } = form;
  const times = form.isTotal ? [] : wholeSteps(past, step);
  const span = { from: times.length ? times[0] - step : past.from, to: times.at(-1) ?? past.from };
  const steps = { start: nanos(span.from + step), end: nanos(span.to), step: step / 1000, explain: true };
  const atSteps = (/** @type {string} */ logql) => query(logql, past, steps, signal);
  const atEnd = async (/** @type {string} */ logql) => {
    const answer = await query(logql, past, { time: justBefore(past.to), explain: true }, signal);
    const result = answer.result.map(({ metric, value }) => ({ metric, values: [[past.to / 1000, value[1]]] }));
    return { ...answer, result };
  };
  const runs = times.length ? [atSteps] : [];
  let answer = await runs[0]?.(text);
  // Lines that have only just begun are in no whole step yet. A window that ends with the range has them.
  if (!answer || (!answer.result.length && span.to < past.to)) {
    runs.push(atEnd);
    answer = await atEnd(text);
    span.to = past.to;
  }
  /** The number of series at each time. @type {Map<number, number>} */
  const present = new Map();
  for (const { values } of answer.result) for (const [time] of values) present.set(time, (present.get(time) ?? 0) + 1);
  // The server leaves out a step without lines. A series may also be missing because `topk` had no room for it.
  const most = countsMax(text);
  const zeros = times.filter((time) => (present.get(time / 1000) ?? 0) < most);
  const series = answer.result.map((/** @type {Matrix} */ matrix) => seriesOf(matrix, zeros));
  /** @type {Measured} */
  const measured = { ...form, series, span, end: past.to, isCount: most > 0 };
  const numbers = answer.result[0]?.values.filter((/** @type {string[]} */ [, value]) => Number.isFinite(+value));
  // The series of a grouped ratio may be missing altogether.
  const isWhole = series[0]?.name === 'value' && series.length === 1 && numbers.length >= Math.max(1, times.length);
  const completed = isWhole ? undefined : withInfinities(measured, runs, signal);
  return { ...answer, measured: { ...measured, completed } };
}

/** Returns what the text of a query says about its values. @param {string} text @param {Span} past */
function formOf(text, past) {
  const expanded = sent(text, past).text;
  const written = windowsIn(text).map(({ start, end }) => text.slice(start, end));
  const unit = unitOf(expanded);
  // After a calculation, a small value may come from large estimates.
  const isPlain = unit.name === 'distinct values' && !/[)\d] [-+] |\b(avg|stddev) /.test(codeIn(text));
  return {
    query: text,
    step: stepFor(past, POINTS_MAX),
    windows: windowsIn(expanded).map(({ ms, offset }) => ({ ms, offset })),
    unit,
    estimatedFrom: !countsDistinct(text) ? Infinity : isPlain ? DISTINCT_EXACT : 0,
    isTotal: written.length > 0 && written.every((window) => window.includes('__range')),
  };
}

/**
 * Returns how many series a step can have if a metric query only counts lines or bytes, and otherwise 0. In a step with
 * fewer, a missing value means 0.
 *
 * @param {string} text
 */
function countsMax(text) {
  const code = codeIn(text)
    .replaceAll(' ', '')
    .replace(/(by|without)\([\w,]*\)/g, '$1');
  const start =
    /^(?:[\d.]+\*)?(?:(?:approx_)?topk\((\d+),)?(?:sum(?:by|without)?\()?(?:(?:count|bytes)_over_time|(?:bytes_)?rate)\(/;
  const found = start.exec(code);
  const end = /^[^[]*\[[^\]]*\](offset\w+)?\)+((by|without)\)?)?([*/][\d.]+)*$/;
  return found && end.test(code) && !/unwrap|__distinct__/.test(code) ? Number(found[1] ?? Infinity) : 0;
}

/** @param {Matrix} matrix @param {number[]} zeros the times at which a missing value means 0 @returns {Series} */
function seriesOf({ metric, values }, zeros) {
  const points = new Map(zeros.map((time) => [time, 0]));
  for (const [time, value] of values) points.set(Math.round(time * 1000), Number(value.replace('Inf', 'Infinity')));
  const labels = Object.entries(metric).map(([label, value]) => `${label}="${value}"`);
  return { name: labels.join(', ') || 'value', points: inOrder(points) };
}

/** @param {Map<number, number>} points */
function inOrder(points) {
  return new Map([...points].sort(([a], [b]) => a - b));
}

/**
 * Adds the steps in which a ratio divides something by nothing. LogQL gives NaN for 10/0 as for 0/0, and no value at all if
 * the divisor has no lines, so it takes a second query to find them.
 *
 * @param {Measured} measured @param {((logql: string) => Promise<{ result: Matrix[] }>)[]} runs @param {AbortSignal} signal
 */
async function withInfinities(measured, runs, signal) {
  const ratio = ratioIn(measured.query);
  if (!ratio) return null;
  const dividends = `((${ratio.left}) != 0) unless ${ratio.matching} ((${ratio.right}) != 0)`;
  const answers = await Promise.all(runs.map((run) => run(dividends))).catch((error) => {
    if (!signal.aborted) reportWarning(`divisions by zero may be missing from the result: ${error.message}`);
    return [];
  });
  const found = answers.flatMap(({ result }) => result).map((matrix) => seriesOf(matrix, []));
  if (!found.length) return null;
  const all = new Map(measured.series.map(({ name, points }) => [name, new Map(points)]));
  for (const { name, points } of found) {
    const own = all.get(name) ?? new Map();
    for (const [time, value] of points) own.set(time, value * ratio.sign * Infinity);
    all.set(name, own);
  }
  return { ...measured, series: [...all].map(([name, points]) => ({ name, points: inOrder(points) })) };
}
