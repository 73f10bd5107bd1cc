"""Python's clients with only an address, a topic and a group set: bare.py CLIENT send|worker.

A worker calls the bank for each record, and ends at SIGTERM.
"""

import asyncio
import sys

import aiokafka
import confluent_kafka
import kafka

from booking import book
from settings import BROKERS, GROUP, PAYMENTS, stop_signal


def report(error: object) -> None:
    print(f"failed {error!r}" if error else "stored", flush=True)


def confluent_send() -> None:
    producer = confluent_kafka.Producer({"bootstrap.servers": BROKERS})
    for line in sys.stdin:
        producer.produce(PAYMENTS, line.encode(), on_delivery=lambda error, _: report(error))
        producer.flush()


def confluent_work() -> None:
    stop = stop_signal()
    consumer = confluent_kafka.Consumer({"bootstrap.servers": BROKERS, "group.id": GROUP})
    consumer.subscribe([PAYMENTS])

    while not stop.is_set():
        record = consumer.poll(1)
        if record is not None and not record.error():
            book(record.value())
    consumer.close()


async def aiokafka_send() -> None:
    async with aiokafka.AIOKafkaProducer(bootstrap_servers=BROKERS) as producer:
        while line := await asyncio.to_thread(sys.stdin.readline):
            try:
                await producer.send_and_wait(PAYMENTS, line.encode())
                report(None)
            except aiokafka.errors.KafkaError as error:
                report(error)


async def aiokafka_work() -> None:
    stop = stop_signal()
    consumer = aiokafka.AIOKafkaConsumer(PAYMENTS, bootstrap_servers=BROKERS, group_id=GROUP)

    async with consumer:
        while not stop.is_set():
            for records in (await consumer.getmany(timeout_ms=1000)).values():
                for record in records:
                    await asyncio.to_thread(book, record.value)


def kafka_python_send() -> None:
    producer = kafka.KafkaProducer(bootstrap_servers=BROKERS)
    for line in sys.stdin:
        try:
            producer.send(PAYMENTS, line.encode()).get()
            report(None)
        except kafka.errors.KafkaError as error:
            report(error)


def kafka_python_work() -> None:
    stop = stop_signal()
    consumer = kafka.KafkaConsumer(PAYMENTS, bootstrap_servers=BROKERS, group_id=GROUP)

    while not stop.is_set():
        for records in consumer.poll(timeout_ms=1000).values():
            for record in records:
                book(record.value)
    consumer.close()


match sys.argv[1:]:
    case ["confluent-kafka", "send"]:
        confluent_send()
    case ["confluent-kafka", "worker"]:
        confluent_work()
    case ["aiokafka", "send"]:
        asyncio.run(aiokafka_send())
    case ["aiokafka", "worker"]:
        asyncio.run(aiokafka_work())
    case ["kafka-python", "send"]:
        kafka_python_send()
    case ["kafka-python", "worker"]:
        kafka_python_work()
    case _:
        sys.exit(__doc__)
