names:
  payments: ${PREFIX:}payments
  ledger: ${PREFIX:}ledger
  failed: ${PREFIX:}failed
  unresolved: ${PREFIX:}unresolved
  invalid: ${PREFIX:}invalid
  paid: ${PREFIX:}paid
  group: ${PREFIX:}billing
  queue: ${PREFIX:}payouts

bank:
  timeout: 4 # seconds for a call
  patience: 60 # seconds until a payment is set aside

spring:
  main.banner-mode: "off"
  profiles.default: worker
  kafka:
    bootstrap-servers: ${BROKERS:127.0.0.1:9092}
    properties:
      # With the default timeouts, a node that freezes stops its clients for 30 s.
      request.timeout.ms: 3000
      socket.connection.setup.timeout.ms: 1000
    producer:
      # This turns transactions on. INSTANCE is the same after a restart, and another for each worker.
      transaction-id-prefix: ${names.group}-${INSTANCE:0}-
      properties:
        linger.ms: 0 # each send is waited for, so the default would only add 5 ms to it
        transaction.timeout.ms: 10000 # a dead worker blocks the ledger's readers for this long
    consumer:
      group-id: ${names.group}
      isolation-level: read_committed
      auto-offset-reset: earliest
      value-deserializer: org.apache.kafka.common.serialization.ByteArrayDeserializer
      max-poll-records: 1 # more is safe, but a rebalance and a shutdown wait for all of a poll
      properties:
        allow.auto.create.topics: false # such a topic would lack the settings of topics.sh
        group.instance.id: ${names.group}-${INSTANCE:0} # a restart gets its partitions back at once
        session.timeout.ms: 10000 # a dead worker keeps its partitions for this long

logging.level.root: warn

---
# The two kinds of workers must not fence each other.
spring:
  config.activate.on-profile: queue
  kafka.producer.transaction-id-prefix: ${names.queue}-${INSTANCE:0}-
