// The server's clock, so that a browser with a wrong clock does not miss the newest lines.

/** Tolerated clock difference. The `Date` header has whole seconds, and responses take time to arrive. */
const TOLERANCE_MS = 5000;

let ahead = 0;

/** Returns the server's time in milliseconds since the epoch. */
export function now() {
  return Date.now() + ahead;
}

/** Updates the clock offset from a response's `Date` header. @param {Response} answer */
export function compare(answer) {
  const said = Date.parse(answer.headers.get('date') ?? '');
  if (Math.abs(said - now()) > TOLERANCE_MS) ahead = said - Date.now();
}
