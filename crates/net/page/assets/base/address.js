// Addresses of this page.

/**
 * Returns the address for a query string such as `view=rules`, with the tenant of the current address. Without the
 * tenant, the address would show the lines of the tenant that any tab has chosen last.
 *
 * @param {string | Record<string, string> | URLSearchParams} search
 */
export function pageAddress(search) {
  const parameters = new URLSearchParams(search);
  const tenant = new URLSearchParams(location.search).get('tenant');
  if (tenant) parameters.set('tenant', tenant);
  return location.pathname + (parameters.size ? `?${parameters}` : '');
}
