// Keyboard shortcuts, which leave the keys of text boxes and input methods alone.

import { buttons } from '../frame/frame.js';

/** @param {import('./page.js').Page} page */
export function connectKeys(page) {
  const { editor, list } = page;
  /** @type {Record<string, () => void>} */
  const keys = {
    '/': () => editor.area.focus(),
    t: () => buttons.range.click(),
    l: () => buttons.live.click(),
    h: () => buttons.recent.click(),
    r: () => page.run(),
    j: () => list.move(list.current ? 1 : 0),
    k: () => list.move(-1),
    '?': () => buttons.more.click(),
  };
  addEventListener('keydown', leaveToInputMethod, { capture: true });
  addEventListener('keydown', (event) => {
    const target = /** @type {HTMLElement} */ (event.target);
    const isTaken = event.defaultPrevented || target.closest('input, textarea, select, dialog, [popover]');
    if (event.ctrlKey || event.metaKey || event.altKey || isTaken) return;
    // In another script, the place of a key stands for its letter.
    const act = keys[/^\P{ASCII}$/u.test(event.key) ? event.code.replace('Key', '').toLowerCase() : event.key];
    if (!act) return;
    event.preventDefault();
    act();
  });
}

/**
 * While an input method composes a syllable, the keys are its own: Enter ends the syllable, and must submit nothing.
 * Safari sends that Enter after the composition has ended, and marks it only by its key code.
 *
 * @param {KeyboardEvent} event
 */
function leaveToInputMethod(event) {
  if (!event.isComposing && event.keyCode !== 229) return;
  event.stopImmediatePropagation();
  if (event.key === 'Enter') event.preventDefault();
}
