// Browse by label, for the start page: the values of a label that have lines, largest first.

import { ask, justBefore, within } from '../api/api.js';
import { hasLinesOnEnds } from '../api/counts.js';
import { el, redraw, show } from '../base/dom.js';
import { quote } from '../base/logql.js';
import { bytes, several } from '../base/numbers.js';

/** @typedef {import('../time/time.js').Span} Span */

/** Number of a label's values that are listed. */
const VALUES_MAX = 200;

/** The labels that come first. */
const ORDER = ['service_name', 'app', 'namespace', 'job', 'host', 'env', 'container', 'level'];

export class Browse {
  tabs = el('div', { class: 'choice tabs', role: 'group', 'aria-label': 'By label' });
  list = el('ul');
  note = el('p');
  /** Counts the requests, so that a late answer cannot replace a newer one. */
  requests = 0;

  /** @param {import('./start.js').Actions} actions @param {AbortSignal} signal */
  constructor(actions, signal) {
    this.actions = actions;
    this.signal = signal;
    this.chosen = actions.state.by;
    this.widest = '';
    const onclick = () => actions.go({ query: `{${this.widest}=~".+"}` });
    this.elements = [
      el('h2', null, 'Browse by label'),
      this.tabs,
      el('div', { class: 'volumes' }, this.list, this.note),
      el('button', { class: 'main', onclick }, 'Show the newest lines of all'),
    ];
  }

  /** Lists the values of the chosen label, and returns them. @param {Span} span @param {string[]} labels */
  async update(span, labels) {
    const rank = (/** @type {string} */ name) => (ORDER.includes(name) ? ORDER.indexOf(name) : ORDER.length);
    const names = labels.toSorted((a, b) => rank(a) - rank(b) || a.localeCompare(b));
    const name = names.includes(this.chosen) ? this.chosen : names[0];
    this.widest = names[0];
    const tabs = names.map((other) => {
      const onclick = () => {
        this.chosen = other;
        this.actions.remember(other);
        this.say('quiet', 'Looking for values …');
        this.update(span, labels).catch(() => {});
      };
      return el('button', { 'aria-pressed': other === name, onclick }, other === 'service_name' ? 'Services' : other);
    });
    redraw(this.tabs, ...tabs);
    const request = ++this.requests;
    const { found, about } = await sizes(name, span, this.signal).catch((error) => {
      if (request === this.requests) this.say('problem', `Values of ${name}: ${error.message}`);
      throw error;
    });
    if (request !== this.requests) return found;
    const rows = found.map(({ value, size }) => {
      const bar = el('span', { class: 'bar' });
      bar.style.width = `${(100 * size) / found[0].size}%`;
      const onclick = () => this.actions.go({ query: `{${name}=${quote(value)}}` });
      const texts = [el('span', { class: 'name' }, value), el('span', { class: 'quiet' }, about + bytes(size))];
      return el('li', null, el('button', { title: value, onclick }, bar, ...texts));
    });
    const values = `${found.length === VALUES_MAX ? 'The largest ' : ''}${several(found.length, 'value')}`;
    this.say('quiet', `${values} of ${name}, by the size of their lines in this time range`, rows);
    return found;
  }

  /** @param {string} kind @param {string} text @param {HTMLElement[]} rows */
  say(kind, text, rows = []) {
    redraw(this.list, ...rows);
    this.note.className = kind;
    show(this.note, text);
  }
}

/**
 * Returns the bytes of a label's values. `about` precedes sizes that differ from the lines of a search.
 *
 * @param {string} name @param {Span} span @param {AbortSignal} signal
 */
async function sizes(name, span, signal) {
  const query = `{${name}=~".+"}`;
  // A volume is exempt from the tenant's read limit, but includes the end of its range and not the start.
  const [volume, differs] = await Promise.all([
    ask('loki/api/v1/index/volume', { query, targetLabels: name, limit: VALUES_MAX, ...within(span) }, signal),
    hasLinesOnEnds(query, span, signal),
  ]);
  const recount = `topk(${VALUES_MAX}, sum by (${name}) (bytes_over_time(${query}[${span.to - span.from}ms])))`;
  const exact =
    differs &&
    (await ask('loki/api/v1/query', { query: recount, time: justBefore(span.to) }, signal).catch(() => null));
  /** @type {{ metric: Record<string, string>, value: [number, string] }[]} */
  const result = (exact || volume).data.result;
  const found = result.map(({ metric, value }) => ({ value: metric[name] ?? '', size: Number(value[1]) }));
  found.sort((a, b) => b.size - a.size || a.value.localeCompare(b.value));
  return { found, about: differs && !exact ? '≈' : '' };
}
