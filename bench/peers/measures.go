package main

import (
	"context"
	"fmt"
	"math"
	"syscall"
	"time"

	"sekali/bench/internal/suite"
)

// measure is one question to a running broker. Those before it in the list have been asked of all brokers that make the
// same promise.
type measure struct {
	name    string
	kinds   kind // that are asked
	written bool // only those that do not flush: the answer would be the same, or take hours
	once    bool // in the first round only
	ask     func(ctx context.Context, b *bench, s *server) ([]figure, error)
}

// measures are asked in this order. What restarts a server comes last: a fresh JVM is slow for a while.
var measures = []measure{
	{name: "memory", kinds: brokers, ask: memory},
	{name: "warm up", kinds: brokers, ask: warmUp},
	{name: "produce", kinds: brokers, ask: produce},
	{name: "latency", kinds: ours | apache, ask: latency(busyAck, kafkaWritten, kafkaFlushed)},
	{name: "latency", kinds: brokers, ask: latency(calmAck, natsWritten, natsFlushed)},
	{name: "consume", kinds: brokers, written: true, ask: consume},
	{name: "Java", kinds: ours | apache, ask: byJava},
	{name: "default batching", kinds: ours | fake | hole, ask: batched},
	{name: "guarantees", kinds: ours, written: true, ask: guarantees},
	{name: "transactions", kinds: ours | apache, ask: transactions(1, 10, 100, 1000)},
	{name: "transactions", kinds: fake, written: true, ask: transactions(1)},
	{name: "64 producers", kinds: ours | apache, ask: committers},
	{name: "start", kinds: brokers, ask: start},
	{name: "reopen", kinds: brokers, written: true, once: true, ask: reopen},
	{name: "partitions", kinds: brokers, written: true, once: true, ask: partitions},
	{name: "producers", kinds: ours | apache, written: true, once: true, ask: producers},
}

// of reports whether the question is for a server.
func (m measure) of(s *server) bool { return m.kinds&s.kind != 0 && !(m.written && s.durable) }

// resting is the memory of a broker that has had nothing to do for a while.
func resting(s *server, of row) ([]figure, error) {
	time.Sleep(3 * time.Second)
	st, err := suite.Status(s.process.PID())
	all, own := float64(st.VmRSS)/(1<<20), float64(st.RssAnon)/(1<<20)
	return []figure{{row{of.what, of.x, "MiB"}, all}, {row{of.what, of.x, "MiB without files"}, own}}, err
}

// memory is that of a broker that has taken one record and nothing else.
func memory(_ context.Context, _ *bench, s *server) ([]figure, error) {
	return resting(s, row{what: "memory after the start"})
}

// many is how many partitions and producers share a broker: so many that what it keeps of each shows.
const many = 1000

func partitions(ctx context.Context, _ *bench, s *server) ([]figure, error) {
	if err := s.crowd(ctx, s, many, many); err != nil {
		return nil, err
	}
	return resting(s, row{what: "memory with %d partitions", x: many})
}

// producers adds to the partitions of before as many again, which the producers share.
func producers(ctx context.Context, b *bench, s *server) ([]figure, error) {
	if err := s.crowd(ctx, s, many, b.producers); err != nil {
		return nil, err
	}
	return resting(s, row{what: "memory with %d producers besides", x: b.producers})
}

// warmUp gives a JVM many small requests of the kinds that follow, to compile them.
func warmUp(ctx context.Context, b *bench, s *server) (_ []figure, err error) {
	if s.kind == apache {
		_, err = s.commit(ctx, s, load{size: 1024, each: 10, duration: warm, more: []string{"--clients", "64"}})
	}
	if err == nil {
		_, err = s.produce(ctx, s, load{size: 1024, duration: b.Turn})
	}
	if err == nil && s.kind == apache && !s.durable {
		_, err = s.consume(ctx, s, gigabyte())
	}
	return nil, err
}

func produce(ctx context.Context, b *bench, s *server) (all []figure, err error) {
	for _, size := range []int{100, 1024, 10 * 1024} {
		r, err := s.produce(ctx, s, load{size: size, duration: b.Turn})
		if err != nil {
			return nil, err
		}
		all = append(all, figure{row{"write records of %d B", size, "records/s"}, r.RecordsPS},
			figure{row{"write records of %d B", size, "MB/s"}, r.MBPS},
			figure{row{"write records of %d B", size, "server CPU s/GB"}, r.Server.CPUPerGB})
	}
	return all, nil
}

// latency asks for that of acknowledgements at one rate for all that make the same promise: a fifth of what one of them
// took in the first round.
func latency(what, written, flushed string) func(context.Context, *bench, *server) ([]figure, error) {
	return func(ctx context.Context, b *bench, s *server) ([]figure, error) {
		peer := written
		if s.durable {
			peer = flushed
		}
		most := b.of(row{"write records of %d B", 1024, "records/s"}, peer)
		if len(most) == 0 {
			return nil, fmt.Errorf("the rate of %s is not known", peer)
		}
		steady := math.Ceil(most[0] / 5)
		r, err := s.produce(ctx, s, load{size: 1024, duration: b.Turn, rate: steady})
		if err != nil {
			return nil, err
		}
		return []figure{{row{what: what, unit: "records/s"}, steady}, {row{what: what, unit: "p50 ms"}, r.Latency.P50},
			{row{what: what, unit: "p99 ms"}, r.Latency.P99}, {row{what: what, unit: "p99.9 ms"}, r.Latency.P999}}, nil
	}
}

func consume(ctx context.Context, b *bench, s *server) ([]figure, error) {
	r, err := s.consume(ctx, s, load{size: 1024, records: int(b.Turn.Seconds() * 100_000)})
	if err != nil {
		return nil, err
	}
	return []figure{{row{"read records of %d B", 1024, "MB/s"}, r.MBPS},
		{row{"read records of %d B", 1024, "server CPU s/GB"}, r.Server.CPUPerGB}}, nil
}

// transactions asks for those of so many records.
func transactions(sizes ...int) func(context.Context, *bench, *server) ([]figure, error) {
	return func(ctx context.Context, b *bench, s *server) (all []figure, err error) {
		for _, each := range sizes {
			r, err := s.commit(ctx, s, load{size: 1024, duration: b.Turn, each: each})
			if err != nil {
				return nil, err
			}
			const what = "transactions of %d records"
			all = append(all, figure{row{what, each, "transactions/s"}, r.TurnsPS},
				figure{row{what, each, "records/s"}, r.RecordsPS},
				figure{row{what, each, "p50 ms"}, r.Latency.P50}, figure{row{what, each, "p99 ms"}, r.Latency.P99})
		}
		return all, nil
	}
}

func committers(ctx context.Context, b *bench, s *server) ([]figure, error) {
	r, err := s.commit(ctx, s, load{size: 1024, duration: b.Turn, each: 1, more: []string{"--clients", "64"}})
	if err != nil {
		return nil, err
	}
	return []figure{{row{what: manyCommit, unit: "transactions/s"}, r.TurnsPS}}, nil
}

// Rows that goals are about.
const (
	busyAck      = "acknowledgement at 20 % of Kafka's rate"
	calmAck      = "acknowledgement at 20 % of NATS's rate"
	manyCommit   = "64 producers, transactions of 1 record"
	batchedWrite = "4 partitions, default batching: write 1024 B"
	batchedRead  = "4 partitions: read 1024 B"
	plainWrite   = "price of guarantees: not idempotent"
	onceWrite    = "price of guarantees: idempotent"
	longCommit   = "price of guarantees: transactions of 100 ms"
	shortCommit  = "price of guarantees: transactions of 100 records"
	javaWrite    = "Java client: write 1024 B"
	javaRead     = "Java client: read 1024 B"

	rate = "MB/s"
	cpu  = "server CPU s/GB"
)

// figures are rate and processor time of a load.
func figures(what string, mbps, cpuPerGB float64) []figure {
	return []figure{{row{what: what, unit: rate}, mbps}, {row{what: what, unit: cpu}, cpuPerGB}}
}

// gigabyte is a load of so many records of 1 KiB to four partitions; kfake keeps it in memory.
func gigabyte(more ...string) load {
	return load{size: 1024, records: 1_000_000, more: append(more, "--partitions", "4")}
}

// batched writes with the linger that franz-go has if nobody sets one, and reads.
func batched(ctx context.Context, _ *bench, s *server) ([]figure, error) {
	w, err := s.produce(ctx, s, gigabyte("--linger", "10ms"))
	if err != nil {
		return nil, err
	}
	wrote := figures(batchedWrite, w.MBPS, w.Server.CPUPerGB)
	if s.durable || s.kind == hole {
		return wrote, nil
	}
	r, err := s.consume(ctx, s, gigabyte())
	if err != nil {
		return nil, err
	}
	return append(wrote, figures(batchedRead, r.MBPS, r.Server.CPUPerGB)...), nil
}

// balanced is an order of four loads in which each takes each place once, and follows each other one once.
var balanced = []int{0, 1, 3, 2, 1, 2, 0, 3, 2, 3, 1, 0, 3, 0, 2, 1}

// guarantees writes the same records plainly, idempotently, and in transactions: of 100, and of as many as an
// idempotent producer writes in 100 ms. They differ by less than the machine does within a minute, so they take short
// turns, of which the means count.
func guarantees(ctx context.Context, _ *bench, s *server) (all []figure, err error) {
	pace, err := s.produce(ctx, s, gigabyte())
	if err != nil {
		return nil, err
	}
	loads := []struct {
		what string
		ask  func(context.Context, *server, load) (*result, error)
		each int
		more []string
		mean struct{ rate, cpu float64 }
	}{
		{what: plainWrite, ask: s.produce, more: []string{"--no-idempotent"}},
		{what: onceWrite, ask: s.produce},
		{what: longCommit, ask: s.commit, each: int(pace.RecordsPS / 10)},
		{what: shortCommit, ask: s.commit, each: 100},
	}
	turns := float64(len(balanced) / len(loads))
	for _, i := range balanced {
		c, l := &loads[i], gigabyte(loads[i].more...)
		l.records, l.each = l.records/2, c.each
		r, err := c.ask(ctx, s, l)
		if err != nil {
			return nil, err
		}
		c.mean.rate += r.MBPS / turns
		c.mean.cpu += r.Server.CPUPerGB / turns
	}
	for _, c := range loads {
		all = append(all, figures(c.what, c.mean.rate, c.mean.cpu)...)
	}
	return all, nil
}

// start is the way from exec to the first acknowledged record, behind an orderly end.
func start(ctx context.Context, _ *bench, s *server) ([]figure, error) {
	took, err := s.restarted(ctx, syscall.SIGTERM)
	return []figure{{row{what: "exec to the first acknowledgement", unit: "ms"}, float64(took.Milliseconds())}}, err
}

// reopen is the same behind kill -9, with data in the topic of that record. They are in the page cache. The
// broker then begins anew, so that its memory is not that of a recovery.
func reopen(ctx context.Context, b *bench, s *server) ([]figure, error) {
	const size = 10 * 1024
	if _, err := s.produce(ctx, s, load{size: size, records: b.reopen << 20 / size, keep: true}); err != nil {
		return nil, err
	}
	took, err := s.restarted(ctx, syscall.SIGKILL)
	if err == nil {
		s.end(syscall.SIGKILL)
		err = s.begin(ctx)
	}
	return []figure{{row{"the same after SIGKILL, with %d MiB", b.reopen, "ms"}, float64(took.Milliseconds())}}, err
}
