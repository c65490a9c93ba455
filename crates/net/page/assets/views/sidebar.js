// The side list of labels and fields. Each unfolds to its most frequent values in the whole time range.

import { detectedFields, resolveField } from '../api/api.js';
import { countLines, hasTooManyValues } from '../api/counts.js';
import { sent } from '../api/query.js';
import { el, show } from '../base/dom.js';
import { needsWholeRange } from '../base/logql.js';
import { count, several, short } from '../base/numbers.js';
import { columnOf } from '../lines/table.js';
import { isBound, namesIn } from '../query/fields.js';
import { writeSpan } from '../time/time.js';

/** @typedef {import('../api/lines.js').Line} Line */
/** @typedef {import('../query/refine.js').Field & { values?: number, about?: string }} Field */
/** @typedef {{ query: string, span: import('../time/time.js').Span, signal: AbortSignal, actions: import('../query/refine.js').Actions }} Search */

/** Number of values that a field shows. */
const VALUES_MAX = 5;

/** The server estimates the number of a field's values from this number on. */
const ESTIMATED_FROM = 1024;

/** The fields of a slow search are detected within this time of its first line. */
const NEAR_MS = 3600e3;

/** Number of lines whose fields count as common. */
const NEWEST = 50;

/** Number of fields that unfold by themselves, and the most values that they may have. */
const UNFOLDED = 3;
const FEW = 20;

/** Whether the user has unfolded or folded a field, by its name. @type {Map<string, boolean>} */
const chosen = new Map();

/**
 * @param {HTMLElement} root @param {Search} search @param {Line[]} lines
 * @param {boolean} isCheap whether fields may unfold by themselves, which runs the query again for each
 * @param {boolean} [isWhole] whether to detect the fields in the whole time range
 */
export async function sidebar(root, search, lines, isCheap, isWhole = isCheap || needsWholeRange(search.query)) {
  const streams = [...new Set(lines.map((line) => line.stream))];
  /** @type {Field[]} */
  const labels = [...new Set(streams.flatMap(Object.keys))].sort().map((name) => ({ name }));
  // A search that has needed slices would time out as a whole.
  const { from, to } = search.span;
  const near = { from: Math.max(from, lines[0].ms - NEAR_MS), to: Math.min(to, lines[0].ms + NEAR_MS) };
  const isPart = !isWhole && (near.from > from || near.to < to);
  const { detected, isSample } = await fieldsIn(isPart ? { ...search, span: near } : search);
  // A label stands for the field of its name, wherever else lines have that.
  const fields = detected.filter(({ name }) => labels.every((label) => label.name !== name));
  // The fields of the first lines go first, because prose with a `=` yields many rare ones.
  const common = new Set(namesIn(lines.slice(0, NEWEST)));
  fields.sort((a, b) => Number(common.has(b.name)) - Number(common.has(a.name)) || a.name.localeCompare(b.name));
  const telling = [
    ...labels.filter(({ name }) => name === 'service_name' && new Set(streams.map((stream) => stream[name])).size > 1),
    // The levels are below the chart.
    ...fields.filter(
      ({ name, values = 0 }) => common.has(name) && values > 1 && values <= FEW && !name.endsWith('level'),
    ),
  ].slice(0, isCheap ? UNFOLDED : 0);
  const widen = () => {
    show(scope, 'Counting …');
    sidebar(root, search, lines, isCheap, true).catch((error) =>
      show(scope, covered, ' ', el('span', { class: 'problem' }, error.message)),
    );
  };
  const covered = `In ${isSample ? 'a sample of ' : ''}${isPart ? `a part of the time range, ${writeSpan(near)}.` : 'the whole time range'}`;
  const scope = el(
    'p',
    { class: 'scope' },
    covered,
    ' ',
    isPart && el('button', { class: 'plain', onclick: widen }, 'Use the whole range'),
  );
  const entries = (/** @type {Field[]} */ group) =>
    group.map((field) => entry(field, search, chosen.get(field.name) ?? telling.includes(field)));
  show(
    root,
    el('h2', null, 'Labels'),
    el('p', { class: 'scope' }, `Of ${several(lines.length, 'loaded line')}`),
    ...entries(labels),
    // A part without fields says nothing about the rest.
    ...(fields.length || isPart ? [el('h2', null, 'Fields'), scope, ...entries(fields)] : []),
  );
}

/**
 * Returns the fields that the server detects in the range, each once.
 *
 * @param {Search} search @returns {Promise<{ detected: Field[], isSample: boolean }>}
 */
async function fieldsIn({ query, span, signal }) {
  const { text } = sent(query, span);
  const { fields, isSample } = await detectedFields(text, span, signal);
  const naming = fields
    .filter(({ label }) => !label.startsWith('__') && !isBound(label))
    .map(async ({ label: name, cardinality: values }) => {
      // Such a name is a further place of a stored field, unless a stage has created the label.
      const found = name.endsWith('_extracted') ? await resolveField(text, { name }, undefined, signal) : null;
      return { name: found?.field ?? name, values, about: values >= ESTIMATED_FROM ? '≈' : isSample ? '≥' : '' };
    });
  // The values of several places overlap, so their number is unknown.
  const byName = Map.groupBy(await Promise.all(naming), ({ name }) => name);
  return { detected: [...byName].map(([name, places]) => (places.length > 1 ? { name } : places[0])), isSample };
}

/** @param {Field} field @param {Search} search @param {boolean} open */
function entry(field, search, open) {
  const { name, values, about } = field;
  const body = el('div', null, el('small', null, 'Counting …'));
  const number = values !== undefined && el('small', null, `${about}${short(values)} value${values === 1 ? '' : 's'}`);
  const summary = el('summary', { title: name, onclick: () => chosen.set(name, !details.open) }, number, name);
  const uses = el(
    'div',
    { class: 'do' },
    el('button', { 'aria-label': `Top values of ${name}`, onclick: () => search.actions.top(field) }, 'Top values'),
    el('button', { 'aria-label': `Count by ${name}`, onclick: () => search.actions.split(name) }, 'Count by'),
    el(
      'button',
      { 'aria-label': `Column ${name}`, onclick: () => search.actions.toggleColumn(columnOf(name)) },
      'Column',
    ),
  );
  const details = el('details', { open }, summary, body, uses);
  const fill = () =>
    topValues(field, search).then(
      (rows) => show(body, ...rows),
      (error) =>
        show(
          body,
          hasTooManyValues(error)
            ? el('small', null, 'Too many values to count')
            : el('p', { class: 'problem' }, error.message),
        ),
    );
  details.addEventListener('toggle', fill, { once: true });
  return details;
}

/** @param {Field} field @param {Search} search */
async function topValues(field, { query, span, signal, actions }) {
  const { name } = field;
  const found = await resolveField(sent(query, span).text, field, undefined, signal);
  const counted = await countLines(found.query, span, signal, found.label, VALUES_MAX + 1);
  const top = counted.filter(({ value }) => value).slice(0, VALUES_MAX);
  if (!top.length) return [el('small', null, 'No values')];
  const rows = top.map(({ value, lines }) => {
    const include = el(
      'button',
      { title: `Filter for ${name} ${value}`, onclick: () => actions.filter(field, value, true) },
      el('span', null, value),
      el('small', null, count(lines)),
    );
    include.style.setProperty('--share', `${(100 * lines) / top[0].lines}%`);
    const title = `Filter out ${name} ${value}`;
    const exclude = () => actions.filter(field, value, false);
    return el('div', { class: 'top' }, include, el('button', { title, 'aria-label': title, onclick: exclude }, '−'));
  });
  return [el('p', { class: 'scope' }, 'Lines in the whole time range'), ...rows];
}
