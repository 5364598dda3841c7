// Lets a strip link to the offset under the pointer.
'use strict';
(() => {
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
