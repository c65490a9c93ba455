// Usage: bytes received, stored and read by label, and the patterns with the most bytes.

import { ask, labelNames, within } from '../api/api.js';
import { coloursOf } from '../base/colours.js';
import { el, show, table } from '../base/dom.js';
import { parts } from '../base/logql.js';
import { bytes, count, percent } from '../base/numbers.js';
import { plot } from '../charts/plot.js';
import { reveal } from '../frame/frame.js';
import { command, reachText } from '../frame/notices.js';
import { clipped, elapsed, fixed, stepFor, writeSpan } from '../time/time.js';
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

/** @param {HTMLElement} root @param {State} state @param {Span} span @param {(change: Partial<State>) => void} go @param {AbortSignal} signal */
export async function usage(root, { query: written, by }, span, go, signal) {
  const selector = parts(written);
  const query = selector ? written.slice(selector.open, selector.close + 1) : undefined;
  const step = Math.max(HOUR_MS, stepFor(span, BARS_MAX));
  // A rule affects only what is still being sent.
  const lastDay = clipped({ from: elapsed(span).to - 24 * HOUR_MS, to: span.to }, span);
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
  const colours = coloursOf(`usage by ${by}`, names);
  const counted = elapsed({ from: report.start * 1000, to: report.end * 1000 });
  const rows = report.rows.map((row, at) => [
    el('span', { class: `key ${colours[at]}` }, names[at]),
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
    report.rows.length > 0 && figure(report, names, colours, { counted, step, width: root.clientWidth }, go),
    table([by || 'Tenant', 'Received', 'Stored', 'Read'], rows),
    el(
      'p',
      { class: 'quiet' },
      `Usage is kept by the hour, so these figures cover ${writeSpan(counted)}. `,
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
    ...found.data.map((/** @type {Costly} */ one) =>
      rules(one, () => go({ query: one.selector, view: 'lines', ...fixed(lastDay) })),
    ),
    el('p', { class: 'quiet' }, found.warnings.join(' ') || (!found.data.length && 'No lines in this time.')),
  );
}

/** @param {Bytes} sums */
function sizes({ received, stored, read }) {
  return [received, stored, read].map((size) => (size === null ? '–' : bytes(size)));
}

/**
 * @param {Report} report @param {string[]} names @param {string[]} colours @param {{ counted: Span, step: number, width: number }} form
 * @param {(change: Partial<State>) => void} go
 */
function figure(report, names, colours, form, go) {
  const { counted, step } = form;
  const span = { from: Math.floor(counted.from / step) * step, to: Math.ceil(counted.to / step) * step };
  const picture = el('div');
  const kinds = report.total.read === null ? ['Received'] : ['Received', 'Read'];
  const buttons = kinds.map((title, kind) => el('button', { onclick: () => draw(kind) }, title));
  /** @param {number} kind */
  function draw(kind) {
    for (const [at, button] of buttons.entries()) button.setAttribute('aria-pressed', String(at === kind));
    const series = report.rows.map(({ samples = [] }, at) => {
      const points = new Map(samples.map(([seconds, ...values]) => [seconds * 1000 + step, values[kind]]));
      return { name: names[at], colour: colours[at], points };
    });
    const isEmpty = series.every(({ points }) => ![...points.values()].some(Boolean));
    show(
      picture,
      isEmpty
        ? el('p', { class: 'quiet' }, 'Nothing in this time.')
        : plot(series, { ...form, span, hasBars: true, isCount: true, format: bytes }, (part) => go(fixed(part))),
    );
  }
  draw(0);
  return el('div', null, el('div', { class: 'choice' }, ...buttons), picture);
}

/** Renders a pattern that unfolds to its ingestion rules. @param {Costly} one @param {() => void} showLines */
function rules(one, showLines) {
  const offers = [command('Drop these lines', one.drop_rule), command('Keep a tenth', one.sample_rule)];
  return el(
    'details',
    null,
    el('summary', null, el('b', null, `${bytes(one.bytes)} · ${percent(one.share)}`), paintedPattern(one.pattern)),
    el(
      'p',
      null,
      el('button', { onclick: showLines }, 'Show lines'),
      ' Either rule goes into ',
      el('code', null, 'limits_config.ingestion_rules'),
      '.',
    ),
    ...offers,
  );
}
