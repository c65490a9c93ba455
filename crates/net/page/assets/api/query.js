// Sends a query: expands Grafana's time variables, measures the duration and maps error positions to the original text.

import { withVariables } from '../base/logql.js';
import { seconds } from '../base/numbers.js';
import { duration, stepFor } from '../time/time.js';
import { ApiError, ask, hasCode, reportWarning } from './api.js';

/** Maximum number of points in a curve. */
export const POINTS_MAX = 160;

/** @typedef {import('../time/time.js').Span} Span */
/**
 * @typedef {object} Answer
 * @property {any[]} result
 * @property {string} cursor position of the next page, if the request had a `cursor` and there is one
 * @property {string} took
 * @property {string} explanation the query's execution and cost
 */

/** Returns the query as sent to the server, with variables expanded. @param {string} query @param {Span} span */
export function sent(query, span) {
  return withVariables(query, duration(stepFor(span, POINTS_MAX)), duration(Math.ceil(span.to - span.from)));
}

/**
 * @param {string} written
 * @param {Span} span
 * @param {import('./api.js').Parameters} parameters with `time`, those of an instant query
 * @param {AbortSignal} signal
 * @returns {Promise<Answer>}
 */
export async function query(written, span, parameters, signal) {
  const { text } = sent(written, span);
  const begun = performance.now();
  try {
    const path = parameters.time ? 'loki/api/v1/query' : 'loki/api/v1/query_range';
    const answer = await ask(path, { query: text, fields: 'all', ...parameters }, signal);
    answer.warnings?.forEach(reportWarning);
    const took = seconds((performance.now() - begun) / 1000);
    /** @type {import('./lines.js').Stream[]} */
    const result = answer.data.result;
    const { cursor = '', stats } = answer.data;
    return { result, cursor, took, explanation: stats?.explanation ?? '' };
  } catch (error) {
    // Retry with the tenant's lower limit. The remaining lines load on scroll.
    const most = hasCode(error, 'entries_limit') && /\(\d+ > (\d+)\)/.exec(/** @type {Error} */ (error).message)?.[1];
    if (most) return query(written, span, { ...parameters, limit: most }, signal);
    throw placed(error, written, span);
  }
}

/** Fails if a query has a syntax error. @param {string} written @param {Span} span @param {AbortSignal} signal */
export async function check(written, span, signal) {
  await ask('loki/api/v1/format_query', { query: sent(written, span).text }, signal).catch((error) => {
    throw placed(error, written, span);
  });
}

/** Gives a syntax error its place in the query as it was written. @param {unknown} error @param {string} written @param {Span} span */
function placed(error, written, span) {
  const { text, back } = sent(written, span);
  const offset = error instanceof ApiError ? error.offset(text) : null;
  if (error instanceof ApiError && offset !== null) error.place = back(offset);
  return error;
}
