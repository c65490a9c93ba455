// The live tail view. New lines are added at the top, or buffered while it is paused.

import { nanos, within } from '../api/api.js';
import { query, sent } from '../api/query.js';
import { follow } from '../api/tail.js';
import { count, several } from '../charts/numbers.js';
import { searched } from '../query/marks.js';
import { el, show } from '../shell/dom.js';
import { notify, parts, reveal } from '../shell/frame.js';
import { now } from '../time/now.js';
import { linesOf } from './lines.js';

/** Number of lines loaded initially. */
const FIRST = 100;

/** Maximum number of lines in the list, and also in the pause buffer. */
const KEPT_MAX = 5000;

/** Lines that arrive between the first query and the tail are found if they are at most this late. */
const LATE_MS = 3_600_000;

/** @typedef {import('./lines.js').Line} Line */

export class Live {
  /** @param {import('./list.js').List} list */
  constructor(list) {
    this.list = list;
    /** @type {Line[]} */
    this.waiting = [];
    this.isPaused = false;
    this.dropped = 0;
    this.caveat = '';
    // Reuse the button across redraws. A click is lost if its element is replaced between press and release.
    this.button = el('button', { onclick: () => this.toggle() }, 'Pause');
    this.counts = el('span', null);
    show(parts.paused, this.button, this.counts);
  }

  /**
   * Runs the live tail until `signal` aborts.
   *
   * @param {string} text @param {import('../time/time.js').Span} span @param {AbortSignal} signal @param {() => void} shown
   */
  async start(text, span, signal, shown) {
    Object.assign(this, { waiting: [], isPaused: false, dropped: 0, caveat: '' });
    const isPast = now() - span.to >= 1000;
    const begun = performance.now();
    const first = { ...within(span), limit: FIRST, direction: 'backward' };
    const { result, isFull } = await query(text, span, first, signal);
    const lines = linesOf(result);
    reveal('live');
    this.list.set(lines, searched(text));
    this.draw();
    shown();
    const since = now() - (performance.now() - begun);
    // The tail overlaps the first lines, so that none falls between the two. After a past range it starts now.
    const earliest = BigInt(nanos(isPast ? since : Math.max(Math.min(span.from, since), since - LATE_MS)));
    const afterOldest = isFull ? BigInt(lines[lines.length - 1].ns) + 1n : 0n;
    const view = { got: this.take.bind(this), state: notify, warn: this.warn.bind(this) };
    await follow(sent(text, span).text, afterOldest > earliest ? afterOldest : earliest, lines, view, signal);
  }

  /** @param {string} caveat */
  warn(caveat) {
    this.caveat = caveat;
    this.draw();
  }

  /** @param {Line[]} fresh @param {number} dropped */
  take(fresh, dropped) {
    this.dropped += dropped;
    const { list, waiting, isPaused } = this;
    if (isPaused) {
      const all = fresh.concat(waiting);
      this.dropped += Math.max(0, all.length - KEPT_MAX);
      this.waiting = all.slice(0, KEPT_MAX);
    } else if (fresh.length) list.prepend(fresh, KEPT_MAX);
    this.draw();
  }

  toggle() {
    this.isPaused = !this.isPaused;
    if (!this.isPaused && this.waiting.length) this.list.prepend(this.waiting, KEPT_MAX);
    this.waiting = [];
    this.draw();
  }

  draw() {
    parts.summary.textContent = `Live · ${several(this.list.lines.length, 'line')}`;
    parts.end.textContent = '';
    parts.paused.hidden = false;
    const label = this.isPaused ? 'Resume' : 'Pause';
    if (this.button.textContent !== label) this.button.textContent = label;
    const waiting = this.isPaused && ` ${several(this.waiting.length, 'line')} waiting`;
    const dropped = this.dropped > 0 && ` · ${count(this.dropped)} dropped`;
    show(this.counts, waiting, dropped, this.caveat && ` · ${this.caveat}`);
  }
}
