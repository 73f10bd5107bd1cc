// A loop that relies on transactions alone. With kafkajs it books payments twice, and the gauntlet must see that.
import { Kafka } from 'kafkajs'

import { book } from './booking.js'
import { BROKERS, GROUP, INSTANCE, PAYMENTS } from './settings.js'

const kafka = new Kafka({ brokers: BROKERS.split(','), retry: { retries: 50, maxRetryTime: 1000 } })
const producer = kafka.producer({
  transactionalId: `${GROUP}-${INSTANCE}`, // the same after a restart: it fences what was before
  idempotent: true,
  maxInFlightRequests: 1,
})
const consumer = kafka.consumer({ groupId: GROUP, sessionTimeout: 6000, heartbeatInterval: 1000 })

async function main () {
  await producer.connect()
  // Fence the instance before this one, then ask where it stopped: until it is fenced it may still commit.
  await (await producer.transaction()).abort()
  await consumer.connect()
  const fromBeginning = process.env.WITHOUT !== 'fromBeginning: true'
  await consumer.subscribe({ topics: [PAYMENTS], fromBeginning })
  await consumer.run({
    autoCommit: false,
    eachBatchAutoResolve: false,
    eachBatch: async ({ batch, resolveOffset }) => {
      const transaction = await producer.transaction()
      try {
        const outputs = []
        for (const { value } of batch.messages) outputs.push(...(await book(value)).outputs)
        for (const { topic, key, value } of outputs) await transaction.send({ topic, messages: [{ key, value }] })

        const offset = String(BigInt(batch.lastOffset()) + 1n)
        await transaction.sendOffsets({
          consumerGroupId: GROUP,
          topics: [{ topic: batch.topic, partitions: [{ partition: batch.partition, offset }] }],
        })
        await transaction.commit()
        resolveOffset(batch.lastOffset())
      } catch {
        await transaction.abort() // if this fails, another instance has taken over
        consumer.seek({ topic: batch.topic, partition: batch.partition, offset: batch.firstOffset() })
      }
    },
  })
}

main().catch((error) => {
  console.error(error)
  process.exit(1)
})
