// The dialog that turns a search or a metric query into an alerting rule, and edits that rule.

import { ask, change } from '../api/api.js';
import { checkbox, el, show } from '../base/dom.js';
import { findsLines, quote } from '../base/logql.js';
import { modal } from '../base/popup.js';
import { countIn, lengthOf, windowsIn, withWindows } from '../base/shape.js';
import { duration } from '../time/time.js';
import { LINES, measured, narrowed, needsOneSeries, SENTENCES, valuesFor, valuesOf } from './condition.js';
import { keepMute } from './mute.js';
import { Preview } from './preview.js';
import { NO_RECEIVER, SEARCHES } from './ruler.js';
import { namingForm, report } from './saved.js';
import { saveAlert, storedAlerts } from './store.js';
import { skipsValues } from './unreadable.js';

/** @typedef {import('./condition.js').Values} Values */
/** @typedef {import('./ruler.js').StoredGroup} StoredGroup */

const WINDOWS_MS = [1, 5, 15, 60, 360, 1440].map((minutes) => minutes * 60e3);

/** The conditions that mean the same for lines and for a metric. @type {Record<string, string>} */
const COUNTERPARTS = { more: 'above', above: 'more' };

/** Pause in typing after which the preview runs. */
const TYPING_MS = 300;

/** Number of series that are offered. */
const SERIES_MAX = 200;

/** @param {string} query as it was written, with its variables */
export function alertOn(query) {
  open(findsLines(query) ? 'Alert on this search' : 'Alert on this query', valuesFor(query));
}

/**
 * Edits an alert as it is stored now, since the list may be older.
 *
 * @param {string} name @param {import('./ruler.js').Mute | undefined} mute @param {() => void} closed
 */
export async function editAlert(name, mute, closed) {
  const group = (await storedAlerts()).find((group) => group.name === name);
  const values = group && valuesOf(group);
  if (!values) return closed();
  if (!document.querySelector('dialog')) open('Edit this alert', values, group, mute).addEventListener('abort', closed);
}

/** @param {string} title @param {Values} initial @param {StoredGroup} [edited] @param {import('./ruler.js').Mute} [mute] */
function open(title, initial, edited, mute) {
  const fields = new Fields(initial, () => draw(TYPING_MS));
  const picture = el('div', { id: 'preview' });
  const save = async (/** @type {string} */ name) => {
    const former = edited?.name;
    // From now on the dialog edits this alert, so that a corrected name leaves no second one.
    edited = await saveAlert(name, fields.values(), edited);
    if (!former || former === name) return 'Saved. It is listed under Rules and alerts.';
    if (mute)
      await keepMute({ namespace: SEARCHES, group: name, alert: name }, mute).catch((error) => {
        throw new Error(`Saved, but no longer muted: ${error.message}`);
      });
    return `Saved. It replaces ${former}.`;
  };
  const names = async () => (await storedAlerts()).map(({ name }) => name);
  const target = { names, save, name: edited?.name, isOwn: true };
  const form = namingForm(target, ...fields.elements, picture, fields.sharing.label);
  const { signal } = modal(title, [form, tester()]);

  const preview = new Preview(signal);
  let drawing = new AbortController();
  signal.addEventListener('abort', () => drawing.abort());
  /** @param {number} delay */
  async function draw(delay) {
    drawing.abort();
    drawing = new AbortController();
    const { signal } = drawing;
    show(picture, el('p', { class: 'quiet' }, 'Trying the rule …'));
    await new Promise((resolve) => setTimeout(resolve, delay));
    if (signal.aborted) return;
    const values = fields.values();
    // The total is offered even if the series cannot be listed.
    if (needsOneSeries(values))
      preview.series(measured(values)).then((series) => !signal.aborted && fields.offer(series), Boolean);
    const content = await preview
      .draw(values, lengthOf(edited?.rules[0].for ?? '') || 0, signal)
      .catch((error) => [el('p', { class: 'problem' }, error.message)]);
    if (!signal.aborted) show(picture, ...content);
  }
  draw(0);
  return signal;
}

/** The query and the condition. */
class Fields {
  /** @param {Values} initial @param {() => void} changed */
  constructor(initial, changed) {
    const { query, threshold, hasLines, nested = [] } = initial;
    /** @param {() => void} [first] */
    const onChange = (first) => () => {
      first?.();
      this.arrange();
      changed();
    };
    const oninput = onChange();
    this.query = el('textarea', { 'aria-label': 'Query', rows: 2, required: true, spellcheck: false, oninput }, query);
    /** The user's last choices. They return once the query suits them again, as after it was cleared and typed anew. */
    this.chosen = { kind: initial.kind, window: windowsIn(query)[0]?.ms || initial.window };
    const chooseKind = () => (this.chosen.kind = this.values().kind);
    this.kind = el('select', { 'aria-label': 'Condition', oninput: onChange(chooseKind) });
    this.threshold = el('input', { type: 'number', step: 'any', value: threshold, 'aria-label': 'Threshold', oninput });
    this.window = el('select', { 'aria-label': 'Window', oninput: onChange(() => this.applyWindow()) });
    this.series = el('select', { 'aria-label': 'Series', oninput: onChange(() => this.applySeries()) });
    this.lead = el('span');
    this.within = el('span', null, ' within ', this.window);
    this.choice = el('p', null, 'Alert on ', this.series);
    this.gap = el('p', { class: 'quiet' }, 'Without lines this query may have no value, which ends the alert.');
    this.skipping = el('p', { class: 'quiet' }, 'Lines whose value cannot be read as a number are left out.');
    this.sharing = checkbox(
      `Include the latest ${LINES} lines. The server’s receivers see them, as do all who may read this rule.`,
      hasLines,
    );
    this.elements = [
      this.query,
      nested.length > 0 &&
        el('p', { class: 'problem' }, `The value also had to be ${nested.join(' and ')}. Saving removes that.`),
      el('p', null, this.lead, this.kind, ' ', this.threshold, this.within),
      this.choice,
      this.gap,
      this.skipping,
    ];
    this.arrange();
  }

  /** @returns {Values} */
  values() {
    return {
      query: this.query.value,
      kind: /** @type {Values['kind']} */ (this.kind.value),
      threshold: this.threshold.valueAsNumber,
      window: Number(this.window.value),
      hasLines: this.sharing.input.checked,
    };
  }

  /** Shows the fields that suit the query and the condition. */
  arrange() {
    const query = this.query.value;
    const isLog = query.trim() ? findsLines(query) : this.chosen.kind in SENTENCES.lines.kinds;
    const lengths = [...new Set(windowsIn(query).map(({ ms }) => ms))];
    const hasVariable = isLog || lengths.includes(NaN);
    const window = (!hasVariable && lengths[0]) || this.chosen.window;
    const windows = [...WINDOWS_MS, window];
    setOptions(this.window, Object.fromEntries(windows.map((ms) => [ms, duration(ms)])), String(window));
    const { lead, kinds } = isLog ? SENTENCES.lines : SENTENCES.metric;
    const kind = [this.chosen.kind, COUNTERPARTS[this.chosen.kind]].find((it) => it in kinds) ?? '';
    setOptions(this.kind, { ...(!kind && { '': '…' }), ...kinds }, kind);
    this.lead.textContent = `${lead} `;
    this.within.hidden = !hasVariable && lengths.length !== 1;
    const current = this.values();
    this.threshold.hidden = current.kind === 'none';
    this.sharing.label.hidden = current.kind !== 'more';
    this.choice.hidden = !needsOneSeries(current);
    this.gap.hidden = current.kind !== 'below' || Boolean(countIn(measured(current)));
    this.skipping.hidden = !skipsValues(measured(current));
    this.offer([]);
  }

  /** @param {import('./preview.js').Series[]} series */
  offer(series) {
    const options = series.slice(0, SERIES_MAX).map(({ metric }) => {
      const pairs = Object.entries(metric).map(([name, value]) => `${name}=${quote(value)}`);
      return [JSON.stringify(metric), `{${pairs.join(', ')}}`];
    });
    setOptions(this.series, { '': '…', total: 'the total', ...Object.fromEntries(options) }, '');
  }

  /** A query with fixed windows has the chosen one written into it. */
  applyWindow() {
    const { query, window } = this.values();
    this.chosen.window = window;
    if (windowsIn(query).every(({ ms }) => ms)) this.query.value = withWindows(query, () => `[${duration(window)}]`);
  }

  applySeries() {
    const { value } = this.series;
    if (value) this.query.value = narrowed(this.query.value, value === 'total' ? undefined : JSON.parse(value));
  }
}

/** @param {HTMLSelectElement} select @param {Record<string, string>} texts by value @param {string} chosen */
function setOptions(select, texts, chosen) {
  const options = Object.entries(texts).map(([value, text]) =>
    el('option', { value, selected: value === chosen }, text),
  );
  show(select, ...options);
}

function tester() {
  const status = el('span', { role: 'status' });
  const send = () => {
    show(status, 'Waiting for the receivers …');
    report(status, sendTest());
  };
  report(
    status,
    ask('loki/api/v1/alerts/test', {}).then((answer) => (answer.has_receivers ? '' : NO_RECEIVER)),
  );
  return el('p', { class: 'tester' }, el('button', { onclick: send }, 'Send a test message'), status);
}

/** Returns the results of a test message, and throws them unless all receivers have accepted it. */
async function sendTest() {
  const body = await (await change('POST', ['alerts', 'test'])).text();
  /** @type {import('./ruler.js').Delivery[]} */
  const deliveries = JSON.parse(body).deliveries;
  const text = deliveries.map(({ receiver, result }) => `${receiver}: ${result}`).join('; ');
  if (deliveries.some(({ accepted }) => !accepted)) throw new Error(`Not delivered to all. ${text}.`);
  return `Delivered as the alert SkaldTestMessage. ${text}.`;
}
