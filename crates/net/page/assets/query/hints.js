// Guesses what a query with a common mistake has meant. Most of the server's errors only name a token.

import { ALL_STREAMS, findsLines, quote, tokens, unquote } from '../base/logql.js';

/** @typedef {{ text: string, query: string }} Hint */

/** Units of time as people write them, by those of LogQL. */
const UNITS = {
  ms: /^(msecs?|millis|milliseconds?)$/i,
  s: /^(secs?|seconds?)$/i,
  m: /^(mins?|minutes?)$/i,
  h: /^(hrs?|hours?)$/i,
};

/** @param {string} query @param {number} offset that of the server's error @returns {Hint | null} */
export function hintFor(query, offset) {
  return unit(query) ?? grep(query) ?? withoutSelector(query) ?? unquoted(query, offset) ?? onlyText(query);
}

/** @param {string} query @param {{ start: number, end: number }} part @param {string} text */
function replaced(query, { start, end }, text) {
  return query.slice(0, start) + text + query.slice(end);
}

/** `took > 1sec` @param {string} query */
function unit(query) {
  for (const token of tokens(query).filter(({ kind }) => kind === 'number')) {
    const [, number, written] = /^([\d.]+)(.*)$/.exec(token.text) ?? [];
    const meant = Object.entries(UNITS).find(([, spellings]) => spellings.test(written))?.[0];
    const text = 'The units of time are ns, us, ms, s, m and h.';
    if (meant) return { text, query: selecting(replaced(query, token, number + meant)) };
  }
  return null;
}

/** `| grep -v text` @param {string} query */
function grep(query) {
  const all = tokens(query);
  const bar = all.find(({ text }, at) => text === '|' && /^e?grep$/.test(all[at + 1]?.text));
  const found =
    bar && /^\|\s*(e?)grep((?:\s+-\w+)*)\s+("(?:[^"\\]|\\.)*"|'[^']*'|[^\s|]+)/.exec(query.slice(bar.start));
  if (!found) return null;
  const [whole, extended, flags, argument] = found;
  const text = argument.startsWith("'") ? argument.slice(1, -1) : unquote(argument);
  const isRegex = extended !== '' || /[iE]/.test(flags);
  const operator = (flags.includes('v') ? '!' : '|') + (isRegex ? '~' : '=');
  const filter = `${operator} ${quote((flags.includes('i') ? '(?i)' : '') + text)}`;
  const part = { start: bar.start, end: bar.start + whole.length };
  return { text: 'LogQL has line filters in place of grep.', query: selecting(replaced(query, part, filter)) };
}

/** `| json` @param {string} query */
function withoutSelector(query) {
  return selecting(query) === query ? null : { text: 'Stages follow a selector.', query: selecting(query) };
}

/** @param {string} query */
function selecting(query) {
  return /^\s*\|/.test(query) ? `${ALL_STREAMS} ${query.trim()}` : query;
}

/** `{app=shop}`, `|= timeout` @param {string} query @param {number} offset */
function unquoted(query, offset) {
  const [found] = /^(?:'[^']*'|[^\s"`,}|)]+)/.exec(query.slice(offset)) ?? [];
  if (!found || !/[=~]\s*$/.test(query.slice(0, offset))) return null;
  const value = quote(found.replace(/^'(.*)'$/, '$1'));
  const part = { start: offset, end: offset + found.length };
  // The server's error says why.
  return { text: '', query: replaced(query, part, value) };
}

/** `{user_id}` @param {string} query */
function onlyText(query) {
  if (!findsLines(query) || /[=~]/.test(query)) return null;
  const text = 'Braces begin a selector, such as {app="shop"}. Quotes make them text to search for.';
  return { text, query: `"${query.trim().replace(/["\\]/g, '\\$&')}"` };
}
