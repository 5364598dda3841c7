// What every form shares: it is sent once, and keeps what was typed.
// This script is not deferred, because a click can come as soon as a button shows.
'use strict';
(() => {
  const fieldsOf = form => [...form.elements].filter(e => e.name && e.type !== 'password' && !e.matches('[data-confirm]'));
  const forms = () => [...document.querySelectorAll('main form:not(.filter)')];
  const checkable = field => field.type === 'checkbox' || field.type === 'radio';
  const nameOf = (form, field) => `${form.id} ${field.name} ${field.type === 'radio' ? field.value : ''}`;
  const edited = field => checkable(field) ? field.checked !== field.defaultChecked : field.value !== field.defaultValue;

  // Back loads the page anew, so the history keeps the edits. It also keeps the form's token and topic, or a form that
  // was sent before would pass for a new one.
  function remember() {
    const typed = {};
    for (const form of forms()) {
      for (const field of fieldsOf(form).filter(e => edited(e) || e.name === 'once' || e.name === 'topic-id')) {
        typed[nameOf(form, field)] = checkable(field) ? field.checked : field.value;
      }
    }
    history.replaceState({typed}, '');
  }

  function recall() {
    const typed = history.state?.typed;
    if (!typed || performance.getEntriesByType('navigation')[0]?.type !== 'back_forward') return;
    for (const form of forms()) {
      for (const field of fieldsOf(form).filter(e => nameOf(form, e) in typed)) {
        field[checkable(field) ? 'checked' : 'value'] = typed[nameOf(form, field)];
      }
      if (form.dataset.command) updateCommand(form);
    }
  }

  async function refusalOf(response) {
    if (response.status === 401) return 'Your login has ended, so nothing was changed. Log in again in another tab, and then send this form again.';
    const text = await response.text();
    if (response.headers.get('Content-Type')?.startsWith('text/plain')) return text;
    return new DOMParser().parseFromString(text, 'text/html').querySelector('.problem')?.textContent ?? noAnswer;
  }
  const noAnswer = 'The broker did not answer, so the outcome is unknown. Send the form again as it is: it acts only once.';

  // The page stays until the action has an outcome. So a lost connection or an ended login loses no field.
  async function act(form) {
    form.ariaBusy = 'true';
    form.querySelector('.unsent')?.remove();
    let refusal = noAnswer;
    try {
      const body = new URLSearchParams(new FormData(form));
      const response = await fetch(form.getAttribute('action'), {method: 'POST', body, signal: AbortSignal.timeout(120000)});
      if (response.redirected) return location.assign(response.url);
      refusal = await refusalOf(response);
    } catch {
      // noAnswer says it
    }
    form.ariaBusy = null;
    form.querySelector('.actions').before(Object.assign(document.createElement('p'), {className: 'notice problem bad unsent', role: 'alert', textContent: refusal}));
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

  // An outcome can show its form again, as a new one with the button in the same place. The second click of a double
  // click would send it. So the forms of an outcome rest until a field is edited, or no double click can be under way.
  // So does a form with data-review, whose button can lie under the one that asked for the review.
  const restMs = 1000; // above the slowest double click that Windows allows, and twice its default
  let rested = false;
  const rests = form => !rested && ('outcome' in document.documentElement.dataset || 'review' in form.dataset);
  function endRest() {
    rested = true;
    updateButtons();
  }

  function updateButtons() {
    for (const form of forms().filter(form => form.elements.once)) {
      const name = form.querySelector('[data-confirm]'), unconfirmed = name !== null && name.value !== name.dataset.confirm;
      for (const button of form.querySelectorAll('button:not([type=button])')) button.disabled = rests(form) || unconfirmed;
    }
  }

  document.addEventListener('submit', event => {
    const form = event.target;
    // A form with fields that hide has novalidate, because the browser would stop at a hidden one without a word.
    const invalid = [...form.elements].find(e => e.willValidate && !e.validity.valid && e.offsetParent);
    const acts = form.elements.once;
    if (invalid || acts) event.preventDefault();
    if (invalid) return invalid.reportValidity();
    remember();
    if (acts && !form.ariaBusy && !rests(form)) act(form);
  });
  document.addEventListener('change', remember);
  document.addEventListener('input', ({target}) => {
    endRest();
    if (target.form?.dataset.command) updateCommand(target.form);
  });
  addEventListener('pageshow', () => forms().forEach(form => { form.ariaBusy = null; })); // Back may revive a page
  document.addEventListener('DOMContentLoaded', () => {
    updateButtons();
    recall();
    if (forms().some(rests)) setTimeout(endRest, restMs);
  });
})();
