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
  return scaled(n, 3, [' B', ' kB', ' MB', ' GB', ' TB', ' PB']);
}

/** Formats compactly, with at most `digits` digits. @param {number} n */
export function short(n, digits = 3) {
  if (!Number.isFinite(n)) return String(n);
  if (n !== 0 && Math.abs(n) < 1e-4) return Number(n.toPrecision(digits)).toExponential();
  return (n < 0 ? '-' : '') + scaled(Math.abs(n), digits, ['', 'k', 'M', 'G', 'T', 'P']);
}

/** Formats a value with the digits that tell it from others within `spread` of it, and from a round number. @param {number} n */
export function exact(n, spread = 0) {
  if (!Number.isFinite(n)) return '–';
  const size = Math.abs(n);
  const nines = size.toExponential(11).replace('.', '').search(/[^9]/);
  const needed = [3 + nines, Math.log10(size) + 1, spread > 0 ? Math.log10(size / spread) + 3 : 0];
  const digits = Number(n.toPrecision(6)) === n ? 6 : Math.min(12, Math.floor(Math.max(...needed)));
  if (size < 1e-4) return short(n, digits);
  return n.toLocaleString('en', { maximumSignificantDigits: size >= 1e12 ? 16 : digits }).replaceAll(',', '\u202f');
}

/** @param {number} seconds */
export function seconds(seconds) {
  return seconds < 1 ? `${Math.max(1, Math.round(seconds * 1000))} ms` : `${seconds.toFixed(1)} s`;
}

/** @param {number} n @param {number} digits @param {string[]} units each a thousand times the last */
function scaled(n, digits, units) {
  const rounded = Number(n.toPrecision(digits));
  const at = Math.max(0, Math.min(units.length - 1, Math.floor(Math.log10(rounded) / 3)));
  return `${Number((rounded / 1000 ** at).toPrecision(digits))}${units[at]}`;
}
