// The texts of a query that are highlighted in its lines.

import { escaped, tokens, unquote } from '../base/logql.js';

/** A term: its negation, its field, and its quoted or bare text. */
const TERM =
  /(-|NOT\s+)?\(*(?:(?:[A-Za-z_@*]|\d*[^\s\p{ASCII}])(?:[\w.@-]|[^\s\p{ASCII}])*:(?=\S)[=(]?)?(?:"((?:[^"\\]|\\.)*)"|([^\s)]+))/gu;

/** Returns regular expressions for the texts that a query searches for. @param {string} query */
export function searched(query) {
  return [...filtered(query), ...searchedWords(query)];
}

/** Returns regular expressions for the literal texts of the line filters. @param {string} query */
function filtered(query) {
  return tokens(query).flatMap((token, at, all) => {
    const text = token.kind === 'string' && unquote(token.text);
    const operator = all[at - 1]?.text;
    if (!text) return [];
    if (operator === '|=' || (operator === 'or' && all[at - 2]?.kind === 'string')) return [escaped(text)];
    // Other expressions could keep the browser's backtracking engine busy.
    const word = text.slice('(?i)'.length).replace(/\\(.)/g, '$1');
    if (operator !== '|~' || !word || text !== `(?i)${escaped(word)}`) return [];
    return [anyCase(word)];
  });
}

/** Returns regular expressions for the words of the `search` stages. @param {string} query */
function searchedWords(query) {
  const texts = tokens(query).filter((token, at, all) => token.kind === 'string' && all[at - 1]?.text === 'search');
  const requoted = texts.map(({ text }) => unquote(text).replace(/(?<=\S:(?:!?=)?)'([^'"]*)'(?![^\s)])/g, '"$1"'));
  const terms = requoted.flatMap((text) => [...text.matchAll(TERM)]);
  // The whole value of a field is no text to look for: `code:="1"` would mark every 1.
  const words = terms.filter(([term]) => !/^[^"]*:="/.test(term));
  return words.flatMap(([, not, phrase, word]) => {
    if (not || /^(AND$|OR$|[<>]|!=)/.test(word ?? '')) return [];
    if (word === undefined) return phrase ? [escaped(phrase.replace(/\\(["\\])/g, '$1'))] : [];
    return word.split('*').filter(Boolean).map(anyCase);
  });
}

/** Returns a regular expression that matches `text` in any case. @param {string} text */
function anyCase(text) {
  return escaped(text).replace(/\p{LC}/gu, (letter) => `[${letter.toLowerCase()}${letter.toUpperCase()}]`);
}
