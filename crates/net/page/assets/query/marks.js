// The texts of a query that are highlighted in its lines.

import { escaped, tokens, unquote } from '../base/logql.js';

/** A term: its negation, its field, and its quoted or bare text. */
const TERM =
  /(-|NOT\s+)?\(*(?:(?:[A-Za-z_@*]|\d*[^\s\p{ASCII}])(?:[\w.@-]|[^\s\p{ASCII}])*:(?=\S)[=(]?)?(?:"((?:[^"\\]|\\.)*)"|([^\s)]+))/gu;

/** A character or a class of a regular expression with its repetition, or else any other character. */
const ATOM = /(\\[bdsw\W]|\[\^?[\w .,:/-]+\]|[^\\()[{|^$*+?])([*+?]|\{\d\d?(?:,\d\d?)?\})?|(.)/gsu;

/** Returns regular expressions for the texts that a query searches for. @param {string} query */
export function searched(query) {
  return [...filtered(query), ...searchedWords(query)];
}

/** Returns regular expressions for the texts of the line filters. @param {string} query */
function filtered(query) {
  return tokens(query).flatMap((token, at, all) => {
    const text = token.kind === 'string' && unquote(token.text);
    const operator = all[at - 1]?.text;
    if (!text) return [];
    if (operator === '|=' || (operator === 'or' && all[at - 2]?.kind === 'string')) return [escaped(text)];
    return operator === '|~' ? simpleParts(text) : [];
  });
}

/**
 * Returns the parts of a regular expression between `|`, `.*` and `.+` that are characters and classes, with at most one
 * repetition. Other expressions could keep the browser's backtracking engine busy.
 *
 * @param {string} expression
 */
function simpleParts(expression) {
  const literal = expression.startsWith('(?i)') ? anyCase : escaped;
  const body = expression.replace(/^\(\?i\)/, '').replace(/^\((?:\?:)?([^()]*)\)$/, '$1');
  const parts = [{ source: '', repeats: 0 }];
  for (const [, atom, repeat, other] of body.matchAll(ATOM)) {
    if (other && !'|^$'.includes(other)) return [];
    const part = parts[parts.length - 1];
    if (other || (atom === '.' && repeat)) parts.push({ source: '', repeats: 0 });
    else {
      part.source += /^(\.|\\[bdsw]|\[.+)$/.test(atom) ? atom : literal(atom.replace(/^\\/, ''));
      part.source += repeat === '+' ? '{1,64}' : repeat === '*' ? '{0,64}' : (repeat ?? '');
      part.repeats += repeat ? 1 : 0;
    }
  }
  return parts.filter(({ source, repeats }) => repeats < 2 && isUsable(source)).map(({ source }) => source);
}

/** Returns whether an expression is valid here, and matches no empty text. @param {string} source */
function isUsable(source) {
  try {
    return !new RegExp(source, 'u').test('');
  } catch {
    return false;
  }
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
