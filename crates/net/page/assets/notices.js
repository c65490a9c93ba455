// What the server has found at its start, such as Loki's data, and commands to copy.

import { ask } from './api.js';
import { copy, el } from './dom.js';
import { parts } from './frame.js';

/** @typedef {{ kind: string, text: string, remedy: string }} Notice */

/** @type {Record<string, string>} */
const TITLES = { loki: 'Import the history of Loki', 'loki-imported': "Loki's files are still there" };

/** @param {AbortSignal} signal @returns {Promise<Notice[]>} */
export async function notices(signal) {
  // A server of an older version has none.
  return (await ask('loki/api/v1/status/notices', {}, signal).catch(() => ({}))).notices ?? [];
}

/** Returns a box for each notice about Loki's data. @param {AbortSignal} signal */
export async function lokiNotices(signal) {
  const about = (await notices(signal)).filter(({ kind }) => kind in TITLES);
  return about.map(({ kind, text, remedy }) =>
    el('div', { class: 'finding' }, command(TITLES[kind], remedy, el('p', null, text))),
  );
}

/** Shows above every view that the tenant's retention period is below a day. @param {AbortSignal} signal */
export async function warnOfRetention(signal) {
  const notice = (await notices(signal)).find(({ kind }) => kind === 'retention');
  if (signal.aborted) return;
  parts.warning.hidden = !notice;
  // Screen readers would repeat a text that is set again.
  if (notice && notice.text !== parts.warning.textContent) parts.warning.textContent = notice.text;
}

/** @param {string} title @param {string} text @param {import('./dom.js').Child} [explanation] */
export function command(title, text, explanation) {
  const button = el('button', { onclick: () => copy(button, text) }, 'Copy');
  return el('div', { class: 'command' }, el('h3', null, title), explanation, el('pre', { tabindex: 0 }, text), button);
}
