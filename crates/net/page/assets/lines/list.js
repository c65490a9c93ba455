// Virtualized list of lines: only the visible rows are in the document. Rows have a default height or a measured one,
// and are positioned by the sum of the heights above them. The list scrolls with the window.

import { isMatch, telling } from '../api/lines.js';
import { announce, el, show } from '../base/dom.js';
import { hasStage } from '../base/logql.js';
import { settings } from '../base/settings.js';
import { searched } from '../query/marks.js';
import { read } from '../query/state.js';
import { clock } from '../time/time.js';
import { messageOf } from './message.js';
import { collapsed, excerpt, hasMatch, painted, plain } from './paint.js';
import { cells, heads, measured } from './table.js';

/** @typedef {import('../api/lines.js').Line} Line */

/** Number of rows rendered beyond each edge of the window. */
const SPARE = 12;

export class List {
  /**
   * @param {HTMLElement} root
   * @param {HTMLElement} head receives the names of the columns
   * @param {(line: Line, index: number) => Node} details renders the details of an expanded line
   * @param {() => void} atEnd called when the last lines become visible
   * @param {(name: string) => void} removeColumn
   */
  constructor(root, head, details, atEnd, removeColumn) {
    this.root = root;
    this.head = head;
    this.removeColumn = removeColumn;
    /** The fields of the table. Without any, whole lines are shown. @type {string[]} */
    this.names = [];
    /** @type {import('./table.js').Column[]} */
    this.columns = [];
    this.details = details;
    this.atEnd = atEnd;
    /** @type {Line[]} */
    this.lines = [];
    /** @type {string[]} */
    this.marked = [];
    /** Whether the query has written the texts, which are then shown as they are. */
    this.isFormatted = false;
    /** @type {Set<Line>} */
    this.open = new Set();
    /** @type {WeakMap<Line, number>} */
    this.heights = new WeakMap();
    /** @type {Map<Line, HTMLElement>} */
    this.rows = new Map();
    /** Top offset of each row, followed by the total height. */
    this.tops = new Float64Array(1);
    this.rowHeight = 22;
    /** The row with the keyboard cursor. @type {Line | null} */
    this.current = null;
    /** @type {string | null} */
    this.source = null;
    /** Called when a line has been opened or closed. */
    this.toggled = () => {};
    this.planned = 0;
    this.resized = new ResizeObserver((entries) => this.measure(entries));
    addEventListener('scroll', () => this.plan(), { passive: true });
    let width = innerWidth;
    addEventListener('resize', () => {
      // On phones the height changes whenever the address bar appears or hides. That needs no new layout.
      if (width === innerWidth) return this.plan();
      width = innerWidth;
      this.relayout();
    });
    root.addEventListener('keydown', (event) => this.key(event));
  }

  /** Replaces the lines. @param {Line[]} lines @param {string} query the one that has found them */
  set(lines, query) {
    this.marked = searched(query, read(location.search).stages);
    this.isFormatted = hasStage(query, 'line_format');
    this.open.clear();
    this.toggled = () => {};
    this.current = null;
    this.lines = lines;
    this.relayout();
  }

  /** @param {string[]} names */
  setColumns(names) {
    if (String(names) === String(this.names)) return;
    this.names = names;
    this.relayout();
  }

  /** Adds further lines at the end. @param {Line[]} lines */
  append(lines) {
    this.lines = this.lines.concat(lines);
    this.layout();
    this.plan();
  }

  /**
   * Adds newer lines at the top and truncates the list to `most`. Rows that the user is reading stay in place.
   *
   * @param {Line[]} lines @param {number} most
   */
  prepend(lines, most) {
    const selection = getSelection();
    const isSelected = selection?.isCollapsed === false && this.root.contains(selection.anchorNode);
    const isRead =
      this.root.getBoundingClientRect().top < 0 || isSelected || this.root.querySelector('.open, :focus-visible');
    const before = this.root.offsetHeight;
    const wasEmpty = !this.lines.length;
    this.lines = lines.concat(this.lines).slice(0, most);
    if (wasEmpty) return this.relayout();
    this.layout();
    if (isRead) scrollBy(0, this.tops[Math.min(lines.length, this.lines.length)] || this.root.offsetHeight - before);
    this.draw();
  }

  /** Discards all measurements, after a change of width, wrapping or columns. */
  relayout() {
    this.heights = new WeakMap();
    this.forget();
    this.root.classList.toggle('wrap', settings.wrap === 'wrap');
    this.columns = measured(this.names, this.lines);
    show(this.head, ...(this.columns.length && this.lines.length ? heads(this.columns, this.removeColumn) : []));
    const probe = el(
      'div',
      { class: 'row' },
      el('div', { class: 'line' }, el('time', null, '0'), el('span', { class: 'text' }, 'x')),
    );
    this.root.append(probe);
    this.rowHeight = probe.getBoundingClientRect().height || 22;
    probe.remove();
    this.layout();
    this.draw();
  }

  layout() {
    const { lines, heights, rowHeight } = this;
    this.tops = new Float64Array(lines.length + 1);
    for (let at = 0; at < lines.length; at += 1)
      this.tops[at + 1] = this.tops[at] + (heights.get(lines[at]) ?? rowHeight);
    this.root.style.height = `${this.tops[lines.length]}px`;
    // Only the times of other days have a date. The table needs one width for all.
    const times = [lines[0], lines.at(-1)].map((line) => (line ? clock(line.ms).length : 0));
    this.root.parentElement?.style.setProperty('--time', this.columns.length ? `${Math.max(...times)}ch` : 'auto');
    const hasCritical = lines.some(({ level }) => level === 'critical');
    this.root.parentElement?.style.setProperty('--level', hasCritical ? '8ch' : '5ch');
    const source = this.columns.length ? null : telling(lines);
    if (source !== this.source) {
      this.source = source;
      this.forget();
    }
  }

  /** Removes all rows, so that the next draw recreates them. */
  forget() {
    for (const row of this.rows.values()) {
      this.resized.unobserve(row);
      row.remove();
    }
    this.rows.clear();
  }

  plan() {
    this.planned ||= requestAnimationFrame(() => {
      this.planned = 0;
      this.draw();
    });
  }

  /** Returns the index of the row at this offset from the top. @param {number} y */
  indexAt(y) {
    let [low, high] = [0, this.lines.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.tops[middle + 1] <= y) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  draw() {
    const top = -this.root.getBoundingClientRect().top;
    const first = Math.max(0, this.indexAt(Math.max(0, top)) - SPARE);
    const last = Math.min(this.lines.length, this.indexAt(top + innerHeight) + 1 + SPARE);
    const indexes = Array.from({ length: last - first }, (_, at) => first + at);
    // Keep the focused row, or the keyboard focus would be lost. It moves like the others, or it would cover one.
    if (this.current && this.rows.get(this.current)?.contains(document.activeElement)) {
      const at = this.lines.indexOf(this.current);
      if (at >= last) indexes.push(at);
      else if (at >= 0 && at < first) indexes.unshift(at);
    }
    const wanted = new Set(indexes.map((at) => this.lines[at]));
    for (const [line, row] of this.rows) {
      if (wanted.has(line)) continue;
      this.resized.unobserve(row);
      row.remove();
      this.rows.delete(line);
    }
    // Keep the rows in order in the document too, for screen readers.
    let place = this.root.firstElementChild;
    for (const at of indexes) {
      const line = this.lines[at];
      let row = this.rows.get(line);
      if (!row) {
        row = this.row(line, at);
        this.rows.set(line, row);
        // In a narrow window, the cells of a table wrap.
        if (settings.wrap || this.columns.length || this.open.has(line)) this.resized.observe(row);
      }
      if (row === place) place = place.nextElementSibling;
      else this.root.insertBefore(row, place);
      row.style.transform = `translateY(${this.tops[at]}px)`;
      row.setAttribute('aria-posinset', String(at + 1));
      row.setAttribute('aria-setsize', String(this.lines.length));
    }
    if (last === this.lines.length && last > 0 && this.root.offsetParent) this.atEnd();
  }

  /** @param {ResizeObserverEntry[]} entries */
  measure(entries) {
    let changed = false;
    for (const { target } of entries) {
      const line = [...this.rows].find(([, row]) => row === target)?.[0];
      const height = target.getBoundingClientRect().height;
      if (!line || !height || Math.abs((this.heights.get(line) ?? this.rowHeight) - height) < 0.5) continue;
      this.heights.set(line, height);
      changed = true;
    }
    if (!changed) return;
    this.layout();
    this.draw();
  }

  /** @param {Line} line @param {number} index */
  row(line, index) {
    const isOpen = this.open.has(line);
    const source = this.source && el('span', { class: 'source', title: this.source }, line.stream[this.source] ?? '');
    const isWhole = Boolean(settings.wrap) || isOpen;
    const isCurrent = this.current ? this.current === line : index === 0;
    const head = el(
      'div',
      {
        class: 'line',
        role: 'button',
        tabindex: isCurrent ? 0 : -1,
        'aria-expanded': isOpen,
        onclick: () => this.click(line),
        onfocus: () => (this.current = line),
      },
      el('time', null, clock(line.ms)),
      el('span', { class: 'level' }, line.level === 'unknown' ? '' : line.level),
      source,
      ...(this.columns.length
        ? cells(line, this.columns, this.marked, isWhole, isOpen)
        : [this.text(line, isWhole, isOpen)]),
    );
    const classes = `row ${line.level}${isOpen ? ' open' : ''}${isMatch(line) ? '' : ' context'}`;
    return el('li', { class: classes }, head, isOpen && this.details(line, index));
  }

  /**
   * Renders a line, which is as stored once it is open. Its metadata follows it, since the line of a document may be no more than a title.
   *
   * @param {Line} line @param {boolean} hasBreaks @param {boolean} isOpen
   */
  text(line, hasBreaks, isOpen) {
    const { marked } = this;
    if (isOpen) return el('span', { class: 'text' }, ...painted(line.text, marked));
    const own = Object.entries(line.metadata).filter(([name]) => name !== 'detected_level' && !name.startsWith('__'));
    const { message, rest } = settings.raw || this.isFormatted ? { message: line.text, rest: '' } : messageOf(line);
    const quiet = (rest && `  ${rest}`) + own.map(([name, value]) => ` ${name}=${value}`).join('');
    const found = hasMatch(message + quiet, marked) ? '' : excerpt(line, marked);
    return el('span', { class: 'text' }, ...collapsed(message, quiet + (found && `  ${found}`), marked, hasBreaks));
  }

  /** @param {Line} line */
  click(line) {
    // Do not toggle while the user is selecting text.
    if (getSelection()?.isCollapsed === false) return;
    this.toggle(line);
  }

  /** @param {Line} line */
  toggle(line) {
    if (this.open.has(line)) this.open.delete(line);
    else this.open.add(line);
    this.current = line;
    this.heights.delete(line);
    this.rows.get(line)?.remove();
    this.rows.delete(line);
    this.layout();
    this.draw();
    this.focus(line);
    this.toggled();
  }

  /** @param {Line} line */
  focus(line) {
    const head = /** @type {HTMLElement | null} */ (this.rows.get(line)?.querySelector('.line') ?? null);
    for (const row of this.rows.values()) row.querySelector('.line')?.setAttribute('tabindex', '-1');
    head?.setAttribute('tabindex', '0');
    head?.focus({ preventScroll: true });
  }

  /** Moves the keyboard cursor. @param {number} by */
  move(by) {
    if (!this.lines.length) return;
    const at = this.current ? this.lines.indexOf(this.current) : -1;
    const to = Math.max(0, Math.min(this.lines.length - 1, at + by));
    const line = this.lines[to];
    this.current = line;
    const top = this.root.getBoundingClientRect().top;
    const [begin, end] = [this.tops[to] + top, this.tops[to + 1] + top];
    const covered =
      Math.max(0, document.querySelector('header')?.getBoundingClientRect().bottom ?? 0) + this.head.offsetHeight;
    if (begin < covered) scrollBy(0, begin - covered - 8);
    else if (end > innerHeight) scrollBy(0, Math.min(end - innerHeight + 8, begin - covered));
    this.draw();
    this.focus(line);
  }

  /** @param {KeyboardEvent} event */
  key(event) {
    const target = /** @type {HTMLElement} */ (event.target);
    if (!target.classList.contains('line') || event.ctrlKey || event.metaKey || event.altKey) return;
    const page = Math.max(1, Math.floor(innerHeight / this.rowHeight) - 8);
    const steps = {
      ArrowDown: 1,
      j: 1,
      ArrowUp: -1,
      k: -1,
      PageDown: page,
      PageUp: -page,
      Home: -Infinity,
      End: Infinity,
    };
    const step = steps[/** @type {keyof typeof steps} */ (event.key)];
    if (step) this.move(step);
    else if ((event.key === 'Enter' || event.key === ' ') && this.current) this.toggle(this.current);
    else if (event.key === 'Escape' && this.current && this.open.has(this.current)) this.toggle(this.current);
    else if (event.key === 'c' && this.current) {
      navigator.clipboard?.writeText(plain(this.current.text)).then(
        () => announce('Line copied'),
        () => {},
      );
    } else return;
    event.preventDefault();
  }
}
