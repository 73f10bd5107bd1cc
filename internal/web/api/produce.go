package api

import (
	"errors"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"sekali/internal/front"
	"sekali/internal/idmap"
)

func parseProduce(body []byte, l *Limits) (records []front.Record, expect *front.Position, err error) {
	err = decode(body, func(d *decoder, name string) bool {
		switch name {
		case "records":
			records = d.records(new(int), l.Records, (*decoder).record)
		case "expect":
			expect = d.expect()
		default:
			return false
		}
		return true
	}, "records")
	return records, expect, err
}

func (d *decoder) expect() *front.Position {
	if d.null() {
		return nil
	}
	var at front.Position
	d.object(func(name string) bool {
		switch name {
		case "partition":
			at.Partition = d.partition()
		case "end":
			at.Offset = d.offset()
		default:
			return false
		}
		return true
	}, "partition", "end")
	return &at
}

func (c *call) produce() error {
	records, expect, err := parseProduce(c.body, &c.Limits)
	if err != nil {
		return err
	}
	results, err := c.store(records, expect)
	if results == nil {
		return err
	}
	if err != nil {
		return problemOf(err).With("results", jsontext.Value(appendResults(nil, results)))
	}
	text := append(make([]byte, 0, 16+64*len(results)), `{"results":`...)
	return c.send(append(appendResults(text, results), "}\n"...))
}

// store appends to the topic of the path. An unknown outcome goes before other errors, which say that nothing is
// stored.
func (c *call) store(records []front.Record, expect *front.Position) ([]front.Result, error) {
	topic := c.r.PathValue("topic")
	key, err := c.key()
	if err == nil && key != nil {
		err = c.identify(topic, records, key)
	}
	if err != nil {
		return nil, err
	}
	// Record 0 of a changed request conflicts, so nothing of it is stored while that record goes first.
	results, err := c.as.Append(c.ctx, topic, records,
		front.AppendOptions{Expect: expect, FirstAlone: key != nil, NoWait: true, PartitionsMax: c.Partitions})
	if err != nil {
		for i := range results {
			if errors.Is(results[i].Err, front.ErrUnknownOutcome) {
				return results, results[i].Err
			}
		}
	}
	switch {
	case key == nil:
	case errors.Is(err, front.ErrDedupOff):
		err = newProblem(front.ErrDedupOff,
			"an %s needs sekali.dedup.window.ms on topic %q; set it, or use /v1/writes", keyHeader, topic)
	case errors.Is(err, front.ErrConflict):
		err = keyReused()
	case err == nil && !slices.ContainsFunc(results, func(r front.Result) bool { return !r.Duplicate }):
		c.w.Header().Set(replayedHeader, "true")
	}
	return results, err
}

func keyReused() error {
	return newProblem(front.ErrConflict,
		"the %s was used for another request; repeat that one byte for byte, or use a new key", keyHeader)
}

// identify gives the records the ids that follow from a key.
func (c *call) identify(topic string, records []front.Record, key *requestKey) error {
	var described front.Topic
	for i := range records {
		r := &records[i]
		if len(r.Headers) > 0 && described.Name == "" {
			var err error
			if described, err = c.as.Topic(c.ctx, topic); err != nil {
				return err
			}
		}
		if r.ID != "" || slices.ContainsFunc(r.Headers, func(h front.Header) bool {
			return h.Name == idmap.RequestHeader || described.Dedup.WindowMs > 0 && h.Name == described.Dedup.Header
		}) {
			return invalid("record %d has an id or a %s header; send either those or an %s", i, idmap.RequestHeader,
				keyHeader)
		}
		if r.ID = key.id + "/" + strconv.Itoa(i); r.Headers == nil {
			r.Headers = key.digest
		} else {
			r.Headers = append(r.Headers, key.digest...)
		}
	}
	return nil
}
