// Refusals: the lines that were refused or dropped, by reason and stream, and apart those that were stored after their
// retention period. The server words the causes and remedies.

import { ask, within } from '../api/api.js';
import { pageAddress } from '../base/address.js';
import { el, redraw, show, table } from '../base/dom.js';
import { parts, quote } from '../base/logql.js';
import { bytes, count, several } from '../base/numbers.js';
import { reveal } from '../frame/frame.js';
import { writeTime } from '../time/time.js';

/** @typedef {{ reason: string, retryable: boolean, lines: number, pushes: number, bytes: number }} Counted */
/** @typedef {Counted & { message: string }} Total */
/** @typedef {Counted & { tenant: string, labels: Record<string, string>, rule?: string, hours: number[][] }} Row */
/** @typedef {Total & { rows: Row[], omitted: number }} Expired */
/** @typedef {{ start: number, end: number, reasons: Total[], rows: Row[], omitted: number, unattributed: Total[], expired?: Expired, note?: string }} Report */

/** The reasons that are no fault, because a rule asks for just that. */
const INTENDED = ['dropped_by_rule', 'sampled_by_rule'];

/** Number of reasons on the start page. */
const LISTED_MAX = 3;

/** Returns a link to this view. @param {string} [query] */
export function refusalsLink(query) {
  const parameters = { ...(query && { query }), view: 'refusals', from: 'now-2d' };
  return el('a', { href: pageAddress(parameters) }, 'Refused and dropped lines');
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

/**
 * Returns the start page's list of the largest refusals, whose content follows.
 *
 * @param {import('../time/time.js').Span} span @param {AbortSignal} signal @param {HTMLElement} root an earlier list to update
 */
export function refusalsOverview(span, signal, root = el('div', { id: 'refused' })) {
  const fill = async () => {
    /** @type {Report} */
    const { reasons, expired } = (await ask('loki/api/v1/refusals', { limit: 1, ...within(span) }, signal)).data;
    const totals = [...reasons.filter(({ reason }) => !INTENDED.includes(reason)), ...(expired ? [expired] : [])];
    const notes = totals
      .slice(0, LISTED_MAX)
      .map((total) => el('p', null, el('b', { class: 'problem' }, title(total, '')), `. ${total.message}`));
    if (notes.length) redraw(root, el('h2', null, 'Missing lines'), ...notes, el('p', null, refusalsLink()));
    else show(root);
  };
  fill().catch((error) => !signal.aborted && show(root, el('p', { class: 'problem' }, `Refusals: ${error.message}`)));
  return root;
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
    report.note && el('p', null, report.note),
    ...answer.warnings.map((/** @type {string} */ text) => el('p', { class: 'problem' }, text)),
    el('p', { class: 'quiet' }, notes.filter(Boolean).join(' ')),
  );
}

/** @param {Total} total @param {string} which */
function told(total, which) {
  return [el('h3', null, title(total, which)), el('p', null, total.message)];
}

/** @param {Total} total @param {string} which */
function title(total, which) {
  return `${amount(total)}${which}: ${total.reason}${total.retryable ? ' (attempts)' : ''}`;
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
