// Renders the text of a line with ANSI colours and highlighted search terms.

import { el } from '../base/dom.js';

/** Maximum number of characters shown of a collapsed line. An expanded line shows all. */
const SHOWN_MAX = 4000;

// biome-ignore lint/suspicious/noControlCharactersInRegex: ANSI escape sequences begin with one
const ESCAPE = /\x1b\[([\d;:]*)([A-Za-z])|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)/g;

/** Strips ANSI escape sequences. @param {string} text */
export function plain(text) {
  return text.replace(ESCAPE, '');
}

/**
 * @param {string} text
 * @param {string[]} marked regular expressions
 * @param {boolean} [whole]
 * @returns {(Node | string)[]}
 */
export function painted(text, marked, whole = false) {
  const shown = whole || text.length <= SHOWN_MAX ? text : `${text.slice(0, SHOWN_MAX)}…`;
  if (!shown.includes('\x1b')) return withMarks(shown, marked);
  /** @type {(Node | string)[]} */
  const out = [];
  let style = { colour: '', bold: false, dim: false, italic: false, underline: false };
  let last = 0;
  const push = (/** @type {string} */ part) => {
    if (!part) return;
    const names = [
      style.colour,
      style.bold && 'bold',
      style.dim && 'dim',
      style.italic && 'italic',
      style.underline && 'underline',
    ];
    const name = names.filter(Boolean).join(' ');
    out.push(...(name ? [el('span', { class: name }, ...withMarks(part, marked))] : withMarks(part, marked)));
  };
  for (const match of shown.matchAll(ESCAPE)) {
    push(shown.slice(last, match.index));
    last = match.index + match[0].length;
    if (match[2] === 'm') style = styled(style, match[1].split(/[;:]/).map(Number));
  }
  push(shown.slice(last));
  return out;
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

/** @param {string} text @param {string[]} marked @returns {(Node | string)[]} */
function withMarks(text, marked) {
  if (!marked.length) return [text];
  const pattern = new RegExp(marked.join('|'), 'gu');
  /** @type {(Node | string)[]} */
  const out = [];
  let last = 0;
  for (const match of text.matchAll(pattern)) {
    if (match.index > last) out.push(text.slice(last, match.index));
    out.push(el('mark', null, match[0]));
    last = match.index + match[0].length;
  }
  if (last < text.length) out.push(text.slice(last));
  return out;
}
