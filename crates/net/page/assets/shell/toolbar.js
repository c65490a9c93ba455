// The buttons around the editor and above the result: what they do, and what they show of the state.

import { saveForm } from '../alerts/saved.js';
import { copy, el, ignoreRepeats, show } from '../base/dom.js';
import { chooser, menu, popup } from '../base/popup.js';
import { choose, settings } from '../base/settings.js';
import { buttons, parts, refresh, toggleFields } from '../frame/frame.js';
import { columnChooser } from '../lines/table.js';
import { namesIn } from '../query/fields.js';
import { recent } from '../query/recent.js';
import { columnsOf, presentRange, REFRESH_SECONDS } from '../query/state.js';
import { isSearch } from '../query/words.js';
import { describe, duration } from '../time/time.js';
import { more } from '../views/more.js';
import { rangePanel } from './range.js';

/** @typedef {import('./page.js').Page} Page */

/** @param {Page} page */
export function connectTools(page) {
  connectHeader(page);
  connectViews(page);
  connectMenu(page);
  ignoreRepeats(buttons.alert);
  for (const button of [buttons.save, buttons.alert]) runTypedTextFirst(button, page);
  popup(buttons.save, 'Save this search', () => [
    saveForm(page.sent(), page.state, (saved) => page.remember({ saved })),
  ]);
  buttons.alert.addEventListener('click', async () => (await import('../alerts/alert.js')).alertOn(page.logql));
}

/** @param {Page} page */
function connectHeader(page) {
  rangePanel(
    buttons.range,
    () => page.state,
    (range) => (page.isEdited ? page.submit(range) : page.go(range)),
  );
  for (const button of [buttons.more, buttons.tenant]) more(button, () => page.run());
  popup(buttons.recent, 'History', (close) => recent((entry) => page.go({ ...entry, view: 'lines' }), close));
  buttons.run.addEventListener('click', () => page.submit());
  // With a fixed range, the start page would miss new errors.
  buttons.home.addEventListener('click', () =>
    page.go({ query: '', view: 'lines', columns: '', split: '', ...presentRange(page.state, history.state?.wider) }),
  );
  buttons.live.addEventListener('click', () => {
    if (!page.editor.value.trim()) page.editor.value = '*';
    page.submit({ view: 'lines', live: !page.state.live || page.isEdited });
  });
}

/** @param {Page} page */
function connectViews(page) {
  const { actions, list } = page;
  buttons.logs.addEventListener('click', () => page.showLogs());
  buttons.table.addEventListener('click', () => page.showTable());
  buttons.patterns.addEventListener('click', () => page.refine({ view: 'patterns', live: false }));
  buttons.compare.addEventListener('click', () => page.contrast.toggle());
  buttons.wider.addEventListener('click', () => page.go(history.state.wider));
  popup(buttons.addColumn, 'Add a column', (close) => [
    columnChooser(list.lines, columnsOf(page.state), (name) => {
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
}

/** @param {Page} page */
function connectMenu(page) {
  menu(parts.menu, buttons.menu, buttons.link);
  buttons.link.addEventListener('click', () => copy(buttons.link, page.link()));
  const downloads = async (/** @type {() => void} */ close) => {
    const { lineDownloads, metricDownloads } = await import('../lines/download.js');
    if (page.metric && !parts.metric.hidden) return metricDownloads(page.metric.series, close);
    const { list, state } = page;
    const lines = state.order === 'oldest' && !state.live ? list.lines : list.lines.toReversed();
    return lineDownloads({ query: page.sent(), span: () => page.shownSpan(), lines, columns: columnsOf(state) }, close);
  };
  popup(buttons.download, 'Download', downloads, buttons.menu);
  const cost = () => [
    el('pre', { class: 'explanation', tabindex: 0 }, page.explanation || 'No details are available.'),
  ];
  popup(buttons.cost, 'Cost of the query', cost, buttons.menu);
  buttons.order.addEventListener('click', () =>
    page.refine({ order: page.state.order ? '' : 'oldest', baseline: page.state.baseline }),
  );
  for (const name of /** @type {const} */ (['wrap', 'raw']))
    buttons[name].addEventListener('click', () => {
      choose(name, settings[name] ? '' : name);
      drawTools(page);
      page.list.relayout();
    });
  buttons.fields.addEventListener('click', () => {
    toggleFields();
    page.run();
  });
  const intervals = REFRESH_SECONDS.map((value) =>
    el('option', { value }, `Refresh every ${duration(1000 * Number(value))}`),
  );
  show(refresh, el('option', { value: '' }, 'No refresh'), ...intervals);
  refresh.addEventListener('change', () => {
    page.remember({ refresh: refresh.value });
    page.planRefresh();
  });
}

/** Makes a click on `button` wait for the LogQL of the text in the editor. @param {HTMLElement} button @param {Page} page */
function runTypedTextFirst(button, page) {
  const delay = async (/** @type {Event} */ event) => {
    if (!page.isEdited && page.logql) return;
    event.stopImmediatePropagation();
    if (page.isEdited) page.submit();
    await page.translated;
    if (!page.isEdited && page.logql) button.click();
  };
  button.addEventListener('click', delay, { capture: true });
}

/** @param {Page} page */
export function drawTools({ state, editor }) {
  const wider = history.state?.wider;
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
  buttons.live.disabled = !state.live && editor.value.trim() !== '' && !isSearch(editor.value);
  buttons.addColumn.hidden = !isTable || !isSearch(state.query);
  buttons.cost.hidden = state.live;
  buttons.wider.hidden = !wider || state.live;
  if (wider) buttons.wider.textContent = `Back to ${describe(wider)}`;
  parts.paused.hidden = !state.live;
  buttons.compare.setAttribute('aria-expanded', String(state.baseline !== ''));
  refresh.value = state.refresh;
  parts.refreshing.hidden = !state.refresh || state.live;
  parts.refreshing.textContent = refresh.selectedOptions[0].text;
}
