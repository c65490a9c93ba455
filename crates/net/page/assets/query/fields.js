// The fields of a line: its labels, its metadata, and those that the server has found in its text.

import { isKeyword } from '../base/logql.js';

/** @typedef {import('../api/lines.js').Line} Line */
/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} value all of `values`, with commas between them
 * @property {string[]} values several for an array or a repeated key
 * @property {'stream' | 'metadata' | 'line'} origin
 * @property {boolean} [isInLine] whether the text has it, and no stage has made a label of it
 */

/** The labels to which the page and the server bind the fields that a query cannot name. */
const BOUND = /^field_[0-9a-f]{8}$/;

/** @type {WeakMap<Line, Field[]>} */
const known = new WeakMap();

/** Returns all fields of a line. @param {Line} line @returns {Field[]} */
export function fieldsOf(line) {
  let fields = known.get(line);
  if (!fields) {
    const own = inText(line);
    // The label of an array has only its first element, and that of a name beyond ASCII has lost its letters.
    const repeated = new Set(own.map(({ name }) => labelName(name)));
    fields = [
      ...given(line.parsed, 'line').filter(({ name }) => !repeated.has(name) && !isBound(name)),
      ...own,
      ...given(line.metadata, 'metadata'),
      ...given(line.stream, 'stream'),
    ];
    known.set(line, fields);
  }
  return fields;
}

/** Returns the value of a field, which may be spelled as in the line. @param {Line} line @param {string} name */
export function fieldValue(line, name) {
  const wanted = fieldName(name);
  const fields = fieldsOf(line);
  // Saved searches may name a field by its label.
  const found = fields.find((field) => field.name === wanted) ?? fields.find((it) => labelName(it.name) === wanted);
  return found?.value ?? '';
}

/** Returns the names of the fields of some lines, the most frequent first. @param {Line[]} lines */
export function namesIn(lines) {
  return mostFrequent(lines.flatMap((line) => fieldsOf(line).map(({ name }) => name))).filter(
    (name) => !name.startsWith('__'),
  );
}

/** Returns each of `texts` once, the most frequent first. @param {string[]} texts */
export function mostFrequent(texts) {
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const text of texts) counts.set(text, (counts.get(text) ?? 0) + 1);
  return [...counts].sort((a, b) => b[1] - a[1]).map(([text]) => text);
}

/** @param {import('../api/lines.js').Labels} labels @param {Field['origin']} origin @returns {Field[]} */
function given(labels, origin) {
  return Object.entries(labels).map(([name, value]) => ({ name, value, values: [value], origin }));
}

/** @param {Line} line @returns {Field[]} */
function inText(line) {
  return [...Map.groupBy(line.fields, ([name]) => name)].map(([name, found]) => {
    const values = found.map(([, value]) => value);
    return { name, value: values.join(', '), values, origin: 'line', isInLine: true };
  });
}

/** Converts a key to the name of its field. @param {string} key */
export function fieldName(key) {
  return key.replace(/(?!\w)[\p{ASCII}\s]/gu, '_').replace(/^(?=\d)/, '_');
}

/** Returns the label that parsers make of a field. @param {string} name */
function labelName(name) {
  return name.replace(/\P{ASCII}/gu, '_');
}

/** Returns whether a name has characters that parsers replace. @param {string} name */
export function isBeyondAscii(name) {
  return labelName(name) !== name;
}

/** Returns the label by which LogQL tests and counts a field. It is another one if a query cannot name the field. @param {string} name */
export function labelOf(name) {
  if (!isBeyondAscii(name) && !isKeyword(name)) return name;
  // FNV-1a of the name keeps the label apart from those of the lines, and from those of other fields.
  const hash = new TextEncoder().encode(name).reduce((sum, byte) => Math.imul(sum ^ byte, 0x01000193), 0x811c9dc5);
  return `field_${(hash >>> 0).toString(16).padStart(8, '0')}`;
}

/** Returns whether a label only stands for a field. @param {string} name */
export function isBound(name) {
  return BOUND.test(name);
}
