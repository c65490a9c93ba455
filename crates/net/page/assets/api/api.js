// Client for Skald's Loki-compatible query API, with one function per request and one error type.

import { settings } from '../base/settings.js';
import { compare } from '../time/now.js';

/** Maximum length of a query string. Longer parameters are sent as a form, because some proxies reject long URLs. */
const ADDRESS_MAX = 4000;

/** The start of the warnings that a result is incomplete. The response also has them in a header. */
const MAY_LACK_LINES = 'the result may lack lines';

/** The codes that the page uses, each with the status and text by which it is recognised from Loki. */
const FALLBACK_CODES = Object.entries({
  series_limit: /^400 maximum number of series/,
  length_limit: /^400 .*max_query_length/,
  entries_limit: /^400 max entries limit/,
  tenant_required: /^401 .*org id/,
  tenant_denied: /^403 .*no access to the tenant(?!.*auth_enabled)/,
});

/** @type {(text: string) => void} */
let warningListener = () => {};

/** Passes the warnings of all requests to `listener`, so that no view can forget them. @param {(text: string) => void} listener */
export function onWarning(listener) {
  warningListener = listener;
}

/** @param {string} text */
export function reportWarning(text) {
  warningListener(text);
}

/** A failed request. `status` is 0 if there was no response. */
export class ApiError extends Error {
  /** @param {number} status @param {string} text @param {string | null} [code] */
  constructor(status, text, code) {
    super(text);
    this.status = status;
    this.code = code ?? FALLBACK_CODES.find(([, pattern]) => pattern.test(`${status} ${text}`))?.[0] ?? 'other';
    /** Offset of the error in the query as the user wrote it. @type {number | null} */
    this.place = null;
  }

  /** Returns the error's zero-based offset in the query, or null if the message has none. @param {string} query */
  offset(query) {
    const match = /parse error at line (\d+), col (\d+)/.exec(this.message);
    if (!match) return null;
    const [line, column] = [Number(match[1]), Number(match[2])];
    // Lines and columns start at 1, and columns count characters. Line 0 means the first line.
    const before = query
      .split('\n')
      .slice(0, Math.max(0, line - 1))
      .join('\n');
    return Math.min(query.length, before.length + (line > 1 ? 1 : 0) + Math.max(0, column - 1));
  }

  /** The plain hint, if there is one, and then the message without its position prefix. */
  get reasons() {
    const text = this.message.replace(/^parse error at line \d+, col \d+: (?:syntax error: )?/, '').trim();
    const [, message, hint] = /^(.*?); hint: (.*)$/s.exec(text) ?? [];
    return hint ? [hint, message] : [text];
  }
}

/** Returns whether a request has failed with one of `codes`. @param {unknown} error @param {string[]} codes */
export function hasCode(error, ...codes) {
  return error instanceof ApiError && codes.includes(error.code);
}

/** @typedef {Record<string, string | number | boolean | undefined>} Parameters */

/** Returns the headers of every request. */
export function commonHeaders() {
  // Request labels, structured metadata and parsed fields separately.
  /** @type {Record<string, string>} */
  const headers = { 'X-Loki-Response-Encoding-Flags': 'categorize-labels,no-empty-series' };
  if (settings.tenant) headers['X-Scope-OrgID'] = settings.tenant;
  return headers;
}

/**
 * Sends a request to a path relative to the page's base URL.
 *
 * @param {string} path
 * @param {Parameters} parameters
 * @param {AbortSignal} [signal]
 * @returns {Promise<any>}
 */
export async function ask(path, parameters, signal) {
  const answer = await send(path, parameters, signal);
  const text = await answer.text().catch((error) => unanswered(error, signal));
  const body = text ? JSON.parse(text) : {};
  // Those are shown above every view. A view takes the remaining warnings to be about its own work, such as a sample.
  if (body?.warnings) {
    body.warnings = body.warnings.filter((/** @type {string} */ it) => !it.startsWith(MAY_LACK_LINES));
  }
  return body;
}

/** Like `ask`, but leaves the body unread. @param {string} path @param {Parameters} parameters @param {AbortSignal} [signal] */
export async function send(path, parameters, signal) {
  const form = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) if (value !== undefined) form.set(name, String(value));
  const headers = commonHeaders();
  const long = form.toString().length > ADDRESS_MAX;
  const address = new URL(long ? path : `${path}?${form}`, document.baseURI);
  const options = long ? { method: 'POST', body: form, headers, signal } : { headers, signal };
  return request(address, options);
}

/** Saves or deletes something. @param {'POST' | 'DELETE'} method @param {string[]} path below the API @param {string | Blob} [body] @param {Record<string, string>} [parameters] */
export function change(method, path, body, parameters) {
  // A browser would resolve these, and the request would go to another route.
  if (path.some((part) => /^\.{0,2}$/.test(part))) return Promise.reject(new ApiError(400, 'Choose another name.'));
  const address = new URL(`loki/api/v1/${path.map(encodeURIComponent).join('/')}`, document.baseURI);
  address.search = String(new URLSearchParams(parameters));
  return request(address, { method, body, headers: commonHeaders() });
}

/** Pushes the server's example logs as the current user and tenant. @param {AbortSignal} signal */
export async function pushExample(signal) {
  // The blob keeps the content type.
  const body = await (await send('loki/api/v1/example', {}, signal)).blob();
  await change('POST', ['push'], body);
}

/** @param {URL} address @param {RequestInit & { signal?: AbortSignal }} options */
async function request(address, options) {
  const { signal } = options;
  if (!isTenant(settings.tenant))
    throw new ApiError(
      400,
      `“${settings.tenant}” is no tenant: use only a-z, A-Z, 0-9 and !-_.*'().`,
      'tenant_invalid',
    );
  const answer = await fetch(address, options).catch((error) => unanswered(error, signal));
  compare(answer);
  if (!answer.ok) {
    const text = await answer.text().catch((error) => unanswered(error, signal));
    // Proxies in front of Skald respond with HTML error pages.
    const isPage = answer.headers.get('content-type')?.startsWith('text/html');
    const message = isPage || !text.trim() ? `${answer.status} ${answer.statusText}` : reasonIn(text);
    throw new ApiError(answer.status, message, answer.headers.get('x-skald-error-code'));
  }
  if (!signal?.aborted) answer.headers.get('x-skald-warning')?.split('; ').forEach(reportWarning);
  return answer;
}

/** Returns whether a header can name these tenants. @param {string} names */
export function isTenant(names) {
  return /^[\w!.*'()|:-]*$/.test(names);
}

/** Prometheus' API and `format_query` wrap their errors in JSON. @param {string} text */
function reasonIn(text) {
  try {
    return String(JSON.parse(text).error ?? text);
  } catch {
    return text.trim();
  }
}

/** @param {unknown} error @param {AbortSignal} [signal] @returns {never} */
function unanswered(error, signal) {
  throw signal?.aborted ? error : new ApiError(0, 'Skald does not answer.');
}

/** Returns the URL of a live tail. @param {Parameters} parameters */
export function tailAddress(parameters) {
  const address = new URL('loki/api/v1/tail', document.baseURI);
  for (const [name, value] of Object.entries(parameters)) address.searchParams.set(name, String(value));
  return address;
}

/** Converts milliseconds to the API's nanosecond format. @param {number} ms */
export function nanos(ms) {
  return `${Math.trunc(ms)}000000`;
}

/** Returns the last nanosecond before `ms`. A window that ends there excludes `ms`, as a search does. @param {number} ms */
export function justBefore(ms) {
  return `${Math.trunc(ms) - 1}999999`;
}

/** @param {import('../time/time.js').Span} span */
export function within({ from, to }) {
  return { start: nanos(from), end: nanos(to) };
}

/**
 * Returns the label names of the streams that `query` selects.
 *
 * @param {import('../time/time.js').Span} span @param {string} [query] @param {AbortSignal} [signal]
 * @returns {Promise<string[]>}
 */
export async function labelNames(span, query, signal) {
  return (await ask('loki/api/v1/labels', { ...within(span), query }, signal)).data ?? [];
}

/**
 * @param {string} name @param {import('../time/time.js').Span} span @param {string} [query] @param {AbortSignal} [signal]
 * @returns {Promise<string[]>}
 */
export async function labelValues(name, span, query, signal) {
  return (
    (await ask(`loki/api/v1/label/${encodeURIComponent(name)}/values`, { ...within(span), query }, signal)).data ?? []
  );
}

/**
 * Returns the fields of a query's lines, and whether they come from a sample. Structured metadata has no parsers.
 *
 * @param {string} query @param {import('../time/time.js').Span} span @param {AbortSignal} signal
 * @returns {Promise<{ fields: { label: string, cardinality: number, parsers: ('json' | 'logfmt' | 'fields')[] | null }[], isSample: boolean }>}
 */
export async function detectedFields(query, span, signal) {
  const parameters = { query, ...within(span), line_limit: 10, fields: 'all' };
  const { fields, warnings } = await ask('loki/api/v1/detected_fields', parameters, signal);
  return { fields: fields ?? [], isSample: warnings?.length > 0 };
}

/**
 * Returns a query for the lines of `query` with a `label` by which to count a field, the name of that `field`, and the
 * `filter` that finds the lines of `value`.
 *
 * @param {string} query @param {{ name: string, isInLine?: boolean }} field @param {string} [value] @param {AbortSignal} [signal]
 * @returns {Promise<{ field: string, query: string, label: string, filter: string }>}
 */
export async function resolveField(query, { name, isInLine }, value, signal) {
  return (await ask('loki/api/v1/search/field', { query, field: name, value, in_line: isInLine }, signal)).data;
}
