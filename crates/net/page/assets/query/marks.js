// The texts of a query that are highlighted in its lines.

import { escaped, tokens, unquote } from '../base/logql.js';

/** A term: its negation, its field, and its quoted or bare text. */
const TERM =
  /(-|NOT\s+)?\(*(?:(?:[A-Za-z_@*]|\d*[^\s\p{ASCII}])(?:[\w.@-]|[^\s\p{ASCII}])*:(?=\S)[=(]?)?(?:"((?:[^"\\]|\\.)*)"|([^\s)]+))/gu;

/** A character or a class of a regular expression with its repetition, or else any other character. */
const ATOM = /(\\[bdsw\W]|\[\^?[\w .,:/-]+\]|[^\\()[{|^$*+?])([*+?]|\{\d\d?(?:,\d\d?)?\})?|(.)/gsu;

/** An escaped character or a class, in which parentheses and bars are text. */
const QUOTED = String.raw`\\.|\[(?:\\.|[^\]\\])*\]`;

/** A group without inner ones: the text before it, its content, and its repetition. */
const GROUP = new RegExp(
  String.raw`^((?:${QUOTED}|[^\\[])*?)\((?:\?:|\?P?<\w+>)?((?:${QUOTED}|[^\\[()])*)\)(?:([*+?]|\{[\d,]+\})\??)?`,
  'su',
);
const CHOICE = new RegExp(String.raw`(?<=^|\|)(?:${QUOTED}|[^\\[|])*`, 'gsu');

/** Limit on the steps that multiply out the groups of one expression. */
const EXPANSIONS_MAX = 200;

/**
 * Returns regular expressions for the texts that a query searches for. The values and patterns that clicks have added are
 * not among them, since they would push the typed text out of view.
 *
 * @param {string} query @param {string} added the filters of the state
 */
export function searched(query, added) {
  let operator = '';
  return tokens(query).flatMap(({ kind, text: literal }) => {
    if (kind !== 'string') {
      if (literal !== 'or' && kind !== 'comment') operator = literal;
      return [];
    }
    const [text, isTyped] = [unquote(literal), !added.includes(`${operator} ${literal}`)];
    if (operator === 'search') return searchedWords(text, isTyped);
    if (operator === '|~')
      return withoutGroups(text.replace(/^\(\?i\)/, ''), text.startsWith('(?i)') ? anyCase : escaped);
    if (operator === '|>' && isTyped) return text.split('<_>').flatMap((part) => (part.trim() ? escaped(part) : []));
    return operator === '|=' && text ? [escaped(text)] : [];
  });
}

/** Returns the simple parts of each way through the groups: `need(le|y)` has two. @param {string} expression @param {typeof escaped} literal */
function withoutGroups(expression, literal) {
  const [open, found] = [[expression], /** @type {string[]} */ ([])];
  for (let step = 0; step < EXPANSIONS_MAX && open.length; step += 1) {
    const next = open.pop() ?? '';
    const [whole, before, content, repeat = ''] = GROUP.exec(next) ?? [];
    if (!whole) found.push(...simpleParts(next, literal));
    else {
      const after = next.slice(whole.length);
      const choices = [...(content.match(CHOICE) ?? []), ...(/^([*?]|\{0)/.test(repeat) ? [''] : [])];
      // The texts on both sides of a repeated group are apart by an unknown length.
      const joint = repeat && repeat !== '?' ? '.*' : '';
      open.push(...choices.reverse().map((choice) => before + choice + joint + after));
    }
  }
  return [...new Set(found)];
}

/**
 * Returns the parts of a regular expression between `|`, `.*` and `.+` that are characters and classes, with at most one
 * repetition. Other expressions could keep the browser's backtracking engine busy.
 *
 * @param {string} body @param {typeof escaped} literal
 */
function simpleParts(body, literal) {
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

/** Returns regular expressions for the words of a `search` stage. @param {string} text @param {boolean} isTyped */
function searchedWords(text, isTyped) {
  const requoted = text.replace(/(?<=\S:(?:!?=)?)'([^'"]*)'(?![^\s)])/g, '"$1"');
  return [...requoted.matchAll(TERM)].flatMap(([term, not, quoted, word]) => {
    if (not || /^(AND$|OR$|[<>]|!=)/.test(word ?? '')) return [];
    if (word !== undefined) return word.split('*').filter(Boolean).map(anyCase);
    const phrase = quoted.replace(/\\(["\\])/g, '$1');
    const key = /^[^"]*?([\p{L}\p{N}]*):="/u.exec(term)?.[1];
    if (key === undefined) return phrase ? [escaped(phrase)] : [];
    return isTyped ? wholeValue(key, phrase) : [];
  });
}

/**
 * Returns regular expressions for a value after its key, or at the start of a message or a cell. Without the key,
 * `code:="1"` would mark every 1.
 *
 * @param {string} key the last word of the field's name @param {string} value
 */
function wholeValue(key, value) {
  const start = String.raw`(?<![\p{L}\p{N}])${key}\\?"?[:=] ?`;
  if (!value) return [`${start}""`];
  const spellings = new Set([value, JSON.stringify(value).slice(1, -1)].map(escaped));
  return [...spellings].map(
    (text) => String.raw`${text}(?<=(?:^|${start}(?:\[[^\]]{0,999})?\\?"?)${text})(?![\p{L}\p{N}])`,
  );
}

/** Returns a regular expression that matches `text` in any case. @param {string} text */
function anyCase(text) {
  return escaped(text).replace(/\p{LC}/gu, (letter) => `[${letter.toLowerCase()}${letter.toUpperCase()}]`);
}
