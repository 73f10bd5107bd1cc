package main

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

type outcome int

const (
	unknown      outcome = iota // its writer got no response
	aborted                     // its writer never asked for a commit
	acknowledged                // a promotion may lose it
	safe                        // the target must have it
)

// An input is the records of one transaction, or one record outside any. All values of a topic differ.
type input struct {
	records []*kgo.Record
	outcome outcome
}

// history is what the writers have sent to either side.
type history struct {
	mu      sync.Mutex
	serial  int
	inputs  []*input
	audited offsets // the acknowledged position of the group audit
	safeAt  offsets // the least position that the group may have on the target
}

// newRecords returns n records with new values, for different partitions.
func (h *history) newRecords(topic string, n int) (records []*kgo.Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for range n {
		h.serial++
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(h.serial % partitions),
			Value: fmt.Appendf(nil, "%s-%d", topic, h.serial)})
	}
	return records
}

func (h *history) add(o outcome, records ...*kgo.Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.inputs = append(h.inputs, &input{records, o})
}

func (h *history) noteAudit(partition int32, at int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.audited[partition] = at
}

// demand makes all that is acknowledged so far safe.
func (h *history) demand() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.safeAt = h.audited
	for _, in := range h.inputs {
		if in.outcome == acknowledged {
			in.outcome = safe
		}
	}
}

// replace forgets a topic's inputs, and demands these records from now on.
func (h *history) replace(topic string, records []*kgo.Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.inputs = slices.DeleteFunc(h.inputs, func(in *input) bool { return in.records[0].Topic == topic })
	for _, record := range records {
		h.inputs = append(h.inputs, &input{[]*kgo.Record{record}, safe})
	}
}

// of returns a topic's inputs in the order in which they were written.
func (h *history) of(topic string) []*input {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(h.inputs), func(in *input) bool { return in.records[0].Topic != topic })
}

// awaitMore returns when each writer has had two more inputs acknowledged.
func (h *history) awaitMore(ctx context.Context) error {
	before := map[string]int{orders: len(h.of(orders)), payments: len(h.of(payments))}
	return await(ctx, func() error {
		for topic, n := range before {
			if len(slices.DeleteFunc(h.of(topic)[n:], func(in *input) bool { return in.outcome < acknowledged })) < 2 {
				return fmt.Errorf("the writer of %s makes no progress", topic)
			}
		}
		return nil
	})
}
