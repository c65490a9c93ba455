// The menu with browser settings, links to other pages and keyboard shortcuts.

import { rulesLink } from '../alerts/ruler.js';
import { el } from '../base/dom.js';
import { popup } from '../base/popup.js';
import { choose, settings } from '../base/settings.js';
import { chooseTenant, whoami } from '../frame/tenants.js';
import { refusalsLink } from './refusals.js';

const KEYS = [
  ['/', 'focus the query'],
  ['Enter', 'run it'],
  ['Esc', 'leave it'],
  ['H', 'history'],
  ['Ctrl Space', 'complete'],
  ['T', 'time range'],
  ['L', 'live'],
  ['R', 'run again'],
  ['J K', 'next line, previous line'],
  ['Enter', 'expand the line'],
  ['C', 'copy the line'],
];

/** @param {HTMLButtonElement} button @param {() => void} run */
export function more(button, run) {
  popup(button, 'Settings and other pages', (close) => {
    const themes = /** @type {const} */ ([
      ['', 'System'],
      ['light', 'Light'],
      ['dark', 'Dark'],
    ]);
    const theme = themes.map(([value, name]) =>
      el(
        'button',
        {
          type: 'button',
          'aria-pressed': settings.theme === value,
          onclick: (/** @type {MouseEvent} */ event) => {
            choose('theme', value);
            document.documentElement.dataset.theme = value;
            const chosen = /** @type {HTMLElement} */ (event.currentTarget);
            for (const one of chosen.parentElement?.children ?? [])
              one.setAttribute('aria-pressed', String(one === chosen));
          },
        },
        name,
      ),
    );
    /** @type {HTMLInputElement | HTMLSelectElement} */
    let tenant = el('input', {
      id: 'org',
      type: 'text',
      value: settings.tenant,
      spellcheck: false,
      placeholder: 'none',
    });
    const who = el('p', { id: 'user', class: 'quiet', hidden: true });
    whoami().then(({ user, tenants }) => {
      who.textContent = `Logged in as ${user}`;
      who.hidden = !user;
      if (tenants.length === 0) return;
      const offers = tenants.map((name) => el('option', { selected: name === settings.tenant }, name));
      const own = el('select', { id: 'org' }, ...offers);
      tenant.replaceWith(own);
      tenant = own;
    });
    const submit = (/** @type {Event} */ event) => {
      event.preventDefault();
      chooseTenant(tenant.value.trim());
      close();
      run();
    };
    return [
      el('div', { class: 'choice', role: 'group', 'aria-label': 'Theme' }, ...theme),
      el(
        'form',
        { class: 'ends', onsubmit: submit },
        el('label', { for: 'org' }, 'Tenant'),
        tenant,
        el('button', null, 'Apply'),
      ),
      who,
      el('p', null, rulesLink()),
      el('p', null, usageLink()),
      el('p', null, refusalsLink()),
      el('p', null, el('a', { href: 'status' }, 'Status of this server')),
      el('dl', { class: 'keys' }, ...KEYS.flatMap(([key, what]) => [el('dt', null, key), el('dd', null, what)])),
    ];
  });
}

export function usageLink() {
  return el('a', { href: '?view=usage&from=now-7d' }, 'Usage: who sends, stores and reads most');
}
