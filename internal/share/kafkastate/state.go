// Package kafkastate converts the share groups of an imported Kafka directory, which Kafka keeps in a topic of their
// own, into queues.
package kafkastate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"sekali/internal/share"
)

// Topic is where Kafka keeps the progress of share groups.
const Topic = "__share_group_state"

// Kafka's numbers for the types of records, and for the final states of a delivery.
const (
	snapshot, update       = 0, 1
	acknowledged, archived = 2, 4
)

type key struct {
	group string
	tp    share.TP
}

// State is what the records of Topic add up to. The zero value is empty.
type State struct{ progress map[key]share.Progress }

// Add applies the next record of a partition. A snapshot replaces the state of its key, and an update adds to it.
func (s *State) Add(rawKey, value []byte) error {
	r := kbin.Reader{Src: rawKey}
	kind := r.Int16()
	k := key{r.String(), share.TP{ID: r.Uuid(), Partition: r.Int32()}}
	knownKind := kind == snapshot || kind == update
	if !r.Ok() || !knownKind || k.tp.Partition < 0 {
		return fmt.Errorf("the key of a record of type %d cannot be read", kind)
	}

	if value == nil {
		delete(s.progress, k)
		return nil
	}

	p, err := decode(kind, value)
	if err != nil {
		return fmt.Errorf("a record of group %q: %w", k.group, err)
	}

	if old, ok := s.progress[k]; kind == update {
		if !ok {
			return nil // its snapshot was pruned, so a newer one or a deletion follows
		}
		p.Start, p.Done = max(p.Start, old.Start), append(p.Done, old.Done...)
	}

	if s.progress == nil {
		s.progress = map[key]share.Progress{}
	}
	p.TP = k.tp
	s.progress[k] = merged(p)
	return nil
}

func decode(kind int16, value []byte) (p share.Progress, _ error) {
	r := kbin.Reader{Src: value}
	if version := r.Int16(); version != 0 {
		return p, fmt.Errorf("its version %d is unknown", version)
	}

	r.Span(8) // two epochs
	if kind == snapshot {
		r.Span(4) // a third
	}
	p.Start = r.Int64()
	if kind == snapshot {
		r.Span(16) // two timestamps
	}

	valid := p.Start < share.OffsetMax
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		span := share.Span{First: r.Int64(), Last: r.Int64()}
		state := r.Int8()
		r.Int16() // the delivery count
		for tags := r.Uvarint(); tags > 0 && r.Ok(); tags-- {
			r.Uvarint()
			r.Span(int(r.Uvarint()))
		}

		valid = valid && 0 <= span.First && span.First <= span.Last && span.Last < share.OffsetMax-1
		if state == acknowledged || state == archived {
			p.Done = append(p.Done, span)
		}
	}

	if !valid || !r.Ok() {
		return p, errors.New("it is malformed")
	}
	return p, nil
}

// merged sorts and joins the done offsets, and raises the start over them.
func merged(p share.Progress) share.Progress {
	spans := slices.SortedFunc(slices.Values(p.Done), func(a, b share.Span) int { return cmp.Compare(a.First, b.First) })
	p.Done = nil
	for _, s := range spans {
		p.Start = max(p.Start, 0)
		switch last := len(p.Done) - 1; {
		case s.First <= p.Start:
			p.Start = max(p.Start, s.Last+1)
		case last >= 0 && s.First <= p.Done[last].Last+1:
			p.Done[last].Last = max(p.Done[last].Last, s.Last)
		default:
			p.Done = append(p.Done, s)
		}
	}
	return p
}

// Queues returns the groups by name. Their partitions have topic ids and no names. The start is negative in a partition
// for which Kafka has stored none.
func (s *State) Queues() (all []share.Queue) {
	for _, k := range slices.SortedFunc(maps.Keys(s.progress), func(a, b key) int {
		return cmp.Or(cmp.Compare(a.group, b.group), a.tp.Compare(b.tp))
	}) {
		if len(all) == 0 || all[len(all)-1].Group != k.group {
			all = append(all, share.Queue{Group: k.group})
		}
		q := &all[len(all)-1]
		q.Partitions = append(q.Partitions, s.progress[k])
	}
	return all
}
