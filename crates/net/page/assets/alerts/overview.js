// The alerts on the start page: whatever keeps them from arriving, and those that fire.

import { ask } from '../api/api.js';
import { pageAddress } from '../base/address.js';
import { el, redraw, show } from '../base/dom.js';
import { count } from '../base/numbers.js';
import { writeTime } from '../time/time.js';
import { deliveryProblems, failure, LINK, mutedText, receiverProblems, receivers } from './ruler.js';

const MINUTE_MS = 60e3;
const LISTED_MAX = 5;
const RULES = 'view=rules';

/** Returns the lists, whose content follows. @param {AbortSignal} signal @param {HTMLElement} root earlier lists to update */
export function alertsOverview(signal, root = el('div', { id: 'firing' })) {
  const fill = async () => {
    /** @type {import('./ruler.js').Listing} */
    const { groups, deliveries = [] } = (await ask('prometheus/api/v1/rules', {}, signal)).data;
    const rules = groups.flatMap((group) => group.rules);
    const ofDelivery = [...receiverProblems(await receivers(groups, signal)), ...deliveries.flatMap(deliveryProblems)];
    const ofRules = rules.filter(({ health }) => health === 'err').map((it) => `${it.name} fails: ${it.lastError}`);
    const problems = [...ofDelivery, ...ofRules].map((text) =>
      el('li', { class: 'broken' }, el('span', null, text), el('a', { href: pageAddress(RULES) }, 'Rules and alerts')),
    );
    const alerts = rules.flatMap(({ alerts, mute }) => (alerts ?? []).map((alert) => ({ ...alert, mute })));
    const firing = alerts.filter(({ state }) => state === 'firing');
    firing.sort((a, b) => Number(!b.mute) - Number(!a.mute) || Date.parse(b.activeAt) - Date.parse(a.activeAt));
    const items = firing.slice(0, LISTED_MAX).map(item);
    redraw(
      root,
      ...list('Problems with alerting', problems, problems.length),
      ...list('Firing alerts', items, firing.length),
    );
  };
  fill().catch((error) => !signal.aborted && show(root, failure('Alerts', error)));
  return root;
}

/** @param {import('./ruler.js').Alert & { mute?: import('./ruler.js').Mute }} alert */
function item({ labels: { alertname, ...labels }, annotations, activeAt, mute }) {
  const href = pageAddress(annotations[LINK]?.startsWith('query=') ? annotations[LINK] : RULES);
  const text = [annotations.summary, Object.values(labels).join(', ')].filter(Boolean).join(' · ');
  const since = writeTime(Math.floor(Date.parse(activeAt) / MINUTE_MS) * MINUTE_MS);
  return el(
    'li',
    null,
    el('a', { href }, alertname),
    ' ',
    text,
    el('small', null, `since ${since}`, mute && ` · ${mutedText(mute)}`),
  );
}

/** @param {string} title @param {HTMLElement[]} items @param {number} total */
function list(title, items, total) {
  const more =
    total > LISTED_MAX && el('p', null, el('a', { href: pageAddress(RULES) }, `and ${count(total - LISTED_MAX)} more`));
  return total ? [el('h2', null, title), el('ul', null, ...items.slice(0, LISTED_MAX)), more] : [];
}
