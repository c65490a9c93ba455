// Query controls for users unfamiliar with LogQL: a button per label matcher and an input for a text filter. They only
// edit the query in the editor, which remains the source of truth.

import { labelNames, labelValues } from '../api/api.js';
import { byId, el, show } from '../shell/dom.js';
import { chooser, popup } from '../shell/popup.js';
import { findsLines, parts, withMatcher, withoutMatcher, withText } from './logql.js';
import { isPlain } from './words.js';

const WORDS = { '=': 'is', '!=': 'is not', '=~': 'matches', '!~': 'does not match' };

export class Filters {
  /** @param {() => string} query @param {(query: string) => void} run @param {() => import('../time/time.js').Span} span */
  constructor(query, run, span) {
    this.query = query;
    this.run = run;
    this.span = span;
    this.root = byId('filters', HTMLElement);
    this.chips = byId('chips', HTMLElement);
    this.text = byId('contains', HTMLInputElement);
    const take = () => {
      const changed = withText(this.query(), this.text.value);
      if (changed !== this.query()) this.run(changed);
    };
    this.text.addEventListener('keydown', (event) => event.key === 'Enter' && take());
    this.text.addEventListener('change', take);
  }

  /** Updates the controls from the query. */
  draw() {
    const query = this.query();
    const found = parts(query);
    const isEmpty = !query.trim();
    this.root.hidden = !found && !isEmpty && !findsLines(query) && !isPlain(query);
    this.text.parentElement?.toggleAttribute('hidden', !found || isPlain(query));
    if (document.activeElement !== this.text) this.text.value = found?.contains?.text ?? '';
    const chips = (found?.matchers ?? []).map(({ name, op, value }, index) => {
      const word = WORDS[/** @type {keyof typeof WORDS} */ (op)] ?? op;
      const change = el(
        'button',
        { title: `${name} ${word} ${value}` },
        el('span', { class: 'quiet' }, `${name}${op === '=' ? '' : ` ${word}`} `),
        value || '“”',
      );
      const others = parts(withoutMatcher(query, index))
        ? withoutMatcher(query, index).replace(/\}[\s\S]*$/, '}')
        : undefined;
      popup(change, `Another value of ${name}`, (close) => [
        chooser(
          `Value of ${name}`,
          labelValues(name, this.span(), others),
          (choice) => {
            close();
            const { start, end } = /** @type {NonNullable<ReturnType<typeof parts>>} */ (parts(this.query())).matchers[
              index
            ];
            this.run(`${this.query().slice(0, start)}${name}=${JSON.stringify(choice)}${this.query().slice(end)}`);
          },
          true,
        ),
      ]);
      return el(
        'span',
        { class: 'chip' },
        change,
        el(
          'button',
          { 'aria-label': `Remove ${name}`, onclick: () => this.run(withoutMatcher(this.query(), index)) },
          '×',
        ),
      );
    });
    const add = el('button', { class: 'add' }, chips.length || !isEmpty ? '+ Label' : 'Pick a label');
    const selector = found ? query.slice(found.open, found.close + 1) : undefined;
    popup(add, 'One more label', (close) => [
      chooser('Label', labelNames(this.span(), selector), (name) => {
        const panel = /** @type {HTMLElement} */ (add.nextElementSibling);
        show(
          panel,
          chooser(
            `Value of ${name}`,
            labelValues(name, this.span(), selector),
            (value) => {
              close();
              this.run(withMatcher(this.query(), name, '=', value));
            },
            true,
          ),
        );
        panel.querySelector('input')?.focus();
      }),
    ]);
    // Do not redraw while a panel is open, because that would remove it.
    if (!this.chips.querySelector(':popover-open')) show(this.chips, ...chips, add);
  }
}
