// What every page shares: filtering while typing, and copying a command.
'use strict';
(() => {
  // The filter's box stays in place, so that typing goes on. What follows it is replaced.
  const typingPauseMs = 150, retryPauseMs = 2000, timeoutMs = 30000;
  let filtering;
  async function filter(form, pauseMs) {
    filtering?.abort();
    const {signal} = filtering = new AbortController();
    await new Promise(resolve => setTimeout(resolve, pauseMs));
    const url = form.getAttribute('action') + '?' + new URLSearchParams(new FormData(form));
    const request = fetch(url, {signal: AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)])});
    const [failed, html] = await request.then(async response => [response.status >= 500, await response.text()]).catch(() => [true, '']);
    if (signal.aborted) return;
    // The server has escaped the fetched page, and a parsed document runs no script.
    const fresh = new DOMParser().parseFromString(html, 'text/html');
    const index = [...document.querySelectorAll('form.filter')].indexOf(form);
    let kept = form, twin = fresh.querySelectorAll('form.filter')[index];
    if (!twin && failed) { // to load the page would lose the list and the text
      sayUnfiltered(form, fresh.querySelector('.problem')?.textContent ?? 'The broker does not answer.');
      return filter(form, retryPauseMs);
    }
    if (!twin) return location.assign(url);
    for (; kept.id !== 'main' && twin; kept = kept.parentElement, twin = twin.parentElement) {
      while (kept.nextSibling) kept.nextSibling.remove();
      while (twin.nextSibling) kept.parentElement.append(twin.nextSibling);
    }
    history.replaceState(history.state, '', url);
  }

  // The notice follows the box, so the next result replaces it.
  function sayUnfiltered(form, reason) {
    const textContent = `The filter is not applied yet, and is tried again. ${reason}`;
    const old = form.parentElement.querySelector(':scope > .unfiltered');
    if (old?.textContent === textContent) return; // a screen reader repeats each change
    old?.remove();
    form.after(Object.assign(document.createElement('p'), {className: 'notice warn unfiltered', role: 'alert', textContent}));
  }

  async function copy(button) {
    const code = button.parentElement.querySelector('code');
    getSelection().selectAllChildren(code);
    const copied = await navigator.clipboard?.writeText(code.textContent).then(() => true, () => false);
    button.textContent = copied ? 'Copied' : 'Selected';
    setTimeout(() => { button.textContent = 'Copy'; }, 1500);
  }

  document.addEventListener('input', ({target}) => {
    if (target.matches('form.filter input[type=search]')) filter(target.form, typingPauseMs);
  });
  document.addEventListener('submit', event => {
    if (!event.target.matches('form.filter')) return;
    event.preventDefault();
    filter(event.target, 0);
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
})();
