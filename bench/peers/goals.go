package main

import (
	"fmt"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// goals holds what was found against what the project has set out to reach.
func (b *bench) goals() []goal.Result {
	of, ratios := b.of, suite.Ratios
	written := func(r row, peer string) []float64 { return ratios(of(r, oursWritten), of(r, peer)) }
	flushed := func(r row, peer string) []float64 { return ratios(of(r, oursFlushed), of(r, peer)) }
	in := func(what, unit string) row { return row{what: what, unit: unit} }
	own := func(a, b, unit string) []float64 {
		return ratios(of(in(a, unit), oursWritten), of(in(b, unit), oursWritten))
	}
	write := func(unit string) row { return row{"write records of %d B", 1024, unit} }
	commits, p99 := row{"transactions of %d records", 1, "transactions/s"}, in(busyAck, "p99 ms")
	least, most, shown := goal.AtLeast, goal.AtMost, goal.Bound{}
	return []goal.Result{
		most(0.4).Judge("CPU", "server CPU against Kafka, Java client: write", written(in(javaWrite, cpu), kafkaWritten)),
		most(0.5).Judge("CPU", "read", written(in(javaRead, cpu), kafkaWritten)),
		least(1.3).Judge("throughput", "rate against Kafka, Java client: page cache",
			written(in(javaWrite, rate), kafkaWritten)),
		least(3).Judge("throughput", "flushed", flushed(in(javaWrite, rate), kafkaFlushed)),
		shown.Judge("throughput", "franz-go, batches of up to 1 MB: page cache", written(write(rate), kafkaWritten)),
		shown.Judge("throughput", "flushed", flushed(write(rate), kafkaFlushed)),
		most(0.3).Judge("latency", "p99 acknowledgement against Kafka: page cache", written(p99, kafkaWritten)),
		most(0.3).Judge("latency", "flushed", flushed(p99, kafkaFlushed)),
		least(5).Judge("transactions", "transactions a second against Kafka, one producer", written(commits, kafkaWritten)),
		least(3).Judge("transactions", "64 producers", written(in(manyCommit, commits.unit), kafkaWritten)),
		most(0.05).Judge("footprint", "against Kafka: exec to the first acknowledgement",
			written(in("exec to the first acknowledgement", "ms"), kafkaWritten)),
		most(0.1).Judge("footprint", "idle memory", written(in("memory after the start", "MiB"), kafkaWritten)),
		most(0.5).Judge("footprint", fmt.Sprintf("memory with %s producers", goal.Short(float64(b.producers))),
			written(row{"memory with %d producers besides", b.producers, "MiB"}, kafkaWritten)),
		most(0.1).Judge("footprint", fmt.Sprintf("reopen %s MiB after SIGKILL", goal.Short(float64(b.reopen))),
			written(row{"the same after SIGKILL, with %d MiB", b.reopen, "ms"}, kafkaWritten)),
		most(0.5).Judge("write", "write: server CPU against kfake that stores nothing",
			written(in(batchedWrite, cpu), fakeHole)),
		least(0.9).Judge("write", "rate against the same", written(in(batchedWrite, rate), fakeHole)),
		shown.Judge("write", "server CPU against kfake that stores in memory", written(in(batchedWrite, cpu), fakeMemory)),
		most(0.5).Judge("read", "read: server CPU against kfake", written(in(batchedRead, cpu), fakeMemory)),
		least(0.9).Judge("read", "rate", written(in(batchedRead, rate), fakeMemory)),
		most(1.02).Judge("idempotence", "server CPU, idempotent against not", own(onceWrite, plainWrite, cpu)),
		least(0.97).Judge("long transactions", "server CPU, idempotent against transactions of 100 ms",
			own(onceWrite, longCommit, cpu)),
		least(0.6).Judge("short transactions", "rate, transactions of 100 records against idempotent",
			own(shortCommit, onceWrite, rate)),
		least(1).Judge("transactions", "transactions a second against kfake", written(commits, fakeMemory)),
		least(4).Judge("NATS", "against NATS JetStream: rate", written(write(rate), natsWritten)),
		most(0.08).Judge("NATS", "server CPU", written(write(cpu), natsWritten)),
		least(40).Judge("NATS", "rate, flushed", flushed(write(rate), natsFlushed)),
		least(1.2).Judge("flushed write", "flushed: rate against kfake", flushed(in(batchedWrite, rate), fakeFlushed)),
		most(0.6).Judge("flushed write", "server CPU, s/GB", of(in(batchedWrite, cpu), oursFlushed)),
	}
}
