// Downloads a result as a file. Lines are oldest first, as in a log file.

import { ApiError, send, within } from '../api/api.js';
import { newestFirst } from '../api/lines.js';
import { el } from '../base/dom.js';
import { bytes, several } from '../base/numbers.js';
import { notify } from '../frame/frame.js';
import { asObject } from './details.js';
import { plain } from './paint.js';
import { exported } from './table.js';

/** @typedef {import('../api/lines.js').Line} Line */

/**
 * Returns the content of the panel for a log query.
 *
 * @param {{ query: string, span: () => import('../time/time.js').Span, lines: Line[], columns: string[] }} result with
 *   the lines of the list from its old end
 * @param {() => void} close
 */
export function lineDownloads({ query, span, lines, columns }, close) {
  const size = bytes(lines.reduce((sum, line) => sum + line.text.length + 1, 0));
  const all = Object.entries({ raw: 'text', jsonl: 'JSON lines', csv: 'CSV' });
  const table = () => downloadAll(query, span(), 'csv', exported(columns, lines).join(','));
  return [
    el('p', { class: 'quiet' }, 'Every matching line of the time range'),
    columns.length > 0 && choice('Download the columns as CSV', table, close),
    ...all.map(([format, name]) => choice(`Download all as ${name}`, () => downloadAll(query, span(), format), close)),
    el('p', { class: 'quiet' }, `Only the ${several(lines.length, 'line')} of the list, ${size}`),
    choice('As text', () => download(lines, 'text'), close),
    choice('As JSON lines, with labels', () => download(lines, 'json'), close),
  ];
}

/**
 * Returns the content of the panel for a metric query. Its CSV has a row for each step and a column for each series.
 *
 * @param {import('../charts/metric.js').Series[]} series @param {() => void} close
 */
export function metricDownloads(series, close) {
  const write = () => {
    const times = [...new Set(series.flatMap(({ points }) => [...points.keys()]))].sort((a, b) => a - b);
    // A name begins with that of a label, so no spreadsheet takes it for a formula.
    const head = ['timestamp', ...series.map(({ name }) => `"${name.replaceAll('"', '""')}"`)];
    const rows = times.map((time) => [
      new Date(time).toISOString(),
      ...series.map(({ points }) => points.get(time) ?? ''),
    ]);
    const text = [head, ...rows].map((cells) => `${cells.join(',')}\r\n`).join('');
    save(new Blob([text], { type: 'text/csv' }), times.at(-1) ?? Date.now(), 'csv');
  };
  return [choice('Download the series as CSV', write, close)];
}

/** @param {string} title @param {() => void} act @param {() => void} close */
function choice(title, act, close) {
  const onclick = () => {
    close();
    act();
  };
  return el('button', { onclick }, title);
}

/** @param {Line[]} lines @param {'text' | 'json'} form */
function download(lines, form) {
  const write = (/** @type {Line} */ line) => (form === 'json' ? JSON.stringify(asObject(line)) : plain(line.text));
  // Ranked lines, and the late ones of live mode, are not in the order of their times.
  const ordered = lines.toSorted((a, b) => newestFirst(b, a));
  const blob = new Blob([ordered.map(write).join('\n'), '\n'], {
    type: form === 'json' ? 'application/x-ndjson' : 'text/plain',
  });
  save(blob, ordered.at(-1)?.ms ?? Date.now(), form === 'json' ? 'jsonl' : 'txt');
}

/**
 * Downloads every line of a query. A link could not send the tenant's header, and would leave a partial file if the
 * export fails.
 *
 * @param {string} query @param {import('../time/time.js').Span} span @param {string} format @param {string} [columns]
 */
async function downloadAll(query, span, format, columns) {
  const running = new AbortController();
  const progress = el('span', { 'aria-hidden': true });
  notify('Downloading … ', progress, el('button', { onclick: () => running.abort() }, 'Cancel'));
  let size = 0;
  let last = new Uint8Array();
  const counting = new TransformStream({
    transform(chunk, out) {
      size += chunk.length;
      last = chunk;
      progress.textContent = bytes(size);
      out.enqueue(chunk);
    },
  });
  try {
    const answer = await send('loki/api/v1/export', { query, ...within(span), format, columns }, running.signal);
    save(await new Response(answer.body?.pipeThrough(counting)).blob(), span.to, format === 'raw' ? 'txt' : format);
    const lines = answer.headers.has('x-skald-warning') ? 'the lines that are left' : 'all lines';
    notify(`Downloaded ${lines}, ${bytes(size)}.`);
  } catch (error) {
    // A failed export ends with its cause, unless the browser has discarded that.
    const cause = /export failed: (.*?)("})?\s*$/.exec(new TextDecoder().decode(last))?.[1];
    const reason = error instanceof ApiError ? error.message : `It broke off after ${bytes(size)}. ${cause ?? ''}`;
    notify(!running.signal.aborted && el('b', null, `The download failed, and nothing was saved. ${reason}`));
  }
}

/** @param {Blob} blob @param {number} ms the time in the file's name @param {string} extension */
function save(blob, ms, extension) {
  const address = URL.createObjectURL(blob);
  const time = new Date(ms).toISOString().slice(0, 19).replaceAll(':', '-');
  el('a', { href: address, download: `lines-${time}.${extension}` }).click();
  // The download has started by then.
  setTimeout(() => URL.revokeObjectURL(address), 60e3);
}
