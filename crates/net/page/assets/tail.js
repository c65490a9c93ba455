// Receives new lines over a WebSocket, like Grafana and logcli. Falls back to polling every second, because browsers
// cannot set the tenant header on a WebSocket and some proxies block them.

import { ask, nanos, tailAddress } from './api.js';
import { linesOf, onlyNew } from './lines.js';
import { now } from './now.js';
import { settings } from './settings.js';

/** Polling interval without a WebSocket. */
const ASK_MS = 1000;

/** Lookback of each poll, to catch late lines. */
const LATE_MS = 5000;

/** Maximum number of lines per message or response. */
const LIMIT = 1000;

/** Delay before reconnecting. */
const AGAIN_MS = 2000;

/** @typedef {import('./lines.js').Line} Line */

/**
 * Follows `query` until `signal` aborts.
 *
 * @param {string} query
 * @param {number} since
 * @param {(lines: Line[], dropped: number) => void} got
 * @param {(problem: string) => void} state called with an error message, or an empty string while healthy
 * @param {AbortSignal} signal
 */
export async function follow(query, since, got, state, signal) {
  let isPossible = !settings.tenant;
  while (!signal.aborted) {
    if (isPossible) {
      const { opened, reason } = await listen(
        query,
        since,
        (lines, dropped) => {
          since = Math.max(since, ...lines.map((line) => line.ms + 0.001));
          got(lines, dropped);
        },
        () => state(''),
        signal,
      );
      if (signal.aborted) return;
      isPossible = opened;
      if (opened) {
        state(reason || 'The connection has ended. Trying again …');
        await pause(AGAIN_MS, signal);
      }
    } else {
      await poll(query, since, got, state, signal);
    }
  }
}

/**
 * @param {string} query @param {number} since @param {(lines: Line[], dropped: number) => void} got @param {() => void} open @param {AbortSignal} signal
 * @returns {Promise<{ opened: boolean, reason: string }>} resolves when the connection closes
 */
function listen(query, since, got, open, signal) {
  return new Promise((resolve) => {
    let opened = false;
    const parameters = { query, start: nanos(since), limit: LIMIT, categorize_labels: true };
    const socket = new WebSocket(tailAddress(parameters));
    signal.addEventListener('abort', () => socket.close(), { once: true });
    socket.onopen = () => {
      opened = true;
      open();
    };
    socket.onmessage = ({ data }) => {
      const { streams, dropped_entries: dropped } = JSON.parse(data);
      got(linesOf(streams ?? []), dropped?.length ?? 0);
    };
    socket.onclose = ({ reason }) => resolve({ opened, reason });
  });
}

/** @param {string} query @param {number} since @param {(lines: Line[], dropped: number) => void} got @param {(problem: string) => void} state @param {AbortSignal} signal */
async function poll(query, since, got, state, signal) {
  /** @type {Line[]} */
  let known = [];
  // End of the last polled range. It may be long ago after an outage or in a background tab.
  let seen = since;
  while (!signal.aborted) {
    const moment = now();
    try {
      const parameters = {
        query,
        start: nanos(Math.max(since, seen - LATE_MS)),
        end: nanos(moment + 1000),
        limit: LIMIT,
      };
      const answer = await ask('loki/api/v1/query_range', parameters, signal);
      const found = linesOf(answer.data.result);
      const lines = onlyNew(found, known);
      known = found;
      seen = moment;
      state('');
      // A full response omits an unknown number of older lines, so no drop count is reported.
      got(lines, 0);
    } catch (error) {
      if (signal.aborted) return;
      state(/** @type {Error} */ (error).message);
    }
    await pause(ASK_MS, signal);
  }
}

/** @param {number} ms @param {AbortSignal} signal @returns {Promise<void>} */
function pause(ms, signal) {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    signal.addEventListener(
      'abort',
      () => {
        clearTimeout(timer);
        resolve();
      },
      { once: true },
    );
  });
}
