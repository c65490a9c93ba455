// The fields of a line: its labels, its metadata, and those that the server has found in its text.

import { isKeyword } from '../base/logql.js';

/** @typedef {import('../api/lines.js').Line} Line */
/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} value
 * @property {'stream' | 'metadata' | 'line'} origin
 * @property {boolean} isLabel false if it takes a further parser to test it
 * @property {boolean} canFilter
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

/** Returns the elements of a field's arrays in some lines, the most frequent first. @param {Line[]} lines @param {string} name */
export function elementsIn(lines, name) {
  const elements = lines.flatMap((line) => {
    const own = line.fields.filter(([other]) => other === name);
    // The parser `json` does not enter arrays, nor the line that Docker wraps, and it loses names beyond ASCII.
    const isInArray = own[0]?.[2] === 'fields' && !isBeyondAscii(name) && /^\{(?!"log":)/.test(line.text);
    return own.length > 1 || isInArray ? own.map(([, value]) => value) : [];
  });
  return mostFrequent(elements).filter(Boolean);
}

/** @param {import('../api/lines.js').Labels} labels @param {Field['origin']} origin @returns {Field[]} */
function given(labels, origin) {
  return Object.entries(labels).map(([name, value]) => ({
    name,
    value,
    origin,
    isLabel: true,
    canFilter: !name.startsWith('__'),
  }));
}

/** @param {Line} line @returns {Field[]} */
function inText(line) {
  /** @type {Map<string, Field>} */
  const fields = new Map();
  for (const [name, value] of line.fields) {
    const earlier = fields.get(name);
    // A label has only the first element of an array.
    const merged = earlier && { ...earlier, value: `${earlier.value}, ${value}`, canFilter: false };
    fields.set(name, merged ?? { name, value, origin: 'line', isLabel: false, canFilter: true });
  }
  return [...fields.values()];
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
