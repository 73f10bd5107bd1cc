// Refreshes the page in place, keeps a search going, and adds the theme and copy buttons. Every page works without it.
'use strict';

const root = document.documentElement;
const refreshMs = 3000;

// Storage may be turned off; a choice then lasts for one page.
function recall(key) {
  try { return localStorage.getItem(`sekali.${key}`); } catch { return null; }
}

function remember(key, value) {
  try { localStorage.setItem(`sekali.${key}`, value); } catch { /* see above */ }
}

root.classList.add('script');
root.dataset.theme = recall('theme') ?? 'auto';

// morph makes old equal to fresh but keeps its elements, and so focus, scrolling, typed text and open details.
function morph(old, fresh) {
  if (old.nodeName !== fresh.nodeName) {
    old.replaceWith(fresh);
  } else if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
  } else {
    for (const name of old.getAttributeNames()) {
      if (name !== 'open' && !fresh.hasAttribute(name)) old.removeAttribute(name);
    }
    for (const { name, value } of fresh.attributes) {
      if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    }
    const olds = [...old.childNodes];
    const freshes = [...fresh.childNodes];
    freshes.forEach((child, i) => (olds[i] ? morph(olds[i], child) : old.append(child)));
    olds.slice(freshes.length).forEach((child) => child.remove());
  }
}

// A command must not change between being read and being copied. On a touch screen, :hover stays after a tap.
function inUse() {
  const pointed = matchMedia('(hover: hover)').matches && document.querySelector('.held:hover');
  return Boolean(!getSelection().isCollapsed || pointed || document.querySelector('.held :focus-visible'));
}

function sayPaused(paused) {
  document.getElementById('paused').hidden = !paused;
}

// busy reports whether the page must stay as it is, and tells the reader so.
function busy() {
  const paused = inUse();
  sayPaused(paused);
  return paused || document.hidden;
}

async function refresh() {
  const stale = document.getElementById('stale');
  try {
    const response = await fetch(location.pathname + location.search, { signal: AbortSignal.timeout(15000) });
    const main = new DOMParser().parseFromString(await response.text(), 'text/html').getElementById('main');
    if (!main) throw new Error(`status ${response.status}`);
    if (!busy()) morph(document.getElementById('main'), main);
    stale.hidden = true;
  } catch {
    if (stale.hidden) stale.textContent = `No response from the node since ${new Date().toLocaleTimeString()}. These figures are old.`;
    stale.hidden = false;
  }
}

function setUpLive(button) {
  let on = recall('live') !== 'off';
  const show = () => {
    const paused = on && inUse();
    sayPaused(paused);
    button.setAttribute('aria-pressed', on);
    button.textContent = on && !paused ? 'Live' : 'Paused';
  };
  button.addEventListener('click', () => {
    on = !on;
    remember('live', on ? 'on' : 'off');
    show();
  });
  const tick = async () => {
    if (on && !busy()) await refresh();
    show();
    setTimeout(tick, refreshMs);
  };
  show();
  button.hidden = false;
  setTimeout(tick, refreshMs);
}

function setUpTheme(button) {
  const themes = ['auto', 'light', 'dark'];
  const show = () => { button.textContent = `Theme: ${root.dataset.theme}`; };
  button.addEventListener('click', () => {
    root.dataset.theme = themes[(themes.indexOf(root.dataset.theme) + 1) % themes.length];
    remember('theme', root.dataset.theme);
    show();
  });
  show();
  button.hidden = false;
}

// Without TLS or loopback there is no clipboard; the command is then selected.
async function copy(button) {
  const code = button.parentElement.querySelector('code');
  button.blur(); // or the page would stay paused while the command is run
  try {
    await navigator.clipboard.writeText(code.textContent);
    button.textContent = 'Copied';
    setTimeout(() => { button.textContent = 'Copy'; }, 1500);
  } catch {
    getSelection().selectAllChildren(code);
  }
}

// Follows the Continue link of a search. Rows and link change together, so cancelling skips and repeats no hit.
function setUpSearch(more) {
  const [pageHits, tailRows, pollMs] = [50, 500, 1000];
  const [results, progress, cancel, stale] = ['results', 'progress', 'cancel', 'stale'].map((id) => document.getElementById(id));
  const rows = results.querySelector('tbody');
  const tail = 'tail' in results.dataset;
  let running;

  const step = async (signal) => {
    const response = await fetch(more.getAttribute('href'), { signal });
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    signal.throwIfAborted();
    const fresh = page.getElementById('progress');
    if (!fresh) throw new Error(page.querySelector('#problem, .empty p')?.textContent ?? `Status ${response.status}.`);
    morph(progress, fresh);
    for (const row of page.querySelectorAll('#results tbody tr')) rows[tail ? 'prepend' : 'append'](row);
    while (tail && rows.children.length > tailRows) rows.lastElementChild.remove();
    const next = page.getElementById('more');
    if (!next) return more.remove();
    more.setAttribute('href', next.getAttribute('href'));
    more.textContent = next.textContent;
  };
  const wanted = (most) => tail || (!('done' in progress.dataset) && rows.children.length < most);
  const show = (on) => {
    const focused = [more, cancel].includes(document.activeElement);
    [more.hidden, cancel.hidden] = [on, !on];
    if (focused) (on ? cancel : more).focus();
    sayPaused(false);
  };
  const run = async (most) => {
    running = new AbortController();
    const { signal } = running;
    stale.hidden = true;
    show(true);
    try {
      do {
        const idle = 'throttled' in progress.dataset || (tail && ('done' in progress.dataset || busy()));
        if (idle) await new Promise((resolve) => setTimeout(resolve, pollMs));
        if (!tail || !busy()) await step(signal);
      } while (!signal.aborted && wanted(most));
    } catch (error) {
      if (signal.aborted) return;
      stale.textContent = `Stopped before the end. ${error.message}`;
      stale.hidden = false;
    }
    if (!signal.aborted) show(false);
  };

  cancel.addEventListener('click', () => {
    running.abort();
    show(false);
  });
  more.addEventListener('click', (event) => {
    event.preventDefault();
    run(rows.children.length + pageHits);
  });
  if (tail) rows.append(...[...rows.children].reverse());

  // Back repeats the search as far as it had come, so the history holds no records. A tail cannot be repeated.
  rows.addEventListener('click', (event) => {
    if (tail) event.target.closest('a')?.setAttribute('target', '_blank');
    else history.replaceState({ hits: rows.children.length, top: scrollY }, '');
  });
  const left = history.state;
  const most = Math.max(left?.hits ?? 0, pageHits);
  if (wanted(most)) run(most).then(() => left && scrollTo(0, left.top));
}

// On a phone the form fills the screen, and would hide what a search has found.
function reveal(outcome) {
  const visiblePixelsMin = 200;
  const isNew = performance.getEntriesByType('navigation')[0]?.type === 'navigate';
  if (isNew && outcome.getBoundingClientRect().top > innerHeight - visiblePixelsMin) outcome.scrollIntoView();
}

document.addEventListener('DOMContentLoaded', () => {
  document.querySelectorAll('#results, #problem').forEach(reveal);
  document.querySelectorAll('#more').forEach(setUpSearch);
  document.querySelectorAll('#live').forEach(setUpLive);
  document.querySelectorAll('#theme').forEach(setUpTheme);
});

document.addEventListener('click', (event) => {
  if (event.target.matches('button.copy')) copy(event.target);
});

document.addEventListener('keydown', (event) => {
  const search = document.querySelector('input[type=search]');
  if (event.key === '/' && search && !event.target.matches('input') && !event.ctrlKey && !event.metaKey) {
    event.preventDefault();
    search.focus();
  }
});
