// Puts the message of a line first, without its wrapper, and without the time and level that the list shows anyway.

import { levelOf } from '../base/levels.js';
import { fieldsOf } from '../query/fields.js';
import { plain } from './paint.js';

/** @typedef {import('../api/lines.js').Line} Line */

/** The fields that hold a message, in order of preference. */
export const MESSAGES = [
  'msg',
  'message',
  'MESSAGE',
  'Message',
  '_msg',
  '_message',
  '_m',
  '_mt',
  'short_message',
  'textPayload',
  'log',
];

/** The names of the fields that hold the time or the level, and the values that are times. */
const TIME_NAME = /^_*(time|timestamp|ts|t|t__date|asctime)(_extracted)?$/i;
const LEVEL_NAME = /^_*(level|levelname|lvl|l|severity|detected_level)(_extracted)?$/i;
const TIME = /\d\d:\d\d:\d\d|^\d{10}(\d{3}){0,3}(\.\d+)?$|^1\.\d+e\+?0?9$/;

const CRI = /^\d{4}-\S+ std(?:out|err) [FP] /;
const CLOCK = String.raw`\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z| ?[+-]\d\d:?\d\d| UTC)?`;
const DATE = String.raw`\d{4}[-/]\d\d[-/]\d\d[T ]|(?:\w{3} )?\w{3} +\d\d? |[IWEF]\d{4} `;

/** The parts of a header, each with a group for the text that follows the message instead. */
const HEADERS = [
  String.raw`(?:<\d+>)?(?:${DATE})?${CLOCK}[\s|]+|\[(?:${DATE})?${CLOCK}(?: \d{4})?\]`,
  String.raw`(\d+ )?\[?(?:TRACE|DEBUG|INFO|WARN(?:ING)?|ERROR|FATAL)\]?:?\s`,
  // The hosts and programs of syslog, the sources of klog, Spring and Java, and the ids of traces.
  String.raw`([\w.-]+ (?:[\w./-]+\[\d+\]|kernel)): `,
  String.raw`(\d+ [\w.-]+:\d+)\] `,
  String.raw`(\d+ --- [^:\n]{1,120}?) +: `,
  String.raw`((?:\[[^\]\n]{1,40}\] +)?[a-z]\w*(?:\.[\w$]+){2,}(?:#\d+| +[-:])) `,
  String.raw`((?:[Tt]race|[Ss]pan)_?(?:ID|[Ii]d)(?:: |=)\w+) `,
].map((pattern) => new RegExp(`^(?:${pattern})\\s*`));

/** Returns whether a field only repeats the time or the level that the list shows. @param {Line} line @param {string} name @param {string} value */
export function isShown({ level }, name, value) {
  if (TIME_NAME.test(name)) return TIME.test(value);
  if (!LEVEL_NAME.test(name) || level === 'unknown') return name === 'detected_level';
  // Some loggers number their levels, or shorten them.
  return levelOf({ level: value }) === level || (name.length > 2 && /^([1-6]0|[a-z]{1,5})$/i.test(value));
}

/** Returns the message of a line, and the rest that is worth showing. @param {Line} line */
export function messageOf(line) {
  const own = fieldsOf(line).filter(({ origin, name }) => origin === 'line' && !name.startsWith('__'));
  const fields = new Map(own.map(({ name, value }) => [name, value]));
  const take = (/** @type {string} */ name) => {
    const value = fields.get(name);
    fields.delete(name);
    return value;
  };
  let text = line.text.replace(CRI, '');
  if (text.startsWith('{"log":') && fields.has('log')) {
    text = take('log')?.trimEnd() ?? '';
    take('stream');
  }
  const pairs = () =>
    [...fields]
      .filter(([name, value]) => !isShown(line, name, value))
      .map(([name, value]) => `${name}=${value}`)
      .join(' ');
  if (fields.has('client') && fields.has('method') && text.includes(`] "${fields.get('method')} `))
    return { message: ['status', 'method', 'path'].map(take).join(' '), rest: pairs() };
  const isJson = text.startsWith('{') && text.trimEnd().endsWith('}');
  const name = MESSAGES.find((name) => fields.get(name));
  if (!fields.size || !(isJson || (name && /^[\w.]+=[^\n]*$/.test(text)))) return withoutHeader(text);
  if (!name) return { message: pairs() || text, rest: '' };
  let written = take(name) ?? '';
  // Serilog stores a template, with the values beside it.
  if (name === '_mt') written = written.replace(/\{[@$]?(\w+)[^{}]*\}/g, (hole, key) => fields.get(key) ?? hole);
  const { message, rest } = withoutHeader(written);
  return { message, rest: `${pairs()} ${rest}`.trim() };
}

/** @param {string} text */
function withoutHeader(text) {
  const whole = plain(text);
  const moved = [];
  let message = whole;
  for (let parts = 0; parts < HEADERS.length; parts += 1) {
    const header = HEADERS.map((pattern) => pattern.exec(message)).find(Boolean);
    if (!header) break;
    moved.push(header[1]?.trim());
    message = message.slice(header[0].length);
  }
  // A line without a header keeps its colours.
  return message && message !== whole
    ? { message, rest: moved.filter(Boolean).join(' ') }
    : { message: text, rest: '' };
}
