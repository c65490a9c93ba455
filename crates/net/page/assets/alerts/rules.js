// The tenant's rules with their alerts, the most urgent first. The list keeps itself up to date.

import { ApiError, ask } from '../api/api.js';
import { deleter, el, show } from '../base/dom.js';
import { count, several } from '../base/numbers.js';
import { reveal } from '../frame/frame.js';
import { skaldctl } from '../frame/notices.js';
import { isAboutTenant, mayChangeRules } from '../frame/tenants.js';
import { editAlert } from './alert.js';
import { card } from './card.js';
import { valuesOf } from './condition.js';
import { muteButtons } from './mute.js';
import { patch } from './patch.js';
import { deliveryProblems, lastDelivery, REFUSALS, receiverProblems, receivers, SEARCHES } from './ruler.js';
import { deleteAlert, storedAlerts } from './store.js';

/** @typedef {import('../base/dom.js').Child} Child */
/** @typedef {import('./ruler.js').Group} Group */
/** @typedef {import('./ruler.js').Rule} Rule */

const REFRESH_MS = 15e3;

/** States of a rule, the most urgent first. */
const STATES = ['firing', 'failing', 'pending', 'unknown', 'inactive', 'recording'];

/** @param {HTMLElement} root @param {AbortSignal} signal */
export async function rules(root, signal) {
  if (signal.aborted) return;
  show(root);
  reveal('rules');
  const title = el('h2', null, 'Rules and alerts');
  const stale = el('p', { class: 'problem', role: 'status', hidden: true });
  const isInUse = () => document.querySelector(':popover-open, dialog') || getSelection()?.type === 'Range';
  let newest = 0;
  /** @param {boolean} [isTimer] a timer must take nothing from under the user's hands */
  const draw = async (isTimer) => {
    const own = ++newest;
    const content = await list(() => refresh(), signal);
    if (signal.aborted || own !== newest || (isTimer && isInUse())) return;
    stale.hidden = true;
    patch(root, [title, stale, ...content.filter((it) => it instanceof Node)]);
  };
  /** @param {boolean} [isTimer] */
  const refresh = (isTimer) =>
    draw(isTimer).catch((error) => {
      stale.hidden = false;
      show(stale, `This list is out of date: ${error.message}`);
    });
  try {
    await draw();
  } catch (error) {
    if (!(error instanceof ApiError) || !(error.status in REFUSALS) || isAboutTenant(error)) throw error;
    return show(root, title, el('p', { class: 'problem' }, REFUSALS[error.status]));
  }
  if (signal.aborted) return;
  // Without the wait, a slow ruler would have each answer overtaken by the next request.
  let isWaiting = false;
  const tick = async () => {
    if (document.hidden || isWaiting) return;
    isWaiting = true;
    await refresh(true);
    isWaiting = false;
  };
  const timer = setInterval(tick, REFRESH_MS);
  signal.addEventListener('abort', () => clearInterval(timer));
  document.addEventListener('visibilitychange', tick, { signal });
}

/** @param {() => void} changed @param {AbortSignal} signal @returns {Promise<Child[]>} */
async function list(changed, signal) {
  /** @type {import('./ruler.js').Listing} */
  const { groups, deliveries = [] } = (await ask('prometheus/api/v1/rules', {}, signal)).data;
  const known = await receivers(groups, signal);
  const toolsOf = await tools(groups, Boolean(known.has_webhook), changed);
  const all = groups.flatMap((group) => group.rules.map((rule) => ({ group, rule, state: stateOf(rule) })));
  all.sort((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state) || byUrgency(a.rule, b.rule));
  const counts = [
    ...STATES.map((name) => ({ name, n: all.filter(({ state }) => state === name).length })),
    { name: 'muted', n: all.filter(({ rule }) => rule.mute).length },
    { name: 'failed in the last day', n: all.filter(({ rule }) => rule.lastFailure && !rule.lastError).length },
  ];
  const summary = counts.filter(({ n }) => n > 0).map(({ name, n }) => `${count(n)} ${name}`);
  const problems = [...receiverProblems(known), ...deliveries.flatMap(deliveryProblems)];
  return [
    el(
      'p',
      null,
      all.length
        ? `${several(all.length, 'rule')}: ${summary.join(', ')} `
        : 'No rules yet. Choose Alert above the lines of a search, or use ',
      !all.length && el('code', null, `${await skaldctl(signal)} rules push FILE`),
      el('button', { onclick: changed }, 'Refresh'),
    ),
    ...problems.map((text) => el('p', { class: 'problem' }, text)),
    ...deliveries.map((it) => it.accepted && !it.waiting && el('p', { class: 'quiet' }, lastDelivery(it))),
    ...all.map(({ group, rule, state }) => card(group, rule, state, toolsOf(group, rule))),
  ];
}

/**
 * Returns the buttons of a rule: *Mute*, *Edit* if the dialog has saved it, and *Delete*.
 *
 * @param {Group[]} groups @param {boolean} hasWebhook @param {() => void} changed
 * @returns {Promise<(group: Group, rule: Rule) => Child>}
 */
async function tools(groups, hasWebhook, changed) {
  if (!groups.length || !(await mayChangeRules())) return () => null;
  // The list is of use without the store.
  const stored = groups.some(({ file }) => file === SEARCHES) ? await storedAlerts().catch(() => []) : [];
  return ({ file, name, rules }, rule) => {
    const target = { namespace: file, group: name, alert: rule.name };
    const muting = rule.state && (hasWebhook || rule.mute) ? muteButtons(target, Boolean(rule.mute), changed) : [];
    const isOwn = file === SEARCHES && rules.length === 1;
    const group = isOwn ? stored.find((group) => group.name === name) : undefined;
    const problem = el('span', { class: 'problem', role: 'status' });
    const onclick = () => editAlert(name, rule.mute, changed).catch((error) => show(problem, error.message));
    return el(
      'div',
      { class: 'manage', 'data-of': [rule.name, group?.version, rule.mute?.until, hasWebhook] },
      group && group.rules[0]?.expr !== rule.query && el('small', null, 'A change takes effect within a minute.'),
      ...muting,
      group && valuesOf(group) && el('button', { title: `Edit ${name}`, onclick }, 'Edit'),
      isOwn && deleter(name, () => deleteAlert(group ?? { name }).then(changed)),
      problem,
    );
  };
}

/** @param {Rule} rule */
function stateOf({ state = 'recording', health }) {
  if (state === 'firing' || health === 'ok') return state;
  return health === 'err' ? 'failing' : 'unknown';
}

/** Orders the rules of one state: muted ones last, and before them those to which something happened last. @param {Rule} a @param {Rule} b */
function byUrgency(a, b) {
  const latest = (/** @type {Rule} */ { stateChanges, lastFailure }) =>
    Math.max(...[stateChanges?.[0], lastFailure].map((it) => (it ? Date.parse(it.time) : 0)));
  // The failures of a failing rule are all new, and would shuffle the list.
  return Number(Boolean(a.mute)) - Number(Boolean(b.mute)) || (a.lastError && b.lastError ? 0 : latest(b) - latest(a));
}
