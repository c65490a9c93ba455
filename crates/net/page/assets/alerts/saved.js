// Saved searches: the form that names one, and their list on the start page.

import { ApiError, ask, change } from '../api/api.js';
import { countTrend, writeTotal } from '../api/counts.js';
import { BARS, sparkline } from '../charts/trend.js';
import { toWords } from '../query/words.js';
import { checkbox, deleter, el, show, table } from '../shell/dom.js';
import { describe, resolve } from '../time/time.js';
import { REFUSALS } from './rules.js';

/** @typedef {import('../time/time.js').Range} Range */

/** @param {AbortSignal} [signal] @returns {Promise<{ name: string, query: string, range?: Range }[]>} */
const load = async (signal) => (await ask('loki/api/v1/searches', {}, signal)).data;

/**
 * Returns a form that saves something under a name. It asks before it replaces another.
 *
 * @param {{ names: () => Promise<string[]>, save: (name: string) => Promise<unknown>, done: string }} target
 * @param {...import('../shell/dom.js').Child} fields
 */
export function namingForm({ names, save, done }, ...fields) {
  const button = el('button', { class: 'main' }, 'Save');
  const input = el('input', {
    type: 'text',
    required: true,
    autofocus: true,
    maxlength: 100,
    oninput: () => show(button, 'Save'),
  });
  const status = el('p', { role: 'status' });
  const store = async () => {
    const name = input.value.trim();
    if (button.textContent === 'Save' && (await names()).includes(name)) {
      show(button, 'Replace');
      return 'This name is taken.';
    }
    await save(name);
    return done;
  };
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    report(status, store());
  };
  return el(
    'form',
    { class: 'naming', onsubmit },
    el('label', { class: 'name' }, 'Name ', input),
    ...fields,
    el('div', { class: 'submit' }, button, status),
  );
}

/** Shows the outcome of a request to the ruler. @param {HTMLElement} status @param {Promise<string>} outcome */
export async function report(status, outcome) {
  const problem = (/** @type {Error} */ error) =>
    el('span', { class: 'problem' }, error instanceof ApiError && error.status === 404 ? REFUSALS[404] : error.message);
  show(status, await outcome.catch(problem));
}

/** @param {string} query @param {Range} range */
export function saveForm(query, range) {
  const span = resolve(range);
  // Milliseconds mean the same in every zone.
  const written = (/** @type {'from' | 'to'} */ end) =>
    range[end].startsWith('now') ? range[end] : String(span[end]).padStart(13, '0');
  const kept = { from: written('from'), to: written('to') };
  // A search of the past finds nothing without its range.
  const { label, input } = checkbox(`Keep the time range: ${describe(range)}`, range.to !== 'now');
  const save = async (/** @type {string} */ name) => {
    await change('POST', ['searches', name], query, input.checked ? kept : {});
    if (input.checked && !(await load()).find((search) => search.name === name)?.range)
      throw new Error('Saved without its time range, which the ruler is too old to keep.');
  };
  const names = async () => (await load()).map(({ name }) => name);
  return namingForm({ names, save, done: 'Saved. It is on the start page of all who may see its streams.' }, label);
}

/**
 * Returns the list, whose counts follow.
 *
 * @param {Range} current the range of the searches that have none
 * @param {(change: Partial<import('../query/state.js').State>) => void} go @param {AbortSignal} signal
 */
export function savedSearches(current, go, signal) {
  const root = el('div', { id: 'saved', class: 'totals' });
  const fill = async () => {
    const searches = await load(signal);
    const rows = searches.map(({ name, query, range }) => {
      const run = () => go({ query: toWords(query), ...(range && { from: range.from, to: range.to }) });
      const open = el('button', { class: 'plain', title: query, onclick: run }, name);
      const title = el('div', null, open, el('small', null, describe(range ?? current)));
      const remove = () => change('DELETE', ['searches', name]).then(() => open.closest('tr')?.remove());
      return [title, el('span', null, '…'), el('span'), deleter(name, remove)];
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
  // An installation may have no ruler, and several tenants at once have no searches.
  fill().catch(
    (error) => error.status >= 500 && show(root, el('p', { class: 'quiet' }, `Saved searches: ${error.message}`)),
  );
  return root;
}
