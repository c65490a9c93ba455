// The most frequent values of a field in the whole time range, with their shares.

import { countLines, hasTooManyValues } from '../api/counts.js';
import { el, overBar, show, table } from '../base/dom.js';
import { withStage } from '../base/logql.js';
import { count, several } from '../base/numbers.js';
import { modal } from '../base/popup.js';
import { plain } from '../lines/paint.js';
import { valueFilter } from '../query/refine.js';

/** @typedef {import('../time/time.js').Span} Span */

/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} label its name in the query
 * @property {string[]} [elements] those of its arrays in the loaded lines
 * @property {boolean} [isArray] whether any line may have an array
 */

const VALUES_MAX = 100;

/** Number of the elements of arrays that are counted. */
const ELEMENTS_MAX = 10;

/**
 * @param {string} title @param {string} query gives its lines the label `name` @param {string} name @param {Span} span
 * @param {(value: string, isWanted: boolean) => void} filter @param {Pick<Field, 'elements' | 'isArray'>} [traits]
 */
export async function topValues(title, query, name, span, filter, traits = {}) {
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
    const { top, isExact } = await rank(having, { ...traits, name: title, label: name }, span, signal);
    const listed = top.reduce((sum, { lines }) => sum + lines, 0);
    const total = (await countLines(having, span, signal))[0]?.lines ?? 0;
    const rows = top.map(({ value, lines }) => [
      // Spaces or colour codes alone would look like no value.
      el('code', null, plain(value).trim() ? plain(value) : JSON.stringify(value)),
      count(lines),
      overBar(lines / total, `${((100 * lines) / total).toFixed(1)}%`),
      el('span', { class: 'do' }, button(value, true), button(value, false)),
    ]);
    const rest = traits.isArray
      ? ' A line can have several. Only the likeliest are counted.'
      : total > listed && ` ${count(total - listed)} have other values than these.`;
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

/** @param {string} query @param {Field} field @param {Span} span @param {AbortSignal} signal */
async function rank(query, field, span, signal) {
  try {
    return { top: await frequentValues(query, field, span, signal, VALUES_MAX), isExact: true };
  } catch (error) {
    if (!hasTooManyValues(error)) throw error;
    return { top: await countLines(query, span, signal, field.label, VALUES_MAX, 'approx_topk'), isExact: false };
  }
}

/**
 * Returns the `most` frequent values of a field, each with the number of lines that a filter for it finds.
 *
 * @param {string} query @param {Field} field @param {Span} span @param {AbortSignal} signal @param {number} most
 */
export async function frequentValues(query, { name, label, elements = [], isArray }, span, signal, most) {
  let top = (await countLines(query, span, signal, label, most + 1)).filter(({ value }) => value);
  if (isArray) {
    // A label has only the first element of an array. So each likely element is counted by a search of its own.
    const limit = Math.min(most, ELEMENTS_MAX);
    const likely = [...elements.slice(0, limit), ...top.slice(0, limit).map(({ value }) => value)];
    const counting = [...new Set(likely)].map(async (value) => {
      const filter = valueFilter({ name, label, stage: '', isIndexed: false, isArray, elements }, value, true);
      const [all] = await countLines(withStage(query, filter), span, signal);
      return { value, lines: all?.lines ?? 0 };
    });
    top = await Promise.all(counting);
  }
  return top.sort((a, b) => b.lines - a.lines).slice(0, most);
}
