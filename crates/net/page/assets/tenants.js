// Whose logs are shown. A user chooses among their own tenants; without users, or with all tenants, the name is typed.

import { ask } from './api.js';
import { el } from './dom.js';
import { inquire, notify } from './frame.js';
import { choose, settings } from './settings.js';

/**
 * The user's name, and the tenants to choose from; none where any name may do.
 *
 * @returns {Promise<{ user: string, tenants: string[] }>}
 */
export async function whoami() {
  // A server or proxy that does not know the path has no users to tell of.
  const me = await ask('loki/api/v1/whoami', {}).catch(() => ({}));
  const tenants = me.tenants ?? [];
  return { user: me.user ?? '', tenants: tenants.includes('*') ? [] : tenants };
}

/** True when another tenant may mend the error. @param {number} status @param {string} text */
export function isAboutTenant(status, text) {
  if (status === 401) return text.includes('org id');
  return status === 403 && text.includes('no access to the tenant') && !text.includes('auth_enabled');
}

/** Asks for the tenant above the answer. @param {() => void} run @param {AbortSignal} signal */
export async function askForTenant(run, signal) {
  const { tenants } = await whoami();
  if (signal.aborted) return;
  const take = (/** @type {string} */ tenant) => {
    choose('tenant', tenant);
    run();
  };
  if (tenants.length === 0) {
    inquire('Whose logs? This server keeps those of each tenant apart. Its name:', settings.tenant, take);
  } else if (tenants.length === 1 && settings.tenant) {
    // The browser remembers the tenant of another user.
    take('');
  } else {
    const offers = tenants.map((tenant) => el('button', { onclick: () => take(tenant) }, tenant));
    notify(el('div', { class: 'inquiry', role: 'group', 'aria-label': 'Tenants' }, 'Whose logs?', ...offers));
  }
}
