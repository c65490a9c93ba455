// The page's fixed elements and their visibility.

import { byId, el, show } from './dom.js';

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
};

/** Shows the elements of one kind of result. @param {'start' | 'lines' | 'metric'} name @param {boolean} [hasChart] */
export function reveal(name, hasChart = false) {
  parts.start.hidden = name !== 'start';
  parts.found.hidden = name === 'start';
  parts.metric.hidden = name !== 'metric';
  for (const element of [parts.chart, parts.levels]) element.hidden = !hasChart;
  for (const element of [parts.lines, parts.end, buttons.wrap, buttons.download]) element.hidden = name !== 'lines';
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
