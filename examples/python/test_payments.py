import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from conftest import Broker
from payment import Payment


@pytest.fixture(autouse=True)
def service(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(Path(__file__).parent)
    monkeypatch.setenv("BROKERS", broker.address)
    monkeypatch.setenv("HTTP_URLS", broker.url)
    monkeypatch.setenv("SEKALI_BOOTSTRAP", broker.address)
    monkeypatch.setenv("BANK_URL", "")  # never a real bank
    subprocess.run(["sh", "topics.sh"], check=True)


def send(*payments: Payment) -> int:
    lines = "\n".join(payment.to_json() for payment in payments)
    return subprocess.run([sys.executable, "send.py"], input=lines, text=True).returncode


@contextmanager
def running(program: str) -> Iterator[None]:
    with subprocess.Popen([sys.executable, program]) as process:
        try:
            yield
        finally:
            process.terminate()
    assert process.returncode == 0


def ids(values: list[str]) -> list[str]:
    return sorted(json.loads(value)["id"] for value in values)


def test_a_payment_is_booked_once_through_a_repeat_and_a_restart(broker: Broker) -> None:
    with running("worker.py"):
        assert send(Payment("p1", "ana", 1700)) == 0
        assert ids(broker.read("ledger", at_least=1)) == ["p1"]

    with running("worker.py"):
        assert send(Payment("p1", "ana", 1700), Payment("p2", "ana", 500)) == 0
        assert ids(broker.read("ledger", at_least=2)) == ["p1", "p2"]


def test_a_repeat_with_another_amount_fails_alone(broker: Broker) -> None:
    assert send(Payment("p1", "ana", 1), Payment("p1", "ana", 2), Payment("p2", "ana", 3)) == 1
    assert ids(broker.read("payments")) == ["p1", "p2"]


def test_a_declined_payment_can_be_sent_back(broker: Broker) -> None:
    with running("worker.py"):
        send(Payment("p1", "frozen", 300))
        [declined] = broker.read("failed", at_least=1)

        send(Payment(**json.loads(declined) | {"account": "ana"}))
        assert ids(broker.read("ledger", at_least=1)) == ["p1"]


def test_a_record_that_is_no_payment_is_set_aside(broker: Broker) -> None:
    with running("worker.py"):
        broker.run("produce", "payments", "--key-separator", ":", "--id-from-key", input="x:oops")
        assert broker.read("failed", at_least=1) == ["oops"]


def test_a_job_has_an_output_or_a_dead_letter(broker: Broker) -> None:
    with running("queue_worker.py"):
        send(Payment("p1", "frozen", 300), Payment("p2", "ana", 500))
        assert ids(broker.read("dlq.payouts", at_least=1)) == ["p1"]
        assert ids(broker.read("paid", at_least=1)) == ["p2"]
