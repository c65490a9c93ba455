// The controls below the editor: a button for each matcher of the typed selector, an input for its text filter, and a
// chip for each added filter, which switches it off, negates it and removes it.

import { labelNames, labelValues } from '../api/api.js';
import { byId, el, show } from '../base/dom.js';
import { ALL_STREAMS, isKeyword, parts, quote, withMatcher, withoutMatcher, withText } from '../base/logql.js';
import { chooser, popup } from '../base/popup.js';
import { addedIn, negated, streamFilter, titleOf, withAdded } from '../query/refine.js';
import { isPlain, isSearch, split } from '../query/words.js';
import { resolve } from '../time/time.js';

const WORDS = { '=': 'is', '!=': 'is not', '=~': 'matches', '!~': 'does not match' };

export class Filters {
  /** @param {import('./page.js').Page} page */
  constructor(page) {
    this.page = page;
    this.root = byId('filters', HTMLElement);
    this.chips = byId('chips', HTMLElement);
    this.text = byId('contains', HTMLInputElement);
    const take = () => {
      const query = withText(page.editor.value, this.text.value);
      if (query !== page.editor.value) page.submit({ query });
    };
    this.text.addEventListener('keydown', (event) => event.key === 'Enter' && take());
    this.text.addEventListener('change', take);
  }

  draw() {
    const { editor, state } = this.page;
    const query = editor.value;
    const found = parts(query);
    const added = addedIn(state.stages).map((it) => this.addedChip(it));
    this.root.hidden = query.trim() !== '' && !isSearch(query) && !added.length;
    this.text.parentElement?.toggleAttribute('hidden', !found || isPlain(query));
    if (document.activeElement !== this.text) this.text.value = found?.contains?.text ?? '';
    const typed = (found?.matchers ?? []).map((matcher, index) => this.matcherChip(query, matcher, index));
    // Do not redraw while a panel is open, because that would remove it.
    if (this.chips.querySelector(':popover-open')) return;
    const controls = () => [
      .../** @type {NodeListOf<HTMLElement>} */ (this.chips.querySelectorAll('.added > :not(code)')),
    ];
    const focused = controls().findIndex((control) => control.matches(':focus'));
    const before = controls().length;
    show(this.chips, ...typed, ...added, this.adder(query));
    // After a removal, the same place has the control of another filter.
    if (controls().length === before) controls()[focused]?.focus();
  }

  /** @param {import('../query/refine.js').Added} added */
  addedChip({ filter, isOn }) {
    const { replaceStages } = this.page.actions;
    const [title, opposite] = [titleOf(filter), negated(filter)];
    /** @param {string} verb */
    const named = (verb) => ({ title: `${verb} the filter`, 'aria-label': `${verb} the filter ${title}` });
    const onchange = () => replaceStages(filter, { filter, isOn: !isOn });
    const negate = () => replaceStages(filter, { filter: opposite, isOn: true });
    return el(
      'span',
      { class: isOn ? 'chip added' : 'chip added off' },
      el('input', { type: 'checkbox', checked: isOn, ...named('Apply'), onchange }),
      el('code', { title: filter }, title),
      opposite && el('button', { ...named('Negate'), onclick: negate }, '±'),
      el('button', { ...named('Remove'), onclick: () => replaceStages(filter) }, '×'),
    );
  }

  /** @param {string} query @param {import('../base/logql.js').Matcher} matcher @param {number} index */
  matcherChip(query, { name, op, value, start, end }, index) {
    const { page } = this;
    const word = WORDS[/** @type {keyof typeof WORDS} */ (op)] ?? op;
    const change = el(
      'button',
      { title: `${name} ${word} ${value}` },
      el('span', { class: 'quiet' }, `${name}${op === '=' ? '' : ` ${word}`} `),
      value || '“”',
    );
    const without = withoutMatcher(query, index);
    const { selector, words } = split(without);
    popup(change, `Another value of ${name}`, (close) => {
      const chosen = (/** @type {string} */ choice) => {
        close();
        const matcher = `${name}${op.startsWith('!') ? '!=' : '='}${quote(choice)}`;
        page.submit({ query: query.slice(0, start) + matcher + query.slice(end) });
      };
      const others = selector === ALL_STREAMS ? undefined : selector;
      return [chooser(`Value of ${name}`, labelValues(name, resolve(page.state), others), chosen, true)];
    });
    // Words need no selector, unless they would be read otherwise without it.
    const needsNone = words ? isPlain(without) && isPlain(words) && !split(words).selector : !page.state.stages;
    const rest = selector === ALL_STREAMS && needsNone ? words : without;
    const remove = el('button', { 'aria-label': `Remove ${name}`, onclick: () => page.submit({ query: rest }) }, '×');
    return el('span', { class: 'chip' }, change, rest !== query && remove);
  }

  /** Returns the button that asks for a label, and then for its value. @param {string} query */
  adder(query) {
    const { page } = this;
    const { selector } = split(query);
    const button = el('button', { class: 'add' }, query.trim() ? '+ Label' : 'Pick a label');
    const add = (/** @type {string} */ name, /** @type {string} */ value) => {
      if (!isKeyword(name) && (selector || !query.trim()))
        return page.submit({ query: withMatcher(query, name, value) });
      page.submit({ query: query.trim() || '*', stages: withAdded(page.state.stages, streamFilter(name, value)) });
    };
    popup(button, 'One more label', (close) => {
      const span = resolve(page.state);
      const askForValue = (/** @type {string} */ name) => {
        const panel = /** @type {HTMLElement} */ (button.nextElementSibling);
        const chosen = (/** @type {string} */ value) => {
          close();
          add(name, value);
        };
        show(panel, chooser(`Value of ${name}`, labelValues(name, span, selector || undefined), chosen, true));
        panel.querySelector('input')?.focus();
      };
      return [chooser('Label', labelNames(span, selector || undefined), askForValue)];
    });
    return button;
  }
}
