// The page's fixed elements and their visibility.

import { byId, el, show } from '../base/dom.js';
import { choose, settings } from '../base/settings.js';

/** @param {string} id */
const part = (id) => byId(id, HTMLElement);
/** @param {string} id */
const button = (id) => byId(id, HTMLButtonElement);

export const parts = {
  start: part('start'),
  found: part('found'),
  chart: part('chart'),
  legend: part('legend'),
  levels: part('levels'),
  contrast: part('contrast'),
  became: part('became'),
  why: part('why'),
  heads: part('heads'),
  lines: part('lines'),
  metric: part('metric'),
  usage: part('usage'),
  rules: part('rules'),
  views: part('views'),
  fields: part('fields'),
  patterns: part('patterns'),
  summary: part('summary'),
  paused: part('paused'),
  refreshing: part('refreshing'),
  menu: part('menu'),
  end: part('end'),
  notice: part('notice'),
  warning: part('warning'),
  queryWarnings: part('query-warnings'),
  slices: part('slices'),
  progress: part('progress'),
};

export const buttons = {
  home: button('home'),
  run: button('run'),
  live: button('live'),
  range: button('range'),
  more: button('more'),
  cost: button('cost'),
  wrap: button('wrap'),
  raw: button('raw'),
  save: button('save'),
  alert: button('alert'),
  compare: button('compare'),
  menu: button('show-menu'),
  wider: button('wider'),
  download: button('download'),
  link: button('link'),
  logs: button('show-logs'),
  patterns: button('show-patterns'),
  fields: button('show-fields'),
  table: button('show-table'),
  addColumn: button('add-column'),
  order: button('order'),
  split: button('split'),
  recent: button('recent'),
};

export const refresh = byId('refresh', HTMLSelectElement);

/** In a window this narrow, the side list would push the lines down. It opens only on request there. */
const narrow = matchMedia('(max-width: 760px)');
let isAskedFor = false;

// The head of the table and the side list stick below the header, whose height follows the query.
new ResizeObserver(([{ target }]) => {
  document.documentElement.style.setProperty('--header', `${target.getBoundingClientRect().height}px`);
}).observe(part('top'));

export function toggleFields() {
  if (narrow.matches) isAskedFor = !isAskedFor;
  else choose('fields', settings.fields ? '' : 'hidden');
}

/**
 * Shows the elements of one kind of result.
 *
 * @param {'start' | 'usage' | 'rules' | 'lines' | 'live' | 'patterns' | 'metric' | 'nothing'} kind @param {boolean} [hasChart]
 */
export function reveal(kind, hasChart = false) {
  const name = kind === 'live' ? 'lines' : kind;
  for (const part of /** @type {const} */ (['start', 'usage', 'rules', 'lines', 'patterns', 'metric']))
    parts[part].hidden = name !== part;
  parts.found.hidden = name !== 'lines' && name !== 'patterns' && name !== 'metric';
  for (const element of [parts.chart, parts.legend, buttons.fields]) element.hidden = !hasChart;
  for (const element of [parts.end, parts.heads, buttons.wrap, buttons.raw]) element.hidden = name !== 'lines';
  for (const element of [parts.views, buttons.save]) element.hidden = name === 'metric';
  parts.why.hidden = name !== 'metric';
  buttons.compare.hidden = !hasChart;
  buttons.order.hidden = kind !== 'lines';
  refresh.hidden = kind === 'live';
  parts.fields.hidden = !hasChart || (narrow.matches ? !isAskedFor : settings.fields === 'hidden');
  buttons.fields.setAttribute('aria-pressed', String(!parts.fields.hidden));
}

/** Shows a notice above the result. An empty message hides it. @param {...import('../base/dom.js').Child} message */
export function notify(...message) {
  parts.notice.hidden = !message.some(Boolean);
  show(parts.notice, ...message);
}

/** Adds a warning of the server above the result, unless it is there already. @param {string} text */
export function warn(text) {
  const line = `Warning: ${text.replace(/\.$/, '')}.`;
  parts.queryWarnings.hidden = false;
  if ([...parts.queryWarnings.children].every((shown) => shown.textContent !== line))
    parts.queryWarnings.append(el('div', null, line));
}

export function clearWarnings() {
  parts.queryWarnings.hidden = true;
  show(parts.queryWarnings);
}

/**
 * Prompts for one line of text in the notice area.
 *
 * @param {string} question @param {string} known @param {(answer: string) => void} answered
 */
export function inquire(question, known, answered) {
  const input = el('input', { id: 'answer', type: 'text', value: known, spellcheck: false, autocomplete: 'off' });
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    answered(input.value.trim());
  };
  const label = el('label', { for: 'answer' }, question);
  notify(el('form', { class: 'inquiry', onsubmit: submit }, label, input, el('button', { class: 'main' }, 'Apply')));
  input.focus();
}
