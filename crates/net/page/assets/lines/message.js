// Puts the message of a line first. Only its wrapper, the message's key, and the time and level that the list shows
// anyway are left out. Text that is not recognised always stays.

import { levelOf } from '../base/levels.js';
import { fieldName } from '../query/fields.js';
import { accessMembers, jsonMembers, textMembers } from './formats.js';
import { isTimeOf, MONTHS } from './moment.js';
import { plain } from './paint.js';

/** @typedef {import('./formats.js').Member} Member */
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

/** The names of the fields that hold the time or the level. */
const TIME_NAME = /^_*(time|timestamp|ts|t|t__date|asctime)(_extracted)?$/i;
const LEVEL_NAME = /^_*(level|levelname|lvl|l|severity|detected_level)(_extracted)?$/i;

/** The levels that pino and Bunyan write as 10, 20 and so on. */
const NUMBERED = ['trace', 'debug', 'info', 'warn', 'error', 'critical'];

const MONTH = `(?:${MONTHS.join('|')})`;
const CLOCK = String.raw`\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z| ?[+-]\d\d:?\d\d| UTC)?`;
const DATE = String.raw`\d{4}[-/]\d\d[-/]\d\d[T ]|(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) )?${MONTH} +\d\d? |\d\d/${MONTH}/\d{4}:`;

/** A clock without a date may be a duration, so it is never left out. */
const MOMENT = `(?:${DATE})${CLOCK}`;
const TIME = new RegExp(String.raw`^(?:${MOMENT}|1\d{9}(?:\d{3}){0,3}(?:\.\d+)?|1\.\d+e\+?0?9)$`);
const CRI = new RegExp(`^(${MOMENT}) std(?:out|err) [FP] `);

/** The parts of a header. The group `moved` follows the message instead. */
const HEADERS = [
  String.raw`(?<moved><\d+>)?(?<time>${MOMENT}|[IWEF]\d{4} ${CLOCK})[\s|]+`,
  String.raw`\[(?<time>${MOMENT}(?: \d{4})?)\]`,
  String.raw`(?<moved>\[${CLOCK}\]|${CLOCK}(?=\s))`,
  String.raw`(?<moved>\d+ )?\[?(?<level>TRACE|DEBUG|INFO|WARN(?:ING)?|ERROR|FATAL)\]?:?\s`,
  // The hosts and programs of syslog, the sources of klog, Spring and Java, and the ids of traces.
  String.raw`(?<moved>[\w.-]+ (?:[\w./-]+\[\d+\]|kernel)): `,
  String.raw`(?<moved>\d+ [\w.-]+:\d+)\] `,
  String.raw`(?<moved>\d+ --- [^:\n]{1,120}?) +: `,
  String.raw`(?<moved>(?:\[[^\]\n]{1,40}\] +)?[a-z]\w*(?:\.[\w$]+){2,}(?:#\d+| +[-:])) `,
  String.raw`(?<moved>(?:[Tt]race|[Ss]pan)_?(?:ID|[Ii]d)(?:: |=)\w+) `,
].map((pattern) => new RegExp(`^(?:${pattern})\\s*`));

/** Length of the longest value that fills a hole of a template. Many holes may name one value. */
const FILLING_MAX = 200;

/** Returns whether a field only repeats the time or the level that the list shows. @param {Line} line @param {string} name @param {string} value */
export function isShown({ level, ms }, name, value) {
  if (TIME_NAME.test(name)) return TIME.test(value) && isTimeOf(ms, value);
  if (!LEVEL_NAME.test(name) || level === 'unknown') return false;
  // Some loggers number their levels, or shorten them.
  const isNumbered = value === `${NUMBERED.indexOf(level) + 1}0`;
  return isNumbered || value.toLowerCase() === level[0] || levelOf({ level: value }) === level;
}

/** Returns the text within the wrapper of a container runtime, and the wrapper's further members. @param {Line} line */
function unwrapped(line) {
  const [wrapper = '', time] = CRI.exec(line.text) ?? [];
  const text = line.text.slice(wrapper.length);
  const outer = time && !isTimeOf(line.ms, time) ? [{ key: '', value: '', text: time }] : [];
  const [log, ...others] = (text.startsWith('{"log":"') && jsonMembers(text)) || [];
  if (!log) return { text, outer };
  const isWrapper = (/** @type {Member} */ { key, value }) =>
    key === 'stream' ? /^std(out|err)$/.test(value) : key === 'time' && isShown(line, key, value);
  return { text: log.value.trimEnd(), outer: [...others.filter((member) => !isWrapper(member)), ...outer] };
}

/** Returns the message of a line, and all its other text. @param {Line} line */
export function messageOf(line) {
  const { text, outer } = unwrapped(line);
  const structured = jsonMembers(text) ?? accessMembers(text);
  const members = structured ?? (/^[\w.@-]+=/.test(text) ? textMembers(text) : []);
  const names = members.map(({ key }) => fieldName(key));
  const places = MESSAGES.map((name) => members.findIndex(({ value }, at) => value && names[at] === name));
  const place = places.find((at) => at >= 0) ?? -1;
  if (!structured && place < 0) return withoutHeader(line, text, false, outer);

  // The list shows one time, so any further one stays.
  const time = members.findIndex(({ value }, at) => TIME_NAME.test(names[at]) && isShown(line, names[at], value));
  // A message without quotes goes on up to the next pair.
  const goesOn = !structured && members[place + 1]?.key === '' && !members[place].text.endsWith('"');
  const isOmitted = (/** @type {Member} */ { value }, /** @type {number} */ at) =>
    at === place || at === time || (goesOn && at === place + 1) || isLevel(line, names[at], value);
  const others = [...members.filter((member, at) => !isOmitted(member, at)), ...outer];
  if (place < 0) return { message: joined(others) || text, rest: '' };

  let message = members[place].value + (goesOn ? ` ${members[place + 1].text}` : '');
  // Serilog stores a template, with the values beside it.
  if (names[place] === '_mt') {
    const values = new Map(others.map(({ key, value }) => [key, value]));
    message = message.replace(/\{[@$]?(\w+)([,:][^{}]*)?\}/g, (hole, key, format) => {
      const value = values.get(key);
      if (value === undefined || value.length > FILLING_MAX) return hole;
      if (format) others.push({ key: '', value: '', text: hole });
      return value;
    });
  }
  return withoutHeader(line, message, time >= 0, others);
}

/** @param {Line} line @param {string} name @param {string} value */
function isLevel(line, name, value) {
  return LEVEL_NAME.test(name) && isShown(line, name, value);
}

/** Returns the text of a line that is in none of its fields, and so in no column of a table. @param {Line} line */
export function outsideFields(line) {
  const { text } = unwrapped(line);
  if (jsonMembers(text)) return '';
  // A field whose key is also a label has a suffix.
  const known = new Set(line.fields.flatMap(([name]) => [name, name.replace(/_extracted$/, '')]));
  const request = known.has('method') && accessMembers(text);
  // The request and the time of an access log have no field of that name.
  const members = request ? request.slice(request[1]?.key === 'time' ? 2 : 1) : textMembers(plain(text));
  return joined(members.filter(({ key }) => !known.has(fieldName(key))));
}

/** @param {Member[]} members */
function joined(members) {
  return members.map(({ text }) => text).join(' ');
}

/** @param {Line} line @param {string} text @param {boolean} hasTime whether a time is left out already @param {Member[]} others */
function withoutHeader(line, text, hasTime, others) {
  const whole = plain(text);
  const after = [joined(others)];
  let message = whole;
  for (let parts = 0; parts < HEADERS.length; parts += 1) {
    const header = HEADERS.map((pattern) => pattern.exec(message)).find(Boolean);
    const { time, level, moved = '' } = header?.groups ?? {};
    if (!header || (time && hasTime) || (level && levelOf({ level }) !== line.level)) break;
    hasTime ||= Boolean(time);
    after.push(moved.trim(), time && !isTimeOf(line.ms, time) ? time : '');
    message = message.slice(header[0].length);
  }
  // A line without a header keeps its colours.
  if (!message || message === whole) return { message: text, rest: after[0] };
  return { message, rest: after.filter(Boolean).join(' ') };
}
