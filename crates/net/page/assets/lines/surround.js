// The context of a line: the unfiltered lines before and after it, of its stream and pod, or of all that share some of its labels.

import { ask, nanos } from '../api/api.js';
import { quote } from '../query/logql.js';
import { el, show } from '../shell/dom.js';
import { modal } from '../shell/popup.js';
import { clock } from '../time/time.js';
import { keyOf, linesOf, selectorOf } from './lines.js';
import { painted } from './paint.js';

/** Number of lines loaded at a time. */
const STEP = 25;

/** Maximum time distance searched per request. */
const REACH_MS = 86400e3;

/** The names under which agents store the pod. As metadata, it lets the pods of a workload share a stream. */
const POD_NAMES = ['pod', 'k8s_pod_name'];

/** @typedef {import('./lines.js').Line} Line */

/** @param {Line} line */
export function surround(line) {
  const pods = POD_NAMES.filter((name) => name in line.metadata);
  const names = [...Object.keys(line.stream), ...pods];
  const kept = new Set(names);
  const body = el('div');
  const draw = () => {
    for (const [at, button] of buttons.entries()) button.setAttribute('aria-pressed', String(kept.has(names[at])));
    const labels = Object.entries(line.stream).filter(([name]) => kept.has(name));
    const filters = pods.filter((name) => kept.has(name)).map((name) => ` | ${name}=${quote(line.metadata[name])}`);
    const all = `{${names.includes('service_name') ? 'service_name' : names[0]}=~".+"}`;
    const selector = labels.length ? selectorOf(Object.fromEntries(labels)) : all;
    fill(body, line, selector + filters.join(''), kept.size < names.length);
  };
  const toggle = (/** @type {string} */ name) => {
    if (!kept.delete(name)) kept.add(name);
    draw();
  };
  const widen = () => {
    kept.clear();
    draw();
  };
  const title = 'Turn off a label to include the streams that differ in it';
  const buttons = names.map((name) =>
    el('button', { title, onclick: () => toggle(name) }, `${name} ${line.stream[name] ?? line.metadata[name]}`),
  );
  const all = el('button', { onclick: widen }, 'All streams');
  const labels = el(
    'div',
    { class: 'choice', role: 'group', 'aria-label': 'Labels that the lines share' },
    ...buttons,
    all,
  );
  modal('Log context', [body], labels);
  draw();
}

/** Shows the lines of `query` around `line`. @param {HTMLElement} root @param {Line} line @param {string} query @param {boolean} isWide */
function fill(root, line, query, isWide) {
  const rows = el('ol', { class: 'around', 'aria-label': 'Lines before and after' }, row(line, line, isWide));
  const newer = el('button', { onclick: () => more('forward') }, 'Newer lines');
  const older = el('button', { onclick: () => more('backward') }, 'Older lines');
  const edges = { forward: line, backward: line };
  /** Keys of the lines shown, to deduplicate lines with the same timestamp. */
  const known = new Set([keyOf(line)]);

  /** @param {'forward' | 'backward'} direction */
  async function more(direction) {
    const button = direction === 'forward' ? newer : older;
    const edge = edges[direction];
    button.disabled = true;
    try {
      const times =
        direction === 'forward'
          ? { start: edge.ns, end: nanos(edge.ms + REACH_MS) }
          : { start: nanos(edge.ms - REACH_MS), end: String(BigInt(edge.ns) + 1n) };
      const answer = await ask('loki/api/v1/query_range', { query, ...times, direction, limit: STEP + 1 });
      const found = linesOf(answer.data.result).filter((each) => !known.has(keyOf(each)));
      for (const each of found) known.add(keyOf(each));
      const added = found.map((each) => row(each, line, isWide));
      if (direction === 'forward') rows.prepend(...added);
      else rows.append(...added);
      edges[direction] = (direction === 'forward' ? found[0] : found.at(-1)) ?? edge;
      button.disabled = found.length === 0;
      if (!found.length) button.textContent = direction === 'forward' ? 'No newer lines' : 'No older lines';
    } catch (error) {
      show(button, `${/** @type {Error} */ (error).message} Try again`);
      button.disabled = false;
    }
  }

  show(root, newer, rows, older);
  const it = /** @type {HTMLElement} */ (rows.firstElementChild);
  Promise.all([more('forward'), more('backward')]).then(() => {
    it.scrollIntoView({ block: 'center' });
    it.focus({ preventScroll: true });
  });
}

/** @param {Line} line @param {Line} centre @param {boolean} isWide whether lines name their stream */
function row(line, centre, isWide) {
  const isIt = line === centre;
  const { stream } = line;
  const differing = ['service_name', ...Object.keys(stream)].find((name) => stream[name] !== centre.stream[name]);
  const pod = POD_NAMES.map((name) => line.metadata[name]).find(Boolean);
  const source = differing ? stream[differing] : (pod ?? stream.service_name);
  return el(
    'li',
    { class: line.level, 'aria-current': isIt || null, tabindex: isIt && -1 },
    el('time', null, clock(line.ms)),
    isWide && el('small', { class: 'source', title: selectorOf(stream) }, source ?? ''),
    el('span', null, ...painted(line.text, [])),
  );
}
