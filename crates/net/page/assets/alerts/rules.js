// The tenant's rules with their alerts, the most urgent first.

import { ApiError, ask, change } from '../api/api.js';
import { count, several, short } from '../charts/numbers.js';
import { quote } from '../query/logql.js';
import { deleter, el, show, table } from '../shell/dom.js';
import { reveal } from '../shell/frame.js';
import { isAboutTenant } from '../shell/tenants.js';
import { duration, writeTime } from '../time/time.js';
import { skaldctl } from '../views/notices.js';

/** @typedef {Record<string, string>} Pairs */
/** @typedef {{ labels: Pairs, annotations: Pairs, state: string, activeAt: string, value: string }} Alert */
/**
 * @typedef {object} Rule
 * @property {string} name
 * @property {string} query
 * @property {string} [state] missing in a recording rule
 * @property {number} [duration]
 * @property {Alert[]} [alerts]
 * @property {string} health
 * @property {string} lastError
 * @property {string} lastEvaluation
 */
/** @typedef {{ name: string, file: string, interval: number, rules: Rule[] }} Group */
/** @typedef {{ receiver: string, accepted: boolean, result: string, time: string }} Delivery */

/** Alerts that are listed for one rule. A storm can have thousands. */
const ALERTS_MAX = 50;

/** States of a rule, the most urgent first. */
const STATES = ['firing', 'failing', 'pending', 'unknown', 'inactive', 'recording'];

/** Reasons for the statuses that a retry does not change. @type {Record<number, string>} */
export const REFUSALS = {
  403: 'Listing rules needs the permission read_rules.',
  404: 'No ruler answers at this address. Open the page through the gateway, and check ruler.enable_api.',
};

/** The namespace of the alerts that were made from searches. Each has a group of its own. */
export const SEARCHES = 'searches';

/** The annotation by which a rule asks for a link to its lines. In its alerts, it has the parameters of that link. */
export const LINK = '__link__';

/** Returns a link to this view. */
export function rulesLink() {
  return el('a', { href: '?view=rules' }, 'Rules and alerts');
}

/** @param {HTMLElement} root @param {() => void} again @param {AbortSignal} signal */
export async function rules(root, again, signal) {
  show(root);
  reveal('rules');
  const title = el('h2', null, 'Rules and alerts');
  /** @type {{ groups: Group[], deliveries?: Delivery[] }} */
  let data;
  try {
    data = (await ask('prometheus/api/v1/rules', {}, signal)).data;
  } catch (error) {
    if (!(error instanceof ApiError) || !(error.status in REFUSALS) || isAboutTenant(error)) throw error;
    return show(root, title, el('p', { class: 'problem' }, REFUSALS[error.status]));
  }
  const { groups, deliveries = [] } = data;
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
    ...deliveries.map(({ receiver, accepted, result, time }) =>
      el(
        'p',
        { class: accepted ? 'quiet' : 'problem' },
        `Last delivery to ${receiver}, at ${toSecond(Date.parse(time))}: ${result}.`,
      ),
    ),
    ...all.map(({ group, rule, state }) => card(group, rule, state)),
  );
}

/** @param {Rule} rule */
function stateOf({ state = 'recording', health }) {
  if (state === 'firing' || health === 'ok') return state;
  return health === 'err' ? 'failing' : 'unknown';
}

/** @param {Group} group @param {Rule} rule @param {string} state */
function card(group, rule, state) {
  const alerts = (rule.alerts ?? []).toSorted((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state));
  const evaluated = Date.parse(rule.lastEvaluation);
  const facts = [
    `${group.file} / ${group.name}`,
    `every ${duration(group.interval * 1000)}`,
    rule.duration && `for ${duration(rule.duration * 1000)}`,
    evaluated > 0 ? `evaluated ${toSecond(evaluated)}` : 'not evaluated yet',
  ];
  const remove = () => change('DELETE', ['rules', SEARCHES, group.name]).then(() => article.remove());
  /** @type {HTMLElement} */
  const article = el(
    'article',
    { class: `rule ${state}` },
    el(
      'h3',
      null,
      el('span', { class: 'state' }, state),
      ' ',
      rule.name,
      group.file === SEARCHES && group.rules.length === 1 && deleter(rule.name, remove),
    ),
    el('a', { href: `?${new URLSearchParams({ query: rule.query.trim() })}` }, el('code', null, rule.query.trim())),
    el('p', { class: 'quiet' }, facts.filter(Boolean).join(' · ')),
    rule.lastError && el('p', { class: 'problem' }, rule.lastError),
    alerts.length > 0 &&
      el(
        'div',
        { class: 'alerts', tabindex: 0 },
        table(['Alert', 'State', 'Since', 'Value'], alerts.slice(0, ALERTS_MAX).map(row)),
      ),
    alerts.length > ALERTS_MAX && el('p', { class: 'quiet' }, `and ${count(alerts.length - ALERTS_MAX)} more`),
  );
  return article;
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

/** @param {number} ms */
function toSecond(ms) {
  return writeTime(Math.floor(ms / 1000) * 1000);
}
