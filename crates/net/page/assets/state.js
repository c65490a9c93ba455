// The query and view state. All of it is in the URL, so that a link reproduces the page.

/**
 * @typedef {object} State
 * @property {string} query
 * @property {string} from
 * @property {string} to
 * @property {import('./metric.js').View | 'patterns' | 'usage' | 'rules'} view
 * @property {string} by the label by which usage is grouped
 * @property {boolean} live
 */

/** @type {State} */
const DEFAULTS = { query: '', from: 'now-1h', to: 'now', view: 'lines', by: 'service_name', live: false };

/** @type {State['view'][]} */
const VIEWS = ['bars', 'table', 'patterns', 'usage', 'rules'];

/** @param {string} search @returns {State} */
export function read(search) {
  const parameters = new URLSearchParams(search);
  return {
    query: parameters.get('query') ?? DEFAULTS.query,
    from: parameters.get('from') || DEFAULTS.from,
    to: parameters.get('to') || DEFAULTS.to,
    view: VIEWS.find((view) => view === parameters.get('view')) ?? DEFAULTS.view,
    by: parameters.get('by') ?? DEFAULTS.by,
    live: parameters.get('live') === '1',
  };
}

/** Returns the path and query string for a state. @param {State} state */
export function write(state) {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(state)) {
    if (value !== DEFAULTS[/** @type {keyof State} */ (name)])
      parameters.set(name, value === true ? '1' : String(value));
  }
  const search = parameters.toString();
  return location.pathname + (search && `?${search}`);
}
