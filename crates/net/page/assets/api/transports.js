// The two ways to receive a live tail's messages. Each resolves when the connection ends, with the server's reason.

import { commonHeaders, tailAddress } from './api.js';

/** The server sends a cursor or a comment every second. After this long without, the connection counts as lost. */
const SILENCE_MS = 15_000;

/** A WebSocket's pings are invisible to the page, and the cursor rests while the server catches up. */
const SOCKET_SILENCE_MS = 90_000;

/**
 * @callback Transport
 * @param {import('./api.js').Parameters} parameters
 * @param {{ opened: () => void, received: (json: string) => void }} listener
 * @param {AbortSignal} signal
 * @returns {Promise<string>}
 */

/** Takes none of the few HTTP connections that a browser allows, but cannot name a tenant. @type {Transport} */
export const overWebSocket = (parameters, { opened, received }, signal) =>
  new Promise((resolve) => {
    const address = tailAddress(parameters);
    address.protocol = address.protocol.replace('http', 'ws');
    const socket = new WebSocket(address);
    const end = (reason = '') => {
      clearTimeout(timer);
      signal.removeEventListener('abort', abort);
      socket.close();
      resolve(reason);
    };
    const abort = () => end();
    let timer = setTimeout(abort, SOCKET_SILENCE_MS);
    signal.addEventListener('abort', abort);
    socket.onopen = opened;
    socket.onmessage = ({ data }) => {
      clearTimeout(timer);
      timer = setTimeout(abort, SOCKET_SILENCE_MS);
      received(data);
    };
    socket.onclose = ({ reason }) => end(reason);
  });

/** Reads server-sent events with `fetch`, since an `EventSource` cannot set headers. @type {Transport} */
export const overEvents = async (parameters, { opened, received }, signal) => {
  const request = new AbortController();
  const abort = () => request.abort();
  let timer = setTimeout(abort, SILENCE_MS);
  signal.addEventListener('abort', abort);
  try {
    const headers = { ...commonHeaders(), Accept: 'text/event-stream' };
    const answer = await fetch(tailAddress(parameters), { headers, signal: request.signal });
    if (!answer.ok || !answer.body) return answer.status < 500 ? (await answer.text()).trim() : '';
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    let isOpen = false;
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      clearTimeout(timer);
      timer = setTimeout(abort, SILENCE_MS);
      const events = (rest + chunk.value).split('\n\n');
      rest = events.pop() ?? '';
      for (const event of events) {
        const data = event.slice(event.indexOf('data: ') + 'data: '.length);
        if (event.startsWith('event: close')) return data;
        // The headers prove nothing, since a proxy may hold back the body.
        if (!isOpen) opened();
        isOpen = true;
        if (event.startsWith('data: ')) received(data);
      }
    }
    return '';
  } catch {
    return '';
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', abort);
    abort();
  }
};
