// Saved searches: the form that names one, and their list on the start page.

import { ApiError, ask, change } from '../api/api.js';
import { countTrend, writeTotal } from '../api/counts.js';
import { checkbox, deleter, el, ignoreRepeats, show, table } from '../base/dom.js';
import { BARS, sparkline } from '../charts/trend.js';
import { mayChangeRules } from '../frame/tenants.js';
import { layoutOf, read } from '../query/state.js';
import { toWords } from '../query/words.js';
import { describe, resolve } from '../time/time.js';
import { failure, REFUSALS } from './ruler.js';

/** @typedef {import('../time/time.js').Range} Range */

/** @typedef {import('../query/state.js').State} State */

/** @typedef {{ name: string, query: string, range?: Range, layout?: Record<string, string> }} Saved */

/** @param {AbortSignal} [signal] @returns {Promise<Saved[]>} */
const load = async (signal) => (await ask('loki/api/v1/searches', {}, signal)).data;

/**
 * Returns a form that saves something under a name. It asks before it replaces another.
 *
 * @param {object} target
 * @param {() => Promise<string[]>} target.names
 * @param {(name: string) => Promise<string>} target.save returns the text that confirms it
 * @param {string} [target.name] the name to begin with
 * @param {boolean} [target.isOwn] whether that name is replaced without a question
 * @param {...import('../base/dom.js').Child} fields
 */
export function namingForm({ names, save, name: initial, isOwn }, ...fields) {
  const button = el('button', { class: 'main' }, 'Save');
  const input = el('input', { type: 'text', required: true, autofocus: true, maxlength: 100, value: initial });
  input.select();
  const status = el('p', { role: 'status' });
  /** The name that is replaced without a further question. */
  let own = isOwn ? initial : undefined;
  let [isBusy, isEdited] = [false, false];
  const check = async () => {
    if (!(await mayChangeRules())) throw new Error('Saving needs the permission rules.');
  };
  const store = async () => {
    const [name, isConfirmed] = [input.value.trim(), button.textContent === 'Replace'];
    await check();
    if (!isConfirmed && name !== own && (await names()).includes(name)) {
      if (!isEdited) show(button, 'Replace');
      return 'This name is taken.';
    }
    const done = await save(name);
    own = name;
    show(button, 'Save');
    return isEdited ? '' : done;
  };
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (isBusy) return;
    [isBusy, isEdited] = [true, false];
    await report(status, store());
    isBusy = false;
  };
  const oninput = () => {
    isEdited = true;
    show(button, 'Save');
    show(status);
  };
  check().catch((error) => report(status, Promise.reject(error)));
  const form = el(
    'form',
    { class: 'naming', onsubmit, oninput },
    el('label', { class: 'name' }, 'Name ', input),
    ...fields,
    el('div', { class: 'submit' }, button, status),
  );
  ignoreRepeats(button);
  ignoreRepeats(input);
  return form;
}

/** Shows the outcome of a request to the ruler. @param {HTMLElement} status @param {Promise<string>} outcome */
export async function report(status, outcome) {
  const problem = (/** @type {Error} */ error) =>
    el('span', { class: 'problem' }, error instanceof ApiError && error.status === 404 ? REFUSALS[404] : error.message);
  show(status, await outcome.catch(problem));
}

/** @param {string} query @param {State} state @param {(name: string) => void} saved */
export function saveForm(query, state, saved) {
  const range = { from: state.from, to: state.to };
  const span = resolve(range);
  // Milliseconds mean the same in every zone.
  const written = (/** @type {'from' | 'to'} */ end) =>
    range[end].startsWith('now') ? range[end] : String(span[end]).padStart(13, '0');
  const kept = { from: written('from'), to: written('to') };
  // A search of the past finds nothing without its range.
  const { label, input } = checkbox(`Keep the time range: ${describe(range)}`, range.to !== 'now');
  let isChosen = false;
  input.addEventListener('input', () => (isChosen = true));
  // This also runs before the first save, so that a search keeps its range unless the user says otherwise.
  const names = async () => {
    const searches = await load();
    if (!isChosen) input.checked ||= searches.some(({ name, range }) => name === state.saved && range);
    return searches.map(({ name }) => name);
  };
  if (state.saved) names().catch(() => {});
  /** The search that this form has created. A corrected name leaves no second one. */
  let created = '';
  const save = async (/** @type {string} */ name) => {
    const isNew = name === created || !(await load()).some((it) => it.name === name);
    const { view, ...layout } = layoutOf(state);
    const parameters = { ...(input.checked && kept), ...(view === 'patterns' && { view }), ...layout };
    await change('POST', ['searches', name], query, parameters);
    if (created && created !== name) await change('DELETE', ['searches', created]);
    created = isNew ? name : '';
    saved(name);
    return 'Saved. It is on the start page of all who may see its streams.';
  };
  return namingForm({ names, save, name: state.saved || undefined }, label);
}

/**
 * Returns the list, whose counts follow.
 *
 * @param {Range} current the range of the searches that have none
 * @param {(change: Partial<State>) => void} go @param {AbortSignal} signal
 */
export function savedSearches(current, go, signal) {
  const root = el('div', { id: 'saved', class: 'totals' });
  const fill = async () => {
    const [searches, mayDelete] = await Promise.all([load(signal), mayChangeRules()]);
    const rows = searches.map(({ name, query, range, layout }) => {
      const shown = layoutOf(read(String(new URLSearchParams(layout))));
      const run = () =>
        go({ query: toWords(query), saved: name, ...shown, ...(range && { from: range.from, to: range.to }) });
      const open = el('button', { class: 'plain', title: query, onclick: run }, name);
      const title = el('div', null, open, el('small', null, describe(range ?? current)));
      const remove = () => change('DELETE', ['searches', name]).then(() => open.closest('tr')?.remove());
      return [title, el('span', null, '…'), el('span'), mayDelete ? deleter(name, remove) : el('span')];
    });
    if (rows.length)
      show(
        root,
        el('h2', null, 'Saved searches'),
        table(['Name and time range', 'Lines', 'Over time', 'Manage'], rows),
      );
    for (const [at, [, lines, trend]] of rows.entries()) {
      try {
        const span = resolve(searches[at].range ?? current);
        const bars = await countTrend(searches[at].query, span, BARS, signal);
        show(lines, writeTotal(bars));
        show(trend, sparkline(bars, span, 'c0'));
      } catch (error) {
        show(lines, el('span', { class: 'problem', title: /** @type {Error} */ (error).message }, 'failed'));
      }
    }
  };
  fill().catch((error) => !signal.aborted && show(root, failure('Saved searches', error)));
  return root;
}
