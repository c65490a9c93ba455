// The history of searches, which the browser keeps for each tenant, and examples of plain search.

import { el } from '../shell/dom.js';
import { settings } from '../shell/settings.js';

/** @typedef {Pick<import('./state.js').State, 'query' | 'stages' | 'columns' | 'split'>} Entry */

const KEPT_MAX = 30;

const EXAMPLES = [
  ['timeout -retry', 'a word, and not another'],
  ['"connection refused" OR reset', 'an exact phrase, or a word'],
  ['level:error status:>=500', 'fields'],
  ['path:/api/* took:>1s', 'a prefix, and a duration'],
];

const key = () => `skald.history.${settings.tenant}`;

/** Returns the searches, newest first. @returns {Entry[]} */
function entries() {
  try {
    return JSON.parse(localStorage.getItem(key()) ?? '[]').filter((/** @type {Entry} */ { query }) => query);
  } catch {
    return [];
  }
}

/** @param {Entry[]} list */
function store(list) {
  try {
    localStorage.setItem(key(), JSON.stringify(list.slice(0, KEPT_MAX)));
  } catch {
    // Without local storage there is no history.
  }
}

/** Puts a search at the top of the history. @param {Entry} entry */
export function record({ query, stages, columns, split }) {
  store([{ query, stages, columns, split }, ...entries().filter((other) => other.query !== query)]);
}

/** Returns the content of the panel. @param {(entry: Partial<Entry>) => void} run @param {() => void} close */
export function recent(run, close) {
  /** @param {Partial<Entry>} entry @param {string} [about] */
  const button = (entry, about) => {
    const onclick = () => {
      close();
      run(entry);
    };
    return el(
      'button',
      { class: 'past', title: entry.query, onclick },
      el('code', null, entry.query),
      about && el('small', null, about),
    );
  };
  const clear = () => {
    store([]);
    close();
  };
  const past = entries();
  return [
    el('p', { class: 'quiet' }, past.length ? 'Recent searches' : 'No searches yet'),
    ...past.map((entry) => button(entry)),
    past.length > 0 && el('button', { onclick: clear }, 'Clear history'),
    el('p', { class: 'quiet' }, 'Examples'),
    ...EXAMPLES.map(([query, about]) => button({ query }, about)),
  ];
}
