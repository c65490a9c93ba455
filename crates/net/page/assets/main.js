// Entry point of the page. It holds the state, runs queries and passes results to the views, each in its own module.
//
// `state` maps the state to the URL, and `query` sends a query. `search`, `patterns`, `live`, `metric`, `usage`,
// `rules` and `start` show results. `frame` has the fixed elements. `editor`, `words`, `filters`, `sidebar` and `details`
// edit the query with the help of `logql`.

import { ApiError, nanos } from './api.js';
import { Chart } from './chart.js';
import { details } from './details.js';
import { announce, copy, el, show } from './dom.js';
import { download, downloadAll } from './download.js';
import { Editor } from './editor.js';
import { Filters } from './filters.js';
import { buttons, notify, parts, reveal } from './frame.js';
import { List } from './list.js';
import { Live } from './live.js';
import { findsLines } from './logql.js';
import { Metric } from './metric.js';
import { more } from './more.js';
import { now } from './now.js';
import { bytes, count, several } from './numbers.js';
import { patterns } from './patterns.js';
import { popup } from './popup.js';
import { POINTS_MAX, query, sent } from './query.js';
import { rangePanel } from './range.js';
import { rules } from './rules.js';
import { Search } from './search.js';
import { choose, settings } from './settings.js';
import { start } from './start.js';
import { read, write } from './state.js';
import { surround } from './surround.js';
import { askForTenant, isAboutTenant } from './tenants.js';
import { describe, resolve, stepFor } from './time.js';
import { usage } from './usage.js';
import { isPlain, toLogQL } from './words.js';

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
/** Explanation of the last query: its execution and cost. */
let account = '';

const ask = (/** @type {string} */ text) => go({ query: text, view: state.view === 'rules' ? 'lines' : state.view });
const times = () => resolve(state);
const editor = new Editor(
  times,
  () => ask(editor.value),
  () => filters.draw(),
);
const filters = new Filters(() => editor.value, ask, times);
const list = new List(
  parts.lines,
  (line) => details(line, { query: () => state.query, run: ask, surround }),
  () => search.more(),
);
const narrow = (/** @type {import('./time.js').Span} */ { from, to }) => {
  const wider = history.state?.wider ?? { from: state.from, to: state.to };
  go({ from: String(from), to: String(to) }, wider);
};
const chart = new Chart(parts.chart, narrow);
const search = new Search(list, chart, ask);
const live = new Live(list);
const remember = (/** @type {import('./metric.js').View} */ view) => {
  state = { ...state, view };
  history.replaceState(history.state, '', write(state));
};
const metric = new Metric(parts.metric, remember, narrow);

/**
 * Changes the state, adds a history entry and runs the query.
 *
 * @param {Partial<import('./state.js').State>} change
 * @param {import('./time.js').Range | null} [wider] the time range before it was narrowed in the chart
 */
function go(change, wider = change.from ? null : (history.state?.wider ?? null)) {
  state = { ...state, live: false, ...change };
  const address = write(state);
  if (address !== location.pathname + location.search) history.pushState({ wider }, '', address);
  run();
}

async function run() {
  running.abort();
  running = new AbortController();
  const { signal } = running;
  const text = state.query.trim();
  span = times();
  const ahead = now() - Date.now();
  editor.value = state.query;
  filters.draw();
  drawTools();
  notify();
  document.title = text ? `${text} · Skald` : 'Skald';
  // Keep the old result until the new one arrives, to avoid flicker.
  parts.progress.hidden = false;
  const shown = () => {
    if (!signal.aborted) parts.progress.hidden = true;
  };
  try {
    if (state.view === 'rules') await rules(parts.rules, run, signal);
    else if (isPlain(text)) await translate(text, signal);
    else if (state.view === 'usage') await usage(parts.usage, state, span, go, signal);
    else if (!text) await start(parts.start, span, { run: ask, widen: go, again: run, shown }, signal);
    else if (!findsLines(text)) await calculate(text, signal);
    else if (state.live) await live.start(text, span, signal, shown);
    else await find(text, signal, shown);
  } catch (error) {
    if (!signal.aborted) fail(/** @type {Error} */ (error), signal);
  }
  shown();
  // The response showed that the local clock is wrong, so the requested time range was wrong too.
  if (!signal.aborted && Math.abs(now() - Date.now() - ahead) > 1000) run();
}

/** Replaces plain words with their query, and runs it. @param {string} words @param {AbortSignal} signal */
async function translate(words, signal) {
  const text = await toLogQL(words, span, signal);
  state = { ...state, query: text, view: state.view === 'usage' ? 'lines' : state.view };
  history.replaceState(history.state, '', write(state));
  run();
  notify('Searched all streams for ', el('b', null, words), ' with the LogQL above.');
}

/** @param {string} text @param {AbortSignal} signal @param {() => void} shown */
async function find(text, signal, shown) {
  const view = state.view === 'patterns' ? 'patterns' : 'lines';
  show(parts.patterns, el('p', { class: 'quiet' }, 'Looking for patterns …'));
  account = await search.start(text, span, signal, shown, view);
  if (view === 'patterns') await patterns(parts.patterns, text, span, go, signal);
}

/** @param {string} text @param {AbortSignal} signal */
async function calculate(text, signal) {
  const step = stepFor(span, POINTS_MAX);
  // Align steps to the end of the range. A last point that covers less time would look like a drop.
  const from = span.to - Math.max(1, Math.floor((span.to - span.from) / step)) * step;
  const parameters = { start: nanos(from + step), end: nanos(span.to), step: step / 1000, explain: true };
  const answer = await query(text, span, parameters, signal);
  account = answer.account;
  reveal('metric');
  metric.set(
    answer.result,
    { from, to: span.to },
    step,
    state.view === 'bars' || state.view === 'table' ? state.view : 'lines',
  );
  parts.summary.textContent = `${count(answer.result.length)} series · ${answer.took}`;
  announce(parts.summary.textContent);
}

/** @param {Error} error @param {AbortSignal} signal */
function fail(error, signal) {
  const status = error instanceof ApiError ? error.status : -1;
  if (isAboutTenant(status, error.message)) {
    askForTenant(run, signal);
  } else if (status === 0 || status === 503) {
    notify(el('b', null, error.message), ' Trying again every few seconds.');
    setTimeout(() => !signal.aborted && run(), AGAIN_MS);
  } else if (status === 400 && error instanceof ApiError) {
    editor.complain(error.reason, error.place);
  } else {
    notify(el('b', null, error.message), ' ', el('button', { onclick: run }, 'Try again'));
  }
}

function drawTools() {
  const wider = history.state?.wider;
  buttons.range.textContent = describe(state);
  buttons.live.setAttribute('aria-pressed', String(state.live));
  buttons.live.disabled = !state.live && !findsLines(editor.value);
  buttons.wrap.setAttribute('aria-pressed', String(settings.wrap === 'wrap'));
  buttons.cost.hidden = state.live;
  buttons.wider.hidden = !wider || state.live;
  if (wider) buttons.wider.textContent = `Back to ${describe(wider)}`;
  parts.paused.hidden = !state.live;
}

rangePanel(
  buttons.range,
  () => state,
  (range) => go(range),
);
more(buttons.more, run);
popup(buttons.cost, 'What the query cost', () => [
  el('pre', { class: 'account', tabindex: 0 }, account || 'Nothing is known of it.'),
]);
popup(buttons.download, 'Download', (close) => {
  const size = bytes(list.lines.reduce((sum, line) => sum + line.text.length + 1, 0));
  const take = (/** @type {'text' | 'json'} */ form) => () => {
    close();
    download(list.lines, form);
  };
  const all = Object.entries({ raw: 'text', jsonl: 'JSON lines', csv: 'CSV' }).map(([format, name]) => {
    const onclick = () => {
      close();
      downloadAll(sent(state.query, span).text, span, format);
    };
    return el('button', { onclick }, `Download all as ${name}`);
  });
  return [
    el('p', { class: 'quiet' }, 'Every matching line of the time range'),
    ...all,
    el('p', { class: 'quiet' }, `Only the ${several(list.lines.length, 'line')} of the list, ${size}`),
    el('button', { onclick: take('text') }, 'As text'),
    el('button', { onclick: take('json') }, 'As JSON lines, with labels'),
  ];
});
buttons.run.addEventListener('click', () => ask(editor.value));
buttons.home.addEventListener('click', () => go({ query: '', view: 'lines' }));
buttons.logs.addEventListener('click', () => go({ view: 'lines' }));
buttons.patterns.addEventListener('click', () => go({ view: 'patterns' }));
buttons.fields.addEventListener('click', () => {
  choose('fields', settings.fields ? '' : 'hidden');
  run();
});
buttons.live.addEventListener('click', () => go({ query: editor.value, view: 'lines', live: !state.live }));
buttons.wider.addEventListener('click', () => go(history.state.wider));
buttons.wrap.addEventListener('click', () => {
  choose('wrap', settings.wrap ? '' : 'wrap');
  drawTools();
  list.relayout();
});
buttons.link.addEventListener('click', () => {
  const fixed = { ...state, live: false, from: String(Math.floor(span.from)), to: String(Math.ceil(span.to)) };
  copy(buttons.link, location.origin + write(fixed));
});
addEventListener('popstate', () => {
  state = read(location.search);
  run();
});
addEventListener('keydown', (event) => {
  const target = /** @type {HTMLElement} */ (event.target);
  if (event.ctrlKey || event.metaKey || event.altKey || target.closest('input, textarea, dialog, [popover]')) return;
  const keys = {
    '/': () => editor.area.focus(),
    t: () => buttons.range.click(),
    l: () => buttons.live.click(),
    r: run,
    j: () => list.move(list.current ? 1 : 0),
    '?': () => buttons.more.click(),
  };
  const act = keys[/** @type {keyof typeof keys} */ (event.key)];
  if (!act) return;
  event.preventDefault();
  act();
});

run();
if (!state.query) editor.area.focus({ preventScroll: true });
