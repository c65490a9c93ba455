// Line counts for the chart, by level or by the values of a field, and for the lists of values.

import { coloursOf } from '../base/colours.js';
import { LEVELS, levelOf } from '../base/levels.js';
import { needsWholeRange, quote, selectsOnlyLevels, tokens, withStage } from '../base/logql.js';
import { count } from '../base/numbers.js';
import { duration, roundTimes, stepFor } from '../time/time.js';
import { ask, hasCode, nanos } from './api.js';
import { Slices } from './slices.js';

/** @typedef {import('../time/time.js').Span} Span */
/** @typedef {{ from: number, to: number, total: number, parts: Map<string, number> }} Bar */
/**
 * A part of the bars.
 *
 * @typedef {object} Part
 * @property {string} key
 * @property {string} name
 * @property {string} colour a class
 * @property {number} lines
 * @property {string[]} values the values of the field that it stands for; empty if no filter can select it
 */
/**
 * @typedef {object} Grid
 * @property {Bar[]} bars
 * @property {Span} span the counted times, beyond which the outer bars may reach
 * @property {number} step the usual length of a bar
 * @property {number} grain the step of the queries. The server aligns steps to UTC, so a bar in another zone is a sum of several.
 * @property {string} offset that of the queries: `AS_SEARCH`, or none
 */
/**
 * The last part is at the bottom, and `gap` is not counted. `about` precedes numbers that may differ from the lines of a search.
 *
 * @typedef {Grid & { total: number, parts: Part[], gap?: Span, about: string }} Counts
 */
/** @typedef {{ query: string, by: string, keyOf: (labels: Record<string, string>) => string }} Grouping `keyOf` assigns a series to a part */
/**
 * @typedef {object} Progress
 * @property {AbortSignal} signal
 * @property {(verb: string, slices: Slices, isWanted: () => boolean, step: (signal: AbortSignal) => Promise<void>) => Promise<unknown>} repeat
 */
/** @typedef {{ span: Span, width: number, progress: Progress }} Scope `width` is that of the chart */

/** Number of a field's values that the chart tells apart. */
const SPLIT_MAX = 8;

/** Number of steps in one query. The server allows 11 000. */
const STEPS_MAX = 10000;

/** A window of LogQL includes its end and excludes its start. This offset reverses that, to match the lines of a search. */
const AS_SEARCH = '1ns';

/** Number of lines up to which a count that the index can answer is repeated with `AS_SEARCH`, which reads their timestamps. */
const RECOUNTED_MAX = 1e6;

/** The index counts lines by stream, level and minute. */
const INDEXED_MS = 60e3;

/** Returns bars without lines. @param {Span} span @param {number} most @param {string} offset @returns {Grid} */
function emptyBars(span, most, offset) {
  const step = stepFor(span, most);
  // Align bars to round times, so that they stay stable when the range moves.
  const times = roundTimes(span, step);
  const bars = times.slice(1).map((to, at) => ({ from: times[at], to, total: 0, parts: new Map() }));
  return { bars, span, offset, step, grain: times.reduce(commonDivisor, step) };
}

/** @param {number} a @param {number} b @returns {number} */
function commonDivisor(a, b) {
  return b ? commonDivisor(b, a % b) : Math.abs(a);
}

/**
 * Adds the lines of `slice` to the bars.
 *
 * @param {Grid} grid @param {Grouping} grouping @param {Span} slice @param {AbortSignal} signal
 */
async function countInto({ bars, grain, offset }, { query, by, keyOf }, slice, signal) {
  const from = Math.min(Math.ceil(slice.from / grain) * grain, slice.to);
  const to = Math.max(Math.floor(slice.to / grain) * grain, from);
  const length = STEPS_MAX * grain;
  const ranges = Array.from({ length: Math.ceil((to - from) / length) }, (_, at) => ({
    query: counting(query, by, duration(grain), offset),
    start: nanos(from + at * length + grain),
    end: nanos(Math.min(to, from + (at + 1) * length)),
    step: grain / 1000,
  }));
  // The outer bars count only what is within the slice, so that the total agrees with the lines.
  const edges = [
    { ...slice, to: from },
    { ...slice, from: to },
  ].filter((edge) => edge.from < edge.to);
  const answers = await Promise.all([
    ...edges.map((edge) =>
      ask(
        'loki/api/v1/query',
        { query: counting(query, by, `${Math.ceil(edge.to - edge.from)}ms`, offset), time: nanos(edge.to) },
        signal,
      ),
    ),
    ...ranges.map((steps) => ask('loki/api/v1/query_range', steps, signal)),
  ]);
  for (const { metric, value: only, values = [only] } of answers.flatMap((answer) => answer.data.result)) {
    const key = keyOf(metric);
    for (const [time, value] of values) {
      // A point counts the step that ends at its time.
      const end = Math.round(time * 1000);
      const bar = bars.find(({ from, to }) => from < end && end <= to);
      if (!bar) continue;
      bar.total += Number(value);
      bar.parts.set(key, (bar.parts.get(key) ?? 0) + Number(value));
    }
  }
}

/**
 * Counts with `AS_SEARCH`, unless there are many lines and the index has their numbers. Its minutes include their end.
 *
 * @param {string} query @param {Span} span @param {number} most
 * @param {(grid: Grid, isRepeat: boolean) => Promise<unknown>} fill
 */
async function countAsSearch(query, span, most, fill) {
  const grid = emptyBars(span, most, AS_SEARCH);
  const isIndexed = grid.grain % INDEXED_MS === 0 && selectsOnlyLevels(query);
  if (isIndexed) {
    const indexed = emptyBars(span, most, '');
    await fill(indexed, false);
    if (totalOf(indexed.bars) > RECOUNTED_MAX) return indexed;
  }
  await fill(grid, isIndexed);
  return grid;
}

/** Returns the number of bars that a chart has room for. @param {Scope} scope */
function roomOf({ width }) {
  return Math.max(20, Math.min(120, width / 9));
}

/** @param {Bar[]} bars */
function totalOf(bars) {
  return bars.reduce((sum, bar) => sum + bar.total, 0);
}

/**
 * Counts the bars of the chart, from the newest on.
 *
 * @param {Grid} grid @param {Grouping} grouping @param {Scope} scope @param {(gap: Span) => void} [drawPart]
 */
async function countBars(grid, grouping, { span, progress }, drawPart) {
  const slices = new Slices(span, { isWhole: needsWholeRange(grouping.query), step: grid.grain });
  const countSlice = async (/** @type {AbortSignal} */ signal) => {
    await slices.next(signal, (slice, attempt) => countInto(grid, grouping, slice, attempt));
    if (!slices.isDone) drawPart?.(slices.rest);
  };
  await progress.repeat('counted', slices, () => !slices.isDone, countSlice);
}

/** Counts lines in up to `most` bars. @param {string} query @param {Span} span @param {number} most @param {AbortSignal} signal */
export async function countTrend(query, span, most, signal) {
  const grouping = { query, by: '', keyOf: () => '' };
  const { bars } = await countAsSearch(query, span, most, async (grid) => {
    const slices = new Slices(span, { isWhole: needsWholeRange(query), step: grid.grain });
    while (!slices.isDone) await slices.next(signal, (slice, attempt) => countInto(grid, grouping, slice, attempt));
  });
  return bars;
}

/** Formats the total of a trend. A large one may come from the index alone. @param {Bar[]} bars */
export function writeTotal(bars) {
  return `${totalOf(bars) > RECOUNTED_MAX ? '≈' : ''}${count(totalOf(bars))}`;
}

/** @param {Grid} grid @param {Omit<Part, 'lines'>[]} parts @returns {Counts} */
function addUp(grid, parts) {
  const { bars } = grid;
  const lines = (/** @type {string} */ key) => bars.reduce((sum, bar) => sum + (bar.parts.get(key) ?? 0), 0);
  const counted = parts.map((part) => ({ ...part, lines: lines(part.key) }));
  return { ...grid, total: totalOf(bars), about: grid.offset ? '' : '≈', parts: counted.filter((part) => part.lines) };
}

/** @param {string} query @param {Scope} scope @param {(counts: Counts) => void} drawPart @returns {Promise<Counts>} */
export async function countLevels(query, scope, drawPart) {
  const detected = new Map(LEVELS.map((level) => [level, new Set(/** @type {string[]} */ ([]))]));
  /** @type {Grouping['keyOf']} */
  const keyOf = (labels) => {
    detected.get(levelOf(labels))?.add(labels.detected_level ?? '');
    return levelOf(labels);
  };
  const parts = () =>
    [...detected].map(([level, [...names]]) => {
      // If a label decides between lines with one detected level, a filter on that level would find both parts.
      const isOwn = (/** @type {string} */ name) => LEVELS.every((it) => it === level || !detected.get(it)?.has(name));
      const values = names.every((name) => /^\w+$/.test(name) && isOwn(name)) ? names : [];
      return { key: level, name: level, colour: level, values };
    });
  const grouping = { query, by: 'level, detected_level', keyOf };
  const grid = await countAsSearch(query, scope.span, roomOf(scope), (some, isRepeat) => {
    if (isRepeat) return countBars(some, grouping, scope);
    return countBars(some, grouping, scope, (gap) => drawPart({ ...addUp(some, parts()), gap }));
  });
  return addUp(grid, parts());
}

/**
 * Splits the bars of `all` by the most frequent values of a field. Only those are counted over time, so the number of
 * values does not matter. A line with several values counts for each.
 *
 * @param {string} query @param {{ name: string, label: string }} field with its label in the query
 * @param {string[]} seen the values in the loaded lines, most frequent first
 * @param {Counts} all @param {Scope} scope @returns {Promise<Counts>}
 */
export async function countValues(query, { name, label }, seen, all, scope) {
  const having = withStage(query, `| ${label}!=""`);
  const found = await countLines(having, scope.span, scope.progress.signal, label, SPLIT_MAX).catch((error) => {
    if (!hasTooManyValues(error)) throw error;
  });
  const top = found?.map(({ value }) => value) ?? seen.slice(0, SPLIT_MAX);
  // If these are all values, the lines without one are counted too. Otherwise the rest is what the values leave.
  const isAll = Boolean(found) && top.length < SPLIT_MAX;
  const tests = [...top, ...(isAll ? [''] : [])].map((value) => `${label}=${quote(value)}`);
  const kept = withStage(query, `| ${tests.join(' or ')}`);
  const grid = emptyBars(scope.span, roomOf(scope), all.offset);
  if (top.length) await countBars(grid, { query: kept, by: label, keyOf: (labels) => labels[label] ?? '' }, scope);
  const counted = grid.bars;
  const bars = all.bars.map(({ from, to, total }, at) => {
    const parts = new Map([...(counted[at]?.parts ?? [])].filter(([value]) => top.includes(value)));
    const listed = [...parts.values()].reduce((sum, lines) => sum + lines, 0);
    const rest = isAll && top.length ? (counted[at]?.parts.get('') ?? 0) : Math.max(0, total - listed);
    return { from, to, total: rest + listed, parts: parts.set('', rest) };
  });
  const colours = coloursOf(name, top);
  const parts = top.map((value, at) => ({ key: value, name: value, colour: colours[at], values: [value] }));
  const rest = isAll ? `no ${name}` : 'other';
  return addUp({ ...all, bars }, [...parts, { key: '', name: rest, colour: 'unknown', values: [] }]);
}

/**
 * Counts the lines of a query in total, or for the `most` frequent values of the field `by`, largest first.
 *
 * @param {string} query @param {Span} span @param {AbortSignal} signal
 */
export async function countLines(query, span, signal, by = '', most = 1, ranking = 'topk') {
  const counted = counting(query, by, `${Math.ceil(span.to - span.from)}ms`, AS_SEARCH);
  const parameters = { query: `${ranking}(${most}, ${counted})`, time: nanos(span.to) };
  /** @type {{ metric: Record<string, string>, value: [number, string] }[]} */
  const result = (await ask('loki/api/v1/query', parameters, signal)).data.result;
  return result
    .map(({ metric, value }) => ({ value: metric[by] ?? '', lines: Number(value[1]) }))
    .sort((a, b) => b.lines - a.lines);
}

/**
 * Counts lines by a stream label in up to `most` bars of whole minutes, so that the index answers all but the outer ones.
 * Its minutes include their end, so lines on the ends of `span` take a second count to add up to those of a search.
 *
 * @param {string} query @param {string} by @param {Span} span @param {number} most @param {AbortSignal} signal
 */
export async function countIndexedTrends(query, by, span, most, signal) {
  const countWith = async (/** @type {string} */ offset) => {
    const grid = emptyBars(span, Math.min(most, (span.to - span.from) / INDEXED_MS), offset);
    await countInto(grid, { query, by, keyOf: (labels) => labels[by] }, span, signal);
    return grid.bars;
  };
  const [bars, differs] = await Promise.all([countWith(''), hasLinesOnEnds(query, span, signal)]);
  return differs && totalOf(bars) <= RECOUNTED_MAX ? countWith(AS_SEARCH) : bars;
}

/**
 * Returns whether a line is stamped exactly on an end of `span`. Only then does a window of LogQL have other lines than a
 * search.
 *
 * @param {string} query @param {Span} span @param {AbortSignal} signal
 */
export async function hasLinesOnEnds(query, { from, to }, signal) {
  const hasLine = (/** @type {number} */ ms) =>
    ask('loki/api/v1/query_range', { query, start: nanos(ms), end: `${ms}000001`, limit: 1 }, signal).then(
      ({ data }) => data.result.length > 0,
      // The tenant's limits may refuse to read lines whose count is in the index.
      () => false,
    );
  return (await Promise.all([from, to].map(hasLine))).includes(true);
}

/** Returns whether a count has failed because it has more values than a query may have series. @param {unknown} error */
export function hasTooManyValues(error) {
  return hasCode(error, 'series_limit');
}

/** Returns the query that counts the lines of `query`. @param {string} query @param {string} by @param {string} range */
export function counting(query, by, range, offset = '') {
  // Also count lines on which a stage failed.
  const takesApart = tokens(query).some((token, at, all) => token.kind === 'word' && all[at - 1]?.text === '|');
  const whole = takesApart ? withStage(query, '| drop __error__, __error_details__') : query;
  return `sum by (${by}) (count_over_time(${whole}\n[${range}]${offset && ` offset ${offset}`}))`;
}
