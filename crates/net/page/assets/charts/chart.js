// Stacked chart of line counts, by level or by the values of a field.
// A click narrows the time range to one bar, a drag to several.

import { announce, el, show, svg } from '../base/dom.js';
import { count, several, short } from '../base/numbers.js';
import { clipped, describePart, duration, elapsed, shareWithin, zoneName } from '../time/time.js';
import { roundValues, timeAxis } from './axis.js';

/** @typedef {import('../time/time.js').Span} Span */
/** @typedef {import('../api/counts.js').Bar} Bar */

const HEIGHT = 104;

/** Space above the bars, for the label of the scale. */
const TOP = 24;

/** Space beside the bars, for the numbers of the scale. */
const LEFT = 40;

export class Chart {
  /** @param {HTMLElement} root @param {(span: Span) => void} narrow */
  constructor(root, narrow) {
    this.root = root;
    this.narrow = narrow;
    /** @type {Bar[]} */
    this.bars = [];
    /** @type {import('../api/counts.js').Part[]} */
    this.parts = [];
    /** The bar where a drag began. @type {number | null} */
    this.begun = null;
    /** The usual length of a bar. */
    this.step = 0;
    /** The times of the search. */
    this.span = { from: 0, to: 0 };
    /** The times that had passed when the lines were counted. */
    this.past = this.span;
    this.about = '';
    this.at = -1;
    this.tip = el('div', { class: 'tip', hidden: true });
    this.width = 0;
    root.addEventListener('pointerdown', (event) => {
      if (event.button !== 0 || !this.bars.length) return;
      this.begun = this.barAt(event);
      root.setPointerCapture(event.pointerId);
      this.point(event);
    });
    root.addEventListener('pointermove', (event) => this.point(event));
    root.addEventListener('pointerup', (event) => {
      const begun = this.begun;
      this.begun = null;
      if (begun !== null) this.take(begun, this.barAt(event));
    });
    root.addEventListener('pointercancel', () => this.leave());
    root.addEventListener('pointerleave', () => this.begun === null && this.leave());
    root.addEventListener('keydown', (event) => this.key(event));
    root.addEventListener('blur', () => this.leave());
    new ResizeObserver(() => {
      if (this.bars.length && Math.abs(root.clientWidth - this.width) > 1) this.draw();
    }).observe(root);
  }

  /** @param {import('../api/counts.js').Counts} counts */
  set({ bars, span, step, parts, gap, about }) {
    this.span = span;
    this.past = elapsed(span);
    this.about = about;
    this.step = step;
    this.uncounted = gap;
    this.bars = bars;
    this.parts = parts;
    this.at = -1;
    this.draw();
  }

  /** Replaces the bars, which would pass for those of another search. @param {string} text */
  say(text, kind = 'quiet') {
    this.bars = [];
    this.leave();
    this.root.setAttribute('aria-label', text);
    show(this.root, el('p', { class: kind }, text));
  }

  draw() {
    const { bars, root } = this;
    const width = root.clientWidth;
    this.width = width;
    if (!width) return show(root);
    const most = Math.max(1, ...bars.map((bar) => bar.total));
    const each = (width - LEFT) / bars.length;
    const gap = each > 5 ? 1 : 0;
    const rects = bars.flatMap((bar, index) => {
      let bottom = HEIGHT;
      // A step that is cut by the range, or still running, has fewer lines and would look like a drop.
      const share = shareWithin(bar, this.past);
      const room = Math.max(share < 1 ? 2 : 0.5, share * each - gap);
      const left = LEFT + index * each + (bar.from < this.span.from ? each - gap - room : 0);
      return this.parts.toReversed().map(({ key, colour }) => {
        const lines = bar.parts.get(key);
        if (!lines) return null;
        // A minimum height keeps a few errors visible among many lines.
        const height = Math.max(1.5, (lines / most) * (HEIGHT - TOP));
        bottom -= height;
        return svg('rect', {
          class: share < 1 ? `${colour} partial` : colour,
          x: left.toFixed(2),
          y: bottom.toFixed(2),
          width: room.toFixed(2),
          height: height.toFixed(2),
        });
      });
    });
    const span = { from: bars[0].from, to: bars[bars.length - 1].to };
    const xOf = (/** @type {number} */ ms) => LEFT + ((ms - span.from) / (span.to - span.from)) * (width - LEFT);
    const ticks = roundValues(0, most).filter((lines) => Number.isInteger(lines) && lines <= most);
    const scale = ticks.flatMap((lines) => {
      const y = Math.round(HEIGHT - (lines / most) * (HEIGHT - TOP)) + 0.5;
      return [
        svg('line', { class: 'grid', x1: LEFT, x2: width, y1: y, y2: y }),
        svg('text', { class: 'value', x: LEFT - 6, y: y + 3.5 }, short(lines)),
      ];
    });
    this.band = svg('rect', { class: 'band', y: 0, height: HEIGHT, width: 0 });
    const total = bars.reduce((sum, bar) => sum + bar.total, 0);
    root.setAttribute(
      'aria-label',
      `${this.about}${count(total)} lines over time. Arrows move through the bars, Enter narrows the time to one.`,
    );
    const drawing = svg(
      'svg',
      { width, height: HEIGHT + 20, 'aria-hidden': true },
      this.band,
      this.uncounted &&
        svg('rect', {
          class: 'uncounted',
          x: LEFT,
          y: TOP,
          height: HEIGHT - TOP,
          width: xOf(this.uncounted.to) - LEFT,
        }),
      ...scale,
      ...rects,
      ...timeAxis(span, xOf, HEIGHT),
      svg('text', { class: 'most', x: 0, y: 10 }, `Lines per ${duration(this.step)}`),
      svg('text', { class: 'value', x: width, y: 10 }, `Time zone: ${zoneName()}`),
    );
    show(root, drawing, this.tip);
  }

  /** @param {PointerEvent} event */
  barAt(event) {
    const x = event.clientX - this.root.getBoundingClientRect().left;
    return Math.max(
      0,
      Math.min(this.bars.length - 1, Math.floor(((x - LEFT) / (this.width - LEFT)) * this.bars.length)),
    );
  }

  /** @param {PointerEvent} event */
  point(event) {
    if (this.bars.length) this.mark(this.barAt(event));
  }

  /** Highlights a bar, or the dragged range up to it, and shows its counts. @param {number} at */
  mark(at) {
    this.at = at;
    const [first, last] = [Math.min(at, this.begun ?? at), Math.max(at, this.begun ?? at)];
    const bars = this.bars.slice(first, last + 1);
    const each = (this.width - LEFT) / this.bars.length;
    this.band?.setAttribute('x', String(LEFT + first * each));
    this.band?.setAttribute('width', String(bars.length * each));
    const parts = this.parts.map((part) => ({
      ...part,
      lines: bars.reduce((sum, bar) => sum + (bar.parts.get(part.key) ?? 0), 0),
    }));
    const shown = parts.filter(({ lines }) => lines > 0);
    const when = describePart({ from: bars[0].from, to: bars[bars.length - 1].to }, this.past);
    show(
      this.tip,
      el('b', null, when),
      ...shown.map(({ name, colour, lines }) =>
        el('span', { class: colour }, `${name}: ${this.about}${several(lines, 'line')}`),
      ),
      !shown.length && el('span', null, bars[0].from < (this.uncounted?.to ?? 0) ? 'not counted' : 'no lines'),
    );
    this.tip.hidden = false;
    const middle = LEFT + (first + bars.length / 2) * each;
    this.tip.style.left = `${Math.max(0, Math.min(this.width - this.tip.offsetWidth, middle - this.tip.offsetWidth / 2))}px`;
    return `${when}: ${shown.map(({ name, lines }) => `${count(lines)} ${name}`).join(', ') || 'no lines'}`;
  }

  leave() {
    this.begun = null;
    this.at = -1;
    this.tip.hidden = true;
    this.band?.setAttribute('width', '0');
  }

  /** @param {number} one @param {number} other */
  take(one, other) {
    const [first, last] = [this.bars[Math.min(one, other)], this.bars[Math.max(one, other)]];
    this.leave();
    if (first && last) this.narrow(clipped({ from: first.from, to: last.to }, this.span));
  }

  /** @param {KeyboardEvent} event */
  key(event) {
    if (!this.bars.length) return;
    const last = this.bars.length - 1;
    const to = { ArrowLeft: this.at < 0 ? last : this.at - 1, ArrowRight: this.at + 1, Home: 0, End: last }[event.key];
    if (to !== undefined) announce(this.mark(Math.max(0, Math.min(last, to))));
    else if (event.key === 'Enter' && this.at >= 0) this.take(this.at, this.at);
    else return;
    event.preventDefault();
  }
}
