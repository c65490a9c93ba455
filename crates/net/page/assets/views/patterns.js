// The patterns of a query's lines, compared with the preceding range of the same length.

import { ask, within } from '../api/api.js';
import { countLines } from '../api/counts.js';
import { sent } from '../api/query.js';
import { count, several } from '../charts/numbers.js';
import { BARS, sparkline } from '../charts/trend.js';
import { mostFrequent } from '../lines/fields.js';
import { levelOf } from '../lines/levels.js';
import { plain } from '../lines/paint.js';
import { quote, withStage } from '../query/logql.js';
import { el, show, table } from '../shell/dom.js';
import { stepFor } from '../time/time.js';
import { topValues } from './top.js';

/** @typedef {import('../time/time.js').Span} Span */
/** @typedef {{ pattern: string, level: string, samples: [number, number][] }} Pattern */

/** The label that receives the text in a gap. */
const GAP = 'gap_text';

/** Number of patterns that are counted in the range before without a click. Each takes a query. */
const COUNTED_MAX = 30;

/** Number of a pattern's newest lines whose services are named. */
const SAMPLE_LINES = 20;

/** Factor from which growth is highlighted. */
const GROWN = 1.5;

/**
 * @param {HTMLElement} root @param {string} written @param {Span} span
 * @param {import('../query/refine.js').Actions} actions @param {AbortSignal} signal
 */
export async function patterns(root, written, span, { addStages }, signal) {
  const query = sent(written, span).text;
  const { found, warnings } = await load(query, span, signal);
  const scope = warnings.length ? 'a sample of this time range' : 'this time range';
  if (!found.length) return show(root, el('p', { class: 'quiet' }, `No patterns in ${scope}.`));
  const changes = found.map(() => el('span', { class: 'quiet' }));
  const services = found.map(() => el('span', { class: 'quiet' }));
  const rows = found.map((one, at) => {
    const filter = `|> ${quote(one.pattern)}`;
    const include = () => addStages(filter, 'lines');
    const exclude = () => addStages(`!> ${quote(one.pattern)}`, 'patterns');
    const showGap = (/** @type {number} */ gap) => {
      let index = 0;
      const named = one.pattern.replaceAll('<_>', (text) => (index++ === gap ? `<${GAP}>` : text));
      const stages = `${filter} | drop ${GAP} | pattern ${quote(named)}`;
      topValues('the gap', withStage(query, stages), GAP, span, (value, isWanted) =>
        addStages(`${stages} | ${GAP}${isWanted ? '=' : '!='}${quote(value)}`, 'lines'),
      );
    };
    const points = one.samples.map(([seconds, lines]) => ({ from: 1000 * seconds, total: lines }));
    const trend = sparkline(points, span, levelOf({ level: one.level }));
    const actions = el(
      'span',
      { class: 'do' },
      el('button', { onclick: include }, 'Include'),
      el('button', { onclick: exclude }, 'Exclude'),
    );
    return [count(linesOf(one)), changes[at], trend, services[at], paintedPattern(one.pattern, showGap), actions];
  });
  const note = el('p', { class: 'quiet' }, `${several(found.length, 'pattern')}. Click a gap for its top values. `);
  show(
    root,
    table(['Lines', 'Change', 'Over time', 'Service', 'Pattern', 'Filter'], rows),
    note,
    ...warnings.map((text) => el('p', { class: 'quiet' }, text)),
  );

  nameServices(found, services, query, span, signal);
  const before = { from: 2 * span.from - span.to, to: span.from };
  const previous = await load(query, before, signal);
  const earlier = new Map(previous.found.map((one) => [one.pattern, linesOf(one)]));
  if (!earlier.size) return note.append('The range before this one has no lines to compare with.');
  note.append('The change is since the range of the same length before this one.');
  if (previous.warnings.length) note.append(' Its counts are scaled up from a sample.');
  let counted = 0;
  for (const [at, one] of found.entries()) {
    // The same lines can yield other patterns in another range, so only a count proves that one is new.
    const compare = async () => {
      const filtered = withStage(query, `|> ${quote(one.pattern)}`);
      const old = earlier.get(one.pattern) ?? (await countLines(filtered, before, signal))[0]?.lines ?? 0;
      show(changes[at], change(old, linesOf(one)));
    };
    if (earlier.has(one.pattern) || counted++ < COUNTED_MAX) await compare();
    else
      show(
        changes[at],
        el('button', { onclick: () => compare().catch((error) => show(changes[at], error.message)) }, 'Compare'),
      );
  }
}

/**
 * Fills each cell with the services of its pattern's newest lines, one query at a time.
 *
 * @param {Pattern[]} found @param {HTMLElement[]} cells @param {string} query @param {Span} span @param {AbortSignal} signal
 */
async function nameServices(found, cells, query, span, signal) {
  for (const [at, { pattern }] of found.entries()) {
    const name = async () => {
      const parameters = { query: withStage(query, `|> ${quote(pattern)}`), ...within(span), limit: SAMPLE_LINES };
      /** @type {import('../lines/lines.js').Stream[]} */
      const streams = await ask('loki/api/v1/query_range', parameters, signal).then(
        ({ data }) => data.result,
        () => [],
      );
      const names = mostFrequent(streams.map(({ stream }) => stream.service_name).filter(Boolean));
      cells[at].title = names.join(', ');
      show(cells[at], names.slice(0, 2).join(', '), names.length > 2 && ` +${names.length - 2}`);
    };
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

/** @param {string} query @param {Span} span @param {AbortSignal} signal @returns {Promise<{ found: Pattern[], warnings: string[] }>} */
async function load(query, span, signal) {
  const answer = await ask(
    'loki/api/v1/patterns',
    { query, ...within(span), step: stepFor(span, BARS) / 1000 },
    signal,
  );
  // A lone gap matches every line, and says nothing.
  const found = answer.data.filter((/** @type {Pattern} */ { pattern }) => pattern !== '<_>');
  return { found, warnings: answer.warnings ?? [] };
}

/** @param {Pattern} pattern */
function linesOf({ samples }) {
  return samples.reduce((sum, [, lines]) => sum + lines, 0);
}

/** @param {number} before @param {number} lines */
function change(before, lines) {
  const percent = Math.round(100 * (lines / before - 1));
  const text = before ? `${percent > 0 ? '+' : ''}${count(percent || 0)}%` : 'new';
  return el(lines >= GROWN * before ? 'mark' : 'span', { title: `${several(before, 'line')} before` }, text);
}
