// The live tail view. New lines are added at the top, or buffered while it is paused.

import { within } from './api.js';
import { el, show } from './dom.js';
import { notify, parts, reveal } from './frame.js';
import { linesOf, onlyNew } from './lines.js';
import { searched } from './logql.js';
import { now } from './now.js';
import { count, several } from './numbers.js';
import { query, sent } from './query.js';
import { follow } from './tail.js';

/** Number of lines loaded initially. */
const FIRST = 100;

/** Maximum number of lines in the list, and also in the pause buffer. */
const KEPT_MAX = 5000;

/** Number of recent lines against which new ones are deduplicated. */
const RECENT = 2000;

/** @typedef {import('./lines.js').Line} Line */

export class Live {
  /** @param {import('./list.js').List} list */
  constructor(list) {
    this.list = list;
    /** @type {Line[]} */
    this.waiting = [];
    this.isPaused = false;
    this.dropped = 0;
    // Reuse the button across redraws. A click is lost if its element is replaced between press and release.
    this.button = el('button', { onclick: () => this.toggle() }, 'Pause');
    this.counts = el('span', null);
    show(parts.paused, this.button, this.counts);
  }

  /**
   * Runs the live tail until `signal` aborts.
   *
   * @param {string} text @param {import('./time.js').Span} span @param {AbortSignal} signal @param {() => void} shown
   */
  async start(text, span, signal, shown) {
    Object.assign(this, { waiting: [], isPaused: false, dropped: 0 });
    // The tail starts at the end of the range, or now if the range is in the past.
    const late = now() - span.to;
    const begun = performance.now() - (late > 0 && late < 1000 ? late : 0);
    const { result } = await query(text, span, { ...within(span), limit: FIRST, direction: 'backward' }, signal);
    reveal('lines');
    this.list.set(linesOf(result), searched(text));
    this.draw();
    shown();
    const since = now() - (performance.now() - begun);
    await follow(sent(text, span).text, since, (lines, dropped) => this.take(lines, dropped), notify, signal);
  }

  /** @param {Line[]} lines @param {number} dropped */
  take(lines, dropped) {
    this.dropped += dropped;
    const { list, waiting, isPaused } = this;
    const fresh = onlyNew(lines, waiting.concat(list.lines.slice(0, RECENT)));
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
    const label = this.isPaused ? 'Go on' : 'Pause';
    if (this.button.textContent !== label) this.button.textContent = label;
    const waiting = this.isPaused && ` ${several(this.waiting.length, 'line')} waiting`;
    show(this.counts, waiting, this.dropped > 0 && ` · ${count(this.dropped)} dropped`);
  }
}
