"""Keeps a balance for each account, and declines an overdraft. See balance-topics.sh.

The balances of partition N of the input are in partition N of a compacted topic. They commit with
the outcomes and the offsets. Any error ends the program, because the balances in memory may then be
ahead of that topic, so run it under a supervisor that restarts it.
"""

import json
import re
import struct
import uuid
from contextlib import closing

from confluent_kafka import OFFSET_BEGINNING, Consumer, Message, Producer, TopicPartition

from reading import consume, member, place
from settings import INSTANCE, PREFIX, PRODUCER, stop_signal, watchdog

MOVEMENTS = PREFIX + "movements"  # the key is an account, and the value is cents: 1700 or -500
BALANCES = PREFIX + "balances"
OUTCOMES = PREFIX + "outcomes"
GROUP = PREFIX + "balancing"

# The partitions that balance-topics.sh creates. Never change this once there are balances, not even
# if you add partitions: it says where each account's balance is.
HOMES = 4

TRANSACTIONS = PRODUCER | {
    "transactional.id": f"{GROUP}-{INSTANCE}",
    "transaction.timeout.ms": 10_000,  # a dead worker blocks the next owner's load for this long
}

Balances = dict[bytes, int]


def home(account: bytes) -> int:
    """Returns the partition of HOMES that Kafka's usual hash, murmur2, gives to a key."""

    def mix(number: int) -> int:
        return number * 0x5BD1E995 % 2**32

    whole = len(account) // 4 * 4
    code = 0x9747B28C ^ len(account)
    for (word,) in struct.iter_unpack("<I", account[:whole]):
        code = mix(code) ^ mix(mix(word) ^ mix(word) >> 24)
    if rest := account[whole:]:
        code = mix(code ^ int.from_bytes(rest, "little"))

    code = mix(code ^ code >> 13)
    return (code ^ code >> 15) % 2**31 % HOMES


def load(producer: Producer, partition: int) -> Balances:
    """Reads the balances of a partition, up to a tombstone that it writes for the purpose.

    To stop at the end that a consumer sees would be wrong. That end is the first open transaction,
    such as a dead worker's, and committed balances can lie behind it.
    """
    end = f"loaded/{uuid.uuid4()}".encode()
    producer.begin_transaction()
    producer.produce(BALANCES, key=end, value=None, partition=partition)
    producer.commit_transaction()

    balances: Balances = {}
    with closing(Consumer(member(GROUP + "-load") | {"fetch.wait.max.ms": 50})) as reader:
        reader.assign([TopicPartition(BALANCES, partition, OFFSET_BEGINNING)])
        while True:
            for record in consume(reader, 10_000):
                account = record.key() or b""
                if account == end:
                    return balances
                if cents := record.value():
                    balances[account] = int(cents)
                else:
                    balances.pop(account, None)


def book(producer: Producer, record: Message, loaded: dict[int, Balances]) -> None:
    """Put your own work here."""
    account, cents, (partition, offset) = record.key() or b"", record.value() or b"", place(record)
    if not (0 < len(account) <= 200 and re.fullmatch(rb"-?\d{1,15}", cents)):
        producer.produce(OUTCOMES, value=json.dumps({"invalid": [partition, offset]}))
        return

    # Added partitions make senders choose another partition than the one that has the balance.
    # The copy needs an id of its own, or the topic would drop it as a duplicate of the original.
    if partition != home(account):
        producer.produce(
            MOVEMENTS,
            key=account,
            value=cents,
            partition=home(account),
            headers={"message-id": f"forwarded/{partition}/{offset}"},
        )
        return

    balance = loaded[partition].get(account, 0)
    booked = balance + int(cents) >= 0
    if booked:
        balance = loaded[partition][account] = balance + int(cents)
        producer.produce(BALANCES, key=account, value=str(balance), partition=partition)

    outcome = {"cents": int(cents), "booked": booked, "balance": balance}
    producer.produce(OUTCOMES, key=account, value=json.dumps(outcome))


def process(
    consumer: Consumer, producer: Producer, records: list[Message], loaded: dict[int, Balances]
) -> None:
    # With this, the node rejects the offsets if the partitions go to another worker meanwhile.
    owner = consumer.consumer_group_metadata()
    last = dict(map(place, records))

    # Load no sooner: a partition yields records only once its former owner can commit no more.
    for partition in last:
        if partition < HOMES and partition not in loaded:
            loaded[partition] = load(producer, partition)

    producer.begin_transaction()
    for record in records:
        book(producer, record, loaded)

    offsets = [TopicPartition(MOVEMENTS, p, offset + 1) for p, offset in last.items()]
    with watchdog():
        producer.send_offsets_to_transaction(offsets, owner)
    producer.commit_transaction()


def main() -> None:
    stop = stop_signal()
    loaded: dict[int, Balances] = {}  # by partition

    producer = Producer(TRANSACTIONS)
    producer.init_transactions()  # aborts what the last run left open, so do it before reading

    with closing(Consumer(member(GROUP))) as consumer:
        # Another worker may have changed the balances since this one last had a partition.
        consumer.subscribe([MOVEMENTS], on_assign=lambda *_: loaded.clear())
        while not stop.is_set():
            if records := consume(consumer, 500):
                process(consumer, producer, records, loaded)


if __name__ == "__main__":
    main()
