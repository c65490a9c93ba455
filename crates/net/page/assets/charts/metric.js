// Shows the result of a metric query as lines, bars or a table. All three have the same points.

import { el, overBar, show, table } from '../base/dom.js';
import { count } from '../base/numbers.js';
import { inUnit, titleOf } from '../base/units.js';
import { duration, writeSpan, writeTime } from '../time/time.js';
import { notesOn } from './notes.js';
import { extent, plot } from './plot.js';
import { DRAWN_MAX, summarized, valuesTable, written } from './values.js';

/** @typedef {import('../api/series.js').Measured} Measured */
/** @typedef {import('./values.js').Series} Series */
/** @typedef {'lines' | 'bars' | 'table'} View */
/**
 * @typedef {object} Actions
 * @property {(view: View) => void} changed
 * @property {(span: import('../time/time.js').Span) => void} narrow
 * @property {(query: string) => void} run
 */

/** The time after the last whole step from which it is offered as a range of its own. */
const REST_MIN_MS = 60e3;

const VIEWS = /** @type {const} */ (['lines', 'bars', 'table']);

/** Names the times whose lines make the point at `time`, each window once. @param {Measured} measured @param {number} time */
function windowsAt({ windows }, time) {
  const spans = windows.map(({ ms, offset }) => {
    const to = Math.round(time - offset);
    return ms ? writeSpan({ from: to - ms, to }) : `Up to ${writeTime(to)}`;
  });
  return [...new Set(spans)].join(' and ') || writeTime(time);
}

export class Metric {
  /** @type {Series[]} */
  series = [];
  /** @type {View} */
  view = 'lines';
  /** Names of series that are not drawn. @type {Set<string>} */
  hidden = new Set();
  /** @type {import('./values.js').Sort} */
  sort = { by: 'weight', up: false };
  /** The room for the chart, to which the stylesheet gives the rest of the window. */
  room = el('div', { class: 'room' });
  drawnSize = '';

  /** @param {HTMLElement} root @param {Measured} measured @param {Actions} actions */
  constructor(root, measured, actions) {
    this.root = root;
    this.measured = measured;
    this.actions = actions;
    new ResizeObserver(() => this.size() !== this.drawnSize && this.drawChart()).observe(this.room);
  }

  /** @param {Measured} measured @param {View} view */
  set(measured, view) {
    if (measured.query !== this.measured.query) this.hidden.clear();
    Object.assign(this, { measured, series: summarized(measured), view });
    if (this.series.every(({ name }) => this.hidden.has(name))) this.hidden.clear();
    this.draw();
    measured.completed?.then((whole) => whole && this.measured === measured && this.set(whole, this.view));
  }

  draw() {
    const { root, measured, series } = this;
    if (measured.isTotal && series.length) return show(root, ...this.notes(), this.totals());
    const views = VIEWS.map((view) =>
      el(
        'button',
        { 'aria-pressed': view === this.view, onclick: () => this.choose(view) },
        view[0].toUpperCase() + view.slice(1),
      ),
    );
    const title = titleOf(measured.unit);
    const body = [
      title !== '' && el('p', { class: 'unit' }, title),
      ...(this.view === 'table' ? [this.table()] : [this.room, this.legend()]),
      this.caption(),
    ];
    // A click in the legend must not lose the place in it.
    const buttons = () => [...root.querySelectorAll('button')];
    const focused = buttons().indexOf(/** @type {HTMLButtonElement} */ (document.activeElement));
    const scrolled = root.querySelector('.legend')?.scrollTop ?? 0;
    show(
      root,
      el('div', { class: 'choice', role: 'group', 'aria-label': 'How to show the answer' }, ...views),
      ...this.notes(),
      ...(series.length ? body : [el('p', { class: 'notice' }, 'No values in this time range.')]),
    );
    root.querySelector('.legend')?.scrollTo(0, scrolled);
    buttons()[focused]?.focus({ preventScroll: true });
    this.drawChart();
  }

  notes() {
    const offer = (/** @type {string[]} */ [title, query]) => [
      ' ',
      el('button', { class: 'plain', title: query, onclick: () => this.actions.run(query) }, title),
    ];
    return notesOn(this.measured).map(({ text, offers }) => el('p', { class: 'note' }, text, ...offers.flatMap(offer)));
  }

  /** Shows one value for each series. */
  totals() {
    const { measured, series } = this;
    const [least, most] = extent(series.map(({ mean }) => mean).filter(Number.isFinite));
    const rows = series.map(({ name, last = NaN }) => [
      el('code', null, name),
      overBar(last > 0 ? Math.min(1, last / most) : 0, written(measured, last, most - least)),
    ]);
    // The window of a sum is the range, which the caption names.
    const { name, per } = measured.unit;
    const title = titleOf({ name, per: per === 'second' ? per : '' }) || 'Value';
    const caption = el('p', { class: 'quiet' }, `Over ${windowsAt(measured, measured.end)}.`);
    return el('div', { class: 'totals' }, table(['Series', title], rows), caption);
  }

  /** Says which times the points cover, since they end with the last whole step. */
  caption() {
    const { span, end, step, windows, isCount } = this.measured;
    const lengths = [...new Set(windows.map(({ ms }) => ms))].filter(Boolean);
    const bars = isCount ? 'The bars are stacked.' : 'The bars overlap: each begins at 0.';
    const more = this.view === 'table' ? 0 : this.series.length - DRAWN_MAX;
    const onclick = () => this.actions.narrow({ from: span.to, to: end });
    return el(
      'p',
      { class: 'quiet' },
      `Steps of ${duration(step)}, ${writeSpan(span)}. `,
      lengths.some((ms) => ms > step) && `Windows of ${lengths.map(duration).join(' and ')}, which overlap. `,
      this.view === 'bars' && this.series.length > 1 && `${bars} `,
      more > 0 && `The table has ${count(more)} more series. `,
      this.series.some(({ isPartial }) => isPartial) && '* Only of the steps with a finite value. ',
      end - span.to >= REST_MIN_MS && el('button', { class: 'plain', onclick }, 'Show the time after that'),
    );
  }

  /** @param {View} view */
  choose(view) {
    this.view = view;
    this.actions.changed(view);
    this.draw();
  }

  size() {
    return [this.room.clientWidth, this.room.clientHeight].join();
  }

  drawChart() {
    const { measured, room } = this;
    this.drawnSize = this.size();
    if (!room.checkVisibility()) return;
    const drawn = this.series.slice(0, DRAWN_MAX).filter((one) => !this.hidden.has(one.name));
    /** @type {import('./plot.js').Form} */
    const form = {
      ...measured,
      width: Math.max(200, room.clientWidth),
      height: room.clientHeight,
      hasBars: this.view === 'bars',
      format: (value) => inUnit(value, measured.unit),
      formatExactly: (value, spread) => written(measured, value, spread),
      describe: (time) => windowsAt(measured, time),
    };
    show(room, plot(drawn, form, this.actions.narrow));
  }

  legend() {
    const button = (/** @type {Series} */ one) =>
      el(
        'button',
        {
          class: one.colour,
          'aria-pressed': !this.hidden.has(one.name),
          title: 'Click: this one alone. With Ctrl: hide it.',
          onclick: (/** @type {MouseEvent} */ event) => this.toggle(one, event.ctrlKey || event.metaKey),
        },
        one.name,
      );
    return el('div', { class: 'legend' }, this.values(this.series.slice(0, DRAWN_MAX), button));
  }

  table() {
    const all = this.values(this.series, ({ name }) => name);
    return el('div', { class: 'scroll' }, all);
  }

  /** @param {Series[]} series @param {(one: Series) => import('../base/dom.js').Child} named */
  values(series, named) {
    const sorted = (/** @type {import('./values.js').Sort} */ sort) => {
      this.sort = sort;
      this.draw();
    };
    return valuesTable(this.measured, series, this.sort, sorted, named);
  }

  /** @param {Series} one @param {boolean} hide */
  toggle(one, hide) {
    const others = this.series.filter((other) => other !== one);
    const isAlone = !this.hidden.has(one.name) && others.every((other) => this.hidden.has(other.name));
    if (hide) this.hidden.has(one.name) ? this.hidden.delete(one.name) : this.hidden.add(one.name);
    else this.hidden = new Set(isAlone ? [] : others.map((other) => other.name));
    this.draw();
  }
}
