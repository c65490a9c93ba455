// The list as a table: the cells of a line, the head above them, and the choice of columns.

import { el } from '../base/dom.js';
import { levelOf } from '../base/levels.js';
import { chooser } from '../base/popup.js';
import { fieldsOf, fieldValue, namesIn } from '../query/fields.js';
import { isShown, MESSAGES, outsideFields } from './message.js';
import { collapsed, excerpt, hasMatch, painted, plain, widthOf } from './paint.js';

/** @typedef {import('../api/lines.js').Line} Line */
/** @typedef {{ name: string, width: number }} Column `width` is in characters */

/** The name of the column with the whole line, as in an export. */
const LINE = 'line';

/** Number of lines from which columns are suggested and measured. */
const SAMPLE = 200;
const SUGGESTED_MAX = 6;
const WIDTH_MAX = 60;

/** @param {Line} line @param {string} name */
function cellText(line, name) {
  return name === LINE ? line.text : fieldValue(line, name === columnOf(LINE) ? LINE : name);
}

/** Returns the column of a field. One that is named like the column of the whole line gets a suffix. @param {string} name */
export function columnOf(name) {
  return name === LINE ? `${LINE}_extracted` : name;
}

/** Gives each column the width that most of its values need. @param {string[]} names @param {Line[]} lines @returns {Column[]} */
export function measured(names, lines) {
  const sample = lines.slice(0, SAMPLE);
  return names.map((name) => {
    const lengths = sample
      .map((line) => widthOf(plain(cellText(line, name)).slice(0, WIDTH_MAX)))
      .sort((a, b) => a - b);
    const most = lengths[Math.floor(0.98 * lengths.length)] ?? 0;
    // The head also has a button.
    return { name, width: Math.min(WIDTH_MAX, Math.max(widthOf(name) + 3, most + 1)) };
  });
}

/** @param {HTMLElement} cell @param {Column} column */
function sized(cell, { width }) {
  cell.style.flexBasis = `${width}ch`;
  // Long texts give way first.
  cell.style.flexShrink = String(width ** 2);
  return cell;
}

/**
 * Returns the cells of a line. The last one also has the text that no column can show, and a match that no cell has.
 *
 * @param {Line} line @param {Column[]} columns @param {string[]} marked @param {boolean} hasBreaks @param {boolean} isOpen
 */
export function cells(line, columns, marked, hasBreaks, isOpen) {
  const texts = columns.map(({ name }) => cellText(line, name));
  const outside = columns.some(({ name }) => name === LINE) ? '' : outsideFields(line);
  const found = [...texts, outside].some((text) => hasMatch(text, marked)) ? '' : excerpt(line, marked);
  return texts.map((text, at) => {
    const more = at === texts.length - 1 ? [outside, found].filter(Boolean).join('  ') : '';
    const quiet = text && more ? `  ${more}` : more;
    const nodes = isOpen
      ? [...painted(text, marked), el('span', { class: 'quiet' }, ...painted(quiet, marked))]
      : collapsed(text, quiet, marked, hasBreaks);
    return sized(el('span', { class: 'text cell' }, ...nodes), columns[at]);
  });
}

/** Returns the columns of an export that has all that the table shows of `lines`. @param {string[]} names @param {Line[]} lines */
export function exported(names, lines) {
  // The server's level is missing if a stage has dropped it, or if the tenant detects none.
  const undetected = lines.filter((line) => line.level !== 'unknown' && levelOf(detected(line)) !== line.level);
  const levels = ['level', 'severity'].filter((name) => undetected.some((line) => fieldValue(line, name)));
  // An export keeps this name for the time of the line.
  const columns = names.map((name) => (name === 'timestamp' ? `${name}_extracted` : name));
  const needsLine = !names.includes(LINE) && lines.some(outsideFields);
  return ['detected_level', ...levels, ...columns, ...(needsLine ? [LINE] : [])];
}

/** @param {Line} line */
function detected({ stream, metadata, parsed }) {
  return { detected_level: parsed.detected_level ?? metadata.detected_level ?? stream.detected_level };
}

/** @param {Column[]} columns @param {(name: string) => void} remove */
export function heads(columns, remove) {
  const head = (/** @type {Column} */ { name }) => {
    const button = el('button', { 'aria-label': `Remove column ${name}`, onclick: () => remove(name) }, '×');
    return el('span', { class: 'text cell', title: name }, name, button);
  };
  return [
    el('time', null, 'time'),
    el('span', { class: 'level' }, 'level'),
    ...columns.map((column) => sized(head(column), column)),
  ];
}

/** Returns the first columns for some lines: their most common fields, and then their message. @param {Line[]} lines */
export function suggested(lines) {
  const sample = lines.slice(0, SAMPLE);
  const varies = (/** @type {string} */ name) => new Set(sample.map((line) => fieldValue(line, name))).size > 1;
  const telling = sample.flatMap((line) =>
    fieldsOf(line).filter(
      ({ name, value, origin }) => origin !== 'stream' && name !== 'detected_level' && !isShown(line, name, value),
    ),
  );
  const own = new Set(telling.map(({ name }) => name));
  const names = namesIn(sample).filter((name) => own.has(name));
  const message = MESSAGES.find((name) => names.includes(name));
  const others = names.filter((name) => name !== message && (varies(name) || sample.length === 1));
  const hasMessage = message && sample.every((line) => fieldValue(line, message));
  const service = varies('service_name') ? ['service_name'] : [];
  return [...service, ...others.slice(0, SUGGESTED_MAX).map(columnOf), hasMessage ? message : LINE];
}

/** Returns the panel that adds a column. @param {Line[]} lines @param {string[]} chosen @param {(name: string) => void} add */
export function columnChooser(lines, chosen, add) {
  const names = [...namesIn(lines.slice(0, 5 * SAMPLE)).map(columnOf), LINE].filter((name) => !chosen.includes(name));
  return chooser('Field', Promise.resolve(names), add, true);
}
