// The contrast of a part of the chart: the values whose share there differs most from that in the rest of the chart.

import { ask, nanos, within } from './api.js';
import { el, show, table } from './dom.js';
import { withStage } from './logql.js';
import { count, several } from './numbers.js';
import { sent } from './query.js';
import { isPlain, term, withTerm } from './words.js';

/** @typedef {import('./time.js').Span} Span */
/**
 * @typedef {object} Value
 * @property {string} field
 * @property {string} value
 * @property {number} selected
 * @property {number} baseline
 * @property {number} selected_share
 * @property {number} baseline_share
 * @property {string} filter the stages that keep the lines with this value
 */

const VALUES_MAX = 6;

/**
 * @param {HTMLElement} root @param {string} query @param {Span} span @param {Span} baseline
 * @param {import('./refine.js').Actions} actions @param {() => void} close @param {AbortSignal} signal
 */
export async function contrast(root, query, span, baseline, actions, close, signal) {
  const button = el('button', { class: 'close', 'aria-label': 'Close the comparison', onclick: close }, '×');
  const title = el('h2', null, 'What is different in this time range?', button);
  const note = (/** @type {string} */ text) => el('p', { class: 'quiet' }, text);
  show(root, title, note('Comparing …'));
  const times = { ...within(span), baseline_start: nanos(baseline.from), baseline_end: nanos(baseline.to) };
  try {
    const parameters = { query: sent(query, span).text, ...times, limit: VALUES_MAX };
    const { data, warnings = [] } = await ask('loki/api/v1/contrast', parameters, signal);
    const sides = `${several(data.selected, 'line')} here, ${count(data.baseline)} in the rest of the chart.`;
    if (!data.selected || !data.baseline) return show(root, title, note(`Nothing to compare: ${sides}`));
    const rows = data.values.map((/** @type {Value} */ value) => row(value, actions));
    const found = rows.length ? table(['Field', 'Value', 'Here', 'Elsewhere', 'Actions'], rows) : null;
    const skipped = data.skipped.length ? ` Too many values to compare: ${data.skipped.join(', ')}.` : '';
    const verdict = found || warnings.length ? '' : 'No value differs beyond chance. ';
    show(root, title, found, note(verdict + sides + skipped), ...warnings.map(note));
  } catch (error) {
    if (!signal.aborted) show(root, title, el('p', { class: 'problem' }, /** @type {Error} */ (error).message));
  }
}

/** @param {Value} found @param {import('./refine.js').Actions} actions */
function row(found, actions) {
  const { field, value, filter } = found;
  const keep = (/** @type {string} */ text) =>
    isPlain(text) ? withTerm(text, term(field, value)) : withStage(text, filter);
  const buttons = el(
    'span',
    { class: 'do' },
    el('button', { onclick: () => actions.edit(keep), 'aria-label': `Filter for ${field} ${value}` }, 'Filter for'),
    el('button', { onclick: () => actions.split(field), 'aria-label': `Count by ${field}` }, 'Count by'),
  );
  const shown = value ? el('code', { title: value }, value) : el('i', null, 'missing');
  return [
    field,
    shown,
    share(found.selected, found.selected_share),
    share(found.baseline, found.baseline_share),
    buttons,
  ];
}

/** @param {number} lines @param {number} part */
function share(lines, part) {
  const bar = el('span', { class: 'share' }, `${Math.round(100 * part)}% `, el('small', null, count(lines)));
  bar.style.setProperty('--share', `${100 * part}%`);
  return bar;
}
