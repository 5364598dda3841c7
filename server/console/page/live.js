// Keeps a page's live parts up to date, and says when the page is not.
// A live part has an id and data-live="SECONDS". An element with data-verdict goes as soon as it may be wrong.
'use strict';
(() => {
  const pingPauseMs = 2000, pingTimeoutMs = 4000, slowRefreshMs = 10000;
  const byID = id => document.getElementById(id);
  const liveParts = () => [...document.querySelectorAll('[data-live][id]')];
  const pauseMs = () => 1000 * Math.min(...liveParts().map(part => Number(part.dataset.live) || 5));
  const timeText = ms => new Date(ms).toISOString().slice(0, 19).replace('T', ' ') + ' UTC';

  let answeredAt = Date.now(), refreshedAt = Date.now();
  let silent = false; // the broker did not answer the last ping
  let obstacle = ''; // why the last refresh left old figures

  function staleText() {
    const live = liveParts().length > 0;
    const age = live ? `It is as of ${timeText(refreshedAt)}.` : '';
    if (silent) return `The broker has not answered since ${timeText(answeredAt)}, so this page may be out of date. ${age}`;
    const overdue = live && Date.now() - refreshedAt > pauseMs() + slowRefreshMs;
    return obstacle || overdue ? `This page may be out of date. ${age} ${obstacle || 'It waits for an update.'}` : '';
  }

  function showAge() {
    const text = staleText(), notice = byID('stale');
    if (notice.firstChild.textContent !== text) notice.firstChild.textContent = text; // a screen reader repeats each change
    notice.hidden = text === '';
    if (text) document.querySelectorAll('[data-verdict]').forEach(verdict => verdict.remove());
    byID('as-of').hidden = liveParts().length > 0 || document.querySelector('[data-follow]') !== null;
  }

  // An element with data-since="KEY" gets the time from which the page has shown that key.
  let firstShown = new Map();
  function fillSince(page) {
    const marks = [...page.querySelectorAll('[data-since]')];
    firstShown = new Map(marks.map(({dataset}) => [dataset.since, firstShown.get(dataset.since) ?? Date.now()]));
    for (const mark of marks) mark.textContent = ` since ${timeText(firstShown.get(mark.dataset.since))} or earlier`;
  }

  function holdsSelection(part) {
    const selection = getSelection();
    return !selection.isCollapsed && selection.containsNode(part, true);
  }

  // replace carries over what the user has opened, scrolled and focused.
  function replace(old, part) {
    const stateful = 'details, .scroll', focusable = 'a, button, summary, .scroll, [tabindex]';
    const before = [...old.querySelectorAll(stateful)].map(e => [e.open, e.scrollLeft]);
    const focused = document.activeElement, place = [...old.querySelectorAll(focusable)].indexOf(focused);
    old.replaceWith(part);
    part.querySelectorAll(stateful).forEach((e, i) => { if (before[i]) [e.open, e.scrollLeft] = before[i]; });
    if (place < 0) return;
    const all = [...part.querySelectorAll(focusable)], same = e => e?.getAttribute('href') === focused.getAttribute('href');
    // Rows may have moved, and Enter must still follow the same link.
    (same(all[place]) ? all[place] : all.find(same) ?? all[place])?.focus({preventScroll: true});
  }

  // refresh returns why the page keeps old figures, or ''.
  async function refresh() {
    const url = location.href;
    const response = await fetch(url, {signal: AbortSignal.timeout(30000)});
    if (response.status === 401) location.reload(); // the login has ended
    // The server has escaped the fetched page, and a parsed document runs no script.
    const fresh = new DOMParser().parseFromString(await response.text(), 'text/html');
    if (url !== location.href) return obstacle;
    if (response.status >= 500 || response.status === 401 || !fresh.getElementById('main')) {
      return fresh.querySelector('.problem')?.textContent ?? 'The broker refuses the update.';
    }
    if (!fresh.querySelector('[data-live]')) { // its subject is gone, or no longer the user's to see
      for (const id of ['main', 'as-of']) byID(id).replaceWith(fresh.getElementById(id));
      return '';
    }
    fillSince(fresh);
    let held = false;
    for (const old of liveParts()) {
      const part = fresh.getElementById(old.id) ?? old.cloneNode();
      if (part.isEqualNode(old)) continue;
      if (holdsSelection(old)) held = true; else replace(old, part);
    }
    if (held) return 'Updates pause while text is selected.';
    refreshedAt = Date.now();
    return '';
  }

  // pause ends early when the tab comes back into view, and never while it is hidden.
  async function pause(ms) {
    const over = new AbortController();
    await new Promise(resolve => {
      const wake = () => document.hidden || resolve();
      setTimeout(wake, ms);
      document.addEventListener('visibilitychange', wake, {signal: over.signal});
    });
    over.abort();
  }

  async function keepLive() {
    while (liveParts().length > 0) {
      await pause(pauseMs());
      obstacle = await refresh().catch(() => 'The broker does not answer.');
      showAge();
    }
  }

  // The ping asks for a file, because a page would keep the user's session from ending.
  async function watchBroker() {
    for (;;) {
      showAge();
      await pause(pingPauseMs);
      showAge();
      const request = {method: 'HEAD', cache: 'no-store', signal: AbortSignal.timeout(pingTimeoutMs)};
      silent = await fetch('/console/static/icon.svg', request).then(response => response.status >= 500, () => true);
      if (!silent) answeredAt = Date.now();
    }
  }

  fillSince(document);
  keepLive();
  watchBroker();
})();
