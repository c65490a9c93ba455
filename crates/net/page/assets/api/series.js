// Runs a metric query on the steps of a time range, and gives each series its points.

import { isCount, isTotal } from '../query/logql.js';
import { elapsed, stepFor, wholeSteps } from '../time/time.js';
import { justBefore, nanos } from './api.js';
import { POINTS_MAX, query } from './query.js';

/** @typedef {import('../time/time.js').Span} Span */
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
  const form = { query: text, step: stepFor(past, POINTS_MAX), isTotal: isTotal(text), isCount: isCount(text) };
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
  const series = answer.result.map((/** @type {import('../charts/metric.js').Matrix} */ { metric, values }) => {
    // The server leaves out a step without lines, and 0/0 or 1/0 has no place on an axis.
    const points = new Map(form.isCount ? times.map((time) => [time, 0]) : []);
    for (const [time, value] of values) if (Number.isFinite(+value)) points.set(Math.round(time * 1000), +value);
    const labels = Object.entries(metric).map(([label, value]) => `${label}="${value}"`);
    return { name: labels.join(', ') || 'value', points };
  });
  return { ...answer, measured: /** @type {Measured} */ ({ ...form, series, span, end: past.to }) };
}
