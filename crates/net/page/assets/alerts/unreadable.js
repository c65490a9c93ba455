// One line that a stage cannot read fails a whole metric query. These stages keep an alert's query from failing so.

import { groupedBy, tokens, unquote } from '../base/logql.js';
import { pipelinesIn } from '../base/shape.js';

/** A count keeps such lines. Without them, an alert on too few lines could fire. */
const COUNT_ALL = '| drop __error__, __error_details__';

/** These values are read without an error, and one of them would decide a sum or a mean. */
const NOT_FINITE = '(nan|inf|infinity)';

/** @param {string} label @param {string} [skipped] */
const onlyNumbers = (label, skipped = NOT_FINITE) => `| __error__="" | ${label}!~"(?i)[+-]?${skipped}"`;

/** @param {string} text */
const wordsOf = (text) => tokens(text).map((token) => token.text);

/**
 * Returns the pipelines of `query` that can fail, each with the `stages` that prevent it. They belong between `start` and
 * `end`, which are equal if the stages are missing. A saved alert may have stages there that skip only `NaN`.
 *
 * @param {string} query
 */
function fallible(query) {
  if (groupedBy(query).some((name) => name.startsWith('__error'))) return [];
  return pipelinesIn(query).flatMap((pipeline) => {
    const words = pipeline.map(({ start, end }) => query.slice(start, end));
    const asksForErrors = words.some((word, at) => {
      const isFilter = word === '__error__' && ['|', '(', 'and', 'or'].includes(words[at - 1]);
      return isFilter && (words[at + 1] === '!=' || (words[at + 1]?.startsWith('=') && unquote(words[at + 2] ?? '')));
    });
    if (asksForErrors || !pipeline.some(({ kind }, at) => kind === 'word' && words[at - 1] === '|')) return [];
    const unwrap = pipeline.findIndex(({ text }, at) => text === 'unwrap' && words[at - 1] === '|');
    const isConverted = words[unwrap + 2] === '(';
    const stages = unwrap < 0 ? COUNT_ALL : isConverted ? '| __error__=""' : onlyNumbers(words[unwrap + 1]);
    const known = unwrap < 0 || isConverted ? [stages] : [stages, onlyNumbers(words[unwrap + 1], 'nan')];
    const found = known.find((text) => String(words.slice(-wordsOf(text).length)) === String(wordsOf(text)));
    const start = pipeline[pipeline.length - 1 - (found ? wordsOf(found).length : 0)].end;
    return [{ stages, isPresent: found === stages, start, end: pipeline[pipeline.length - 1].end }];
  });
}

/** Makes a metric query leave out the values that `unwrap` cannot read, and count all other lines. @param {string} query */
export function tolerant(query) {
  return fallible(query).reduceRight(
    (text, { stages, isPresent, start, end }) =>
      isPresent ? text : `${text.slice(0, start)} ${stages}${text.slice(end)}`,
    query,
  );
}

/** Returns whether `tolerant` leaves out any values. @param {string} query */
export function skipsValues(query) {
  return fallible(query).some(({ stages }) => stages !== COUNT_ALL);
}

/** Undoes `tolerant`. @param {string} query */
export function withoutTolerance(query) {
  return fallible(query).reduceRight((text, { start, end }) => text.slice(0, start) + text.slice(end), query);
}
