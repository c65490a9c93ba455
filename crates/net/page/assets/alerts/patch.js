// Updates a list in its place, so that an update takes away neither the focus nor a button that is being pressed.

/**
 * Gives `parent` these children, but keeps each present one that has the same `data-key`, or the same tag and
 * attributes. Listeners stay too, so whatever they depend on must be in an attribute of their element or of one above.
 *
 * @param {Node} parent @param {Node[]} children
 */
export function patch(parent, children) {
  const unused = [...parent.childNodes];
  const next = children.map((child) => {
    const at = unused.findIndex((old) => isSame(old, child));
    if (at < 0) return child;
    const [kept] = unused.splice(at, 1);
    // The text of a button is its own state, such as the question before deleting.
    if (kept instanceof HTMLElement && child instanceof HTMLElement && kept.tagName !== 'BUTTON') {
      if (kept.dataset.key) kept.className = child.className;
      patch(kept, [...child.childNodes]);
    }
    return kept;
  });
  for (const old of unused) old.remove();
  for (const [at, child] of next.entries())
    if (parent.childNodes[at] !== child) parent.insertBefore(child, parent.childNodes[at] ?? null);
}

/** @param {Node} a @param {Node} b */
function isSame(a, b) {
  const [key, other] = [a, b].map((node) => node instanceof HTMLElement && node.dataset.key);
  return key || other ? key === other : a.cloneNode().isEqualNode(b.cloneNode());
}
