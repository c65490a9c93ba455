// The tenant's rules with their alerts, the most urgent first.

import { ApiError, ask, change, hasCode } from '../api/api.js';
import { count, several, short } from '../charts/numbers.js';
import { quote } from '../query/logql.js';
import { deleter, el, show, table } from '../shell/dom.js';
import { reveal } from '../shell/frame.js';
import { isAboutTenant, mayChangeRules } from '../shell/tenants.js';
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
/** @typedef {{ alert: string, messages: number, time: string }} GivenUp */
/** @typedef {{ receiver: string, accepted: boolean, result: string, time: string, waiting?: number, given_up?: GivenUp[] }} Delivery */
/** @typedef {{ groups: Group[], deliveries?: Delivery[] }} Listing */
/** @typedef {{ name: string, interval?: string, rules: { alert?: string, expr: string, for?: string, annotations?: Pairs }[] }} StoredGroup */

/** Alerts that are listed for one rule. A storm can have thousands. */
const ALERTS_MAX = 50;

/** States of a rule, the most urgent first. */
const STATES = ['firing', 'failing', 'pending', 'unknown', 'inactive', 'recording'];

/** Reasons for the statuses that a retry does not change. @type {Record<number, string>} */
export const REFUSALS = {
  400: 'Rules and saved searches belong to one tenant. Choose a single tenant in the menu.',
  403: 'Listing rules needs the permission read_rules.',
  404: 'No ruler answers at this address. Open the page through the gateway, and check ruler.enable_api.',
};

/** The namespace of the alerts that were made from searches. Each has a group of its own. */
export const SEARCHES = 'searches';

/** The annotation by which a rule asks for a link to its lines. In its alerts, it has the parameters of that link. */
export const LINK = '__link__';

export const NO_RECEIVER =
  'Alerts reach nobody, until the server has ruler.webhook_url or ruler.alertmanager_url. They are only listed here.';

/** Returns the groups in `SEARCHES` as they are stored. A ruler may still run an earlier version. @returns {Promise<StoredGroup[]>} */
export async function storedAlerts() {
  try {
    return (await ask(`loki/api/v1/rules/${SEARCHES}`, { format: 'json' }))[SEARCHES];
  } catch (error) {
    if (hasCode(error, 'no_rule_groups')) return [];
    throw error instanceof SyntaxError ? new Error('The ruler is being upgraded. Try again afterwards.') : error;
  }
}

/** A path cannot have the names `.` and `..`. @param {string} group */
export function deleteAlert(group) {
  return change('DELETE', ['rules', SEARCHES, group.replace(/^\.\.?$/, '(dots)')], undefined, { group });
}

/** Says that a list could not be loaded, unless the server or the user has none. @param {string} subject @param {ApiError} error */
export function failure(subject, error) {
  return (
    !(error.status in REFUSALS) && el('p', { class: 'problem' }, `${subject} could not be loaded: ${error.message}`)
  );
}

/** Says if alerting rules have no receiver. @param {Group[]} groups @param {AbortSignal} signal */
export async function receiverProblems(groups, signal) {
  if (!groups.some((group) => group.rules.some(({ state }) => state))) return [];
  return (await ask('loki/api/v1/alerts/test', {}, signal)).has_receivers ? [] : [NO_RECEIVER];
}

/** Describes the messages that a receiver has not got. @param {Delivery} delivery */
export function deliveryProblems(delivery) {
  const { receiver, accepted, waiting = 0, given_up: givenUp = [] } = delivery;
  const lost = givenUp.map(
    (it) => `${several(it.messages, 'message')} of ${it.alert}, last at ${toSecond(Date.parse(it.time))}`,
  );
  const late = waiting ? ` ${several(waiting, 'message')} will be sent once it is back.` : '';
  return [
    ...(!accepted || late ? [lastDelivery(delivery) + late] : []),
    ...(lost.length ? [`Given up for the ${receiver}: ${lost.join('; ')}.`] : []),
  ];
}

/** @param {Delivery} delivery */
function lastDelivery({ receiver, result, time }) {
  return `Last delivery to ${receiver}, at ${toSecond(Date.parse(time))}: ${result}.`;
}

/** Returns a link to this view. */
export function rulesLink() {
  return el('a', { href: '?view=rules' }, 'Rules and alerts');
}

/** @param {HTMLElement} root @param {() => void} again @param {AbortSignal} signal */
export async function rules(root, again, signal) {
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
 * @returns {Promise<(group: Group) => import('../shell/dom.js').Child[]>}
 */
async function tools(groups, again) {
  if (!groups.some(({ file }) => file === SEARCHES) || !(await mayChangeRules())) return () => [];
  // These modules are loaded on their first use, which keeps the first view light.
  const [{ editAlert }, { valuesOf }, stored] = await Promise.all([
    import('./alert.js'),
    import('./condition.js'),
    // The list is of use without the store.
    storedAlerts().catch(() => []),
  ]);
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

/** @param {Group} group @param {Rule} rule @param {string} state @param {import('../shell/dom.js').Child[]} tools */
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

/** @param {number} ms */
function toSecond(ms) {
  return writeTime(Math.floor(ms / 1000) * 1000);
}
