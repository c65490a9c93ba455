// Fetches the lines of a search page by page, and slice by slice.

import { needsWholeRange, picker } from '../base/logql.js';
import { reportWarning, within } from './api.js';
import { linesOf } from './lines.js';
import { query } from './query.js';
import { Slices } from './slices.js';

/** @typedef {import('../time/time.js').Span} Span */

/** The most lines that a page may have by default. */
export const LINES_MAX = 5000;

export class Pager {
  /**
   * @param {string} text @param {Span} span @param {'backward' | 'forward'} direction
   * @param {{ start?: string, end?: string }} [ends] nanoseconds within the first and the last millisecond of `span`
   */
  constructor(text, span, direction, ends = {}) {
    this.text = text;
    this.ends = ends;
    this.direction = direction;
    this.slices = new Slices(span, { isWhole: needsWholeRange(text), isForward: direction === 'forward' });
    /** The last slice, and the position of its further lines if it has any. */
    this.slice = span;
    this.cursor = '';
    /** The explanation of each slice. @type {string[]} */
    this.explanations = [];
  }

  get hasMore() {
    return this.cursor !== '' || !this.slices.isDone;
  }

  /** Returns up to `limit` further lines. @param {number} limit @param {AbortSignal} signal */
  next(limit, signal) {
    if (this.cursor) return this.fetch(this.slice, limit, signal);
    return this.slices.next(signal, (slice, attempt) => this.fetch(slice, limit, attempt));
  }

  /** @param {Span} slice @param {number} limit @param {AbortSignal} signal @returns {Promise<import('./lines.js').Line[]>} */
  async fetch(slice, limit, signal) {
    const { text, direction, ends } = this;
    const { span } = this.slices;
    const position = this.cursor ? { cursor: this.cursor } : { cursor: 'new', explain: true };
    const times = within(slice);
    if (slice.from === span.from) times.start = ends.start ?? times.start;
    if (slice.to === span.to) times.end = ends.end ?? times.end;
    const { result, cursor, explanation } = await query(
      text,
      span,
      { ...times, limit, direction, ...position },
      signal,
    );
    // A cursor within a timestamp divides its lines by hashes, which would scramble a stack trace.
    if (cursor.includes('_')) {
      if (limit < LINES_MAX) return this.fetch(slice, LINES_MAX, signal);
      reportWarning('more lines have the same timestamp than fit into a page, so their order may differ');
    }
    Object.assign(this, { slice, cursor });
    if (explanation) this.explanations.push(explanation);
    return linesOf(result, ['top', 'bottom'].includes(picker(text)) ? 'ranked' : direction);
  }
}
