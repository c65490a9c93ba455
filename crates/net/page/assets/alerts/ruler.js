// What the start page, the list of rules and the dialog of an alert know about the ruler.

import { ask } from '../api/api.js';
import { pageAddress } from '../base/address.js';
import { el } from '../base/dom.js';
import { several } from '../base/numbers.js';
import { writeTime } from '../time/time.js';

/** @typedef {Record<string, string>} Pairs */
/** @typedef {{ labels: Pairs, annotations: Pairs, state: string, activeAt: string, value: string }} Alert */
/** @typedef {{ by?: string, until: string }} Mute */
/** @typedef {{ time: string, state: string }} StateChange */
/**
 * @typedef {object} Rule
 * @property {string} name
 * @property {string} query
 * @property {string} [state] missing in a recording rule
 * @property {number} [duration]
 * @property {Pairs} [annotations]
 * @property {Mute} [mute]
 * @property {StateChange[]} [stateChanges] the newest first
 * @property {{ time: string, error: string }} [lastFailure] within the last day
 * @property {Alert[]} [alerts]
 * @property {string} health
 * @property {string} lastError
 * @property {string} [warning] says that the last evaluation may have lacked lines
 * @property {string} lastEvaluation
 */
/** @typedef {{ name: string, file: string, interval: number, rules: Rule[] }} Group */
/** @typedef {{ alert: string, messages: number, time: string }} GivenUp */
/** @typedef {{ receiver: string, accepted: boolean, result: string, time: string, waiting?: number, given_up?: GivenUp[] }} Delivery */
/** @typedef {{ groups: Group[], deliveries?: Delivery[] }} Listing */
/** @typedef {{ name: string, version?: string, interval?: string, rules: { alert?: string, expr: string, for?: string, annotations?: Pairs }[] }} StoredGroup */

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

/** Says that a list could not be loaded, unless the server or the user has none. @param {string} subject @param {import('../api/api.js').ApiError} error */
export function failure(subject, error) {
  return (
    !(error.status in REFUSALS) && el('p', { class: 'problem' }, `${subject} could not be loaded: ${error.message}`)
  );
}

/** @typedef {{ has_receivers?: boolean, has_webhook?: boolean }} Receivers */

/** Returns what is known of the receivers, if there are alerting rules. @param {Group[]} groups @param {AbortSignal} signal @returns {Promise<Receivers>} */
export async function receivers(groups, signal) {
  if (!groups.some((group) => group.rules.some(({ state }) => state))) return {};
  // The rules are of use without this answer.
  return ask('loki/api/v1/alerts/test', {}, signal).catch(() => ({}));
}

/** @param {Receivers} known */
export function receiverProblems(known) {
  return known.has_receivers === false ? [NO_RECEIVER] : [];
}

/** @param {Mute} mute */
export function mutedText({ by, until }) {
  return `Muted${by ? ` by ${by}` : ''} until ${toSecond(Date.parse(until))}`;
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
export function lastDelivery({ receiver, result, time }) {
  return `Last delivery to ${receiver}, at ${toSecond(Date.parse(time))}: ${result}.`;
}

/** Returns a link to the list of rules. */
export function rulesLink() {
  return el('a', { href: pageAddress('view=rules') }, 'Rules and alerts');
}

/** @param {number} ms */
export function toSecond(ms) {
  return writeTime(Math.floor(ms / 1000) * 1000);
}
