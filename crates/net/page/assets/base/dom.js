// DOM helpers. Text always stays text: no code on the page parses markup.

/** @typedef {Node | string | number | null | undefined | false} Child */
/** @typedef {Record<string, unknown>} Attributes */

/**
 * Creates an element with attributes, listeners (`onclick`) and children. Omits `false` and missing attributes.
 *
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Attributes | null} [attributes]
 * @param {...Child} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function el(tag, attributes, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/**
 * Like `el`, for SVG elements.
 *
 * @template {keyof SVGElementTagNameMap} K
 * @param {K} tag
 * @param {Attributes | null} [attributes]
 * @param {...Child} children
 * @returns {SVGElementTagNameMap[K]}
 */
export function svg(tag, attributes, ...children) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

/**
 * @template {Element} E
 * @param {E} element
 * @param {Attributes | null | undefined} attributes
 * @param {Child[]} children
 * @returns {E}
 */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === null || value === undefined) continue;
    if (typeof value === 'function') {
      element.addEventListener(name.slice(2), /** @type {EventListener} */ (value));
    } else if (name.startsWith('aria-')) {
      // ARIA attributes take the strings `true` and `false`.
      element.setAttribute(name, String(value));
    } else if (value !== false) {
      element.setAttribute(name, value === true ? '' : String(value));
    }
  }
  element.append(...shown(children));
  return element;
}

/** @param {Child[]} children @returns {(Node | string)[]} */
function shown(children) {
  const there = children.filter((child) => child !== null && child !== undefined && child !== false);
  return there.map((child) => (child instanceof Node ? child : String(child)));
}

/**
 * Replaces the children of `parent`.
 *
 * @param {Element} parent
 * @param {...Child} children
 */
export function show(parent, ...children) {
  parent.replaceChildren(...shown(children));
}

/** Like `show`, but the focus stays on the control with the same title or text. @param {Element} parent @param {...Child} children */
export function redraw(parent, ...children) {
  const nameOf = (/** @type {Element} */ control) => control.getAttribute('title') ?? control.textContent;
  const focused = parent.contains(document.activeElement) && document.activeElement;
  show(parent, ...children);
  if (!focused) return;
  const controls = [.../** @type {NodeListOf<HTMLElement>} */ (parent.querySelectorAll('a, button'))];
  const same = controls.find((it) => it === focused) ?? controls.find((it) => nameOf(it) === nameOf(focused));
  same?.focus({ preventScroll: true });
}

/** Waits until the tab is visible. */
export async function visible() {
  while (document.hidden)
    await new Promise((done) => document.addEventListener('visibilitychange', done, { once: true }));
}

/**
 * Returns the element with this id.
 *
 * @template {typeof HTMLElement} T
 * @param {string} id
 * @param {T} type
 * @returns {InstanceType<T>}
 */
export function byId(id, type) {
  const found = document.getElementById(id);
  if (!(found instanceof type)) throw new Error(`no ${type.name} #${id}`);
  return /** @type {InstanceType<T>} */ (found);
}

/** Creates a table. @param {string[]} titles @param {Child[][]} rows */
export function table(titles, rows) {
  const head = el('tr', null, ...titles.map((title) => el('th', { scope: 'col' }, title)));
  const body = rows.map((cells) => el('tr', null, ...cells.map((cell) => el('td', null, cell))));
  return el('table', null, el('thead', null, head), el('tbody', null, ...body));
}

/** Creates a text over a bar that fills `share` of its width. @param {number} share @param {string} text */
export function overBar(share, text) {
  const bar = el('span', { class: 'share' }, text);
  bar.style.setProperty('--share', `${100 * share}%`);
  return bar;
}

/** Creates a checkbox within its label. @param {string} text @param {boolean} checked */
export function checkbox(text, checked) {
  const input = el('input', { type: 'checkbox', checked });
  return { input, label: el('label', { class: 'check' }, input, el('span', null, text)) };
}

/** Makes a double click or a held Enter act once, so that neither answers the question that it raises. @param {HTMLElement} element */
export function ignoreRepeats(element) {
  const ignore = (/** @type {Event} */ event) => {
    event.preventDefault();
    event.stopImmediatePropagation();
  };
  element.addEventListener('click', (event) => event.detail > 1 && ignore(event), { capture: true });
  element.addEventListener('keydown', (event) => event.repeat && event.key === 'Enter' && ignore(event));
}

/** Creates a button that asks for a second click. @param {string} name @param {() => Promise<unknown>} remove */
export function deleter(name, remove) {
  const onclick = () => {
    if (button.textContent === 'Delete') show(button, 'Really delete?');
    else remove().catch((error) => button.replaceWith(el('span', { class: 'problem' }, error.message)));
  };
  const button = el('button', { title: `Delete ${name}`, onclick, onblur: () => show(button, 'Delete') }, 'Delete');
  ignoreRepeats(button);
  return el('span', { class: 'do' }, button);
}

/** Announces a message to screen readers. @param {string} text */
export function announce(text) {
  byId('announcer', HTMLElement).textContent = text;
}

/**
 * Copies text to the clipboard and confirms it on the button.
 *
 * @param {HTMLButtonElement} button
 * @param {string} text
 */
export async function copy(button, text) {
  const label = button.textContent;
  try {
    await navigator.clipboard.writeText(text);
    button.textContent = 'Copied';
  } catch {
    // Without HTTPS the clipboard API is unavailable, but a selection can still be copied.
    const area = el('textarea', { class: 'offscreen' });
    area.value = text;
    document.body.append(area);
    area.select();
    button.textContent = document.execCommand('copy') ? 'Copied' : 'Not allowed';
    area.remove();
    button.focus();
  }
  announce(button.textContent ?? '');
  setTimeout(() => (button.textContent = label), 1200);
}
