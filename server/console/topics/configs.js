// Filters the configs by hiding rows, so that the form keeps every edit. An edited row always shows.
'use strict';
(() => {
  const box = document.getElementById('config-filter');
  const edited = row => [...row.querySelectorAll('[data-original]')].some(field => field.value !== field.dataset.original);

  function filter() {
    const words = box.value.toLowerCase().split(/\s+/);
    let section, matches = 0;
    for (const row of document.querySelectorAll('.configs tbody tr')) {
      if (row.classList.contains('section')) {
        section = row;
        section.hidden = true;
        continue;
      }
      const match = words.every(word => row.dataset.words.toLowerCase().includes(word));
      if (match) matches++;
      row.hidden = !match && !edited(row);
      if (section && !row.hidden) section.hidden = false;
    }
    document.getElementById('no-config').hidden = matches > 0;
  }

  box.addEventListener('input', filter);
})();
