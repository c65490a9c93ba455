// Mutes an alerting rule for a time, which keeps its alerts from the webhook.

import { change } from '../api/api.js';
import { el, show } from '../base/dom.js';
import { popup } from '../base/popup.js';
import { now } from '../time/now.js';
import { pathOf } from './store.js';

/** @typedef {{ namespace: string, group: string, alert: string }} Target */

const DURATIONS = { '30m': '30 minutes', '2h': '2 hours', '8h': '8 hours', '1d': '1 day', '7d': '7 days' };

/** Sets the mute of a rule. A `duration` of 0 ends it. @param {Target} target @param {string} duration */
function setMute({ namespace, group, alert }, duration) {
  return change('POST', [...pathOf(namespace, group), 'mute'], undefined, { group, alert, duration });
}

/** Gives a renamed alert the rest of its mute. @param {Target} target @param {import('./ruler.js').Mute} mute */
export async function keepMute(target, { until }) {
  const seconds = Math.ceil((Date.parse(until) - now()) / 1000);
  if (seconds > 0) await setMute(target, `${seconds}s`);
}

/** Returns *Mute*, and *Unmute* for a muted rule. @param {Target} target @param {boolean} isMuted @param {() => void} done */
export function muteButtons(target, isMuted, done) {
  const problem = el('span', { class: 'problem', role: 'status' });
  const set = (/** @type {string} */ duration) =>
    setMute(target, duration).then(done, (error) => show(problem, error.message));
  const mute = el('button', { title: `Mute ${target.alert}` }, 'Mute');
  popup(mute, `Mute ${target.alert}`, (close) => [
    el('p', { class: 'quiet' }, 'The webhook gets no new alerts of this rule for'),
    ...Object.entries(DURATIONS).map(([duration, text]) => {
      const onclick = () => {
        close();
        set(duration);
      };
      return el('button', { onclick }, text);
    }),
  ]);
  const unmute = el('button', { title: `Unmute ${target.alert}`, onclick: () => set('0') }, 'Unmute');
  return [isMuted && unmute, mute, problem];
}
