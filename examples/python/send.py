"""Sends the payments on standard input, one JSON object a line. It may run twice in a day."""

import sys

from confluent_kafka import KafkaError, KafkaException, Producer

from payment import Invalid, Payment, parse
from settings import PAYMENTS, PRODUCER


def send(producer: Producer, payment: Payment) -> None:
    """Returns once the payment is on disk, from this call or an earlier one."""
    reports: list[KafkaError | None] = []
    producer.produce(
        PAYMENTS,
        key=payment.account,
        value=payment.to_json(),  # a duplicate needs the same bytes, so add no time of sending
        headers={"message-id": payment.message_id},
        on_delivery=lambda error, _: reports.append(error),
    )
    producer.flush()

    if reports[0] is not None:
        raise KafkaException(reports[0])


def main() -> int:
    producer = Producer(PRODUCER | {"delivery.timeout.ms": 30_000})
    if error := producer.list_topics(PAYMENTS, timeout=30).topics[PAYMENTS].error:
        sys.exit(f"{PAYMENTS}: {error.str()}; topics.sh creates it")

    status = 0
    for number, line in enumerate(open(0, encoding="utf-8", errors="replace"), start=1):
        text = line.removeprefix("\ufeff").strip()  # a byte order mark
        if not text:
            continue

        try:
            payment = parse(text)
            send(producer, payment)
            print("stored", payment.id, flush=True)
        except (Invalid, KafkaException) as reason:
            print(f"failed line {number}: {reason}", flush=True)
            status = 1

    return status


if __name__ == "__main__":
    sys.exit(main())
