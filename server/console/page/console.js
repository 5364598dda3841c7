// What every page shares: filtering while typing, and copying a command.
'use strict';
(() => {
  // The filter's box stays in place, so that typing goes on. What follows it is replaced.
  let filtering;
  async function filter(form) {
    filtering?.abort();
    const {signal} = filtering = new AbortController();
    await new Promise(resolve => setTimeout(resolve, 150));
    const url = form.getAttribute('action') + '?' + new URLSearchParams(new FormData(form));
    const html = await fetch(url, {signal}).then(response => response.text()).catch(() => '');
    if (signal.aborted) return;
    // The server has escaped the fetched page, and a parsed document runs no script.
    const fresh = new DOMParser().parseFromString(html, 'text/html');
    const index = [...document.querySelectorAll('form.filter')].indexOf(form);
    let kept = form, twin = fresh.querySelectorAll('form.filter')[index];
    if (!twin) return location.assign(url);
    for (; kept.id !== 'main' && twin; kept = kept.parentElement, twin = twin.parentElement) {
      while (kept.nextSibling) kept.nextSibling.remove();
      while (twin.nextSibling) kept.parentElement.append(twin.nextSibling);
    }
    history.replaceState(history.state, '', url);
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
