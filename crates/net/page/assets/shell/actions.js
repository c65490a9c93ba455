// The changes that a click in a result can make. Filters go beside the typed text, and never into it.

import { resolveField } from '../api/api.js';
import { notify } from '../frame/frame.js';
import { filtersIn, negated, replaced, withAdded } from '../query/refine.js';
import { columnsOf } from '../query/state.js';
import { isPlain, withWords } from '../query/words.js';

/** @param {import('./page.js').Page} page @returns {import('../query/refine.js').Actions} */
export function actionsOf(page) {
  /** @param {import('../query/refine.js').Field} field @param {string} [value] */
  const resolve = (field, value) => page.translated.then(() => resolveField(page.sent(), field, value));
  const fail = (/** @type {Error} */ error) => notify(`The field could not be looked up: ${error.message}`);
  /** @type {import('../query/refine.js').Actions} */
  const actions = {
    addStages: (filter, view) =>
      page.refine({ stages: withAdded(page.state.stages, filter), view: view ?? page.state.view }),
    toggleStages: (filter) =>
      filtersIn(page.state.stages).includes(filter) ? actions.replaceStages(filter) : actions.addStages(filter),
    replaceStages: (filter, other) => page.refine({ stages: replaced(page.state.stages, filter, other) }),
    filter: (field, value, isWanted) =>
      resolve(field, value).then(({ filter }) => actions.addStages(isWanted ? filter : negated(filter)), fail),
    split: (name) => page.refine({ split: name, baseline: page.state.baseline, live: false }),
    top: (field) =>
      Promise.all([resolve(field), import('../views/top.js')]).then(([found, { topValues }]) => {
        const filter = (/** @type {string} */ value, /** @type {boolean} */ isWanted) =>
          actions.filter(field, value, isWanted);
        topValues(found.field, found.query, found.label, page.shownSpan(), filter);
      }, fail),
    suggest: ({ query, search }) => {
      const { query: typed, stages } = page.state;
      page.go(search && isPlain(typed) ? { query: withWords(typed, search), stages } : { query });
    },
    setRange: (range) => page.go(range),
    columns: () => columnsOf(page.state),
    toggleColumn: (name) => {
      const names = columnsOf(page.state);
      if (names.includes(name)) return page.setColumns(names.filter((other) => other !== name));
      // The text of the line stays the last column, which has the most room.
      const rest = names.length ? names : ['line'];
      page.setColumns(rest.at(-1) === 'line' ? [...rest.slice(0, -1), name, 'line'] : [...rest, name]);
    },
  };
  return actions;
}
