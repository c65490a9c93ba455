// Log levels: their canonical names and their order in charts.

/** From most to least severe. Charts stack them in reverse. */
export const LEVELS = /** @type {const} */ (['critical', 'error', 'warn', 'info', 'debug', 'trace', 'unknown']);

/** @typedef {typeof LEVELS[number]} Level */

/** @type {Record<string, Level>} */
const NAMES = {
  critical: 'critical',
  crit: 'critical',
  fatal: 'critical',
  alert: 'critical',
  emerg: 'critical',
  emergency: 'critical',
  panic: 'critical',
  dpanic: 'critical',
  error: 'error',
  err: 'error',
  eror: 'error',
  warn: 'warn',
  warning: 'warn',
  info: 'info',
  information: 'info',
  informational: 'info',
  notice: 'info',
  debug: 'debug',
  dbug: 'debug',
  trace: 'trace',
};

/** Returns the level given by the labels. @param {Record<string, string | undefined>} labels @returns {Level} */
export function levelOf(labels) {
  const named = [labels.detected_level, labels.level, labels.severity].find((name) => name && name !== 'unknown');
  return NAMES[named?.toLowerCase() ?? ''] ?? 'unknown';
}
