"""The service of examples/python with aiokafka. Its argument is send or worker."""

import asyncio
import os
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError

from booking import Output, book
from payment import parse
from settings import BROKERS, GROUP, INSTANCE, PAYMENTS

RESET = "latest" if os.getenv("WITHOUT") == "auto.offset.reset=earliest" else "earliest"


async def send() -> None:
    while not await send_until_failure():
        pass


async def send_until_failure() -> bool:
    """Returns True at the end of the input. A failed send would fail the producer's later ones."""
    async with AIOKafkaProducer(bootstrap_servers=BROKERS, enable_idempotence=True) as producer:
        while line := await asyncio.to_thread(sys.stdin.readline):
            payment = parse(line)
            try:
                await producer.send_and_wait(
                    PAYMENTS,
                    key=payment.account.encode(),
                    value=payment.to_json().encode(),
                    headers=[("message-id", payment.message_id.encode())],
                )
                print("stored", payment.id, flush=True)
            except KafkaError as error:
                print("failed", payment.id, repr(error), flush=True)
                if os.getenv("WITHOUT") != "AIOKafkaProducer":
                    return False
    return True


async def write(producer: AIOKafkaProducer, source: str, outputs: list[Output]) -> None:
    """The broker cannot see all that a worker holds, so each output has a message id."""
    for number, output in enumerate(outputs):
        key, value = output.key.encode(), output.value.encode()
        headers = [("message-id", f"{source}#{number}".encode())]

        # The commit would not notice a send that has failed.
        await producer.send_and_wait(output.topic, value, key, headers=headers)


async def worker() -> None:
    """Any error ends it, and a restart resumes at the committed offsets."""
    producer = AIOKafkaProducer(
        bootstrap_servers=BROKERS,
        transactional_id=f"{GROUP}-{INSTANCE}",
        transaction_timeout_ms=10_000,
    )
    consumer = AIOKafkaConsumer(
        PAYMENTS,
        bootstrap_servers=BROKERS,
        group_id=GROUP,
        isolation_level="read_committed",
        enable_auto_commit=False,
        auto_offset_reset=RESET,
    )

    async with producer, consumer:  # in this order: the producer's start fences the last run
        while True:
            batches = await consumer.getmany(timeout_ms=1000, max_records=10)
            for partition, records in batches.items():
                async with producer.transaction():
                    for record in records:
                        outputs = await asyncio.to_thread(book, record.value)
                        await write(producer, f"{record.partition}-{record.offset}", outputs)

                    offsets = {partition: records[-1].offset + 1}
                    await producer.send_offsets_to_transaction(offsets, GROUP)


asyncio.run(send() if sys.argv[1] == "send" else worker())
