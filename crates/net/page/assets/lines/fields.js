// The fields of a line: its labels, its metadata, and those that the server has found in its text.

import { quote } from '../query/logql.js';

/** @typedef {import('./lines.js').Line} Line */
/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} value
 * @property {'stream' | 'metadata' | 'line'} origin
 * @property {string} stage the parser that finds it; empty if the query has it already
 * @property {boolean} canFilter
 */

/** @type {WeakMap<Line, Field[]>} */
const known = new WeakMap();

/** Returns all fields of a line. @param {Line} line @returns {Field[]} */
export function fieldsOf(line) {
  let fields = known.get(line);
  if (!fields) {
    fields = [
      ...given(line.parsed, 'line'),
      ...inText(line),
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
    // The parser `json` does not enter arrays, nor the line that Docker wraps.
    const isInArray = own[0]?.[2] === 'fields' && /^\{(?!"log":)/.test(line.text);
    return own.length > 1 || isInArray ? own.map(([, value]) => value) : [];
  });
  return mostFrequent(elements).filter(Boolean);
}

/** Returns the stages that extract a field from some lines, or null if none has it. @param {Line[]} lines @param {string} name */
export function stagesFor(lines, name) {
  const found = lines.flatMap((line) => fieldsOf(line).filter((field) => field.name === name));
  return found.length ? fewest(found.map(({ stage }) => stage)) : null;
}

/** @param {import('./lines.js').Labels} labels @param {Field['origin']} origin @returns {Field[]} */
function given(labels, origin) {
  return Object.entries(labels).map(([name, value]) => ({
    name,
    value,
    origin,
    stage: '',
    canFilter: !name.startsWith('__'),
  }));
}

/** @param {Line} line @returns {Field[]} */
function inText(line) {
  /** @type {Map<string, Field>} */
  const fields = new Map();
  for (const [name, value, parser] of line.fields) {
    const earlier = fields.get(name);
    // A label has only the first element of an array.
    const merged = earlier && { ...earlier, value: `${earlier.value}, ${value}`, canFilter: false };
    fields.set(name, merged ?? { name, value, origin: 'line', stage: `| ${parser}`, canFilter: true });
  }
  return [...fields.values()];
}

/** Returns the fewest of some stages that extract what all do. @param {string[]} stages */
export function fewest(stages) {
  return stages.includes('| fields') ? ['| fields'] : [...new Set(stages)];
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

/**
 * Returns the label by which LogQL tests and counts a field, and the stage that sets it.
 *
 * @param {Pick<Field, 'name' | 'stage'>} field
 */
export function asLabel({ name, stage }) {
  if (!isBeyondAscii(name)) return { label: name, stage };
  // FNV-1a of the name keeps the label apart from those of the lines, and from those of other fields.
  const hash = new TextEncoder().encode(name).reduce((sum, byte) => Math.imul(sum ^ byte, 0x01000193), 0x811c9dc5);
  const label = `field_${(hash >>> 0).toString(16)}`;
  return { label, stage: `| fields ${label}=${quote(name)}` };
}
