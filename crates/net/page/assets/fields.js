// The fields of a line: its labels, its metadata, and those in its text, named as the stages that extract them do.

import { plain } from './paint.js';

/** @typedef {import('./lines.js').Line} Line */
/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} value
 * @property {'stream' | 'metadata' | 'line'} origin
 * @property {string} stage the LogQL that extracts it; empty if the query has it already
 * @property {boolean} canFilter
 */
/** @typedef {{ name: string, value: string, canFilter: boolean }} Pair */

/** Maximum number of fields. Lines have more only by accident. */
const FIELDS_MAX = 500;

/** The common and the combined format of access logs, with the names that plain search gives their fields. */
const ACCESS_LOG =
  /^(?<client>\S+) \S+ (?<user>\S+) \[[^\]]+\] "(?<method>\S+) (?<path>\S+) (?<protocol>[^"]*)" (?<status>[1-5]\d\d) (?<size>\S+)(?: "(?<referer>[^"]*)" "(?<agent>[^"]*)")?/;
export const ACCESS_STAGE = `| regexp \`${ACCESS_LOG.source.replaceAll('(?<', '(?P<')}\``;

/** @type {WeakMap<Line, Field[]>} */
const known = new WeakMap();

/** Returns all fields of a line. @param {Line} line @returns {Field[]} */
export function fieldsOf(line) {
  let fields = known.get(line);
  if (!fields) {
    const inText = detected(line).filter(({ name }) => !Object.hasOwn(line.parsed, name));
    fields = [
      ...given(line.parsed, 'line'),
      ...inText,
      ...given(line.metadata, 'metadata'),
      ...given(line.stream, 'stream'),
    ];
    known.set(line, fields);
  }
  return fields;
}

/** Returns the value of a field, which may be spelled as in the line. @param {Line} line @param {string} name */
export function fieldValue(line, name) {
  const wanted = labelName(name);
  return fieldsOf(line).find((field) => field.name === wanted)?.value ?? '';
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

/** Returns the stages that extract a field from some lines, or null if none has it. @param {Line[]} lines @param {string} name */
export function stagesFor(lines, name) {
  const found = lines.flatMap((line) => fieldsOf(line).filter((field) => field.name === name));
  return found.length ? [...new Set(found.map(({ stage }) => stage))] : null;
}

/** Returns whether a line has colour codes, which parsers would take for parts of keys. @param {Line} line */
export function isColored(line) {
  return line.text.includes('\x1b');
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
function detected(line) {
  const { stage, pairs } = parse(plain(line.text).trim());
  // In queries, a field that collides with a label gets a suffix.
  const isTaken = (/** @type {string} */ name) =>
    Object.hasOwn(line.stream, name) || Object.hasOwn(line.metadata, name);
  return pairs.map((pair) => ({
    ...pair,
    name: isTaken(pair.name) ? `${pair.name}_extracted` : pair.name,
    origin: 'line',
    stage: isColored(line) ? `| decolorize ${stage}` : stage,
  }));
}

/** @param {string} text @returns {{ stage: string, pairs: Pair[] }} */
function parse(text) {
  if (text.startsWith('{')) {
    try {
      /** @type {Pair[]} */
      const pairs = [];
      flatten(JSON.parse(text, asWritten), '', pairs);
      return { stage: '| json', pairs };
    } catch {
      // Not valid JSON after all.
    }
  }
  const request = ACCESS_LOG.exec(text)?.groups;
  if (!request) return { stage: '| logfmt', pairs: logfmt(text) };
  const present = Object.entries(request).filter(([, value]) => value);
  return { stage: ACCESS_STAGE, pairs: present.map(([name, value]) => ({ name, value, canFilter: true })) };
}

/**
 * Keeps the text of a number that JavaScript would round or shorten, such as a long ID or `1.0`.
 *
 * @param {string} _key @param {unknown} value @param {{ source?: string }} [context]
 */
function asWritten(_key, value, context) {
  return typeof value === 'number' && context?.source && context.source !== String(value) ? context.source : value;
}

/** @param {Record<string, unknown>} object @param {string} prefix @param {Pair[]} out */
function flatten(object, prefix, out) {
  for (const [key, value] of Object.entries(object)) {
    if (out.length >= FIELDS_MAX) return;
    const name = labelName(prefix ? `${prefix}_${key}` : key);
    if (value !== null && typeof value === 'object' && !Array.isArray(value)) {
      flatten(/** @type {Record<string, unknown>} */ (value), name, out);
    } else {
      // The `json` stage skips arrays and nulls.
      const canFilter = !Array.isArray(value) && value !== null;
      out.push({ name, value: typeof value === 'string' ? value : JSON.stringify(value), canFilter });
    }
  }
}

/** Converts a key to the name that queries use for it. @param {string} key */
export function labelName(key) {
  return key.replace(/[^A-Za-z0-9_]/g, '_').replace(/^(?=\d)/, '_');
}

/** Returns the `key=value` pairs of a line, which may stand among other text. @param {string} text @returns {Pair[]} */
function logfmt(text) {
  const pair = /(?<!\S)([A-Za-z_@][\w.@/-]*)=("(?:[^"\\]|\\.)*"|[^\s"=]*)(?!\S)/g;
  return [...text.matchAll(pair)].slice(0, FIELDS_MAX).map(([, name, value]) => ({
    name: labelName(name),
    value: value.startsWith('"') ? unescaped(value) : value,
    canFilter: true,
  }));
}

/** @param {string} literal */
function unescaped(literal) {
  try {
    return String(JSON.parse(literal));
  } catch {
    return literal.slice(1, -1);
  }
}
