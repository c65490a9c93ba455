// The alerts on the start page: whatever keeps them from arriving, and those that fire.

import { ask } from '../api/api.js';
import { el, show } from '../base/dom.js';
import { count } from '../base/numbers.js';
import { writeTime } from '../time/time.js';
import { deliveryProblems, failure, LINK, receiverProblems } from './ruler.js';

const MINUTE_MS = 60e3;
const LISTED_MAX = 5;
const RULES = '?view=rules';

/** Returns the lists, whose content follows. @param {AbortSignal} signal */
export function alertsOverview(signal) {
  const root = el('div', { id: 'firing' });
  const fill = async () => {
    /** @type {import('./ruler.js').Listing} */
    const { groups, deliveries = [] } = (await ask('prometheus/api/v1/rules', {}, signal)).data;
    const rules = groups.flatMap((group) => group.rules);
    const ofDelivery = [...(await receiverProblems(groups, signal)), ...deliveries.flatMap(deliveryProblems)];
    const ofRules = rules.filter(({ health }) => health === 'err').map((it) => `${it.name} fails: ${it.lastError}`);
    const problems = [...ofDelivery, ...ofRules].map((text) =>
      el('li', { class: 'broken' }, el('span', null, text), el('a', { href: RULES }, 'Rules and alerts')),
    );
    const firing = rules.flatMap(({ alerts }) => alerts ?? []).filter(({ state }) => state === 'firing');
    firing.sort((a, b) => Date.parse(b.activeAt) - Date.parse(a.activeAt));
    const items = firing.slice(0, LISTED_MAX).map(item);
    show(
      root,
      ...list('Problems with alerting', problems, problems.length),
      ...list('Firing alerts', items, firing.length),
    );
  };
  fill().catch((error) => !signal.aborted && show(root, failure('Alerts', error)));
  return root;
}

/** @param {import('./ruler.js').Alert} alert */
function item({ labels: { alertname, ...labels }, annotations, activeAt }) {
  const href = annotations[LINK]?.startsWith('query=') ? `?${annotations[LINK]}` : RULES;
  const text = [annotations.summary, Object.values(labels).join(', ')].filter(Boolean).join(' · ');
  const since = writeTime(Math.floor(Date.parse(activeAt) / MINUTE_MS) * MINUTE_MS);
  return el('li', null, el('a', { href }, alertname), ' ', text, el('small', null, `since ${since}`));
}

/** @param {string} title @param {HTMLElement[]} items @param {number} total */
function list(title, items, total) {
  const more = total > LISTED_MAX && el('p', null, el('a', { href: RULES }, `and ${count(total - LISTED_MAX)} more`));
  return total ? [el('h2', null, title), el('ul', null, ...items.slice(0, LISTED_MAX)), more] : [];
}
