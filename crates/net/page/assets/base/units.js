// The unit of a metric query, and its values in that unit. Only functions and conversions give a unit, never a field's name.

import { exact, short } from './numbers.js';
import { argumentsOf, call, codeIn, isScalar, operation, sidesOf, windowsIn } from './shape.js';

/**
 * @typedef {object} Unit
 * @property {string} name such as `lines`, `bytes` or `seconds`. It is empty if the query does not tell
 * @property {string} per `second`, a window such as `5m` for a sum, or nothing
 */

/** @type {Unit} */
const NONE = { name: '', per: '' };

/** The functions whose result has the unit of their series, or of their unwrapped values. */
const KEEPS_SERIES = /^(sum|avg|min|max|stddev|(approx_)?topk|bottomk|sort(_desc)?|label_replace)$/;
const KEEPS_VALUES = /^(avg|min|max|first|last|stddev|quantile)_over_time$/;

/** The symbols of a unit, each a thousand times the last, and the place of the unit itself. */
const SCALES = new Map([
  ['bytes', { symbols: ['B', 'kB', 'MB', 'GB', 'TB', 'PB'], base: 0 }],
  ['seconds', { symbols: ['ns', 'µs', 'ms', 's'], base: 3 }],
]);

/** @param {string} query without variables @returns {Unit} */
export function unitOf(query) {
  const found = operation(query);
  if (found) return unitOfOperation(found);
  const { name = '', argument = '' } = call(query) ?? {};
  if (KEEPS_SERIES.test(name)) return unitOf(argumentsOf(argument).find((text) => !isScalar(text)) ?? '');
  if (name === 'count') return { name: 'number of series', per: '' };
  const [window] = windowsIn(argument);
  if (!window) return NONE;
  const per = name.includes('rate') ? 'second' : argument.slice(window.start + 1, window.end - 1).trim();
  if (countsDistinct(query) && /^(count_over_time|approx_count_distinct)$/.test(name))
    return { name: 'distinct values', per };
  const unwrap = /\| unwrap (?:(\w+) \()?/.exec(codeIn(argument));
  const values = !unwrap?.[1] ? '' : unwrap[1] === 'bytes' ? 'bytes' : 'seconds';
  if (KEEPS_VALUES.test(name)) return { name: values, per: '' };
  if (/^(sum_over_time|rate|rate_counter)$/.test(name) && unwrap) return { name: values, per };
  if (name === 'count_over_time' || name === 'rate') return { name: 'lines', per };
  return name.startsWith('bytes_') ? { name: 'bytes', per } : NONE;
}

/** A factor or a ratio makes another unit, such as milliseconds or a share. @param {import('./shape.js').Operation} found */
function unitOfOperation(found) {
  const { left, right, isBool } = sidesOf(found);
  if (isBool || '*/%^'.includes(found.name)) return NONE;
  if (found.name === 'and' || found.name === 'unless') return unitOf(left);
  const sides = [left, right].filter((side) => !isScalar(side) && call(side)?.name !== 'vector');
  const [first = NONE, second = first] = sides.map(unitOf);
  const isComparison = /[<>=]/.test(found.name);
  return isComparison || (first.name === second.name && first.per === second.per) ? first : NONE;
}

/** Returns whether a query counts distinct values, also by the alias for Grafana. @param {string} query */
export function countsDistinct(query) {
  return /\bapprox_count_distinct \(|\| __distinct__ =/.test(codeIn(query));
}

/** Names a unit, as in `Lines per 5m`. @param {Unit} unit */
export function titleOf({ name, per }) {
  const title = `${name}${per && ` per ${per}`}`.trim();
  return title.charAt(0).toUpperCase() + title.slice(1);
}

/**
 * Formats a value with the digits that tell it from others within `spread`, or without one as the label of an axis.
 *
 * @param {number} value @param {Unit} unit @param {number} [spread]
 */
export function inUnit(value, { name, per }, spread) {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'NaN' : value > 0 ? '∞' : '-∞';
  const scale = SCALES.get(name);
  if (!scale) return spread === undefined ? short(value, 12) : exact(value, spread);
  const power = value ? Math.floor(Math.log10(Math.abs(value)) / 3 + 1e-12) : 0;
  const at = Math.max(0, Math.min(scale.symbols.length - 1, scale.base + power));
  const size = 1000 ** (at - scale.base);
  const number = exact(Number((value / size).toPrecision(12)), (spread ?? Math.abs(value) / 1e9) / size);
  return `${number} ${scale.symbols[at]}${per === 'second' ? '/s' : ''}`;
}
