// Prints the values of the alert dialog as a rule, and reads them back from its shape. The rule is their only copy.

import { ask } from '../api/api.js';
import { counting } from '../api/counts.js';
import { findsLines, groupedBy, quote, withVariables } from '../base/logql.js';
import {
  bare,
  call,
  comparison,
  countIn,
  lengthOf,
  numberIn,
  oneLine,
  operation,
  windowsIn,
  withOperands,
  withWindows,
} from '../base/shape.js';
import { duration } from '../time/time.js';
import { LINK } from './ruler.js';
import { tolerant, withoutTolerance } from './unreadable.js';

/**
 * @typedef {object} Values
 * @property {string} query
 * @property {'more' | 'none' | 'above' | 'below' | ''} kind the first two are for log queries
 * @property {number} threshold
 * @property {number} window milliseconds. In a metric query it replaces the variables.
 * @property {boolean} hasLines whether an alert of the kind `more` carries its latest lines
 * @property {string[]} [nested] further comparisons that were found within the query, and are left out
 */
/** @typedef {import('./ruler.js').StoredGroup} StoredGroup */

const WINDOW_MS = 300e3;
const SECOND_MS = 1000;

/** The conditions of a log query and of a metric query, as they continue the `lead`. */
export const SENTENCES = {
  lines: { lead: 'Alert if there are', kinds: { more: 'more lines than', none: 'no lines' } },
  metric: { lead: 'Alert for each series whose value is', kinds: { above: 'above', below: 'below' } },
};

/** Templates that print the value. From a million on, `%g` and a bare `$value` have an exponent. */
const COUNT = '{{ $value | printf "%.0f" }}';
const FRACTION = '{{ $value | printf "%.6g" }}';
const NUMBER = `{{ if or (ge $value 100000.0) (le $value -100000.0) }}${COUNT}{{ else }}${FRACTION}{{ end }}`;

/** Number of lines that an alert carries. */
export const LINES = 3;
const LINES_TEMPLATE = `{{ range lines ${LINES} }}{{ or .Summary .Line }}\n{{ end }}`;

/** Returns the values for a new alert. A comparison at the end of `query` becomes its condition. @param {string} query @returns {Values} */
export function valuesFor(query) {
  const defaults = { query, threshold: 0, window: WINDOW_MS, hasLines: true };
  if (findsLines(query)) return { ...defaults, kind: 'more' };
  return asLines(query) ?? asMetric(query) ?? { ...defaults, kind: 'above' };
}

/** Returns the values of a group that the dialog has saved, or nothing if it was written by hand. @param {StoredGroup} group */
export function valuesOf({ name, rules }) {
  if (rules.length !== 1 || rules[0].alert !== name) return undefined;
  const { expr, annotations: { summary, lines } = {} } = rules[0];
  const text = unfolded(expr);
  const values = [asLines(text), asMetric(text)].find(
    // Alerts that were saved up to 1.4 have the second summary.
    (values) => values && [summaryOf(values), summaryOf(values, '{{ $value }}', FRACTION)].includes(summary ?? ''),
  );
  const hasOwnLines = lines !== undefined && (lines !== LINES_TEMPLATE || values?.kind !== 'more');
  return values && !hasOwnLines ? { ...values, hasLines: values.kind !== 'more' || lines !== undefined } : undefined;
}

/** Undoes the layout of a long expression. `format_query` puts a space before a window only there. @param {string} expr */
function unfolded(expr) {
  const line = oneLine(expr);
  return windowsIn(line).reduceRight((text, { start }) => text.slice(0, start).trimEnd() + text.slice(start), line);
}

/** Returns the condition in the words of the dialog. @param {Values} values */
export function sentenceOf(values) {
  const { kind, threshold, nested = [] } = values;
  const { lead, kinds } = findsLines(values.query) ? SENTENCES.lines : SENTENCES.metric;
  const name = /** @type {Record<string, string>} */ (kinds)[kind];
  const condition = [kind === 'none' ? name : `${name} ${threshold}`, ...nested].join(' and ');
  const [window, other] = new Set(windowsIn(measured(values)).map(({ ms }) => ms));
  return `${lead} ${condition}${window && !other ? ` within ${duration(window)}` : ''}`;
}

/** Reads a comparison of what `counting` returns. @param {string} expr @returns {Values | undefined} */
function asLines(expr) {
  const { left = '', name = '', right = '' } = comparison(expr) ?? {};
  const threshold = numberIn(right);
  const isSilence = name === '==' && threshold === 0 && withoutZeros(left) !== left;
  const sum = call(isSilence ? withoutZeros(left) : left);
  const count = sum?.name === 'sum' && sum.grouping !== 'without' && !sum.labels ? call(sum.argument) : undefined;
  if (count?.name !== 'count_over_time' || !(isSilence || (name === '>' && threshold >= 0))) return undefined;
  const [window] = windowsIn(count.argument);
  if (window?.end !== count.argument.length) return undefined;
  const query = count.argument.slice(0, window.start).replace(/\s*(\| drop __error__, ?__error_details__\s*)?$/, '');
  return { query, kind: isSilence ? 'none' : 'more', threshold, window: window.ms || WINDOW_MS, hasLines: true };
}

/** @param {string} expr @returns {Values | undefined} */
function asMetric(expr) {
  const { left = '', name = '', right = '' } = comparison(expr) ?? {};
  const threshold = numberIn(right);
  if ((name !== '>' && name !== '<') || Number.isNaN(threshold)) return undefined;
  const inner = asMetric(left);
  return {
    query: inner?.query ?? withoutTolerance(withoutZeros(left)),
    kind: name === '>' ? 'above' : 'below',
    threshold,
    window: WINDOW_MS,
    hasLines: true,
    nested: inner ? [`${inner.kind} ${inner.threshold}`, ...(inner.nested ?? [])] : [],
  };
}

/** Undoes `withZeros`. A query that is no count, such as a ratio, keeps its zeros. @param {string} query */
function withoutZeros(query) {
  /** @param {string} text @returns {string} */
  const strip = (text) => {
    const found = operation(text);
    if (!found) return text;
    const vector = found.name === 'or' ? call(found.right) : undefined;
    const isZero = vector?.name === 'vector' && numberIn(vector.argument) === 0;
    return isZero ? strip(found.left) : withOperands(found, strip);
  };
  const stripped = strip(query);
  return countIn(stripped) ? stripped : query;
}

/** Makes each count 0 while it has no lines. @param {string} query of a single count @returns {string} */
function withZeros(query) {
  const found = operation(query);
  if (found) return withOperands(found, withZeros);
  return countIn(query) ? `${bare(query)} or vector(0)` : query;
}

/** Returns the metric query, with its window. @param {Values} values */
export function measured({ query, window }) {
  const text = withVariables(query, duration(window), duration(window)).text;
  return findsLines(text) ? counting(text, '', duration(window)) : withoutZeros(bare(text));
}

/** Returns whether the user must choose between the total and one series. @param {Values} values */
export function needsOneSeries(values) {
  // A series without lines vanishes, and a zero beside the series would be below the threshold for ever.
  return values.kind === 'below' && countIn(measured(values)) === 'grouped';
}

/** Returns the query of the total, or of the series with these `labels`. @param {string} query @param {Record<string, string>} [labels] */
export function narrowed(query, labels) {
  const text = withoutZeros(bare(query));
  const names = labels ? new Set([...groupedBy(text), ...Object.keys(labels)]) : [];
  const filters = [...names].map((name) => ` | ${name}=${quote(labels?.[name] ?? '')} `).join('');
  return summed(withWindows(text, (window) => filters + window));
}

/** Sums each count apart, because `a + b` lacks the series that only one of them has. @param {string} query @returns {string} */
function summed(query) {
  const found = operation(query);
  if (found) return withOperands(found, summed);
  const outer = call(query);
  return outer ? `sum(${bare(outer.name === 'sum' ? outer.argument : query)})` : query;
}

/** Returns the rule's expression, and the part that it compares. Throws why there is none. @param {Values} values */
export function expressionOf(values) {
  const { kind, threshold } = values;
  const query = tolerant(measured(values));
  if (!values.query.trim()) throw new Error('Enter a query.');
  if (!kind) throw new Error('Choose a condition that suits this query.');
  if (Number.isNaN(threshold) && kind !== 'none') throw new Error('Enter a threshold.');
  if (kind === 'more' && threshold < 0) throw new Error('A number of lines cannot be negative.');
  if (comparison(query)) throw new Error('Remove the comparison from the query, and set it as the condition.');
  if (needsOneSeries(values))
    throw new Error('A series without lines vanishes, so it is never below. Choose the total or one series.');
  if (shortestWindow(query) < SECOND_MS) throw new Error('A window must be a second or longer.');
  const firesAtZero = kind === 'none' || (kind === 'below' ? threshold > 0 : threshold < 0);
  // In `a + b`, a count without lines would also take the other count away.
  const needsZeros = firesAtZero || operation(query);
  // A line break ends a comment in the query.
  const value = needsZeros && countIn(query) === 'single' ? `(${withZeros(query)})` : `(${query}\n)`;
  return { value, expr: kind === 'none' ? `${value} == 0` : `${value} ${kind === 'below' ? '<' : '>'} ${threshold}` };
}

/** @param {string} query */
export function shortestWindow(query) {
  return Math.min(...windowsIn(query).map(({ ms }) => ms || Infinity));
}

/** Windows overlap by half, so that a line also counts if it arrives just after an evaluation. @param {string} query */
function longestInterval(query) {
  return Math.max(1, Math.floor(shortestWindow(query) / 2 / SECOND_MS)) * SECOND_MS;
}

/** Annotations are templates, so neither the name nor the query goes into one. @param {Values} values */
function summaryOf({ kind, threshold, window }, count = COUNT, number = NUMBER) {
  if (kind === 'none') return `No lines within ${duration(window)}`;
  if (kind === 'more') return `Lines within ${duration(window)}: ${count}, more than ${threshold}`;
  return `The value is ${number}, ${kind} ${threshold}`;
}

/**
 * Returns the group to save. It keeps all of `before` that the dialog does not show.
 *
 * @param {string} name @param {Values} values @param {StoredGroup} [before] @returns {Promise<StoredGroup>}
 */
export async function groupOf(name, values, before) {
  const [{ data: expr }, { evaluation_interval: seconds = 60 }] = await Promise.all([
    // This expands the spellings for Grafana, which rulers of 1.0.0 take for label filters.
    ask('loki/api/v1/format_query', { query: expressionOf(values).expr }),
    ask('loki/api/v1/alerts/test', {}),
  ]);
  const earlier = lengthOf(before?.interval ?? '');
  // The interval that a short window has needed would be wasteful for a long one.
  const chosen = earlier === longestInterval(before?.rules[0].expr ?? '') ? NaN : earlier;
  const interval = duration(Math.min(longestInterval(expr), chosen || Math.ceil(seconds * SECOND_MS) || Infinity));
  const { lines: _, ...kept } = before?.rules[0].annotations ?? {};
  const annotations = {
    [LINK]: 'lines',
    ...kept,
    ...(values.kind === 'more' && values.hasLines && { lines: LINES_TEMPLATE }),
    summary: summaryOf(values),
  };
  return { ...before, name, interval, rules: [{ ...before?.rules[0], alert: name, expr, annotations }] };
}
