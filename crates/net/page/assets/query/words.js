// Plain search. The server turns it into LogQL, and corrects mistakes in both; the page only recognizes it.

import { ask, within } from '../api/api.js';
import { ALL_STREAMS, findsLines, parts, tokens, unquote } from '../base/logql.js';

/** The start of a selector, or of an unfinished metric query. Their mistakes are for the server to explain. */
const SELECTOR = /^[\s(]*\{(?!\s*(?:["\d]|'\w*'?\s*:|\w*\s*:(?!\s*")))|\(\s*\{\s*\w+\s*[=!]|vector\(/;
const RANGE = /^[\s(]*(\w+_over_time|(bytes_)?rate|approx_count_distinct)\s*\(/;
/** SQL has some of the same functions, but a star or a column as their argument. */
const FUNCTION = /^[\s(]*(sum|avg|min|max|count|topk|bottomk)\s*((by|without)\s*\(|\((?!\s*(\*|[A-Za-z_]\w*[).*])))/;

/** Splits a plain search into its selector, if it has one, and its words. @param {string} text */
export function split(text) {
  const end = (parts(text)?.close ?? -1) + 1;
  return { selector: text.slice(0, end).trim(), words: text.slice(end).trim() };
}

/** Returns whether `text` is meant as words rather than as LogQL. @param {string} text */
export function isPlain(text) {
  const { selector, words } = split(text);
  if (selector) return words !== '' && !/^([|!#[=~}]|\/[/*])/.test(words);
  const code = text.replace(/^\s*#.*\n/gm, '');
  return words !== '' && !SELECTOR.test(code) && !RANGE.test(code) && !FUNCTION.test(code);
}

/** Returns whether `text` finds lines, as words or as LogQL. @param {string} text */
export function isSearch(text) {
  return isPlain(text) || findsLines(text);
}

/** @typedef {{ query: string, search?: string }} Suggestion a query that was probably meant, and its plain search */

/**
 * @param {string} text @param {import('../time/time.js').Span} span @param {AbortSignal} signal
 * @returns {Promise<{ query: string, warnings: string[], suggestion?: Suggestion }>}
 */
export async function toLogQL(text, span, signal) {
  const { data, warnings } = await ask('loki/api/v1/search/query', { query: text, ...within(span) }, signal);
  return { query: data.query, warnings: warnings ?? [], suggestion: data.suggestion };
}

/** Reverses `toLogQL`, if the query has just that form. @param {string} query */
export function toWords(query) {
  const { selector, words: stages } = split(query);
  const [bar, stage, text, more] = tokens(stages);
  if (bar?.text !== '|' || stage?.text !== 'search' || text?.kind !== 'string' || more) return query;
  const words = unquote(text.text);
  const search = selector === ALL_STREAMS ? words : `${selector} ${words}`;
  return isPlain(search) && split(search).words === words ? search : query;
}

/** Quotes a value, if a search needs that. @param {string} value */
export function spelled(value) {
  return /^[\w./@-]+$/.test(value) ? value : `"${value.replace(/["\\]/g, '\\$&')}"`;
}

/** Replaces the words of a plain search. @param {string} text @param {string} words */
export function withWords(text, words) {
  return [split(text).selector, words].filter(Boolean).join(' ');
}
