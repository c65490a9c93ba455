// Usage: bytes received, stored and read by label, and the patterns with the most bytes.

import { ask, labelNames, within } from '../api/api.js';
import { COLOURS } from '../charts/metric.js';
import { bytes, count } from '../charts/numbers.js';
import { plot } from '../charts/plot.js';
import { parts } from '../query/logql.js';
import { el, show, table } from '../shell/dom.js';
import { reveal } from '../shell/frame.js';
import { stepFor, writeTime } from '../time/time.js';
import { command } from './notices.js';
import { paintedPattern } from './patterns.js';

/** @typedef {import('../time/time.js').Span} Span */
/** @typedef {import('../query/state.js').State} State */
/** @typedef {{ received: number, stored: number | null, read: number | null }} Bytes */
/** @typedef {{ tenant: string, labels: Record<string, string>, bytes: Bytes, samples?: number[][] }} Row */
/** @typedef {{ start: number, end: number, rows: Row[], omitted: number, total: Bytes, oldest: number | null }} Report */
/** @typedef {{ pattern: string, selector: string, bytes: number, share: number, drop_rule: string, sample_rule: string }} Costly */

const HOUR_MS = 3600e3;
const BARS_MAX = 60;
const PATTERNS_MAX = 10;

/** Returns a link to this view. */
export function usageLink() {
  return el('a', { href: '?view=usage&from=now-7d' }, 'Usage: who sends, stores and reads most');
}

/** @param {HTMLElement} root @param {State} state @param {Span} span @param {(change: Partial<State>) => void} go @param {AbortSignal} signal */
export async function usage(root, { query: written, by }, span, go, signal) {
  const selector = parts(written);
  const query = selector ? written.slice(selector.open, selector.close + 1) : undefined;
  const step = Math.max(HOUR_MS, stepFor(span, BARS_MAX));
  // A rule affects only what is still being sent.
  const lastDay = { from: Math.max(span.from, span.to - 24 * HOUR_MS), to: span.to };
  const [answer, labels] = await Promise.all([
    ask('loki/api/v1/usage', { query, by, step: step / 1000, ...within(span) }, signal),
    labelNames(lastDay, query, signal),
  ]);
  /** @type {Report} */
  const report = answer.data;
  const options = [...new Set(['', by, ...labels])]
    .sort()
    .map((name) => el('option', { value: name, selected: name === by }, name || 'tenant'));
  const grouping = el('select', { 'aria-label': 'Group by', onchange: () => go({ by: grouping.value }) }, ...options);
  const hasOneTenant = report.rows.every((row) => row.tenant === report.rows[0].tenant);
  const names = report.rows.map(({ tenant, labels }) =>
    by ? `${hasOneTenant ? '' : `${tenant}: `}${labels[by] ?? '(none)'}` : tenant,
  );
  const rows = report.rows.map((row, at) => [
    el('span', { class: `key c${at % COLOURS}` }, names[at]),
    ...sizes(row.bytes),
  ]);
  rows.push([
    el('b', null, report.omitted ? `Total, with ${count(report.omitted)} more` : 'Total'),
    ...sizes(report.total),
  ]);
  const costly = el('div', null, el('p', { class: 'quiet' }, 'Looking for patterns …'));
  reveal('usage');
  show(
    root,
    el('h2', null, 'Usage by ', grouping),
    report.rows.length > 0 && figure(report, names, step, root.clientWidth, go),
    table([by || 'Tenant', 'Received', 'Stored', 'Read'], rows),
    el(
      'p',
      { class: 'quiet' },
      'Stored and read bytes are estimates for each label. Lines count as stored once they are flushed. ',
      reachText(report.oldest),
    ),
    ...answer.warnings.map((/** @type {string} */ text) => el('p', { class: 'problem' }, text)),
    el('h2', null, 'Patterns with the most bytes', lastDay.from > span.from && ' in the last 24 hours of the range'),
    costly,
  );
  const found = await ask(
    'loki/api/v1/usage/patterns',
    { query, limit: PATTERNS_MAX, ...within(lastDay) },
    signal,
  ).catch((error) => ({ data: [], warnings: [error.message] }));
  show(
    costly,
    ...found.data.map((/** @type {Costly} */ one) => rules(one, go)),
    el('p', { class: 'quiet' }, found.warnings.join(' ') || (!found.data.length && 'No lines in this time.')),
  );
}

/** Returns how far back lines reach if that is after the start of `span`, or else nothing. @param {Span} span @param {AbortSignal} signal */
export async function reach(span, signal) {
  const { oldest } = (await ask('loki/api/v1/usage', { start: 0, end: 0 }, signal)).data;
  return oldest * 1000 > span.from ? reachText(oldest) : '';
}

/** @param {number | null} oldest */
function reachText(oldest) {
  return oldest === null ? '' : `Stored lines reach back to ${writeTime(oldest * 1000)}.`;
}

/** @param {Bytes} sums */
function sizes({ received, stored, read }) {
  return [received, stored, read].map((size) => (size === null ? '–' : bytes(size)));
}

/** @param {Report} report @param {string[]} names @param {number} step @param {number} width @param {(change: Partial<State>) => void} go */
function figure(report, names, step, width, go) {
  const span = {
    from: Math.floor((report.start * 1000) / step) * step,
    to: Math.ceil((report.end * 1000) / step) * step,
  };
  const picture = el('div');
  const kinds = report.total.read === null ? ['Received'] : ['Received', 'Read'];
  const buttons = kinds.map((title, kind) => el('button', { onclick: () => draw(kind) }, title));
  /** @param {number} kind */
  function draw(kind) {
    for (const [at, button] of buttons.entries()) button.setAttribute('aria-pressed', String(at === kind));
    const series = report.rows.map(({ samples = [] }, at) => {
      const points = new Map(samples.map(([seconds, ...values]) => [seconds * 1000 + step, values[kind]]));
      return { name: names[at], colour: `c${at % COLOURS}`, points, least: 0, most: Math.max(0, ...points.values()) };
    });
    const narrow = (/** @type {Span} */ { from, to }) => go({ from: String(from), to: String(to) });
    const isEmpty = series.every((one) => !one.most);
    show(
      picture,
      isEmpty
        ? el('p', { class: 'quiet' }, 'Nothing in this time.')
        : plot(series, { span, step, width, isStacked: true, format: bytes }, narrow),
    );
  }
  draw(0);
  return el('div', null, el('div', { class: 'choice' }, ...buttons), picture);
}

/** Renders a pattern that unfolds to its ingestion rules. @param {Costly} one @param {(change: Partial<State>) => void} go */
function rules(one, go) {
  const offers = [command('Drop these lines', one.drop_rule), command('Keep a tenth', one.sample_rule)];
  return el(
    'details',
    null,
    el(
      'summary',
      null,
      el('b', null, `${bytes(one.bytes)} · ${Math.round(100 * one.share)}%`),
      paintedPattern(one.pattern),
    ),
    el(
      'p',
      null,
      el('button', { onclick: () => go({ query: one.selector, view: 'lines' }) }, 'Show lines'),
      ' Either rule goes into ',
      el('code', null, 'limits_config.ingestion_rules'),
      '.',
    ),
    ...offers,
  );
}
