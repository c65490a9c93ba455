// The dialog that turns a search or a metric query into an alerting rule, and edits that rule.

import { ask, change } from '../api/api.js';
import { checkbox, el, show } from '../base/dom.js';
import { findsLines, quote } from '../base/logql.js';
import { modal } from '../base/popup.js';
import { duration } from '../time/time.js';
import { groupOf, LINES, measured, narrowed, needsOneSeries, valuesFor, valuesOf } from './condition.js';
import { Preview } from './preview.js';
import { deleteAlert, NO_RECEIVER, SEARCHES, storedAlerts } from './ruler.js';
import { namingForm, report } from './saved.js';
import { countIn, lengthOf, windowsIn, withWindows } from './shape.js';

/** @typedef {import('./condition.js').Values} Values */
/** @typedef {import('./ruler.js').StoredGroup} StoredGroup */

const WINDOWS_MS = [1, 5, 15, 60, 360, 1440].map((minutes) => minutes * 60e3);
const LINE_KINDS = { more: 'more lines than', none: 'no lines' };
const METRIC_KINDS = { above: 'above', below: 'below' };

/** Pause in typing after which the preview runs. */
const TYPING_MS = 300;

/** Number of series that are offered. */
const SERIES_MAX = 200;

/** @param {string} query as it was written, with its variables */
export function alertOn(query) {
  open(findsLines(query) ? 'Alert on this search' : 'Alert on this query', valuesFor(query));
}

/** @param {StoredGroup} group @param {Values} values @param {() => void} closed */
export function editAlert(group, values, closed) {
  open('Edit this alert', values, group).addEventListener('abort', closed);
}

/** @param {string} title @param {Values} initial @param {StoredGroup} [edited] */
function open(title, initial, edited) {
  const fields = new Fields(initial, () => draw(TYPING_MS));
  const picture = el('div', { id: 'preview' });
  const save = async (/** @type {string} */ name) => {
    const stored = await storedAlerts();
    const [before, replaced] = [edited?.name, name].map((own) => stored.find((group) => group.name === own));
    if ([before, replaced].some((group) => group && !valuesOf(group)))
      throw new Error('A rule of this name was written by hand, and is not changed here.');
    const group = await groupOf(name, fields.values(), before ?? replaced);
    await change('POST', ['rules', SEARCHES], JSON.stringify(group));
    // In this order, a failure leaves two rules rather than none.
    if (before && before.name !== name) await deleteAlert(before.name);
    edited &&= group;
  };
  const names = async () => (await storedAlerts()).map(({ name }) => name);
  const target = { names, save, done: 'Saved. It is listed under Rules and alerts.', name: edited?.name, isOwn: true };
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
      this.arrange(this.values());
      changed();
    };
    const oninput = onChange();
    this.query = el('textarea', { 'aria-label': 'Query', rows: 2, required: true, spellcheck: false, oninput }, query);
    this.kind = el('select', { 'aria-label': 'Condition', oninput });
    this.threshold = el('input', { type: 'number', step: 'any', value: threshold, 'aria-label': 'Threshold', oninput });
    this.window = el('select', { 'aria-label': 'Window', oninput: onChange(() => this.applyWindow()) });
    this.series = el('select', { 'aria-label': 'Series', oninput: onChange(() => this.applySeries()) });
    this.lead = el('span');
    this.within = el('span', null, ' within ', this.window);
    this.choice = el('p', null, 'Alert on ', this.series);
    this.gap = el('p', { class: 'quiet' }, 'Without lines this query may have no value, which ends the alert.');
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
    ];
    this.arrange(initial);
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

  /** Shows the fields that suit the query and the condition. @param {Values} values */
  arrange(values) {
    const isLog = findsLines(values.query);
    const lengths = [...new Set(windowsIn(values.query).map(({ ms }) => ms))];
    const hasVariable = isLog || lengths.includes(NaN);
    const window = hasVariable ? values.window : lengths[0] || values.window;
    const windows = [...WINDOWS_MS, window];
    setOptions(this.window, Object.fromEntries(windows.map((ms) => [ms, duration(ms)])), String(window));
    setOptions(this.kind, isLog ? LINE_KINDS : METRIC_KINDS, values.kind);
    this.lead.textContent = isLog ? 'Alert if there are ' : 'Alert for each series whose value is ';
    this.within.hidden = !hasVariable && lengths.length !== 1;
    const current = this.values();
    this.threshold.hidden = current.kind === 'none';
    this.sharing.label.hidden = current.kind !== 'more';
    this.choice.hidden = !needsOneSeries(current);
    this.gap.hidden = current.kind !== 'below' || Boolean(countIn(measured(current)));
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
