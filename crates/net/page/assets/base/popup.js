// Panels that open below a button. The browser closes them on Escape or a click outside.

import { el, show } from './dom.js';

/**
 * Makes `button` open a panel. `build` fills it each time, and may call `close`.
 *
 * @param {HTMLElement} button
 * @param {string} label name of the panel for screen readers
 * @param {(close: () => void) => import('./dom.js').Child[] | Promise<import('./dom.js').Child[]>} build
 * @param {HTMLElement} [anchor] the element below which it opens, for a button in a menu
 */
export function popup(button, label, build, anchor = button) {
  const panel = el('div', { class: 'panel', popover: 'auto', role: 'dialog', 'aria-label': label });
  const close = () => panel.hidePopover();
  button.setAttribute('aria-haspopup', 'dialog');
  button.setAttribute('aria-expanded', 'false');
  let wasOpenAtPress = false;
  panel.addEventListener('toggle', (event) => {
    const isOpen = /** @type {ToggleEvent} */ (event).newState === 'open';
    button.setAttribute('aria-expanded', String(isOpen));
    if (!isOpen) panel.remove();
  });
  button.addEventListener('pointerdown', () => {
    wasOpenAtPress = panel.matches(':popover-open');
  });
  button.addEventListener('click', async (event) => {
    // A click on the button closes an open panel as an outside click. It must not reopen it. A key's click has no detail.
    if (wasOpenAtPress && event.detail > 0) return;
    show(panel, ...(await build(close)));
    anchor.after(panel);
    panel.showPopover();
    place(panel, anchor);
    const first = panel.querySelector('[autofocus], input, button, a, select');
    if (first instanceof HTMLElement) first.focus();
  });
}

/**
 * Makes a menu of `panel`, whose opener is `button`. A click on one of its buttons closes it.
 *
 * @param {HTMLElement} panel @param {HTMLElement} button @param {HTMLElement} staying the button that shows its outcome
 */
export function menu(panel, button, staying) {
  // The panel has a size only once it is open, which is before the next frame is painted.
  panel.addEventListener('beforetoggle', () => requestAnimationFrame(() => place(panel, button)));
  const close = (/** @type {Event} */ { target }) =>
    target instanceof HTMLButtonElement && target !== staying && panel.hidePopover();
  // Closing first returns the focus to `button`, from where a further panel takes it.
  panel.addEventListener('click', close, { capture: true });
}

/**
 * Opens a dialog over the page. `signal` aborts when it closes.
 *
 * @param {string} title @param {import('./dom.js').Child[]} content @param {HTMLElement} [tools] stand beside the title of a wide dialog
 */
export function modal(title, content, tools) {
  const open = new AbortController();
  const close = () => dialog.close();
  const closed = () => {
    open.abort();
    dialog.remove();
  };
  const button = el('button', { class: 'close', 'aria-label': 'Close', onclick: close }, '×');
  const header = el('header', null, el('h2', null, title), tools ?? el('span'), button);
  const dialog = el(
    'dialog',
    { class: tools ? 'wide' : 'narrow', 'aria-label': title, onclose: closed },
    header,
    ...content,
  );
  document.body.append(dialog);
  dialog.showModal();
  return { close, signal: open.signal };
}

/** Closes all dialogs and panels, which belong to the search that was in view. */
export function closePopups() {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  for (const panel of document.querySelectorAll(':popover-open')) /** @type {HTMLElement} */ (panel).hidePopover();
}

/** Positions a panel below an element, within the window. @param {HTMLElement} panel @param {Element} anchor */
export function place(panel, anchor) {
  const at = anchor.getBoundingClientRect();
  const left = Math.max(8, Math.min(at.left, document.documentElement.clientWidth - panel.offsetWidth - 8));
  panel.style.left = `${left}px`;
  panel.style.top = `${at.bottom + 6}px`;
  panel.style.maxHeight = `${Math.max(160, innerHeight - at.bottom - 16)}px`;
}

/**
 * Creates a list of options with a filter input. Arrow keys move the selection, and Enter accepts it.
 *
 * @param {string} label
 * @param {Promise<string[]>} options
 * @param {(choice: string) => void} chosen
 * @param {boolean} [isFree] whether a text that is not in the list may be chosen, too
 */
export function chooser(label, options, chosen, isFree = false) {
  /** @type {string[]} */
  let all = [];
  let at = 0;
  const list = el(
    'ul',
    { class: 'options', role: 'listbox', id: 'chooser', 'aria-label': label },
    el('li', { class: 'quiet' }, 'Looking …'),
  );
  const input = el('input', {
    type: 'text',
    placeholder: label,
    'aria-label': label,
    autocomplete: 'off',
    role: 'combobox',
    'aria-expanded': true,
    'aria-controls': 'chooser',
    spellcheck: false,
    oninput: () => draw(0),
    onkeydown: key,
  });
  const matching = () => {
    const text = input.value.toLowerCase();
    const found = all.filter((option) => option.toLowerCase().includes(text));
    return found
      .sort((a, b) => Number(b.toLowerCase().startsWith(text)) - Number(a.toLowerCase().startsWith(text)))
      .slice(0, 200);
  };
  /** @param {number} selected */
  function draw(selected) {
    const found = matching();
    at = Math.max(0, Math.min(found.length - 1, selected));
    const items = found.map((option, index) =>
      el(
        'li',
        { role: 'option', id: `choice${index}`, 'aria-selected': index === at, onclick: () => chosen(option) },
        option,
      ),
    );
    const none = isFree && input.value ? `Enter takes “${input.value}”` : 'None';
    show(list, ...(items.length ? items : [el('li', { class: 'quiet' }, none)]));
    if (items.length) input.setAttribute('aria-activedescendant', `choice${at}`);
    items[at]?.scrollIntoView({ block: 'nearest' });
  }
  /** @param {KeyboardEvent} event */
  function key(event) {
    const found = matching();
    if (event.key === 'ArrowDown') draw(at + 1);
    else if (event.key === 'ArrowUp') draw(at - 1);
    else if (event.key === 'Enter' && found[at] !== undefined) chosen(found[at]);
    else if (event.key === 'Enter' && isFree && input.value) chosen(input.value);
    else return;
    event.preventDefault();
  }
  options.then(
    (found) => {
      all = found;
      draw(0);
    },
    (error) => show(list, el('li', { class: 'quiet' }, String(error.message))),
  );
  return el('div', { class: 'chooser' }, input, list);
}
