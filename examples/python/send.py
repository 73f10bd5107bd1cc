"""Sends the payments on standard input, one JSON object a line. It is safe to run twice."""

import sys

from confluent_kafka import KafkaError, KafkaException, Producer

from payment import Payment, Rejected, parse
from settings import PAYMENTS, PRODUCER


def send(producer: Producer, payment: Payment) -> None:
    """Returns once the payment is on disk, from this call or an earlier one."""
    reports: list[KafkaError | None] = []
    producer.produce(
        PAYMENTS,
        key=payment.account,
        value=payment.to_json(),  # a repeat needs the same bytes, so add no time of sending
        headers={"message-id": payment.message_id},
        on_delivery=lambda error, _: reports.append(error),
    )
    producer.flush()

    if reports[0] is not None:
        raise KafkaException(reports[0])


def main() -> int:
    producer = Producer(PRODUCER | {"delivery.timeout.ms": 30_000})
    status = 0

    for line in sys.stdin:
        try:
            payment = parse(line)
            send(producer, payment)
            print("stored", payment.id, flush=True)
        except (Rejected, KafkaException) as error:
            print(f"failed {line.strip()}: {error}", flush=True)
            status = 1

    return status


if __name__ == "__main__":
    sys.exit(main())
