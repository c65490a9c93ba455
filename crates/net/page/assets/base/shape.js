// The outer shape of a metric query: its operations, its windows, and whether it counts lines.

import { tokens } from './logql.js';

/** @typedef {{ left: string, name: string, right: string }} Operation */

/** Binary operators, the loosest first. */
const LEVELS = [['or'], ['and', 'unless'], ['>', '<', '>=', '<=', '==', '!='], ['+', '-'], ['*', '/', '%'], ['^']];

const COUNTS = ['count_over_time', 'bytes_over_time', 'rate', 'bytes_rate'];
const AGGREGATIONS = ['sum', 'min', 'max', 'avg'];

/** @type {Record<string, number>} */
const UNITS_MS = { ns: 1e-6, us: 1e-3, ms: 1, s: 1e3, m: 60e3, h: 3600e3, d: 86400e3, w: 604800e3, y: 365 * 86400e3 };

/** Returns the tokens in lower case and without comments, each with the number of brackets around it. @param {string} text */
function nested(text) {
  let depth = 0;
  const code = tokens(text).filter(({ kind }) => kind !== 'comment');
  return code.map((token) => {
    if (')]}'.includes(token.text)) depth -= 1;
    return { ...token, text: token.text.toLowerCase(), depth: '([{'.includes(token.text) ? depth++ : depth };
  });
}

/** Returns the tokens in lower case with spaces between them, and without strings. @param {string} text */
export function codeIn(text) {
  return nested(text)
    .flatMap((token) => (token.kind === 'string' ? [] : [token.text]))
    .join(' ');
}

/** Returns `text` without the parentheses and comments around it. @param {string} text @returns {string} */
export function bare(text) {
  const all = nested(text);
  const [first, last] = [all[0], all[all.length - 1]];
  if (!first) return '';
  const isWrapped = first.text === '(' && last.text === ')' && all.filter(({ depth }) => depth === 0).length === 2;
  return isWrapped ? bare(text.slice(first.end, last.start)) : text.slice(first.start, last.end);
}

/** Undoes the layout of `format_query`. @param {string} query */
export function oneLine(query) {
  const parts = nested(query).map(({ text, start, end }, at, all) => {
    const isTight = at === 0 || start === all[at - 1].end || all[at - 1].text === '(' || text === ')';
    return (isTight ? '' : ' ') + query.slice(start, end);
  });
  return parts.join('');
}

/** Returns the value of a number, or NaN for any other expression. @param {string} text */
export function numberIn(text) {
  return Number(bare(text).replace(/\s/g, '') || NaN);
}

/** Returns whether an expression has no series, like `60 * 60`. @param {string} text */
export function isScalar(text) {
  return !/\{|\bvector\b/.test(codeIn(text));
}

/** Returns the binary operation that is applied last, if any. @param {string} query */
export function operation(query) {
  const text = bare(query);
  // Other signs belong to a number.
  const operators = nested(text).filter(
    ({ depth }, at, all) => depth === 0 && /^(\)|\d[\d.]*(e\d+)?)$/i.test(all[at - 1]?.text ?? ''),
  );
  const found = LEVELS.map((names) => operators.findLast((token) => names.includes(token.text))).find(Boolean);
  return found && { left: bare(text.slice(0, found.start)), name: found.text, right: bare(text.slice(found.end)) };
}

/**
 * Prints an operation with changed operands.
 *
 * @param {Operation} found @param {(operand: string) => string} change
 */
export function withOperands({ left, name, right }, change) {
  const operands = [left, right].map(change);
  return operands.map((operand) => (operation(operand) ? `(${operand})` : operand)).join(` ${name} `);
}

/** Separates the modifiers of an operation, such as `on (pod)`, from its operands. @param {Operation} found */
export function sidesOf(found) {
  const modifiers = /^(bool\b ?)?((?:on|ignoring) ?\([^)]*\) ?)?(?:group_(?:left|right) ?(?:\([\w, ]*\))?)?(.*)/is;
  const [, bool, matching = '', right = ''] = modifiers.exec(oneLine(found.right)) ?? [];
  return { left: oneLine(found.left), right: bare(right), matching, isBool: Boolean(bool) };
}

/**
 * Returns the division of series by series that `query` is, apart from calculations with numbers such as `1 - …` or `… * 100`.
 * `sign` is -1 if those turn it upside down.
 *
 * @param {string} query @returns {{ left: string, right: string, matching: string, sign: number } | undefined}
 */
export function ratioIn(query) {
  const found = operation(query);
  if (!found || !'+-*/'.includes(found.name)) return undefined;
  const { name } = found;
  const { left, right, matching } = sidesOf(found);
  if (!isScalar(left) && !isScalar(right)) return name === '/' ? { left, right, matching, sign: 1 } : undefined;
  const isFirst = isScalar(right);
  const ratio = ratioIn(isFirst ? left : right);
  const factor = name === '*' || (name === '/' && isFirst) ? Math.sign(numberIn(isFirst ? right : left)) : NaN;
  const sign = name === '+' ? 1 : name === '-' ? (isFirst ? 1 : -1) : factor;
  return ratio && sign ? { ...ratio, sign: ratio.sign * sign } : undefined;
}

/** Returns the operation if `query` ends in a comparison with a number. @param {string} query */
export function comparison(query) {
  const found = operation(query);
  if (!found || !LEVELS[2].includes(found.name) || /^bool\b/i.test(found.right)) return undefined;
  return [found.left, found.right].some((side) => !Number.isNaN(numberIn(side))) ? found : undefined;
}

/** Takes a call such as `sum by (pod) (…)` apart. @param {string} query */
export function call(query) {
  const text = bare(query);
  const outer = nested(text).filter(({ depth }) => depth === 0);
  const form = outer.map((token) => token.text).join(' ');
  if (!/^\w+( (by|without) \( \))? \( \)( (by|without) \( \))?$/.test(form)) return undefined;
  const inside = (/** @type {number} */ at) => text.slice(outer[at].end, outer[at + 1].start).trim();
  const grouping = outer.findIndex((token) => token.text === 'by' || token.text === 'without');
  const [word, labels] = grouping > 0 ? [outer[grouping].text, inside(grouping + 1)] : ['', ''];
  return { name: outer[0].text, argument: inside(grouping === 1 ? 4 : 1), grouping: word, labels };
}

/** Splits the argument of a call at its first comma. Later ones may belong to a pipeline. @param {string} argument */
export function argumentsOf(argument) {
  const comma = nested(argument).find(({ text, depth }) => text === ',' && depth === 0);
  return comma ? [argument.slice(0, comma.start), argument.slice(comma.end)].map(bare) : [argument];
}

/**
 * Returns whether `query` counts lines or bytes, and if so, whether it has one series without labels. Ratios do not count.
 *
 * @param {string} query @returns {'single' | 'grouped' | undefined}
 */
export function countIn(query) {
  const found = operation(query);
  if (found) {
    const { left, name, right } = found;
    const counts = [left, right].filter((side) => Number.isNaN(numberIn(side))).map(countIn);
    const isScaled = (name === '*' && counts.length === 1) || (name === '/' && !Number.isNaN(numberIn(right)));
    if (!(name === '+' || name === '-' || isScaled) || !counts.every(Boolean)) return undefined;
    return counts.includes('grouped') ? 'grouped' : counts[0];
  }
  const { name = '', argument = '', grouping = '', labels = '' } = call(query) ?? {};
  const isByNothing = grouping === 'by' && !labels;
  if (COUNTS.includes(name)) return 'grouped';
  if (name === 'approx_count_distinct') return isByNothing ? 'single' : 'grouped';
  if (name !== 'count' && !(AGGREGATIONS.includes(name) && countIn(argument))) return undefined;
  return isByNothing || !grouping ? 'single' : 'grouped';
}

/** Returns whether any part of `query` counts lines or bytes. @param {string} query */
export function hasCounts(query) {
  return nested(query).some(({ text }, at, all) => COUNTS.includes(text) && all[at + 1]?.text === '(');
}

/** Returns each `[…]` of a query, and the offset after it. `ms` is NaN for a variable. @param {string} query */
export function windowsIn(query) {
  return nested(query).flatMap(({ text, start }) => {
    if (text !== '[') return [];
    const end = query.indexOf(']', start) + 1 || query.length;
    const [, sign, shift = ''] = /^offset (- )?([\w.]+)/.exec(codeIn(query.slice(end))) ?? [];
    const offset = (sign ? -1 : 1) * lengthOf(shift) || 0;
    return [{ start, end, ms: lengthOf(query.slice(start + 1, end - 1)), offset }];
  });
}

/** Returns the tokens of the stages before or after each `[…]`, from the end of the selector on. @param {string} query */
export function pipelinesIn(query) {
  const all = nested(query);
  return all.flatMap(({ text, depth }, window) => {
    // Inner queries have more brackets around them than the selector.
    const open = all.findLastIndex((token, at) => at < window && token.text === '(' && token.depth < depth);
    const close = all.findIndex((token, at) => at > window && token.depth < depth);
    const selector = all.findIndex((token, at) => at > open && token.text === '}');
    if (text !== '[' || close < 0 || selector < 0 || selector > window) return [];
    const after = all.findIndex((token, at) => at > window && at < close && /^[|!]/.test(token.text));
    const [from, to] = after < 0 ? [selector, window] : [after - 1, close];
    return [all.slice(from, to).filter((token) => token.depth >= all[from].depth)];
  });
}

/** Replaces each `[…]`. @param {string} query @param {(window: string, at: number) => string} replace */
export function withWindows(query, replace) {
  return windowsIn(query).reduceRight(
    (text, { start, end }, at) => text.slice(0, start) + replace(text.slice(start, end), at) + text.slice(end),
    query,
  );
}

/** Returns the milliseconds of a duration such as `1h30m`, or NaN. @param {string} text */
export function lengthOf(text) {
  if (!/^([\d.]+([num]s|[smhdwy]))+$/.test(text.trim())) return NaN;
  return [...text.matchAll(/([\d.]+)([num]s|\w)/g)].reduce((sum, [, n, unit]) => sum + Number(n) * UNITS_MS[unit], 0);
}
