// What is wrong now, for the start page: the services with the most errors.

import { ask, nanos } from '../api/api.js';
import { count } from '../charts/numbers.js';
import { BARS, sparkline } from '../charts/trend.js';
import { quote } from '../query/logql.js';
import { el, show, table } from '../shell/dom.js';
import { duration } from '../time/time.js';

/** @typedef {import('../time/time.js').Span} Span */

const MINUTE_MS = 60e3;
const SERVICES_MAX = 8;

const ERRORS = '| detected_level=~"error|critical|fatal"';

/** Returns the table, whose content follows. @param {Span} span @param {(query: string) => void} run @param {AbortSignal} signal */
export function failingServices(span, run, signal) {
  const root = el('div', { id: 'failing', class: 'totals' });
  // The stored counts by service and level answer only for whole minutes.
  const to = Math.ceil(span.to / MINUTE_MS) * MINUTE_MS;
  const length = to - Math.floor(span.from / MINUTE_MS) * MINUTE_MS;
  const step = Math.ceil(length / BARS / MINUTE_MS) * MINUTE_MS;
  const errors = (/** @type {string} */ services, /** @type {number} */ window) =>
    `sum by (service_name) (count_over_time({service_name=~${quote(services)}} ${ERRORS} [${duration(window)}]))`;
  /** @returns {Promise<{ metric: Record<string, string>, value: [number, string], values: [number, string][] }[]>} */
  const result = async (/** @type {string} */ path, /** @type {import('../api/api.js').Parameters} */ parameters) =>
    (await ask(`loki/api/v1/${path}`, parameters, signal)).data.result;

  const fill = async () => {
    const top = await result('query', { query: `topk(${SERVICES_MAX}, ${errors('.+', length)})`, time: nanos(to) });
    if (!top.length) return show(root, el('p', { class: 'quiet' }, 'No service has errors in this time range.'));
    top.sort((a, b) => Number(b.value[1]) - Number(a.value[1]));
    const rows = top.map(({ metric: { service_name: name }, value }) => [
      el('button', { class: 'plain', onclick: () => run(`{service_name=${quote(name)}} ${ERRORS}`) }, name),
      count(Number(value[1])),
      el('span'),
      el('span'),
    ]);
    show(root, el('h2', null, 'Services with errors'), table(['Service', 'Errors', 'Change', 'Over time'], rows));

    const leading = top.map(({ metric }) => metric.service_name.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&')).join('|');
    const steps = { start: nanos(to - length + step), end: nanos(to + step - 1), step: step / 1000 };
    // Either may exceed the tenant's limits, and the ranking is of use without them.
    const [before, trends] = await Promise.all([
      result('query', { query: errors(leading, length), time: nanos(to - length) }).catch(() => null),
      result('query_range', { query: errors(leading, step), ...steps }).catch(() => []),
    ]);
    for (const [at, { metric, value }] of top.entries()) {
      const isOwn = (/** @type {typeof top[0]} */ series) => series.metric.service_name === metric.service_name;
      const [, , change, trend] = rows[at];
      if (before)
        show(
          /** @type {HTMLElement} */ (change),
          changeOf(Number(value[1]), Number(before.find(isOwn)?.value[1] ?? 0)),
        );
      const points = (trends.find(isOwn)?.values ?? []).map(([time, lines]) => ({
        from: time * 1000 - step,
        total: Number(lines),
      }));
      show(/** @type {HTMLElement} */ (trend), sparkline(points, { from: to - length, to }, 'error'));
    }
  };
  fill().catch((error) => !signal.aborted && show(root, failure('Errors by service', error)));
  return root;
}

/** @param {number} now @param {number} before */
function changeOf(now, before) {
  const title = `${count(before)} in the time before`;
  const percent = Math.round((100 * (now - before)) / before);
  const text = !before
    ? 'new'
    : now >= 3 * before
      ? `×${count(Math.round(now / before))}`
      : `${percent < 0 ? '−' : '+'}${Math.abs(percent)}%`;
  return el('span', { title, class: now >= 1.5 * before ? 'rising' : 'quiet' }, text);
}

/** @param {string} subject @param {Error} error */
function failure(subject, error) {
  return el('p', { class: 'quiet' }, `${subject}: ${error.message}`);
}
