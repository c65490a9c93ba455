// Query completion, based on the tokens before the caret. Label names and values come from the stored lines.

import { ask, labelNames, labelValues, within } from '../api/api.js';
import { ALL_STREAMS, escaped, quote, tokens } from '../base/logql.js';
import { settings } from '../base/settings.js';
import { fieldName, isBeyondAscii } from './fields.js';
import { isPlain, spelled, split } from './words.js';

/**
 * @typedef {object} Choice
 * @property {string} text text shown in the menu
 * @property {string} insert replacement for the typed text
 * @property {string} [about]
 * @property {number} [back] number of characters to move the caret back afterwards
 */

/** @typedef {{ from: number, after?: number, choices: Choice[] | Promise<Choice[]> }} Completion `after` counts the rest of the word */
/** @typedef {import('../base/logql.js').Token} Token */

/** `¦` marks the caret's position after insertion. */
const FILTERS = [
  ['|= "¦"', 'lines that contain a text'],
  ['!= "¦"', 'lines without a text'],
  ['|~ "¦"', 'lines that match an expression'],
  ['!~ "¦"', 'lines that match none'],
  ['|> "¦"', 'whole lines like a pattern, with <_> for what differs'],
  ['| search "¦"', 'words in lines, labels and metadata'],
  ['| json', 'fields of JSON'],
  ['| logfmt', 'fields of key=value'],
];

const STAGES = [
  ['search "¦"', 'words in lines, labels and metadata'],
  ['json', 'fields of JSON'],
  ['logfmt', 'fields of key=value'],
  ['pattern "¦"', 'fields at places: <ip> - <user>'],
  ['regexp "¦"', 'fields by named groups'],
  ['unpack', 'fields that an agent packed'],
  ['line_format "¦"', 'another text of the line'],
  ['label_format ', 'other names of fields'],
  ['drop ', 'without these fields'],
  ['keep ', 'only these fields'],
  ['fields', 'fields of any format'],
  ['decolorize', 'without colours'],
  ['context 5', 'lines around each match'],
  ['top 20 by ', 'lines with the largest values of a field'],
  ['bottom 20 by ', 'lines with the smallest values of a field'],
  ['last 1 per ', 'the newest line for each value of a field'],
  ['first 1 per ', 'the oldest line for each value of a field'],
  ['unwrap ', 'the number to calculate with'],
];

const FUNCTIONS = [
  ['{¦}', 'lines of streams'],
  ['count_over_time(¦ [$__auto])', 'how many lines'],
  ['rate(¦ [$__auto])', 'lines a second'],
  ['bytes_over_time(¦ [$__auto])', 'how many bytes'],
  ['bytes_rate(¦ [$__auto])', 'bytes a second'],
  ['sum by (¦) ()', 'added up'],
  ['avg by (¦) ()', 'mean'],
  ['max by (¦) ()', 'largest'],
  ['min by (¦) ()', 'smallest'],
  ['count by (¦) ()', 'how many series'],
  ['topk(10, ¦)', 'the largest ones'],
  ['bottomk(10, ¦)', 'the smallest ones'],
  ['sum_over_time(¦ | unwrap  [$__auto])', 'numbers of lines added up'],
  ['avg_over_time(¦ | unwrap  [$__auto])', 'their mean'],
  ['max_over_time(¦ | unwrap  [$__auto])', 'the largest of them'],
  ['min_over_time(¦ | unwrap  [$__auto])', 'the smallest of them'],
  ['quantile_over_time(0.95, ¦ | unwrap  [$__auto])', 'a quantile of them'],
  ['approx_count_distinct(¦, {} [$__auto]) by ()', 'how many different values a field has'],
  ['absent_over_time(¦ [$__auto])', 'whether there are none'],
];

const OPERATORS = ['=', '!=', '=~', '!~'];

/** The end of a plain search: a field with the start of its value, or the start of a name. */
const NAME = String.raw`(?:[\w.]|[^\s\p{ASCII}])`;
const LAST_TERM = new RegExp(String.raw`(?:^|[\s(}])-?(?:(${NAME}+):=?([^\s"()<>]*)|(${NAME}*))$`, 'u');
const REST_OF_NAME = new RegExp(`^${NAME}*:?`, 'u');
const REST_OF_VALUE = /^(?:"(?:[^"\\]|\\.)*"|[^\s()]*)/;

/** The last choices for a plain search, so that each further letter needs no request. */
let known = { key: '', choices: Promise.resolve(/** @type {Choice[]} */ ([])) };

/** @param {string[][]} list @returns {Choice[]} */
function fixed(list) {
  return list.map(([marked, about]) => {
    const [before, after = ''] = marked.split('¦');
    return { text: before + after, insert: before + after, about, back: after.length };
  });
}

/**
 * @param {string} query
 * @param {number} caret
 * @param {import('../time/time.js').Span} span
 * @returns {Completion | null}
 */
export function complete(query, caret, span) {
  if (isPlain(query)) return completeWords(query, caret, span);
  const before = tokens(query.slice(0, caret)).filter((token) => token.kind !== 'comment' || token.end === caret);
  const last = before.at(-1);
  if (last?.kind === 'comment') return null;
  const open = before.findLastIndex((token) => token.text === '{');
  const isSelecting = open >= 0 && !before.slice(open).some((token) => token.text === '}');
  const isTyping = last?.kind === 'word' && last.end === caret;
  const from = isTyping ? last.start : caret;
  const after = isTyping ? (/^\w*/.exec(query.slice(caret))?.[0].length ?? 0) : 0;
  const previous = before.at(isTyping ? -2 : -1);
  if (last?.kind === 'string' && last.isOpen) {
    const [name, operator] = before.slice(-3);
    if (name?.kind !== 'word' || !OPERATORS.includes(operator?.text)) return null;
    const rest = query.slice(caret);
    const all = tokens(query);
    // If a quote is missing, the next one begins another string.
    const isBalanced = all.every(({ isOpen }) => !isOpen);
    const end = isBalanced ? (all.find(({ start }) => start === last.start)?.end ?? 0) - 1 : caret;
    const [mark] = last.text;
    const isClosed = query[end] === mark;
    const written = (/** @type {string} */ value) => {
      const text = operator.text.endsWith('~') ? escaped(value) : value;
      return mark === '`' ? text : quote(text).slice(1, -1);
    };
    const values = isSelecting
      ? labelValues(name.text, span, others(before, open))
      : fieldValues(name.text, query, before, span);
    const choices = values.then((found) =>
      found.map((value) => ({
        text: value,
        insert: written(value) + (isClosed ? '' : `${mark}${isSelecting && !rest.includes('}') ? '}' : ''}`),
        back: isClosed ? -1 : 0,
      })),
    );
    return { from: last.start + 1, after: end - caret, choices };
  }
  if (isSelecting) {
    if (previous?.text !== '{' && previous?.text !== ',') return null;
    const hasOperator = /^\s*[=!]/.test(query.slice(caret + after));
    const names = labelNames(span, others(before, open));
    return {
      from,
      after,
      choices: names.then((found) => found.map((name) => ({ text: name, insert: hasOperator ? name : `${name}="` }))),
    };
  }
  if (isNaming(before, isTyping)) {
    return { from, after, choices: names(query, before, span).then((found) => found.filter(isLabel)) };
  }
  if (previous?.text === '|') {
    const hasOperator = /^\s*[=!<>]/.test(query.slice(caret + after));
    const fields = names(query, before, span).then((found) =>
      found.map((field) => ({
        ...field,
        insert: isLabel(field) ? field.text + (hasOperator ? '' : '="') : `fields label=${quote(field.text)}`,
      })),
    );
    return {
      from,
      after,
      choices: fields.then(
        (found) => [...fixed(STAGES), ...found],
        () => fixed(STAGES),
      ),
    };
  }
  const isBegin = !previous || ['(', '+', '-', '*', '/', 'and', 'or', 'unless'].includes(previous.text);
  if (isBegin) return { from, after, choices: fixed(FUNCTIONS) };
  if (
    !isTyping &&
    (previous.text === '}' || previous.kind === 'string' || previous.kind === 'word') &&
    before.some((token) => token.text === '}')
  ) {
    return /\s$/.test(query.slice(0, caret)) || previous.text === '}' ? { from, choices: fixed(FILTERS) } : null;
  }
  return null;
}

/** Returns false for a field that no parser makes a label of its own name. @param {Choice} field */
function isLabel({ text, about }) {
  return about !== 'fields' || !isBeyondAscii(text);
}

/**
 * Completes the name of a field in a plain search, or its value after the colon.
 *
 * @param {string} query @param {number} caret @param {import('../time/time.js').Span} span @returns {Completion | null}
 */
function completeWords(query, caret, span) {
  const { selector } = split(query);
  const before = query.slice(0, caret);
  if (caret < selector.length) return complete(selector, caret, span);
  const word = LAST_TERM.exec(before);
  if (!word || before.split('"').length % 2 === 0) return null;
  const [, name, value, start] = word;
  const typed = value ?? start;
  const lines = selector || ALL_STREAMS;
  const key = JSON.stringify([settings.tenant, lines, name, Math.floor(span.from / 60e3), Math.floor(span.to / 60e3)]);
  if (known.key !== key) known = { key, choices: name ? valuesOf(name, lines, span) : namesOf(lines, span) };
  // The first word may also begin a function.
  const functions = before.trim() === typed ? fixed(FUNCTIONS) : [];
  const after = (name ? REST_OF_VALUE : typed ? REST_OF_NAME : /^/).exec(query.slice(caret))?.[0].length;
  return { from: caret - typed.length, after, choices: known.choices.then((choices) => [...choices, ...functions]) };
}

/** @param {string} selector @param {import('../time/time.js').Span} span */
async function namesOf(selector, span) {
  const found = await names(selector, [], span);
  return found.map(({ text }) => ({ text: `${text}:`, insert: `${text}:` }));
}

/** @param {string} name @param {string} selector @param {import('../time/time.js').Span} span */
async function valuesOf(name, selector, span) {
  const label = name === 'level' ? 'detected_level' : fieldName(name);
  const ofStreams = isBeyondAscii(label) ? [] : labelValues(label, span, selector);
  const found = await Promise.all([ofStreams, fieldValues(label, selector, [], span)]);
  return [...new Set(found.flat())].filter(Boolean).map((text) => ({ text, insert: spelled(text) }));
}

/**
 * Returns a selector of the matchers typed so far, to narrow the suggestions.
 *
 * @param {Token[]} before @param {number} open
 */
function others(before, open) {
  const matchers = [];
  for (let at = open + 1; at + 2 < before.length; at += 4) {
    const [name, op, value, comma] = before.slice(at, at + 4);
    if (value.kind === 'string' && !value.isOpen && comma?.text === ',')
      matchers.push(name.text + op.text + value.text);
  }
  return matchers.length ? `{${matchers.join(', ')}}` : undefined;
}

/**
 * Returns whether a label name is expected: after `by (`, `without (`, `unwrap`, `drop` or `keep`.
 *
 * @param {Token[]} before @param {boolean} isTyping
 */
function isNaming(before, isTyping) {
  const rest = isTyping ? before.slice(0, -1) : before;
  const last = rest.at(-1)?.text ?? '';
  if (['unwrap', 'drop', 'keep'].includes(last)) return rest.at(-2)?.text === '|';
  const open = rest.findLastIndex((token) => token.text === '(');
  const isInside = open > 0 && rest.slice(open + 1).every((token) => token.kind === 'word' || token.text === ',');
  return (
    isInside && ['by', 'without', 'on', 'ignoring'].includes(rest[open - 1].text) && (last === '(' || last === ',')
  );
}

/** Returns the log query at the caret, without its last stage. @param {string} query @param {Token[]} before */
function found(query, before) {
  const open = before.findLastIndex((token) => token.text === '{');
  if (open >= 0) {
    const end = before.findLast((token) => token.text === '|' || token.text === '[')?.start ?? query.length;
    return query
      .slice(before[open].start, Math.max(end, before.find((token, at) => at > open && token.text === '}')?.end ?? 0))
      .trim();
  }
  // The labels of `by (` precede their log query, so search the whole text.
  const match = /\{[^}]*\}[^[]*/.exec(query);
  return match?.[0].trim().replace(/\|\s*$/, '') ?? '{}';
}

/**
 * Returns the labels and fields of the lines that the query selects.
 *
 * @param {string} query @param {Token[]} before @param {import('../time/time.js').Span} span
 * @returns {Promise<Choice[]>}
 */
async function names(query, before, span) {
  const lines = found(query, before);
  const [fields, labels] = await Promise.all([
    lines === '{}'
      ? { fields: [] }
      : ask('loki/api/v1/detected_fields', {
          query: lines,
          line_limit: 200,
          limit: 200,
          fields: 'all',
          ...within(span),
        }).catch(() => ({ fields: [] })),
    labelNames(span, /^\{[^}]*\}/.exec(lines)?.[0]).catch(() => []),
  ]);
  const known = (fields.fields ?? []).map(
    (/** @type {{ label: string, parsers: string[] | null }} */ { label, parsers }) => ({
      text: label,
      insert: label,
      about: parsers?.[0] ?? 'beside the line',
    }),
  );
  return [...known, ...labels.map((label) => ({ text: label, insert: label, about: 'label' }))];
}

/** @param {string} name @param {string} query @param {Token[]} before @param {import('../time/time.js').Span} span @returns {Promise<string[]>} */
async function fieldValues(name, query, before, span) {
  const path = `loki/api/v1/detected_field/${encodeURIComponent(name)}/values`;
  return (
    (await ask(path, { query: found(query, before), line_limit: 1000, limit: 100, fields: 'all', ...within(span) }))
      .values ?? []
  );
}

/** Returns the choices that contain the typed text, prefixes first. @param {Choice[]} choices @param {string} typed */
export function matching(choices, typed) {
  const text = typed.toLowerCase();
  const place = (/** @type {Choice} */ choice) => choice.text.toLowerCase().indexOf(text);
  return choices
    .filter((choice) => place(choice) >= 0 && choice.text !== typed)
    .sort((a, b) => Number(place(a) > 0) - Number(place(b) > 0))
    .slice(0, 100);
}
