// Downloads lines as a file, oldest first as in a log file.

import { asObject } from './details.js';
import { el } from './dom.js';
import { plain } from './paint.js';

/** @param {import('./lines.js').Line[]} lines @param {'text' | 'json'} form */
export function download(lines, form) {
  const write =
    form === 'json'
      ? (/** @type {import('./lines.js').Line} */ line) => JSON.stringify(asObject(line))
      : (/** @type {import('./lines.js').Line} */ line) => plain(line.text);
  const text = lines.map(write).reverse().join('\n');
  const blob = new Blob([text, '\n'], { type: form === 'json' ? 'application/x-ndjson' : 'text/plain' });
  const address = URL.createObjectURL(blob);
  const newest = new Date(lines[0]?.ms ?? Date.now()).toISOString().slice(0, 19).replaceAll(':', '-');
  el('a', { href: address, download: `lines-${newest}.${form === 'json' ? 'jsonl' : 'txt'}` }).click();
  // The download has started by then.
  setTimeout(() => URL.revokeObjectURL(address), 60e3);
}
