// The parts that check that the console shows what is there: the right record, all of it, and figures that are current.
'use strict';
const assert = require('node:assert/strict');
const { linkTo, pages, visit, words } = require('./browser');
const { post, produce, producer, shell, singleNode, until } = require('./stage');

const shows = (page, text) => until(text, async () => (await words(page)).includes(text), 20);

async function sharedLink(node) {
  node.run('topic create shared --partitions 1');
  await produce(node, 'shared', 'ann:17\nbob:5\ncat:2\n');
  await visit('link-source', `${node.console}/search?topic=shared&do=search&key=bob`, '1 record found');
  const link = await linkTo('0 @ 1');
  const marked = () => pages.light.locator('tr[aria-current] .key').allInnerTexts();

  await visit('link', link, 'bob', 'cat');
  assert.deepEqual(await marked(), ['bob']);

  node.run('topic trim shared --partition 0 --before 2 --execute');
  await visit('link-trimmed', link, 'The record at offset 1 was deleted.');
  assert.deepEqual(await marked(), []);

  node.run('topic delete shared --yes');
  node.run('topic create shared --partitions 1');
  await produce(node, 'shared', 'dan:1\neve:9\n');
  await visit('link-recreated', link, 'The record at offset 1 was deleted', /^(?!.*eve)/);
}

async function paidTwice(node) {
  node.run('topic create twice --partitions 1 --dedup 1s');
  await until('a second copy', async () => {
    const { results } = await post(node, '/v1/topics/twice/records', { records: [{ id: 'p17', value: '1700' }] });
    return !results[0].duplicate && results[0].offset > 0;
  });
  await visit('paid-twice', `${node.console}/search?topic=twice&do=search&id=p17`, '2 records found');
}

async function longValues(node) {
  const fields = (n) => Object.fromEntries(Array.from({ length: n }, (_, i) => [`field${i}`, i]));
  const json = (n) => JSON.stringify({ ...fields(n), amount: 1700 });
  node.run('topic create long --partitions 1');
  await produce(node, 'long', `tall:${json(15)}\ntaller:${json(40)}\nlarge:${'padding '.repeat(700)}needle\n`);

  await visit('long-values', `${node.console}/records?topic=long`, '"amount": 1700', '"amount":1700', /^(?!.*needle)/);
  await visit('long-match', `${node.console}/search?topic=long&do=search&text=needle`, 'the first 4,096 of 5,606 bytes');
  await visit('long-whole', await linkTo('Open the whole record'), 'padding needle');
}

async function deadLetters(node) {
  const frames = '  File "/srv/payouts/worker.py", line 42, in pay\n    transfer(job)\n'.repeat(12);
  const traceback = `Traceback (most recent call last):\n${frames}KeyError: 'iban'`;
  node.run('topic create jobs --partitions 1');
  node.run('queue create payouts --topic jobs');
  await post(node, '/v1/topics/jobs/records', { records: [{ value: 'a' }, { key: { base64: 'AP8=' }, value: 'b' }] });

  const taken = await post(node, '/v1/queues/payouts/take', { topic: 'jobs', max_records: 2 });
  for (const [i, reason] of [traceback, 'the account is frozen'].entries()) {
    await post(node, '/v1/queues/payouts/reject', { receipts: [taken.records[i].receipt], reason });
  }

  await visit('traceback', `${node.console}/queue?id=payouts`, "KeyError: 'iban' no key", 'frozen \\x00\\xff');
  const [reason, key] = ['.reason', 'td:last-child'].map((cell) => pages.light.locator(`.letters ${cell}`).first());
  assert.match(await reason.innerText(), /last\):\n {2}File/);
  assert((await reason.boundingBox()).width > 2 * (await key.boundingBox()).width);

  const search = `${node.console}/search?topic=jobs&do=search&escapes=on&key=${encodeURIComponent('\\x00\\xff')}`;
  await visit('binary-key', search, '1 record found', '\\x00\\xff not UTF-8');
}

async function backAndForth(node) {
  node.run('topic create many --partitions 1');
  await produce(node, 'many', Array.from({ length: 120 }, (_, n) => `order-${n}:paid\n`).join(''));

  const page = pages.phone;
  await page.goto(`${node.console}/search?topic=many`);
  await page.fill('[name=text]', 'paid');
  await Promise.all([page.waitForURL(/do=search/), page.keyboard.press('Enter')]);
  const onScreen = (hit) => until(`${hit} on the screen`, () => page.getByText(hit, { exact: true }).evaluate((e) => {
    const { top, bottom } = e.getBoundingClientRect();
    return top >= 0 && bottom <= innerHeight;
  }), 10);
  await onScreen('0 @ 0');
  await page.screenshot({ path: 'target/results-on-screen-phone.png' });

  await page.click('#more');
  await Promise.all([page.waitForURL(/offset=80/), page.click('text="0 @ 80"')]);
  await page.goBack();
  await shows(page, '100 found so far');
  await onScreen('0 @ 80');
  assert.equal(await page.locator('tbody tr').count(), 100);
  console.log('ok   results on the screen, and after Back');
}

async function records() {
  const node = await singleNode('records');
  for (const check of [sharedLink, paidTwice, longValues, deadLetters, backAndForth]) await check(node);
  node.kill('SIGKILL');
}

// The page says so while it stands still for its reader, and goes on after a click or a tap on Copy.
async function refresh() {
  const node = await singleNode('refreshed');
  node.run('topic create held --partitions 1');
  producer(node, 'held', '--transactional-id', 'stays-open').stdin.write('ann:17\n');
  await visit('open-transaction', `${node.console}/transactions`, 'stays-open');

  const { light, phone } = pages;
  for (const page of [light, phone]) await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await phone.tap('.copy');
  await light.click('.copy');
  await light.locator('#paused').waitFor();
  assert.equal(await light.innerText('#live'), 'Paused');
  await light.screenshot({ path: 'target/paused-light.png' });

  await light.mouse.move(0, 0);
  assert.equal(await shell(await light.evaluate(() => navigator.clipboard.readText())), 0);
  await Promise.all([light, phone].map((page) => shows(page, 'No reader is held back')));
  assert.deepEqual([await light.innerText('#live'), await light.isVisible('#paused')], ['Live', false]);
  console.log('ok   a refresh after Copy');
  node.kill('SIGKILL');
}

async function figures() {
  let node = await singleNode('restarted');
  node.run('topic create payments --partitions 1');
  await produce(node, 'payments', 'ann:17\n');
  await visit('quiet-producers', `${node.console}/producers`, 'Quiet');
  await visit('quiet-producer', await linkTo('sekali'), 'In the last two minutes, no retry');

  node = await node.restart();
  await visit('restarted', node.console, 'No records since the node started', /^(?!.*15 minutes)/);
  node.kill('SIGKILL');
}

module.exports = { figures, records, refresh };
