// What the programs take from their environment.
import kafkajs from 'kafkajs'

export const {
  BROKERS = '127.0.0.1:9092',
  BANK_URL,
  INSTANCE = '0', // the same after a restart, and another for each worker
  PREFIX = '',
} = process.env

export const PAYMENTS = `${PREFIX}payments`
export const LEDGER = `${PREFIX}ledger`
export const FAILED = `${PREFIX}failed`
export const GROUP = `${PREFIX}billing`

export const kafka = new kafkajs.Kafka({
  brokers: BROKERS.split(','),
  logLevel: kafkajs.logLevel.WARN,
  requestTimeout: 3000, // by default, a request waits 30 s for a node that has frozen
  retry: { retries: 30, maxRetryTime: 1000 },
})

export const createPartitioner = kafkajs.Partitioners.DefaultPartitioner
