// The most frequent values of a field in the whole time range, with their shares.

import { countLines, hasTooManyValues } from './counts.js';
import { el, overBar, show, table } from './dom.js';
import { withStage } from './logql.js';
import { count, several } from './numbers.js';
import { plain } from './paint.js';
import { modal } from './popup.js';

/** @typedef {import('./time.js').Span} Span */

const VALUES_MAX = 100;

/**
 * @param {string} title @param {string} query gives its lines the label `name` @param {string} name @param {Span} span
 * @param {(value: string, isWanted: boolean) => void} filter
 */
export async function topValues(title, query, name, span, filter) {
  const body = el('div', { class: 'totals' }, el('p', { class: 'quiet' }, 'Counting …'));
  const { close, signal } = modal(`Top values of ${title}`, [body]);
  const button = (/** @type {string} */ value, /** @type {boolean} */ isWanted) => {
    const onclick = () => {
      close();
      filter(value, isWanted);
    };
    return el('button', { onclick }, isWanted ? 'Filter for' : 'Filter out');
  };
  try {
    const having = withStage(query, `| ${name}!=""`);
    const { top, isExact } = await rank(having, name, span, signal);
    const listed = top.reduce((sum, { lines }) => sum + lines, 0);
    const total = top.length < VALUES_MAX ? listed : (await countLines(having, span, signal))[0].lines;
    const rows = top.map(({ value, lines }) => [
      el('code', null, plain(value)),
      count(lines),
      overBar(lines / total, `${((100 * lines) / total).toFixed(1)}%`),
      el('span', { class: 'do' }, button(value, true), button(value, false)),
    ]);
    const rest = total > listed && ` ${count(total - listed)} have other values than these.`;
    const caveat = !isExact && ' There are so many values that the counts are estimates.';
    const note = el(
      'p',
      { class: 'quiet' },
      `Of ${several(total, 'line')} with a value in the time range.`,
      rest,
      caveat,
    );
    show(body, note, table(['Value', 'Lines', 'Share', 'Filter'], rows));
  } catch (error) {
    show(body, el('p', { class: 'problem' }, /** @type {Error} */ (error).message));
  }
}

/** @param {string} query @param {string} name @param {Span} span @param {AbortSignal} signal */
async function rank(query, name, span, signal) {
  try {
    return { top: await countLines(query, span, signal, name, VALUES_MAX), isExact: true };
  } catch (error) {
    if (!hasTooManyValues(error)) throw error;
    return { top: await countLines(query, span, signal, name, VALUES_MAX, 'approx_topk'), isExact: false };
  }
}
