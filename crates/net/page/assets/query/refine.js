// The filters that clicks add to a search. Each is one line of LogQL: stages, or a matcher in braces. They are applied to
// the LogQL of the typed text, so none can change how that text is read.

import { quote, tokens, unquote, withMatchers, withStage, withStageOnce } from '../base/logql.js';
import { elementsIn, fieldsOf, labelOf } from './fields.js';
import { term } from './words.js';

/** @typedef {{ name: string, origin?: import('./fields.js').Field['origin'], isArray?: boolean }} Field */

/**
 * How LogQL counts and selects the values of a field. A count and its filter come from the same one.
 *
 * @typedef {object} Selectable
 * @property {string} name
 * @property {string} label its name in a query
 * @property {string} stage the stage that sets the label, if it needs one
 * @property {boolean} isIndexed whether a selector can test it
 * @property {boolean} isArray whether a line may have several values, of which the label has only the first
 * @property {string[]} elements those of its arrays in the loaded lines
 */

/**
 * The changes that views can make to the search.
 *
 * @typedef {object} Actions
 * @property {(filter: string, view?: 'lines' | 'patterns') => void} addStages adds a filter
 * @property {(filter: string) => void} toggleStages adds a filter, or removes it
 * @property {(field: Field, value: string, isWanted: boolean) => void} filter adds the filter for or against a value
 * @property {(name: string) => void} split splits the chart by a field, or by level if the name is empty
 * @property {(field: Field) => void} top shows the most frequent values of a field
 * @property {(suggestion: { query: string, search?: string }) => void} suggest runs what the server suggests instead
 * @property {(range: import('../time/time.js').Range) => void} setRange
 * @property {(name: string) => void} toggleColumn
 * @property {() => string[]} columns
 */

/** The parser that has found the fields which the page shows. */
const FIELDS = '| fields';

/** @param {string} stages those of the state */
export function filtersIn(stages) {
  return stages.split('\n').filter((filter) => filter.trim());
}

/** Adds `filter` to the stages of the state, or removes it. @param {string} stages @param {string} filter */
export function toggled(stages, filter) {
  const all = filtersIn(stages);
  return (all.includes(filter) ? all.filter((other) => other !== filter) : [...all, filter]).join('\n');
}

/** Applies filters to a log query. @param {string} query @param {string} stages */
export function withFilters(query, stages) {
  return filtersIn(stages).reduce((whole, filter) => {
    if (filter.startsWith('{')) return withMatchers(whole, filter.slice(1, -1));
    if (!filter.startsWith(`${FIELDS} | `)) return withStage(whole, filter);
    return withStage(withStageOnce(whole, FIELDS), filter.slice(FIELDS.length + 1));
  }, query);
}

/** @param {Field} field @param {import('../api/lines.js').Line[]} lines @returns {Selectable} */
export function selectable({ name, origin, isArray }, lines) {
  const label = labelOf(name);
  const isIndexed = origin === 'stream' && label === name;
  const seen = isIndexed ? [] : lines.flatMap((line) => fieldsOf(line).filter((field) => field.name === name));
  // Other lines than the loaded ones may have the field.
  const needsParser = seen.length ? seen.some(({ isLabel }) => !isLabel) : !isIndexed && origin !== 'metadata';
  const stage = label !== name ? `${FIELDS} ${label}=${quote(name)}` : needsParser ? FIELDS : '';
  // A search for `level` also tests the detected level.
  const mayBeArray = !isIndexed && name !== 'level';
  const elements = mayBeArray ? elementsIn(lines, name) : [];
  return { name, label, stage, isIndexed, elements, isArray: mayBeArray && (Boolean(isArray) || elements.length > 0) };
}

/** Returns a query whose lines have the field as a label. @param {string} query @param {Selectable} field */
export function having(query, { label, stage, isIndexed }) {
  return isIndexed ? withMatchers(query, `${label}!=""`) : withStageOnce(query, stage);
}

/** Returns the filter for the lines with a value, or without it. @param {Selectable} field @param {string} value @param {boolean} isWanted */
export function valueFilter({ name, label, stage, isIndexed, isArray }, value, isWanted) {
  if (isArray && value) return `| search ${quote((isWanted ? '' : '-') + term(name, value))}`;
  const test = `${label}${isWanted ? '=' : '!='}${quote(value)}`;
  return isIndexed ? `{${test}}` : `${stage} | ${test}`.trim();
}

/** Returns the filter for the lines with these detected levels. @param {string[]} names */
export function levelFilter(names) {
  return `| detected_level${names.length === 1 ? '=' : '=~'}${quote(names.join('|'))}`;
}

/** Returns the tests of a filter, without the stages that prepare them. @param {string} filter */
export function titleOf(filter) {
  if (filter.startsWith('{')) return filter.slice(1, -1);
  const bars = tokens(filter).flatMap(({ text, start }) => (text === '|' ? [start] : []));
  const stages = [-1, ...bars].map((bar, at) => filter.slice(bar + 1, bars[at]).trim());
  const [, label, name] = /\| (?:fields|label_format) (\w+)=(?:"|`\{\{\.)([^"}]+)/.exec(filter) ?? [];
  const isTest = (/** @type {string} */ stage) =>
    !/^$|^(fields|json|logfmt|drop|pattern|label_format)( |$)|^__error__/.test(stage);
  const readable = (/** @type {string} */ stage) => {
    if (stage.startsWith('search ')) return unquote(stage.slice('search '.length));
    return label ? stage.replace(new RegExp(`\\b${label}(?=[=!<>])`, 'g'), () => name) : stage;
  };
  return stages.filter(isTest).map(readable).join(' ') || filter;
}
