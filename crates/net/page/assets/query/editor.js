// The LogQL editor: a text area over a highlighted copy of its text, with a completion menu below the caret and errors
// below their position.

import { announce, byId, el, show } from '../base/dom.js';
import { tokens } from '../base/logql.js';
import { complete, matching } from './complete.js';
import { isPlain } from './words.js';

/** Debounce delay before requesting completions. */
const PAUSE_MS = 90;

/** The least height of a keyboard on the screen, in pixels. */
const KEYBOARD_MIN = 150;

export class Editor {
  /** @param {{ span: () => import('../time/time.js').Span, run: () => void, changed: () => void, leave: () => void }} page */
  constructor(page) {
    this.page = page;
    this.area = byId('query', HTMLTextAreaElement);
    this.copy = byId('painted', HTMLElement);
    this.menu = byId('completion', HTMLElement);
    this.problem = byId('problem', HTMLElement);
    /** @type {import('./complete.js').Choice[]} */
    this.choices = [];
    /** A choice replaces the text from this offset to the caret, and this many characters after it. */
    this.from = 0;
    this.after = 0;
    this.at = 0;
    /** Whether an arrow key has selected a choice. Only then does Enter accept it instead of running the query. */
    this.hasChosen = false;
    this.asked = 0;
    this.timer = 0;
    this.area.addEventListener('input', () => {
      // After typing, Enter runs the query instead of accepting an earlier selection.
      this.hasChosen = false;
      this.clear();
      page.changed();
      // New choices take a request. Meanwhile, a key must not take one that no longer fits the text.
      this.offer(this.choices, this.from);
      this.suggest(PAUSE_MS);
    });
    this.area.addEventListener('keydown', (event) => this.key(event));
    this.area.addEventListener('blur', () => this.close());
    this.area.addEventListener('click', () => this.close());
    // The choices are for the place of the caret.
    this.area.addEventListener(
      'keyup',
      ({ key }) => ['ArrowLeft', 'ArrowRight', 'Home', 'End'].includes(key) && this.close(),
    );
  }

  get value() {
    return this.area.value;
  }

  set value(text) {
    if (text !== this.area.value) this.area.value = text;
    this.close();
    this.clear();
  }

  /** @param {number} [wrong] offset of an error */
  paint(wrong = -1) {
    const text = this.area.value;
    /** @type {(Node | string)[]} */
    const out = [];
    let last = 0;
    for (const token of isPlain(text) ? [] : tokens(text)) {
      out.push(text.slice(last, token.start));
      const isWrong = wrong >= token.start && wrong < token.end;
      out.push(el('span', { class: `${token.kind}${isWrong ? ' wrong' : ''}` }, token.text));
      last = token.end;
    }
    out.push(text.slice(last));
    if (wrong >= text.trimEnd().length) out.push(el('span', { class: 'wrong' }, '\u00a0'));
    // A trailing line feed is rendered only if something follows it.
    show(this.copy, ...out, '\n');
  }

  /** Shows an error at its position. @param {string} text @param {number | null} offset */
  complain(text, offset) {
    this.paint(offset ?? -1);
    show(this.problem, el('span', null, text));
    this.problem.hidden = false;
    this.area.setAttribute('aria-invalid', 'true');
    const place = this.copy.querySelector('.wrong');
    this.problem.classList.toggle('placed', place !== null);
    const left = (place?.getBoundingClientRect().left ?? 0) - this.problem.getBoundingClientRect().left;
    this.problem.style.setProperty('--place', `${Math.max(0, Math.min(left, this.problem.clientWidth - 12))}px`);
    this.problem.style.setProperty(
      '--shift',
      `${Math.max(0, Math.min(left - 12, this.problem.clientWidth - (this.problem.firstElementChild?.scrollWidth ?? 0) - 24))}px`,
    );
  }

  /** Offers another query below the error. @param {string} text @param {string} query @param {() => void} run */
  advise(text, query, run) {
    if (this.problem.hidden) show(this.problem);
    this.problem.hidden = false;
    const button = el('button', { class: 'plain', onclick: run }, el('code', null, query));
    this.problem.append(el('small', { class: 'hint' }, `${text} Try `, button));
  }

  clear() {
    this.paint();
    this.problem.classList.remove('placed');
    this.problem.hidden = true;
    this.area.removeAttribute('aria-invalid');
  }

  /** @param {number} pause */
  suggest(pause) {
    clearTimeout(this.timer);
    // A list of all fields after every space would be in the way.
    const isBetweenWords = isPlain(this.value) && this.value[this.area.selectionStart - 1] === ' ';
    this.timer = setTimeout(() => (isBetweenWords ? this.close() : this.look()), pause);
  }

  async look() {
    const { selectionStart: caret, selectionEnd, value } = this.area;
    const completion = caret === selectionEnd ? complete(value, caret, this.page.span()) : null;
    this.asked += 1;
    const asked = this.asked;
    if (!completion) return this.close();
    const choices = await Promise.resolve(completion.choices).catch(() => []);
    // Discard the result if a newer one was asked for, or the user has left.
    if (asked !== this.asked || document.activeElement !== this.area) return;
    this.after = completion.after ?? 0;
    this.offer(choices, completion.from);
  }

  /**
   * Shows the choices that fit the text between `from` and the caret.
   *
   * @param {import('./complete.js').Choice[]} choices @param {number} from
   */
  offer(choices, from) {
    const caret = this.area.selectionStart;
    // A slow answer must not undo a selection from the previous choices.
    const chosen = this.hasChosen && this.choices[this.at]?.text;
    this.choices = caret < from ? [] : matching(choices, this.value.slice(from, caret));
    const at = this.choices.findIndex(({ text }) => text === chosen);
    this.from = from;
    this.at = Math.max(0, at);
    this.hasChosen = at >= 0;
    this.draw();
  }

  draw() {
    const { choices, menu } = this;
    menu.hidden = !choices.length;
    if (!choices.length) return this.area.removeAttribute('aria-activedescendant');
    const items = choices.map((choice, at) =>
      el(
        'li',
        {
          id: `option${at}`,
          role: 'option',
          'aria-selected': at === this.at,
          // A finger sends this only for a tap, and so can scroll the list.
          onmousedown: (/** @type {Event} */ event) => {
            event.preventDefault();
            this.take(choice);
          },
        },
        el('span', null, choice.text),
        choice.about && el('small', null, choice.about),
      ),
    );
    show(menu, ...items);
    this.area.setAttribute('aria-activedescendant', `option${this.at}`);
    items[this.at].scrollIntoView({ block: 'nearest' });
    const box = /** @type {HTMLElement} */ (menu.parentElement).getBoundingClientRect();
    const caret = this.place(this.from);
    menu.style.left = `${Math.max(0, Math.min(caret.left - box.left, box.width - menu.offsetWidth))}px`;
    menu.style.top = `${caret.bottom - box.top + 4}px`;
  }

  /** Returns the screen position of a character. @param {number} offset */
  place(offset) {
    const range = document.createRange();
    const walker = document.createTreeWalker(this.copy, NodeFilter.SHOW_TEXT);
    for (let node = walker.nextNode(); node; node = walker.nextNode()) {
      const length = node.textContent?.length ?? 0;
      if (offset <= length) {
        range.setStart(node, offset);
        break;
      }
      offset -= length;
    }
    const [first] = range.getClientRects();
    return first ?? this.area.getBoundingClientRect();
  }

  /** @param {import('./complete.js').Choice} choice */
  take(choice) {
    const end = this.area.selectionStart + this.after;
    // An input method would insert its unfinished syllable again, unless it loses the focus first.
    this.area.blur();
    this.area.focus();
    this.area.setSelectionRange(this.from, end);
    // Only `execCommand` makes the insertion undoable with Ctrl-Z.
    if (!document.execCommand('insertText', false, choice.insert))
      this.area.setRangeText(choice.insert, this.from, end, 'end');
    const at = this.from + choice.insert.length - (choice.back ?? 0);
    this.area.setSelectionRange(at, at);
    announce(choice.insert);
    this.close();
    this.suggest(0);
  }

  close() {
    clearTimeout(this.timer);
    this.asked += 1;
    this.choices = [];
    this.draw();
  }

  /** @param {KeyboardEvent} event */
  key(event) {
    const isOpen = this.choices.length > 0;
    if (event.key === 'Enter' && !event.shiftKey) {
      if (isOpen && this.hasChosen) this.take(this.choices[this.at]);
      else {
        this.close();
        // The focus stays for further words, unless a keyboard on the screen would then hide the result.
        if (visualViewport && visualViewport.height * visualViewport.scale < innerHeight - KEYBOARD_MIN)
          this.area.blur();
        this.page.run();
      }
    } else if (event.key === 'Tab' && isOpen && !event.shiftKey) this.take(this.choices[this.at]);
    else if (event.key === 'Escape' && isOpen) this.close();
    else if (event.key === 'Escape') {
      this.area.blur();
      this.page.leave();
    } else if (event.key === ' ' && event.ctrlKey) this.look();
    else if (isOpen && (event.key === 'ArrowDown' || event.key === 'ArrowUp')) {
      const by = event.key === 'ArrowDown' ? (this.hasChosen ? 1 : 0) : -1;
      this.at = (this.at + by + this.choices.length) % this.choices.length;
      this.hasChosen = true;
      this.draw();
    } else return;
    event.preventDefault();
  }
}
