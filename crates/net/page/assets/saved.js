// Saved searches: the form that names one, and their list on the start page.

import { ApiError, ask, change } from './api.js';
import { countTrend } from './counts.js';
import { deleter, el, show, table } from './dom.js';
import { count } from './numbers.js';
import { REFUSALS } from './rules.js';
import { BARS, sparkline } from './trend.js';
import { toWords } from './words.js';

/** @typedef {import('./time.js').Span} Span */

/** @param {AbortSignal} [signal] @returns {Promise<{ name: string, query: string }[]>} */
const load = async (signal) => (await ask('loki/api/v1/searches', {}, signal)).data;

/**
 * Returns a form that saves something under a name. It asks before it replaces another.
 *
 * @param {{ names: () => Promise<string[]>, save: (name: string) => Promise<unknown>, done: string }} target
 * @param {...import('./dom.js').Child} fields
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
  return el('form', { class: 'naming', onsubmit }, el('label', null, 'Name ', input), ...fields, button, status);
}

/** Shows the outcome of a request to the ruler. @param {HTMLElement} status @param {Promise<string>} outcome */
export async function report(status, outcome) {
  const problem = (/** @type {Error} */ error) =>
    el('span', { class: 'problem' }, error instanceof ApiError && error.status === 404 ? REFUSALS[404] : error.message);
  show(status, await outcome.catch(problem));
}

/** @param {string} query */
export function saveForm(query) {
  return namingForm({
    names: async () => (await load()).map(({ name }) => name),
    save: (name) => change('POST', ['searches', name], query),
    done: 'Saved. It is on the start page of all who may see its streams.',
  });
}

/** Returns the list, whose counts follow. @param {Span} span @param {(query: string) => void} run @param {AbortSignal} signal */
export function savedSearches(span, run, signal) {
  const root = el('div', { id: 'saved', class: 'totals' });
  const fill = async () => {
    const searches = await load(signal);
    const rows = searches.map(({ name, query }) => {
      const open = el('button', { class: 'plain', title: query, onclick: () => run(toWords(query)) }, name);
      const remove = () => change('DELETE', ['searches', name]).then(() => open.closest('tr')?.remove());
      return [open, el('span', null, '…'), el('span'), deleter(name, remove)];
    });
    if (rows.length)
      show(root, el('h2', null, 'Saved searches'), table(['Name', 'Lines', 'Over time', 'Manage'], rows));
    for (const [at, [, lines, trend]] of rows.entries()) {
      try {
        const bars = await countTrend(searches[at].query, span, BARS, signal);
        show(lines, count(bars.reduce((sum, { total }) => sum + total, 0)));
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
