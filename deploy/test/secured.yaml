# Values that turn on everything that clients see.
tls: {existingSecret: certificate}
auth:
  existingSecret: passwords
  users:
    checkout:
      - {producer: true, topic: payments, transactional-id: checkout}
    ledger:
      - {consumer: true, topic: pay, group: ledger, prefixed: true}
http: {enabled: true}
external:
  addresses: ["sekali-0.outside.test:9094", "sekali-1.outside.test:9094", "sekali-2.outside.test:9094"]
  annotations: {outside.test/hostname: $(HOST)}
  sourceRanges: [192.0.2.0/24]
admin:
  allowFrom:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}
