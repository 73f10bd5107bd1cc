// What the programs take from their environment.
import kafkajs from 'kafkajs'

export const {
  BROKERS = '127.0.0.1:9092',
  BANK_URL,
  INSTANCE = '0', // the same after a restart, and another for each worker
  PREFIX = '',
} = process.env

export const BANK_TIMEOUT = seconds('BANK_TIMEOUT', '4') // for a call; see WORK_MS in worker.js
export const BANK_PATIENCE = seconds('BANK_PATIENCE', '60') // until a payment is set aside

export const PAYMENTS = `${PREFIX}payments`
export const LEDGER = `${PREFIX}ledger`
export const FAILED = `${PREFIX}failed`
export const UNRESOLVED = `${PREFIX}unresolved`
export const INVALID = `${PREFIX}invalid`
export const GROUP = `${PREFIX}billing`

export const kafka = new kafkajs.Kafka({
  brokers: BROKERS.split(','),
  logLevel: kafkajs.logLevel.WARN,
  requestTimeout: 3000, // by default, a request waits 30 s for a node that has frozen
  retry: { retries: 30, maxRetryTime: 1000 },
})

export const PRODUCER = {
  createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
  allowAutoTopicCreation: false,
}

/** @type {Set<string>} */
const checked = new Set()

/**
 * Fails unless the topic exists and drops duplicates. Without a window, message ids do nothing.
 * @param {string} topic
 * @returns {Promise<void>}
 */
export async function requireWindow(topic) {
  if (checked.has(topic)) return

  const admin = kafka.admin()
  await admin.connect()
  try {
    if (!(await admin.listTopics()).includes(topic)) {
      throw new Error(`there is no topic ${topic}; create it in topics.sh`)
    }

    const type = kafkajs.ConfigResourceTypes.TOPIC
    const { resources } = await admin.describeConfigs({
      resources: [{ type, name: topic, configNames: ['sekali.dedup.window.ms'] }],
      includeSynonyms: false,
    })
    if (!(Number(resources[0].configEntries[0]?.configValue) > 0)) {
      throw new Error(`${topic} has no deduplication window; see topics.sh`)
    }
  } finally {
    await admin.disconnect()
  }
  checked.add(topic)
}

/**
 * @param {string} variable
 * @param {string} otherwise
 * @returns {number}
 */
function seconds(variable, otherwise) {
  const text = process.env[variable] ?? otherwise
  if (!/^\d+$/.test(text)) throw new Error(`${variable} must be a whole number of seconds`)
  return Number(text)
}
