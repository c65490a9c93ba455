// Fetches the lines of a search page by page, and slice by slice.

import { linesOf } from '../lines/lines.js';
import { needsWholeRange, picker } from '../query/logql.js';
import { within } from './api.js';
import { query } from './query.js';
import { Slices } from './slices.js';

/** @typedef {import('../time/time.js').Span} Span */

export class Pager {
  /** @param {string} text @param {Span} span @param {'backward' | 'forward'} direction */
  constructor(text, span, direction) {
    this.text = text;
    this.direction = direction;
    this.slices = new Slices(span, { isWhole: needsWholeRange(text), isForward: direction === 'forward' });
    /** The last slice, and the position of its further lines if it has any. */
    this.slice = span;
    this.cursor = '';
    /** The explanation of each slice. @type {string[]} */
    this.accounts = [];
  }

  get hasMore() {
    return this.cursor !== '' || !this.slices.isDone;
  }

  /** Returns up to `limit` further lines. @param {number} limit @param {AbortSignal} signal */
  next(limit, signal) {
    if (this.cursor) return this.fetch(this.slice, limit, signal);
    return this.slices.next(signal, (slice, attempt) => this.fetch(slice, limit, attempt));
  }

  /** @param {Span} slice @param {number} limit @param {AbortSignal} signal */
  async fetch(slice, limit, signal) {
    const { text, direction } = this;
    const position = this.cursor ? { cursor: this.cursor } : { cursor: 'new', explain: true };
    const parameters = { ...within(slice), limit, direction, ...position };
    const { result, cursor, account } = await query(text, this.slices.span, parameters, signal);
    Object.assign(this, { slice, cursor });
    if (account) this.accounts.push(account);
    return linesOf(result, ['top', 'bottom'].includes(picker(text)) ? 'ranked' : direction);
  }
}
