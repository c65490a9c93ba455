// Shows the result of a log query: its lines, with counts by level or by a field. More lines load on scroll.

import { within } from './api.js';
import { counting, countLevels, countValues } from './counts.js';
import { announce, el, show } from './dom.js';
import { fieldValue, labelName, mostFrequent, stagesFor } from './fields.js';
import { parts, reveal } from './frame.js';
import { idOf, isMatch, linesOf, onlyNew } from './lines.js';
import { picker, withStageOnce } from './logql.js';
import { searched } from './marks.js';
import { count, several, short } from './numbers.js';
import { query, sent } from './query.js';
import { reasons } from './reasons.js';
import { filterFor, levelCondition, toggled } from './refine.js';
import { sidebar } from './sidebar.js';
import { reach } from './usage.js';

/** @typedef {import('./counts.js').Counts} Counts */
/** @typedef {import('./state.js').State} State */

/** Limit of the first request: enough for several screens, and still fast. */
const FIRST = 500;

/** Limit of each further request, which is sent when the last lines become visible. */
const NEXT = 1000;

/** A query that takes less than this may be repeated to count the values of fields. */
const CHEAP_MS = 2000;

export class Search {
  /** @param {import('./list.js').List} list @param {import('./chart.js').Chart} chart @param {import('./refine.js').Actions} actions */
  constructor(list, chart, actions) {
    this.list = list;
    this.chart = chart;
    this.actions = actions;
    /** The text in the editor, and its LogQL. */
    this.typed = '';
    this.query = '';
    this.span = { from: 0, to: 0 };
    this.signal = new AbortController().signal;
    /** @type {'backward' | 'forward'} */
    this.direction = 'backward';
    /** Total number of lines counted for the chart, or null while pending. @type {number | null} */
    this.total = null;
    this.took = '';
    /** The position of further lines, empty if there are none, and whether a request for them is in flight. */
    this.further = { cursor: '', isAsked: false };
  }

  /**
   * Runs the query and returns its explanation.
   *
   * @param {string} text LogQL @param {State} state @param {import('./time.js').Span} span @param {AbortSignal} signal
   * @param {() => void} shown called once the lines are displayed
   */
  async start(text, state, span, signal, shown) {
    const begun = performance.now();
    const direction = state.order === 'oldest' ? 'forward' : 'backward';
    Object.assign(this, { typed: state.query, query: text, span, signal, direction, total: null });
    // The old lines stay in view for a moment, and must not ask for more.
    this.further = { cursor: '', isAsked: false };
    // Count concurrently, so that the lines do not wait for the chart.
    const levels = countLevels(sent(text, span).text, span, document.body.clientWidth, signal);
    // If both requests fail, one message is enough.
    levels.catch(() => {});
    const parameters = { ...within(span), limit: FIRST, direction, cursor: 'new', explain: true };
    const { result, cursor, took, account } = await query(text, span, parameters, signal);
    const lines = linesOf(result, ['top', 'bottom'].includes(picker(text)) ? 'ranked' : direction);
    this.took = took;
    // Reserve the chart's space while the counts are pending.
    reveal(state.view === 'patterns' ? 'patterns' : 'lines', lines.length > 0);
    show(parts.fields);
    this.list.set(lines, searched(text));
    this.further = { cursor, isAsked: false };
    this.summarize();
    announce(parts.summary.textContent ?? '');
    shown();
    // Ask for more only from here on: the window was still scrolled as for the old lines, perhaps past the new ones.
    this.list.plan();
    const linked = state.line && lines.find((line) => idOf(line) === state.line);
    if (linked) this.list.toggle(linked);
    if (!lines.length) return this.explain(performance.now() - begun).then(() => account);
    await this.drawChart(levels, labelName(state.split));
    if (!signal.aborted && !parts.fields.hidden) {
      const search = { query: text, span, signal, actions: this.actions };
      sidebar(parts.fields, search, lines, performance.now() - begun < CHEAP_MS).catch((error) => {
        if (!signal.aborted) show(parts.fields, el('p', { class: 'problem' }, error.message));
      });
    }
    return account;
  }

  /** Tells why there are no lines. @param {number} tookMs */
  async explain(tookMs) {
    const { query: text, span, signal } = this;
    const retention = el('span');
    parts.end.append(' ', reasons(text, span, tookMs, signal, this.actions), ' ', retention);
    retention.textContent = await reach(span, signal).catch(() => '');
  }

  /** @param {Promise<Counts>} levels @param {string} split the field that splits the bars, in place of the level */
  async drawChart(levels, split) {
    const { signal } = this;
    try {
      const counts = await levels;
      if (signal.aborted) return;
      this.total = counts.total;
      parts.chart.hidden = counts.total === 0;
      this.summarize();
      if (split) return await this.drawValues(counts, split);
      this.chart.set(counts);
      this.drawLevels(counts);
    } catch (error) {
      if (signal.aborted) return;
      // The lines are useful without the chart.
      parts.chart.hidden = true;
      show(parts.levels, split && el('span', { class: 'problem' }, /** @type {Error} */ (error).message));
    }
  }

  /** Draws a button with the line count of each level. A click toggles a filter for that level. @param {Counts} counts */
  drawLevels(counts) {
    const buttons = counts.parts.map(({ name, colour, lines, values }) => {
      const condition = values.length > 0 && levelCondition(this.typed, values);
      const onclick = () => condition && this.actions.edit((text) => toggled(text, condition));
      const isAlone = condition && this.typed.includes(condition);
      return el(
        'button',
        { class: colour, 'aria-pressed': isAlone, disabled: !condition, onclick },
        `${name} ${short(lines)}`,
      );
    });
    show(parts.levels, ...buttons);
  }

  /** Splits the chart by a field, and draws a button for each value. @param {Counts} all @param {string} name */
  async drawValues(all, name) {
    const { list, span, signal } = this;
    const begun = performance.now();
    // Older lines than the loaded ones may have the field.
    const stages = stagesFor(list.lines, name) ?? ['| fields'];
    const parsed = sent(stages.reduce(withStageOnce, this.query), span).text;
    const seen = mostFrequent(list.lines.map((line) => fieldValue(line, name)).filter(Boolean));
    const counts = await countValues(parsed, name, seen, all, span, document.body.clientWidth, signal);
    this.chart.set(counts);
    const buttons = counts.parts.map(({ name: title, colour, lines, values: [value] }) => {
      const onclick = () =>
        this.actions.edit(filterFor({ name, value, origin: 'line', stage: stages.join(' ').trim() }));
      const text = [el('span', null, title), ` (${short(lines)})`];
      return el('button', { class: colour, title, disabled: value === undefined, onclick }, ...text);
    });
    const isAbsent = counts.parts.every(({ values }) => !values.length);
    const whole = counting(parsed, name, `${Math.ceil(span.to - span.from)}ms`);
    const why = isAbsent && reasons(whole, { from: span.to, to: span.to }, performance.now() - begun, signal);
    show(parts.levels, ...buttons, why);
  }

  /** Loads further lines. Called when the last ones are visible. */
  async more() {
    const { list, query: text, signal, span, direction } = this;
    if (!this.further.cursor || this.further.isAsked || signal.aborted) return;
    this.further.isAsked = true;
    parts.end.textContent = `Looking for ${this.beyond()} lines …`;
    try {
      const parameters = { ...within(span), limit: NEXT, direction, cursor: this.further.cursor };
      const { result, cursor } = await query(text, span, parameters, signal);
      this.further = { cursor, isAsked: false };
      // The context of two pages may overlap.
      list.append(onlyNew(linesOf(result, direction), list.lines));
      this.summarize();
    } catch (error) {
      if (signal.aborted) return;
      const again = () => {
        this.further.isAsked = false;
        this.more();
      };
      show(parts.end, `${/** @type {Error} */ (error).message} `, el('button', { onclick: again }, 'Try again'));
    }
  }

  /** Names the lines after the end of the list. */
  beyond() {
    return this.direction === 'forward' ? 'newer' : 'older';
  }

  summarize() {
    const shown = this.list.lines.filter(isMatch).length;
    const picked = picker(this.query);
    const isAll = !this.further.cursor && !picked;
    const total = isAll || this.total === null ? shown : Math.max(shown, this.total);
    const isPart = !isAll && (!parts.lines.hidden || this.total === null);
    const which = picked
      ? picked[0].toUpperCase() + picked.slice(1)
      : this.direction === 'forward'
        ? 'Oldest'
        : 'Newest';
    const part = isPart ? `${which} ${total > shown ? `${count(shown)} of ` : ''}` : '';
    parts.summary.textContent = `${shown ? part + several(total, 'line') : 'No lines'} · ${this.took}`;
    const last = isAll ? `No ${this.beyond()} lines in this time range.` : '';
    parts.end.textContent = shown ? last : 'No lines match.';
  }
}
