// The notes on a metric result that could mislead. Each offers a query that shows what the result leaves open.

import { count, percent } from '../base/numbers.js';
import { argumentsOf, call, codeIn, oneLine, pipelinesIn, ratioIn, withWindows } from '../base/shape.js';
import { duration } from '../time/time.js';

/** @typedef {import('../api/series.js').Measured} Measured */
/** @typedef {{ text: string, offers: [title: string, query: string][] }} Note */

/** @param {Measured} measured @returns {Note[]} */
export function notesOn(measured) {
  return [shortWindow, ranking, noNumbers, estimates].flatMap((note) => note(measured) ?? []);
}

/** @param {Measured} measured @param {number} value */
export function isEstimate({ estimatedFrom }, value) {
  return Number.isFinite(value) && Math.abs(value) >= estimatedFrom;
}

/** Returns whether a series may lack a step because others outranked it. @param {Measured} measured */
export function isRankedByStep(measured) {
  return ranking(measured) !== null;
}

/** @param {Measured} measured @returns {Note | null} */
function shortWindow({ query, windows, step, isTotal }) {
  const shortest = Math.min(...windows.map(({ ms }) => ms).filter((ms) => ms < step));
  if (isTotal || shortest === Infinity) return null;
  const lengths = `The window of ${duration(shortest)} is shorter than the step of ${duration(step)}`;
  const better = withWindows(query, (window, at) => (windows[at].ms < step ? '[$__auto]' : window));
  return {
    text: `${lengths}, so it skips ${percent(1 - shortest / step)} of the time.`,
    offers: [['Use the step as the window', better]],
  };
}

/** @param {Measured} measured @returns {Note | null} */
function ranking({ query, series, isTotal }) {
  const [, name] = /(?<!\| )\b((?:approx_)?topk|bottomk) (?:\(|by\b|without\b)/.exec(codeIn(query)) ?? [];
  if (!name || isTotal || !series.length) return null;
  const outer = call(query);
  const [places, all] = outer?.name === name ? argumentsOf(outer.argument) : [];
  // Every step had room for all series.
  if (series.length <= Number(places)) return null;
  const effect = all ? `, so ${count(series.length)} appear here, each only in the steps in which it ranks` : '';
  /** @type {Note['offers']} */
  const offers = [['Rank over the whole range', withWindows(query, () => '[$__range]')]];
  if (all) offers.push(['Show all series', all]);
  return { text: `${name} chooses its ${places ? `${places} ` : ''}series for each step${effect}.`, offers };
}

/** @param {Measured} measured @returns {Note | null} */
function noNumbers({ query, series }) {
  const odd = series.flatMap(({ points }) => [...points.values()].filter((value) => !Number.isFinite(value)));
  if (!odd.length) return null;
  const ratio = ratioIn(query);
  const nans = odd.filter(Number.isNaN).length;
  const are = (/** @type {number} */ n) => (n === 1 ? '1 value is' : `${count(n)} values are`);
  const texts = [
    odd.length > nans && `${are(odd.length - nans)} infinite (∞)${ratio ? ': the divisor is 0 or has no lines' : ''}.`,
    nans > 0 && `${are(nans)} not a number (NaN), as after a division by 0.`,
  ];
  const text = texts.filter(Boolean).join(' ');
  if (!ratio) return { text, offers: [] };
  const side = (/** @type {string} */ name, /** @type {string} */ logql) =>
    `label_replace(${logql}, "side", "${name}", "", "")`;
  return { text, offers: [['Show both sides', `${side('dividend', ratio.left)} or ${side('divisor', ratio.right)}`]] };
}

/** @param {Measured} measured @returns {Note | null} */
function estimates(measured) {
  const values = measured.series.flatMap(({ points }) => [...points.values()]);
  if (!values.some((value) => isEstimate(measured, value))) return null;
  const better = countingExactly(oneLine(measured.query));
  return {
    text: 'Counts of more than 1024 distinct values are estimates (≈), nearly always within 2.1%.',
    offers: better ? [['Count exactly', better]] : [],
  };
}

/** Rewrites a call of `approx_count_distinct` to count a series for each value, which costs more. @param {string} query */
function countingExactly(query) {
  const { name, argument = '', grouping = '', labels = '' } = call(query) ?? {};
  const [label, range] = argumentsOf(argument);
  const lines = `count_over_time(${range})`;
  const end = pipelinesIn(lines)[0]?.at(-1)?.end;
  if (name !== 'approx_count_distinct' || !end) return '';
  const counted = `${lines.slice(0, end)} | ${label}!=""${lines.slice(end)}`;
  const withLabel = [labels, label].filter(Boolean).join(', ');
  return grouping === 'by'
    ? `count by (${labels}) (sum by (${withLabel}) (${counted}))`
    : `count without (${withLabel}) (sum without (${labels}) (${counted}))`;
}
