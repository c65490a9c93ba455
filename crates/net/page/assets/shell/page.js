// The state of the page. It runs the query, and passes the result to the view that shows it.
//
// The editor belongs to the user. Clicks in a result add filters beside its text, and what is typed stays there until the
// user runs it or opens another search.

import { ApiError } from '../api/api.js';
import { idOf } from '../api/lines.js';
import { check, sent } from '../api/query.js';
import { announce, el, show } from '../base/dom.js';
import { findsLines, groupedBy, needsWholeRange } from '../base/logql.js';
import { count } from '../base/numbers.js';
import { closePopups } from '../base/popup.js';
import { settings } from '../base/settings.js';
import { Chart } from '../charts/chart.js';
import { clearWarnings, notify, parts, refresh, reveal, warn } from '../frame/frame.js';
import { warnOfRetention } from '../frame/notices.js';
import { askForTenant, isAboutTenant, takeLinkedTenant } from '../frame/tenants.js';
import { details } from '../lines/details.js';
import { List } from '../lines/list.js';
import { suggested } from '../lines/table.js';
import { Editor } from '../query/editor.js';
import { record } from '../query/recent.js';
import { withFilters } from '../query/refine.js';
import { columnsOf, read, write } from '../query/state.js';
import { isPlain, isSearch, split, toLogQL, withWords } from '../query/words.js';
import { now } from '../time/now.js';
import { faultOf, fixed, resolve } from '../time/time.js';
import { Contrast } from '../views/contrast.js';
import { reasons } from '../views/reasons.js';
import { refusals } from '../views/refusals.js';
import { Search } from '../views/search.js';
import { start } from '../views/start.js';
import { actionsOf } from './actions.js';
import { Filters } from './filters.js';
import { learnLimit } from './range.js';
import { drawTools } from './toolbar.js';

/** @typedef {import('../query/state.js').State} State */
/** @typedef {import('../time/time.js').Span} Span */

/** Retry interval while the server is unavailable. */
const AGAIN_MS = 3000;

export class Page {
  state = read(location.search);
  /** The time range of the result. */
  span = resolve(this.state);
  running = new AbortController();
  /** The query with its added filters. It is empty until `translated` settles. */
  logql = '';
  /** @type {Promise<unknown>} */
  translated = Promise.resolve();
  /** The execution and the cost of the query. */
  explanation = '';
  /** The search whose result is in view, from `searchKey`. */
  shownKey = '';
  refreshTimer = 0;
  /** The columns to which *Table* returns after *Logs*. @type {string[]} */
  lastColumns = [];
  /** @type {import('../lines/live.js').Live | null} */
  live = null;
  /** @type {import('../charts/metric.js').Metric | null} */
  metric = null;

  constructor() {
    takeLinkedTenant();
    const actions = actionsOf(this);
    this.actions = actions;
    this.editor = new Editor({
      span: () => resolve(this.state),
      run: () => this.submit(),
      changed: () => this.drawControls(),
      leave: () => parts.lines.checkVisibility() && this.list.move(0),
    });
    this.editor.value = this.state.query;
    this.filters = new Filters(this);
    /** @type {List} */
    this.list = new List(
      parts.lines,
      parts.heads,
      (line) => details(line, actions, () => this.linkTo(line)),
      () => this.search.more(),
      actions.toggleColumn,
    );
    const compared = (/** @type {Span} */ part) =>
      this.narrow(part, `${Math.floor(this.span.from)}-${Math.ceil(this.span.to)}`);
    /** @type {Search} */
    this.search = new Search(this.list, new Chart(parts.chart, compared), actions);
    this.contrast = new Contrast(parts.contrast, actions, (baseline) => {
      this.remember({ baseline });
      this.list.plan();
    });
    addEventListener('popstate', () => {
      const state = read(location.search);
      closePopups();
      takeLinkedTenant();
      if (state.query !== this.state.query) this.replaceText(state.query);
      this.state = state;
      this.run();
    });
  }

  /** Whether the editor has text that has not run yet. */
  get isEdited() {
    return this.editor.value.trim() !== this.state.query.trim();
  }

  searchKey() {
    const { query, stages, from, to, order, view } = this.state;
    return JSON.stringify([settings.tenant, query, stages, from, to, order, view]);
  }

  /** Runs the text in the editor, or the `query` that a control has made of it. The added filters stay. @param {Partial<State>} [change] */
  submit(change = {}) {
    const { query = this.editor.value, stages = this.state.stages } = change;
    this.editor.value = query;
    this.go({ view: this.state.view === 'rules' ? 'lines' : this.state.view, ...change, query, stages });
  }

  /** Puts another search into the editor. Text that has not run goes to the history. @param {string} text */
  replaceText(text) {
    const typed = this.editor.value;
    if (this.isEdited && typed.trim() && typed !== text) record({ query: typed, stages: '', columns: '', split: '' });
    this.editor.value = text;
    this.lastColumns = [];
  }

  /**
   * Changes the state, adds a history entry and runs the query. A new query comes without the filters of the old one.
   *
   * @param {Partial<State>} change
   * @param {object} [options]
   * @param {import('../time/time.js').Range | null} [options.wider] the time range before it was narrowed in the chart
   * @param {Span} [options.span] the times that the range stands for
   */
  go(change, { wider = change.from ? null : (history.state?.wider ?? null), span } = {}) {
    if (change.query !== undefined) this.replaceText(change.query);
    const stages = change.query === undefined ? this.state.stages : '';
    this.state = { ...this.state, live: false, baseline: '', line: '', stages, ...change };
    if (!isSearch(this.state.query)) this.state.stages = '';
    if (!this.state.query.trim()) this.state.saved = '';
    const address = write(this.state);
    if (address !== location.pathname + location.search) history.pushState({ wider }, '', address);
    this.run({ span });
  }

  /** Like `go`, for the very times of the result, so that a click finds the lines that were counted. @param {Partial<State>} change */
  refine(change) {
    const live = change.live ?? this.state.live;
    this.go({ ...change, live }, { span: live ? undefined : this.shownSpan() });
  }

  /** Changes a part of the state that needs no new query. @param {Partial<State>} change */
  remember(change) {
    this.state = { ...this.state, ...change };
    history.replaceState(history.state, '', write(this.state));
    drawTools(this);
  }

  /** @param {Span} part @param {string} [baseline] */
  narrow(part, baseline = '') {
    const wider = history.state?.wider ?? { from: this.state.from, to: this.state.to };
    this.go({ ...fixed(part), baseline }, { wider });
  }

  /** @param {string[]} names */
  setColumns(names) {
    if (this.state.view === 'patterns') return this.refine({ columns: names.join(','), view: 'lines' });
    this.remember({ columns: names.join(',') });
    this.list.setColumns(names);
    record(this.state);
  }

  showLogs() {
    if (this.state.columns) this.lastColumns = columnsOf(this.state);
    this.setColumns([]);
  }

  showTable() {
    const known = this.state.columns ? columnsOf(this.state) : this.lastColumns;
    this.setColumns(known.length ? known : suggested(this.list.lines));
  }

  /** Returns the times of the lines in view. In live mode they go on growing. */
  shownSpan() {
    return this.live?.span() ?? this.span;
  }

  /** Returns the query as the server gets it. */
  sent() {
    return sent(this.logql, this.span).text;
  }

  /** Returns a link to the result, with fixed times. @param {Partial<State>} [change] */
  link(change) {
    const times = fixed(this.shownSpan());
    // Live mode has the newest line first, whatever the order is.
    const order = this.state.live ? '' : this.state.order;
    return location.origin + write({ ...this.state, live: false, refresh: '', saved: '', order, ...times, ...change });
  }

  /** @param {import('../api/lines.js').Line} line */
  linkTo(line) {
    // A range that ends just after the line has it among the first, unless the query then finds other lines.
    const end = needsWholeRange(this.logql) ? {} : { to: fixed({ from: line.ms, to: line.ms + 1 }).to };
    return this.link({ ...end, order: '', baseline: '', line: idOf(line) });
  }

  drawControls() {
    this.filters.draw();
    drawTools(this);
  }

  /** @param {{ isRefresh?: boolean, span?: Span }} [options] a timer's refresh must leave the scroll position alone */
  async run({ isRefresh = false, span } = {}) {
    this.running.abort();
    this.running = new AbortController();
    const { signal } = this.running;
    clearTimeout(this.refreshTimer);
    const text = this.state.query.trim();
    if ((isPlain(text) || this.state.stages) && ['usage', 'refusals'].includes(this.state.view))
      this.remember({ view: 'lines' });
    // After a past range, the list would have a gap that its links and downloads do not have.
    if (this.state.live && now() - resolve(this.state).to >= 1000) this.remember({ from: 'now-1h', to: 'now' });
    Object.assign(this, { span: span ?? resolve(this.state), logql: '', live: null });
    const ahead = now() - Date.now();
    this.editor.clear();
    this.drawControls();
    notify();
    clearWarnings();
    if (faultOf(this.state)) warn(`${faultOf(this.state)}, so this is the last hour`);
    document.title = text ? `${text} · Skald` : 'Skald';
    // Keep the old result until the new one arrives, to avoid flicker.
    parts.progress.hidden = false;
    const shown = () => {
      if (!signal.aborted) parts.progress.hidden = true;
    };
    const found = () => {
      shown();
      this.shownKey = this.searchKey();
      if (isRefresh) return;
      record(this.state);
      scrollTo(0, 0);
    };
    warnOfRetention(signal);
    try {
      await this.present(text, signal, shown, found);
      learnLimit();
    } catch (error) {
      if (!signal.aborted) this.fail(/** @type {Error} */ (error), signal);
    }
    shown();
    if (signal.aborted) return;
    // The response showed that the local clock is wrong, so the requested time range was wrong too.
    if (Math.abs(now() - Date.now() - ahead) > 1000) this.run();
    else this.planRefresh();
  }

  /** @param {string} text @param {AbortSignal} signal @param {() => void} shown @param {() => void} found called when a result is in view */
  async present(text, signal, shown, found) {
    const { state, span, list } = this;
    const go = (/** @type {Partial<State>} */ change) => this.go(change);
    const again = () => this.run();
    this.contrast.hide();
    parts.became.hidden ||= this.shownKey !== this.searchKey();
    if (state.view === 'rules') return (await import('../alerts/rules.js')).rules(parts.rules, signal);
    if (state.view === 'refusals') return refusals(parts.usage, text, span, signal);
    if (state.view === 'usage') return (await import('../views/usage.js')).usage(parts.usage, state, span, go, signal);
    if (!text) {
      // The times are fixed, or the search would find other lines than were counted a moment earlier.
      const wider = state.to.startsWith('now') ? { from: state.from, to: state.to } : null;
      /** @type {import('../views/start.js').Actions['open']} */
      const open = (change, counted) => this.go({ ...change, ...fixed(counted) }, { wider });
      return start(
        parts.start,
        span,
        { state, go, open, remember: (by) => this.remember({ by }), again, shown },
        signal,
      );
    }
    const translating = this.translate(text, signal);
    this.translated = translating.catch(() => {});
    const logql = await translating;
    list.setColumns(columnsOf(state));
    if (!findsLines(logql)) return this.calculate(logql, signal).then(found);
    if (state.live) {
      const { Live } = await import('../lines/live.js');
      signal.throwIfAborted();
      this.live = new Live(list, span);
      return this.live.start(logql, signal, found);
    }
    show(parts.patterns, el('p', { class: 'quiet' }, 'Looking for patterns …'));
    this.explanation = await this.search.start(logql, state, span, signal, () => {
      found();
      this.contrast.set(this.sent(), span, list.lines.length ? state.baseline : '', signal);
    });
    if (state.view === 'patterns')
      await (await import('../views/patterns.js')).patterns(parts.patterns, logql, span, this.actions, signal);
  }

  /** Returns the LogQL of the text with its added filters, and shows it if it differs. @param {string} text @param {AbortSignal} signal */
  async translate(text, signal) {
    // The server warns of a comment right after the selector, but filters would come between the two.
    const hasComment = this.state.stages && split(text).words.startsWith('#');
    const answer = isPlain(text) || hasComment ? await toLogQL(text, this.span, signal) : null;
    const typed = answer?.query ?? text;
    signal.throwIfAborted();
    const logql = findsLines(typed) ? withFilters(typed, this.state.stages) : typed;
    const edit = el('button', { onclick: () => this.go({ query: logql }) }, 'Edit as LogQL');
    show(parts.became, el('code', null, logql), edit);
    parts.became.hidden = logql === text;
    answer?.warnings.forEach(warn);
    this.offer(answer?.suggestion);
    this.logql = logql;
    return logql;
  }

  /** @param {string} text @param {AbortSignal} signal */
  async calculate(text, signal) {
    const { span, state } = this;
    const [{ measure }, { Metric }] = await Promise.all([import('../api/series.js'), import('../charts/metric.js')]);
    const begun = performance.now();
    const { result, measured, took, explanation } = await measure(text, span, signal);
    signal.throwIfAborted();
    this.metric ??= new Metric(parts.metric, measured, {
      changed: (view) => this.remember({ view }),
      narrow: (part) => this.narrow(part),
      run: (query) => this.go({ query }),
    });
    this.explanation = explanation;
    reveal('metric');
    const view = state.view === 'bars' || state.view === 'table' ? state.view : 'lines';
    this.metric.set(measured, view);
    const isAbsent = (/** @type {string} */ name) => result.every((series) => !series.metric[name]);
    const isOdd = !result.length || groupedBy(text).some(isAbsent);
    show(parts.why, isOdd && reasons(text, span, performance.now() - begun, signal));
    parts.summary.textContent = `${count(result.length)} series · ${took}`;
    announce(parts.summary.textContent);
  }

  /** Runs the query again after the chosen time, unless that would take away what the user is reading or typing. */
  planRefresh() {
    clearTimeout(this.refreshTimer);
    if (!this.state.refresh || refresh.hidden || parts.found.hidden) return;
    this.refreshTimer = setTimeout(() => {
      const isReading = parts.lines.checkVisibility() && this.list.open.size > 0;
      const isBusy = isReading || scrollY > 0 || this.isEdited || document.querySelector(':popover-open, dialog');
      if (isBusy || document.hidden) this.planRefresh();
      else this.run({ isRefresh: true });
    }, 1000 * Number(this.state.refresh));
  }

  /** @param {Error} error @param {AbortSignal} signal */
  fail(error, signal) {
    // The result of another search would pass for that of this one.
    if (this.shownKey !== this.searchKey()) reveal('nothing');
    const status = error instanceof ApiError ? error.status : -1;
    if (isAboutTenant(error)) {
      askForTenant(error, () => this.run(), signal);
    } else if (status === 0 || status === 503) {
      notify(el('b', null, error.message), ' Trying again every few seconds.');
      setTimeout(() => !signal.aborted && this.run(), AGAIN_MS);
    } else if (status === 400 && error instanceof ApiError) {
      this.complain(error, signal);
    } else {
      // A browser does not ask again for a module that it has failed to load.
      const onclick = () => (error instanceof TypeError ? location.reload() : this.run());
      notify(el('b', null, error.message), ' ', el('button', { onclick }, 'Try again'));
    }
  }

  /** Shows why a query was refused, and then the fix of a syntax error. @param {ApiError} error @param {AbortSignal} signal */
  async complain(error, signal) {
    const typed = this.state.query.trim();
    // With added filters, the error would be about text that the user has not typed.
    const own = this.logql !== typed && !isPlain(typed) && (await check(typed, this.span, signal).catch((it) => it));
    if (signal.aborted) return;
    const [text, { place, reasons }] = own?.status === 400 ? [typed, own] : [this.logql, error];
    const offset = place === null || text !== this.editor.value.trim() ? null : place + this.editor.value.search(/\S/);
    parts.became.hidden ||= text === typed;
    this.editor.complain(reasons, offset);
    if (offset === null) return;
    // The error is of use without its fix.
    const answer = await toLogQL(sent(text, this.span).text, this.span, signal).catch(() => null);
    if (!signal.aborted) this.offer(answer?.suggestion);
  }

  /** Offers what the text may have meant. @param {import('../query/words.js').Suggestion} [suggestion] */
  offer(suggestion) {
    if (!suggestion || this.isEdited) return;
    const { query: typed } = this.state;
    const query = suggestion.search ? withWords(isPlain(typed) ? typed : '', suggestion.search) : suggestion.query;
    this.editor.advise(query, () => this.submit({ query }));
  }
}
