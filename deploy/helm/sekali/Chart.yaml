apiVersion: v2
name: sekali
description: A sekali cluster, a Kafka-protocol log that stores every record exactly once
type: application
version: 0.8.0
kubeVersion: ">=1.25.0-0"
