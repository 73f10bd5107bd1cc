import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from conftest import Broker
from payment import Invalid, Payment, parse


@pytest.fixture(autouse=True)
def service(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(Path(__file__).parent)
    monkeypatch.setenv("BROKERS", broker.address)
    monkeypatch.setenv("HTTP_URLS", broker.url)
    monkeypatch.setenv("BANK_URL", "")  # never a real bank
    monkeypatch.setenv("BANK_PATIENCE", "1")
    subprocess.run(["sh", "topics.sh"], check=True)


def send_file(content: bytes) -> tuple[int, str]:
    sender = subprocess.run([sys.executable, "send.py"], input=content, stdout=subprocess.PIPE)
    return sender.returncode, sender.stdout.decode()


def send(*payments: Payment) -> int:
    return send_file("\n".join(payment.to_json() for payment in payments).encode())[0]


def send_back(topic: str) -> str:
    command = ["sh", "send-back.sh", topic, sys.executable, "send.py"]
    return subprocess.check_output(command, text=True)


@contextmanager
def running(program: str) -> Iterator[None]:
    with subprocess.Popen([sys.executable, program]) as process:
        try:
            yield
            process.terminate()
            process.wait(timeout=60)
        finally:
            process.kill()  # a worker that hangs in the client ignores SIGTERM
    assert process.returncode == 0


def entries(values: list[str]) -> list[tuple[str, str, int]]:
    return sorted((e["id"], e["account"], e["cents"]) for e in map(json.loads, values))


FIRST, SECOND = Payment("p1", "ana", 1700), Payment("p2", "ana", 500)
FIRST_BOOKED = [("p1", "ana", -1700), ("p1", "shop", 1700)]
SECOND_BOOKED = [("p2", "ana", -500), ("p2", "shop", 500)]


def test_a_payment_is_booked_once_through_a_duplicate_and_a_restart(broker: Broker) -> None:
    with running("worker.py"):
        assert send(FIRST) == 0
        assert entries(broker.read("ledger", at_least=2)) == FIRST_BOOKED

    with running("worker.py"):
        assert send(FIRST, SECOND) == 0
        assert entries(broker.read("ledger", at_least=4)) == FIRST_BOOKED + SECOND_BOOKED


def test_a_worker_carries_on_after_a_restart_of_the_node(broker: Broker) -> None:
    with running("worker.py"):
        assert send(FIRST) == 0
        assert entries(broker.read("ledger", at_least=2)) == FIRST_BOOKED

        broker.restart()
        assert send(SECOND) == 0
        assert entries(broker.read("ledger", at_least=4)) == FIRST_BOOKED + SECOND_BOOKED


HUNG = """
import time, unittest.mock, settings, {program} as program
program.watchdog = lambda: settings.watchdog(0.1)
client = unittest.mock.Mock(send_offsets_to_transaction=lambda *_: time.sleep(30))
program.process(client, client, {arguments})
"""


@pytest.mark.parametrize(("program", "arguments"), [("worker", "[]"), ("balance_worker", "[], {}")])
def test_a_worker_that_hangs_in_the_client_ends(program: str, arguments: str) -> None:
    code = HUNG.format(program=program, arguments=arguments)
    worker = subprocess.run([sys.executable, "-c", code], stderr=subprocess.PIPE, text=True)

    assert worker.returncode == 1
    assert worker.stderr.startswith("Timeout")


def test_a_duplicate_with_another_amount_fails_alone(broker: Broker) -> None:
    assert send(FIRST, Payment("p1", "ana", 2), SECOND) == 1
    assert list(map(parse, broker.read("payments"))) == [FIRST, SECOND]


def test_what_is_not_charged_is_set_aside_and_sent_back_once(broker: Broker) -> None:
    with running("worker.py"):
        broker.run("produce", "payments", "--key-separator", ":", "--id-from-key", input="x:oops")
        send(Payment("p3", "frozen", 300), Payment("p4", "silent", 400), FIRST)

        assert broker.read("invalid", at_least=1) == ["oops"]
        assert parse(broker.read("failed", at_least=1)[0]).bank_key == "p3/1"
        assert parse(broker.read("unresolved", at_least=1)[0]).bank_key == "p4/0"
        assert entries(broker.read("ledger", at_least=2)) == FIRST_BOOKED

    assert send_back("failed") == "stored p3\n"
    assert send_back("unresolved") == "stored p4\n"
    assert send_back("failed") == ""
    assert len(broker.read("payments")) == 6


def test_a_payment_that_an_old_try_may_have_stored_is_not_sent_back(broker: Broker) -> None:
    broker.run("produce", "failed", input=FIRST.to_json() + "\n" + SECOND.to_json())
    broker.run("produce", "sent-back", input=f"begun 0 {FIRST.to_json()}")

    assert subprocess.run(["sh", "send-back.sh", "failed", "false"]).returncode == 1
    with pytest.raises(subprocess.CalledProcessError):
        send_back("failed")
    assert list(map(parse, broker.read("payments"))) == [SECOND]


def test_a_large_invalid_record_stops_nothing(broker: Broker) -> None:
    produce = ["sekali", "produce", "payments", "-b", broker.address, "-H", "message-id=x", "--raw"]
    subprocess.run(produce, input=b"\xff" * 300_000, check=True)

    with running("worker.py"):
        assert broker.read("invalid", at_least=1) == ["\\xff" * 100_000]


def test_topics_can_be_added_later(broker: Broker) -> None:
    broker.run("topic", "delete", "invalid")
    subprocess.run(["sh", "topics.sh"], check=True)

    assert any(line.startswith("invalid ") for line in broker.run("topic", "list"))


def test_neither_worker_takes_the_payments_of_the_other(monkeypatch: pytest.MonkeyPatch) -> None:
    assert subprocess.run(["sh", "topics.sh", "queue"]).returncode != 0
    assert subprocess.run([sys.executable, "queue_worker.py"], timeout=120).returncode == 1

    monkeypatch.setenv("PREFIX", "q-")
    subprocess.run(["sh", "topics.sh", "queue"], check=True)
    subprocess.run(["sh", "topics.sh", "queue"], check=True)
    assert subprocess.run(["sh", "topics.sh"]).returncode != 0
    assert subprocess.run([sys.executable, "worker.py"], timeout=120).returncode == 1


def test_a_job_has_outputs_or_a_dead_letter(
    broker: Broker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PREFIX", "q-")
    subprocess.run(["sh", "topics.sh", "queue"], check=True)

    with running("queue_worker.py"):
        broker.run("produce", "q-payments", "--key-separator", ":", "--id-from-key", input="x:oops")
        send(Payment("p3", "frozen", 300), FIRST)

        assert broker.read("dlq.q-payouts", at_least=1) == ["oops"]
        assert parse(broker.read("q-failed", at_least=1)[0]).bank_key == "p3/1"
        assert entries(broker.read("q-paid", at_least=2)) == FIRST_BOOKED


def test_the_sender_takes_a_file_from_windows_or_names_the_cause(broker: Broker) -> None:
    payment = Payment("p1", "Müller", 1)
    text = payment.to_json() + "\r\n\r\n"

    assert send_file(text.encode("latin-1")) == (1, "failed line 1: the text is not UTF-8\n")
    assert send_file(text.encode("utf-8-sig")) == (0, "stored p1\n")
    assert list(map(parse, broker.read("payments"))) == [payment]

    for fields in '"cents":true', '"cents":1,"cents":2', '"cents":1,"currency":"JPY"':
        with pytest.raises(Invalid):
            parse('{"id":"p1","account":"ana",' + fields + "}")


def test_the_sender_refuses_a_missing_topic(broker: Broker) -> None:
    broker.run("topic", "delete", "payments", "--yes")
    assert send(FIRST) == 1
    assert "payments" not in " ".join(broker.run("topic", "list"))
