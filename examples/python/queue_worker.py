"""Pays each payment as a job of a queue, and stores its outputs exactly once.

It uses HTTP, because confluent-kafka's share consumer cannot accept a record in a transaction.
"""

import logging
from collections import deque
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

import httpx

from booking import Output, pay
from payment import Invalid, parse
from settings import HTTP_URLS, PAID, PAYMENTS, QUEUE, stop_signal

ROUTE = f"/v1/queues/{QUEUE}"
BANK_SECONDS = 60  # a job renews its lock and has no open transaction, so it can wait long

log = logging.getLogger(__name__)
client = httpx.Client(timeout=httpx.Timeout(5, connect=1))
nodes = deque(HTTP_URLS)


class Interrupted(Exception):
    """The lock is lost, or no node responds. Unless the job has committed, it will come again."""


def call(path: str, **body: object) -> Any:
    """Posts the body, or gets the path. Another node is safe to try, as a receipt commits once."""
    for _ in HTTP_URLS:
        try:
            response = client.request("POST" if body else "GET", nodes[0] + path, json=body or None)
        except httpx.TransportError as error:
            problem = f"{nodes[0]}: {error!r}"
        else:
            problem = response.text
            if response.is_success:
                return response.json()
            if response.status_code in (httpx.codes.CONFLICT, httpx.codes.TOO_MANY_REQUESTS):
                break
            if response.is_client_error:
                raise RuntimeError(problem)  # such as a missing queue or right
        nodes.rotate()

    raise Interrupted(problem)


def run(value: object) -> list[Output]:
    """Does the job. A decline is an output too, because a redrive would only get it again."""
    if not isinstance(value, str):
        raise Invalid("the record has no text in UTF-8")
    return pay(parse(value), PAID, BANK_SECONDS)


def work(record: dict[str, Any], lock_seconds: float) -> None:
    receipts = [record["receipt"]]

    with ThreadPoolExecutor(1) as thread:
        job = thread.submit(run, record["value"])
        while wait([job], timeout=lock_seconds / 3).not_done:
            call(f"{ROUTE}/renew", receipts=receipts)

    try:
        outputs = job.result()
    except Invalid as reason:  # it gets a dead letter
        call(f"{ROUTE}/reject", receipts=receipts, reason=ascii(reason)[:500])
    except Exception as error:  # it comes again after the queue's backoff, with the same key
        log.warning("the job failed: %r", error)
        call(f"{ROUTE}/release", receipts=receipts, reason=ascii(error)[:500])
    else:
        writes = [
            {"topic": output.topic, "records": [{"key": output.key, "value": output.value}]}
            for output in outputs
        ]
        call("/v1/writes", accept=receipts, writes=writes)


def main() -> None:
    stop = stop_signal()
    call(ROUTE)  # fails without "topics.sh queue"; a take would create one without dead letters

    while not stop.is_set():
        try:
            # Take one at a time: the locks of others would run out while they wait.
            taken = call(f"{ROUTE}/take", topic=PAYMENTS, max_records=1, wait_ms=1000)
            for record in taken["records"]:
                work(record, taken["lock_ms"] / 1000)
        except Interrupted as problem:
            log.warning("%s", problem)
            stop.wait(1)


if __name__ == "__main__":
    main()
