"""What balance_worker.py and sql_reader.py both need of a consumer."""

from typing import Any

from confluent_kafka import Consumer, KafkaException, Message

from settings import CLIENT, INSTANCE


def member(group: str) -> dict[str, Any]:
    """Returns the settings of a consumer."""
    return CLIENT | {
        "group.id": group,
        "group.instance.id": f"{group}-{INSTANCE}",  # a restart gets its partitions back at once
        "session.timeout.ms": 10_000,  # a dead member keeps its partitions for this long
        "heartbeat.interval.ms": 1000,  # a rebalance takes this long
        "topic.metadata.refresh.interval.ms": 2000,  # an added partition waits for this long
        "isolation.level": "read_committed",
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
    }


def consume(consumer: Consumer, at_most: int) -> list[Message]:
    records = consumer.consume(at_most, timeout=0.1)
    for record in records:
        if record.error():
            raise KafkaException(record.error())
    return records


def place(record: Message) -> tuple[int, int]:
    """Returns the partition and the offset."""
    partition, offset = record.partition(), record.offset()
    if partition is None or offset is None:
        raise ValueError("the record has no position")
    return partition, offset
