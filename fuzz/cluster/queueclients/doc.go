// Package queueclients tests queues with real daemons, stock clients and Apache Kafka. make compat-queue runs it.
package queueclients
