// Shows how far the parts of a long search have come, and lets the user stop and continue them.

import { el, show } from '../base/dom.js';
import { parts } from '../frame/frame.js';
import { writeTime } from '../time/time.js';

/** @typedef {import('../api/slices.js').Slices} Slices */

/** A search that ends sooner shows no progress. */
const QUIET_MS = 500;

export class Progress {
  /** @param {AbortSignal} signal ends the search for good */
  constructor(signal) {
    this.signal = signal;
    this.stopping = new AbortController();
    this.continued = Promise.withResolvers();
    /** The running parts, by the verb that names them. @type {Map<string, Slices>} */
    this.running = new Map();
    this.text = el('span');
    this.meter = el('progress', { 'aria-label': 'Searched share of the time range' });
    this.button = el('button', { onclick: () => this.toggle() });
    show(parts.slices, this.meter, this.text, this.button);
    signal.addEventListener('abort', () => {
      parts.slices.hidden = true;
      this.continued.resolve(null);
    });
  }

  /**
   * Repeats `step` while `goesOn`. A stop cancels the current step, which begins again when the user continues.
   *
   * @param {string} verb @param {Slices} slices @param {() => boolean} goesOn @param {(signal: AbortSignal) => Promise<void>} step
   */
  async repeat(verb, slices, goesOn, step) {
    this.running.set(verb, slices);
    const timer = setTimeout(() => this.draw(true), QUIET_MS);
    try {
      while (goesOn()) {
        const stopped = this.stopping.signal;
        this.draw();
        await step(AbortSignal.any([this.signal, stopped])).catch((error) => {
          if (!stopped.aborted) throw error;
          return this.continued.promise;
        });
        this.signal.throwIfAborted();
      }
    } finally {
      clearTimeout(timer);
      this.running.delete(verb);
      this.draw();
    }
  }

  toggle() {
    if (this.stopping.signal.aborted) {
      this.stopping = new AbortController();
      this.continued.resolve(null);
    } else {
      this.continued = Promise.withResolvers();
      this.stopping.abort();
      parts.progress.hidden = true;
    }
    this.draw();
  }

  draw(isDue = !parts.slices.hidden) {
    if (this.signal.aborted) return;
    const isStopped = this.stopping.signal.aborted;
    const time = (/** @type {number} */ ms) => writeTime(Math.floor(ms / 1000) * 1000);
    const gaps = [...this.running].map(
      ([verb, { rest }]) => `Not ${verb} yet: ${time(rest.from)} to ${time(rest.to)}.`,
    );
    parts.slices.hidden = !isDue || !gaps.length;
    this.meter.value = Math.min(1, ...[...this.running.values()].map(({ share }) => share));
    this.text.textContent = (isStopped ? 'Stopped. ' : '') + gaps.join(' ');
    this.button.textContent = isStopped ? 'Continue' : 'Stop';
  }
}
