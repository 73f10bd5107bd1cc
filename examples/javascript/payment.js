// A payment, as it is in a file and in a record.

const VALID_ID = /^[!-~]{1,200}$/ // fits into an HTTP header and a message id
const VALID_ACCOUNT = /^[^\p{Surrogate}\ufffd]{1,200}$/u // is not garbled
const STRING_OR_NAME = /"(?:[^"\\]|\\.)*"\s*:?/g
const MOST_TRIES = 1_000_000 // leaves room to count on

/**
 * @typedef {object} Payment
 * @property {string} id
 * @property {string} account
 * @property {number} cents
 * @property {number} attempt how often the bank has declined it
 * @property {number} retry how often this attempt has been set aside without an outcome
 */

/**
 * Rejects a field that Payment lacks, because to drop a currency would change the payment.
 * @param {string} text
 * @returns {Payment}
 */
export function parse(text) {
  demand(!text.includes('\ufffd') && !text.includes('\0'), 'the text is not UTF-8')
  const fields = JSON.parse(text)
  demand(fields && Object.getPrototypeOf(fields) === Object.prototype, 'a payment is a JSON object')

  const { id, account, cents, attempt = 0, retry = 0, ...others } = fields
  demand(Object.keys(others).length === 0, `unknown field ${Object.keys(others)}`)
  demand(typeof id === 'string' && VALID_ID.test(id), 'id must be 1 to 200 ASCII characters, without spaces')
  demand(
    typeof account === 'string' && VALID_ACCOUNT.test(account),
    'account must be a text of 1 to 200 characters, none of them garbled',
  )
  demand(Number.isSafeInteger(cents) && cents > 0, 'cents must be a whole number above 0')
  demand([attempt, retry].every((n) => Number.isSafeInteger(n) && n >= 0), 'attempt and retry must be whole numbers')
  demand(Math.max(attempt, retry) <= MOST_TRIES, `attempt and retry must not be above ${MOST_TRIES}`)

  // JSON.parse would take 17.00 for 17 cents.
  demand(!/\d[.eE]/.test(text.replace(STRING_OR_NAME, '')), 'a number must have no point and no exponent')

  // JSON.parse keeps only the last of two fields with one name.
  demand(countNames(text) === countNames(JSON.stringify(fields)), 'a field is given twice')

  return { id, account, cents, attempt, retry }
}

/**
 * Changes only after a decline, since the bank charges each new key.
 * @param {Payment} payment
 * @returns {string}
 */
export function bankKey(payment) {
  return `${payment.id}/${payment.attempt}`
}

/**
 * The same for an accidental duplicate, but new when the payment is sent back.
 * @param {Payment} payment
 * @returns {string}
 */
export function messageId(payment) {
  return `${bankKey(payment)}/${payment.retry}`
}

/**
 * @param {boolean} condition
 * @param {string} otherwise
 * @returns {void}
 */
function demand(condition, otherwise) {
  if (!condition) throw new TypeError(otherwise)
}

/**
 * @param {string} json
 * @returns {number}
 */
function countNames(json) {
  return (json.match(STRING_OR_NAME) ?? []).filter((token) => token.endsWith(':')).length
}
