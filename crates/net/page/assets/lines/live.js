// The live tail view. New lines are added at the top, or buffered while it is paused. An open line pauses it.

import { nanos, within } from '../api/api.js';
import { linesOf } from '../api/lines.js';
import { query, sent } from '../api/query.js';
import { follow } from '../api/tail.js';
import { el, show } from '../base/dom.js';
import { count, several } from '../base/numbers.js';
import { notify, parts, reveal } from '../frame/frame.js';
import { now } from '../time/now.js';

/** Number of lines loaded initially. */
const FIRST = 100;

/** Maximum number of lines in the list, and also in the pause buffer. */
const KEPT_MAX = 5000;

/** Lines that arrive between the first query and the tail are found if they are at most this late. */
const LATE_MS = 3_600_000;

/** @typedef {import('../api/lines.js').Line} Line */

export class Live {
  /** @param {import('./list.js').List} list @param {import('../time/time.js').Span} span that of the first lines */
  constructor(list, span) {
    this.list = list;
    /** The times of the range, and of all lines that have arrived. */
    this.covered = { ...span };
    /** @type {Line[]} */
    this.waiting = [];
    this.isPaused = false;
    /** Whether an open line has caused the pause, which then ends when the last one is closed. */
    this.isReading = false;
    /** The lines that have arrived, and those that the server has skipped. */
    this.received = 0;
    this.dropped = 0;
    /** Whether the range has older lines than the first ones. */
    this.hasOlder = false;
    this.caveat = '';
    // Reuse the button across redraws. A click is lost if its element is replaced between press and release.
    this.button = el('button', { onclick: () => this.toggle() }, 'Pause');
    this.counts = el('span', null);
    show(parts.paused, this.button, this.counts);
  }

  /** Runs the live tail until `signal` aborts. @param {string} text @param {AbortSignal} signal @param {() => void} shown */
  async start(text, signal, shown) {
    const span = { ...this.covered };
    const begun = performance.now();
    const first = { ...within(span), limit: FIRST, direction: 'backward', cursor: 'new' };
    let page = await query(text, span, first, signal);
    // The tail begins after the oldest line, so the list must have all lines of its timestamp.
    if (page.cursor.includes('_')) page = await query(text, span, { ...first, limit: KEPT_MAX }, signal);
    const lines = linesOf(page.result);
    Object.assign(this, { received: lines.length, hasOlder: page.cursor !== '' });
    reveal('live');
    this.list.set(lines, text);
    this.list.toggled = () => signal.aborted || this.pauseForOpenLines();
    this.draw();
    shown();
    const since = now() - (performance.now() - begun);
    // The tail overlaps the first lines, so that none falls between the two.
    const earliest = BigInt(nanos(Math.max(Math.min(span.from, since), since - LATE_MS)));
    const afterOldest = this.hasOlder ? BigInt(lines[lines.length - 1].ns) + 1n : 0n;
    const view = { got: this.take.bind(this), state: notify, warn: this.warn.bind(this) };
    await follow(sent(text, span).text, afterOldest > earliest ? afterOldest : earliest, lines, view, signal);
  }

  /** Returns the times that downloads and links cover. */
  span() {
    return { from: this.covered.from, to: Math.max(this.covered.to, now()) };
  }

  /** @param {string} caveat */
  warn(caveat) {
    this.caveat = caveat;
    this.draw();
  }

  /** @param {Line[]} fresh @param {number} dropped */
  take(fresh, dropped) {
    this.dropped += dropped;
    this.received += fresh.length;
    for (const { ms } of fresh)
      this.covered = { from: Math.min(this.covered.from, ms), to: Math.max(this.covered.to, ms + 1) };
    if (this.isPaused) this.waiting = fresh.concat(this.waiting).slice(0, KEPT_MAX);
    else if (fresh.length) this.list.prepend(fresh, KEPT_MAX);
    this.draw();
  }

  /** New lines would push an open line off the screen, and at last out of the list. */
  pauseForOpenLines() {
    const isOpen = this.list.lines.some((line) => this.list.open.has(line));
    if (isOpen ? this.isPaused : !this.isReading) return;
    this.toggle();
    this.isReading = isOpen;
  }

  toggle() {
    this.isPaused = !this.isPaused;
    this.isReading = false;
    if (!this.isPaused && this.waiting.length) this.list.prepend(this.waiting, KEPT_MAX);
    this.waiting = [];
    this.draw();
  }

  draw() {
    const shown = this.list.lines.length;
    const removed = this.received - shown - this.waiting.length;
    const cuts = [removed > 0 && `${count(removed)} not shown`, this.hasOlder && 'the range has older ones'];
    parts.summary.textContent = ['Live', several(shown, 'line'), ...cuts].filter(Boolean).join(' · ');
    parts.end.textContent = cuts.some(Boolean) ? 'Download and Copy link cover all lines of the time range.' : '';
    parts.paused.hidden = false;
    const label = this.isPaused ? 'Resume' : 'Pause';
    if (this.button.textContent !== label) this.button.textContent = label;
    const waiting = this.isPaused && ` ${several(this.waiting.length, 'line')} waiting`;
    const dropped = this.dropped > 0 && ` · ${count(this.dropped)} dropped`;
    show(this.counts, waiting, dropped, this.caveat && ` · ${this.caveat}`);
  }
}
