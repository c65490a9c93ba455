// One rule in the list: its condition, its mute and failures, its alerts, and its last changes of state.

import { pageAddress } from '../base/address.js';
import { el, table } from '../base/dom.js';
import { findsLines, quote } from '../base/logql.js';
import { count, exact } from '../base/numbers.js';
import { duration } from '../time/time.js';
import { measured, sentenceOf, valuesOf } from './condition.js';
import { LINK, mutedText, SEARCHES, toSecond } from './ruler.js';
import { tolerant } from './unreadable.js';

/** @typedef {import('./ruler.js').Alert} Alert */
/** @typedef {import('./ruler.js').Group} Group */
/** @typedef {import('./ruler.js').Rule} Rule */

/** Alerts that are listed for one rule. A storm can have thousands. */
const ALERTS_MAX = 50;

/** Changes of state that are listed for one rule. */
const CHANGES_MAX = 6;

/** @param {Group} group @param {Rule} rule @param {string} state @param {import('../base/dom.js').Child} tools */
export function card(group, rule, state, tools) {
  const alerts = (rule.alerts ?? []).toSorted((a, b) => Number(b.state === 'firing') - Number(a.state === 'firing'));
  const evaluated = Date.parse(rule.lastEvaluation);
  const stored = { name: group.name, rules: group.rules.map((it) => ({ ...it, alert: it.name, expr: it.query })) };
  const values = group.file === SEARCHES ? valuesOf(stored) : undefined;
  const facts = [
    !values && `${group.file} / ${group.name}`,
    `every ${duration(group.interval * 1000)}`,
    rule.duration && `for ${duration(rule.duration * 1000)}`,
    evaluated > 0 ? `evaluated ${toSecond(evaluated)}` : 'not evaluated yet',
  ];
  const query = values?.query ?? rule.query.trim();
  const linked = values && !findsLines(query) ? tolerant(measured(values)) : query;
  const problems = [failureOf(rule, Boolean(values)), rule.warning && `Warning: ${rule.warning}`];
  return el(
    'article',
    {
      class: `rule ${state}${rule.mute ? ' muted' : ''}`,
      'data-key': JSON.stringify([group.file, group.name, group.rules.indexOf(rule)]),
    },
    el('div', { class: 'head' }, el('h3', null, el('span', { class: 'state' }, state), ' ', rule.name), tools),
    rule.mute && el('p', { class: 'mute' }, `${mutedText(rule.mute)}.`),
    values && el('p', { class: 'sentence' }, `${sentenceOf(values)}:`),
    el('a', { href: pageAddress({ query: linked }) }, el('code', null, query)),
    ...problems.map((text) => (text ? el('p', { class: 'problem' }, text) : null)),
    alerts.length > 0 &&
      el(
        'div',
        { class: 'alerts', tabindex: 0 },
        table(['Alert', 'State', 'Since', 'Value'], alerts.slice(0, ALERTS_MAX).map(row)),
      ),
    alerts.length > ALERTS_MAX && el('p', { class: 'quiet' }, `and ${count(alerts.length - ALERTS_MAX)} more`),
    rule.stateChanges &&
      el('ol', { class: 'changes', 'aria-label': 'Last changes of state' }, ...changes(rule.stateChanges)),
    el('p', { class: 'quiet' }, facts.filter(Boolean).join(' · ')),
  );
}

/** @param {Rule} rule @param {boolean} isEditable */
function failureOf({ query, lastError, lastFailure }, isEditable) {
  const text =
    lastError || (lastFailure && `Failed at ${toSecond(Date.parse(lastFailure.time))}: ${lastFailure.error}`);
  const hasRemedy = isEditable && text?.includes('pipeline error') && tolerant(query) !== query;
  return hasRemedy ? `${text?.trim()}\nEdit and save this alert, and unreadable lines no longer fail it.` : text;
}

/** @param {import('./ruler.js').StateChange[]} all the newest first */
function changes(all) {
  return all.slice(0, CHANGES_MAX).map(({ state, time }, at) => {
    const name = state === 'inactive' && all[at + 1]?.state === 'firing' ? 'resolved' : state;
    return el('li', { class: state }, el('b', null, name), ` ${toSecond(Date.parse(time))}`);
  });
}

/** @param {Alert} alert */
function row({ labels, annotations, state, activeAt, value }) {
  const own = Object.entries(labels).filter(([name]) => name !== 'alertname');
  const { [LINK]: place, ...texts } = annotations;
  const description = el(
    'div',
    null,
    own.length > 0 && el('code', null, `{${own.map(([name, text]) => `${name}=${quote(text)}`).join(', ')}}`),
    ...Object.entries(texts)
      .sort(([a], [b]) => Number(b === 'summary') - Number(a === 'summary'))
      .map(([name, text]) =>
        el('p', null, el('small', null, `${name}: `), name === 'lines' ? el('code', null, text.trimEnd()) : text),
      ),
    place?.startsWith('query=') && el('p', null, el('a', { href: pageAddress(place) }, 'Show the lines')),
  );
  return [description, state, toSecond(Date.parse(activeAt)), value.endsWith('Inf') ? value : exact(Number(value))];
}
