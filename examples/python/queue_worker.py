"""Pays each payment as a job of a queue, and stores its output exactly once.

It uses HTTP, because confluent-kafka's share consumer cannot accept a record in a transaction.
"""

import logging
from collections import deque
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

import httpx

from payment import Rejected, charge, parse
from settings import HTTP_URLS, PAID, PAYMENTS, QUEUE, stop_signal

ROUTE = f"/v1/queues/{QUEUE}"

log = logging.getLogger(__name__)
client = httpx.Client(timeout=httpx.Timeout(5, connect=1))
nodes = deque(HTTP_URLS)


class Interrupted(Exception):
    """The lock is lost, or no node responds. Unless the job has committed, it will come again."""


def post(path: str, **body: object) -> Any:
    """Tries each node. A repeat is safe, since a receipt commits at most once."""
    for _ in HTTP_URLS:
        try:
            response = client.post(nodes[0] + path, json=body)
        except httpx.TransportError as error:
            problem = f"{nodes[0]}: {error!r}"
        else:
            problem = response.text
            if response.is_success:
                return response.json()
            if response.status_code in (httpx.codes.CONFLICT, httpx.codes.TOO_MANY_REQUESTS):
                break
            if response.is_client_error:
                raise RuntimeError(problem)  # such as a missing topic or right
        nodes.rotate()

    raise Interrupted(problem)


def pay(value: Any) -> dict[str, str]:
    """Does the job, and returns its output."""
    payment = parse(value)
    charge(payment)
    return {"key": payment.account, "value": payment.to_json()}


def work(record: dict[str, Any], lock_seconds: float) -> None:
    receipts = [record["receipt"]]

    with ThreadPoolExecutor(1) as thread:
        job = thread.submit(pay, record["value"])
        while wait([job], timeout=lock_seconds / 3).not_done:
            post(f"{ROUTE}/renew", receipts=receipts)

    try:
        output = job.result()
    except Rejected as reason:  # it gets a dead letter
        post(f"{ROUTE}/reject", receipts=receipts, reason=str(reason))
    except Exception as error:  # it comes again after the queue's backoff
        log.exception("the job failed")
        post(f"{ROUTE}/release", receipts=receipts, reason=str(error))
    else:
        post("/v1/writes", accept=receipts, writes=[{"topic": PAID, "records": [output]}])


def main() -> None:
    stop = stop_signal()

    while not stop.is_set():
        try:
            # Take one at a time: the locks of others would run out while they wait.
            taken = post(f"{ROUTE}/take", topic=PAYMENTS, max_records=1, wait_ms=1000)
            for record in taken["records"]:
                work(record, taken["lock_ms"] / 1000)
        except Interrupted as problem:
            log.warning("%s", problem)
            stop.wait(1)


if __name__ == "__main__":
    main()
