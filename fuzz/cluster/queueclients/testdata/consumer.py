"""consumer.py BOOTSTRAP DELIVERIES: acknowledges a record as a value in lower case says, and otherwise or later accepts it."""
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

settings = {"bootstrap.servers": sys.argv[1], "group.id": "billing", "share.acknowledgement.mode": "explicit"}
with ShareConsumer(settings) as consumer:
    consumer.subscribe(["orders"])
    left = int(sys.argv[2])
    while left > 0:
        for record in consumer.poll(1):
            value, count = record.value().decode(), record.delivery_count()
            print(f"{value}:{count}")
            consumer.acknowledge(record, AcknowledgeType[value.upper() if count == 1 and value.islower() else "ACCEPT"])
            left -= 1
        for error in consumer.commit_sync().values():
            if error is not None:
                raise error
