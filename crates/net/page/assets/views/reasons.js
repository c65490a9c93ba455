// Tells why a query has found nothing, or groups by a field that no line has.

import { ask, within } from '../api/api.js';
import { sent } from '../api/query.js';
import { el, show } from '../base/dom.js';
import { now } from '../time/now.js';
import { lengthOf } from '../time/time.js';
import { isRecorded, refusalsLink } from './refusals.js';

/** @typedef {{ kind: string, message: string, timestamp?: string, suggestion?: { query: string, search?: string } }} Reason */

/** Finding the reasons runs parts of the query again. After a slower query than this, it takes a click. */
const CHEAP_MS = 3000;

/**
 * Returns an element that receives the reasons.
 *
 * @param {string} query @param {import('../time/time.js').Span} span @param {number} tookMs @param {AbortSignal} signal
 * @param {import('../query/refine.js').Actions} [actions] for running a suggested query
 */
export function reasons(query, span, tookMs, signal, actions) {
  const root = el('span', { class: 'reasons', role: 'status' });
  const load = async () => {
    show(root);
    const parameters = { query: sent(query, span).text, ...within(span) };
    const { data } = await ask('loki/api/v1/search/reasons', parameters, signal).catch((error) => ({
      data: signal.aborted ? [] : [{ message: `The reasons could not be found: ${error.message}` }],
    }));
    /** @type {Reason[]} */
    const found = data;
    const suggestion = found.find((reason) => reason.suggestion)?.suggestion;
    const button =
      suggestion && actions ? [' ', el('button', { onclick: () => actions.suggest(suggestion) }, 'Run it')] : [];
    const elsewhere = found.find((reason) => reason.timestamp)?.timestamp;
    if (actions && elsewhere)
      button.push(' ', el('button', { onclick: () => actions.setRange(dayUpTo(elsewhere)) }, 'Go there'));
    else if (actions && !suggestion) button.push(' ', widener(span, actions));
    const link = found.some(isRecorded) ? [' ', refusalsLink(parameters.query)] : [];
    show(root, found.map(({ message }) => message).join(' '), ...link, ...button);
  };
  if (tookMs < CHEAP_MS) load();
  else show(root, el('button', { onclick: load }, 'Find out why'));
  return root;
}

/** Returns the 24 hours that end just after a line. @param {string} ns */
export function dayUpTo(ns) {
  const to = 1000 * (Number(ns.slice(0, -9)) + 1);
  return { from: String(to - lengthOf('1d')), to: String(to) };
}

/** Returns a button for the next longer range. @param {import('../time/time.js').Span} span @param {import('../query/refine.js').Actions} actions */
function widener(span, actions) {
  const longer = ['24h', '7d', '30d', '365d'].find((text) => lengthOf(text) > 1.1 * (now() - span.from));
  const onclick = () => actions.setRange({ from: `now-${longer}`, to: 'now' });
  return longer ? el('button', { onclick }, `Search the last ${longer}`) : '';
}
