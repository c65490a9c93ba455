// Follows new lines with a live tail, and resumes it at its cursor when the connection ends. Polls where no tail can be
// opened, as at a frontend without `tail_proxy_url`.

import { settings } from '../base/settings.js';
import { now } from '../time/now.js';
import { ApiError, labelNames, nanos } from './api.js';
import { linesOf } from './lines.js';
import { LINES_MAX } from './pager.js';
import { Position } from './position.js';
import { query } from './query.js';
import { overEvents, overWebSocket } from './transports.js';

/** Polling interval. */
const ASK_MS = 1000;

/** Lookback of each poll, to catch late lines. */
const LATE_MS = 10_000;

/** Delay before reconnecting. */
const AGAIN_MS = 2000;

/** The start of the reason with which the server ends the tail of a removed user or an expired token. */
const REVOKED = 'access has ended';

/** @typedef {import('./lines.js').Line} Line */

/**
 * @typedef {object} View
 * @property {(lines: Line[], dropped: number) => void} got
 * @property {(problem: string) => void} state called with an error message, or an empty string while healthy
 * @property {(caveat: string) => void} warn called if lines may be missing that nobody has counted
 */

/**
 * Follows the lines from the timestamp `start` on, except those `shown`, until `signal` aborts.
 *
 * @param {string} text @param {bigint} start @param {Line[]} shown @param {View} view @param {AbortSignal} signal
 */
export async function follow(text, start, shown, view, signal) {
  const position = new Position(`0_${start}_${nanos(now() + LATE_MS)}`, shown);
  for (const transport of settings.tenant ? [overEvents] : [overWebSocket, overEvents]) {
    await listen(transport, text, position, view, signal);
  }
  await poll(text, start, position, view, signal);
}

/**
 * Returns when `signal` aborts, or if the first connection fails.
 *
 * @param {import('./transports.js').Transport} transport @param {string} text
 * @param {Position} position @param {View} view @param {AbortSignal} signal
 */
async function listen(transport, text, position, view, signal) {
  let hasOpened = false;
  const opened = () => {
    hasOpened = true;
    view.state('');
  };
  const received = (/** @type {string} */ json) => {
    const { streams, dropped_entries: listed, dropped_count: dropped, cursor } = JSON.parse(json);
    view.got(position.accept(newestFirst(streams ?? []), cursor), dropped ?? listed?.length ?? 0);
  };
  while (!signal.aborted) {
    position.rewind();
    const request = { query: text, categorize_labels: true, fields: 'all', cursor: position.cursor };
    const reason = await transport(request, { opened, received }, signal);
    if (signal.aborted || !hasOpened) return;
    // Behind a proxy for single sign-on, tokens expire every few minutes, and the next request has a new one.
    const isRevoked = reason.startsWith(REVOKED);
    if (!isRevoked) view.state(reason || 'The connection has ended. Trying again …');
    await pause(AGAIN_MS, signal);
    // A WebSocket does not tell why it is refused.
    await labelNames({ from: now() - ASK_MS, to: now() }, undefined, signal).catch((error) => {
      if (!isRefusal(error)) return;
      throw isRevoked ? new ApiError(403, `Live has stopped, because your ${reason}.`) : error;
    });
  }
}

/** @param {string} text @param {bigint} start @param {Position} position @param {View} view @param {AbortSignal} signal */
async function poll(text, start, position, view, signal) {
  if (!signal.aborted) view.warn(`polling, which misses lines that are over ${LATE_MS / 1000} s late`);
  let from = start;
  while (!signal.aborted) {
    const moment = now();
    try {
      await readAll(text, from, moment + ASK_MS, position, view, signal);
      const settled = BigInt(nanos(moment - LATE_MS));
      if (settled > from) from = settled;
      view.state('');
    } catch (error) {
      if (signal.aborted) return;
      if (isRefusal(error)) throw error;
      view.state(/** @type {Error} */ (error).message);
    }
    await pause(ASK_MS, signal);
  }
}

/**
 * Reads a time range page by page.
 *
 * @param {string} text @param {bigint} from @param {number} to
 * @param {Position} position @param {View} view @param {AbortSignal} signal
 */
async function readAll(text, from, to, position, view, signal) {
  const end = nanos(to);
  position.rewind();
  for (let cursor = from < BigInt(end) ? 'new' : ''; cursor;) {
    const parameters = { start: String(from), end, limit: LINES_MAX, direction: 'forward', cursor };
    const page = await query(text, { from: Number(from) / 1e6, to }, parameters, signal);
    // Timestamps stand in for arrival numbers: a line is forgotten once no poll can return it.
    view.got(position.accept(newestFirst(page.result), `${from}_${from}_${end}`), 0);
    cursor = page.cursor;
  }
}

/** Returns whether trying again cannot help. @param {unknown} error */
function isRefusal(error) {
  return error instanceof ApiError && (error.status === 401 || error.status === 403);
}

/** Reverses lines that come oldest first. A sort would leave those with equal timestamps as they are. @param {import('./lines.js').Stream[]} streams */
function newestFirst(streams) {
  return linesOf(streams.toReversed(), 'forward').reverse();
}

/** @param {number} ms @param {AbortSignal} signal @returns {Promise<void>} */
function pause(ms, signal) {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal.addEventListener('abort', end);
  });
}
