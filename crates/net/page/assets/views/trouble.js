// What is wrong now, for the start page: the services with the most errors.

import { countIndexedTrends, countLines } from '../api/counts.js';
import { el, show, table } from '../base/dom.js';
import { errorFilter } from '../base/levels.js';
import { escaped, quote } from '../base/logql.js';
import { count } from '../base/numbers.js';
import { BARS, change, sparkline } from '../charts/trend.js';
import { before, fixed } from '../time/time.js';

/** @typedef {import('../time/time.js').Span} Span */

const SERVICES_MAX = 8;

/**
 * Returns the table, whose content follows.
 *
 * @param {Span} span @param {string[]} labels the names of all stream labels
 * @param {(change: Partial<import('../query/state.js').State>) => void} go @param {AbortSignal} signal
 */
export function failingServices(span, labels, go, signal) {
  const root = el('div', { id: 'failing', class: 'totals' });
  const errors = (/** @type {string} */ matcher) => `{service_name${matcher}} ${errorFilter(labels.includes('level'))}`;
  // The server takes the whole minutes of such a count from the index, and reads only its two edges.
  const rank = (/** @type {string} */ query, /** @type {Span} */ times) =>
    countLines(query, times, signal, 'service_name', SERVICES_MAX);

  const fill = async () => {
    const top = await rank(errors('=~".+"'), span);
    if (!top.length) return show(root, el('p', { class: 'quiet' }, 'No service has errors in this time range.'));
    const [changes, trends] = [top.map(() => el('span')), top.map(() => el('span'))];
    const rows = top.map(({ value: name, lines }, at) => {
      // The times are fixed, or the search would find other lines a moment later.
      const onclick = () => go({ query: errors(`=${quote(name)}`), ...fixed(span) });
      return [el('button', { class: 'plain', onclick }, name), count(lines), changes[at], trends[at]];
    });
    show(root, el('h2', null, 'Services with errors'), table(['Service', 'Errors', 'Change', 'Over time'], rows));

    const leading = errors(`=~${quote(top.map(({ value }) => escaped(value)).join('|'))}`);
    const compare = async () => {
      const earlier = await rank(leading, before(span));
      for (const [at, { value, lines }] of top.entries())
        show(changes[at], change(earlier.find((old) => old.value === value)?.lines ?? 0, lines));
    };
    const draw = async () => {
      const bars = await countIndexedTrends(leading, 'service_name', span, BARS, signal);
      for (const [at, { value }] of top.entries()) {
        const own = bars.map((bar) => ({ ...bar, total: bar.parts.get(value) ?? 0 }));
        show(trends[at], sparkline(own, span, 'error'));
      }
    };
    // Either may exceed the tenant's limits, and the ranking is of use without them.
    compare().catch((error) => root.append(failure('Change', error)));
    draw().catch((error) => root.append(failure('Over time', error)));
  };
  fill().catch((error) => !signal.aborted && show(root, failure('Errors by service', error)));
  return root;
}

/** @param {string} subject @param {Error} error */
function failure(subject, error) {
  return el('p', { class: 'problem' }, `${subject}: ${error.message}`);
}
