// The query and view state. All of it is in the URL, so that a link reproduces the page.

import { pageAddress } from '../base/address.js';

/**
 * @typedef {object} State
 * @property {string} query the typed text
 * @property {string} stages the filters that clicks have added, one on each line
 * @property {string} from
 * @property {string} to
 * @property {import('../charts/metric.js').View | 'patterns' | 'usage' | 'refusals' | 'rules'} view
 * @property {string} by the label by which usage is grouped, or whose values the start page lists
 * @property {boolean} live
 * @property {string} columns the fields of the table, with commas between them; empty for whole lines
 * @property {'' | 'oldest'} order
 * @property {string} split the field that splits the chart; empty for the level
 * @property {string} refresh seconds after which the query runs again; empty for never
 * @property {string} baseline the lines with which the result is compared: `services`, `before`, or the times `from-to` in
 *   milliseconds
 * @property {string} line the line to expand
 * @property {string} saved the name of the saved search that was opened or saved since the start page
 */

/** @type {State} */
const DEFAULTS = {
  query: '',
  stages: '',
  from: 'now-1h',
  to: 'now',
  view: 'lines',
  by: 'service_name',
  live: false,
  columns: '',
  order: '',
  split: '',
  refresh: '',
  baseline: '',
  line: '',
  saved: '',
};

/** @type {State['view'][]} */
const VIEWS = ['bars', 'table', 'patterns', 'usage', 'refusals', 'rules'];

/** The choices for `refresh`. */
export const REFRESH_SECONDS = ['5', '30', '60', '300'];

/** @param {string} search @returns {State} */
export function read(search) {
  const parameters = new URLSearchParams(search);
  return {
    query: parameters.get('query') ?? DEFAULTS.query,
    stages: parameters.get('stages') ?? '',
    from: parameters.get('from') || DEFAULTS.from,
    to: parameters.get('to') || DEFAULTS.to,
    view: VIEWS.find((view) => view === parameters.get('view')) ?? DEFAULTS.view,
    by: parameters.get('by') ?? DEFAULTS.by,
    live: parameters.get('live') === '1',
    columns: parameters.get('columns') ?? '',
    order: parameters.get('order') === 'oldest' ? 'oldest' : '',
    split: parameters.get('split') ?? '',
    refresh: REFRESH_SECONDS.find((seconds) => seconds === parameters.get('refresh')) ?? '',
    baseline: /^(\d+-\d+|services|before)$/.exec(parameters.get('baseline') ?? '')?.[0] ?? '',
    line: parameters.get('line') ?? '',
    saved: parameters.get('saved') ?? '',
  };
}

/** Returns the names of the table's columns. @param {State} state */
export function columnsOf({ columns }) {
  return [...new Set(columns.split(',').map((name) => name.trim()))].filter(Boolean);
}

/** Returns the path and query string for a state. @param {State} state */
export function write(state) {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(state)) {
    if (value !== DEFAULTS[/** @type {keyof State} */ (name)])
      parameters.set(name, value === true ? '1' : String(value));
  }
  return pageAddress(parameters);
}

/** Returns the parts of the state that a saved search keeps besides its query and range. @param {State} state */
export function layoutOf({ view, columns, split, order }) {
  return { view, columns, split, order };
}

/**
 * Returns the first of `ranges` that ends now, or else the default range.
 *
 * @param {...(import('../time/time.js').Range | null | undefined)} ranges
 */
export function presentRange(...ranges) {
  const { from, to } = ranges.find((range) => /^now(\/\w)?$/.test(range?.to ?? '')) ?? DEFAULTS;
  return { from, to };
}
