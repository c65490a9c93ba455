// Refusals: the lines that were refused or dropped, by reason and stream. The server words the causes and remedies.

import { ask, within } from '../api/api.js';
import { bytes, count, several } from '../charts/numbers.js';
import { parts, quote } from '../query/logql.js';
import { el, show, table } from '../shell/dom.js';
import { reveal } from '../shell/frame.js';
import { writeTime } from '../time/time.js';

/** @typedef {{ reason: string, retryable: boolean, lines: number, pushes: number, bytes: number }} Counted */
/** @typedef {Counted & { message: string }} Total */
/** @typedef {Counted & { tenant: string, labels: Record<string, string>, rule?: string, hours: number[][] }} Row */
/** @typedef {{ start: number, end: number, reasons: Total[], rows: Row[], omitted: number, unattributed: Total[] }} Report */

/** Returns a link to this view. @param {string} [query] */
export function refusalsLink(query) {
  const parameters = new URLSearchParams({ ...(query && { query }), view: 'refusals', from: 'now-2d' });
  return el('a', { href: `?${parameters}` }, 'Refused and dropped lines');
}

/** Returns the refusals among the reasons for an empty result. @param {{ kind: string, message: string }[]} reasons */
export function refusalNotes(reasons) {
  const refused = reasons.filter(({ kind }) => kind === 'refused');
  return refused.map(({ message }) => el('p', { class: 'problem' }, message, ' ', refusalsLink()));
}

/** @param {HTMLElement} root @param {string} written @param {import('../time/time.js').Span} span @param {AbortSignal} signal */
export async function refusals(root, written, span, signal) {
  const selector = parts(written);
  const query = selector ? written.slice(selector.open, selector.close + 1) : undefined;
  const answer = await ask('loki/api/v1/refusals', { query, ...within(span) }, signal);
  /** @type {Report} */
  const report = answer.data;
  const hasTenants = report.rows.some((row) => row.tenant !== report.rows[0].tenant);
  const sections = report.reasons.flatMap((total) => {
    const own = report.rows.filter((row) => row.reason === total.reason && row.retryable === total.retryable);
    const rows = own.map((row) => cells(row, hasTenants));
    return [...told(total, ''), rows.length > 0 && table(['Stream', 'Not stored', 'Bytes', 'Last hour'], rows)];
  });
  const times = `from ${writeTime(report.start * 1000)} to ${writeTime(report.end * 1000)}`;
  const notes = [
    report.start < report.end && `These pushes arrived ${times}.`,
    'The record has today and yesterday, in UTC.',
    report.omitted > 0 && `The sums include ${several(report.omitted, 'smaller row')}.`,
  ];
  reveal('usage');
  show(
    root,
    el('h2', null, 'Refused and dropped lines', query && ` of ${query}`),
    report.reasons.length === 0 && el('p', null, 'None in this time range.'),
    ...sections,
    ...report.unattributed.flatMap((total) => told(total, ' whose streams are unknown')),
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
