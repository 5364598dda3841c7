// What every page shares: live parts, filtering while typing, commands, and confirmation by name.
'use strict';
(() => {
  // The server has escaped the fetched page, and a parsed document runs no script.
  async function load(url, signal) {
    const response = await fetch(url, {signal});
    if (response.status === 401) location.assign(url); // the login has ended
    if (response.redirected || !response.headers.get('Content-Type')?.startsWith('text/html')) throw new Error(response.statusText);
    return new DOMParser().parseFromString(await response.text(), 'text/html');
  }

  function inUse(element) {
    const selection = getSelection();
    return element.contains(document.activeElement) || !selection.isCollapsed && selection.containsNode(element, true);
  }

  // Elements with an id and data-live="SECONDS" are replaced by their newer selves.
  const liveParts = () => [...document.querySelectorAll('[data-live][id]')];

  async function refresh() {
    const url = location.href;
    const fresh = await load(url, AbortSignal.timeout(30000));
    if (url !== location.href) return;
    if (!fresh.querySelector('[data-live]')) throw new Error('the page has failed');
    for (const old of liveParts()) {
      const part = fresh.getElementById(old.id);
      if (!part || inUse(old) || part.isEqualNode(old)) continue;
      const before = [...old.querySelectorAll('details, .scroll')].map(e => [e.open, e.scrollLeft]);
      old.replaceWith(part);
      part.querySelectorAll('details, .scroll').forEach((e, i) => { if (before[i]) [e.open, e.scrollLeft] = before[i]; });
    }
  }

  async function keepLive() {
    while (liveParts().length > 0) {
      const seconds = Math.min(...liveParts().map(part => Number(part.dataset.live) || 5));
      await new Promise(resolve => setTimeout(resolve, 1000 * seconds));
      if (!document.hidden) document.getElementById('stale').hidden = await refresh().then(() => true, () => false);
    }
  }

  // The filter's box stays in place, so that typing goes on. What follows it is replaced, apart
  // from rows with data-keep that have an edited field.
  let filtering;
  async function filter(form) {
    filtering?.abort();
    const {signal} = filtering = new AbortController();
    await new Promise(resolve => setTimeout(resolve, 150));
    const url = form.getAttribute('action') + '?' + new URLSearchParams(new FormData(form));
    const fresh = await load(url, signal).catch(() => null);
    if (signal.aborted) return;
    const index = [...document.querySelectorAll('form.filter')].indexOf(form);
    let kept = form, twin = fresh?.querySelectorAll('form.filter')[index];
    if (!twin) return location.assign(url);
    const edited = [...document.querySelectorAll('tr[data-keep]')].filter(row => [...row.querySelectorAll('input')].some(e => e.value !== e.defaultValue));
    for (; kept.id !== 'main' && twin; kept = kept.parentElement, twin = twin.parentElement) {
      while (kept.nextSibling) kept.nextSibling.remove();
      while (twin.nextSibling) kept.parentElement.append(twin.nextSibling);
    }
    for (const row of edited) {
      const unedited = document.getElementById(row.id);
      if (unedited) unedited.replaceWith(row); else document.querySelector('main tbody').prepend(row);
    }
    history.replaceState(null, '', url);
  }

  // A form with data-command="METHOD URL" gets the command for its fields from there, while they are typed.
  let asking;
  async function updateCommand(form) {
    asking?.abort();
    const {signal} = asking = new AbortController();
    await new Promise(resolve => setTimeout(resolve, 150));
    const [method, url] = form.dataset.command.split(' '), body = new URLSearchParams(new FormData(form));
    const request = method === 'GET' ? fetch(`${url}?${body}`, {signal}) : fetch(url, {method, body, signal});
    const html = await request.then(response => response.text()).catch(() => '');
    if (signal.aborted) return;
    const fresh = new DOMParser().parseFromString(html, 'text/html').querySelector('.command');
    const old = form.querySelector('.command');
    if (old) old.replaceWith(fresh ?? '');
    else if (fresh) form.querySelector('.actions').before(fresh);
  }

  function confirmName(input) {
    for (const button of input.form.querySelectorAll('button:not([type=button], [formnovalidate])')) {
      button.disabled = input.value !== input.dataset.confirm;
    }
  }

  async function copy(button) {
    const code = button.parentElement.querySelector('code');
    getSelection().selectAllChildren(code);
    const copied = await navigator.clipboard?.writeText(code.textContent).then(() => true, () => false);
    button.textContent = copied ? 'Copied' : 'Selected';
    setTimeout(() => { button.textContent = 'Copy'; }, 1500);
  }

  document.addEventListener('input', ({target}) => {
    if (target.matches('form.filter input[type=search]')) filter(target.form);
    if (target.matches('[data-confirm]')) confirmName(target);
    if (target.form?.dataset.command) updateCommand(target.form);
  });
  document.addEventListener('click', ({target}) => {
    if (target.matches('[data-copy]')) copy(target);
  });
  document.addEventListener('keydown', event => {
    const search = document.querySelector('input[type=search]');
    if (event.key !== '/' || event.ctrlKey || event.metaKey || !search || event.target.matches('input, textarea, select')) return;
    event.preventDefault();
    search.select();
    search.focus();
  });
  document.querySelectorAll('[data-confirm]').forEach(confirmName);
  keepLive();
})();
