// Keeps the command of a new topic in step with the form, and lets a strip link to the offset under the pointer.
'use strict';
(() => {
  let asking;
  document.getElementById('create')?.addEventListener('input', async ({currentTarget: form}) => {
    asking?.abort();
    const {signal} = asking = new AbortController();
    const url = form.getAttribute('action') + '?' + new URLSearchParams(new FormData(form));
    const html = await fetch(url, {signal}).then(response => response.text()).catch(() => '');
    const fresh = new DOMParser().parseFromString(html, 'text/html').querySelector('.command code');
    if (fresh && !signal.aborted) form.querySelector('.command code').textContent = fresh.textContent;
  });

  document.addEventListener('pointermove', ({target, clientX}) => {
    const link = target.closest?.('.strip a[data-from]');
    if (!link) return;
    const {left, width} = link.getBoundingClientRect();
    const from = BigInt(link.dataset.from), last = BigInt(link.dataset.last);
    const share = Math.min(Math.max((clientX - left) / width, 0), 1);
    const url = new URL(link.getAttribute('href'), location.href);
    url.searchParams.set('offset', from + BigInt(Math.round(share * Number(last - from))));
    link.setAttribute('href', url.pathname + url.search);
  });
})();
