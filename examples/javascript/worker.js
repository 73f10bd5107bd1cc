// Books each payment in the ledger exactly once, as a member of a consumer group.
//
// kafkajs sends offsets without the group's generation, so the node cannot always tell that a worker
// has lost its partitions. Each output therefore has a message id, by which the node drops a second
// copy.
import { setTimeout as sleep } from 'node:timers/promises'

import { book } from './booking.js'
import { GROUP, INSTANCE, kafka, PAYMENTS, PRODUCER, requireWindow } from './settings.js'

// A transaction begins no further payment after this time. With BANK_TIMEOUT and the commit, it must
// fit into transactionTimeout and sessionTimeout, or a slow bank would abort the same work for ever.
const WORK_MS = 3000

// kafkajs warns that limited retries may break its guarantees. They do not here: a failure ends the
// program, and the next start aborts the transaction.
const producer = kafka.producer({
  ...PRODUCER,
  transactionalId: `${GROUP}-${INSTANCE}`,
  transactionTimeout: 10_000, // a dead worker blocks the ledger's readers for this long
  idempotent: true,
  maxInFlightRequests: 1,
})

const consumer = kafka.consumer({
  groupId: GROUP,
  sessionTimeout: 10_000, // a dead worker keeps its partitions for this long, also after a restart
  heartbeatInterval: 500,
  allowAutoTopicCreation: false,
  maxWaitTimeInMs: 500,
})

/**
 * Write every output through this. It numbers their ids: with one id, a debit and its credit would
 * pass for duplicates, and the node would drop the credit.
 *
 * Each output has a send of its own. If a send goes to two nodes and a leader changes, kafkajs can
 * leave out some of its records and still report success.
 * @param {import('kafkajs').Transaction} transaction
 * @param {string} id
 * @param {import('./booking.js').Output[]} outputs
 * @returns {Promise<void>}
 */
async function write(transaction, id, outputs) {
  for (const [number, { topic, key, value }] of outputs.entries()) {
    await requireWindow(topic)
    const headers = { 'message-id': `${id}#${number}` }
    await transaction.send({ topic, messages: [{ key, value, headers }] })
  }
}

/**
 * Commits the outputs and the group's progress together, for as many records as time allows.
 * @param {number} partition
 * @param {import('kafkajs').KafkaMessage[]} records
 * @returns {Promise<number>} how many are done
 */
async function transact(partition, records) {
  const transaction = await producer.transaction()
  const deadline = performance.now() + WORK_MS

  let done = 0
  for (const { value, offset, timestamp } of records) {
    const result = await book(value)
    if (!result) break

    await write(transaction, result.id ?? `${partition}-${offset}-${timestamp}`, result.outputs)
    done++
    if (performance.now() > deadline) break
  }

  if (done > 0) {
    const offset = String(BigInt(records[done - 1].offset) + 1n)
    await transaction.sendOffsets({
      consumerGroupId: GROUP,
      topics: [{ topic: PAYMENTS, partitions: [{ partition, offset }] }],
    })
  }
  await transaction.commit()
  return done
}

/**
 * Ends the program, so run it under a supervisor that restarts it. That is always safe, because a
 * start resumes at the committed offsets.
 * @param {unknown} error
 * @returns {never}
 */
function crash(error) {
  console.error(error)
  process.exit(1)
}

consumer.on(consumer.events.CRASH, ({ payload }) => crash(payload.error))
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, async () => {
    await consumer.disconnect() // waits for the open transaction
    process.exit(0)
  })
}

// The first transaction aborts what the last run left open, so begin one before reading.
await producer.connect()
await (await producer.transaction()).abort()

await consumer.connect()
await consumer.subscribe({ topics: [PAYMENTS], fromBeginning: true })
await consumer.run({
  autoCommit: false, // only the transaction moves the offsets
  eachBatch: async ({ batch, heartbeat, isRunning, resolveOffset }) => {
    let waiting = batch.messages
    while (waiting.length > 0 && isRunning()) {
      const done = await transact(batch.partition, waiting).catch(crash)
      if (done > 0) {
        resolveOffset(waiting[done - 1].offset)
        waiting = waiting.slice(done)
      } else {
        await sleep(1000) // the bank is in trouble
      }
      await heartbeat()
    }
  },
})
