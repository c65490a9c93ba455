// Converts lines from API responses to rows of the list.

import { levelOf } from '../base/levels.js';

/** @typedef {Record<string, string>} Labels */

/**
 * @typedef {object} Line
 * @property {string} ns its timestamp in nanoseconds
 * @property {number} ms its timestamp in milliseconds
 * @property {string} text
 * @property {Labels} stream the labels of its stream
 * @property {Labels} metadata structured metadata
 * @property {Labels} parsed labels extracted by the query's stages
 * @property {Found[]} fields the other fields in its text
 * @property {import('../base/levels.js').Level} level
 */

/** @typedef {[name: string, value: string, parser: string]} Found */
/** @typedef {{ structuredMetadata?: Labels, parsed?: Labels, fields?: Found[] }} Extra */
/** @typedef {{ stream: Labels, values: [string, string, Extra?][] }} Stream */

const NOTHING = Object.freeze({});

/** Returns the lines of a response. @param {Stream[]} streams @param {'backward' | 'forward' | 'ranked'} order @returns {Line[]} */
export function linesOf(streams, order = 'backward') {
  const lines = streams.flatMap(({ stream, values }) =>
    values.map(([ns, text, extra]) => {
      const metadata = extra?.structuredMetadata ?? NOTHING;
      const parsed = extra?.parsed ?? NOTHING;
      return {
        ns,
        // A float cannot hold the nanoseconds, and might round them into another millisecond.
        ms: Number(ns.slice(0, -6)),
        text,
        stream,
        metadata,
        parsed,
        fields: extra?.fields ?? [],
        level: levelOf({ ...stream, ...metadata, ...parsed }),
      };
    }),
  );
  if (order === 'ranked') return lines;
  return lines.sort(order === 'forward' ? (a, b) => newestFirst(b, a) : newestFirst);
}

/** Returns false for a line that `| context` has added. @param {Line} line */
export function isMatch(line) {
  return !line.metadata.__context__;
}

/** @param {Line} a @param {Line} b */
export function newestFirst(a, b) {
  if (a.ns === b.ns) return 0;
  return b.ns.length - a.ns.length || (a.ns < b.ns ? 1 : -1);
}

/** Returns a key that identifies a line: its time, its stream, its metadata and its text. @param {Line} line */
export function keyOf({ ns, stream, metadata, text }) {
  const own = Object.entries(metadata).filter(([name]) => name !== '__context__');
  return `${ns}\n${JSON.stringify([Object.entries(stream).sort(), own.sort()])}\n${text}`;
}

/** Returns a short key for the link to a line: its time, a hash of its text, and one of all of it. @param {Line} line */
export function idOf(line) {
  return `${line.ns}-${hashOf(line.text)}-${hashOf(keyOf(line))}`;
}

/** Returns whether a link names `line`. Those of release 1.3.0 lack the second hash. @param {Line} line @param {string} id */
export function hasId(line, id) {
  return id.startsWith(`${line.ns}-`) && `${idOf(line)}-`.startsWith(`${id}-`);
}

/** @param {string} text */
function hashOf(text) {
  let hash = 0;
  for (let at = 0; at < text.length; at += 1) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) >>> 0;
  return hash.toString(36);
}

/** Returns the lines of `more` that are not in `known`. @param {Line[]} more @param {Line[]} known */
export function onlyNew(more, known) {
  const times = new Set(more.map((line) => line.ns));
  const edge = new Set(known.filter((line) => times.has(line.ns)).map(keyOf));
  return edge.size ? more.filter((line) => !edge.has(keyOf(line))) : more;
}

/** Returns a label that differs among the lines, preferring one that names the program. @param {Line[]} lines */
export function telling(lines) {
  const first = lines[0]?.stream ?? {};
  /** @type {Set<string>} */
  const differing = new Set();
  for (const stream of new Set(lines.map((line) => line.stream))) {
    for (const name of new Set([...Object.keys(first), ...Object.keys(stream)])) {
      if (first[name] !== stream[name]) differing.add(name);
    }
  }
  const known = ['service_name', 'app', 'container', 'job', 'host', 'instance', 'filename'];
  return known.find((name) => differing.has(name)) ?? [...differing].find((name) => !/level/.test(name)) ?? null;
}

/** Returns the selector of one stream. @param {Labels} stream */
export function selectorOf(stream) {
  return `{${Object.entries(stream)
    .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
    .join(', ')}}`;
}
