// Continues a search, or follows a topic, by loading the page that the server names next.
'use strict';
(() => {
  const rowsMax = 200; // of a live list
  const byID = id => document.getElementById(id);
  const scan = byID('scan'), rows = byID('rows'), stop = byID('stop');
  const live = 'follow' in scan.dataset, upward = 'upward' in scan.dataset;
  let link = scan.dataset.continuation, running;
  if (!link) return;

  function show(state, tone, button) {
    if (byID('state').textContent !== state) byID('state').textContent = state; // a screen reader repeats each change
    byID('state').className = 'badge ' + tone;
    stop.textContent = button;
    stop.hidden = false;
  }

  // The server has escaped the fetched page, and a parsed document runs no script.
  async function load(signal) {
    const response = await fetch(link, {signal: AbortSignal.any([signal, AbortSignal.timeout(60000)])});
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    if (response.ok && page.getElementById('scan')) return page;
    const reason = page.querySelector('.problem')?.textContent ?? 'The console has refused the request. Reload the page.';
    throw Object.assign(new Error(reason), {final: response.status < 500 && response.status !== 404}); // a deleted topic may return
  }

  function addLive(page) {
    const fresh = [...page.getElementById('rows').children], {skipped, recreated} = page.getElementById('scan').dataset;
    const note = textContent => {
      const row = Object.assign(document.createElement('tr'), {className: 'skipped'});
      Object.assign(row.insertCell(), {colSpan: 4, textContent});
      fresh.push(row);
    };
    if (skipped > 0) note(`Skipped ${Number(skipped).toLocaleString('en')} offsets to keep up.`);
    if (recreated !== undefined) note('The topic was deleted and created again.');
    rows.prepend(...fresh);
    while (rows.children.length > rowsMax) rows.lastElementChild.remove();
  }

  function addFound(page) {
    rows[upward ? 'prepend' : 'append'](...page.getElementById('rows').children);
    for (const id of ['tally', 'none', 'onward', upward ? 'previous' : 'next']) byID(id).replaceWith(page.getElementById(id));
    scan.querySelector('progress').replaceWith(page.querySelector('#scan progress'));
    if (link) return;
    byID('state').replaceWith(page.getElementById('state'));
    stop.hidden = true;
  }

  function complain(error) {
    const text = 'final' in error ? error.message : 'The console does not answer.';
    byID('problems').replaceChildren(Object.assign(document.createElement('p'), {className: 'notice problem bad', role: 'alert', textContent: text}));
  }

  async function run() {
    const {signal} = running = new AbortController();
    if (live) show('Live', 'ok', 'Pause'); else show('Searching', '', 'Stop');
    while (link) {
      if (live) await new Promise(resolve => setTimeout(resolve, 1000));
      if (signal.aborted) return;
      if (live && document.hidden) continue;
      const page = await load(signal).catch(error => error);
      if (signal.aborted) return;
      if (!(page instanceof Document)) {
        complain(page);
        if (!live || page.final) return halt();
        show('Waiting', 'warn', 'Pause');
        continue;
      }
      if (live) show('Live', 'ok', 'Pause');
      link = page.getElementById('scan').dataset.continuation;
      if (!byID('problems').isEqualNode(page.getElementById('problems'))) byID('problems').replaceWith(page.getElementById('problems'));
      if (live) addLive(page); else addFound(page);
    }
  }

  function halt() {
    running?.abort();
    running = null;
    if (live) show('Paused', 'warn', 'Resume'); else show('Stopped', 'warn', 'Go on');
  }

  stop.addEventListener('click', () => running ? halt() : run());
  // An opened record would move away under new rows.
  rows.addEventListener('toggle', ({target}) => { if (live && target.open) halt(); }, true);
  run();
})();
