// Cuts a long time range into slices that each take a few seconds, so that none meets the server's timeout.

import { ApiError } from './api.js';

/** @typedef {import('../time/time.js').Span} Span */

/** Length of the first slice, and of the shortest. */
const FIRST_MS = 3600e3;
const SHORTEST_MS = 1000;

/** The time that a slice should take, and the most by which the next one is longer or shorter. */
const TARGET_MS = 2000;
const FACTOR = 8;

/** A slice that takes longer is given up for a shorter one. Dense hours may follow empty days. */
const TIMEOUT_MS = 15e3;

export class Slices {
  /**
   * @param {Span} span
   * @param {{ isWhole: boolean, isForward?: boolean, step?: number }} options slices meet at multiples of `step`, unless
   *   they are shorter
   */
  constructor(span, { isWhole, isForward = false, step = SHORTEST_MS }) {
    this.span = span;
    this.isWhole = isWhole;
    this.isForward = isForward;
    this.step = step;
    /** The times that no slice has covered. */
    this.rest = { ...span };
    this.length = isWhole ? Infinity : FIRST_MS;
    this.timeout = TIMEOUT_MS;
  }

  get isDone() {
    return this.rest.from >= this.rest.to;
  }

  /** The share of the range that is covered. */
  get share() {
    return 1 - (this.rest.to - this.rest.from) / (this.span.to - this.span.from);
  }

  /**
   * Runs `work` on the next slice.
   *
   * @template T @param {AbortSignal} signal @param {(slice: Span, signal: AbortSignal) => Promise<T>} work
   */
  async next(signal, work) {
    for (;;) {
      const slice = this.cut();
      const length = slice.to - slice.from;
      const canShrink = !this.isWhole && length > 2 * SHORTEST_MS;
      const attempt = new AbortController();
      const timer = canShrink ? setTimeout(() => attempt.abort(), this.timeout) : 0;
      const begun = performance.now();
      try {
        const result = await work(slice, AbortSignal.any([signal, attempt.signal]));
        this.rest = this.isForward ? { ...this.rest, from: slice.to } : { ...this.rest, to: slice.from };
        // On a server that is slow for any length, shorter slices would only be more of them.
        this.length *= Math.max(1, Math.min(FACTOR, TARGET_MS / (performance.now() - begun)));
        return result;
      } catch (error) {
        if (signal.aborted || !canShrink || !(attempt.signal.aborted || isTooLong(error))) throw error;
        this.length = Math.max(SHORTEST_MS, length / FACTOR);
        if (attempt.signal.aborted) this.timeout *= 2;
      } finally {
        clearTimeout(timer);
        attempt.abort();
      }
    }
  }

  /** @returns {Span} */
  cut() {
    const { from, to } = this.rest;
    if (to - from <= 2 * this.length) return { from, to };
    const unit = this.length >= this.step ? this.step : SHORTEST_MS;
    if (this.isForward) return { from, to: Math.ceil((from + this.length) / unit) * unit };
    return { from: Math.floor((to - this.length) / unit) * unit, to };
  }
}

/** @param {unknown} error */
function isTooLong(error) {
  return error instanceof ApiError && (error.status === 504 || error.code === 'length_limit');
}
