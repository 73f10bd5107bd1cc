"""Charges a payment at the bank, and says what to write. Put your own work here.

All of this can run twice for a payment. Only the outputs are stored once, so any other call that
you add needs an idempotency key, as the bank's has.
"""

import asyncio
import json
import logging
import time
from dataclasses import dataclass, replace

import httpx

from payment import Invalid, Payment, parse
from settings import BANK_PATIENCE, BANK_TIMEOUT, BANK_URL, FAILED, INVALID, LEDGER, UNRESOLVED

log = logging.getLogger(__name__)
unanswered_since: dict[str, float] = {}  # by message id

# These keep the connection to the bank open. They serve one call at a time.
loop = asyncio.new_event_loop()
bank = httpx.AsyncClient(timeout=None)


class NoOutcome(Exception):
    """The bank may have charged or not. Only another call with the same key is safe."""


@dataclass(frozen=True)
class Output:
    topic: str
    key: str
    value: str


async def post(payment: Payment, timeout: float) -> httpx.Response:
    """Limits the whole call. The timeout of httpx starts anew with each byte that arrives."""
    body = replace(payment, retry=0).to_json()  # the bank rejects a known key with another body
    headers = {"Content-Type": "application/json", "Idempotency-Key": payment.bank_key}

    async with asyncio.timeout(timeout):
        return await bank.post(BANK_URL, content=body, headers=headers)


def charge(payment: Payment, timeout: float) -> bool:
    """Returns False if the bank declines. It must repeat its first response for a key."""
    if not BANK_URL:  # a stand-in
        log.warning("BANK_URL is not set, so nobody is charged for %s", payment.id)
        if payment.account == "silent":
            raise NoOutcome("the bank does not respond")
        return payment.account != "frozen"

    try:
        response = loop.run_until_complete(post(payment, timeout))
    except (httpx.RequestError, TimeoutError) as error:
        raise NoOutcome(repr(error)) from error

    if response.status_code == httpx.codes.PAYMENT_REQUIRED:
        return False
    if not response.is_success:
        raise NoOutcome(f"the bank responded {response.status_code}")
    return True


def pay(payment: Payment, ledger: str, timeout: float) -> list[Output]:
    """Returns a debit and a credit, or the next attempt of a declined payment."""
    if not charge(payment, timeout):
        log.warning("the bank declined %s", payment.id)
        again = replace(payment, attempt=payment.attempt + 1, retry=0)
        return [Output(FAILED, payment.account, again.to_json())]

    def entry(account: str, cents: int) -> Output:
        fields = {"id": payment.id, "account": account, "cents": cents}
        return Output(ledger, account, json.dumps(fields, separators=(",", ":")))

    return [entry(payment.account, -payment.cents), entry("shop", payment.cents)]


def book(value: bytes | None) -> list[Output]:
    """Returns the outputs of a record. After NoOutcome, call it again for that record."""
    try:
        payment = parse(value)
    except Invalid as reason:
        log.warning("%s", reason)
        head = (value or b"")[:100_000]  # a copy that the node rejects would stop the worker
        return [Output(INVALID, "", head.decode(errors="backslashreplace"))]

    try:
        outputs = pay(payment, LEDGER, BANK_TIMEOUT)
    except NoOutcome as reason:
        log.warning("%s has no outcome: %s", payment.id, reason)
        since = unanswered_since.setdefault(payment.message_id, time.monotonic())
        if time.monotonic() - since < BANK_PATIENCE:
            raise

        # Let the payments behind it go on. It keeps its attempt, and so its key.
        again = replace(payment, retry=payment.retry + 1)
        return [Output(UNRESOLVED, payment.account, again.to_json())]

    unanswered_since.pop(payment.message_id, None)
    return outputs
