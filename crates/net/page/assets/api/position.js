// The progress of a live tail: where to resume it, and which lines the server may then send again.

import { keyOf } from './lines.js';

/** Lines that are remembered even before the cursor, since a slow replica or a retried push can repeat them. */
const RECENT_MIN = 10_000;

/** Maximum number of remembered lines. The server moves the cursor, or ends the tail, before it has sent as many. */
const RECENT_MAX = 2_000_000;

/** @typedef {import('./lines.js').Line} Line */

export class Position {
  /** @param {string} cursor @param {Line[]} shown */
  constructor(cursor, shown) {
    this.cursor = cursor;
    /** Hashes of the last messages' lines, which arrived no later than `sent`. @type {{ sent: bigint, hashes: number[] }[]} */
    this.recent = [];
    this.size = 0;
    /** Lines of earlier connections that this one may repeat, counted by hash. @type {Map<number, number>} */
    this.repeats = new Map();
    this.accept(shown, cursor);
  }

  /** Call before each connection. */
  rewind() {
    this.repeats.clear();
    for (const { hashes } of this.recent) {
      for (const hash of hashes) this.repeats.set(hash, (this.repeats.get(hash) ?? 0) + 1);
    }
  }

  /** Takes a message, and returns its lines that are new. @param {Line[]} lines @param {string} cursor */
  accept(lines, cursor) {
    this.cursor = cursor;
    const [from, , sent] = cursor.split('_').map(BigInt);
    /** @type {number[]} */
    const hashes = [];
    const fresh = lines.filter((line) => {
      const hash = hashOf(line);
      const repeats = this.repeats.get(hash);
      if (repeats) this.repeats.set(hash, repeats - 1);
      else hashes.push(hash);
      return !repeats;
    });
    if (hashes.length) this.recent.push({ sent, hashes });
    this.size += hashes.length;
    while (this.size > RECENT_MAX || (this.size > RECENT_MIN && this.recent[0].sent < from)) {
      this.size -= this.recent[0].hashes.length;
      this.recent.shift();
    }
    return fresh;
  }
}

/** Returns a hash of 53 bits, because the lines themselves would take too much memory. @param {Line} line */
function hashOf(line) {
  const text = keyOf(line);
  let low = 1;
  let high = 2;
  for (let i = 0; i < text.length; i++) {
    low = Math.imul(low ^ (low >>> 15) ^ text.charCodeAt(i), 0x9e3779b1);
    high = Math.imul(high ^ (high >>> 13) ^ text.charCodeAt(i), 0x85ebca6b);
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}
