// The changes that a click in a result can make. Filters go beside the typed text, and never into it.

import { filtersIn, having, selectable, toggled, valueFilter } from '../query/refine.js';
import { columnsOf } from '../query/state.js';
import { isPlain, withWords } from '../query/words.js';
import { topValues } from '../views/top.js';

/** @param {import('./page.js').Page} page @returns {import('../query/refine.js').Actions} */
export function actionsOf(page) {
  /** @type {import('../query/refine.js').Actions} */
  const actions = {
    addStages: (filter, view) => {
      const { stages } = page.state;
      const added = filtersIn(stages).includes(filter) ? stages : toggled(stages, filter);
      page.refine({ stages: added, view: view ?? page.state.view });
    },
    toggleStages: (filter) => page.refine({ stages: toggled(page.state.stages, filter) }),
    filter: (field, value, isWanted) =>
      actions.addStages(valueFilter(selectable(field, page.list.lines), value, isWanted)),
    split: (name) => page.refine({ split: name, baseline: page.state.baseline, live: false }),
    top: (field) => {
      const found = selectable(field, page.list.lines);
      const filter = (/** @type {string} */ value, /** @type {boolean} */ isWanted) =>
        actions.addStages(valueFilter(found, value, isWanted));
      topValues(field.name, having(page.sent(), found), found.label, page.shownSpan(), filter, found);
    },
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
