// Shows the result of a metric query as lines, stacked bars or a table.

import { el, overBar, show, table } from '../shell/dom.js';
import { count, short } from './numbers.js';
import { plot } from './plot.js';

/** @typedef {{ metric: Record<string, string>, values: [number, string][] }} Matrix */
/** @typedef {{ name: string, colour: string, points: Map<number, number>, last: number, least: number, most: number, mean: number }} Series */
/** @typedef {'lines' | 'bars' | 'table'} View */

/** Maximum number of series drawn. More would be unreadable, and the table lists all. */
const DRAWN_MAX = 50;

/** Number of series colours in the stylesheet. */
export const COLOURS = 10;

const VIEWS = /** @type {const} */ (['lines', 'bars', 'table']);

/** @param {Matrix[]} result @returns {Series[]} largest first */
function seriesOf(result) {
  const series = result.map(({ metric, values }) => {
    const points = new Map(values.map(([time, value]) => [Math.round(time * 1000), Number(value)]));
    const numbers = [...points.values()];
    const sum = numbers.reduce((total, n) => total + n, 0);
    const name = Object.entries(metric)
      .map(([label, value]) => `${label}="${value}"`)
      .join(', ');
    return {
      name: name || 'value',
      colour: '',
      points,
      last: numbers.at(-1) ?? NaN,
      mean: sum / numbers.length,
      least: numbers.reduce((a, b) => Math.min(a, b), Infinity),
      most: numbers.reduce((a, b) => Math.max(a, b), -Infinity),
    };
  });
  series.sort((a, b) => b.mean - a.mean || a.name.localeCompare(b.name));
  return series.map((one, at) => ({ ...one, colour: `c${at % COLOURS}` }));
}

/** Gives each series a value at every step. @param {Series[]} series @param {import('../time/time.js').Span} span @param {number} step */
function withZeros(series, span, step) {
  // The server may have aligned the steps.
  const [known = span.to] = series[0]?.points.keys() ?? [];
  const first = known - Math.max(0, Math.ceil((known - span.from) / step) - 1) * step;
  const times = Array.from(
    { length: Math.floor((Math.max(span.to, known) - first) / step) + 1 },
    (_, at) => first + at * step,
  );
  return series.map((one) => ({
    ...one,
    points: new Map([...times.map((time) => /** @type {const} */ ([time, 0])), ...one.points]),
  }));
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
    this.span = { from: 0, to: 1 };
    this.step = 1;
    this.isCount = false;
    this.isTotal = false;
    this.width = 0;
    new ResizeObserver(() => {
      if (!root.hidden && Math.abs(root.clientWidth - this.width) > 1) this.draw();
    }).observe(root);
  }

  /**
   * @param {Matrix[]} result @param {import('../time/time.js').Span} span @param {number} step @param {View} view
   * @param {boolean} isCount whether a step without a value has no lines, which is drawn as 0
   */
  set(result, span, step, view, isCount) {
    Object.assign(this, { series: seriesOf(result), span, step, view, isCount, isTotal: false });
    this.hidden.clear();
    this.draw();
  }

  /** Shows one value for each series. @param {{ metric: Matrix['metric'], value: [number, string] }[]} result */
  setTotals(result) {
    this.series = seriesOf(result.map(({ metric, value }) => ({ metric, values: [value] })));
    this.isTotal = true;
    this.draw();
  }

  totals() {
    const most = this.series[0].last;
    const text = (/** @type {number} */ value) => (Math.abs(value) < 1 ? short(value) : count(value));
    const rows = this.series.map(({ name, last }) => [el('code', null, name), overBar(last / most, text(last))]);
    return el('div', { class: 'totals' }, table(['Series', 'Over the whole range'], rows));
  }

  draw() {
    this.width = this.root.clientWidth;
    if (this.isTotal && this.series.length) return show(this.root, this.totals());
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
    const drawn = this.series.filter((one) => !this.hidden.has(one.name)).slice(0, DRAWN_MAX);
    const { span, step } = this;
    return plot(
      this.isCount && this.view === 'lines' ? withZeros(drawn, span, step) : drawn,
      { span, step, width: Math.max(200, this.width), isStacked: this.view === 'bars' },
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
      const order = by === 'name' ? a.name.localeCompare(b.name) : a[by] - b[by];
      return up ? order : -order;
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
        ...columns.slice(1).map(([key]) => el('td', { class: 'number' }, short(/** @type {number} */ (one[key])))),
      ),
    );
    return el(
      'div',
      { class: 'scroll' },
      el('table', { class: 'values' }, el('thead', null, el('tr', null, ...heads)), el('tbody', null, ...rows)),
    );
  }
}
