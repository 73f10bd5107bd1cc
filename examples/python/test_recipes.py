"""Tests of balance_worker.py and sql_reader.py."""

import json
import os
import random
import sqlite3
import subprocess
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from threading import Timer
from typing import Any

import pytest
from confluent_kafka import Consumer, Producer

import balance_worker
import sql_reader
from conftest import Broker
from reading import consume, member
from settings import CLIENT, PRODUCER

ACCOUNTS = ["ana", "budi", "citra", "dewi", "eko", "fitriani", "gunawan", "hadi santoso", "Müller"]

# Runs a program, and kills it when one of its functions has returned so often.
DOOMED = """
import itertools, os, sys, time, {program} as program
function, calls = program.{function}, itertools.count(1)

def dying(*args):
    function(*args)
    if next(calls) == {calls}:
        time.sleep(0.05)  # the client sends what it has
        os.kill(os.getpid(), 9)

program.{function} = dying
program.main(*sys.argv[1:])
"""


@dataclass
class Fleet:
    """The instances of a program. While a test waits, those that have ended start again."""

    broker: Broker
    program: str = ""
    group: str = ""
    args: list[str] = field(default_factory=list)
    running: dict[int, subprocess.Popen[bytes]] = field(default_factory=dict)

    def start(self, instance: int, dies_after: str = "", calls: int = 1) -> subprocess.Popen[bytes]:
        self.kill(instance)
        code = [self.program + ".py"]
        if dies_after:
            code = ["-c", DOOMED.format(program=self.program, function=dies_after, calls=calls)]

        env = os.environ | {"INSTANCE": str(instance)}
        self.running[instance] = subprocess.Popen([sys.executable, *code, *self.args], env=env)
        return self.running[instance]

    def kill(self, *instances: int) -> None:
        for instance in instances:
            if process := self.running.pop(instance, None):
                process.kill()
                process.wait()

    def until(self, done: Callable[[], bool], meanwhile: Callable[[], None] = lambda: None) -> None:
        deadline = time.monotonic() + 90
        while not done():
            assert time.monotonic() < deadline, "waited in vain"
            meanwhile()
            for instance, process in list(self.running.items()):
                if process.poll() is not None:
                    self.start(instance)
            time.sleep(0.05)

    def describe(self) -> dict[str, Any]:
        command = ["sekali", "group", "describe", self.group, "--json", "-b", self.broker.address]
        printed = subprocess.run(command, capture_output=True, timeout=60)
        return json.loads(printed.stdout)[0] if printed.returncode == 0 else {}

    def await_shares(self, *want: int) -> None:
        """Waits until the members have so many partitions each."""

        def shares() -> list[int]:
            members = self.describe().get("members", [])
            return [len(topic["partitions"]) for m in members for topic in m["partitions"]]

        self.until(lambda: shares() == list(want))

    def await_no_lag(self) -> None:
        self.until(lambda: self.describe().get("lag") == 0)

    def shake(self, topic: str, send: Callable[[], None]) -> None:
        """Works off a topic of four partitions through rebalances, new partitions and kills."""
        self.start(0)
        self.await_shares(4)
        send()
        self.await_no_lag()

        self.start(1)
        self.await_shares(2, 2)
        send()
        self.await_no_lag()

        # Partition 2 returns to the first instance, which has missed some of its records.
        self.broker.run("topic", "alter", topic, "--partitions", "6", "--yes")
        self.await_shares(3, 3)
        send()
        self.await_no_lag()

        for instance, function, calls in (0, "book", 7), (1, "process", 2), (1, "book", 12):
            send()
            self.crash(instance, function, calls, send)
        self.await_no_lag()

    def crash(self, instance: int, function: str, calls: int, send: Callable[[], None]) -> None:
        doomed = self.start(instance, function, calls)
        self.until(lambda: doomed.poll() is not None, send)
        assert doomed.returncode == -9


@pytest.fixture
def fleet(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> Iterator[Fleet]:
    monkeypatch.chdir(Path(__file__).parent)
    monkeypatch.setenv("BROKERS", broker.address)
    for settings in CLIENT, PRODUCER:
        monkeypatch.setitem(settings, "bootstrap.servers", broker.address)

    fleet = Fleet(broker)
    yield fleet
    fleet.kill(*fleet.running)


def writer(name: str) -> Producer:
    producer = Producer(PRODUCER | {"transactional.id": name})
    producer.init_transactions()
    return producer


def test_balances_stay_exact(broker: Broker, fleet: Fleet) -> None:
    subprocess.run(["sh", "balance-topics.sh"], check=True)
    fleet.program, fleet.group = "balance_worker", "balancing"
    amounts, balances = random.Random(1), Counter[str]()
    want, got = defaultdict(list), defaultdict(list)

    def send() -> None:
        lines = []
        for account in ACCOUNTS * 3:
            cents = amounts.randint(-60, 70)
            if booked := balances[account] + cents >= 0:
                balances[account] += cents
            want[account].append({"cents": cents, "booked": booked, "balance": balances[account]})
            lines.append(f"{account}:{cents}")
        broker.run("produce", "movements", "--key-separator", ":", input="\n".join(lines))

    fleet.shake("movements", send)

    for line in broker.run("consume", "outcomes", "--exit-at-end", "--json"):
        record = json.loads(line)
        got[record["key"]].append(json.loads(record["value"]))
    assert got == want


def test_a_movement_is_forwarded_only_from_another_partition(broker: Broker, fleet: Fleet) -> None:
    subprocess.run(["sh", "balance-topics.sh"], check=True)
    produce = ["produce", "movements", "--key-separator", ":"]
    elsewhere = str((balance_worker.home(b"ana") + 1) % 4)
    broker.run(*produce, input="\n".join(f"{account}:1" for account in ACCOUNTS) + "\nana:oops")
    broker.run(*produce, "--partition", elsewhere, "-H", "message-id=m1", input="ana:5")

    fleet.program = "balance_worker"
    fleet.start(0)
    outcomes = broker.read("outcomes", at_least=len(ACCOUNTS) + 2)

    assert '{"cents": 5, "booked": true, "balance": 6}' in outcomes
    assert sum("invalid" in outcome for outcome in outcomes) == 1
    assert len(broker.read("movements")) == len(ACCOUNTS) + 3
    assert subprocess.run(["sh", "balance-topics.sh"]).returncode != 0


def test_a_load_reads_past_a_dead_workers_transaction(fleet: Fleet) -> None:
    subprocess.run(["sh", "balance-topics.sh"], check=True)
    dead, successor = writer("dead"), writer("successor")
    for producer, cents in (dead, "1"), (successor, "2"):
        producer.begin_transaction()
        producer.produce("balances", key="ana", value=cents, partition=0)
        producer.flush()
    successor.commit_transaction()

    timeout = Timer(1, dead.abort_transaction)
    timeout.start()
    assert balance_worker.load(successor, 0) == {b"ana": 2}
    timeout.join()


def booked(path: Path) -> dict[str, int]:
    with closing(sqlite3.connect(path, timeout=60)) as db:
        return dict(db.execute("SELECT account, cents FROM balances"))


def test_the_database_stays_exact(broker: Broker, fleet: Fleet, tmp_path: Path) -> None:
    broker.run("topic", "create", "ledger", "--partitions", "4")
    fleet.program, fleet.group, fleet.args = "sql_reader", "reporting", [str(tmp_path / "db")]
    amounts, want = random.Random(1), Counter[str]()

    def send() -> None:
        lines = []
        for account in ACCOUNTS * 3:
            want[account] += (cents := amounts.randint(1, 1000))
            lines.append(f"{cents}:" + json.dumps({"account": account, "cents": cents}))
        broker.run("produce", "ledger", "--key-separator", ":", input="\n".join(lines))

    aborted = writer("aborted")
    aborted.begin_transaction()
    aborted.produce("ledger", value='{"account": "nobody", "cents": 1}')
    aborted.flush()
    aborted.abort_transaction()

    fleet.shake("ledger", send)
    assert booked(tmp_path / "db") == want

    # The lag counts an entry that waits, and clears although the group never heard of its booking.
    fleet.kill(0, 1)
    broker.run("produce", "ledger", "--partition", "0", input='{"account": "ana", "cents": 5}')
    assert fleet.describe()["lag"] == 1
    fleet.crash(0, "process", 1, lambda: None)
    fleet.await_no_lag()
    assert booked(tmp_path / "db") == want + Counter(ana=5)


def test_a_late_reader_or_a_bad_entry_books_nothing(
    broker: Broker, fleet: Fleet, tmp_path: Path
) -> None:
    entries = [json.dumps({"account": "ana", "cents": cents}) for cents in (1, 2, 4, "8")]
    broker.run("topic", "create", "ledger", "--partitions", "1")
    broker.run("produce", "ledger", input="\n".join(entries))
    with closing(Consumer(member("test"))) as consumer:
        consumer.subscribe(["ledger"])
        records = consume(consumer, 4)
        fleet.until(lambda: len(records) == 4, lambda: records.extend(consume(consumer, 4)))

    with closing(sqlite3.connect(tmp_path / "db")) as db:
        db.executescript(sql_reader.SCHEMA)
        sql_reader.process(db, records[:2])
        sql_reader.process(db, records[:1])
        with pytest.raises(ValueError, match="at offset 3 of partition 0"):
            sql_reader.process(db, records)
        assert sql_reader.offsets(db) == {0: 2}
    assert booked(tmp_path / "db") == {"ana": 3}
