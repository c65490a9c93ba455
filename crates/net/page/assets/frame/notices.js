// What the server has found at its start, such as Loki's data, and commands to copy.

import { ask } from '../api/api.js';
import { copy, el } from '../base/dom.js';
import { settings } from '../base/settings.js';
import { writeTime } from '../time/time.js';
import { parts } from './frame.js';

/** @typedef {{ kind: string, text: string, remedy: string }} Notice */

/** @type {Record<string, string>} */
const TITLES = { loki: 'Import the history of Loki', 'loki-imported': "Loki's files are still there" };

/** @param {AbortSignal} signal @returns {Promise<{ notices?: Notice[], skaldctl?: string }>} */
function status(signal) {
  // A server of an older version has none.
  return ask('loki/api/v1/status/notices', {}, signal).catch(() => ({}));
}

/** @param {AbortSignal} signal */
export async function notices(signal) {
  return (await status(signal)).notices ?? [];
}

/** The URL of the server, without a slash at its end. */
export const address = new URL('.', document.baseURI).href.replace(/\/$/, '');

/** Returns `text` as one word of a shell. @param {string} text */
export function shellWord(text) {
  return /^[\w./:-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** Returns the command that starts `skaldctl` for this server and tenant. @param {AbortSignal} signal */
export async function skaldctl(signal) {
  const tenant = settings.tenant && ` --org-id=${shellWord(settings.tenant)}`;
  return `${(await status(signal)).skaldctl ?? 'skaldctl'} --addr ${shellWord(address)}${tenant}`;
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

/** @param {string} title @param {string} text @param {import('../base/dom.js').Child} [explanation] */
export function command(title, text, explanation) {
  const button = el('button', { onclick: () => copy(button, text) }, 'Copy');
  return el('div', { class: 'command' }, el('h3', null, title), explanation, el('pre', { tabindex: 0 }, text), button);
}

/** Returns how far back lines reach if that is after the start of `span`, or else nothing. @param {import('../time/time.js').Span} span @param {AbortSignal} signal */
export async function reach(span, signal) {
  const { oldest } = (await ask('loki/api/v1/usage', { start: 0, end: 0 }, signal)).data;
  return oldest * 1000 > span.from ? reachText(oldest) : '';
}

/** @param {number | null} oldest */
export function reachText(oldest) {
  return oldest === null ? '' : `Stored lines reach back to ${writeTime(oldest * 1000)}.`;
}
