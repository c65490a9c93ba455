// Renders the text of a line with ANSI colours and highlighted search terms.

import { el } from '../base/dom.js';

/** @typedef {{ text: string, style: string }} Run `style` has the classes of the text */
/** @typedef {[start: number, end: number]} Match */

/** Maximum number of characters of a collapsed line before its first match, and from there on. An expanded line shows all. */
const SHOWN_MAX = 4000;

/** Number of characters that stay in view before and after the first match. */
const BEFORE = 14;
const AFTER = 8;

// biome-ignore lint/suspicious/noControlCharactersInRegex: ANSI escape sequences begin with one
const ESCAPE = /\x1b\[([\d;:]*)([A-Za-z])|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)/g;

/** Strips ANSI escape sequences. @param {string} text */
export function plain(text) {
  return text.replace(ESCAPE, '');
}

/** Returns the number of characters that a text is wide. Those of East Asia and emoji take two. @param {string} text */
export function widthOf(text) {
  return (
    text.length + (text.match(/[\u1100-\u115f\u2600-\u27bf\u2e80-\ud7a3\uf900-\ufaff\uff00-\uff60]/g)?.length ?? 0)
  );
}

/** Returns the matches in a text. @param {string} text @param {string[]} marked regular expressions @returns {Generator<Match>} */
function* matchesIn(text, marked) {
  if (!marked.length) return;
  for (const { 0: found, index } of text.matchAll(new RegExp(marked.join('|'), 'gu')))
    if (found) yield [index, index + found.length];
}

/** @param {string} text @param {string[]} marked */
export function hasMatch(text, marked) {
  return !matchesIn(plain(text), marked).next().done;
}

/** Returns the first match in a line's text, metadata or labels, with the text around it. @param {import('../api/lines.js').Line} line @param {string[]} marked */
export function excerpt(line, marked) {
  // A match may lie within an escape sequence, such as the address of a terminal's link.
  const text = hasMatch(line.text, marked) ? plain(line.text) : line.text.replaceAll('\x1b', '␛');
  const [match] = matchesIn(text, marked);
  if (match) {
    const [from, to] = [boundary(text, match[0] - BEFORE), boundary(text, match[1] + AFTER)];
    return `${from ? '…' : ''}${text.slice(from, to)}${to < text.length ? '…' : ''}`;
  }
  const pairs = [line.metadata, line.parsed, line.stream].flatMap(Object.entries);
  return pairs.find(([, value]) => hasMatch(value, marked))?.join('=') ?? '';
}

/** Returns the nearest offset in `text` that is not within a character. @param {string} text @param {number} at */
function boundary(text, at) {
  return Math.max(0, Math.min(text.length, /[\udc00-\udfff]/.test(text[at] ?? '') ? at - 1 : at));
}

/** Renders all of a text. @param {string} text @param {string[]} marked */
export function painted(text, marked) {
  const runs = runsOf(text);
  return rendered(runs, [...matchesIn(plain(text), marked)], 0, Infinity, true);
}

/**
 * Renders the text of a collapsed row or cell. The text before the first match gives way if the match would lie beyond
 * the edge. The stylesheet decides that, so it follows every change of width without a measurement.
 *
 * @param {string} text @param {string} quiet follows in a paler colour @param {string[]} marked @param {boolean} hasBreaks
 */
export function collapsed(text, quiet, marked, hasBreaks) {
  const runs = [...runsOf(text), { text: plain(quiet), style: 'quiet' }];
  const whole = runs.map((run) => run.text).join('');
  const [[start, end] = [0, 0]] = matchesIn(whole, marked);
  const last = boundary(whole, start + SHOWN_MAX);
  const matches = [...matchesIn(whole.slice(0, Math.max(last, end)), marked)];
  const part = (/** @type {number} */ from, /** @type {number} */ to, isCut = false) => [
    ...rendered(runs, matches, from, to, hasBreaks),
    isCut && '…',
  ];
  const tail = part(start, last, last < whole.length);
  if (!end) return tail;

  const near = boundary(whole, start - BEFORE);
  // Begin with a whole word if one is near.
  const lead = near && near + (/^\S*\s+(?=\S)/.exec(whole.slice(near, start))?.[0].length ?? 0);
  const width = (/** @type {number} */ from, /** @type {number} */ to) =>
    widthOf(oneLine(whole.slice(from, to)).replaceAll('\t', ' '.repeat(8)));
  const kept = width(start, end + AFTER) + (end + AFTER < whole.length ? 1 : 0);
  const head = el(
    'span',
    { class: 'yields' },
    ...part(0, Math.min(lead, boundary(whole, SHOWN_MAX)), lead > SHOWN_MAX),
  );
  head.style.setProperty('--kept', `${width(lead, start) + kept}ch`);
  const before = el('span', { class: 'yields' }, ...part(lead, start));
  before.style.setProperty('--kept', `${kept + Math.min(2, lead)}ch`);
  return [head, before, ...tail];
}

/** @param {string} text */
function oneLine(text) {
  return text.replace(/\s+/g, (space) => (/[\r\n]/.test(space) ? ' ↵ ' : space));
}

/** Cuts a text at its escape sequences. @param {string} text */
function runsOf(text) {
  /** @type {Run[]} */
  const runs = [];
  let style = { colour: '', bold: false, dim: false, italic: false, underline: false };
  let last = 0;
  const push = (/** @type {string} */ part) => {
    const { colour, ...flags } = style;
    const names = Object.entries(flags).flatMap(([name, isSet]) => (isSet ? [name] : []));
    if (part) runs.push({ text: part, style: [colour, ...names].join(' ').trim() });
  };
  for (const match of text.matchAll(ESCAPE)) {
    push(text.slice(last, match.index));
    last = match.index + match[0].length;
    if (match[2] === 'm') style = styled(style, match[1].split(/[;:]/).map(Number));
  }
  push(text.slice(last));
  return runs;
}

/**
 * @template {{ colour: string, bold: boolean, dim: boolean, italic: boolean, underline: boolean }} S
 * @param {S} style
 * @param {number[]} codes
 * @returns {S}
 */
function styled(style, codes) {
  let next = { ...style };
  for (let at = 0; at < codes.length; at += 1) {
    const code = codes[at];
    if (code === 0) next = { ...next, colour: '', bold: false, dim: false, italic: false, underline: false };
    else if (code === 1) next.bold = true;
    else if (code === 2) next.dim = true;
    else if (code === 3) next.italic = true;
    else if (code === 4) next.underline = true;
    else if (code === 22) next.bold = next.dim = false;
    else if (code === 23) next.italic = false;
    else if (code === 24) next.underline = false;
    else if (code === 39) next.colour = '';
    else if (code >= 30 && code <= 37) next.colour = `ansi${code - 30}`;
    else if (code >= 90 && code <= 97) next.colour = `ansi${code - 82}`;
    else if (code === 38 || code === 48) {
      // A 256-colour or RGB code. Only the first sixteen of the 256 colours have a class.
      const named = code === 38 && codes[at + 1] === 5 && codes[at + 2] < 16;
      if (named) next.colour = `ansi${codes[at + 2]}`;
      at += codes[at + 1] === 5 ? 2 : 4;
    }
  }
  return next;
}

/**
 * Renders the characters of `runs` between two offsets. A match may span several runs.
 *
 * @param {Run[]} runs @param {Match[]} matches @param {number} from @param {number} to @param {boolean} hasBreaks
 */
function rendered(runs, matches, from, to, hasBreaks) {
  /** @type {(Node | string)[]} */
  const out = [];
  let [offset, next] = [0, 0];
  for (const { text, style } of runs) {
    const stop = Math.min(to, offset + text.length);
    const nodes = [];
    for (let at = Math.max(from, offset); at < stop;) {
      while (matches[next]?.[1] <= at) next += 1;
      const [start, end] = matches[next] ?? [stop, stop];
      const until = Math.min(stop, start <= at ? end : start);
      const piece = text.slice(at - offset, until - offset);
      const shown = hasBreaks ? piece : oneLine(piece);
      nodes.push(start <= at ? el('mark', null, shown) : shown);
      at = until;
    }
    if (nodes.length) out.push(...(style ? [el('span', { class: style }, ...nodes)] : nodes));
    offset += text.length;
  }
  return out;
}
