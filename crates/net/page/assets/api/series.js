// Runs a metric query on the steps of a time range, and gives each series its points.

import { countsMax, isTotal } from '../base/logql.js';
import { elapsed, stepFor, wholeSteps } from '../time/time.js';
import { justBefore, nanos } from './api.js';
import { POINTS_MAX, query } from './query.js';

/** @typedef {import('../time/time.js').Span} Span */
/** @typedef {{ metric: Record<string, string>, values: [number, string][] }} Matrix */
/**
 * @typedef {object} Measured
 * @property {string} query
 * @property {{ name: string, points: Map<number, number> }[]} series a point stands for the step that ends at its time
 * @property {Span} span the times that the points cover
 * @property {number} end that of the range, or the present
 * @property {number} step
 * @property {boolean} isTotal whether each series has one value, for the whole range
 * @property {boolean} isCount whether the values count lines or bytes, and can be added
 */

/** @param {string} text @param {Span} range @param {AbortSignal} signal */
export async function measure(text, range, signal) {
  const past = elapsed(range);
  const run = (/** @type {import('./api.js').Parameters} */ times) =>
    query(text, past, { ...times, explain: true }, signal);
  const most = countsMax(text);
  const form = { query: text, step: stepFor(past, POINTS_MAX), isTotal: isTotal(text), isCount: most > 0 };
  const { step } = form;
  const times = form.isTotal ? [] : wholeSteps(past, step);
  const span = { from: times.length ? times[0] - step : past.from, to: times.at(-1) ?? past.from };
  let answer = times.length ? await run({ start: nanos(times[0]), end: nanos(span.to), step: step / 1000 }) : null;
  // Lines that have only just begun are in no whole step yet. A window that ends with the range has them.
  if (!answer || (!answer.result.length && span.to < past.to)) {
    answer = await run({ time: justBefore(past.to) });
    answer.result = answer.result.map(({ metric, value }) => ({ metric, values: [[past.to / 1000, value[1]]] }));
    span.to = past.to;
  }
  /** The number of series at each time. @type {Map<number, number>} */
  const present = new Map();
  for (const { values } of answer.result) for (const [time] of values) present.set(time, (present.get(time) ?? 0) + 1);
  // The server leaves out a step without lines. A series may also be missing because `topk` had no room for it.
  const zeros = times.filter((time) => (present.get(time / 1000) ?? 0) < most);
  const series = answer.result.map((/** @type {Matrix} */ { metric, values }) => {
    const points = new Map(zeros.map((time) => [time, 0]));
    // 0/0 or 1/0 has no place on an axis.
    for (const [time, value] of values) if (Number.isFinite(+value)) points.set(Math.round(time * 1000), +value);
    const labels = Object.entries(metric).map(([label, value]) => `${label}="${value}"`);
    return { name: labels.join(', ') || 'value', points: new Map([...points].sort(([a], [b]) => a - b)) };
  });
  return { ...answer, measured: /** @type {Measured} */ ({ ...form, series, span, end: past.to }) };
}
