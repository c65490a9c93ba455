// The patterns of a query's lines, compared with the preceding range of the same length.

import { ask, within } from '../api/api.js';
import { countLines } from '../api/counts.js';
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
/** @typedef {{ pattern: string, level: string, samples: [number, number][] }} Pattern */
/** @typedef {{ found: Pattern[], warnings: string[], isEmpty: boolean }} Answer `isEmpty` says that the range has no lines */

/** The label that receives the text in a gap. */
const GAP = 'gap_text';

/** Number of patterns that are counted in the range before without a click. Each takes a query. */
const COUNTED_MAX = 30;

/** Number of a pattern's newest lines whose services are named. */
const SAMPLE_LINES = 20;

/** The time for which the table waits for the comparison, so that its rows do not move under the pointer. */
const WAIT_MS = 3000;

/**
 * @param {HTMLElement} root @param {string} written @param {Span} span
 * @param {import('../query/refine.js').Actions} actions @param {AbortSignal} signal
 */
export async function patterns(root, written, span, actions, signal) {
  const query = sent(written, span).text;
  const answer = await load(query, span, signal).catch((error) => {
    if (!signal.aborted) show(root, el('p', { class: 'problem' }, `Patterns: ${error.message}`));
  });
  if (!answer) return;
  const { found, warnings } = answer;
  const scope = warnings.length ? 'a sample of this time range' : 'this time range';
  if (!found.length) return show(root, el('p', { class: 'quiet' }, `No patterns in ${scope}.`));
  const changes = found.map(() => el('span', { class: 'quiet' }));
  const services = found.map(() => el('span', { class: 'quiet' }));
  const step = stepFor(span, BARS);
  const cells = found.map((one, at) => {
    const points = one.samples.map(([start, total]) => ({ from: 1000 * start, to: 1000 * start + step, total }));
    const trend = sparkline(points, span, levelOf({ level: one.level }));
    const lines = `${warnings.length ? '≈' : ''}${count(linesOf(one))}`;
    return [lines, changes[at], trend, services[at], ...controls(one.pattern, query, span, actions)];
  });
  const list = table(['Lines', 'Change', 'Over time', 'Service', 'Pattern', 'Filter'], cells);
  const [body] = list.tBodies;
  const rows = [...body.rows];
  /** @type {Set<number>} */
  const fresh = new Set();
  const compared = (/** @type {number} */ at, /** @type {number} */ old) => {
    show(changes[at], change(old, linesOf(found[at])));
    if (old) return;
    // New patterns come first, and keep their order by size.
    const above = [...fresh].filter((other) => other < at).length;
    if (body.rows[above] !== rows[at]) body.rows[above].before(rows[at]);
    fresh.add(at);
  };
  const note = el('p', { class: 'quiet' }, `${several(found.length, 'pattern')}. Click a gap for its top values. `);
  const comparing = compare(found, query, before(span), changes, compared, signal).then(
    (text) => note.append(text),
    (error) => note.append(el('span', { class: 'problem' }, `The range before this one: ${error.message}`)),
  );
  await Promise.race([comparing, new Promise((resolve) => setTimeout(resolve, WAIT_MS))]);
  if (signal.aborted) return;
  show(root, list, note, ...warnings.map((text) => el('p', { class: 'quiet' }, text)));
  const order = [...body.rows].map((row) => rows.indexOf(row));
  nameServices(
    order.map((at) => found[at]),
    order.map((at) => services[at]),
    query,
    span,
    signal,
  );
  await comparing;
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

/**
 * Passes the lines that each pattern has in `span` to `compared`, or puts a button for that into its cell. Returns a note.
 *
 * @param {Pattern[]} found @param {string} query @param {Span} span @param {HTMLElement[]} cells
 * @param {(at: number, lines: number) => void} compared @param {AbortSignal} signal
 */
async function compare(found, query, span, cells, compared, signal) {
  const previous = await load(query, span, signal);
  const earlier = new Map(previous.found.map((one) => [one.pattern, linesOf(one)]));
  const wordsOf = (/** @type {string} */ pattern) => pattern.match(/\p{L}+/gu) ?? [];
  const known = new Set([...earlier.keys()].flatMap(wordsOf));
  const open = [];
  for (const [at, { pattern }] of found.entries()) {
    if (previous.isEmpty || earlier.has(pattern)) compared(at, earlier.get(pattern) ?? 0);
    else open.push({ at, pattern, newWords: wordsOf(pattern).filter((word) => !known.has(word)).length });
  }
  // The same lines can yield other patterns in another range, so only a count proves that one is new.
  open.sort((a, b) => b.newWords - a.newWords);
  for (const [place, { at, pattern }] of open.entries()) {
    const countOld = () =>
      countLines(withStage(query, `|> ${quote(pattern)}`), span, signal).then(
        ([all]) => compared(at, all?.lines ?? 0),
        (error) => show(cells[at], failed(error)),
      );
    if (place < COUNTED_MAX) await countOld();
    else show(cells[at], el('button', { onclick: countOld }, 'Compare'));
  }
  if (previous.isEmpty) return 'The search finds no lines in the range before this one, so all are new.';
  const caveat = previous.warnings.length ? ' Its counts are scaled up from a sample.' : '';
  return `The change is since the range of the same length before this one.${caveat}`;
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
    if (at < COUNTED_MAX) await name();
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

/** @param {string} query @param {Span} span @param {AbortSignal} signal @returns {Promise<Answer>} */
async function load(query, span, signal) {
  const answer = await ask(
    'loki/api/v1/patterns',
    { query, ...within(span), step: stepFor(span, BARS) / 1000 },
    signal,
  );
  // A lone gap matches every line, and says nothing.
  const found = answer.data.filter((/** @type {Pattern} */ { pattern }) => pattern !== '<_>');
  const { warnings = [] } = answer;
  return { found, warnings, isEmpty: !answer.data.length && !warnings.length };
}

/** @param {Pattern} pattern */
function linesOf({ samples }) {
  return samples.reduce((sum, [, lines]) => sum + lines, 0);
}
