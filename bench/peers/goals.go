package main

import (
	"fmt"

	"sekali/bench/goal"
)

// ratios divides round by round; nothing, if one side has missed a round.
func ratios(a, b []float64) (all []float64) {
	for i := 0; i < len(a) && len(a) == len(b); i++ {
		all = append(all, a[i]/b[i])
	}
	return all
}

// goals holds what was found against what the project has set out to reach.
func (b *bench) goals() []goal.Result {
	of := func(r row, name string) []float64 { return b.found.values[r][name] }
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
		most(0.4).Judge("K1", "server CPU against Kafka, Java client: write", written(in(javaWrite, cpu), kafkaWritten)),
		most(0.5).Judge("K1", "read", written(in(javaRead, cpu), kafkaWritten)),
		least(1.3).Judge("K2", "rate against Kafka, Java client: page cache", written(in(javaWrite, rate), kafkaWritten)),
		least(3).Judge("K2", "flushed", flushed(in(javaWrite, rate), kafkaFlushed)),
		shown.Judge("K2", "franz-go, batches of up to 1 MB: page cache", written(write(rate), kafkaWritten)),
		shown.Judge("K2", "flushed", flushed(write(rate), kafkaFlushed)),
		most(0.3).Judge("K3", "p99 acknowledgement against Kafka: page cache", written(p99, kafkaWritten)),
		most(0.3).Judge("K3", "flushed", flushed(p99, kafkaFlushed)),
		least(5).Judge("K4", "transactions a second against Kafka, one producer", written(commits, kafkaWritten)),
		least(3).Judge("K4", "64 producers", written(in(manyCommit, commits.unit), kafkaWritten)),
		most(0.05).Judge("K5", "against Kafka: exec to the first acknowledgement",
			written(in("exec to the first acknowledgement", "ms"), kafkaWritten)),
		most(0.1).Judge("K5", "idle memory", written(in("memory after the start", "MiB"), kafkaWritten)),
		most(0.5).Judge("K5", fmt.Sprintf("memory with %s producers", goal.Short(float64(b.producers))),
			written(row{"memory with %d producers besides", b.producers, "MiB"}, kafkaWritten)),
		most(0.1).Judge("K5", fmt.Sprintf("reopen %s MiB after SIGKILL", goal.Short(float64(b.reopen))),
			written(row{"the same after SIGKILL, with %d MiB", b.reopen, "ms"}, kafkaWritten)),
		most(0.5).Judge("G10", "write: server CPU against kfake that stores nothing",
			written(in(batchedWrite, cpu), fakeHole)),
		least(0.9).Judge("G10", "rate against the same", written(in(batchedWrite, rate), fakeHole)),
		shown.Judge("G10", "server CPU against kfake that stores in memory", written(in(batchedWrite, cpu), fakeMemory)),
		most(0.5).Judge("G11", "read: server CPU against kfake", written(in(batchedRead, cpu), fakeMemory)),
		least(0.9).Judge("G11", "rate", written(in(batchedRead, rate), fakeMemory)),
		most(1.02).Judge("G12", "server CPU, idempotent against not", own(onceWrite, plainWrite, cpu)),
		least(0.97).Judge("G13", "server CPU, idempotent against transactions of 100 ms", own(onceWrite, longCommit, cpu)),
		least(0.6).Judge("G14", "rate, transactions of 100 records against idempotent", own(shortCommit, onceWrite, rate)),
		least(1).Judge("G15", "transactions a second against kfake", written(commits, fakeMemory)),
		least(4).Judge("G22", "against NATS JetStream: rate", written(write(rate), natsWritten)),
		most(0.08).Judge("G22", "server CPU", written(write(cpu), natsWritten)),
		least(40).Judge("G23", "rate, flushed", flushed(write(rate), natsFlushed)),
		least(1.2).Judge("G24", "flushed: rate against kfake", flushed(in(batchedWrite, rate), fakeFlushed)),
		most(0.6).Judge("G24", "server CPU, s/GB", of(in(batchedWrite, cpu), oursFlushed)),
	}
}
