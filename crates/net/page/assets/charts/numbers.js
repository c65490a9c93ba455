// Number formatting.

/** Formats with thousands separators. @param {number} n */
export function count(n) {
  return n.toLocaleString('en').replaceAll(',', '\u202f');
}

/** `1 line`, `2 lines`. @param {number} n @param {string} one */
export function several(n, one) {
  return `${count(n)} ${one}${n === 1 ? '' : 's'}`;
}

/** Formats a share. Only none is 0%, and only all is 100%. @param {number} share */
export function percent(share) {
  if (share > 0 && share < 0.01) return '<1%';
  return share < 1 && share > 0.99 ? '>99%' : `${Math.round(100 * share)}%`;
}

/** @param {number} n */
export function bytes(n) {
  return scaled(n, 1000, [' B', ' kB', ' MB', ' GB', ' TB', ' PB']);
}

/** Formats compactly, for axes and table cells. @param {number} n */
export function short(n) {
  if (!Number.isFinite(n)) return String(n);
  if (n !== 0 && Math.abs(n) < 0.01) return n.toExponential(1);
  return (n < 0 ? '-' : '') + scaled(Math.abs(n), 1000, ['', 'k', 'M', 'G', 'T', 'P']);
}

/** @param {number} seconds */
export function seconds(seconds) {
  return seconds < 1 ? `${Math.max(1, Math.round(seconds * 1000))} ms` : `${seconds.toFixed(1)} s`;
}

/** @param {number} n @param {number} base @param {string[]} units */
function scaled(n, base, units) {
  let at = 0;
  while (n >= base && at < units.length - 1) {
    n /= base;
    at += 1;
  }
  return `${Number(n.toPrecision(3))}${units[at]}`;
}
