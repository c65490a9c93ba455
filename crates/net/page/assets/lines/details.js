// Details of an expanded line: its fields, each with actions.

import { isMatch } from '../api/lines.js';
import { copy, el } from '../base/dom.js';
import { fieldsOf } from '../query/fields.js';
import { precise } from '../time/time.js';
import { plain } from './paint.js';
import { columnOf } from './table.js';

/** @typedef {import('../api/lines.js').Line} Line */
/** @typedef {import('../query/refine.js').Actions} Actions */

/** A search takes 8 KiB, with the name of the field. */
const FILTERED_BYTES_MAX = 8000;

const GROUPS = { line: 'Parsed fields', metadata: 'Structured metadata', stream: 'Indexed labels' };

/** @param {Line} line @param {Actions} actions @param {() => string} link returns the link to this line */
export function details(line, actions, link) {
  const bodies = Object.entries(GROUPS).map(([origin, title]) => {
    const fields = fieldsOf(line).filter((field) => field.origin === origin);
    const head = el('tr', null, el('th', { colspan: 3, scope: 'rowgroup' }, title));
    const all = fields.flatMap((field) => rows(field, actions, isMatch(line)));
    return fields.length > 0 && el('tbody', null, head, ...all);
  });
  /** @param {string} title @param {() => string} text */
  const copier = (title, text) => {
    const button = el('button', { onclick: () => copy(button, text()) }, title);
    return button;
  };
  return el(
    'div',
    { class: 'details' },
    el(
      'div',
      { class: 'actions' },
      el('time', null, precise(line.ns)),
      el('button', { onclick: async () => (await import('./surround.js')).surround(line) }, 'Show context'),
      copier('Copy line', () => plain(line.text)),
      copier('Copy as JSON', () => JSON.stringify(asObject(line), null, 2)),
      copier('Copy link to line', link),
    ),
    el('table', null, ...bodies),
  );
}

/** Converts a line to its JSON Lines representation. @param {Line} line */
export function asObject(line) {
  const timestamp = `${new Date(line.ms).toISOString().slice(0, 20)}${line.ns.slice(-9)}Z`;
  const metadata = Object.keys(line.metadata).length ? line.metadata : undefined;
  return { timestamp, line: line.text, labels: line.stream, metadata };
}

/**
 * Returns a row for each value of a field.
 *
 * @param {import('../query/fields.js').Field} field @param {Actions} actions
 * @param {boolean} isTested false for a context line, which skips all filters
 */
function rows(field, actions, isTested) {
  const { name, values } = field;
  const isOwn = name.startsWith('__');
  /** @param {string} title @param {string} about @param {() => void} onclick */
  const button = (title, about, onclick) => el('button', { onclick, 'aria-label': `${title} ${about}` }, title);
  const ofField = [
    !isOwn && button('Top values', `of ${name}`, () => actions.top(field)),
    !isOwn && button('Count by', name, () => actions.split(name)),
    button(actions.columns().includes(columnOf(name)) ? 'Remove column' : 'Add column', name, () =>
      actions.toggleColumn(columnOf(name)),
    ),
  ];
  return [...new Set(values)].map((value, at) => {
    const canFilter =
      isTested && !isOwn && new TextEncoder().encode(JSON.stringify(value)).length <= FILTERED_BYTES_MAX;
    return el(
      'tr',
      null,
      el('th', { scope: 'row' }, name),
      el('td', null, value || el('i', null, 'empty')),
      el(
        'td',
        { class: 'do' },
        canFilter && button('Filter for', `${name} ${value}`, () => actions.filter(field, value, true)),
        canFilter && button('Filter out', `${name} ${value}`, () => actions.filter(field, value, false)),
        ...(at === 0 ? ofField : []),
      ),
    );
  });
}
