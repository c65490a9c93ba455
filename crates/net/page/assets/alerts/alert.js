// Turns a search or a metric query into an alerting rule, and shows when that would have fired in the last day.

import { ask, change, nanos } from '../api/api.js';
import { counting, countTrend } from '../api/counts.js';
import { several, short } from '../charts/numbers.js';
import { findsLines } from '../query/logql.js';
import { checkbox, el, show, svg } from '../shell/dom.js';
import { modal } from '../shell/popup.js';
import { now } from '../time/now.js';
import { duration, writeTime } from '../time/time.js';
import { LINK, SEARCHES } from './rules.js';
import { namingForm, report } from './saved.js';

/** @typedef {{ isSilence: boolean, threshold: number, minutes: number }} Condition */
/** @typedef {{ time: number, lines: number }} Point */

const MINUTE_MS = 60e3;
const DAY_MINUTES = 1440;
const WINDOWS_MINUTES = [1, 5, 15, 60, 360, DAY_MINUTES];
const LISTED_MAX = 3;
const METRIC_STEP_MS = 5 * MINUTE_MS;

const DONE = 'Saved. It is listed under Rules and alerts.';

/** Number of lines that an alert carries. */
const LINES = 3;

/** @param {string} query */
export function alertOn(query) {
  if (!findsLines(query)) return alertOnMetric(query);
  const kind = el(
    'select',
    { 'aria-label': 'Condition' },
    el('option', null, 'more lines than'),
    el('option', null, 'no lines'),
  );
  const threshold = el('input', { type: 'number', min: 0, value: 0, 'aria-label': 'Threshold' });
  const lengths = WINDOWS_MINUTES.map((value) =>
    el('option', { value, selected: value === 5 }, duration(value * MINUTE_MS)),
  );
  const length = el('select', { 'aria-label': 'Window' }, ...lengths);
  const sharing = checkbox(
    `Include the latest ${LINES} lines. The server’s receivers see them, as do all who may read this rule.`,
    true,
  );
  const condition = () => ({
    isSilence: kind.selectedIndex === 1,
    threshold: Number(threshold.value),
    minutes: Number(length.value),
  });
  const preview = el('div', { id: 'preview' });
  /** The counts for each length of the window. @type {Map<number, Promise<Point[]>>} */
  const histories = new Map();
  const draw = async () => {
    const { isSilence, minutes } = condition();
    threshold.hidden = isSilence;
    sharing.label.hidden = isSilence;
    const history = histories.get(minutes) ?? lastDay(query, minutes, signal);
    histories.set(minutes, history);
    show(preview, el('p', { class: 'quiet' }, 'Looking at the last day …'));
    const content = await history.then(
      (points) => outcome(points, condition()),
      (error) => [el('p', { class: 'problem' }, error.message)],
    );
    if (minutes === condition().minutes) show(preview, ...content);
  };
  const save = async (/** @type {string} */ name) =>
    change('POST', ['rules', SEARCHES], await groupOf(name, query, condition(), sharing.input.checked));
  const target = { names, save, done: DONE };
  const sentence = el('p', { oninput: draw }, 'Alert if there are ', kind, ' ', threshold, ' within ', length);
  const { signal } = modal('Alert on this search', [
    el('code', null, query),
    namingForm(target, sentence, preview, sharing.label),
    tester(),
  ]);
  draw();
}

/** @param {string} query */
function alertOnMetric(query) {
  const kind = el('select', { 'aria-label': 'Condition' }, el('option', null, 'above'), el('option', null, 'below'));
  const threshold = el('input', { type: 'number', step: 'any', value: 0, required: true, 'aria-label': 'Threshold' });
  const preview = el('div', { id: 'preview' }, el('p', { class: 'quiet' }, 'Looking at the last day …'));
  const save = async (/** @type {string} */ name) => {
    // A line break ends a comment in the query.
    const written = `(${query}\n) ${kind.selectedIndex ? '<' : '>'} ${Number(threshold.value)}`;
    const { data: expr } = await ask('loki/api/v1/format_query', { query: written });
    const annotations = {
      summary: `The value is {{ $value | printf "%.6g" }}, ${kind.value} ${Number(threshold.value)}`,
      [LINK]: 'lines',
    };
    return change('POST', ['rules', SEARCHES], JSON.stringify({ name, rules: [{ alert: name, expr, annotations }] }));
  };
  const sentence = el('p', { oninput: () => draw() }, 'Alert for each series whose value is ', kind, ' ', threshold);
  const { signal } = modal('Alert on this query', [
    el('code', null, query),
    namingForm({ names, save, done: DONE }, sentence, preview),
    tester(),
  ]);
  const to = Math.floor(now() / METRIC_STEP_MS) * METRIC_STEP_MS;
  const times = Array.from(
    { length: (DAY_MINUTES * MINUTE_MS) / METRIC_STEP_MS },
    (_, at) => to - at * METRIC_STEP_MS,
  ).reverse();
  const steps = { start: nanos(times[0]), end: nanos(to), step: METRIC_STEP_MS / 1000 };
  const history = ask('loki/api/v1/query_range', { query, ...steps }, signal).then(({ data }) => {
    /** @type {Map<number, number[]>} */
    const values = new Map(times.map((time) => [time, []]));
    for (const [time, value] of data.result.flatMap(
      (/** @type {import('../charts/metric.js').Matrix} */ series) => series.values,
    ))
      if (Number.isFinite(Number(value))) values.get(Math.round(time * 1000))?.push(Number(value));
    return [...values];
  });
  const describe = (/** @type {[number, number[]][]} */ values) => {
    const [isBelow, limit] = [kind.selectedIndex === 1, Number(threshold.value)];
    const worst = (/** @type {number[]} */ all) => all.reduce((a, b) => (isBelow === b < a ? b : a), all[0] ?? NaN);
    const points = values.map(([time, all]) => ({ time, lines: worst(all) }));
    const extreme = worst(points.map(({ lines }) => lines).filter(Number.isFinite));
    const range = Number.isNaN(extreme)
      ? 'It had no value.'
      : `The ${isBelow ? 'lowest' : 'highest'} value was ${short(extreme)}.`;
    const fires = (/** @type {Point} */ { lines }) => (isBelow ? lines < limit : lines > limit);
    return firings(points, fires, isBelow, `${range} This looks at every fifth minute.`);
  };
  const draw = async () =>
    show(preview, ...(await history.then(describe, (error) => [el('p', { class: 'problem' }, error.message)])));
  draw();
}

async function names() {
  /** @type {import('./rules.js').Group[]} */
  const groups = (await ask('prometheus/api/v1/rules', {})).data.groups;
  return groups.filter(({ file }) => file === SEARCHES).map(({ name }) => name);
}

/** Annotations are templates, so neither the name nor the query goes into one. @param {string} name @param {string} query @param {Condition} condition @param {boolean} hasLines */
async function groupOf(name, query, { isSilence, threshold, minutes }, hasLines) {
  const window = duration(minutes * MINUTE_MS);
  const lines = counting(query, '', window);
  const written = isSilence ? `(${lines} or vector(0)) == 0` : `${lines} > ${threshold}`;
  // This expands the spellings for Grafana, which rulers of 1.0.0 take for label filters.
  const { data: expr } = await ask('loki/api/v1/format_query', { query: written });
  const summary = isSilence
    ? `No lines within ${window}`
    : `Lines within ${window}: {{ $value }}, more than ${threshold}`;
  /** @type {Record<string, string>} */
  const annotations = isSilence ? { summary } : { summary, [LINK]: 'lines' };
  if (hasLines && !isSilence) annotations.lines = `{{ range lines ${LINES} }}{{ or .Summary .Line }}\n{{ end }}`;
  return JSON.stringify({ name, rules: [{ alert: name, expr, annotations }] });
}

/** Returns the count that the rule would have seen in each minute. @param {string} query @param {number} minutes @param {AbortSignal} signal */
async function lastDay(query, minutes, signal) {
  const to = Math.floor(now() / MINUTE_MS) * MINUTE_MS;
  const from = to - (DAY_MINUTES + minutes) * MINUTE_MS;
  const bars = await countTrend(query, { from, to }, DAY_MINUTES + minutes, signal);
  let lines = 0;
  const points = bars.map((bar, at) => {
    lines += bar.total - (bars[at - minutes]?.total ?? 0);
    return { time: bar.to, lines };
  });
  return points.slice(minutes);
}

/** @param {Point[]} points @param {Condition} condition */
function outcome(points, { isSilence, threshold, minutes }) {
  const fires = (/** @type {Point} */ { lines }) => (isSilence ? lines === 0 : lines > threshold);
  const most = Math.max(...points.map(({ lines }) => lines));
  const peak = `There were at most ${several(most, 'line')} within ${duration(minutes * MINUTE_MS)}.`;
  return firings(points, fires, isSilence, peak);
}

/**
 * Draws the last day, and says when the alert would have fired.
 *
 * @param {Point[]} points @param {(point: Point) => boolean} fires
 * @param {boolean} firesLow whether it fires at values too low to be seen @param {string} remark
 */
function firings(points, fires, firesLow, remark) {
  const starts = points.filter((point, at) => fires(point) && !(at > 0 && fires(points[at - 1])));
  const most = Math.max(...points.map(({ lines }) => lines || 0));
  const bars = points.map((point, x) => {
    const height = firesLow && fires(point) ? 1 : point.lines / most;
    return height > 0 && svg('rect', { class: fires(point) ? 'error' : 'info', x, y: 1 - height, width: 1, height });
  });
  const times = starts.slice(-LISTED_MAX).map(({ time }) => writeTime(time));
  const text = starts.length
    ? `It would have fired ${several(starts.length, 'time')} in the last day${starts.length > LISTED_MAX ? ', last' : ','} at ${times.join(', ')}.`
    : 'It would not have fired in the last day.';
  const drawing = svg(
    'svg',
    { viewBox: `0 0 ${points.length} 1`, preserveAspectRatio: 'none', 'aria-hidden': true },
    ...bars,
  );
  const axis = el(
    'div',
    { class: 'span', 'aria-hidden': true },
    ...['24 hours ago', '12 hours ago', 'now'].map((text) => el('small', null, text)),
  );
  return [drawing, axis, el('p', null, `${text} ${remark}`)];
}

function tester() {
  const status = el('span', { role: 'status' });
  const send = () => {
    show(status, 'Waiting for the receivers …');
    report(status, sendTest());
  };
  const hint = 'Alerts are only listed on this page, until the server has ruler.webhook_url or ruler.alertmanager_url.';
  report(
    status,
    ask('loki/api/v1/alerts/test', {}).then((answer) => (answer.has_receivers ? '' : hint)),
  );
  return el('p', { class: 'tester' }, el('button', { onclick: send }, 'Send a test message'), status);
}

/** Returns the results of a test message, and throws them unless all receivers have accepted it. */
async function sendTest() {
  const body = await (await change('POST', ['alerts', 'test'])).text();
  /** @type {import('./rules.js').Delivery[]} */
  const deliveries = JSON.parse(body).deliveries;
  const text = deliveries.map(({ receiver, result }) => `${receiver}: ${result}`).join('; ');
  if (deliveries.some(({ accepted }) => !accepted)) throw new Error(`Not delivered to all. ${text}.`);
  return `Delivered as the alert SkaldTestMessage. ${text}.`;
}
