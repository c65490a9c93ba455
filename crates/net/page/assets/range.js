// The time range picker.

import { el } from './dom.js';
import { now } from './now.js';
import { popup } from './popup.js';
import { choose, settings } from './settings.js';
import { describe, parseTime, QUICK, resolve, writeTime } from './time.js';

/** @typedef {import('./time.js').Range} Range */

/** @param {HTMLElement} button @param {() => Range} current @param {(range: Range) => void} chosen */
export function rangePanel(button, current, chosen) {
  popup(button, 'Time range', (close) => {
    const take = (/** @type {Range} */ range) => {
      close();
      chosen(range);
    };
    const quick = QUICK.map((length) => ({ from: `now-${length}`, to: 'now' })).concat({ from: 'now/d', to: 'now/d' });
    const isNow = (/** @type {Range} */ range) => range.from === current().from && range.to === current().to;
    const list = quick.map((range) =>
      el(
        'button',
        { 'aria-pressed': isNow(range), autofocus: isNow(range), onclick: () => take(range) },
        describe(range),
      ),
    );
    const span = resolve(current());
    const written = (/** @type {string} */ text, /** @type {number} */ ms) =>
      text.startsWith('now') ? text : writeTime(ms);
    const from = el('input', {
      id: 'from',
      type: 'text',
      value: written(current().from, span.from),
      spellcheck: false,
      autocomplete: 'off',
    });
    const to = el('input', {
      id: 'to',
      type: 'text',
      value: written(current().to, span.to),
      spellcheck: false,
      autocomplete: 'off',
    });
    const problem = el('p', { class: 'problem', role: 'alert' });
    const submit = (/** @type {Event} */ event) => {
      event.preventDefault();
      const moment = now();
      const [begin, end] = [parseTime(from.value, moment), parseTime(to.value, moment, true)];
      const wrong = begin === null ? from : end === null ? to : null;
      if (wrong) problem.textContent = `“${wrong.value}” is no time. Write 2026-03-01 12:00 or now-2h.`;
      else if (/** @type {number} */ (begin) >= /** @type {number} */ (end))
        problem.textContent = 'It ends before it begins.';
      else take({ from: stored(from.value, begin), to: stored(to.value, end) });
      wrong?.focus();
    };
    const zone = (/** @type {'' | 'utc'} */ value, /** @type {string} */ name) =>
      el(
        'button',
        {
          type: 'button',
          'aria-pressed': settings.zone === value,
          onclick: () => {
            choose('zone', value);
            take(current());
          },
        },
        name,
      );
    const here = Intl.DateTimeFormat().resolvedOptions().timeZone;
    return [
      el('div', { class: 'quick' }, ...list),
      el(
        'form',
        { class: 'ends', onsubmit: submit },
        el('label', { for: 'from' }, 'From'),
        from,
        el('label', { for: 'to' }, 'To'),
        to,
        problem,
        el('button', { class: 'main' }, 'Show this time'),
        here !== 'UTC' &&
          el('div', { class: 'choice', role: 'group', 'aria-label': 'Times in' }, zone('', here), zone('utc', 'UTC')),
      ),
    ];
  });
}

/**
 * Returns a time's form in links. Absolute times become milliseconds, which do not depend on the zone.
 *
 * @param {string} text @param {number | null} ms
 */
function stored(text, ms) {
  return text.trim().startsWith('now') ? text.trim() : String(ms);
}
