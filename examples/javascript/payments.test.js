import assert from 'node:assert/strict'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'

import { read, startBroker } from './broker.js'
import { bankKey, parse } from './payment.js'

/** @param {import('node:test').TestContext} t */
async function startService(t) {
  const broker = await startBroker(t)
  const env = { PATH: process.env.PATH, BROKERS: broker, BANK_PATIENCE: '1' }
  execFileSync('sh', ['topics.sh'], { env })

  return {
    broker,
    /** @param {object[]} payments */
    send(...payments) {
      const input = payments.map((payment) => JSON.stringify(payment)).join('\n')
      execFileSync('node', ['send.js'], { env, input })
    },
    /** @param {Buffer} input */
    sendFile(input, PREFIX = '') {
      return spawnSync('node', ['send.js'], { env: { ...env, PREFIX }, input, encoding: 'utf8' })
    },
    /** @param {string} topic */
    sendBack(topic) {
      return String(execFileSync('sh', ['send-back.sh', topic, 'node', 'send.js'], { env }))
    },
    startWorker() {
      const worker = spawn('node', ['worker.js'], { env, stdio: ['ignore', 2, 2] })
      t.after(() => worker.kill('SIGKILL'))
      return worker
    },
  }
}

/** @param {string[]} values */
const entries = (values) => values.map((value) => Object.values(JSON.parse(value)).join(' ')).sort()

const first = { id: 'p1', account: 'ana', cents: 1700 }
const firstBooked = ['p1 ana -1700', 'p1 shop 1700']

test('a payment that is sent twice and read twice is booked once', async (t) => {
  const { broker, send, startWorker } = await startService(t)

  const worker = startWorker()
  send(first)
  assert.deepEqual(entries(await read(broker, 'ledger', 2)), firstBooked)

  worker.kill()
  await once(worker, 'exit')
  execFileSync('sekali', [
    'group', 'reset-offsets', 'billing', '--topic=payments', '--to-earliest', '--execute', '-b', broker,
  ])

  startWorker()
  send(first, { id: 'p2', account: 'ana', cents: 500 })
  assert.equal((await read(broker, 'payments', 2)).length, 2)
  assert.deepEqual(entries(await read(broker, 'ledger', 4)), [...firstBooked, 'p2 ana -500', 'p2 shop 500'])
})

test('what is not charged is set aside, and sent back once', async (t) => {
  const { broker, send, sendBack, startWorker } = await startService(t)

  const worker = startWorker()
  send({ id: 'p3', account: 'frozen', cents: 300 }, { id: 'p4', account: 'silent', cents: 400 }, first)
  assert.deepEqual((await read(broker, 'failed', 1)).map(parse).map(bankKey), ['p3/1'])
  assert.deepEqual((await read(broker, 'unresolved', 1)).map(parse).map(bankKey), ['p4/0'])
  assert.deepEqual(entries(await read(broker, 'ledger', 2)), firstBooked)

  worker.kill()
  await once(worker, 'exit')
  assert.equal(sendBack('failed'), 'stored p3\n')
  assert.equal(sendBack('unresolved'), 'stored p4\n')
  assert.equal(sendBack('failed'), '')
  assert.equal((await read(broker, 'payments', 5)).length, 5)
})

test('the sender takes a file from Windows, or names the cause', async (t) => {
  const { broker, sendFile } = await startService(t)
  const text = '{"id":"p1","account":"Müller","cents":1}\r\n\r\n'

  assert.match(sendFile(Buffer.from(text), 'missing.').stderr, /there is no topic missing.payments/)
  assert.match(sendFile(Buffer.from(text, 'latin1')).stdout, /^failed line 1: .* not UTF-8\n$/)
  assert.equal(sendFile(Buffer.from(`\ufeff${text}`)).stdout, 'stored p1\n')
  assert.deepEqual(entries(await read(broker, 'payments', 1)), ['p1 Müller 1 0 0'])

  for (const fields of ['"cents":true', '"cents":17.00', '"cents":1,"cents":2', '"cents":1,"currency":"JPY"']) {
    assert.throws(() => parse(`{"id":"p1","account":"ana",${fields}}`), TypeError)
  }
})
