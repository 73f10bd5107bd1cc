// The part that checks what the console says of groups and queues that stand still.
'use strict';
const assert = require('node:assert/strict');
const { linkTo, pages, visit } = require('./browser');
const { hangingWorker, post, produce, producer, singleNode, until } = require('./stage');

async function noAllClear(node) {
  await until('both stalls', async () => (await (await fetch(node.console)).text()).match(/no worker runs/g)?.length >= 2);
  await visit('stalls-overview', node.console, /group "a`b`c" is behind[^"]*no worker runs/i,
    /queue "idle" is behind[^"]*no worker runs/i, /^(?!.*(Nothing needs attention|no group is stuck))/);
}

async function blocked(node) {
  node.run('topic create held --partitions 1');
  node.run('group reset-offsets ledger --topic held --to-earliest --execute');
  node.run('queue create payouts --topic held');
  producer(node, 'held', '--transactional-id', 'stays-open').stdin.write('blocker:17\n');
  await until('the open record', async () => (await (await fetch(`${node.console}/transactions`)).text()).includes('stays-open'));
  await produce(node, 'held', 'job:1\n'.repeat(5));
  await post(node, '/v1/queues/payouts/take', { topic: 'held' });

  for (const page of ['queue?id=payouts', 'group?id=ledger']) {
    const kind = page.split('?')[0];
    await visit(`blocked-${kind}`, `${node.console}/${page}`, `An open transaction holds the ${kind} up`,
      'sekali txn terminate stays-open');
    assert.equal(await pages.light.locator('h1 .badge.good').count(), 0);
  }

  const [record, transaction] = [await linkTo('See the blocking record'), await linkTo('See the transaction')];
  await visit('blocking-record', record, 'open transaction');
  assert.equal(await pages.light.innerText('tr[aria-current] .key'), 'blocker');
  await visit('blocking-transaction', transaction, 'Transactional id stays-open');
}

async function finished(node) {
  node.run('topic create once --partitions 1 --dedup 1h');
  node.run('queue create done --topic once');
  const send = () => produce(node, 'once', 'p17:1700\np18:1800\n', '--id-from-key');
  await send();
  node.run('consume once --queue done --count 2');
  await send();
  await visit('finished-queue', `${node.console}/queue?id=done`, 'No workers', 'Depth 0');
  assert.equal(await pages.light.locator('h1 .badge.warn').count(), 0);
}

// It has a node of its own, so that nothing else rules out the all-clear.
async function hangsAtItsFirstRecord() {
  const node = await singleNode('hanging');
  node.run('topic create pay --partitions 1');
  await produce(node, 'pay', `job:${'x'.repeat(900_000)}\n`);
  const worker = hangingWorker(node, 'pay', 'hung');

  await until('the stall', async () => (await (await fetch(node.console)).text()).includes('may be behind'));
  await visit('hanging-overview', node.console, 'No warnings, but no all-clear', 'Group "hung" may be behind');
  for (const page of ['groups', 'group?id=hung']) {
    await visit(`hanging-${page.split('?')[0]}`, `${node.console}/${page}`, 'Stable', 'The group has no offset there');
    assert.equal(await pages.light.locator('main .badge.good').count(), 0);
  }
  worker.kill('SIGKILL');
  node.kill('SIGKILL');
}

async function stalls() {
  await hangsAtItsFirstRecord();

  const node = await singleNode('stalled');
  node.run('topic create left --partitions 1');
  await produce(node, 'left', 'job:0\n');
  node.run('consume left --exit-at-end --group a`b`c');
  node.run('queue create idle --topic left');
  await produce(node, 'left', 'job:1\n'.repeat(4));

  await finished(node);
  await blocked(node);
  await noAllClear(node);
  node.kill('SIGKILL');
}

module.exports = { stalls };
