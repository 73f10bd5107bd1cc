// The processes behind the pages: nodes, Java clients, and a link that loses acknowledgements.
'use strict';
const assert = require('node:assert/strict');
const { execFileSync, spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const { setTimeout: sleep } = require('node:timers/promises');

const [sekali, lib, chromium, work] = process.argv.slice(2);
const children = [];
process.on('exit', () => children.forEach((child) => child.kill('SIGKILL')));
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

// until returns the first truthy result of ask.
async function until(what, ask, seconds = 60) {
  for (const end = Date.now() + 1000 * seconds; Date.now() < end; await sleep(250)) {
    const result = await ask();
    if (result) return result;
  }
  throw new Error(`waited ${seconds} s for ${what}`);
}

function start(name, command, args, env = {}) {
  const path = `${work}/${name}.log`;
  const log = fs.openSync(path, 'w');
  const child = spawn(command, args, { stdio: ['pipe', log, log], env: { ...process.env, ...env } });
  child.says = (pattern) => until(`${name} to say ${pattern}`, () => {
    if (child.exitCode !== null) throw new Error(`${name} has ended`);
    return fs.readFileSync(path, 'utf8').match(pattern);
  });
  children.push(child);
  return child;
}

async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${server.address().port}`;
}

async function freeAddresses(n) {
  const servers = Array.from({ length: n }, () => net.createServer());
  const addresses = await Promise.all(servers.map(listen));
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return addresses;
}

// frames calls fn with each whole Kafka frame that a socket brings.
function frames(socket, fn) {
  let held = Buffer.alloc(0);
  socket.on('data', (bytes) => {
    held = Buffer.concat([held, bytes]);
    while (held.length >= 4 && held.length >= 4 + held.readInt32BE(0)) {
      const size = 4 + held.readInt32BE(0);
      fn(held.subarray(0, size));
      held = held.subarray(size);
    }
  });
}

// lossyLink forwards to target(), and closes the connection in place of the response to a Produce. It does so soon
// after each push of metrics, never during one: the Java client would then push nothing for five minutes.
function lossyLink(target) {
  const [produce, push] = [0, 72];
  return listen(net.createServer((client) => {
    const server = net.connect(target().split(':')[1], '127.0.0.1');
    let left = Infinity;
    let lost;
    frames(client, (frame) => {
      const key = frame.readInt16BE(4);
      if (key === push) left = 1 + Math.floor(Math.random() * 4);
      if (key === produce && --left === 0) lost = frame.readInt32BE(8);
      server.write(frame);
    });
    frames(server, (frame) => {
      if (frame.readInt32BE(4) === lost) client.end();
      if (client.writable) client.write(frame);
    });
    for (const [one, other] of [[client, server], [server, client]]) {
      one.on('error', () => {}).on('close', () => other.destroy());
    }
  }));
}

async function serve(name, args, settings = {}) {
  const node = start(name, sekali, ['serve', '--data', `${work}/${name}`, '--admin', '127.0.0.1:0', '--http', '127.0.0.1:0',
    ...args, ...Object.entries({ 'sekali.wal': false, ...settings }).flatMap(([k, v]) => ['--set', `${k}=${v}`])],
  { SEKALI_CLUSTER_SECRET: 'a secret for this check and no other' });
  [, node.console, node.admin] = await node.says(/msg=console url=(\S+)[^]*msg=console url=(\S+)/);
  return node;
}

const commandAt = (address) => (words, ...more) => execFileSync(sekali, [...words.split(' '), '-b', address, ...more],
  { encoding: 'utf8' }).trim();

async function singleNode(name = 'node') {
  let inner;
  const lossy = await lossyLink(() => inner);
  const addresses = await freeAddresses(2);
  const direct = addresses[0];
  inner = addresses[1];
  const node = await serve(name, [], {
    listeners: `PLAINTEXT://${direct},LOSSY://${inner}`,
    'advertised.listeners': `PLAINTEXT://${direct},LOSSY://${lossy}`,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,LOSSY:PLAINTEXT',
    'sekali.client.metrics.interval.ms': 2000,
    'transaction.two.phase.commit.enable': true,
    'group.initial.rebalance.delay.ms': 0,
  });
  node.address = direct;
  node.restart = async () => {
    node.kill('SIGTERM');
    await once(node, 'exit');
    return singleNode(name);
  };
  node.run = commandAt(direct);
  node.startClients = () => start('clients', 'java', ['-XX:TieredStopAtLevel=1', '-cp', `${lib}/*`, 'Clients.java', direct, lossy]);
  return node;
}

async function threeNodes() {
  const addresses = await freeAddresses(6);
  const nodes = await Promise.all([1, 2, 3].map((id) => serve(`node${id}`,
    ['--cluster', addresses.slice(3).join(), '--node', `${id}`, '--listen', addresses[id - 1]])));
  nodes[0].address = addresses[0];
  nodes[0].run = commandAt(addresses[0]);
  return nodes;
}

// shell runs a command as a page shows it.
function shell(line) {
  const child = spawn('bash', ['-c', `sekali() { "$0" "$@"; }\n${line}`, sekali], { stdio: 'inherit' });
  return once(child, 'exit').then(([status]) => status);
}

// producer starts sekali produce, which reads KEY:VALUE lines from its stdin.
const producer = (node, ...args) => start('produce', sekali, ['produce', '-b', node.address, '--key-separator', ':', ...args]);

// produce writes KEY:VALUE lines, and waits until they are acknowledged.
async function produce(node, topic, lines, ...args) {
  const child = producer(node, topic, ...args);
  child.stdin.end(lines);
  assert.equal((await once(child, 'exit'))[0], 0);
}

// hangingWorker joins a group, and stops at a record that is larger than a pipe, since nobody reads its output.
function hangingWorker(node, topic, group) {
  const child = spawn(sekali, ['consume', '-b', node.address, topic, '--group', group], { stdio: ['ignore', 'pipe', 'inherit'] });
  children.push(child);
  return child;
}

// post sends JSON to a route of the HTTP API, and returns the response's.
async function post(node, route, body) {
  const response = await fetch(new URL(route, node.console), {
    method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body),
  });
  assert.equal(response.status, 200, route);
  return response.json();
}

module.exports = { chromium, hangingWorker, post, produce, producer, shell, singleNode, threeNodes, until };
