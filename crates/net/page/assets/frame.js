// The page's fixed elements and their visibility.

import { byId, el, show } from './dom.js';
import { settings } from './settings.js';

/** @param {string} id */
const part = (id) => byId(id, HTMLElement);
/** @param {string} id */
const button = (id) => byId(id, HTMLButtonElement);

export const parts = {
  start: part('start'),
  found: part('found'),
  chart: part('chart'),
  levels: part('levels'),
  lines: part('lines'),
  metric: part('metric'),
  usage: part('usage'),
  rules: part('rules'),
  views: part('views'),
  fields: part('fields'),
  patterns: part('patterns'),
  summary: part('summary'),
  paused: part('paused'),
  end: part('end'),
  notice: part('notice'),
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
  wider: button('wider'),
  download: button('download'),
  link: button('link'),
  logs: button('show-logs'),
  patterns: button('show-patterns'),
  fields: button('show-fields'),
};

/** Shows the elements of one kind of result. @param {'start' | 'usage' | 'rules' | 'lines' | 'patterns' | 'metric'} name @param {boolean} [hasChart] */
export function reveal(name, hasChart = false) {
  for (const part of /** @type {const} */ (['start', 'usage', 'rules', 'lines', 'patterns', 'metric']))
    parts[part].hidden = name !== part;
  parts.found.hidden = name === 'start' || name === 'usage' || name === 'rules';
  for (const element of [parts.chart, parts.levels, buttons.fields]) element.hidden = !hasChart;
  for (const element of [parts.end, buttons.wrap]) element.hidden = name !== 'lines';
  for (const element of [parts.views, buttons.download]) element.hidden = name === 'metric';
  parts.fields.hidden = !hasChart || settings.fields === 'hidden';
  buttons.fields.setAttribute('aria-pressed', String(!parts.fields.hidden));
  buttons.logs.setAttribute('aria-pressed', String(name === 'lines'));
  buttons.patterns.setAttribute('aria-pressed', String(name === 'patterns'));
}

/** Shows a notice above the result. An empty message hides it. @param {...import('./dom.js').Child} message */
export function notify(...message) {
  parts.notice.hidden = !message.some(Boolean);
  show(parts.notice, ...message);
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
  notify(
    el('form', { class: 'inquiry', onsubmit: submit }, label, input, el('button', { class: 'main' }, 'Show them')),
  );
  input.focus();
}
