// The services with the most errors, for the start page: their charts, their change and their new messages.

import { ask, justBefore } from '../api/api.js';
import { countIndexedTrends, counting, countLines } from '../api/counts.js';
import { el, redraw, show, table, visible } from '../base/dom.js';
import { errorFilter } from '../base/levels.js';
import { escaped, quote } from '../base/logql.js';
import { count } from '../base/numbers.js';
import { BARS, change, sparkline } from '../charts/trend.js';
import { before, elapsed, writeSpan } from '../time/time.js';
import { showNewMessages } from './messages.js';

/** @typedef {import('../time/time.js').Span} Span */

/** Number of services that are listed at first, and that a click adds. */
const SERVICES_STEP = 8;

/** The time for which slow messages may delay the next update. */
const WAIT_MS = 15e3;

const CHART = { width: 150, height: 24 };

export class Trouble {
  root = el('div', { id: 'failing', class: 'totals' });
  most = SERVICES_STEP;
  /** The cells of the listed services. They keep their content until an update has new one. @type {Map<string, ReturnType<typeof emptyCells>>} */
  cells = new Map();
  /** Ends the last update. */
  running = new AbortController();

  /** @param {import('./start.js').Actions} actions @param {AbortSignal} signal */
  constructor(actions, signal) {
    this.actions = actions;
    this.signal = signal;
  }

  /** @param {Span} span @param {string[]} labels the names of all stream labels */
  async update(span, labels) {
    this.running.abort();
    this.running = new AbortController();
    const signal = AbortSignal.any([this.signal, this.running.signal]);
    this.root.ariaBusy = null;
    if (!labels.includes('service_name')) return show(this.root);
    this.root.ariaBusy = 'true';
    await this.fill(span, labels, signal).catch((error) => {
      if (signal.aborted) return;
      this.cells.clear();
      show(this.root, failure('Errors by service', error));
    });
    if (!signal.aborted) this.root.ariaBusy = null;
  }

  /** @param {Span} span @param {string[]} labels @param {AbortSignal} signal */
  async fill(span, labels, signal) {
    const { actions, root } = this;
    const filter = errorFilter(labels.includes('level'));
    const all = `{service_name=~".+"} ${filter}`;
    // The server takes the whole minutes of such a count from the index, and reads only its two edges.
    const top = await countLines(all, span, signal, 'service_name', this.most);
    const total = top.length < this.most ? top.length : await countServices(all, span, signal);
    signal.throwIfAborted();
    const services = top.map(({ value: name, lines }) => {
      const cells = this.cells.get(name) ?? emptyCells();
      return { name, lines, cells, search: { query: `{service_name=${quote(name)}}`, stages: filter } };
    });
    this.cells = new Map(services.map(({ name, cells }) => [name, cells]));
    if (!top.length) return show(root, el('p', { class: 'quiet' }, 'No service has errors in this time range.'));
    const rows = services.map(({ name, lines, cells, search }) => {
      const open = el('button', { class: 'plain', onclick: () => actions.open(search, span) }, name);
      return [open, count(lines), cells.change, cells.trend, cells.messages];
    });
    const showMore = () => {
      this.most += SERVICES_STEP;
      this.update(span, labels);
    };
    const rest =
      total > top.length &&
      el(
        'p',
        null,
        `${count(total)} services have errors. These ${count(top.length)} have the most. `,
        el('button', { onclick: showMore }, 'Show more'),
      );
    redraw(
      root,
      el('h2', null, 'Services with errors'),
      table(['Service', 'Errors', 'Change', 'Over time', 'New messages'], rows),
      rest,
      el('p', { class: 'quiet' }, `${writeSpan(elapsed(span))}, compared with the same length of time before.`),
    );

    const leading = `{service_name=~${quote(top.map(({ value }) => escaped(value)).join('|'))}} ${filter}`;
    const compare = async () => {
      const earlier = await countLines(leading, before(span), signal, 'service_name', top.length);
      for (const { name, lines, cells } of services)
        show(cells.change, change(earlier.find((old) => old.value === name)?.lines ?? 0, lines));
    };
    const draw = async () => {
      const bars = await countIndexedTrends(leading, 'service_name', span, BARS, signal);
      for (const { name, cells } of services) {
        const own = bars.map((bar) => ({ ...bar, total: bar.parts.get(name) ?? 0 }));
        show(cells.trend, sparkline(own, span, 'error', CHART));
      }
    };
    // Either may exceed the tenant's limits, and the ranking is of use without them.
    const fail = (/** @type {'change' | 'trend'} */ column, /** @type {HTMLElement} */ message) => {
      if (signal.aborted) return;
      for (const { cells } of services) show(cells[column]);
      root.append(message);
    };
    await Promise.all([
      compare().catch((error) => fail('change', failure('Change', error))),
      draw().catch((error) => fail('trend', failure('Over time', error))),
    ]);
    await Promise.race([this.addMessages(services, span, signal), new Promise((done) => setTimeout(done, WAIT_MS))]);
  }

  /**
   * Fills the last column, one service at a time, because new messages take the lines of two ranges.
   *
   * @param {{ search: import('./messages.js').Search, cells: ReturnType<typeof emptyCells> }[]} services
   * @param {Span} span @param {AbortSignal} update
   */
  async addMessages(services, span, update) {
    for (const { search, cells } of services) {
      await visible();
      if (update.aborted) return;
      // A request outlasts its update, or one that takes over a minute would never end.
      await showNewMessages(cells.messages, search, span, this.actions, this.signal);
    }
  }
}

function emptyCells() {
  return { change: el('span'), trend: el('span'), messages: el('div', null, el('span', { class: 'quiet' }, '…')) };
}

/** Returns the number of services that have lines of `query`. @param {string} query @param {Span} span @param {AbortSignal} signal */
async function countServices(query, span, signal) {
  const counts = counting(query, 'service_name', `${span.to - span.from}ms`);
  const { data } = await ask('loki/api/v1/query', { query: `count(${counts})`, time: justBefore(span.to) }, signal);
  return Number(data.result[0]?.value[1] ?? 0);
}

/** @param {string} subject @param {Error} error */
function failure(subject, error) {
  return el('p', { class: 'problem' }, `${subject}: ${error.message}`);
}
