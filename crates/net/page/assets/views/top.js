// The most frequent values of a field in the whole time range, with their shares.

import { countLines, hasTooManyValues } from '../api/counts.js';
import { el, overBar, show, table } from '../base/dom.js';
import { withStage } from '../base/logql.js';
import { count, several } from '../base/numbers.js';
import { modal } from '../base/popup.js';
import { plain } from '../lines/paint.js';

/** @typedef {import('../time/time.js').Span} Span */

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
    const total = (await countLines(having, span, signal))[0]?.lines ?? 0;
    const rows = top.map(({ value, lines }) => [
      // Spaces or colour codes alone would look like no value.
      el('code', null, plain(value).trim() ? plain(value) : JSON.stringify(value)),
      count(lines),
      overBar(lines / total, `${((100 * lines) / total).toFixed(1)}%`),
      el('span', { class: 'do' }, button(value, true), button(value, false)),
    ]);
    const overlap = listed > total && ' A line can have several.';
    const rest = top.length === VALUES_MAX && ` These are the ${VALUES_MAX} most frequent values.`;
    const caveat = !isExact && ' There are so many values that the counts are estimates.';
    const note = el(
      'p',
      { class: 'quiet' },
      `Of ${several(total, 'line')} with a value in the time range.`,
      overlap,
      rest,
      caveat,
    );
    show(body, note, table(['Value', 'Lines', 'Share', 'Filter'], rows));
  } catch (error) {
    show(body, el('p', { class: 'problem' }, /** @type {Error} */ (error).message));
  }
}

/** @param {string} query @param {string} label @param {Span} span @param {AbortSignal} signal */
async function rank(query, label, span, signal) {
  try {
    return { top: await countLines(query, span, signal, label, VALUES_MAX), isExact: true };
  } catch (error) {
    if (!hasTooManyValues(error)) throw error;
    return { top: await countLines(query, span, signal, label, VALUES_MAX, 'approx_topk'), isExact: false };
  }
}
