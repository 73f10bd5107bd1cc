// JavaScript's clients with only an address, a topic and a group set: bare.js kafkajs|confluent send|worker.
// A worker calls the bank for each record, and ends at SIGTERM.
import { createInterface } from 'node:readline'

import confluent from '@confluentinc/kafka-javascript'
import kafkajs from 'kafkajs'

import { book } from './booking.js'
import { BROKERS, GROUP, PAYMENTS } from './settings.js'

const [client, role] = process.argv.slice(2)
const brokers = BROKERS.split(',')

function newProducer() {
  if (client === 'kafkajs') return new kafkajs.Kafka({ brokers }).producer()
  return new confluent.KafkaJS.Kafka({ kafkaJS: { brokers } }).producer()
}

function newConsumer() {
  if (client === 'kafkajs') return new kafkajs.Kafka({ brokers }).consumer({ groupId: GROUP })
  return new confluent.KafkaJS.Kafka({ kafkaJS: { brokers } }).consumer({ kafkaJS: { groupId: GROUP } })
}

async function send() {
  const producer = newProducer()
  await producer.connect()

  for await (const value of createInterface({ input: process.stdin })) {
    try {
      await producer.send({ topic: PAYMENTS, messages: [{ value }] })
      console.log('stored')
    } catch (error) {
      console.log(`failed ${error}`)
    }
  }
}

async function worker() {
  const consumer = newConsumer()
  process.once('SIGTERM', async () => {
    await consumer.disconnect()
    process.exit(0)
  })

  await consumer.connect()
  await consumer.subscribe({ topics: [PAYMENTS] })
  await consumer.run({
    eachMessage: async ({ message }) => {
      await book(message.value)
    },
  })
}

await (role === 'send' ? send() : worker())
