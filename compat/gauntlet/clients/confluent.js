// The service of examples/javascript with Confluent's client, to be run in that folder. Its argument is send or worker.
import { createInterface } from 'node:readline'

import confluent from '@confluentinc/kafka-javascript'

import { book } from './booking.js'
import { messageId, parse } from './payment.js'
import { BROKERS, GROUP, INSTANCE, PAYMENTS } from './settings.js'

const kafka = new confluent.KafkaJS.Kafka({ kafkaJS: { brokers: BROKERS.split(',') } })

async function send() {
  const producer = kafka.producer({ kafkaJS: { idempotent: true } })
  await producer.connect()

  for await (const line of createInterface({ input: process.stdin })) {
    const payment = parse(line)
    const headers = { 'message-id': messageId(payment) }
    try {
      await producer.send({
        topic: PAYMENTS,
        messages: [{ key: payment.account, value: JSON.stringify(payment), headers }],
      })
      console.log(`stored ${payment.id}`)
    } catch (error) {
      console.log(`failed ${payment.id}: ${error}`)
    }
  }
  await producer.disconnect()
}

async function worker() {
  const producer = kafka.producer({
    kafkaJS: { transactionalId: `${GROUP}-${INSTANCE}`, transactionTimeout: 10_000, idempotent: true },
  })
  await producer.connect() // fences the last run

  const start = process.env.WITHOUT === 'fromBeginning: true' ? {} : { fromBeginning: true }
  const consumer = kafka.consumer({
    kafkaJS: { groupId: GROUP, sessionTimeout: 10_000, autoCommit: false, ...start },
  })
  await consumer.connect()
  await consumer.subscribe({ topics: [PAYMENTS] })

  await consumer.run({
    eachBatch: async ({ batch }) => {
      try {
        const transaction = await producer.transaction()
        for (const record of batch.messages) {
          const result = await book(record.value)
          if (!result) throw new Error('the bank gave no outcome')

          for (const { topic, key, value } of result.outputs) {
            await transaction.send({ topic, messages: [{ key, value }] })
          }
        }

        const offset = String(BigInt(batch.lastOffset()) + 1n)
        await transaction.sendOffsets({
          consumer,
          topics: [{ topic: PAYMENTS, partitions: [{ partition: batch.partition, offset }] }],
        })
        await transaction.commit()
      } catch (error) {
        console.error(error)
        process.exit(1) // a restart resumes at the committed offsets
      }
    },
  })
}

await (process.argv[2] === 'send' ? send() : worker())
