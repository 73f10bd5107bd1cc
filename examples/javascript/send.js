// Sends the payments on standard input, one JSON object a line. It is safe to run twice.
import { createInterface } from 'node:readline'

import { messageId, parse } from './payment.js'
import { createPartitioner, kafka, PAYMENTS } from './settings.js'

// The ids make retries safe, so `idempotent` stays off. With it, kafkajs reuses the sequence number
// of a failed send. If that send was stored after all, the next payment passes for its retry.
const producer = kafka.producer({ createPartitioner })
await producer.connect()

for await (const line of createInterface({ input: process.stdin })) {
  try {
    const payment = parse(line)
    const message = {
      key: payment.account,
      value: JSON.stringify(payment), // a repeat needs the same bytes, so add no time of sending
      headers: { 'message-id': messageId(payment) },
    }
    await producer.send({ topic: PAYMENTS, messages: [message] })
    console.log(`stored ${payment.id}`)
  } catch (error) {
    console.log(`failed ${line}: ${error}`)
    process.exitCode = 1
  }
}

await producer.disconnect()
