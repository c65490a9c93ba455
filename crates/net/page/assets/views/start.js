// The start page: what is wrong now, and the labels that have lines. It follows the present.
// On an empty server it offers the example and commands that push a first line, and refreshes as soon as one arrives.

import { alertsOverview } from '../alerts/overview.js';
import { rulesLink } from '../alerts/ruler.js';
import { savedSearches } from '../alerts/saved.js';
import { ask, labelNames, pushExample, within } from '../api/api.js';
import { el, show, visible } from '../base/dom.js';
import { settings } from '../base/settings.js';
import { reveal } from '../frame/frame.js';
import { address, command, lokiNotices, shellWord, skaldctl } from '../frame/notices.js';
import { now } from '../time/now.js';
import { resolve, writeTime } from '../time/time.js';
import { usageLink } from './more.js';
import { dayUpTo } from './reasons.js';
import { refusalNotes, refusalsLink, refusalsOverview } from './refusals.js';

/** Interval for polling an empty server. */
const LOOK_MS = 2000;

/** Interval between updates of a page whose range reaches the present. */
const FOLLOW_MS = 60e3;

/** @typedef {import('../query/state.js').State} State */
/** @typedef {import('../time/time.js').Span} Span */
/**
 * @typedef {object} Actions
 * @property {State} state
 * @property {(change: Partial<State>) => void} go
 * @property {(change: Partial<State>, counted: Span) => void} open like `go`, for the very times that were counted
 * @property {(label: string) => void} remember keeps the label whose values are listed
 * @property {() => void} again
 * @property {() => void} shown
 */

/** @param {HTMLElement} root @param {Span} span @param {Actions} actions @param {AbortSignal} signal */
export async function start(root, span, actions, signal) {
  show(root, el('p', { class: 'quiet' }, 'Looking for labels …'));
  reveal('start');
  const labelsIn = async (/** @type {Span} */ times) =>
    (await labelNames(times, undefined, signal)).filter((name) => !name.startsWith('__'));
  const [names, findings] = await Promise.all([labelsIn(span), lokiNotices(signal)]);
  const saved = savedSearches(actions.state, actions.go, signal);
  const alerts = alertsOverview(signal);
  if (!names.length) return nothing(root, span, [alerts, saved, ...findings], actions, signal);
  const [{ Trouble }, { Browse }] = await Promise.all([import('./trouble.js'), import('./browse.js')]);
  signal.throwIfAborted();
  const [trouble, browse] = [new Trouble(actions, signal), new Browse(actions, signal)];
  const refused = refusalsOverview(span, signal);
  const listed = trouble.update(span, names);
  const services = await browse.update(span, names).catch((error) => {
    // Without a tenant or a server, the page has its own remedies.
    if (signal.aborted || ![400, 429, 500, 504].includes(error.status)) throw error;
    return [];
  });
  signal.throwIfAborted();
  // The line that the banner and this page suggest must not take the example away.
  const isNew = services.length === 1 && services[0].value === 'hello';
  show(
    root,
    alerts,
    refused,
    trouble.root,
    saved,
    ...browse.elements,
    isNew && exampleOffer(actions.go, signal).element,
    el('p', null, rulesLink()),
    el('p', null, usageLink()),
    el('p', null, refusalsLink()),
    ...findings,
  );
  // Saved searches are not counted again, because each may read any number of lines.
  const update = async (/** @type {Span} */ times) => {
    // If the server is away, each part says so in its place.
    const labels = await labelsIn(times).catch(() => names);
    if (signal.aborted) return;
    if (!labels.length) return actions.again();
    alertsOverview(signal, alerts);
    refusalsOverview(times, signal, refused);
    await Promise.allSettled([trouble.update(times, labels), browse.update(times, labels)]);
  };
  listed.then(() => follow(actions.state, signal, update));
}

/** Calls `update` for as long as `range` reaches the present. @param {State} range @param {AbortSignal} signal @param {(span: Span) => Promise<void>} update */
async function follow(range, signal, update) {
  while (now() - resolve(range).to < FOLLOW_MS && (await pause(FOLLOW_MS, signal))) await update(resolve(range));
}

/** Waits for `ms`, and then until the tab is visible. Returns whether the page is still open. @param {number} ms @param {AbortSignal} signal */
async function pause(ms, signal) {
  await new Promise((done) => setTimeout(done, ms));
  await visible();
  return !signal.aborted;
}

/** @param {HTMLElement} root @param {Span} span @param {HTMLElement[]} findings @param {Actions} actions @param {AbortSignal} signal */
async function nothing(root, span, findings, actions, signal) {
  const refused = el('div');
  const elsewhere = await lineOutside(span, refused, signal);
  if (elsewhere) {
    const day = dayUpTo(elsewhere);
    const text = el('p', null, `There are some in the day up to ${writeTime(Number(day.to))}.`);
    const widen = el('button', { class: 'main', onclick: () => actions.go(day) }, 'Go there');
    return show(root, el('h2', null, 'No lines in this time range'), refused, text, widen, ...findings);
  }
  const tenant = settings.tenant && ` -H ${shellWord(`X-Scope-OrgID: ${settings.tenant}`)}`;
  const line = `curl ${address}/loki/api/v1/push -H 'Content-Type: application/json'${tenant} \\\n  -d '{"streams":[{"stream":{"app":"hello"},"values":[["'$(date +%s%N)'","level=info msg=\\"hello, skald\\""]]}]}'`;
  const file = `${await skaldctl(signal)} push /var/log`;
  if (signal.aborted) return;
  const example = exampleOffer(actions.go, signal);
  show(
    root,
    el('h2', null, 'No lines yet'),
    refused,
    ...findings,
    example.element,
    el('p', null, 'Or push your own. They appear here by themselves.'),
    command('One line', line),
    command('A folder or a file', file),
    el(
      'p',
      { class: 'quiet' },
      `Agents for Loki push to ${address}/loki/api/v1/push, OpenTelemetry exporters to ${address}/otlp.`,
    ),
  );
  actions.shown();
  while (await pause(LOOK_MS, signal)) {
    const recent = { from: span.from, to: now() };
    const [labels, other] = await Promise.all([
      labelNames(recent, undefined, signal).catch(() => []),
      lineOutside(recent, refused, signal),
    ]);
    // The example's lines open their own search. If only some were accepted, the reason must stay in view.
    if ((labels.length || other) && !signal.aborted && !example.wasClicked()) return actions.again();
  }
}

/** A button that pushes the example and opens its search. @param {Actions['go']} go @param {AbortSignal} signal */
function exampleOffer(go, signal) {
  const text = 'The example has about 7000 generated lines of a shop whose payments fail. They stay stored.';
  const problem = el('p', { class: 'problem', role: 'alert' });
  const button = el('button', { class: 'main', onclick: load }, 'Load an example incident');
  let wasClicked = false;

  async function load() {
    wasClicked = true;
    button.disabled = true;
    try {
      await pushExample(signal);
      if (!signal.aborted) go({ query: 'payment failed', from: 'now-1h', to: 'now' });
    } catch (error) {
      show(problem, `The example was not fully stored: ${error instanceof Error ? error.message : error}`);
      button.disabled = false;
    }
  }

  return { element: el('div', null, el('p', null, text), button, problem), wasClicked: () => wasClicked };
}

/** Returns the time of a line outside an empty range, and shows refusals. @param {Span} span @param {HTMLElement} refused @param {AbortSignal} signal @returns {Promise<string | undefined>} */
async function lineOutside(span, refused, signal) {
  const parameters = { query: '{service_name=~".+"}', ...within(span) };
  // The tenant's limits may refuse so wide a selector.
  const { data } = await ask('loki/api/v1/search/reasons', parameters, signal).catch(() => ({ data: [] }));
  show(refused, ...refusalNotes(data));
  return data.find((/** @type {{ timestamp?: string }} */ reason) => reason.timestamp)?.timestamp;
}
