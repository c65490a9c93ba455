// Personal settings, stored in the browser and kept out of links.

/**
 * @typedef {object} Settings
 * @property {string} tenant the selected tenant; empty if the server is not multi-tenant
 * @property {'' | 'light' | 'dark'} theme
 * @property {'' | 'utc'} zone
 * @property {'' | 'wrap'} wrap
 * @property {'' | 'raw'} raw lines as they are stored, in place of their messages
 * @property {'' | 'hidden'} fields the side list
 */

/** @type {Settings} */
export const settings = { tenant: '', theme: '', zone: '', wrap: '', raw: '', fields: '' };

for (const name of Object.keys(settings)) {
  try {
    const value = localStorage.getItem(`skald.${name}`);
    if (value) Object.assign(settings, { [name]: value });
  } catch {
    // Local storage is unavailable.
  }
}

/**
 * @template {keyof Settings} K
 * @param {K} name
 * @param {Settings[K]} value
 */
export function choose(name, value) {
  settings[name] = value;
  try {
    if (value) localStorage.setItem(`skald.${name}`, value);
    else localStorage.removeItem(`skald.${name}`);
  } catch {
    // Without local storage, the setting lasts until the page is closed.
  }
}
