"""librdkafka's producer for clients.go, which describes the arguments and the lines."""
import sys
import threading

from confluent_kafka import Producer

producer = Producer(dict(arg.split("=", 1) for arg in sys.argv[2:]))


def deliver():
    while True:
        producer.poll(1)


threading.Thread(target=deliver, daemon=True).start()
for line in sys.stdin:
    number, partition = line.split()
    producer.produce(sys.argv[1], bytes(100), partition=int(partition),
                     on_delivery=lambda error, _, number=number: print(number, error or "", flush=True))
