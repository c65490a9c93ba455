// The context of a line: the unfiltered lines before and after it, of its stream and pod, or of all that share some of its labels.

import { labelNames } from '../api/api.js';
import { keyOf, selectorOf } from '../api/lines.js';
import { LINES_MAX, Pager } from '../api/pager.js';
import { el, show } from '../base/dom.js';
import { isKeyword, quote } from '../base/logql.js';
import { modal } from '../base/popup.js';
import { fieldValue } from '../query/fields.js';
import { labelFilter, withFilters } from '../query/refine.js';
import { now } from '../time/now.js';
import { clock, writeTime } from '../time/time.js';
import { painted } from './paint.js';

/** Number of lines that a click adds, and that a request fetches. */
const STEP = 25;
const PAGE = 200;

/** How far the context reaches at first, and the factor by which a click extends that. */
const REACH_MS = 86400e3;
const FURTHER = 8;

/** The names under which agents store the pod. As metadata, it lets the pods of a workload share a stream. */
const POD_NAMES = ['pod', 'k8s_pod_name'];

/** @typedef {import('../api/lines.js').Line} Line */
/** @typedef {import('../api/lines.js').Labels} Labels */

/** @param {Line} listed the line as the query has left it */
export async function surround(listed) {
  const body = el('div', null, el('p', { class: 'quiet' }, 'Looking …'));
  const labels = el('div', { class: 'choice', role: 'group', 'aria-label': 'Labels that the lines share' });
  const { signal } = modal('Log context', [body], labels);
  try {
    // The stages of the query may have removed labels, such as the pod.
    const candidates = storedAs(listed, await linesAt(listed, queryOf(listed.stream, {}), signal));
    const line = candidates[0] ?? listed;
    const stream = Object.entries(line.stream).filter(([name]) => name !== 'detected_level');
    const pods = Object.entries(line.metadata).filter(([name]) => POD_NAMES.includes(name));
    const near = { from: line.ms - REACH_MS / 2, to: line.ms + REACH_MS / 2 };
    const further = await labelNames(near, selectorFor(Object.fromEntries(stream)), signal);
    // A selector also matches the streams that have more labels, such as those of other pods.
    const lacking = further.filter(
      (name) => !(name in line.stream || name in line.metadata || /^__|^detected_level$/.test(name)),
    );
    const shared = [...stream, ...pods];
    const kept = new Set(shared);
    let drawing = new AbortController();
    const draw = () => {
      drawing.abort();
      drawing = new AbortController();
      for (const [at, pair] of shared.entries()) buttons[at].setAttribute('aria-pressed', String(kept.has(pair)));
      const isOwnStream = stream.every((pair) => kept.has(pair));
      const wanted = [
        ...stream.filter((pair) => kept.has(pair)),
        ...(isOwnStream ? lacking.map((name) => [name, '']) : []),
      ];
      const query = queryOf(
        Object.fromEntries(wanted),
        Object.fromEntries(pods.filter((pair) => kept.has(pair))),
        line,
      );
      fill(body, line, candidates, query, kept.size < shared.length, AbortSignal.any([signal, drawing.signal]));
    };
    const title = 'Turn off a label to include the streams that differ in it';
    const buttons = shared.map((pair) => {
      const onclick = () => {
        if (!kept.delete(pair)) kept.add(pair);
        draw();
      };
      return el('button', { title, onclick }, pair.join(' '));
    });
    const widen = () => {
      kept.clear();
      draw();
    };
    show(labels, ...buttons, el('button', { onclick: widen }, 'All streams'));
    draw();
  } catch (error) {
    show(body, el('p', { class: 'problem' }, /** @type {Error} */ (error).message));
  }
}

/** Returns the selector of those labels that one can name. @param {Labels} labels @param {Line} [line] has a label of all streams */
function selectorFor(labels, line) {
  const named = Object.entries(labels).filter(([name]) => !isKeyword(name));
  const matchers = named.map(([name, value]) => `${name}=${quote(value)}`);
  const common = !line || 'service_name' in line.stream ? 'service_name' : Object.keys(line.stream)[0];
  return `{${[...(named.some(([, value]) => value) ? [] : [`${common}=~".+"`]), ...matchers].join(', ')}}`;
}

/** @param {Labels} labels @param {Labels} metadata @param {Line} [line] */
function queryOf(labels, metadata, line) {
  const tested = [...Object.entries(labels).filter(([name]) => isKeyword(name)), ...Object.entries(metadata)];
  const filters = tested.map(([name, value]) => labelFilter(name, value));
  return withFilters(selectorFor(labels, line), filters.join('\n'));
}

/** Returns the lines with the timestamp of `line`, in the order of the list. @param {Line} line @param {string} query @param {AbortSignal} signal */
async function linesAt({ ms, ns }, query, signal) {
  const pager = new Pager(query, { from: ms, to: ms + 1 }, 'backward', { start: ns, end: String(BigInt(ns) + 1n) });
  const lines = [];
  while (pager.hasMore) lines.push(...(await pager.next(LINES_MAX, signal)));
  return lines;
}

/** Returns those of the `stored` lines that a query may have turned into `listed`. @param {Line} listed @param {Line[]} stored */
function storedAs(listed, stored) {
  const parsed = Object.entries(listed.parsed);
  /** @type {((line: Line) => boolean)[]} */
  const tests = [
    (line) => keyOf(line) === keyOf(listed),
    (line) => line.text === listed.text,
    (line) => Object.entries(listed.metadata).every(([name, value]) => line.metadata[name] === value),
    ...parsed.map((pair) => (/** @type {Line} */ line) => fieldValue(line, pair[0]) === pair[1]),
  ];
  return tests.reduce((left, test) => (left.some(test) ? left.filter(test) : left), stored);
}

/**
 * Shows the lines of `query` around `line`.
 *
 * @param {HTMLElement} root @param {Line} line @param {Line[]} marked the lines that may be the chosen one
 * @param {string} query @param {boolean} isWide @param {AbortSignal} signal
 */
async function fill(root, line, marked, query, isWide, signal) {
  const keys = new Set(marked.map(keyOf));
  const rowsOf = (/** @type {Line[]} */ lines) => lines.map((each) => row(each, line, keys.has(keyOf(each)), isWide));
  const rows = el('ol', { class: 'around', 'aria-label': 'Lines before and after' });
  const newer = side(query, line, 'forward', (lines) => rows.prepend(...rowsOf(lines.toReversed())), signal);
  const older = side(query, line, 'backward', (lines) => rows.append(...rowsOf(lines)), signal);
  try {
    const own = await linesAt(line, query, signal);
    const at = own.findIndex((each) => keys.has(keyOf(each)));
    const caveat = own.length > LINES_MAX && 'So many lines have this timestamp that their order may differ.';
    show(rows, ...rowsOf(own.slice(at, at + 1)));
    show(root, caveat && el('p', { class: 'quiet' }, caveat), newer.element, rows, older.element);
    await Promise.all([newer.start(own.slice(0, Math.max(0, at)).toReversed()), older.start(own.slice(at + 1))]);
    const it = /** @type {HTMLElement | null} */ (rows.querySelector('[aria-current]'));
    it?.scrollIntoView({ block: 'center' });
    it?.focus({ preventScroll: true });
  } catch (error) {
    if (!signal.aborted) show(root, el('p', { class: 'problem' }, /** @type {Error} */ (error).message));
  }
}

/**
 * Returns the button that adds the lines on one side, with a note on how far it has looked.
 *
 * @param {string} query @param {Line} centre @param {'forward' | 'backward'} direction
 * @param {(lines: Line[]) => void} add takes lines, the nearest first @param {AbortSignal} signal
 */
function side(query, centre, direction, add, signal) {
  const isForward = direction === 'forward';
  const word = isForward ? 'newer' : 'older';
  const button = el('button', { disabled: true, onclick: () => more(true) }, 'Looking …');
  const note = el('span', { class: 'quiet', role: 'status' });
  /** The fetched lines that are not shown yet. @type {Line[]} */
  const waiting = [];
  /** The last fetched line. All lines of its timestamp have been fetched when a pager ends. */
  let last = centre;
  let reach = REACH_MS;
  const farEnd = () =>
    isForward ? Math.min(centre.ms + reach, Math.max(now(), last.ms) + 60e3) : Math.max(0, centre.ms - reach);
  let end = farEnd();
  const newPager = () =>
    isForward
      ? new Pager(query, { from: last.ms, to: end + 1 }, direction, { start: String(BigInt(last.ns) + 1n) })
      : new Pager(query, { from: end, to: last.ms + 1 }, direction, { end: last.ns });
  let pager = newPager();

  /** @param {boolean} mayExtend */
  async function more(mayExtend) {
    button.disabled = true;
    try {
      if (mayExtend && !waiting.length && !pager.hasMore) {
        reach *= FURTHER;
        end = farEnd();
        pager = newPager();
      }
      // One line more tells whether the button has any to add.
      while (waiting.length <= STEP && pager.hasMore) {
        waiting.push(...(await pager.next(PAGE, signal)));
        last = waiting.at(-1) ?? last;
      }
      add(waiting.splice(0, STEP));
      const isAtEnd = isForward ? end >= now() : end === 0;
      const until = isAtEnd ? '' : ` ${isForward ? 'up' : 'back'} to ${writeTime(Math.trunc(end / 1000) * 1000)}`;
      show(note, !waiting.length && `No ${word} lines${until}.`);
      const further = isAtEnd ? 'Look again' : `Look further ${isForward ? 'ahead' : 'back'}`;
      show(button, waiting.length ? `${isForward ? 'Newer' : 'Older'} lines` : further);
      button.hidden = !waiting.length && end === 0;
    } catch (error) {
      show(note, el('span', { class: 'problem' }, /** @type {Error} */ (error).message));
      show(button, 'Try again');
    }
    button.disabled = false;
  }

  /** @param {Line[]} ties the lines on this side that have the timestamp of `centre` */
  const start = (ties) => {
    waiting.push(...ties);
    return more(false);
  };
  return { element: el('p', { class: `further ${word}` }, button, note), start };
}

/** @param {Line} line @param {Line} centre @param {boolean} isMarked @param {boolean} isWide whether lines name their stream */
function row(line, centre, isMarked, isWide) {
  const { stream } = line;
  const differing = ['service_name', ...Object.keys(stream)].find((name) => stream[name] !== centre.stream[name]);
  const pod = POD_NAMES.map((name) => line.metadata[name]).find(Boolean);
  const source = differing ? stream[differing] : (pod ?? stream.service_name);
  return el(
    'li',
    { class: line.level, 'aria-current': isMarked || null, tabindex: isMarked && -1 },
    el('time', null, clock(line.ms)),
    isWide && el('small', { class: 'source', title: selectorOf(stream) }, source ?? ''),
    el('span', null, ...painted(line.text, [])),
  );
}
