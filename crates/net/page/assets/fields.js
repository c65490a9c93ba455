// Extracts the fields of a JSON or logfmt line, named as the `json` and `logfmt` stages name them.

/** @typedef {{ name: string, value: string, canFilter: boolean }} Field */
/** @typedef {{ parser: 'json' | 'logfmt' | '', fields: Field[] }} Found */

/** Maximum number of fields. Lines have more only by accident. */
const FIELDS_MAX = 500;

/** @param {string} text @returns {Found} */
export function fieldsOf(text) {
  const trimmed = text.trim();
  if (trimmed.startsWith('{')) {
    try {
      /** @type {Field[]} */
      const fields = [];
      flatten(JSON.parse(trimmed), '', fields);
      return { parser: 'json', fields };
    } catch {
      // Not valid JSON after all.
    }
  }
  const fields = logfmt(trimmed);
  return fields.length ? { parser: 'logfmt', fields } : { parser: '', fields: [] };
}

/** @param {Record<string, unknown>} object @param {string} prefix @param {Field[]} out */
function flatten(object, prefix, out) {
  for (const [key, value] of Object.entries(object)) {
    if (out.length >= FIELDS_MAX) return;
    const name = prefix ? `${prefix}_${clean(key)}` : clean(key).replace(/^(?=\d)/, '_');
    if (value !== null && typeof value === 'object' && !Array.isArray(value)) {
      flatten(/** @type {Record<string, unknown>} */ (value), name, out);
    } else {
      // The `json` stage skips arrays and nulls.
      const canFilter = !Array.isArray(value) && value !== null;
      out.push({ name, value: typeof value === 'string' ? value : JSON.stringify(value), canFilter });
    }
  }
}

/** @param {string} name */
function clean(name) {
  return name.replace(/[^A-Za-z0-9_]/g, '_');
}

/** @param {string} text @returns {Field[]} */
function logfmt(text) {
  const pair = /([^\s="]+)=("(?:[^"\\]|\\.)*"|[^\s"]*)(?=\s|$)/g;
  const pairs = [...text.matchAll(pair)].slice(0, FIELDS_MAX);
  // Prose with a stray `=` is not logfmt.
  const covered = pairs.reduce((sum, match) => sum + match[0].length + 1, 0);
  if (!pairs.length || covered * 2 < text.length) return [];
  return pairs.map(([, name, value]) => ({
    name: clean(name).replace(/^(?=\d)/, '_'),
    value: value.startsWith('"') ? unescaped(value) : value,
    canFilter: true,
  }));
}

/** @param {string} literal */
function unescaped(literal) {
  try {
    return String(JSON.parse(literal));
  } catch {
    return literal.slice(1, -1);
  }
}
