// Charges a payment at the bank, and says what to write. Put your own work here.
//
// All of this can run twice for a payment. Only the outputs are stored once, so any other call that
// you add needs an idempotency key, as the bank's has.
import { bankKey, messageId, parse } from './payment.js'
import { BANK_PATIENCE, BANK_TIMEOUT, BANK_URL, FAILED, INVALID, LEDGER, UNRESOLVED } from './settings.js'

/** @typedef {import('./payment.js').Payment} Payment */
/** @typedef {{ topic: string, key: string, value: string | Buffer }} Output */

/**
 * What to write for a record. A second run must give its outputs in the same order.
 * @typedef {object} Result
 * @property {Output[]} outputs
 * @property {string} [id] names the result, if another record could have the same one
 */

/** @type {Map<string, number>} by message id */
const unansweredSince = new Map()

/**
 * The bank must repeat its first response for a key. After an error it may have charged or not, and
 * only another call with the same key is safe.
 * @param {Payment} payment
 * @returns {Promise<boolean>} false if the bank declines
 */
async function charge(payment) {
  if (!BANK_URL) { // a stand-in
    console.warn(`BANK_URL is not set, so nobody is charged for ${payment.id}`)
    if (payment.account === 'silent') throw new Error('the bank does not respond')
    return payment.account !== 'frozen'
  }

  const response = await fetch(BANK_URL, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', 'Idempotency-Key': bankKey(payment) },
    body: JSON.stringify({ ...payment, retry: 0 }), // the bank rejects a known key with another body
    redirect: 'error', // the 200 of a login or maintenance page would pass for a charge
    signal: AbortSignal.timeout(BANK_TIMEOUT * 1000),
  })
  const text = await response.text()

  if (response.ok) return true
  if (response.status === 402) return false
  throw new Error(`the bank responded ${response.status}: ${text}`)
}

/**
 * @param {Buffer | null} value of a record
 * @returns {Promise<Result | null>} null if there is no outcome yet: call it again for that record
 */
export async function book(value) {
  let payment
  try {
    payment = parse(String(value ?? ''))
  } catch (error) {
    console.warn(String(error))
    const head = value?.subarray(0, 100_000) ?? '' // a copy that the node rejects would stop the worker
    return { outputs: [{ topic: INVALID, key: '', value: head }] }
  }

  let charged
  try {
    charged = await charge(payment)
  } catch (error) {
    console.warn(`${payment.id} has no outcome: ${error}`)
    return setAsideAtLast(payment)
  }

  unansweredSince.delete(messageId(payment))
  return { id: bankKey(payment), outputs: charged ? entries(payment) : declined(payment) }
}

/**
 * @param {Payment} payment
 * @returns {Output[]} a debit and a credit
 */
function entries({ id, account, cents }) {
  return [
    output(LEDGER, { id, account, cents: -cents }),
    output(LEDGER, { id, account: 'shop', cents }),
  ]
}

/**
 * @param {Payment} payment
 * @returns {Output[]} its next attempt
 */
function declined(payment) {
  console.warn(`the bank declined ${payment.id}`)
  return [output(FAILED, { ...payment, attempt: payment.attempt + 1, retry: 0 })]
}

/**
 * After BANK_PATIENCE, lets the payments behind this one go on. It keeps its attempt, and so its key.
 * @param {Payment} payment
 * @returns {Result | null}
 */
function setAsideAtLast(payment) {
  const now = performance.now()
  const since = unansweredSince.get(messageId(payment)) ?? now
  unansweredSince.set(messageId(payment), since)

  if (now - since < BANK_PATIENCE * 1000) return null
  return { outputs: [output(UNRESOLVED, { ...payment, retry: payment.retry + 1 })] }
}

/**
 * @template {{ account: string }} T
 * @param {string} topic
 * @param {T} fields
 * @returns {Output}
 */
function output(topic, fields) {
  return { topic, key: fields.account, value: JSON.stringify(fields) }
}
