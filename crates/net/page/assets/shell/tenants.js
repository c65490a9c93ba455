// Tenant selection. Users choose among their own tenants. Without users, or with access to all, the name is typed.

import { ask, hasCode } from '../api/api.js';
import { notices } from '../views/notices.js';
import { el } from './dom.js';
import { inquire, notify, parts } from './frame.js';
import { choose, settings } from './settings.js';

/**
 * Returns the user's name and tenants. The list is empty if any tenant is allowed.
 *
 * @returns {Promise<{ user: string, tenants: string[] }>}
 */
export async function whoami() {
  // A server or proxy without this endpoint has no users.
  const me = await ask('loki/api/v1/whoami', {}).catch(() => ({}));
  const tenants = me.tenants ?? [];
  return { user: me.user ?? '', tenants: tenants.includes('*') ? [] : tenants };
}

/** Returns whether choosing another tenant may fix the error. @param {unknown} error */
export function isAboutTenant(error) {
  return hasCode(error, 'tenant_required', 'tenant_denied');
}

/** Prompts for the tenant above the result. @param {() => void} run @param {AbortSignal} signal */
export async function askForTenant(run, signal) {
  const [{ tenants }, found] = await Promise.all([whoami(), notices(signal)]);
  if (signal.aborted) return;
  const take = (/** @type {string} */ tenant) => {
    choose('tenant', tenant);
    run();
  };
  if (tenants.length === 0) {
    inquire('This server has several tenants. Enter a tenant:', settings.tenant, take);
    for (const { text, remedy } of found.filter(({ kind }) => kind === 'tenants')) {
      const line = el('code', null, remedy);
      parts.notice.append(el('p', null, text, ' To work without tenants, add the line ', line, ' to that file.'));
    }
  } else if (tenants.length === 1 && settings.tenant) {
    // The stored tenant belongs to another user.
    take('');
  } else {
    const offers = tenants.map((tenant) => el('button', { onclick: () => take(tenant) }, tenant));
    notify(el('div', { class: 'inquiry', role: 'group', 'aria-label': 'Tenants' }, 'Select a tenant:', ...offers));
  }
}
