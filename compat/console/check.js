// Drives every page of the console in Chromium, and runs the parts that $PARTS names.
'use strict';
const assert = require('node:assert/strict');
const { inChromium, linkTo, openPage, pages, visit, words } = require('./browser');
const { post, produce, producer, shell, singleNode, threeNodes, until } = require('./stage');
const { stalls } = require('./stalls');
const { figures, records, refresh } = require('./truth');

const hostile = `<script>alert(1)</script>"'><img src=x onerror=alert(2)>$(exit 9)\u202egnp.exe\x1b[2J`;
const escaped = hostile.replace('\u202e', '\\u202e').replace('\x1b', '\\x1b');

async function empty(node) {
  await pages.light.goto(new URL(node.admin).origin);
  assert.equal(pages.light.url(), node.admin);
  await visit('empty-overview', node.console, 'Nothing needs attention', 'No records');
  const suggested = (await pages.light.innerText('.command code')).replaceAll('demo', 'odd');
  assert.equal(await shell(suggested), 0);
  node.hello = suggested.split('&&')[1];
  await visit('empty-transactions', `${node.console}/transactions`, 'No reader is held back');
  await visit('empty-quotas', `${node.console}/quotas`, 'No quotas');
  await visit('empty-tiering', `${node.console}/tiering`, 'Tiering is off');
  await visit('empty-mirrors', `${node.console}/mirrors`, 'No mirrors');
  await visit('not-found', `${node.console}/topic?name=none`, 'No such topic');
}

async function busy(node) {
  const at = node.console;
  await visit('transactions', `${at}/transactions`, 'transfers-1', 'Groups that wait settlement');
  await visit('topics', `${at}/topics`, 'payments');
  await visit('topic', await linkTo('payments'), 'Message ids', 'settlement');
  await visit('records', `${at}/records?topic=transfers`, 'committed', 'abort marker', 'open transaction', '"pay-2"');
  await visit('admin-records', `${node.admin}/records?topic=transfers`, 'no keys, values or headers', /^(?!.*pay-2)/);
  await visit('groups', `${at}/groups`, 'settlement Stable');
  await visit('group', await linkTo('settlement'), 'payments', 'Member id');
  await visit('nodes', `${at}/nodes`, 'The node is healthy');
  await visit('producers', `${at}/producers`,
    /checkout-api \S+ · \S+ Retries, duplicates dropped \S+ duplicates? not stored (?!0 )[\d.]+ 0 /,
    /legacy-billing \S+ · \S+ Retries without idempotence/,
    /statement-export \S+ · \S+ Errors MESSAGE_TOO_LARGE [\d.]+ (?!0 )[\d.]+ /,
    /ledger-writer \S+ · \S+ Quiet 0 0 0 0 /);
  await visit('producer', await linkTo('checkout-api'), /Retried [1-9]/, /by sequence number [1-9]/);
  await visit('overview', at, 'need attention');
}

// The keyboard alone reaches the search, and a refresh changes the figures but not what is being typed.
async function keyboard(node, browser) {
  const page = pages.light;
  await page.goto(node.console);
  for (let i = 0; i < 4; i++) await page.keyboard.press('Tab');
  await Promise.all([page.waitForURL('**/producers'), page.keyboard.press('Enter')]);
  await page.keyboard.type('/check');
  const before = await words(page);
  await until('a refresh', async () => await words(page) !== before);
  await page.keyboard.type('out');
  await Promise.all([page.waitForURL('**/producers?q=checkout'), page.keyboard.press('Enter')]);
  assert.equal(await page.locator('tbody tr').count(), 1);

  const plain = await openPage(browser, { javaScriptEnabled: false });
  await plain.goto(`${node.console}/topics`);
  await plain.fill('input[type=search]', 'PAY');
  await Promise.all([plain.waitForURL('**/topics?q=PAY'), plain.keyboard.press('Enter')]);
  assert.equal(await plain.locator('tbody tr').count(), 1);
  console.log('ok   keyboard, refresh, no script');
}

async function hostileNames(node, clients) {
  const at = node.console;
  const claim = node.run('txn recover', hostile);
  clients.stdin.write(`${hostile}\n`);
  await clients.says(/named/);
  node.run('txn prepare', '--claim', claim, hostile);
  await visit('hostile-producers', `${at}/producers`, escaped);
  await visit('hostile-producer', await linkTo('onerror'), escaped);
  await visit('hostile-records', `${at}/records?topic=odd`, escaped, '\\x00\\xff', 'the first 4,096 of');
  await visit('hostile-transactions', `${at}/transactions`, `Prepared Transactional id ${escaped}`, `that wait ${escaped}`);
  const commands = await pages.light.locator('.command code').allInnerTexts();
  await visit('hostile-groups', `${at}/groups`, escaped);
  await visit('hostile-group', await linkTo('onerror'), escaped, 'Member id');
  assert.equal(await shell(`${commands.find((line) => line.endsWith('--abort'))} --execute`), 0);
  assert.equal(await shell(commands.find((line) => line.includes('--execute -- '))), 0);
  await visit('released', `${at}/transactions`, 'No reader is held back');
  node.run('quota set producer_byte_rate=1', '--client-id', hostile);
  node.run('quota set producer_byte_rate=1 request_percentage=50 --client-id sekali');
  assert.equal(await shell(node.hello), 0);
  await visit('quotas', `${at}/quotas`, '1 account throttled', `client id ${escaped}`);
}

async function finding(name, node) {
  const page = pages.light;
  const at = `${node.console}/search?topic=orders&do=search`;
  const shows = (text) => until(text, async () => (await words(page)).includes(text), 20);
  const write = (lines, ...args) => produce(node, 'orders', lines, ...args);
  const order = (n) => `order-${n}:{"order":${n},"amount":12.50,"card":9007199254740993}\n`;
  node.run('topic create orders --partitions 3 --dedup 1h');
  await write(Array.from({ length: 120 }, (_, n) => order(n)).join(''), '--id-from-key');
  for (const [i, id] of ['stays-open', 'retried'].entries()) {
    producer(node, 'orders', '--transactional-id', id).stdin.write(order(7));
    await until('an open record', async () => (await (await fetch(`${at}&key=order-7`)).text()).includes(`${i + 2} records found`));
  }
  await write(`${order(7)}odd:${hostile}\n`, '--transactional-id', 'retried');

  await page.goto(`${node.console}/topic?name=orders`);
  await page.click('text=Find records');
  await page.fill('[name=key]', 'order-7');
  await Promise.all([page.waitForURL(/do=search/), page.keyboard.press('Enter')]);
  await visit(`${name}-find`, page.url(), '4 records found', /no transaction.*open transaction.*aborted.*committed/,
    '"amount": 12.50, "card": 9007199254740993');
  await visit(`${name}-find-id`, `${at}&id=order-9`, '1 record found');
  await visit(`${name}-find-hostile`, `${at}&text=${encodeURIComponent(hostile)}`, '1 record found', escaped);
  await visit(`${name}-find-bad`, `${at}&grep=(`, 'missing closing )');
  await visit(`${name}-jump`, `${node.console}/records?topic=orders&time=2200-01-01`, 'No records from offset');

  // A page that is cancelled on its way is asked for again.
  await page.goto(`${at}&header=message-id`);
  await page.route(/cursor=/, () => {}, { times: 1 });
  await Promise.all([page.waitForRequest(/cursor=/), page.click('#more')]);
  await page.screenshot({ path: `target/${name}-find-running-light.png` });
  await page.click('#cancel');
  await page.unrouteAll();
  for (const text of ['100 found so far', '120 records found']) {
    await page.click('#more');
    await shows(text);
  }
  const keys = await page.locator('td.key').allInnerTexts();
  assert.deepEqual([keys.length, new Set(keys).size], [120, 120]);

  await Promise.all([page.waitForURL(/do=tail/), page.click('text=Live tail')]);
  await write(order(500), '--id-from-key');
  await shows('order-500');
  await page.click('#cancel');
  await write(order(501), '--id-from-key');
  await page.click('#more');
  await shows('Live tail: 2 records');
  assert.match(await words(page), /order-501.*order-500/);
  await page.screenshot({ path: `target/${name}-tail-light.png` });
  console.log(`ok   ${name}: cancel, continue, live tail`);
}

async function search() {
  const node = await singleNode('searched');
  await finding('single', node);
  await visit('admin-find', `${node.admin}/search?topic=orders&do=search`, 'No search on the admin port');
  node.kill('SIGKILL');
}

async function queues() {
  const node = await singleNode('queued');
  const at = node.console;
  await visit('empty-queues', `${at}/queues`, 'No queues yet');

  node.run('topic create payments --partitions 2');
  node.run('queue create payouts --topic payments --ordered');
  node.run('queue create receipts --topic payments');
  const keys = ['alice', 'bob', 'carol', 'dave', hostile];
  await produce(node, 'payments', keys.map((key, i) => `${key}:{"cents":100}\n`.repeat(3 + 4 * i)).join(''));

  const { records } = await post(node, '/v1/queues/payouts/take', { topic: 'payments', max_records: 100 });
  const end = (key, how, more) => post(node, `/v1/queues/payouts/${how}`,
    { receipts: [records.find((r) => r.key === key).receipt], ...more });
  await end('alice', 'reject', { reason: 'the account is frozen' });
  await end(hostile, 'reject', { reason: hostile });
  await end('bob', 'postpone', { delay_ms: 3600000 });
  node.run('queue pause payouts');

  await visit('queues', `${at}/queues`, 'Paused 2 dead letters', 'No workers');
  await visit('queue', await linkTo('payouts'), 'the account is frozen', 'in dlq.payouts', escaped,
    /alice 2 payments-. at \d+ dead letter/, /bob 6 payments-. at \d+ delayed/);
  const resume = await pages.light.innerText('.verdict .command code');
  await visit('admin-queue', `${node.admin}/queue?id=payouts`, 'shows no reasons', /^(?!.*(alice|frozen))/);
  await visit('queue-overview', at, 'is paused and has 2 dead letters');
  assert.equal(await shell(resume), 0);
  await visit('queue-search', `${at}/queue?id=payouts&q=frozen`, 'found among 2', /^(?!.*is paused)/);
  node.kill('SIGKILL');
}

// A likely mistake says "Warning", since a colour alone does not tell everyone. What a correct client causes does not.
async function notices() {
  const node = await singleNode('noticed');
  node.run('topic create charges --partitions 1 --dedup 1h');

  await produce(node, 'charges', 'p17:1700 cents\n', '--id-from-key');
  await produce(node, 'charges', 'p17:1700 cents\n', '--id-from-key');
  await visit('notice-info', `${node.console}/producers`, /duplicates were dropped/i, /^(?!.*Warning)/);

  await produce(node, 'charges', 'p18:1800 cents\n', '--header', 'Message-Id=p18');
  await visit('notice-warning', `${node.console}/producers`, /Warning: message ids are ignored.*duplicates were dropped/i);
  await visit('notice-overview', node.console, 'their header has another name');
  node.kill('SIGKILL');
}

async function cluster() {
  const [first, , third] = await threeNodes();
  first.run('topic create payments --partitions 6');
  await visit('cluster-nodes', `${first.console}/nodes`, 'The cluster is healthy', '3 nodes');
  await finding('cluster', first);
  first.run('topic create lone --partitions 3 --replication-factor 1');
  await visit('cluster-warning', `${first.console}/nodes`, /Warning: 3 of \d+ partitions have one replica/);
  await visit('cluster-find-lone', `${first.console}/search?topic=lone&do=search`, 'No record matches');
  third.kill('SIGKILL');
  await visit('cluster-degraded', `${first.console}/nodes`, 'Node 3 is missing from this page: it is down', 'under-replicated');
  await visit('cluster-overview', first.console, '2 of 3');
  await visit('cluster-find-failover', `${first.console}/search?topic=orders&do=search&id=order-7`, '1 record found');
  await visit('cluster-find-offline', `${first.console}/search?topic=lone&do=search`, 'Incomplete', 'Not searched: partition',
    /^(?!.*No record matches)/);
}

async function single(browser) {
  const node = await singleNode();
  await empty(node);
  node.run('topic create payments --partitions 3 --set sekali.dedup.window.ms=86400000');
  node.run('topic create statements --set max.message.bytes=2000');
  node.run('topic create invoices');
  node.run('topic create transfers');
  const clients = node.startClients();
  await clients.says(/started/);
  await busy(node);
  await keyboard(node, browser);
  await hostileNames(node, clients);
  await visit('producers-search', `${node.console}/producers?q=-`, 'found among');
  clients.kill('SIGKILL');
  node.kill('SIGKILL');
  await pages.light.locator('#stale').waitFor();
}

const parts = { single, search, queues, notices, records, refresh, figures, stalls, cluster };

inChromium(async (browser) => {
  for (const part of process.env.PARTS ? process.env.PARTS.split(' ') : Object.keys(parts)) await parts[part](browser);
}).then((faults) => process.exit(faults ? 1 : 0), (error) => {
  console.error(error);
  process.exit(1);
});
