// The start page: what is wrong now, and the services and labels that have lines, largest first.
// On an empty server it offers the example and
// commands that push a first line, and refreshes as soon as one arrives.

import { alertsOverview } from '../alerts/overview.js';
import { rulesLink } from '../alerts/ruler.js';
import { savedSearches } from '../alerts/saved.js';
import { ask, labelNames, pushExample, within } from '../api/api.js';
import { el, show } from '../base/dom.js';
import { quote } from '../base/logql.js';
import { bytes, several } from '../base/numbers.js';
import { settings } from '../base/settings.js';
import { reveal } from '../frame/frame.js';
import { address, command, lokiNotices, shellWord, skaldctl } from '../frame/notices.js';
import { now } from '../time/now.js';
import { writeTime } from '../time/time.js';
import { usageLink } from './more.js';
import { dayUpTo } from './reasons.js';
import { refusalNotes, refusalsLink, refusalsOverview } from './refusals.js';

/** Interval for polling an empty server. */
const LOOK_MS = 2000;

/** Number of a label's values that are listed. */
const VALUES_MAX = 200;

/** @typedef {import('../query/state.js').State} State */
/** @typedef {import('../time/time.js').Span} Span */

/**
 * @param {HTMLElement} root
 * @param {Span} span
 * @param {object} actions
 * @param {State} actions.state
 * @param {(change: Partial<State>) => void} actions.go
 * @param {(change: Partial<State>) => void} actions.open like `go`, for the very times that were counted
 * @param {(label: string) => void} actions.remember keeps the label whose values are listed
 * @param {() => void} actions.again
 * @param {() => void} actions.shown
 * @param {AbortSignal} signal
 */
export async function start(root, span, actions, signal) {
  show(root, el('p', { class: 'quiet' }, 'Looking for labels …'));
  reveal('start');
  const [labels, findings] = await Promise.all([labelNames(span, undefined, signal), lokiNotices(signal)]);
  const names = labels.filter((name) => !name.startsWith('__'));
  const saved = savedSearches(actions.state, actions.go, signal);
  const alerts = alertsOverview(signal);
  if (!names.length) return nothing(root, span, [alerts, saved, ...findings], actions, signal);
  const { failingServices } = await import('./trouble.js');
  signal.throwIfAborted();
  const failing = names.includes('service_name') && failingServices(span, names, actions.open, signal);
  const order = ['service_name', 'app', 'namespace', 'job', 'host', 'env', 'container', 'level'];
  const rank = (/** @type {string} */ name) => (order.includes(name) ? order.indexOf(name) : order.length);
  names.sort((a, b) => rank(a) - rank(b) || a.localeCompare(b));
  const list = el('div', { class: 'volumes' });
  const tabs = names.map((name) => {
    const onclick = () => {
      actions.remember(name);
      choose(name).catch(() => {});
    };
    return el('button', { onclick }, name === 'service_name' ? 'Services' : name);
  });

  /** @param {string} name */
  async function choose(name) {
    for (const [at, tab] of tabs.entries()) tab.setAttribute('aria-pressed', String(names[at] === name));
    const query = `{${name}=~".+"}`;
    // Each tab has its own place, so that a late answer cannot fill that of another.
    const place = el('div', null, el('p', { class: 'quiet' }, 'Looking for values …'));
    show(list, place);
    const parameters = { query, targetLabels: name, limit: VALUES_MAX, ...within(span) };
    const answer = await ask('loki/api/v1/index/volume', parameters, signal).catch((error) => {
      show(place, el('p', { class: 'problem' }, `Values of ${name}: ${error.message}`));
      throw error;
    });
    /** @type {{ value: string, size: number }[]} */
    const found = answer.data.result.map(
      (/** @type {{ metric: Record<string, string>, value: [number, string] }} */ { metric, value }) => ({
        value: metric[name] ?? '',
        size: Number(value[1]),
      }),
    );
    found.sort((a, b) => b.size - a.size);
    const most = found[0]?.size ?? 1;
    const rows = found.map(({ value, size }) => {
      const bar = el('span', { class: 'bar' });
      bar.style.width = `${(100 * size) / most}%`;
      return el(
        'li',
        null,
        el(
          'button',
          { onclick: () => actions.go({ query: `{${name}=${quote(value)}}` }) },
          bar,
          el('span', { class: 'name' }, value),
          el('span', { class: 'quiet' }, bytes(size)),
        ),
      );
    });
    show(
      place,
      el('ul', null, ...rows),
      el(
        'p',
        { class: 'quiet' },
        found.length === VALUES_MAX && 'The largest ',
        `${several(found.length, 'value')} of ${name}, by the size of their lines in this time range`,
      ),
    );
    return found;
  }

  const services = await choose(names.includes(actions.state.by) ? actions.state.by : names[0]).catch((error) => {
    // Without a tenant or a server, the page has its own remedies.
    if (signal.aborted || ![400, 429, 500, 504].includes(error.status)) throw error;
    return [];
  });
  // The line that the banner and this page suggest must not take the example away.
  const isNew = services.length === 1 && services[0].value === 'hello';
  const all = el(
    'button',
    { class: 'main', onclick: () => actions.go({ query: `{${names[0]}=~".+"}` }) },
    'Show the newest lines of all',
  );
  show(
    root,
    alerts,
    refusalsOverview(span, signal),
    failing,
    saved,
    el('h2', null, 'Browse by label'),
    el('div', { class: 'choice tabs', role: 'group', 'aria-label': 'By label' }, ...tabs),
    list,
    all,
    isNew && exampleOffer(actions.go, signal).element,
    el('p', null, rulesLink()),
    el('p', null, usageLink()),
    el('p', null, refusalsLink()),
    ...findings,
  );
}

/** @param {HTMLElement} root @param {Span} span @param {HTMLElement[]} findings @param {Parameters<typeof start>[2]} actions @param {AbortSignal} signal */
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
  while (!signal.aborted) {
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    const recent = { from: span.from, to: now() };
    const [labels, other] = await Promise.all([
      labelNames(recent, undefined, signal).catch(() => []),
      lineOutside(recent, refused, signal),
    ]);
    // The example's lines open their own search. If only some were accepted, the reason must stay in view.
    if ((labels.length || other) && !signal.aborted && !example.wasClicked()) return actions.again();
  }
}

/** A button that pushes the example and opens its search. @param {Parameters<typeof start>[2]['go']} go @param {AbortSignal} signal */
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
