"""Books each entry of the ledger once into the SQLite database that its argument names.

The offsets commit in the same SQL transaction as the balances, so only the database says where to
go on. The group gets a copy of the offsets afterwards, from which sekali shows the lag.
"""

import json
import sqlite3
import sys
from contextlib import closing

from confluent_kafka import OFFSET_BEGINNING, Consumer, Message, TopicPartition

from reading import consume, member, place
from settings import LEDGER, PREFIX, stop_signal

SCHEMA = """
CREATE TABLE IF NOT EXISTS offsets (part INTEGER PRIMARY KEY, next INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS balances (
    account TEXT NOT NULL PRIMARY KEY, cents NOT NULL CHECK (typeof(cents) = 'integer'));
"""

CONSUMER = member(PREFIX + "reporting") | {
    "enable.auto.commit": True,  # repeats a commit that has failed
    "enable.auto.offset.store": False,  # but commits only what store_offsets was given
    "auto.commit.interval.ms": 1000,
    "auto.offset.reset": "error",  # entries that were deleted unread must not be skipped
}


def book(db: sqlite3.Connection, value: bytes) -> None:
    """Put your own work here. It must not commit."""
    entry = json.loads(value)
    if type(entry["cents"]) is not int:
        raise ValueError("cents must be a whole number")

    db.execute(
        "INSERT INTO balances VALUES (:account, :cents)"
        " ON CONFLICT (account) DO UPDATE SET cents = cents + excluded.cents",
        entry,
    )


def offsets(db: sqlite3.Connection) -> dict[int, int]:
    """Returns the offset at which each partition goes on."""
    return dict(db.execute("SELECT part, next FROM offsets"))


def process(db: sqlite3.Connection, records: list[Message]) -> None:
    with db:
        # A reader that has lost its partitions may still be booking the same records. So take the
        # lock before reading the offsets; other databases do that with SELECT ... FOR UPDATE.
        db.execute("BEGIN IMMEDIATE")
        due = offsets(db)

        for record in records:
            partition, offset = place(record)
            if offset < due.get(partition, 0):
                continue
            try:
                book(db, record.value() or b"")
            except Exception as error:
                error.add_note(f"at offset {offset} of partition {partition} of {LEDGER}")
                raise
            due[partition] = offset + 1

        db.executemany("REPLACE INTO offsets VALUES (?, ?)", due.items())


def resume(db: sqlite3.Connection, consumer: Consumer, partitions: list[TopicPartition]) -> None:
    due = offsets(db)
    for assigned in partitions:
        assigned.offset = due.get(assigned.partition, OFFSET_BEGINNING)
    consumer.assign(partitions)

    # The last reader may have died before the group got its offsets.
    if known := [assigned for assigned in partitions if assigned.partition in due]:
        consumer.store_offsets(offsets=known)


def main(path: str) -> None:
    stop = stop_signal()

    with closing(sqlite3.connect(path, timeout=60)) as db, closing(Consumer(CONSUMER)) as consumer:
        db.executescript(SCHEMA)
        consumer.subscribe([LEDGER], on_assign=lambda _, assigned: resume(db, consumer, assigned))
        while not stop.is_set():
            if records := consume(consumer, 500):
                process(db, records)
                for record in records:
                    consumer.store_offsets(record)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: sql_reader.py DATABASE")
    main(sys.argv[1])
