// Reads and changes the groups that the dialog saves. Each change names the version that it replaces.

import { ApiError, ask, change, hasCode } from '../api/api.js';
import { groupOf, sentenceOf, valuesOf } from './condition.js';
import { SEARCHES } from './ruler.js';

/** @typedef {import('./ruler.js').StoredGroup} StoredGroup */

const CHANGED = 'Somebody has changed this alert meanwhile.';

/** Returns the groups in `SEARCHES` as they are stored. A ruler may still run an earlier version. @returns {Promise<StoredGroup[]>} */
export async function storedAlerts() {
  try {
    return (await ask(`loki/api/v1/rules/${SEARCHES}`, { format: 'json', versions: true }))[SEARCHES];
  } catch (error) {
    if (hasCode(error, 'no_rule_groups')) return [];
    throw error instanceof SyntaxError ? new Error('The ruler is being upgraded. Try again afterwards.') : error;
  }
}

/** A path cannot have the names `.` and `..`, so requests also name the group in a parameter. @param {string} namespace @param {string} group */
export function pathOf(namespace, group) {
  return ['rules', namespace, group.replace(/^\.\.?$/, '(dots)')];
}

/** Deletes a group, unless it has another version by now. @param {{ name: string, version?: string }} group */
export async function deleteAlert({ name, version }) {
  try {
    await change('DELETE', pathOf(SEARCHES, name), undefined, { group: name, ...(version && { version }) });
  } catch (error) {
    if (!hasStatus(error, 404)) throw explained(error);
  }
}

/**
 * Saves an alert in the place of `edited`, and of any other alert of this name. Returns it with its new version.
 *
 * @param {string} name @param {import('./condition.js').Values} values @param {StoredGroup} [edited]
 * @returns {Promise<StoredGroup>}
 */
export async function saveAlert(name, values, edited) {
  const stored = await storedAlerts();
  const [before, replaced] = [edited?.name, name].map((own) => stored.find((group) => group.name === own));
  if (edited && !before) throw new Error('Somebody has deleted or renamed this alert meanwhile. Nothing was saved.');
  if ([before, replaced].some((group) => group && !valuesOf(group)))
    throw new Error('A rule of this name was written by hand, and is not changed here.');
  const group = await groupOf(name, values, before ?? replaced);
  const current = before?.version !== edited?.version && before && valuesOf(before);
  // A save whose response was lost has stored this very group.
  if (current && !isSame(before, group))
    throw new Error(`${CHANGED} It now is: ${sentenceOf(current)}. Nothing was saved. Close this, and edit it again.`);
  const saved = await write(group, replaced ? replaced.version : 'none');
  if (!before || before === replaced) return saved;
  // In this order, a failure leaves two rules rather than none.
  try {
    await deleteAlert(before);
  } catch (error) {
    // After any other error, the old rule may be gone.
    if (!hasStatus(error, 409))
      throw new Error(`Saved, but ${before.name} is not deleted: ${/** @type {Error} */ (error).message} Save again.`);
    await (replaced ? write(replaced, saved.version) : deleteAlert(saved));
    throw error;
  }
  return saved;
}

/** @param {StoredGroup} group @param {string} [version] of the stored group @returns {Promise<StoredGroup>} */
async function write(group, version) {
  try {
    const body = JSON.stringify({ ...group, version: undefined });
    const answer = await change('POST', ['rules', SEARCHES], body, version ? { version } : {});
    return { ...group, version: (await answer.json()).data?.version };
  } catch (error) {
    throw explained(error);
  }
}

/** @param {StoredGroup} a @param {StoredGroup} b */
function isSame(a, b) {
  return JSON.stringify(valuesOf(a)) === JSON.stringify(valuesOf(b));
}

/** @param {unknown} error @param {number} status */
function hasStatus(error, status) {
  return error instanceof ApiError && error.status === status;
}

/** @param {unknown} error */
function explained(error) {
  return hasStatus(error, 409) ? new ApiError(409, `${CHANGED} Refresh the list, and try again.`) : error;
}
