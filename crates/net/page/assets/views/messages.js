// The new error messages of one service, for the start page. They take the lines of two ranges, so answers are kept.

import { el, redraw } from '../base/dom.js';
import { quote, withStage } from '../base/logql.js';
import { count } from '../base/numbers.js';
import { settings } from '../base/settings.js';
import { plain } from '../lines/paint.js';
import { now } from '../time/now.js';
import { writeSpan } from '../time/time.js';
import { comparedPatterns, paintedPattern } from './patterns.js';

/** @typedef {import('../time/time.js').Span} Span */
/** @typedef {import('./start.js').Actions} Actions */
/** @typedef {{ query: string, stages: string }} Search the errors of a service */
/** @typedef {{ span: Span, until: number, answer: ReturnType<typeof comparedPatterns> }} Kept */

const LISTED_MAX = 3;

const WORD = /\p{L}+/gu;

/** Number of characters that may precede the first new word of a message. */
const LEAD_MAX = 50;

/** An answer or a refusal is kept for a minute, or for this many times as long as it took. */
const KEPT_MS = 60e3;
const KEPT_FACTOR = 20;

/** Outlasts a visit of the start page, so that going back to it asks nothing again. @type {Map<string, Kept>} */
const kept = new Map();

/** @param {HTMLElement} cell @param {Search} search @param {Span} span @param {Actions} actions @param {AbortSignal} signal */
export async function showNewMessages(cell, search, span, actions, signal) {
  const { answer, span: counted } = load(search, span, actions.state, signal);
  try {
    const { found, warnings, uncertain } = await answer;
    const fresh = found.filter((one) => one.new);
    const old = new Set(found.flatMap((one) => (one.new ? [] : (plain(one.pattern).match(WORD) ?? []))));
    const listed = fresh.slice(0, LISTED_MAX).map(({ pattern, lines }) => {
      const onclick = () => actions.open({ ...search, stages: `${search.stages}\n|> ${quote(pattern)}` }, counted);
      const open = el('button', { class: 'plain', title: pattern, onclick }, paintedPattern(excerpt(pattern, old)));
      return el('li', null, el('mark', null, `${warnings.length ? '≈' : ''}${count(lines)}`), open);
    });
    const onclick = () => actions.open({ ...search, view: 'patterns' }, counted);
    // During an upgrade, a frontend may not know baselines.
    const isCompared = found.every((one) => one.baseline !== undefined);
    const none = isCompared ? el('span', { class: 'quiet none' }, 'None') : el('small', null, 'Not compared');
    const rest = fresh.length - listed.length;
    redraw(
      cell,
      fresh.length ? el('ul', null, ...listed) : none,
      rest > 0 && el('button', { class: 'plain', onclick }, `and ${count(rest)} more`),
      uncertain && el('small', null, uncertain),
      span.to - counted.to > KEPT_MS && el('small', null, writeSpan(counted)),
    );
  } catch (error) {
    redraw(cell, el('span', { class: 'problem' }, /** @type {Error} */ (error).message));
  }
}

/** Cuts the start of a long pattern, so that its row shows the first word that `old` lacks. @param {string} pattern @param {Set<string>} old */
function excerpt(pattern, old) {
  const text = plain(pattern);
  const words = [...text.matchAll(WORD)];
  const first = words.find(([word]) => !old.has(word))?.index ?? 0;
  return first > LEAD_MAX ? `… ${text.slice(words.find(({ index }) => first - index < LEAD_MAX)?.index)}` : text;
}

/** @param {Search} search @param {Span} span @param {import('../time/time.js').Range} range @param {AbortSignal} signal */
function load({ query, stages }, span, range, signal) {
  const begun = now();
  for (const [key, { until }] of kept) if (until <= begun) kept.delete(key);
  const key = JSON.stringify([settings.tenant, settings.zone, range.from, range.to, query, stages]);
  const known = kept.get(key);
  if (known) return known;
  const entry = { span, until: Infinity, answer: comparedPatterns(withStage(query, stages), span, signal) };
  const keep = () => {
    entry.until = begun + Math.max(KEPT_MS, KEPT_FACTOR * (now() - begun));
  };
  entry.answer.then(keep, () => (signal.aborted ? kept.delete(key) : keep()));
  kept.set(key, entry);
  return entry;
}
