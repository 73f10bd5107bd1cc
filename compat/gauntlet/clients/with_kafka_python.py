"""The service of examples/python with kafka-python. Its argument is send or worker."""

import faulthandler
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata
from kafka.errors import KafkaError

from booking import book
from payment import parse
from settings import BROKERS, GROUP, INSTANCE, PAYMENTS

RESET = "latest" if os.getenv("WITHOUT") == "auto.offset.reset=earliest" else "earliest"


def send() -> None:
    producer = KafkaProducer(bootstrap_servers=BROKERS)
    for line in sys.stdin:
        payment = parse(line)
        try:
            producer.send(
                PAYMENTS,
                key=payment.account.encode(),
                value=payment.to_json().encode(),
                headers=[("message-id", payment.message_id.encode())],
            ).get()
            print("stored", payment.id, flush=True)
        except KafkaError as error:
            print("failed", payment.id, repr(error), flush=True)
            if os.getenv("WITHOUT") != "KafkaProducer":  # its later sends would fail too
                producer.close()
                producer = KafkaProducer(bootstrap_servers=BROKERS)


@contextmanager
def watchdog() -> Iterator[None]:
    """Ends a program that hangs: the client drops a request whose coordinator it cannot reach."""
    faulthandler.dump_traceback_later(20, exit=True)
    yield
    faulthandler.cancel_dump_traceback_later()


def worker() -> None:
    """Any error ends it, and a restart resumes at the committed offsets."""
    producer = KafkaProducer(
        bootstrap_servers=BROKERS,
        transactional_id=f"{GROUP}-{INSTANCE}",
        transaction_timeout_ms=10_000,
    )
    with watchdog():
        producer.init_transactions()

    consumer = KafkaConsumer(
        PAYMENTS,
        bootstrap_servers=BROKERS,
        group_id=GROUP,
        session_timeout_ms=10_000,
        isolation_level="read_committed",
        enable_auto_commit=False,
        auto_offset_reset=RESET,
    )

    while True:
        # The client joins again if a join ends between two polls, so let one poll outlast it.
        # Take few records: a batch that outlasts its transaction would be aborted at every try.
        batches = consumer.poll(timeout_ms=60_000, max_records=2)

        # Ask before the work: a consumer that loses its place in the group forgets its generation.
        member = consumer.group_metadata()
        if os.getenv("WITHOUT") == "group_metadata()":
            member = GROUP

        for partition, records in batches.items():
            with watchdog():
                producer.begin_transaction()
                sends = []
                for record in records:
                    for output in book(record.value):
                        key, value = output.key.encode(), output.value.encode()
                        sends.append(producer.send(output.topic, value, key))

                for sent in sends:
                    sent.get()  # a commit may miss a failure

                offsets = {partition: OffsetAndMetadata(records[-1].offset + 1, "", -1)}
                producer.send_offsets_to_transaction(offsets, member)
                producer.commit_transaction()


if sys.argv[1] == "send":
    send()
else:
    worker()
