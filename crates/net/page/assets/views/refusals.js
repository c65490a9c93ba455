// Refusals: the lines that were refused or dropped, by reason and stream, and apart those that were stored after their
// retention period. The server words the causes and remedies.

import { ask, within } from '../api/api.js';
import { el, show, table } from '../base/dom.js';
import { parts, quote } from '../base/logql.js';
import { bytes, count, several } from '../base/numbers.js';
import { reveal } from '../frame/frame.js';
import { writeTime } from '../time/time.js';

/** @typedef {{ reason: string, retryable: boolean, lines: number, pushes: number, bytes: number }} Counted */
/** @typedef {Counted & { message: string }} Total */
/** @typedef {Counted & { tenant: string, labels: Record<string, string>, rule?: string, hours: number[][] }} Row */
/** @typedef {Total & { rows: Row[], omitted: number }} Expired */
/** @typedef {{ start: number, end: number, reasons: Total[], rows: Row[], omitted: number, unattributed: Total[], expired?: Expired }} Report */

/** Returns a link to this view. @param {string} [query] */
export function refusalsLink(query) {
  const parameters = new URLSearchParams({ ...(query && { query }), view: 'refusals', from: 'now-2d' });
  return el('a', { href: `?${parameters}` }, 'Refused and dropped lines');
}

/** Returns true if a reason for an empty result comes from this record. @param {{ kind: string }} reason */
export function isRecorded({ kind }) {
  return kind === 'refused' || kind === 'expired';
}

/** Returns the refusals among the reasons for an empty result. @param {{ kind: string, message: string }[]} reasons */
export function refusalNotes(reasons) {
  return reasons.filter(isRecorded).map(({ kind, message }) => {
    return el('p', kind === 'refused' ? { class: 'problem' } : null, message, ' ', refusalsLink());
  });
}

/** @param {HTMLElement} root @param {string} written @param {import('../time/time.js').Span} span @param {AbortSignal} signal */
export async function refusals(root, written, span, signal) {
  const selector = parts(written);
  const query = selector ? written.slice(selector.open, selector.close + 1) : undefined;
  const answer = await ask('loki/api/v1/refusals', { query, ...within(span) }, signal);
  /** @type {Report} */
  const report = answer.data;
  const { expired } = report;
  const hasTenants = new Set([...report.rows, ...(expired?.rows ?? [])].map((row) => row.tenant)).size > 1;
  /** @param {Total} total @param {Row[]} own @param {string} fate */
  const listed = (total, own, fate) => {
    const rows = own.map((row) => cells(row, hasTenants));
    return [...told(total, ''), rows.length > 0 && table(['Stream', fate, 'Bytes', 'Last hour'], rows)];
  };
  const sections = report.reasons.flatMap((total) => {
    const own = report.rows.filter((row) => row.reason === total.reason && row.retryable === total.retryable);
    return listed(total, own, 'Not stored');
  });
  const omitted = report.omitted + (expired?.omitted ?? 0);
  const times = `from ${writeTime(report.start * 1000)} to ${writeTime(report.end * 1000)}`;
  const notes = [
    report.start < report.end && `These pushes arrived ${times}.`,
    'The record has today and yesterday, in UTC.',
    omitted > 0 && `The sums include ${several(omitted, 'smaller row')}.`,
  ];
  reveal('usage');
  show(
    root,
    el('h2', null, 'Refused and dropped lines', query && ` of ${query}`),
    report.reasons.length === 0 && el('p', null, 'None in this time range.'),
    ...sections,
    ...report.unattributed.flatMap((total) => told(total, ' whose streams are unknown')),
    expired && el('h2', null, 'Lines past their retention period'),
    ...(expired ? listed(expired, expired.rows, 'Stored, but hidden') : []),
    ...answer.warnings.map((/** @type {string} */ text) => el('p', { class: 'problem' }, text)),
    el('p', { class: 'quiet' }, notes.filter(Boolean).join(' ')),
  );
}

/** @param {Total} total @param {string} which */
function told(total, which) {
  const title = `${amount(total)}${which}: ${total.reason}${total.retryable ? ' (attempts)' : ''}`;
  return [el('h3', null, title), el('p', null, total.message)];
}

/** @param {Counted} counted */
function amount({ lines, pushes }) {
  const texts = [lines && several(lines, 'line'), pushes && `${count(pushes)} ${pushes === 1 ? 'push' : 'pushes'}`];
  return texts.filter(Boolean).join(' and ');
}

/** @param {Row} row @param {boolean} hasTenant */
function cells(row, hasTenant) {
  const pairs = Object.entries(row.labels).map(([name, value]) => `${name}=${quote(value)}`);
  const stream = pairs.length ? el('code', null, `{${pairs.join(', ')}}`) : 'Unknown';
  const name = el(
    'span',
    { class: 'stream' },
    hasTenant && `${row.tenant}: `,
    stream,
    row.rule && ` by the rule ${row.rule}`,
  );
  return [name, amount(row), bytes(row.bytes), writeTime(row.hours[row.hours.length - 1][0] * 1000)];
}
