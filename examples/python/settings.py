"""What the programs take from their environment."""

import faulthandler
import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Event

BROKERS = os.getenv("BROKERS", "127.0.0.1:9092")
HTTP_URLS = os.getenv("HTTP_URLS", "http://127.0.0.1:9292").split(",")
INSTANCE = os.getenv("INSTANCE", "0")  # the same after a restart, and another for each worker
PREFIX = os.getenv("PREFIX", "")

BANK_URL = os.getenv("BANK_URL", "")
BANK_TIMEOUT = int(os.getenv("BANK_TIMEOUT", "4"))  # seconds for a call; see worker.WORK_SECONDS
BANK_PATIENCE = int(os.getenv("BANK_PATIENCE", "60"))  # seconds until a payment is set aside

PAYMENTS = PREFIX + "payments"
LEDGER = PREFIX + "ledger"
FAILED = PREFIX + "failed"
UNRESOLVED = PREFIX + "unresolved"
INVALID = PREFIX + "invalid"
PAID = PREFIX + "paid"
GROUP = PREFIX + "billing"
QUEUE = PREFIX + "payouts"

# With the default timeouts, a node that freezes stops its clients for a minute.
CLIENT = {
    "bootstrap.servers": BROKERS,
    "socket.timeout.ms": 3000,
    "socket.connection.setup.timeout.ms": 1000,
    "allow.auto.create.topics": False,  # such a topic would lack the settings of topics.sh
}

PRODUCER = CLIENT | {
    "request.timeout.ms": 2000,
    "enable.idempotence": True,
    "partitioner": "murmur2_random",  # a key goes to the same partition as with other clients
}


def stop_signal() -> Event:
    """Returns an event that Ctrl-C or SIGTERM sets."""
    stop = Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())
    return stop


@contextmanager
def watchdog(seconds: float = 30) -> Iterator[None]:
    """Ends the program with a traceback if the block takes longer. Its transaction is lost by then.

    send_offsets_to_transaction can hang if the node stops during the call, and ignores its timeout.
    """
    faulthandler.dump_traceback_later(seconds, exit=True)
    try:
        yield
    finally:
        faulthandler.cancel_dump_traceback_later()
