// The tenant's rules with their alerts, the most urgent first.

import { ApiError, ask } from '../api/api.js';
import { deleter, el, show, table } from '../base/dom.js';
import { quote } from '../base/logql.js';
import { count, several, short } from '../base/numbers.js';
import { reveal } from '../frame/frame.js';
import { skaldctl } from '../frame/notices.js';
import { isAboutTenant, mayChangeRules } from '../frame/tenants.js';
import { duration } from '../time/time.js';
import { editAlert } from './alert.js';
import { valuesOf } from './condition.js';
import {
  deleteAlert,
  deliveryProblems,
  LINK,
  lastDelivery,
  REFUSALS,
  receiverProblems,
  SEARCHES,
  storedAlerts,
  toSecond,
} from './ruler.js';

/** @typedef {import('./ruler.js').Alert} Alert */
/** @typedef {import('./ruler.js').Group} Group */
/** @typedef {import('./ruler.js').Listing} Listing */
/** @typedef {import('./ruler.js').Rule} Rule */

/** Alerts that are listed for one rule. A storm can have thousands. */
const ALERTS_MAX = 50;

/** States of a rule, the most urgent first. */
const STATES = ['firing', 'failing', 'pending', 'unknown', 'inactive', 'recording'];

/** @param {HTMLElement} root @param {() => void} again @param {AbortSignal} signal */
export async function rules(root, again, signal) {
  if (signal.aborted) return;
  show(root);
  reveal('rules');
  const title = el('h2', null, 'Rules and alerts');
  /** @type {Listing} */
  let data;
  try {
    data = (await ask('prometheus/api/v1/rules', {}, signal)).data;
  } catch (error) {
    if (!(error instanceof ApiError) || !(error.status in REFUSALS) || isAboutTenant(error)) throw error;
    return show(root, title, el('p', { class: 'problem' }, REFUSALS[error.status]));
  }
  const { groups, deliveries = [] } = data;
  const [unheard, toolsOf] = await Promise.all([receiverProblems(groups, signal), tools(groups, again)]);
  if (signal.aborted) return;
  const all = groups.flatMap((group) => group.rules.map((rule) => ({ group, rule, state: stateOf(rule) })));
  all.sort((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state));
  const counts = STATES.map((state) => ({ state, n: all.filter((one) => one.state === state).length }));
  const summary = counts.filter(({ n }) => n > 0).map(({ state, n }) => `${count(n)} ${state}`);
  show(
    root,
    title,
    el(
      'p',
      null,
      all.length
        ? `${several(all.length, 'rule')}: ${summary.join(', ')} `
        : 'No rules yet. Choose Alert above the lines of a search, or use ',
      !all.length && el('code', null, `${await skaldctl(signal)} rules push FILE`),
      el('button', { onclick: again }, 'Refresh'),
    ),
    ...[...unheard, ...deliveries.flatMap(deliveryProblems)].map((text) => el('p', { class: 'problem' }, text)),
    ...deliveries.map((it) => it.accepted && !it.waiting && el('p', { class: 'quiet' }, lastDelivery(it))),
    ...all.map(({ group, rule, state }) => card(group, rule, state, toolsOf(group))),
  );
}

/**
 * Returns what a group's card adds to its title: *Edit* if the dialog has saved it, and *Delete*.
 *
 * @param {Group[]} groups @param {() => void} again
 * @returns {Promise<(group: Group) => import('../base/dom.js').Child[]>}
 */
async function tools(groups, again) {
  if (!groups.some(({ file }) => file === SEARCHES) || !(await mayChangeRules())) return () => [];
  // The list is of use without the store.
  const stored = await storedAlerts().catch(() => []);
  return ({ file, name, rules }) => {
    if (file !== SEARCHES || rules.length !== 1) return [];
    const group = stored.find((group) => group.name === name);
    const values = group && valuesOf(group);
    const edit =
      values && el('button', { title: `Edit ${name}`, onclick: () => editAlert(group, values, again) }, 'Edit');
    return [
      edit && el('span', { class: 'do' }, edit),
      deleter(name, () => deleteAlert(name).then(again)),
      group && group.rules[0]?.expr !== rules[0].query && el('small', null, ' A change takes effect within a minute.'),
    ];
  };
}

/** @param {Rule} rule */
function stateOf({ state = 'recording', health }) {
  if (state === 'firing' || health === 'ok') return state;
  return health === 'err' ? 'failing' : 'unknown';
}

/** @param {Group} group @param {Rule} rule @param {string} state @param {import('../base/dom.js').Child[]} tools */
function card(group, rule, state, tools) {
  const alerts = (rule.alerts ?? []).toSorted((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state));
  const evaluated = Date.parse(rule.lastEvaluation);
  const facts = [
    `${group.file} / ${group.name}`,
    `every ${duration(group.interval * 1000)}`,
    rule.duration && `for ${duration(rule.duration * 1000)}`,
    evaluated > 0 ? `evaluated ${toSecond(evaluated)}` : 'not evaluated yet',
  ];
  return el(
    'article',
    { class: `rule ${state}` },
    el('h3', null, el('span', { class: 'state' }, state), ' ', rule.name, ...tools),
    el('a', { href: `?${new URLSearchParams({ query: rule.query.trim() })}` }, el('code', null, rule.query.trim())),
    el('p', { class: 'quiet' }, facts.filter(Boolean).join(' · ')),
    rule.lastError && el('p', { class: 'problem' }, rule.lastError),
    rule.warning && el('p', { class: 'problem' }, `Warning: ${rule.warning}`),
    alerts.length > 0 &&
      el(
        'div',
        { class: 'alerts', tabindex: 0 },
        table(['Alert', 'State', 'Since', 'Value'], alerts.slice(0, ALERTS_MAX).map(row)),
      ),
    alerts.length > ALERTS_MAX && el('p', { class: 'quiet' }, `and ${count(alerts.length - ALERTS_MAX)} more`),
  );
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
    place?.startsWith('query=') && el('p', null, el('a', { href: `?${place}` }, 'Show the lines')),
  );
  return [description, state, toSecond(Date.parse(activeAt)), value.endsWith('Inf') ? value : short(Number(value))];
}
