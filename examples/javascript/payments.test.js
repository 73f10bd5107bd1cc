import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'

import { read, startBroker } from './broker.js'

/** @param {import('node:test').TestContext} t */
async function startService(t) {
  const broker = await startBroker(t)
  const env = { PATH: process.env.PATH, BROKERS: broker, SEKALI_BOOTSTRAP: broker }
  execFileSync('sh', ['topics.sh'], { env })

  return {
    broker,
    /** @param {object[]} payments */
    send(...payments) {
      const input = payments.map((payment) => JSON.stringify(payment)).join('\n')
      execFileSync('node', ['send.js'], { env, input })
    },
    startWorker() {
      const worker = spawn('node', ['worker.js'], { env, stdio: ['ignore', 2, 2] })
      t.after(() => worker.kill('SIGKILL'))
      return worker
    },
  }
}

/** @param {string[]} values */
const ids = (values) => values.map((value) => JSON.parse(value).id).sort()

test('a payment that is sent twice and read twice is booked once', async (t) => {
  const { broker, send, startWorker } = await startService(t)
  const payment = { id: 'p1', account: 'ana', cents: 1700 }

  const worker = startWorker()
  send(payment)
  assert.deepEqual(ids(await read(broker, 'ledger', 1)), ['p1'])

  worker.kill()
  await once(worker, 'exit')
  execFileSync('sekali', [
    'group', 'reset-offsets', 'billing', '--topic=payments', '--to-earliest', '--execute', '-b', broker,
  ])

  startWorker()
  send(payment, { ...payment, id: 'p2' })
  assert.deepEqual(ids(await read(broker, 'payments', 2)), ['p1', 'p2'])
  assert.deepEqual(ids(await read(broker, 'ledger', 2)), ['p1', 'p2'])
})

test('a declined payment can be sent back', async (t) => {
  const { broker, send, startWorker } = await startService(t)

  startWorker()
  send({ id: 'p1', account: 'frozen', cents: 300 })
  const [declined] = await read(broker, 'failed', 1)

  send({ ...JSON.parse(declined), account: 'ana' })
  assert.deepEqual(ids(await read(broker, 'ledger', 1)), ['p1'])
})
