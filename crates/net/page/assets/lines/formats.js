// Cuts the text of a line into members. Unlike the line's fields, they keep repeated keys and the text between them.

/**
 * @typedef {object} Member
 * @property {string} key empty for text that belongs to no field
 * @property {string} value without quotes and escapes
 * @property {string} text the key and the value as a row shows them
 */

const STRING = String.raw`"[^"\\]*(?:\\[^][^"\\]*)*"`;
const JSON_TOKEN = new RegExp(String.raw`${STRING}|[{}[\]:,]|[^\s{}[\]:,]+`, 'g');
const TEXT_TOKEN = new RegExp(String.raw`(?:([^\s="]+)=(${STRING}|[^\s"]*)(?!\S)|${STRING}(?!\S)|\S+)\s*`, 'g');

/** Length of a nested key above which its object stays one value, because each member would repeat the key. */
const PATH_MAX = 100;

const ACCESS = new RegExp(
  String.raw`^(?<prefix>(?:[^\s"]+ +){0,8}?)(?<client>\S+) - (?<user>\S+) \[(?<time>[^\]]{1,40})\] ` +
    String.raw`"(?<request>[A-Z]+ \S+) (?<protocol>HTTP/[\d.]+)" (?<status>\d{3}) (?<size>\d+|-)` +
    String.raw`(?: (?<referer>${STRING}) (?<agent>${STRING}))?(?<tail>\s[^]*|$)`,
);

/** @param {string} key @param {string} value @returns {Member} */
function pair(key, value) {
  return { key, value, text: `${key}=${value || '""'}` };
}

/** Resolves the escapes of a quoted text. One with an invalid escape stays as it is. @param {string} text @returns {string} */
function unquoted(text) {
  if (!text.startsWith('"')) return text;
  try {
    return JSON.parse(text);
  } catch {
    return text.slice(1, -1);
  }
}

/** Returns the members of a JSON object, or null for any other text. @param {string} text */
export function jsonMembers(text) {
  if (!text.trimStart().startsWith('{')) return null;
  try {
    // The parsed object lacks repeated keys, and the last digits of large numbers.
    JSON.parse(text);
  } catch {
    return null;
  }
  const tokens = text.match(JSON_TOKEN) ?? [];
  const members = [];
  const prefixes = [''];
  for (let at = 1; at < tokens.length;) {
    if (tokens[at] === '}') prefixes.pop();
    if (!tokens[at].startsWith('"')) {
      at += 1;
      continue;
    }
    const key = prefixes.at(-1) + (unquoted(tokens[at]) || '""');
    at += 2;
    if (tokens[at] === '{' && tokens[at + 1] !== '}' && key.length < PATH_MAX) {
      prefixes.push(`${key}_`);
      continue;
    }
    let [value, depth] = ['', 0];
    do {
      const token = tokens[at++];
      if (token === '{' || token === '[') depth += 1;
      if (token === '}' || token === ']') depth -= 1;
      value += token === ',' || token === ':' ? `${token} ` : unquoted(token);
    } while (depth);
    members.push(pair(key, value));
  }
  return members;
}

/** Returns the `key=value` pairs of a text, and the runs of words between them. @param {string} text */
export function textMembers(text) {
  /** @type {Member[]} */
  const members = [];
  for (const [whole, key = '', value = ''] of text.matchAll(TEXT_TOKEN)) {
    const last = members.at(-1);
    if (!key && last?.key === '') last.text += whole;
    else members.push({ key, value: unquoted(value), text: whole });
  }
  return members.map((member) => ({ ...member, text: member.text.trimEnd() }));
}

/** Returns the members of an access log, with its request as `msg`, or null for any other text. @param {string} text */
export function accessMembers(text) {
  const parts = ACCESS.exec(text)?.groups;
  if (!parts) return null;
  const named = ['time', 'client', 'user', 'protocol', 'size', 'referer', 'agent']
    .map((name) => pair(name, unquoted(parts[name] ?? '-')))
    .filter(({ value }) => value !== '-');
  const request = pair('msg', `${parts.status} ${parts.request}`);
  return [request, ...named, ...textMembers(parts.prefix), ...textMembers(parts.tail)];
}
