// The patterns of a query's lines, compared with the preceding range of the same length.

import { ask, within } from '../api/api.js';
import { sent } from '../api/query.js';
import { el, show, table } from '../base/dom.js';
import { levelOf } from '../base/levels.js';
import { escaped, quote, withStage } from '../base/logql.js';
import { count, several } from '../base/numbers.js';
import { BARS, change, sparkline } from '../charts/trend.js';
import { plain } from '../lines/paint.js';
import { mostFrequent } from '../query/fields.js';
import { before, stepFor } from '../time/time.js';
import { topValues } from './top.js';

/** @typedef {import('../time/time.js').Span} Span */
/**
 * @typedef {{ pattern: string, level: string, samples: [number, number][], lines: number, new: boolean, baseline?: number,
 *   includes?: string[] }} Pattern
 */

/** The label that receives the text in a gap. */
const GAP = 'gap_text';

/** Number of patterns whose services are named without a click. Each takes a query. */
const NAMED_MAX = 30;

/** Number of a pattern's newest lines whose services are named. */
const SAMPLE_LINES = 20;

/**
 * @param {HTMLElement} root @param {string} written @param {Span} span
 * @param {import('../query/refine.js').Actions} actions @param {AbortSignal} signal
 */
export async function patterns(root, written, span, actions, signal) {
  const query = sent(written, span).text;
  const answer = await comparedPatterns(query, span, signal).catch((error) => {
    if (!signal.aborted) show(root, el('p', { class: 'problem' }, `Patterns: ${error.message}`));
  });
  if (!answer || signal.aborted) return;
  const { warnings, uncertain } = answer;
  const found = answer.found.toSorted((a, b) => Number(b.new) - Number(a.new));
  const scope = warnings.length ? 'a sample of this time range' : 'this time range';
  if (!found.length) return show(root, el('p', { class: 'quiet' }, `No patterns in ${scope}.`));
  const services = found.map(() => el('span', { class: 'quiet' }));
  const step = stepFor(span, BARS);
  const cells = found.map((one, at) => {
    const points = one.samples.map(([start, total]) => ({ from: 1000 * start, to: 1000 * start + step, total }));
    const trend = sparkline(points, span, levelOf({ level: one.level }));
    const [text, filters] = controls(one.pattern, query, span, actions);
    const included = one.includes && `Includes the lines of ${several(one.includes.length, 'new pattern')}`;
    const note = included && el('div', { class: 'quiet', title: one.includes?.join('\n') }, included);
    const changed = one.baseline !== undefined && change(one.baseline, one.lines);
    const lines = `${warnings.length ? '≈' : ''}${count(one.lines)}`;
    return [lines, changed, trend, services[at], el('div', null, text, note), filters];
  });
  const help = `${several(found.length, 'pattern')}. Click a gap for its top values. The baseline for the change is the range of the same length before this one.`;
  show(
    root,
    uncertain && el('p', { class: 'quiet' }, uncertain),
    table(['Lines', 'Change', 'Over time', 'Service', 'Pattern', 'Filter'], cells),
    ...[help, ...warnings].map((text) => el('p', { class: 'quiet' }, text)),
  );
  nameServices(found, services, query, span, signal);
}

/**
 * Returns the patterns of `query`, the most frequent first, compared with the range before `span`.
 *
 * @param {string} query @param {Span} span @param {AbortSignal} [signal]
 * @returns {Promise<{ found: Pattern[], warnings: string[], uncertain?: string }>}
 */
export async function comparedPatterns(query, span, signal) {
  const { start, end } = within(before(span));
  // A range that starts at the epoch or in the future has no time before it.
  const baseline = BigInt(start) < BigInt(end) && { baseline_start: start, baseline_end: end };
  const parameters = { query, ...within(span), step: stepFor(span, BARS) / 1000, ...baseline };
  const { data, warnings = [], uncertain } = await ask('loki/api/v1/patterns', parameters, signal);
  const found = /** @type {Pattern[]} */ (data)
    // A lone gap matches every line, and says nothing.
    .filter(({ pattern }) => pattern !== '<_>')
    .map((one) => ({ ...one, new: one.new === true, lines: one.samples.reduce((sum, [, lines]) => sum + lines, 0) }));
  return { found, warnings, uncertain };
}

/**
 * Returns a pattern with its gaps as buttons, and its filters.
 *
 * @param {string} pattern @param {string} query @param {Span} span @param {import('../query/refine.js').Actions} actions
 */
function controls(pattern, query, span, { addStages }) {
  const filter = `|> ${quote(pattern)}`;
  const showGap = (/** @type {number} */ gap) => {
    // As in `|>`, a gap is never empty, and the pattern covers the whole line. `| pattern` demands neither.
    const texts = pattern.split('<_>').map(escaped);
    const regex = texts.reduce((all, text, at) => all + (at - 1 === gap ? `(?P<${GAP}>.+?)` : '.+?') + text);
    const stages = `${filter} | drop ${GAP} | regexp ${quote(`(?s)^${regex}$`)}`;
    topValues('the gap', withStage(query, stages), GAP, span, (value, isWanted) =>
      addStages(`${stages} | ${GAP}${isWanted ? '=' : '!='}${quote(value)}`, 'lines'),
    );
  };
  const include = el('button', { onclick: () => addStages(filter, 'lines') }, 'Include');
  const exclude = el('button', { onclick: () => addStages(`!> ${quote(pattern)}`, 'patterns') }, 'Exclude');
  return [paintedPattern(pattern, showGap), el('span', { class: 'do' }, include, exclude)];
}

/** @param {Error} error */
function failed(error) {
  return el('span', { class: 'problem', title: error.message }, 'failed');
}

/**
 * Fills each cell with the services of its pattern's newest lines, one query at a time.
 *
 * @param {Pattern[]} found @param {HTMLElement[]} cells @param {string} query @param {Span} span @param {AbortSignal} signal
 */
async function nameServices(found, cells, query, span, signal) {
  for (const [at, { pattern }] of found.entries()) {
    const parameters = { query: withStage(query, `|> ${quote(pattern)}`), ...within(span), limit: SAMPLE_LINES };
    const fill = (/** @type {{ data: { result: import('../api/lines.js').Stream[] } }} */ { data }) => {
      const names = mostFrequent(data.result.map(({ stream }) => stream.service_name).filter(Boolean));
      cells[at].title = names.join(', ');
      show(cells[at], names.slice(0, 2).join(', '), names.length > 2 && ` +${names.length - 2}`);
    };
    const name = () =>
      ask('loki/api/v1/query_range', parameters, signal).then(fill, (error) => show(cells[at], failed(error)));
    if (at < NAMED_MAX) await name();
    else show(cells[at], el('button', { onclick: name }, 'Look up'));
  }
}

/**
 * Renders a pattern with marked gaps, and without colour codes.
 *
 * @param {string} pattern @param {(gap: number) => void} [showGap] makes buttons of the gaps
 */
export function paintedPattern(pattern, showGap) {
  // A gap may have taken the rest of a code.
  const [first, ...cut] = plain(pattern).split('\x1b');
  const texts = (first + cut.map((piece) => piece.replace(/^\[?[\d;]*/, '')).join('')).split('<_>');
  const gap = (/** @type {number} */ index) =>
    showGap
      ? el('button', { class: 'gap', title: 'Top values of this gap', onclick: () => showGap(index) }, '<_>')
      : el('span', { class: 'gap' }, '<_>');
  // Of gaps with only colour codes between them, the last is shown.
  const pieces = texts.flatMap((text, at) => [at > 0 && (text !== '' || at === texts.length - 1) && gap(at - 1), text]);
  return el('code', null, ...pieces);
}
