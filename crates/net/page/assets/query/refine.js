// The filters that clicks add to a search. Each is one line of LogQL: stages, or a matcher in braces. They are applied to
// the LogQL of the typed text, so none can change how that text is read. A filter that is switched off is a comment.
//
// The server writes the filter for a value of a field, since only it knows where lines have that field.

import { errorFilter } from '../base/levels.js';
import { quote, tokens, unquote, withMatchers, withStage, withStageOnce } from '../base/logql.js';
import { labelOf } from './fields.js';

/** @typedef {{ name: string, isInLine?: boolean }} Field */

/**
 * The changes that views can make to the search.
 *
 * @typedef {object} Actions
 * @property {(filter: string, view?: 'lines' | 'patterns') => void} addStages adds a filter
 * @property {(filter: string) => void} toggleStages adds a filter, or removes it
 * @property {(filter: string, other?: Added) => void} replaceStages puts another filter in the place of one, or removes it
 * @property {(field: Field, value: string, isWanted: boolean) => void} filter adds the filter for or against a value
 * @property {(name: string) => void} split splits the chart by a field, or by level if the name is empty
 * @property {(field: Field) => void} top shows the most frequent values of a field
 * @property {(suggestion: { query: string, search?: string }) => void} suggest runs what the server suggests instead
 * @property {(range: import('../time/time.js').Range) => void} setRange
 * @property {(name: string) => void} toggleColumn
 * @property {() => string[]} columns
 */

/** The parser that filters share. */
const FIELDS = '| fields';

/** The start of a filter that is switched off. */
const OFF = '# ';

/** A search for one value of a field: its negation, the name and the value. */
const TERM = /^(-?)([^\s:]+):=("(?:[^"\\]|\\.)*"|[^\s"]+)$/s;

/** @type {Record<string, string | undefined>} */
const LABEL_OPPOSITES = { '=': '!=', '!=': '=', '=~': '!~', '!~': '=~' };
/** @type {Record<string, string | undefined>} */
const LINE_OPPOSITES = { '|=': '!=', '!=': '|=', '|~': '!~', '!~': '|~', '|>': '!>', '!>': '|>' };

/** @typedef {{ filter: string, isOn: boolean }} Added */

/** Returns all filters in the stages of the state. @param {string} stages @returns {Added[]} */
export function addedIn(stages) {
  const lines = stages.split('\n').filter((line) => line.trim());
  return lines.map((line) =>
    line.startsWith(OFF) ? { filter: line.slice(OFF.length), isOn: false } : { filter: line, isOn: true },
  );
}

/** Returns those that are switched on. @param {string} stages */
export function filtersIn(stages) {
  return addedIn(stages).flatMap(({ filter, isOn }) => (isOn ? [filter] : []));
}

/** Returns the stages with another filter in the place of `filter`, or without it. @param {string} stages @param {string} filter @param {Added} [other] */
export function replaced(stages, filter, other) {
  const all = addedIn(stages).flatMap((added) => (added.filter === filter ? (other ?? []) : added));
  return [...new Set(all.map((added) => (added.isOn ? '' : OFF) + added.filter))].join('\n');
}

/** Adds a filter, or switches it on. @param {string} stages @param {string} filter */
export function withAdded(stages, filter) {
  const isKnown = addedIn(stages).some((added) => added.filter === filter);
  return isKnown ? replaced(stages, filter, { filter, isOn: true }) : `${stages}\n${filter}`.trim();
}

/** Returns the filter with the opposite of its last test, or nothing if that has none, as a range has not. @param {string} filter */
export function negated(filter) {
  const all = tokens(filter).filter(({ text }) => text !== '}');
  const [before, name, operator, value] = [-4, -3, -2, -1].map((at) => all.at(at));
  if (!operator || value?.kind !== 'string') return '';
  if (operator.text === 'search') {
    const term = all.length === 3 && TERM.exec(unquote(value.text));
    return term ? filter.replace(/(["`])-?/, term[1] ? '$1' : '$1-') : '';
  }
  const isOnLabel = (before?.text === '|' || before?.text === '{') && name?.text !== '__error__';
  const opposite = all.length === 2 ? LINE_OPPOSITES[operator.text] : isOnLabel && LABEL_OPPOSITES[operator.text];
  return opposite ? filter.slice(0, operator.start) + opposite + filter.slice(operator.end) : '';
}

/** Applies filters to a log query. @param {string} query @param {string} stages */
export function withFilters(query, stages) {
  return filtersIn(stages).reduce((whole, filter) => {
    if (filter.startsWith('{')) return withMatchers(whole, filter.slice(1, -1));
    if (!filter.startsWith(`${FIELDS} | `)) return withStage(whole, filter);
    return withStage(withStageOnce(whole, FIELDS), filter.slice(FIELDS.length + 1));
  }, query);
}

/** Returns the filter for a label or metadata, which leaves out the lines that only have it in their text. @param {string} name @param {string} value */
export function labelFilter(name, value) {
  const label = labelOf(name);
  return `${label === name ? '' : `${FIELDS} ${label}=${quote(name)} `}| ${label}=${quote(value)}`;
}

/** Returns the filter that chooses streams. It is a matcher, unless a query cannot name the label. @param {string} name @param {string} value */
export function streamFilter(name, value) {
  return labelOf(name) === name ? `{${name}=${quote(value)}}` : labelFilter(name, value);
}

/** Returns the filter for the lines with these detected levels. @param {string[]} names */
export function levelFilter(names) {
  return `| detected_level${names.length === 1 ? '=' : '=~'}${quote(names.join('|'))}`;
}

/** Returns the tests of a filter, without the stages that prepare them. @param {string} filter */
export function titleOf(filter) {
  if (filter.startsWith('{')) return filter.slice(1, -1);
  if (filter === errorFilter(false) || filter === errorFilter(true)) return 'level is error or worse';
  const bars = tokens(filter).flatMap(({ text, start }) => (text === '|' ? [start] : []));
  const stages = [-1, ...bars].map((bar, at) => filter.slice(bar + 1, bars[at]).trim());
  const [, label, name] = /\| (?:fields|label_format) (\w+)=(?:["`]\{\{\.|")([^"}[]+)/.exec(filter) ?? [];
  const isTest = (/** @type {string} */ stage) =>
    !/^$|^(fields|json|logfmt|drop|pattern|label_format)( |$)|^__error__/.test(stage);
  const readable = (/** @type {string} */ stage) => {
    if (stage.startsWith('search ')) {
      const words = unquote(stage.slice('search '.length));
      return words.replace(TERM, (_, not, field, value) => `${field}${not ? '!=' : '='}${value}`);
    }
    return label ? stage.replace(new RegExp(`\\b${label}(?=[=!<>])`, 'g'), () => name) : stage;
  };
  return stages.filter(isTest).map(readable).join(' ') || filter;
}
