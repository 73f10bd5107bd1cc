// Books each payment in the ledger exactly once, as a member of a consumer group.
//
// A transaction is not enough with kafkajs. It sends offsets without the group's generation, so a
// worker that has lost its partitions can still commit. Each entry of the ledger therefore has a
// message id, by which the node drops the second one.
import { book } from './payment.js'
import { createPartitioner, GROUP, INSTANCE, kafka, PAYMENTS } from './settings.js'

const BATCH = 10 // the work for so many payments must fit into the transaction's timeout

// kafkajs warns that limited retries may break its guarantees. They do not here: a failure ends the
// program, and the next start aborts the transaction.
const producer = kafka.producer({
  transactionalId: `${GROUP}-${INSTANCE}`,
  transactionTimeout: 10_000, // a dead worker blocks the ledger's readers for this long
  idempotent: true,
  maxInFlightRequests: 1,
  createPartitioner,
})

const consumer = kafka.consumer({
  groupId: GROUP,
  sessionTimeout: 10_000, // a dead worker keeps its partitions for this long
  maxWaitTimeInMs: 500,
})

/**
 * Commits the results and the group's progress together.
 * @param {number} partition
 * @param {import('kafkajs').KafkaMessage[]} records
 * @returns {Promise<void>}
 */
async function transact(partition, records) {
  const transaction = await producer.transaction()
  for (const record of records) {
    const { topic, value, id } = await book(record.value)
    const headers = id ? { 'message-id': id } : {}
    await transaction.send({ topic, messages: [{ key: record.key, value, headers }] })
  }

  const offset = String(BigInt(records[records.length - 1].offset) + 1n)
  await transaction.sendOffsets({
    consumerGroupId: GROUP,
    topics: [{ topic: PAYMENTS, partitions: [{ partition, offset }] }],
  })
  await transaction.commit()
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
    for (let i = 0; i < batch.messages.length && isRunning(); i += BATCH) {
      const records = batch.messages.slice(i, i + BATCH)
      await transact(batch.partition, records).catch(crash)
      resolveOffset(records[records.length - 1].offset)
      await heartbeat()
    }
  },
})
