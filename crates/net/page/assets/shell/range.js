// The time range picker.

import { ask } from '../api/api.js';
import { el } from '../base/dom.js';
import { popup } from '../base/popup.js';
import { choose, settings } from '../base/settings.js';
import { now } from '../time/now.js';
import { CLOCK, parseTime, UNITS } from '../time/parse.js';
import { describe, faultOf, fixed, lengthOf, QUICK, resolve, writeTime } from '../time/time.js';

/** @typedef {import('../time/time.js').Range} Range */

/** The longest range that a query may have, and the tenant whose limit that is. It begins with the server's default. */
const longest = { ms: 30 * UNITS.d, tenant: /** @type {string | null} */ (null) };

/** Learns the tenant's limit, so that the panel offers no range that the server refuses. */
export async function learnLimit() {
  if (longest.tenant === settings.tenant) return;
  const answer = await ask('loki/api/v1/drilldown-limits', {}).catch(() => null);
  if (!answer?.limits) return;
  const [length, lookback] = [answer.limits.max_query_length, answer.limits.max_query_lookback].map(lengthOf);
  // The server first shortens a range to its lookback.
  Object.assign(longest, {
    ms: !length || (lookback && lookback <= length) ? Infinity : length,
    tenant: settings.tenant,
  });
}

/** @param {HTMLElement} button @param {() => Range} current @param {(range: Range) => void} chosen */
export function rangePanel(button, current, chosen) {
  popup(button, 'Time range', (close) => {
    const take = (/** @type {Range} */ range) => {
      close();
      chosen(range);
    };
    const allowed = QUICK.filter((length) => lengthOf(length) <= longest.ms);
    const quick = allowed
      .map((length) => ({ from: `now-${length}`, to: 'now' }))
      .concat({ from: 'now/d', to: 'now/d' });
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
      const range = entered(from.value.trim(), to.value.trim());
      const fault = faultOf(range);
      if (!fault) return take(range);
      const wrong = [from, to].find(({ value }) => parseTime(value, now()) === null);
      problem.textContent = `${fault}.${wrong ? ' Write 23:50, yesterday, now-2h or 2026-03-01 12:00.' : ''}`;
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
        el('button', { class: 'main' }, 'Apply time range'),
        here !== 'UTC' &&
          el('div', { class: 'choice', role: 'group', 'aria-label': 'Times in' }, zone('', here), zone('utc', 'UTC')),
      ),
    ];
  });
}

/**
 * Returns the range of two typed times, in the form of links. Only times that begin with `now` go on moving.
 *
 * @param {string} start @param {string} end @returns {Range}
 */
function entered(start, end) {
  const from = parseTime(start, now());
  // A time of day ends the range when it first comes after the start.
  const to = parseTime(end, from !== null && CLOCK.test(end) ? from + UNITS.d : now(), true);
  const range = { from: start, to: from !== null && to !== null && CLOCK.test(end) ? fixed({ from, to }).to : end };
  if (from === null || to === null || faultOf(range)) return range;
  const times = fixed(resolve(range));
  return { from: start.startsWith('now') ? start : times.from, to: end.startsWith('now') ? end : times.to };
}
