// Tenant selection. Users choose among their own tenants. Without users, or with access to all, the name is typed.

import { hasCode, isTenant } from '../api/api.js';
import { el } from '../base/dom.js';
import { choose, settings } from '../base/settings.js';
import { inquire, notify, parts } from './frame.js';
import { notices } from './notices.js';

/** The only tenant of the user, for which no header is needed. */
let onlyTenant = '';

/**
 * Returns the user's name, tenants and rights. The list of tenants is empty if any is allowed. The name is empty on a
 * server without users, and null if the server does not say. Nothing is cached, since a browser may log in anew at any time.
 *
 * @returns {Promise<{ user: string | null, tenants: string[], rights?: string[] }>}
 */
export async function whoami() {
  try {
    // Without the chosen tenant, which may be invalid.
    const answer = await fetch(new URL('loki/api/v1/whoami', document.baseURI));
    // A server or proxy without this endpoint has no users.
    if (!answer.ok) return { user: answer.status === 404 ? '' : null, tenants: [] };
    const { user, tenants = [], rights } = await answer.json();
    const own = tenants.includes('*') ? [] : tenants;
    onlyTenant = own.length === 1 ? own[0] : '';
    return { user: user ?? '', tenants: own, rights };
  } catch {
    return { user: null, tenants: [] };
  }
}

export async function mayChangeRules() {
  return (await whoami()).rights?.includes('rules') ?? true;
}

/** Returns the tenant of the requests, if the page knows it. */
export function currentTenant() {
  return settings.tenant || onlyTenant;
}

/** Adds the tenant to a link, which would otherwise show the lines of its reader's tenant. @param {string} link */
export function withTenant(link) {
  const address = new URL(link);
  if (currentTenant()) address.searchParams.set('tenant', currentTenant());
  return address.href;
}

/** Uses the tenant that the address names, and stores it if the user has it. */
export async function takeLinkedTenant() {
  const tenant = new URLSearchParams(location.search).get('tenant');
  if (!tenant) return;
  settings.tenant = tenant;
  const { user, tenants } = await whoami();
  const isOwn = tenants.length === 0 || tenant.split('|').every((name) => tenants.includes(name));
  if (user !== null && isOwn && isTenant(tenant) && settings.tenant === tenant) chooseTenant(tenant);
}

/** Stores the tenant. That of a link leaves the address, where it would undo the choice. @param {string} tenant */
export function chooseTenant(tenant) {
  choose('tenant', tenant);
  const address = new URL(location.href);
  if (!address.searchParams.has('tenant')) return;
  address.searchParams.delete('tenant');
  history.replaceState(history.state, '', address);
}

/** Returns whether choosing another tenant may fix the error. @param {unknown} error */
export function isAboutTenant(error) {
  return hasCode(error, 'tenant_required', 'tenant_denied', 'tenant_invalid');
}

/**
 * Prompts for the tenant above the result. A refused tenant is never replaced silently, since the lines of another would
 * pass for its own.
 *
 * @param {Error} error @param {() => void} run @param {AbortSignal} signal
 */
export async function askForTenant(error, run, signal) {
  const [{ tenants }, found] = await Promise.all([whoami(), notices(signal)]);
  if (signal.aborted) return;
  const take = (/** @type {string} */ tenant) => {
    chooseTenant(tenant);
    run();
  };
  if (tenants.length === 0) {
    inquire('This server has several tenants. Enter a tenant:', settings.tenant, take);
    for (const { text, remedy } of found.filter(({ kind }) => kind === 'tenants')) {
      const line = el('code', null, remedy);
      parts.notice.append(el('p', null, text, ' To work without tenants, add the line ', line, ' to that file.'));
    }
  } else {
    const offers = tenants.map((tenant) => el('button', { onclick: () => take(tenant) }, tenant));
    notify(el('div', { class: 'inquiry', role: 'group', 'aria-label': 'Tenants' }, 'Select a tenant:', ...offers));
  }
  const refusal = hasCode(error, 'tenant_denied') ? `You have no access to ${settings.tenant}.` : error.message;
  if (!hasCode(error, 'tenant_required')) parts.notice.prepend(el('p', null, el('b', null, refusal)));
}
