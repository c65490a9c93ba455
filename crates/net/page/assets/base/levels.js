// Log levels: their canonical names and their order in charts.

/** From most to least severe. Charts stack them in reverse. */
export const LEVELS = /** @type {const} */ (['critical', 'error', 'warn', 'info', 'debug', 'trace', 'unknown']);

/** @typedef {typeof LEVELS[number]} Level */

/** The spellings of each level, as the server knows them. Senders can set `detected_level` to any of them, in any case. */
const SPELLINGS = {
  critical: 'critical|crit|alert|emerg|emergency|panic|dpanic|fatal|ftl|fata',
  error: 'error|err|erro|eror|fail|severe',
  warn: 'warn|wrn|warning',
  info: 'info|inf|information|informational|notice|note',
  debug: 'debug|dbg|dbug|debu|fine',
  trace: 'trace|trc|trce|verbose|vrb|finer|finest',
};

const NAMES = new Map(
  Object.entries(SPELLINGS).flatMap(([level, all]) =>
    all.split('|').map((name) => [name, /** @type {Level} */ (level)]),
  ),
);

/** Returns the level given by the labels. @param {Record<string, string | undefined>} labels @returns {Level} */
export function levelOf(labels) {
  const named = [labels.detected_level, labels.level, labels.severity].find((name) => name && name !== 'unknown');
  return NAMES.get(named?.toLowerCase() ?? '') ?? 'unknown';
}

/**
 * Returns the stage that keeps the lines that a chart counts as errors or worse.
 *
 * @param {boolean} hasLabel whether streams have the label `level`, which decides if no level was detected
 */
export function errorFilter(hasLabel) {
  const isError = `=~"(?i)${SPELLINGS.error}|${SPELLINGS.critical}"`;
  return `| detected_level${isError}${hasLabel ? ` or (detected_level=~"|unknown" and level${isError})` : ''}`;
}
