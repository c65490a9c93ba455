// Shows the result of a log query: its lines, with counts by level or by a field. More lines load on scroll.

import { resolveField } from '../api/api.js';
import { counting, countLevels, countValues } from '../api/counts.js';
import { hasId, isMatch, onlyNew } from '../api/lines.js';
import { Pager } from '../api/pager.js';
import { sent } from '../api/query.js';
import { announce, el, show } from '../base/dom.js';
import { hasStage, picker, quote, withStage } from '../base/logql.js';
import { count, seconds, several, short } from '../base/numbers.js';
import { notify, parts, reveal } from '../frame/frame.js';
import { reach } from '../frame/notices.js';
import { Progress } from '../lines/progress.js';
import { fieldName, fieldValue, mostFrequent } from '../query/fields.js';
import { filtersIn, levelFilter } from '../query/refine.js';
import { reasons } from './reasons.js';

/** @typedef {import('../api/counts.js').Counts} Counts */
/** @typedef {import('../api/lines.js').Line} Line */
/** @typedef {import('../query/state.js').State} State */

/** Number of lines that are fetched at first: enough for several screens, and still fast. */
const FIRST = 500;

/** Number of further lines, which are fetched when the last lines become visible. */
const NEXT = 1000;

/** Number of lines among which the line of a link is looked for. */
const LINKED_MAX = 20_000;

/** A query that takes less than this may be repeated to count the values of fields. */
const CHEAP_MS = 2000;

export class Search {
  /** @param {import('../lines/list.js').List} list @param {import('../charts/chart.js').Chart} chart @param {import('../query/refine.js').Actions} actions */
  constructor(list, chart, actions) {
    this.list = list;
    this.chart = chart;
    this.actions = actions;
    this.query = '';
    /** The added filters among its stages. @type {string[]} */
    this.filters = [];
    this.span = { from: 0, to: 0 };
    this.signal = new AbortController().signal;
    /** @type {'backward' | 'forward'} */
    this.direction = 'backward';
    /** Total number of lines counted for the chart, or null while pending. @type {number | null} */
    this.total = null;
    /** Precedes a total that is approximate. */
    this.about = '';
    this.took = '';
    this.pager = new Pager('', this.span, this.direction);
    this.progress = new Progress(this.signal);
    /** Whether lines are being fetched, or wait for the user after a failure. */
    this.isLoading = true;
  }

  /**
   * Runs the query and returns its explanation.
   *
   * @param {string} text LogQL @param {State} state @param {import('../time/time.js').Span} span @param {AbortSignal} signal
   * @param {() => void} shown called once the lines are displayed
   */
  async start(text, state, span, signal, shown) {
    const begun = performance.now();
    const direction = state.order === 'oldest' ? 'forward' : 'backward';
    Object.assign(this, { filters: filtersIn(state.stages), query: text, span, signal, direction, total: null });
    this.pager = new Pager(text, span, direction);
    this.progress = new Progress(signal);
    let isShown = false;
    /** The chart changes together with the lines, so that it never stands above those of another search. @type {Counts | null} */
    let counted = null;
    // Count concurrently, so that the lines do not wait for the chart.
    const levels = countLevels(sent(text, span).text, this.scope(), (counts) => {
      counted = counts;
      if (isShown && !signal.aborted) this.chart.set(counts);
    });
    // If both requests fail, one message is enough.
    levels.catch(() => {});
    await this.load(FIRST, (found) => {
      this.took = seconds((performance.now() - begun) / 1000);
      if (isShown && this.list.lines.length) return this.list.append(found);
      // Reserve the chart's space while the counts are pending.
      reveal(state.view === 'patterns' ? 'patterns' : 'lines', found.length > 0);
      if (counted) this.chart.set(counted);
      else this.chart.say('Counting …');
      show(parts.levels);
      show(parts.fields);
      this.list.set(found, text);
      isShown = true;
      if (found.length || !this.pager.hasMore) shown();
    });
    announce(parts.summary.textContent ?? '');
    const explanation = this.pager.explanations.join('\nThe next slice of the time range:\n');
    if (state.line) await this.open(state.line);
    const { lines } = this.list;
    if (!lines.length) return this.explain(performance.now() - begun).then(() => explanation);
    await this.drawChart(levels, fieldName(state.split));
    const isCheap = performance.now() - begun < CHEAP_MS;
    const { sidebar } = await import('./sidebar.js');
    if (!signal.aborted && !parts.fields.hidden) {
      const search = { query: text, span, signal, actions: this.actions };
      sidebar(parts.fields, search, lines, isCheap).catch((error) => {
        if (!signal.aborted) show(parts.fields, el('p', { class: 'problem' }, error.message));
      });
    }
    return explanation;
  }

  /** Expands the line that a link names. @param {string} id */
  async open(id) {
    const { list, pager } = this;
    const find = () => list.lines.find((line) => hasId(line, id));
    const isAhead = () => Number(list.lines.at(-1)?.ns) >= Number.parseInt(id, 10) && list.lines.length < LINKED_MAX;
    while (!find() && pager.hasMore && isAhead()) await this.loadMore();
    const linked = find();
    if (!linked) return notify('The line of this link was not found among the lines of its search.');
    list.toggle(linked);
    list.move(0);
  }

  loadMore() {
    // The context of two pages may overlap. Other lines may look alike, and still all count.
    const mayRepeat = hasStage(this.query, 'context');
    return this.load(NEXT, (lines) => this.list.append(mayRepeat ? onlyNew(lines, this.list.lines) : lines));
  }

  scope() {
    return { span: this.span, width: document.body.clientWidth, progress: this.progress };
  }

  /** Fetches up to `wanted` lines, and draws those of each slice. @param {number} wanted @param {(lines: Line[]) => void} draw */
  async load(wanted, draw) {
    const { pager } = this;
    this.isLoading = true;
    let missing = wanted;
    const loadPage = async (/** @type {AbortSignal} */ signal) => {
      const lines = await pager.next(missing, signal);
      // The tenant's limit may fill a page early.
      missing = pager.cursor ? 0 : missing - lines.length;
      draw(lines);
      this.summarize();
    };
    await this.progress.repeat('searched', pager.slices, () => missing > 0 && pager.hasMore, loadPage);
    this.isLoading = false;
    // Ask for more only from here on: the window was still scrolled as for the old lines, perhaps past the new ones.
    this.list.plan();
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
      this.about = counts.about;
      parts.chart.hidden = counts.total === 0;
      this.summarize();
      if (split) return await this.drawValues(counts, split);
      this.chart.set(counts);
      this.drawLevels(counts);
    } catch (error) {
      if (signal.aborted) return;
      // The lines are useful without the chart.
      this.chart.say(`The lines could not be counted: ${/** @type {Error} */ (error).message}`, 'problem');
    }
  }

  /** Draws a button with the line count of each level. A click toggles a filter for that level. @param {Counts} counts */
  drawLevels(counts) {
    const buttons = counts.parts.map(({ name, colour, lines, values }) => {
      const filter = values.length > 0 && levelFilter(values);
      const onclick = () => filter && this.actions.toggleStages(filter);
      const isAlone = filter && this.filters.includes(filter);
      return el(
        'button',
        { class: colour, 'aria-pressed': isAlone, disabled: !filter, onclick },
        `${name} ${counts.about}${short(lines)}`,
      );
    });
    show(parts.levels, ...buttons);
  }

  /** Splits the chart by a field, and draws a button for each value. @param {Counts} all @param {string} name */
  async drawValues(all, name) {
    const { list, span, signal } = this;
    const begun = performance.now();
    const { query: parsed, label } = await resolveField(sent(this.query, span).text, { name }, undefined, signal);
    const seen = mostFrequent(list.lines.map((line) => fieldValue(line, name)).filter(Boolean));
    const counts = await countValues(parsed, { name, label }, seen, all, this.scope());
    signal.throwIfAborted();
    this.chart.set(counts);
    const buttons = counts.parts.map(({ name: title, colour, lines, values: [value] }) => {
      const onclick = () => this.actions.filter({ name }, value, true);
      const text = [el('span', null, title), ` (${counts.about}${short(lines)})`];
      return el('button', { class: colour, title, disabled: value === undefined, onclick }, ...text);
    });
    const isAbsent = counts.parts.every(({ values }) => !values.length);
    // The reason must name the field, and not a label that is bound to it.
    const whole =
      label !== name
        ? withStage(sent(this.query, span).text, `| search ${quote(`${name}:*`)}`)
        : counting(parsed, name, `${Math.ceil(span.to - span.from)}ms`);
    const times = label !== name ? span : { from: span.to, to: span.to };
    const why = isAbsent && reasons(whole, times, performance.now() - begun, signal);
    show(parts.levels, ...buttons, why);
  }

  /** Loads further lines. Called when the last ones are visible. */
  async more() {
    const { signal } = this;
    if (!this.pager.hasMore || this.isLoading || signal.aborted) return;
    parts.end.textContent = `Looking for ${this.beyond()} lines …`;
    try {
      await this.loadMore();
    } catch (error) {
      if (signal.aborted) return;
      const again = () => {
        this.isLoading = false;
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
    const isAll = !this.pager.hasMore && !picked;
    const total = isAll || this.total === null ? shown : Math.max(shown, this.total);
    const isPart = !isAll && (!parts.lines.hidden || this.total === null);
    const which = picked
      ? picked[0].toUpperCase() + picked.slice(1)
      : this.direction === 'forward'
        ? 'Oldest'
        : 'Newest';
    const part = isPart ? `${which} ${total > shown ? `${count(shown)} of ` : ''}` : '';
    const about = total > shown ? this.about : '';
    parts.summary.textContent = `${shown ? part + about + several(total, 'line') : `No lines${this.pager.hasMore ? ' so far' : ''}`} · ${this.took}`;
    const last = isAll ? `No ${this.beyond()} lines in this time range.` : '';
    parts.end.textContent = shown || this.pager.hasMore ? last : 'No lines match.';
  }
}
