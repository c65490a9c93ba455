// The contrast of a search: the values that set its lines apart from a baseline, likely causes first.

import { ask, nanos, within } from '../api/api.js';
import { announce, el, overBar, show, table } from '../base/dom.js';
import { count, percent, several } from '../base/numbers.js';
import { before, writeSpan } from '../time/time.js';

/** @typedef {import('../time/time.js').Span} Span */
/**
 * @typedef {object} Value
 * @property {string} field
 * @property {string} value
 * @property {number} selected
 * @property {number} baseline
 * @property {number} selected_share
 * @property {number} baseline_share
 * @property {string} filter the stages that keep the lines with this value
 * @property {'value' | 'element' | 'template' | 'range' | 'pattern' | 'header'} [kind]
 * @property {Value[]} [same] the values that select the same lines
 */
/** @typedef {{ selected: number, baseline: number, values: Value[], skipped: string[], services?: string[], sampled?: boolean }} Found */

const VALUES_MAX = 6;

/** Number of services that are named. */
const NAMED_MAX = 3;

export class Contrast {
  /** @param {HTMLElement} root @param {import('../query/refine.js').Actions} actions @param {(baseline: string) => void} chosen */
  constructor(root, actions, chosen) {
    this.root = root;
    this.actions = actions;
    this.chosen = chosen;
    this.search = { query: '', span: { from: 0, to: 0 }, signal: AbortSignal.abort() };
    /** The times of the chart from which the range was dragged, as in the state. */
    this.chart = '';
    this.running = new AbortController();
  }

  /** Takes a new search, and compares it if it has a baseline. @param {string} query @param {Span} span @param {string} baseline @param {AbortSignal} signal */
  set(query, span, baseline, signal) {
    this.search = { query, span, signal };
    this.chart = /^\d/.test(baseline) ? baseline : '';
    if (baseline) this.compare(baseline);
  }

  hide() {
    this.running.abort();
    this.root.hidden = true;
  }

  async toggle() {
    if (!this.root.hidden) {
      this.hide();
      return this.chosen('');
    }
    // A search for whole services leaves no other lines.
    if ((await this.choose('services'))?.baseline === 0) await this.choose('before');
  }

  /** @param {string} baseline */
  choose(baseline) {
    this.chosen(baseline);
    return this.compare(baseline);
  }

  /** @param {string} baseline @returns {Promise<Found | null>} */
  async compare(baseline) {
    this.running.abort();
    this.running = new AbortController();
    const { query, span } = this.search;
    const signal = AbortSignal.any([this.search.signal, this.running.signal]);
    const body = el('div', null, note('Comparing …'));
    const hadFocus = this.root.contains(document.activeElement);
    show(this.root, this.head(baseline), body);
    this.root.hidden = false;
    if (hadFocus) /** @type {HTMLElement} */ (this.root.querySelector('[aria-pressed=true]')).focus();
    const { parameters, heading, describe } = sideOf(baseline, span);
    try {
      const all = { query, ...within(span), ...parameters, order: 'causes', deep: true, limit: VALUES_MAX };
      const { data, warnings = [] } = await ask('loki/api/v1/contrast', all, signal);
      const sides = `${several(data.selected, 'line')} here, ${describe(data)}.`;
      const rows = data.values.map((/** @type {Value} */ value) => row(value, this.actions));
      const found = rows.length > 0 && table(['Field', 'Value', 'Share of these lines', heading, 'Actions'], rows);
      const skipped = data.skipped.length ? ` Too many values to compare: ${data.skipped.join(', ')}.` : '';
      const verdict = found || warnings.length || !data.deep ? '' : 'No value differs beyond chance. ';
      // The names of the skipped fields say more than the warning about them, but nothing of a sample.
      const caveats = skipped && !data.sampled ? [] : warnings.map(note);
      if (data.selected && data.baseline) show(body, found, note(verdict + sides + skipped), ...caveats);
      else show(body, note(`Nothing to compare: ${sides} Drag over the chart to compare a part of it with the rest.`));
      announce(`${several(rows.length, 'value')} listed. ${sides}`);
      return data;
    } catch (error) {
      if (!signal.aborted) show(body, el('p', { class: 'problem' }, /** @type {Error} */ (error).message));
      return null;
    }
  }

  /** @param {string} current */
  head(current) {
    const baselines = [
      ['services', 'Other lines of their services'],
      ['before', 'The time before'],
      [this.chart, 'The rest of the chart'],
    ];
    const choices = baselines.map(
      ([baseline, name]) =>
        baseline && el('button', { 'aria-pressed': baseline === current, onclick: () => this.choose(baseline) }, name),
    );
    return el(
      'div',
      { class: 'head' },
      el('h2', null, 'What sets these lines apart?'),
      el('div', { class: 'choice', role: 'group', 'aria-label': 'Compare with' }, ...choices),
      el('button', { class: 'close', 'aria-label': 'Close the contrast', onclick: () => this.toggle() }, '×'),
    );
  }
}

/**
 * Returns the request's parameters for a baseline, and its names.
 *
 * @param {string} baseline @param {Span} span
 * @returns {{ parameters: import('../api/api.js').Parameters, heading: string, describe: (found: Found) => string }}
 */
function sideOf(baseline, span) {
  if (baseline === 'services') {
    const describe = (/** @type {Found} */ { baseline: lines, services = [] }) => {
      const names = services.length > NAMED_MAX ? `their ${count(services.length)} services` : services.join(', ');
      return `${several(lines, 'other line')} of ${names || 'the selected streams'}`;
    };
    return { parameters: { against: 'services' }, heading: 'Share of the others', describe };
  }
  const isBefore = baseline === 'before';
  const [from, to] = isBefore ? [before(span).from, span.from] : baseline.split('-').map(Number);
  const where = isBefore ? `of this search in the time before, ${writeSpan({ from, to })}` : 'in the rest of the chart';
  return {
    parameters: { baseline_start: nanos(Math.max(0, from)), baseline_end: nanos(to) },
    heading: isBefore ? 'Share before' : 'Share elsewhere',
    describe: (found) => `${count(found.baseline)} ${where}`,
  };
}

/** @param {string} text */
function note(text) {
  return el('p', { class: 'quiet' }, text);
}

/** @param {Value} found @param {import('../query/refine.js').Actions} actions */
function row(found, actions) {
  const { field, value, kind = 'value', same = [] } = found;
  const buttons = el(
    'span',
    { class: 'do' },
    ['value', 'element'].includes(kind) &&
      el('button', { onclick: () => actions.split(field), 'aria-label': `Count by ${field}` }, 'Count by'),
    found.selected > 0 && filterButton(found, actions, 'Filter for'),
  );
  const others = same.map((other) =>
    el(
      'li',
      null,
      filterButton(other, actions, `${nameOf(other)} ${other.value}`),
      el('small', null, `${count(other.selected)} here, ${count(other.baseline)} there`),
    ),
  );
  const shown = value ? el('code', { title: value }, value) : el('i', null, 'missing');
  return [
    nameOf(found),
    others.length
      ? el('div', null, shown, el('small', null, 'The same lines have:'), el('ul', { class: 'same' }, ...others))
      : shown,
    share(found.selected, found.selected_share),
    share(found.baseline, found.baseline_share),
    buttons,
  ];
}

/** @param {Value} found */
function nameOf({ field, kind }) {
  return kind === 'pattern' ? 'line' : field;
}

/** @param {Value} found @param {import('../query/refine.js').Actions} actions @param {string} text */
function filterButton(found, actions, text) {
  const onclick = () => actions.addStages(found.filter, 'lines');
  return el('button', { onclick, 'aria-label': `Filter for ${nameOf(found)} ${found.value}` }, text);
}

/** @param {number} lines @param {number} part */
function share(lines, part) {
  const bar = overBar(part, `${percent(part)} `);
  bar.append(el('small', null, several(lines, 'line')));
  return bar;
}
