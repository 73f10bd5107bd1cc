// The pages of Chromium. A visit loads a page light, dark and at the size of a phone, and requires that it has no error,
// no dialog, nothing from elsewhere and no scrolling but the window's own, up and down.
'use strict';
const playwright = require('playwright-core');
const { chromium, until } = require('./stage');

const desktop = { width: 1280, height: 920 };
const looks = {
  light: { colorScheme: 'light', viewport: desktop },
  dark: { colorScheme: 'dark', viewport: desktop },
  phone: { colorScheme: 'light', viewport: { width: 375, height: 740 }, isMobile: true, hasTouch: true },
};
const pages = {};
const faults = [];
let failed = 0;

async function openPage(browser, options) {
  const page = await (await browser.newContext(options)).newPage();
  page.on('dialog', (dialog) => { faults.push(`a dialog at ${page.url()}`); dialog.dismiss(); });
  page.on('pageerror', (error) => faults.push(`${error} at ${page.url()}`));
  page.on('console', (m) => m.type() === 'error' && !/^Failed to load resource/.test(m.text()) && faults.push(m.text()));
  page.on('request', (r) => r.url().startsWith('http://127.0.0.1:') || faults.push(`a request for ${r.url()}`));
  return page;
}

const words = async (page) => (await page.innerText('main')).replace(/\s+/g, ' ');

// visit waits until a page has all the texts, and then checks and photographs it in each look.
async function visit(name, url, ...texts) {
  let shown;
  await until(`${name} to show ${texts.join(' and ')}`, async () => {
    await pages.light.goto(url);
    shown = await words(pages.light);
    return texts.every((text) => (text.test ? text.test(shown) : shown.includes(text)));
  }, 20).catch((error) => faults.push(`${error.message}; it shows: ${shown}`));
  await Promise.all(Object.entries(pages).map(async ([look, page]) => {
    if (look !== 'light') await page.goto(url);
    const state = await page.evaluate(() => ({
      unstyled: getComputedStyle(document.body).margin !== '0px',
      wide: [document.documentElement, ...document.querySelectorAll('.scroll')].some((e) => e.scrollWidth > e.clientWidth),
      clipped: [...document.querySelectorAll('tbody td')].some((e) => e.scrollWidth > e.clientWidth + 1),
      hidden: [...document.querySelectorAll('pre')].some((e) => e.scrollHeight > e.clientHeight + 1),
      injected: document.querySelectorAll('body script, img[src="x"]').length,
      raw: /[\u202e\x1b]/.test(document.documentElement.outerHTML),
    }));
    await page.screenshot({ path: `target/${name}-${look}.png`, fullPage: true });
    faults.push(...Object.keys(state).filter((fault) => state[fault]).map((fault) => `${look}: ${fault}`));
  }));
  console.log([`${faults.length ? 'FAIL' : 'ok  '} ${name}`, ...faults].join('\n     '));
  failed += faults.splice(0).length;
}

const linkTo = (text) => pages.light.locator('main a', { hasText: text }).first().evaluate((a) => a.href);

// inChromium runs a function with the browser, and returns how many faults its visits have found.
async function inChromium(run) {
  const browser = await playwright.chromium.launch({
    executablePath: chromium,
    args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update',
      '--disable-sync', '--disable-breakpad', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
  });
  for (const [look, options] of Object.entries(looks)) pages[look] = await openPage(browser, options);

  await run(browser);
  await browser.close();
  faults.forEach((fault) => console.log(`FAIL ${fault}`));
  return failed + faults.length;
}

module.exports = { inChromium, linkTo, openPage, pages, visit, words };
