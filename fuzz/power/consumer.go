//go:build linux

package main

import (
	"errors"
	"fmt"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// sighting is a batch as a consumer got it. The checksum covers its producer, its sequence numbers and its records.
type sighting struct {
	base, next int64
	crc        uint32
}

// consumer follows all partitions of a topic closely, and remembers what it was given. It belongs to its goroutine, and
// to the judge while no client runs.
type consumer struct {
	topic string
	at    []int64      // of each partition: the next offset to fetch
	saw   [][]sighting // of each partition, since the last recheck

	rechecked int // records
}

func newConsumer(topic string, partitions int) *consumer {
	return &consumer{topic: topic, at: make([]int64, partitions), saw: make([][]sighting, partitions)}
}

func (k *consumer) run(c *rawclient.Client, more func() bool) error {
	for more() {
		if err := k.poll(c); err != nil {
			return err
		}
	}
	return nil
}

// poll makes one Fetch of all partitions.
func (k *consumer) poll(c *rawclient.Client) error {
	r := rawclient.Fetch(fetchVersion, k.topic, 0, 0)
	r.MaxWaitMillis = 20
	want := r.Topics[0].Partitions[0]
	r.Topics[0].Partitions = nil
	for i, at := range k.at {
		want.Partition, want.FetchOffset = int32(i), at
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, want)
	}
	resp, err := c.Call(r)
	if err != nil {
		return err
	}

	for _, t := range resp.(*kmsg.FetchResponse).Topics {
		for _, a := range t.Partitions {
			if err := k.take(c, a); err != nil {
				return err
			}
		}
	}
	return nil
}

// take notes the batches of one partition's response. If retention has passed the consumer, it goes on at the end.
func (k *consumer) take(c *rawclient.Client, a kmsg.FetchResponseTopicPartition) error {
	p := place{k.topic, a.Partition}
	if a.ErrorCode == codeRange {
		end, err := offsetAt(c, p, -1)
		if err == nil {
			k.at[p.partition] = end
		}
		return err
	}
	if err := judged(a.ErrorCode, "Fetch of %v", p); err != nil {
		return err
	}

	got, err := sightings(a.RecordBatches)
	if err != nil {
		return &refusal{fmt.Sprintf("Fetch of %v at %d: %v", p, k.at[p.partition], err), codeNone}
	}
	for _, s := range got {
		k.saw[p.partition] = append(k.saw[p.partition], s)
		k.at[p.partition] = s.next
	}
	return nil
}

// sightings verifies the batches of a response.
func sightings(raw []byte) (all []sighting, err error) {
	for len(raw) > 0 {
		var v batch.View
		v, raw, err = batch.Next(raw)
		if err == nil {
			_, err = v.Validate(batch.Limits{Stored: true})
		}
		if err != nil {
			return nil, err
		}
		all = append(all, sighting{v.BaseOffset(), v.LastOffset() + 1, v.CRC()})
	}
	return all, nil
}

// recheck follows a start. Every batch that the consumer saw must be there, unless retention has taken it.
func (k *consumer) recheck(c *rawclient.Client, f *findings) error {
	for i, saw := range k.saw {
		if len(saw) == 0 {
			continue
		}
		p := place{k.topic, int32(i)}
		start, there, err := survivors(c, p, saw[0].base)
		if err != nil {
			return err
		}
		k.rechecked += f.stillThere(p, saw, start, there)
		k.saw[i] = nil
	}
	return nil
}

// survivors reads a partition from an offset to its end, or from start if retention has come further.
func survivors(c *rawclient.Client, p place, from int64) (start int64, there []sighting, err error) {
	for at := from; ; {
		resp, err := c.Call(rawclient.Fetch(fetchVersion, p.topic, p.partition, at))
		if err != nil {
			return 0, nil, err
		}
		a := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if a.ErrorCode == codeRange {
			start, err = offsetAt(c, p, -2)
			if err != nil || start <= at { // at lies beyond the end
				return start, there, err
			}
			at = start
			continue
		}

		got, err := sightings(a.RecordBatches)
		err = errors.Join(err, judged(a.ErrorCode, "Fetch of %v at %d", p, at))
		if err != nil || len(got) == 0 {
			return start, there, err
		}
		there = append(there, got...)
		at = got[len(got)-1].next
	}
}

// stillThere holds what a consumer saw against the batches from start on, and returns how many records it compared.
func (f *findings) stillThere(p place, saw []sighting, start int64, there []sighting) (records int) {
	found := map[sighting]bool{}
	for _, s := range there {
		found[s] = true
	}

	for _, s := range saw {
		if s.base < start {
			continue
		}
		records += int(s.next - s.base)
		if !found[s] {
			f.gone += int(s.next - s.base)
			f.add("%v: a consumer saw offsets %d to %d with checksum %08x, which are gone", p, s.base, s.next-1, s.crc)
		}
	}
	return records
}
