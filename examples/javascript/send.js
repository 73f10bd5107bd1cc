// Sends the payments on standard input, one JSON object a line. It may run twice in a day.
import { createInterface } from 'node:readline'

import { messageId, parse } from './payment.js'
import { kafka, PAYMENTS, PRODUCER, requireWindow } from './settings.js'

await requireWindow(PAYMENTS)

// The ids make retries safe, so `idempotent` stays off. With it, kafkajs reuses the sequence number
// of a failed send. If that send was stored after all, the next payment passes for its retry.
const producer = kafka.producer(PRODUCER)
await producer.connect()

let number = 0
for await (const line of createInterface({ input: process.stdin, crlfDelay: Infinity })) {
  number++
  const text = line.trim() // which also removes a byte order mark
  if (!text) continue

  try {
    const payment = parse(text)
    const message = {
      key: payment.account,
      value: JSON.stringify(payment), // a duplicate needs the same bytes, so add no time of sending
      headers: { 'message-id': messageId(payment) },
    }
    await producer.send({ topic: PAYMENTS, messages: [message] })
    console.log(`stored ${payment.id}`)
  } catch (error) {
    console.log(`failed line ${number}: ${error}`)
    process.exitCode = 1
  }
}

await producer.disconnect()
