"""Books each payment in the ledger exactly once, as a member of a consumer group.

Any error ends the program, so run it under a supervisor that restarts it. That is always safe,
because a start resumes at the committed offsets. To catch the error and read on would skip records.
"""

import sys
import time
from collections import deque
from contextlib import closing, suppress

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition

from booking import NoOutcome, book
from settings import CLIENT, GROUP, INSTANCE, LEDGER, PAYMENTS, PRODUCER, stop_signal, watchdog

BATCH = 100

# A transaction begins no further payment after this time. With BANK_TIMEOUT and the commit, it must
# fit into transaction.timeout.ms, or a slow bank would abort the same work again and again.
WORK_SECONDS = 3

TRANSACTIONS = PRODUCER | {
    "transactional.id": f"{GROUP}-{INSTANCE}",
    "transaction.timeout.ms": 10_000,  # a dead worker blocks the ledger's readers for this long
}

CONSUMER = CLIENT | {
    "group.id": GROUP,
    "group.instance.id": f"{GROUP}-{INSTANCE}",  # a restart gets its partitions back at once
    "session.timeout.ms": 10_000,  # a dead worker keeps its partitions for this long
    "isolation.level": "read_committed",
    "enable.auto.commit": False,  # only the transaction moves the offsets
    "auto.offset.reset": "earliest",
}


def process(consumer: Consumer, producer: Producer, records: list[Message]) -> None:
    """Commits the outputs and the group's progress together, for as many records as time allows."""
    # With this, the node rejects the offsets if the partitions go to another worker meanwhile.
    member = consumer.consumer_group_metadata()
    waiting = deque(records)
    offsets = {}

    producer.begin_transaction()
    deadline = time.monotonic() + WORK_SECONDS
    with suppress(NoOutcome):
        while waiting and time.monotonic() < deadline:
            for output in book(waiting[0].value()):
                producer.produce(output.topic, key=output.key, value=output.value)

            done = position(waiting.popleft(), plus=1)
            offsets[done.topic, done.partition] = done

    with watchdog():
        producer.send_offsets_to_transaction(list(offsets.values()), member)
    producer.commit_transaction()

    # Read the rest again. In this order, each partition ends up at its first waiting record.
    for record in reversed(waiting):
        consumer.seek(position(record))
    if not offsets:
        time.sleep(1)  # the bank is in trouble


def position(record: Message, plus: int = 0) -> TopicPartition:
    topic, partition, offset = record.topic(), record.partition(), record.offset()
    if topic is None or partition is None or offset is None:
        raise ValueError("the record has no position")
    return TopicPartition(topic, partition, offset + plus)


def main() -> None:
    stop = stop_signal()

    producer = Producer(TRANSACTIONS)
    producer.init_transactions()  # aborts what the last run left open, so do it before reading

    # Without a ledger these may be the queue's topics, whose payments are booked already.
    if error := producer.list_topics(LEDGER, timeout=30).topics[LEDGER].error:
        sys.exit(f"{LEDGER}: {error.str()}; see topics.sh")

    with closing(Consumer(CONSUMER)) as consumer:
        consumer.subscribe([PAYMENTS])
        while not stop.is_set():
            records = consumer.consume(BATCH, timeout=0.1)
            for record in records:
                if record.error():
                    raise KafkaException(record.error())
            if records:
                process(consumer, producer, records)


if __name__ == "__main__":
    main()
