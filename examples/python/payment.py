"""A payment, and the bank that charges it. Put your own work here."""

import json
import logging
import re
from dataclasses import asdict, dataclass, replace

import httpx

from settings import BANK_URL, FAILED, LEDGER

VALID_ID = re.compile("[!-~]{1,200}")  # fits into an HTTP header and a message id

log = logging.getLogger(__name__)
bank = httpx.Client(timeout=60)


class Rejected(Exception):
    """Another try would not help: the record is no payment, or the bank has declined it."""


@dataclass(frozen=True)
class Payment:
    id: str
    account: str
    cents: int
    attempt: int = 0  # how often it has been declined

    @property
    def message_id(self) -> str:
        """The same for an accidental repeat, but new when a declined payment is sent back."""
        return f"{self.id}/{self.attempt}"

    def to_json(self) -> str:
        return json.dumps(asdict(self), separators=(",", ":"))


def parse(value: str | bytes | None) -> Payment:
    try:
        fields = {"attempt": 0} | json.loads(value or "")
    except (TypeError, ValueError) as error:
        raise Rejected("a payment is a JSON object") from error

    match fields:
        case {"id": str(id), "account": str(account), "cents": int(cents), "attempt": int(n)}:
            if VALID_ID.fullmatch(id):
                return Payment(id, account, cents, n)
    raise Rejected("a payment needs an ASCII id, an account and whole cents")


def charge(payment: Payment) -> None:
    """Calls the bank. A crash repeats the call, so the bank must charge once for each key."""
    if BANK_URL:
        response = bank.post(
            BANK_URL, json=asdict(payment), headers={"Idempotency-Key": payment.id}
        )
        declined = response.status_code == httpx.codes.PAYMENT_REQUIRED
        if not declined:
            response.raise_for_status()
    else:
        declined = payment.account == "frozen"

    if declined:
        raise Rejected(f"the bank declined {payment.id}")


def book(value: bytes | None) -> tuple[str, bytes | None]:
    """Charges the payment in a record, and returns the topic and the value of the result."""
    payment = None
    try:
        payment = parse(value)
        charge(payment)
        return LEDGER, value
    except Rejected as reason:
        log.warning("%s", reason)
        if payment is None:
            return FAILED, value
        return FAILED, replace(payment, attempt=payment.attempt + 1).to_json().encode()
