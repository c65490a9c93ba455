// Shows the result of a metric query as lines, bars or a table. All three have the same points.

import { coloursOf } from '../base/colours.js';
import { el, overBar, show, table } from '../base/dom.js';
import { count, exact } from '../base/numbers.js';
import { duration, writeSpan } from '../time/time.js';
import { extent, plot } from './plot.js';

/** @typedef {import('../api/series.js').Measured} Measured */
/** @typedef {import('./plot.js').Series & { last: number, least: number, most: number, mean: number }} Series */
/** @typedef {'lines' | 'bars' | 'table'} View */

/** Maximum number of series drawn. More would be unreadable, and the table lists all. */
const DRAWN_MAX = 50;

/** The time after the last whole step from which it is offered as a range of its own. */
const REST_MIN_MS = 60e3;

const VIEWS = /** @type {const} */ (['lines', 'bars', 'table']);

/** Orders numbers from the largest, and those of a series without points last. @param {number} a @param {number} b */
function descending(a, b) {
  return Number(!Number.isFinite(a)) - Number(!Number.isFinite(b)) || b - a || 0;
}

/** @param {Measured} measured @returns {Series[]} largest first */
function summarized({ query, series }) {
  const all = series.map(({ name, points }) => {
    const values = [...points.values()];
    const [least, most] = extent(values);
    const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
    return { name, points, last: values.at(-1) ?? NaN, mean, least, most };
  });
  all.sort((a, b) => descending(a.mean, b.mean) || a.name.localeCompare(b.name));
  const colours = coloursOf(
    query,
    all.slice(0, DRAWN_MAX).map(({ name }) => name),
  );
  return all.map((one, at) => ({ ...one, colour: colours[at] ?? '' }));
}

export class Metric {
  /** @param {HTMLElement} root @param {(view: View) => void} changed @param {(span: import('../time/time.js').Span) => void} narrow */
  constructor(root, changed, narrow) {
    this.narrow = narrow;
    this.root = root;
    this.changed = changed;
    /** @type {Series[]} */
    this.series = [];
    /** @type {View} */
    this.view = 'lines';
    /** Names of series that are not drawn. @type {Set<string>} */
    this.hidden = new Set();
    this.sort = { by: /** @type {'name' | 'last' | 'mean' | 'least' | 'most'} */ ('mean'), up: false };
    /** @type {Measured} */
    this.measured = {
      query: '',
      series: [],
      span: { from: 0, to: 1 },
      end: 1,
      step: 1,
      isCount: false,
      isTotal: false,
    };
    this.width = 0;
    new ResizeObserver(() => {
      if (!root.hidden && Math.abs(root.clientWidth - this.width) > 1) this.draw();
    }).observe(root);
  }

  /** @param {Measured} measured @param {View} view */
  set(measured, view) {
    if (measured.query !== this.measured.query) this.hidden.clear();
    Object.assign(this, { measured, series: summarized(measured), view });
    if (this.series.every(({ name }) => this.hidden.has(name))) this.hidden.clear();
    this.draw();
  }

  /** Shows one value for each series. */
  totals() {
    const most = this.series[0].last;
    const spread = most - (this.series.findLast(({ points }) => points.size)?.last ?? most);
    const rows = this.series.map(({ name, last }) => [
      el('code', null, name),
      overBar(last > 0 ? last / most : 0, exact(last, spread)),
    ]);
    return el('div', { class: 'totals' }, table(['Series', 'Over the whole range'], rows));
  }

  draw() {
    this.width = this.root.clientWidth;
    if (this.measured.isTotal && this.series.length) return show(this.root, this.totals());
    const views = VIEWS.map((view) =>
      el(
        'button',
        { 'aria-pressed': view === this.view, onclick: () => this.choose(view) },
        view[0].toUpperCase() + view.slice(1),
      ),
    );
    const body = !this.series.length
      ? el('p', { class: 'notice' }, 'No values in this time range.')
      : this.view === 'table'
        ? this.table()
        : el('div', null, this.picture(), this.legend());
    show(
      this.root,
      el('div', { class: 'choice', role: 'group', 'aria-label': 'How to show the answer' }, ...views),
      body,
      this.series.length > 0 && this.caption(),
    );
  }

  /** Says which times the points cover, since they end with the last whole step. */
  caption() {
    const { span, end, step, isCount } = this.measured;
    const bars = isCount ? 'The bars are stacked.' : 'The bars overlap: each begins at 0.';
    const hasSeveral = this.view === 'bars' && this.series.length > 1;
    const onclick = () => this.narrow({ from: span.to, to: end });
    const rest = end - span.to >= REST_MIN_MS && el('button', { class: 'plain', onclick }, 'Show the time after that');
    return el(
      'p',
      { class: 'quiet' },
      `Steps of ${duration(step)}, ${writeSpan(span)}. `,
      hasSeveral && `${bars} `,
      rest,
    );
  }

  /** @param {View} view */
  choose(view) {
    this.view = view;
    this.changed(view);
    this.draw();
    /** @type {HTMLElement | null} */ (this.root.querySelector('[aria-pressed=true]'))?.focus();
  }

  picture() {
    const drawn = this.series.slice(0, DRAWN_MAX).filter((one) => !this.hidden.has(one.name));
    return plot(
      drawn,
      { ...this.measured, width: Math.max(200, this.width), hasBars: this.view === 'bars' },
      this.narrow,
    );
  }

  legend() {
    const more = this.series.length - DRAWN_MAX;
    const items = this.series.slice(0, DRAWN_MAX).map((one) =>
      el(
        'button',
        {
          class: one.colour,
          'aria-pressed': !this.hidden.has(one.name),
          title: 'Click: this one alone. With Ctrl: hide it.',
          onclick: (/** @type {MouseEvent} */ event) => this.toggle(one, event.ctrlKey || event.metaKey),
        },
        one.name,
      ),
    );
    return el(
      'div',
      { class: 'legend' },
      ...items,
      more > 0 && el('span', { class: 'quiet' }, `and ${count(more)} more, in the table`),
    );
  }

  /** @param {Series} one @param {boolean} hide */
  toggle(one, hide) {
    const others = this.series.filter((other) => other !== one);
    const isAlone = !this.hidden.has(one.name) && others.every((other) => this.hidden.has(other.name));
    if (hide) this.hidden.has(one.name) ? this.hidden.delete(one.name) : this.hidden.add(one.name);
    else this.hidden = new Set(isAlone ? [] : others.map((other) => other.name));
    this.draw();
  }

  table() {
    const columns = /** @type {const} */ ([
      ['name', 'Series'],
      ['last', 'Last'],
      ['mean', 'Mean'],
      ['least', 'Min'],
      ['most', 'Max'],
    ]);
    const { by, up } = this.sort;
    const sorted = [...this.series].sort((a, b) => {
      if (by === 'name') return up ? a.name.localeCompare(b.name) : b.name.localeCompare(a.name);
      return up ? descending(-a[by], -b[by]) : descending(a[by], b[by]);
    });
    const heads = columns.map(([key, title]) =>
      el(
        'th',
        { scope: 'col', 'aria-sort': key === by ? (up ? 'ascending' : 'descending') : null },
        el(
          'button',
          {
            onclick: () => {
              this.sort = { by: key, up: key === by ? !up : key === 'name' };
              this.draw();
            },
          },
          title,
          key === by && (up ? ' ↑' : ' ↓'),
        ),
      ),
    );
    const rows = sorted.map((one) =>
      el(
        'tr',
        null,
        el('td', null, one.name),
        ...[one.last, one.mean, one.least, one.most].map((value) =>
          el('td', { class: 'number' }, exact(value, one.most - one.least)),
        ),
      ),
    );
    return el(
      'div',
      { class: 'scroll' },
      el('table', { class: 'values' }, el('thead', null, el('tr', null, ...heads)), el('tbody', null, ...rows)),
    );
  }
}
