// Entry point of the page. It holds the state, runs queries and passes results to the views, each in its own module.
//
// `state` maps the state to the URL, and `query` sends a query. `search`, `table`, `contrast`, `patterns`, `live`,
// `metric`, `usage`, `rules` and `start` show results. `frame` has the fixed elements. `editor`, `filters`, `sidebar` and
// `details` edit the query with the help of `refine`, `words` and `logql`. `saved` and `alert` keep a search.

import { rules } from './alerts/rules.js';
import { saveForm } from './alerts/saved.js';
import { ApiError } from './api/api.js';
import { sent } from './api/query.js';
import { measure } from './api/series.js';
import { Chart } from './charts/chart.js';
import { Metric } from './charts/metric.js';
import { count } from './charts/numbers.js';
import { details } from './lines/details.js';
import { lineDownloads, metricDownloads } from './lines/download.js';
import { asLabel, elementsIn, namesIn } from './lines/fields.js';
import { idOf } from './lines/lines.js';
import { List } from './lines/list.js';
import { Live } from './lines/live.js';
import { reasons } from './lines/reasons.js';
import { Search } from './lines/search.js';
import { columnChooser, suggested } from './lines/table.js';
import { Editor } from './query/editor.js';
import { Filters } from './query/filters.js';
import { findsLines, groupedBy, withStage, withStageOnce } from './query/logql.js';
import { recent, record } from './query/recent.js';
import { filterFor, filterOut } from './query/refine.js';
import { columnsOf, REFRESH_SECONDS, read, write } from './query/state.js';
import { isPlain, toLogQL } from './query/words.js';
import { announce, copy, el, show } from './shell/dom.js';
import { buttons, clearWarnings, notify, parts, refresh, reveal, toggleFields, warn } from './shell/frame.js';
import { more } from './shell/more.js';
import { chooser, menu, popup } from './shell/popup.js';
import { choose, settings } from './shell/settings.js';
import { askForTenant, isAboutTenant } from './shell/tenants.js';
import { now } from './time/now.js';
import { learnLimit, rangePanel } from './time/range.js';
import { describe, duration, faultOf, fixed, resolve } from './time/time.js';
import { Contrast } from './views/contrast.js';
import { warnOfRetention } from './views/notices.js';
import { start } from './views/start.js';
import { topValues } from './views/top.js';

/** @typedef {import('./query/state.js').State} State */
/** @typedef {import('./time/time.js').Span} Span */

/** Retry interval while the server is unavailable. */
const AGAIN_MS = 3000;

let state = read(location.search);
// The link of an alert names its tenant. It then leaves the address, where it would undo a later choice.
const linkedTenant = new URLSearchParams(location.search).get('tenant');
if (linkedTenant && /^[!-~]+$/.test(linkedTenant)) {
  choose('tenant', linkedTenant);
  history.replaceState(history.state, '', write(state));
}
/** The time range shown, resolved when a query runs. */
let span = resolve(state);
let running = new AbortController();
/** The last query as LogQL, and its explanation: its execution and cost. */
let logql = '';
let account = '';
/** The search whose result is in view, from `searchKey`. */
let shownKey = '';
let refreshTimer = 0;
/** The columns to which *Table* returns after *Logs*. @type {string[]} */
let lastColumns = [];

const searchKey = () =>
  JSON.stringify([settings.tenant, state.query, state.stages, state.from, state.to, state.order, state.view]);
const ask = (/** @type {string} */ text) => go({ query: text, view: state.view === 'rules' ? 'lines' : state.view });
const times = () => resolve(state);
const leaveEditor = () => {
  editor.area.blur();
  if (parts.lines.checkVisibility()) list.move(0);
};
const editor = new Editor(
  times,
  () => ask(editor.value),
  () => filters.draw(),
  leaveEditor,
);
const filters = new Filters(() => editor.value, ask, times);
/** @type {import('./query/refine.js').Actions} */
const actions = {
  edit: (change) => ask(change(state.query)),
  split: (name) => go({ split: name, baseline: state.baseline }),
  addStages: (stages, view) =>
    go(
      isPlain(state.query)
        ? { stages: `${state.stages} ${stages}`.trim(), view }
        : { query: withStage(state.query, stages), view },
    ),
  top: (field) => {
    const { label, stage } = asLabel(field);
    const elements = elementsIn(list.lines, field.name);
    const isArray = Boolean(field.isArray) || elements.length > 0;
    const query = sent(withStageOnce(logql, stage), span).text;
    const filter = (/** @type {string} */ value, /** @type {boolean} */ isWanted) =>
      actions.edit((isWanted ? filterFor : filterOut)({ ...field, value, isArray }));
    topValues(field.name, query, label, span, filter, { elements, isArray });
  },
  setRange: (range) => go(range),
  columns: () => columnsOf(state),
  toggleColumn: (name) => {
    const names = columnsOf(state);
    if (names.includes(name)) return setColumns(names.filter((other) => other !== name));
    // The text of the line stays the last column, which has the most room.
    const rest = names.length ? names : ['line'];
    setColumns(rest.at(-1) === 'line' ? [...rest.slice(0, -1), name, 'line'] : [...rest, name]);
  },
};
const list = new List(
  parts.lines,
  parts.heads,
  // The range ends just after the line, so that it is among the first.
  (line) => details(line, actions, () => link({ to: String(line.ms + 1), order: '', baseline: '', line: idOf(line) })),
  () => search.more(),
  actions.toggleColumn,
);
const narrow = (/** @type {Span} */ part, baseline = '') => {
  const wider = history.state?.wider ?? { from: state.from, to: state.to };
  go({ ...fixed(part), baseline }, wider);
};
const chart = new Chart(parts.chart, (part) => narrow(part, `${Math.floor(span.from)}-${Math.ceil(span.to)}`));
const search = new Search(list, chart, actions);
const contrast = new Contrast(parts.contrast, actions, (baseline) => {
  remember({ baseline });
  list.plan();
});
const live = new Live(list);
const metric = new Metric(parts.metric, (view) => remember({ view }), narrow);

/**
 * Changes the state, adds a history entry and runs the query.
 *
 * @param {Partial<State>} change
 * @param {import('./time/time.js').Range | null} [wider] the time range before it was narrowed in the chart
 */
function go(change, wider = change.from ? null : (history.state?.wider ?? null)) {
  if (change.query !== undefined) lastColumns = [];
  state = { ...state, live: false, baseline: '', line: '', ...change };
  if (!isPlain(state.query)) state.stages = '';
  const address = write(state);
  if (address !== location.pathname + location.search) history.pushState({ wider }, '', address);
  run();
}

/** Changes a part of the state that needs no new query. @param {Partial<State>} change */
function remember(change) {
  state = { ...state, ...change };
  history.replaceState(history.state, '', write(state));
  drawTools();
}

/** @param {string[]} names */
function setColumns(names) {
  if (state.view === 'patterns') return go({ columns: names.join(','), view: 'lines' });
  remember({ columns: names.join(',') });
  list.setColumns(names);
  record(state);
}

/** Returns a link to the result, with fixed times. @param {Partial<State>} [change] */
function link(change) {
  return location.origin + write({ ...state, live: false, refresh: '', ...fixed(span), ...change });
}

/** @param {boolean} [isRefresh] whether a timer runs it, which must leave the focus and the scroll position alone */
async function run(isRefresh = false) {
  running.abort();
  running = new AbortController();
  const { signal } = running;
  clearTimeout(refreshTimer);
  span = times();
  const ahead = now() - Date.now();
  const text = state.query.trim();
  if (isPlain(text) && state.view === 'usage') remember({ view: 'lines' });
  editor.value = state.query;
  filters.draw();
  drawTools();
  notify();
  clearWarnings();
  if (faultOf(state)) warn(`${faultOf(state)}, so this is the last hour`);
  document.title = text ? `${text} · Skald` : 'Skald';
  // Keep the old result until the new one arrives, to avoid flicker.
  parts.progress.hidden = false;
  const shown = () => {
    if (!signal.aborted) parts.progress.hidden = true;
  };
  const found = () => {
    shown();
    shownKey = searchKey();
    if (isRefresh) return;
    record(state);
    scrollTo(0, 0);
    // Whoever has gone on typing keeps the focus.
    const isIdle = document.activeElement === editor.area && editor.value === state.query;
    if (isIdle && parts.lines.checkVisibility() && list.lines.length) leaveEditor();
  };
  warnOfRetention(signal);
  try {
    await present(text, signal, shown, found);
    learnLimit();
  } catch (error) {
    if (!signal.aborted) fail(/** @type {Error} */ (error), signal);
  }
  shown();
  if (signal.aborted) return;
  // The response showed that the local clock is wrong, so the requested time range was wrong too.
  if (Math.abs(now() - Date.now() - ahead) > 1000) run();
  else planRefresh();
}

/** @param {string} text @param {AbortSignal} signal @param {() => void} shown @param {() => void} found called when a result is in view */
async function present(text, signal, shown, found) {
  contrast.hide();
  parts.became.hidden ||= !isPlain(text) || state.view === 'rules';
  if (state.view === 'rules') return rules(parts.rules, () => run(), signal);
  if (state.view === 'usage') return (await import('./views/usage.js')).usage(parts.usage, state, span, go, signal);
  if (!text) return start(parts.start, span, { range: state, run: ask, go, again: run, shown }, signal);
  logql = isPlain(text) ? await translate(text, signal) : text;
  list.setColumns(columnsOf(state));
  if (!findsLines(logql)) return calculate(logql, signal).then(found);
  if (state.live) return live.start(logql, span, signal, found);
  show(parts.patterns, el('p', { class: 'quiet' }, 'Looking for patterns …'));
  account = await search.start(logql, state, span, signal, () => {
    found();
    contrast.set(sent(logql, span).text, span, list.lines.length ? state.baseline : '', signal);
  });
  if (state.view === 'patterns')
    await (await import('./views/patterns.js')).patterns(parts.patterns, logql, span, actions, signal);
}

/** Returns the LogQL of plain words, and shows it below them. @param {string} words @param {AbortSignal} signal */
async function translate(words, signal) {
  parts.became.hidden ||= shownKey !== searchKey();
  const { query: translated, warnings } = await toLogQL(words, span, signal);
  const text = `${translated} ${state.stages}`.trim();
  const remove = state.stages && el('button', { onclick: () => go({ stages: '' }) }, 'Remove added filters');
  const edit = el('button', { onclick: () => ask(text) }, 'Edit as LogQL');
  show(parts.became, el('code', null, text), remove, edit);
  parts.became.hidden = false;
  notify(...warnings);
  return text;
}

/** @param {string} text @param {AbortSignal} signal */
async function calculate(text, signal) {
  const begun = performance.now();
  const { result, measured, took, account: explanation } = await measure(text, span, signal);
  account = explanation;
  reveal('metric');
  const view = state.view === 'bars' || state.view === 'table' ? state.view : 'lines';
  metric.set(measured, view);
  const isAbsent = (/** @type {string} */ name) => result.every((series) => !series.metric[name]);
  const isOdd = !result.length || groupedBy(text).some(isAbsent);
  show(parts.why, isOdd && reasons(text, span, performance.now() - begun, signal));
  parts.summary.textContent = `${count(result.length)} series · ${took}`;
  announce(parts.summary.textContent);
}

/** Runs the query again after the chosen time, unless that would take away what the user is reading or typing. */
function planRefresh() {
  clearTimeout(refreshTimer);
  if (!state.refresh || refresh.hidden || parts.found.hidden) return;
  refreshTimer = setTimeout(() => {
    const isReading = parts.lines.checkVisibility() && list.open.size > 0;
    const isBusy =
      isReading || scrollY > 0 || editor.value !== state.query || document.querySelector(':popover-open, dialog');
    if (isBusy || document.hidden) planRefresh();
    else run(true);
  }, 1000 * Number(state.refresh));
}

/** @param {Error} error @param {AbortSignal} signal */
function fail(error, signal) {
  // The result of another search would pass for that of this one.
  if (shownKey !== searchKey()) reveal('nothing');
  const status = error instanceof ApiError ? error.status : -1;
  if (isAboutTenant(error)) {
    askForTenant(run, signal);
  } else if (status === 0 || status === 503) {
    notify(el('b', null, error.message), ' Trying again every few seconds.');
    setTimeout(() => !signal.aborted && run(), AGAIN_MS);
  } else if (status === 400 && error instanceof ApiError) {
    editor.complain(error.reason, isPlain(state.query) ? null : error.place);
  } else {
    notify(el('b', null, error.message), ' ', el('button', { onclick: () => run() }, 'Try again'));
  }
}

function drawTools() {
  const wider = history.state?.wider;
  const isLog = (/** @type {string} */ text) => findsLines(text) || isPlain(text);
  const isTable = state.columns !== '' && state.view !== 'patterns';
  const pressed = {
    live: state.live,
    wrap: settings.wrap === 'wrap',
    raw: settings.raw === 'raw',
    order: state.order === 'oldest',
    logs: !isTable && state.view !== 'patterns',
    table: isTable,
    patterns: state.view === 'patterns',
  };
  for (const [name, isPressed] of Object.entries(pressed))
    buttons[/** @type {keyof typeof pressed} */ (name)].setAttribute('aria-pressed', String(isPressed));
  buttons.range.textContent = describe(state);
  buttons.split.textContent = `By ${state.split || 'level'}`;
  buttons.live.disabled = !state.live && !isLog(editor.value);
  buttons.addColumn.hidden = !isTable || !isLog(state.query);
  buttons.cost.hidden = state.live;
  buttons.wider.hidden = !wider || state.live;
  if (wider) buttons.wider.textContent = `Back to ${describe(wider)}`;
  parts.paused.hidden = !state.live;
  buttons.compare.setAttribute('aria-expanded', String(state.baseline !== ''));
  refresh.value = state.refresh;
  parts.refreshing.hidden = !state.refresh || state.live;
  parts.refreshing.textContent = refresh.selectedOptions[0].text;
}

rangePanel(
  buttons.range,
  () => state,
  (range) => go(range),
);
more(buttons.more, run);
popup(buttons.recent, 'History', (close) => recent((entry) => go({ stages: '', ...entry, view: 'lines' }), close));
popup(buttons.save, 'Save this search', () => [saveForm(sent(logql, span).text, state)]);
buttons.compare.addEventListener('click', () => contrast.toggle());
menu(parts.menu, buttons.menu, buttons.link);
// The dialog is loaded on its first use, which keeps the first view light.
buttons.alert.addEventListener('click', async () =>
  (await import('./alerts/alert.js')).alertOn(sent(logql, span).text),
);
const cost = () => [el('pre', { class: 'account', tabindex: 0 }, account || 'No details are available.')];
popup(buttons.cost, 'Cost of the query', cost, buttons.menu);
const downloads = (/** @type {() => void} */ close) => {
  if (!parts.metric.hidden) return metricDownloads(metric.series, close);
  return lineDownloads({ query: sent(logql, span).text, span, lines: list.lines, columns: columnsOf(state) }, close);
};
popup(buttons.download, 'Download', downloads, buttons.menu);
popup(buttons.addColumn, 'Add a column', (close) => [
  columnChooser(list.lines, columnsOf(state), (name) => {
    close();
    actions.toggleColumn(name);
  }),
]);
popup(buttons.split, 'Split the chart', (close) => {
  const names = ['level', ...namesIn(list.lines).filter((name) => name !== 'level' && name !== 'detected_level')];
  const split = (/** @type {string} */ name) => {
    close();
    actions.split(name === 'level' ? '' : name);
  };
  return [chooser('Field', Promise.resolve(names), split, true)];
});
const intervals = REFRESH_SECONDS.map((value) =>
  el('option', { value }, `Refresh every ${duration(1000 * Number(value))}`),
);
show(refresh, el('option', { value: '' }, 'No refresh'), ...intervals);
refresh.addEventListener('change', () => {
  remember({ refresh: refresh.value });
  planRefresh();
});
buttons.run.addEventListener('click', () => ask(editor.value));
buttons.home.addEventListener('click', () => go({ query: '', view: 'lines', columns: '', split: '' }));
buttons.logs.addEventListener('click', () => {
  if (state.columns) lastColumns = columnsOf(state);
  setColumns([]);
});
buttons.table.addEventListener('click', () => {
  const known = state.columns ? columnsOf(state) : lastColumns;
  setColumns(known.length ? known : suggested(list.lines));
});
buttons.patterns.addEventListener('click', () => go({ view: 'patterns' }));
buttons.order.addEventListener('click', () => go({ order: state.order ? '' : 'oldest', baseline: state.baseline }));
buttons.fields.addEventListener('click', () => {
  toggleFields();
  run();
});
buttons.live.addEventListener('click', () => go({ query: editor.value, view: 'lines', live: !state.live }));
buttons.wider.addEventListener('click', () => go(history.state.wider));
for (const name of /** @type {const} */ (['wrap', 'raw']))
  buttons[name].addEventListener('click', () => {
    choose(name, settings[name] ? '' : name);
    drawTools();
    list.relayout();
  });
buttons.link.addEventListener('click', () => copy(buttons.link, link()));
addEventListener('popstate', () => {
  state = read(location.search);
  run();
});
// While an input method composes a syllable, the keys are its own: Enter ends the syllable, and must submit nothing.
// Safari sends that Enter after the composition has ended, and marks it only by its key code.
addEventListener(
  'keydown',
  (event) => {
    if (!event.isComposing && event.keyCode !== 229) return;
    event.stopImmediatePropagation();
    if (event.key === 'Enter') event.preventDefault();
  },
  { capture: true },
);
addEventListener('keydown', (event) => {
  const target = /** @type {HTMLElement} */ (event.target);
  const isTaken = event.defaultPrevented || target.closest('input, textarea, select, dialog, [popover]');
  if (event.ctrlKey || event.metaKey || event.altKey || isTaken) return;
  const keys = {
    '/': () => editor.area.focus(),
    t: () => buttons.range.click(),
    l: () => buttons.live.click(),
    h: () => buttons.recent.click(),
    r: () => run(),
    j: () => list.move(list.current ? 1 : 0),
    k: () => list.move(-1),
    '?': () => buttons.more.click(),
  };
  const act = keys[/** @type {keyof typeof keys} */ (event.key)];
  if (!act) return;
  event.preventDefault();
  act();
});

run();
if (!state.query) editor.area.focus({ preventScroll: true });
