"""Books each payment in the ledger exactly once, as a member of a consumer group.

Any error ends the program, so run it under a supervisor that restarts it. That is always safe,
because a start resumes at the committed offsets. To catch the error and read on would skip records.
"""

from contextlib import closing

from confluent_kafka import Consumer, KafkaException, Message, Producer

from payment import book
from settings import CLIENT, GROUP, INSTANCE, PAYMENTS, PRODUCER, stop_signal

BATCH = 10  # the work for so many payments must fit into the transaction's timeout

TRANSACTIONS = PRODUCER | {
    "transactional.id": f"{GROUP}-{INSTANCE}",
    "transaction.timeout.ms": 10_000,  # a dead worker blocks the ledger's readers for this long
}

CONSUMER = CLIENT | {
    "group.id": GROUP,
    "session.timeout.ms": 10_000,  # a dead worker keeps its partitions for this long
    "isolation.level": "read_committed",
    "enable.auto.commit": False,  # only the transaction moves the offsets
    "auto.offset.reset": "earliest",
}


def process(consumer: Consumer, producer: Producer, records: list[Message]) -> None:
    """Commits the results and the group's progress together."""
    # With this, the node rejects the offsets if the partitions go to another worker meanwhile.
    member = consumer.consumer_group_metadata()
    offsets = consumer.position(consumer.assignment())

    producer.begin_transaction()
    for record in records:
        if record.error():
            raise KafkaException(record.error())
        topic, value = book(record.value())
        producer.produce(topic, key=record.key(), value=value)

    producer.send_offsets_to_transaction(offsets, member)
    producer.commit_transaction()


def main() -> None:
    stop = stop_signal()

    producer = Producer(TRANSACTIONS)
    producer.init_transactions()  # aborts what the last run left open, so do it before reading

    with closing(Consumer(CONSUMER)) as consumer:
        consumer.subscribe([PAYMENTS])
        while not stop.is_set():
            if records := consumer.consume(BATCH, timeout=0.1):
                process(consumer, producer, records)


if __name__ == "__main__":
    main()
