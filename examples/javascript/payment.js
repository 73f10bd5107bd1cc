// A payment, and the bank that charges it. Put your own work here.
import { BANK_URL, FAILED, LEDGER } from './settings.js'

const VALID_ID = /^[!-~]{1,200}$/ // fits into an HTTP header and a message id

/**
 * @typedef {object} Payment
 * @property {string} id
 * @property {string} account
 * @property {number} cents
 * @property {number} attempt how often it has been declined
 */

/**
 * @param {string} text
 * @returns {Payment}
 */
export function parse(text) {
  const { id, account, cents, attempt = 0 } = JSON.parse(text)
  const named = [id, account].every((name) => typeof name === 'string' && name !== '')
  if (!named || !VALID_ID.test(id) || ![cents, attempt].every(Number.isSafeInteger)) {
    throw new TypeError('a payment needs an ASCII id, an account and whole cents')
  }
  return { id, account, cents, attempt }
}

/**
 * The same for an accidental repeat, but new when a declined payment is sent back.
 * @param {Payment} payment
 * @returns {string}
 */
export function messageId(payment) {
  return `${payment.id}/${payment.attempt}`
}

/**
 * Calls the bank. A crash repeats the call, so the bank must charge once for each key.
 * @param {Payment} payment
 * @returns {Promise<boolean>} false if the bank declines
 */
async function charge(payment) {
  if (!BANK_URL) return payment.account !== 'frozen'

  const response = await fetch(BANK_URL, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', 'Idempotency-Key': payment.id },
    body: JSON.stringify(payment),
    redirect: 'error', // the 200 of a login or maintenance page would pass for a charge
    signal: AbortSignal.timeout(60_000),
  })
  const text = await response.text()

  if (response.ok) return true
  if (response.status === 402) return false
  throw new Error(`the bank responded ${response.status}: ${text}`)
}

/**
 * Charges the payment in a record, and returns the result. An entry of the ledger has an id.
 * @param {Buffer | null} value
 * @returns {Promise<{ topic: string, value: Buffer | string | null, id?: string }>}
 */
export async function book(value) {
  let payment
  try {
    payment = parse(String(value))
  } catch (error) {
    console.warn(String(error))
    return { topic: FAILED, value }
  }

  if (await charge(payment)) return { topic: LEDGER, value, id: payment.id }

  console.warn(`the bank declined ${payment.id}`)
  return { topic: FAILED, value: JSON.stringify({ ...payment, attempt: payment.attempt + 1 }) }
}
