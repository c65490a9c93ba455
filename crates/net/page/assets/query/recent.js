// The history of searches, which the browser keeps for each user and tenant, and examples of plain search.

import { el, show } from '../base/dom.js';
import { settings } from '../base/settings.js';
import { currentTenant, whoami } from '../frame/tenants.js';
import { filtersIn, titleOf } from './refine.js';

/** @typedef {Pick<import('./state.js').State, 'query' | 'stages' | 'columns' | 'split'>} Entry */

const KEPT_MAX = 30;

const EXAMPLES = [
  ['timeout -retry', 'a word, and not another'],
  ['"connection refused" OR reset', 'an exact phrase, or a word'],
  ['level:error status:>=500', 'fields'],
  ['path:/api/* took:>1s', 'a prefix, and a duration'],
];

/** The start of the keys on a server without users. */
const SHARED = 'skald.history.';

/** The last lookup of a key. They end in the order in which they began. @type {Promise<string | undefined>} */
let lookup = Promise.resolve(undefined);

/** Returns the key of the history, or nothing while the user is unknown. */
function currentKey() {
  const { tenant } = settings;
  lookup = Promise.all([whoami(), lookup]).then(([{ user }]) => {
    if (user === null || tenant !== settings.tenant) return undefined;
    if (!user) return SHARED + tenant;
    // With users, nobody knows whose searches these were.
    for (const key of Object.keys(localStorage)) if (key.startsWith(SHARED)) localStorage.removeItem(key);
    return `skald.history-of.${JSON.stringify([user, currentTenant()])}`;
  });
  // Without local storage there is no history.
  lookup = lookup.catch(() => undefined);
  return lookup;
}

/** Returns the searches, newest first. @param {string | undefined} key @returns {Entry[]} */
function entries(key) {
  try {
    return JSON.parse((key && localStorage.getItem(key)) ?? '[]').filter((/** @type {Entry} */ { query }) => query);
  } catch {
    return [];
  }
}

/** @param {string | undefined} key @param {Entry[]} list */
function store(key, list) {
  try {
    if (key) localStorage.setItem(key, JSON.stringify(list.slice(0, KEPT_MAX)));
  } catch {
    // Local storage is full or unavailable.
  }
}

/** Puts a search at the top of the history. @param {Entry} entry */
export async function record({ query, stages, columns, split }) {
  const key = await currentKey();
  store(key, [
    { query, stages, columns, split },
    ...entries(key).filter((other) => other.query !== query || (other.stages ?? '') !== stages),
  ]);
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
  const root = el('div');
  currentKey().then((key) => {
    const clear = () => {
      store(key, []);
      close();
    };
    const past = entries(key);
    show(
      root,
      el('p', { class: 'quiet' }, past.length ? 'Recent searches' : 'No searches yet'),
      ...past.map((entry) =>
        button(
          entry,
          filtersIn(entry.stages ?? '')
            .map(titleOf)
            .join(', '),
        ),
      ),
      past.length > 0 && el('button', { onclick: clear }, 'Clear history'),
    );
    root.querySelector('button')?.focus();
  });
  return [root, el('p', { class: 'quiet' }, 'Examples'), ...EXAMPLES.map(([query, about]) => button({ query }, about))];
}
