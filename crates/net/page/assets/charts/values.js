// The table of the series of a metric query, with their last, mean, lowest and highest values. It is also the chart's legend.

import { coloursOf } from '../base/colours.js';
import { el } from '../base/dom.js';
import { hasCounts } from '../base/shape.js';
import { inUnit } from '../base/units.js';
import { isEstimate, isRankedByStep } from './notes.js';
import { descending, extent } from './plot.js';

/** @typedef {import('../api/series.js').Measured} Measured */
/**
 * @typedef {object} Summary
 * @property {number | undefined} last that of the last step. An earlier one would pass for the present
 * @property {number} mean
 * @property {number} least
 * @property {number} most
 * @property {number} spread of the finite values
 * @property {number} weight decides the order
 * @property {boolean} isPartial whether the summary leaves out steps that could change it
 */
/** @typedef {import('./plot.js').Series & Summary} Series */
/** @typedef {{ by: 'weight' | 'name' | 'last' | 'mean' | 'least' | 'most', up: boolean }} Sort */

/** Maximum number of series drawn. More would be unreadable, and the table lists all. */
export const DRAWN_MAX = 50;

const COLUMNS = /** @type {const} */ ([
  ['name', 'Series'],
  ['last', 'Last'],
  ['mean', 'Mean'],
  ['least', 'Min'],
  ['most', 'Max'],
]);

/** @param {Measured} measured @returns {Series[]} largest first */
export function summarized(measured) {
  const { query, series, span, step } = measured;
  // LogQL has no count of 0, so a share of errors lacks the very steps in which it is lowest.
  const lacksZeros = hasCounts(query);
  const steps = lacksZeros || isRankedByStep(measured) ? Math.floor((span.to - span.from) / step) : 0;
  const all = series.map(({ name, points }) => {
    const numbers = [...points.values()].filter((value) => !Number.isNaN(value));
    const finite = numbers.filter(Number.isFinite);
    const [least, most] = numbers.length ? extent(numbers) : [NaN, NaN];
    const [low, high] = extent(finite);
    const sum = finite.reduce((sum, value) => sum + value, 0);
    const mean = sum / finite.length;
    // A short burst has a high mean in the few steps that it has.
    const weight = most === Infinity ? most : lacksZeros ? sum : mean;
    const isPartial = finite.length < Math.max(steps, points.size);
    const last = points.get(Math.round(span.to));
    return { name, points, last, mean, least, most, spread: high - low, weight, isPartial };
  });
  all.sort((a, b) => descending(a.weight, b.weight) || a.name.localeCompare(b.name));
  const colours = coloursOf(
    query,
    all.slice(0, DRAWN_MAX).map(({ name }) => name),
  );
  return all.map((one, at) => ({ ...one, colour: colours[at] ?? '' }));
}

/** Formats a value, and marks an estimate. @param {Measured} measured @param {number | undefined} value @param {number} spread */
export function written(measured, value, spread) {
  if (value === undefined) return '–';
  return (isEstimate(measured, value) ? '≈' : '') + inUnit(value, measured.unit, spread);
}

/**
 * @param {Measured} measured @param {Series[]} series @param {Sort} sort @param {(sort: Sort) => void} sorted
 * @param {(one: Series) => import('../base/dom.js').Child} named creates the first cell of a row
 */
export function valuesTable(measured, series, { by, up }, sorted, named) {
  const ordered = series.toSorted((a, b) => {
    if (by === 'name') return up ? a.name.localeCompare(b.name) : b.name.localeCompare(a.name);
    return up ? descending(-(a[by] ?? NaN), -(b[by] ?? NaN)) : descending(a[by], b[by]);
  });
  const heads = COLUMNS.map(([key, title]) =>
    el(
      'th',
      { scope: 'col', 'aria-sort': key === by ? (up ? 'ascending' : 'descending') : null },
      el(
        'button',
        { onclick: () => sorted({ by: key, up: key === by ? !up : key === 'name' }) },
        title,
        key === by && (up ? ' ↑' : ' ↓'),
      ),
    ),
  );
  const rows = ordered.map((one) => {
    // A mean of estimates and exact counts is an estimate, however low it is.
    const form = isEstimate(measured, one.most) ? { ...measured, estimatedFrom: 0 } : measured;
    const summary = (/** @type {number} */ value, of = measured) =>
      Number.isNaN(value) ? '–' : written(of, value, one.spread) + (one.isPartial && Number.isFinite(value) ? '*' : '');
    const cells = [
      written(measured, one.last, one.spread),
      summary(one.mean, form),
      summary(one.least),
      summary(one.most),
    ];
    return el('tr', null, el('td', null, named(one)), ...cells.map((text) => el('td', { class: 'number' }, text)));
  });
  return el('table', { class: 'values' }, el('thead', null, el('tr', null, ...heads)), el('tbody', null, ...rows));
}
