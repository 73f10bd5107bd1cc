"""A payment, as it is in a file and in a record."""

import json
import re
from dataclasses import asdict, dataclass

VALID_ID = re.compile("[!-~]{1,200}")  # fits into an HTTP header and a message id
VALID_ACCOUNT = re.compile("[^\ud800-\udfff\ufffd]{1,200}")  # is not garbled
LARGEST = 2**53 - 1  # that every reader of JSON takes exactly
MOST_TRIES = 1_000_000  # leaves room to count on


class Invalid(Exception):
    """The text is no payment."""


@dataclass(frozen=True)
class Payment:
    id: str
    account: str
    cents: int
    attempt: int = 0  # how often the bank has declined it
    retry: int = 0  # how often this attempt has been set aside without an outcome

    def __post_init__(self) -> None:
        if not (type(self.id) is str and VALID_ID.fullmatch(self.id)):
            raise Invalid("id must be 1 to 200 ASCII characters, without spaces")
        if not (type(self.account) is str and VALID_ACCOUNT.fullmatch(self.account)):
            raise Invalid("account must be a text of 1 to 200 characters, none of them garbled")

        for name, least in ("cents", 1), ("attempt", 0), ("retry", 0):
            number = getattr(self, name)
            if not (type(number) is int and least <= number <= LARGEST):
                raise Invalid(f"{name} must be a whole number from {least} to {LARGEST}")

    @property
    def bank_key(self) -> str:
        """Changes only after a decline, since the bank charges each new key."""
        return f"{self.id}/{self.attempt}"

    @property
    def message_id(self) -> str:
        """The same for an accidental duplicate, but new when the payment is sent back."""
        return f"{self.bank_key}/{self.retry}"

    def to_json(self) -> str:
        return json.dumps(asdict(self), separators=(",", ":"), ensure_ascii=False)


def parse(value: str | bytes | None) -> Payment:
    """Rejects a field that Payment lacks, because to drop a currency would change the payment."""
    text = value.decode(errors="replace") if isinstance(value, bytes) else value or ""
    if "\ufffd" in text or "\0" in text:
        raise Invalid("the text is not UTF-8")

    try:
        payment = Payment(**json.loads(text, object_pairs_hook=distinct))
    except (TypeError, ValueError, RecursionError) as error:
        raise Invalid(f"this is no payment: {error}") from error

    if max(payment.attempt, payment.retry) > MOST_TRIES:
        raise Invalid(f"attempt and retry must not be above {MOST_TRIES}")
    return payment


def distinct(pairs: list[tuple[str, object]]) -> dict[str, object]:
    fields = dict(pairs)
    if len(fields) < len(pairs):
        raise Invalid("a field is given twice")
    return fields
