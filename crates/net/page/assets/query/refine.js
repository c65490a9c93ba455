// Adds a condition on a field to the text in the editor: a term to a plain search, and a stage to LogQL.

import { asLabel } from '../lines/fields.js';
import { quote, withMatcher, withStage, withStageOnce } from './logql.js';
import { isPlain, term, withSearch, withTerm } from './words.js';

/** @typedef {Pick<import('../lines/fields.js').Field, 'name' | 'value' | 'origin' | 'stage'> & { isArray?: boolean }} Field */

/**
 * The changes that views can make to the search.
 *
 * @typedef {object} Actions
 * @property {(change: (text: string) => string) => void} edit changes the text in the editor, and runs it
 * @property {(name: string) => void} split splits the chart by a field, or by level if the name is empty
 * @property {(stages: string, view: 'lines' | 'patterns') => void} addStages adds LogQL that plain search has no words for
 * @property {(field: Omit<Field, 'value'>) => void} top shows the most frequent values of a field
 * @property {(range: import('../time/time.js').Range) => void} setRange
 * @property {(name: string) => void} toggleColumn
 * @property {() => string[]} columns
 */

/** @param {Field} field @returns {(text: string) => string} */
export function filterFor({ name, value, origin, stage, isArray }) {
  return (text) => {
    if (origin === 'stream') return withMatcher(text, name, '=', value);
    if (isPlain(text)) return withTerm(text, term(name, value));
    if (isArray) return withSearch(text, term(name, value));
    return withLabelFilter(text, { name, stage }, '=', value);
  };
}

/** @param {Field} field @returns {(text: string) => string} */
export function filterOut({ name, value, origin, stage, isArray }) {
  return (text) => {
    if (isPlain(text)) return withTerm(text, value ? `-${term(name, value)}` : `${name}:*`);
    if (origin === 'stream') return withMatcher(text, name, '!=', value);
    if (isArray) return withSearch(text, `-${term(name, value)}`);
    return withLabelFilter(text, { name, stage }, '!=', value);
  };
}

/** @param {string} text @param {Pick<Field, 'name' | 'stage'>} field @param {string} op @param {string} value */
function withLabelFilter(text, field, op, value) {
  const { label, stage } = asLabel(field);
  return withStage(withStageOnce(text, stage), `| ${label}${op}${quote(value)}`);
}

/** Returns the condition that keeps the lines with these detected levels. @param {string} text @param {string[]} names */
export function levelCondition(text, names) {
  const terms = names.map((name) => term('detected_level', name));
  if (isPlain(text)) return names.length === 1 ? terms[0] : `(${terms.join(' OR ')})`;
  return `| detected_level${names.length === 1 ? '=' : '=~'}${quote(names.join('|'))}`;
}

/** Adds `condition`, or removes it if the text has it. @param {string} text @param {string} condition */
export function toggled(text, condition) {
  if (text.includes(condition)) return text.replace(condition, '').trim() || '*';
  return isPlain(text) ? withTerm(text, condition) : withStage(text, condition);
}
