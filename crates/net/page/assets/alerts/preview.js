// Runs a rule over the last day and now, and shows when it would have fired.

import { ask, nanos } from '../api/api.js';
import { el, svg } from '../base/dom.js';
import { exact, several } from '../base/numbers.js';
import { now } from '../time/now.js';
import { duration, writeTime } from '../time/time.js';
import { expressionOf, shortestWindow } from './condition.js';

/** @typedef {{ metric: Record<string, string>, points: Map<number, number> }} Series */

const MINUTE_MS = 60e3;
const DAY_MS = 1440 * MINUTE_MS;
const LISTED_MAX = 3;

/** The server allows 11 000 steps. So windows below ten seconds are tried on less than a day. */
const STEPS_MAX = 8640;

/** The time of the instant query among the steps. */
const NOW = Infinity;

export class Preview {
  /** @param {AbortSignal} signal aborts when the dialog closes */
  constructor(signal) {
    this.signal = signal;
    this.end = now();
    /** The last compared value, which another threshold does not change. @type {{ query: string, series: Promise<Series[]> }} */
    this.value = { query: '', series: Promise.resolve([]) };
  }

  /** Returns the steps of `query`, which leave no gap between its windows. @param {string} query */
  steps(query) {
    const step = Math.min(MINUTE_MS, shortestWindow(query));
    const length = Math.min(STEPS_MAX, Math.floor(DAY_MS / step));
    const last = Math.floor(this.end / step) * step;
    return { step, times: Array.from({ length }, (_, at) => last - (length - 1 - at) * step) };
  }

  /** @param {string} query @param {AbortSignal} signal @returns {Promise<Series[]>} */
  async run(query, signal) {
    const { step, times } = this.steps(query);
    const range = { start: nanos(times[0]), end: nanos(times[times.length - 1]), step: step / 1000 };
    // The server moves the end of a range to a step, so only an instant query sees the newest lines.
    const [past, present] = await Promise.all([
      ask('loki/api/v1/query_range', { query, ...range }, signal),
      ask('loki/api/v1/query', { query }, signal),
    ]);
    /** @type {Map<string, Series>} */
    const all = new Map();
    for (const { metric, values, value } of [...past.data.result, ...present.data.result]) {
      const key = JSON.stringify(Object.entries(metric ?? {}).sort());
      const series = all.get(key) ?? { metric, points: new Map() };
      for (const [time, text] of values ?? [[NOW, value?.[1]]])
        series.points.set(Math.round(time * 1000), Number(text));
      all.set(key, series);
    }
    return [...all.values()];
  }

  /** Returns the series of `query` in the last day. @param {string} query */
  series(query) {
    if (this.value.query !== query) {
      this.value = { query, series: this.run(query, this.signal) };
      this.value.series.catch(() => (this.value.query = ''));
    }
    return this.value.series;
  }

  /** @param {import('./condition.js').Values} values @param {number} pending the rule's `for` @param {AbortSignal} signal */
  async draw(values, pending, signal) {
    const { value, expr } = expressionOf(values);
    const [alerts, series] = await Promise.all([this.run(expr, signal), this.series(value)]);
    const { step, times: past } = this.steps(expr);
    const times = [...past, NOW];
    const clock = (/** @type {number} */ time) => Math.min(time, this.end);
    const firing = new Set();
    for (const { points } of alerts) {
      let since = NaN;
      for (const time of times) {
        since = points.has(time) ? since || clock(time) : NaN;
        if (clock(time) - since >= pending) firing.add(time);
      }
    }
    const isLow = values.kind === 'none' || values.kind === 'below';
    const worst = (/** @type {number[]} */ all) =>
      all.filter(Number.isFinite).reduce((a, b) => (Number.isNaN(a) || isLow === b < a ? b : a), NaN);
    const heights = times.map((time) => worst(series.map(({ points }) => points.get(time) ?? NaN)));
    const threshold = values.kind === 'none' ? undefined : values.threshold;
    const length = past.length * step > DAY_MS - step ? 'day' : duration(past.length * step);
    const starts = times.filter((time, at) => firing.has(time) && !firing.has(times[at - 1]));
    const listed = starts.slice(-LISTED_MAX).map((time) => writeTime(Math.floor(clock(time) / 1000) * 1000));
    const history = starts.length
      ? `It would have fired ${several(starts.length, 'time')} in the last ${length},${starts.length > LISTED_MAX ? ' last' : ''} at ${listed.join(', ')}.`
      : `It would not have fired in the last ${length}.`;
    const extreme = worst(heights);
    const remark = Number.isNaN(extreme)
      ? 'It had no value.'
      : `The ${isLow ? 'lowest' : 'highest'} value was ${exact(extreme)}.`;
    return [
      chart(
        heights,
        times.map((time) => firing.has(time)),
        threshold,
      ),
      el(
        'div',
        { class: 'span', 'aria-hidden': true },
        el('small', null, writeTime(past[0])),
        threshold !== undefined && el('small', { class: 'threshold' }, `threshold ${exact(threshold)}`),
        el('small', null, 'now'),
      ),
      el('p', null, firing.has(NOW) && el('b', null, 'It would fire now. '), `${history} ${remark}`),
    ];
  }
}

/**
 * Draws the values as bars from zero, the threshold as a line, and the steps in which the rule fires as bands.
 *
 * @param {number[]} values @param {boolean[]} firing @param {number | undefined} threshold
 */
function chart(values, firing, threshold) {
  const all = [0, threshold ?? 0, ...values.filter(Number.isFinite)];
  const [low, high] = [Math.min(...all), Math.max(...all)];
  const y = (/** @type {number} */ value) => 1 - (value - low) / (high - low || 1);
  const place = (/** @type {number} */ at) => {
    // A single step is narrower than a pixel.
    const width = firing[at] ? values.length / 300 : values.length / 700;
    return { x: Math.max(0, at + 1 - width), width };
  };
  const bands = firing.map((fires, at) => fires && svg('rect', { ...place(at), height: 1 }));
  const bars = (/** @type {boolean} */ fires) =>
    values.map((value, at) => {
      const [top, bottom] = [y(Math.max(0, value)), y(Math.min(0, value))];
      return firing[at] === fires && bottom > top && svg('rect', { ...place(at), y: top, height: bottom - top });
    });
  return svg(
    'svg',
    { viewBox: `0 0 ${values.length} 1`, preserveAspectRatio: 'none', 'aria-hidden': true },
    svg('g', { class: 'error bands' }, ...bands),
    svg('g', { class: 'info' }, ...bars(false)),
    svg('g', { class: 'error' }, ...bars(true)),
    threshold !== undefined && svg('line', { x2: values.length, y1: y(threshold), y2: y(threshold) }),
  );
}
