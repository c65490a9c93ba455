// The part of LogQL that the page needs to edit queries: tokens, the selector, the first line filter, and adding
// conditions. Only the server validates queries.

/** @typedef {'string' | 'word' | 'number' | 'operator' | 'comment'} Kind */
/** @typedef {{ kind: Kind, text: string, start: number, end: number, isOpen?: boolean }} Token */
/** @typedef {{ name: string, op: string, value: string, start: number, end: number }} Matcher */

export const ALL_STREAMS = '{service_name=~".+"}';

/** The words that cannot be the name of a label in a query. */
const KEYWORD =
  /^(and|bool|by|decolorize|drop|group_left|group_right|ignoring|json|keep|label_format|line_format|logfmt|offset|on|or|pattern|regexp|unless|unpack|unwrap|without)$/i;

/** The stages after which a parser must run again, because they change the line or remove labels. */
const RESETS = ['line_format', 'unpack', 'decolorize', 'label_format', 'keep', 'drop'];

const TOKEN =
  /(?:#|\/\/)[^\n]*|\/\*[\s\S]*?\*\/|"(?:[^"\\\n]|\\.)*"?|`[^`]*`?|[A-Za-z_$][\w.:$]*|\d[\w.]*|\|[=~>]|!~|!=|!>|=~|==|>=|<=|[^\s]/gy;

/** @param {string} query @returns {Token[]} */
export function tokens(query) {
  const out = [];
  for (let at = 0; at < query.length;) {
    if (/\s/.test(query[at])) {
      at += 1;
      continue;
    }
    TOKEN.lastIndex = at;
    const text = TOKEN.exec(query)?.[0] ?? query[at];
    out.push(token(text, at));
    at += text.length;
  }
  return out;
}

/** @param {string} text @param {number} start @returns {Token} */
function token(text, start) {
  const first = text[0];
  const end = start + text.length;
  if (/^(#|\/[/*])/.test(text)) return { kind: 'comment', text, start, end };
  if (first === '"' || first === '`') {
    const isOpen = text.length === 1 || !text.endsWith(first) || (first === '"' && /[^\\](\\\\)*\\"$/.test(text));
    return { kind: 'string', text, start, end, isOpen };
  }
  const kind = /[A-Za-z_$]/.test(first) ? 'word' : /\d/.test(first) ? 'number' : 'operator';
  return { kind, text, start, end };
}

/** @param {string} text */
export function quote(text) {
  return JSON.stringify(text);
}

/** Returns a regular expression that matches `text`. @param {string} text */
export function escaped(text) {
  return text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
}

/** Returns the value of a string literal. @param {string} literal */
export function unquote(literal) {
  if (literal.startsWith('`')) return literal.slice(1, literal.endsWith('`') ? -1 : undefined);
  try {
    // The server writes control characters with escapes of Go that JSON lacks.
    const json = literal.replace(/\\(?:x([0-7][\da-fA-F])|([av])|.)/g, (all, hex, letter) =>
      hex || letter ? `\\u00${hex ?? (letter === 'a' ? '07' : '0b')}` : all,
    );
    return String(JSON.parse(json));
  } catch {
    return literal.replace(/^"|"$/g, '');
  }
}

/** @param {string} name */
export function isKeyword(name) {
  return KEYWORD.test(name);
}

/** Returns whether `query` is a log query rather than a metric query. @param {string} query */
export function findsLines(query) {
  const first = tokens(query).find((token) => token.kind !== 'comment' && token.text !== '(');
  return first?.text === '{';
}

/**
 * @typedef {object} Parts
 * @property {Matcher[]} matchers
 * @property {number} open offset of the selector's `{`
 * @property {number} close offset of its `}`
 * @property {{ text: string, start: number, end: number } | null} contains the `|=` directly after the selector
 */

/**
 * Returns the parts of a log query that the page has controls for, or null if the query has another form.
 *
 * @param {string} query @returns {Parts | null}
 */
export function parts(query) {
  const all = codeOf(query);
  if (all[0]?.text !== '{') return null;
  /** @type {Matcher[]} */
  const matchers = [];
  let at = 1;
  while (all[at] && all[at].text !== '}') {
    const [name, op, value] = all.slice(at, at + 3);
    if (name.kind !== 'word' || value?.kind !== 'string' || value.isOpen) return null;
    matchers.push({ name: name.text, op: op.text, value: unquote(value.text), start: name.start, end: value.end });
    at += 3;
    if (all[at]?.text === ',') at += 1;
  }
  const close = all[at];
  if (!close) return null;
  const [filter, text, next] = all.slice(at + 1, at + 4);
  const isText = filter?.text === '|=' && text?.kind === 'string' && !text.isOpen && next?.text !== 'or';
  const contains = isText ? { text: unquote(text.text), start: filter.start, end: text.end } : null;
  return { matchers, open: all[0].start, close: close.start, contains };
}

/** Sets the value of a label in a selector, or begins a query with it. @param {string} query @param {string} name @param {string} value */
export function withMatcher(query, name, value) {
  const matcher = `${name}=${quote(value)}`;
  const same = parts(query)?.matchers.find((m) => m.name === name && m.op === '=');
  if (same) return query.slice(0, same.start) + matcher + query.slice(same.end);
  return query.trim() ? withMatchers(query, matcher) : `{${matcher}}`;
}

/** Adds to the selector of a log query. @param {string} query @param {string} matchers */
export function withMatchers(query, matchers) {
  const code = codeOf(query);
  const last = code[code.findIndex(({ text }) => text === '}') - 1];
  if (!last) return query;
  const joint = last.text === '{' ? '' : last.text === ',' ? ' ' : ', ';
  return query.slice(0, last.end) + joint + matchers + query.slice(last.end);
}

/** Removes the matcher at `index`. If the others select nothing by themselves, all streams take its place. @param {string} query @param {number} index */
export function withoutMatcher(query, index) {
  const found = parts(query);
  if (!found) return query;
  const left = found.matchers.filter((_, at) => at !== index);
  const selects = left.some(({ op, value }) => (op.startsWith('!') ? value === '' : !['', '.*'].includes(value)));
  const texts = [...(selects ? [] : [ALL_STREAMS.slice(1, -1)]), ...left.map((m) => query.slice(m.start, m.end))];
  return `${query.slice(0, found.open)}{${texts.join(', ')}${query.slice(found.close)}`;
}

/** Sets the first line filter to `text`. @param {string} query @param {string} text */
export function withText(query, text) {
  const found = parts(query);
  if (!found) return query;
  const [start, end] = found.contains ? [found.contains.start, found.contains.end] : [found.close + 1, found.close + 1];
  const [before, after] = [query.slice(0, start).trimEnd(), query.slice(end)];
  const filter = text ? ` |= ${quote(text)}` : '';
  return before + filter + (after && !/^\s/.test(after) ? ` ${after}` : after);
}

/** Appends a stage, within the parentheses that a query may have around it. @param {string} query @param {string} stage */
export function withStage(query, stage) {
  const code = codeOf(query);
  const end = code.at(-1 - code.findIndex(({ text }) => text !== '('))?.end ?? query.length;
  // A comment stays at the end, where it hides no stage.
  return `${query.slice(0, end)} ${stage}${query.slice(end).trimEnd()}`;
}

/** Appends a stage, unless the query has its labels already. @param {string} query @param {string} stage */
export function withStageOnce(query, stage) {
  const stages = stagesOf(query).map((words) => words.join(' '));
  const current = stages.slice(stages.findLastIndex((text) => RESETS.includes(text.split(' ')[0])) + 1);
  return !stage || current.includes(stagesOf(stage)[0].join(' ')) ? query : withStage(query, stage);
}

/** Returns whether a log query has the stage `name`, or its alias. @param {string} query @param {string} name */
export function hasStage(query, name) {
  return stagesOf(query).some(([first, next]) => first === `__${name}__` || (first === name && !/^[=!<>]/.test(next)));
}

/** @param {string} query */
function codeOf(query) {
  return tokens(query).filter(({ kind }) => kind !== 'comment');
}

/** Returns the tokens after each `|` of a log query, except those of its inner queries. @param {string} query */
function stagesOf(query) {
  const code = codeOf(query);
  /** @type {string[][]} */
  const stages = [];
  let depth = -code.findIndex(({ text }) => text !== '(');
  for (const { text } of code) {
    depth += Number(text === '(') - Number(text === ')');
    if (depth === 0 && text === '|') stages.push([]);
    else if (depth === 0 && /^(\|[=~>]|!>)$/.test(text)) stages.push([text]);
    else if (depth >= 0) stages.at(-1)?.push(text);
  }
  return stages;
}

/** Returns the stage that picks some of all matching lines: `top`, `bottom`, `first` or `last`. @param {string} query */
export function picker(query) {
  let depth = 0;
  const found = tokens(query).find(({ text }, at, all) => {
    // Inner queries are in parentheses.
    depth += Number(text === '(') - Number(text === ')');
    const isStage = all[at - 1]?.text === '|' && (all[at + 1]?.kind === 'number' || all[at + 1]?.text === 'per');
    const isAlias = all[at - 1]?.text === '|' && /^__(top|bottom|first|last)__$/.test(text);
    return depth === 0 && (isAlias || (isStage && ['top', 'bottom', 'first', 'last'].includes(text)));
  });
  return found?.text.replaceAll('_', '') ?? '';
}

/** Returns whether a log query has other lines if it runs in slices. @param {string} query */
export function needsWholeRange(query) {
  const code = tokens(query).flatMap(({ kind, text }) => (kind === 'string' || kind === 'comment' ? [] : [text]));
  const hasInner = code.indexOf('{') !== code.lastIndexOf('{');
  return hasInner || picker(query) !== '' || /\| context\b|\b__(context|in|not_in)\w*__/.test(code.join(' '));
}

/** Returns whether a log query has no stages other than filters on the level. @param {string} query */
export function selectsOnlyLevels(query) {
  const code = tokens(query).map(({ kind, text }) => (kind === 'string' ? '"' : kind === 'comment' ? '' : text));
  return /^\{[^}]*\}(?:(?:\||or)(?:detected_)?level[=!~]+")*$/.test(code.join('').replace(/\s/g, ''));
}

/** Returns the labels after each `by` of a metric query. @param {string} query */
export function groupedBy(query) {
  const code = tokens(query).map(({ kind, text }) => (kind === 'string' || kind === 'comment' ? '' : text));
  return [...code.join(' ').matchAll(/\bby \(([^)]*)\)/g)].flatMap(([, names]) => names.match(/\w+/g) ?? []);
}

/**
 * Expands Grafana's time variables, so that queries can be pasted from Grafana. In a string they are text to search for.
 * `back` maps an offset in `text` to the offset in `query`.
 *
 * @param {string} query @param {string} step @param {string} range
 */
export function withVariables(query, step, range) {
  /** @type {{ end: number, by: number }[]} */
  const moved = [];
  const strings = tokens(query).filter(({ kind }) => kind === 'string');
  let by = 0;
  const text = query.replace(
    /\$__(?:auto|interval|rate_interval|range)\b|\$\{__(?:auto|interval|range)\}/g,
    (word, /** @type {number} */ at) => {
      if (strings.some(({ start, end }) => start < at && at < end)) return word;
      const value = word.includes('range') ? range : step;
      by += value.length - word.length;
      moved.push({ end: at + word.length + by, by });
      return value;
    },
  );
  const back = (/** @type {number} */ offset) => offset - (moved.findLast(({ end }) => end <= offset)?.by ?? 0);
  return { text, back };
}
