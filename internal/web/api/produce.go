package api

import (
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"slices"

	"sekali/internal/front"
	"sekali/internal/storage/idmap"
)

func parseProduce(body []byte, l *Limits) (w write, expect *front.Position, err error) {
	err = decode(body, func(d *decoder, name string) bool {
		switch name {
		case "records":
			d.recordBytes = l.recordBytes
			w.records, w.valueless = d.records(new(int), l.Records)
		case "expect":
			expect = d.expect()
		default:
			return false
		}
		return true
	}, "records")
	return w, expect, err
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
	topic, limits := c.r.PathValue("topic"), c.Limits

	// For a large body the topic's limit is looked up first, so that the decoder can stop at headers that exceed it.
	if len(c.body) > smallWrite {
		t, err := c.as.Topic(c.ctx, topic)
		if err != nil {
			return err
		}
		limits.recordBytes = int(t.BatchBytesMax)
	}

	w, expect, err := parseProduce(c.body, &limits)
	if err != nil {
		return err
	}

	w.topic = topic
	if err := c.checkValues(w); err != nil {
		return err
	}
	return c.produceRecords(topic, w.records, expect)
}

// produceOne stores the body as the value of one record.
func (c *call) produceOne() error {
	r := front.Record{ID: c.query.Get("id"), Value: c.body}
	if r.Value == nil { // an empty body is an empty value, and no tombstone
		r.Value = []byte{}
	}
	if c.query.Has("key") {
		r.Key = []byte(c.query.Get("key"))
	}
	if c.query.Has("partition") {
		p, err := parsePartition(c.query.Get("partition"))
		if err != nil {
			return err
		}
		r.Partition = &p
	}
	return c.produceRecords(c.r.PathValue("topic"), []front.Record{r}, nil)
}

// produceRecords stores the records of one request, and responds. If only some of them fail, the problem has the result
// of each.
func (c *call) produceRecords(topic string, records []front.Record, expect *front.Position) error {
	c.decoded(write{topic: topic, records: records})
	if err := c.checkNamedPartitions(write{topic: topic, records: records}); err != nil {
		return err
	}

	key, err := c.key()
	if err == nil && key != nil {
		err = c.identify(topic, records, key)
	}
	if err != nil {
		return err
	}

	results, err := c.store(topic, records, key, front.AppendOptions{Expect: expect})
	err = key.explain(err, topic)
	if results == nil {
		return err
	}

	c.warnOfAge(write{topic: topic, records: records})
	c.warnOfConflicts(topic, results)
	if key == nil {
		c.warnOfNoID(topic, records)
	}
	if err != nil {
		return problemOf(err).With("results", jsontext.Value(appendResults(nil, results)))
	}

	if key != nil && !slices.ContainsFunc(results, func(r front.Result) bool { return !r.Duplicate }) {
		c.w.Header().Set(replayedHeader, "true")
	}
	text := append(make([]byte, 0, 16+64*len(results)), `{"results":`...)
	return c.send(append(appendResults(text, results), "}\n"...))
}

// store appends records, which key has marked unless it is nil. An unknown outcome goes before other errors, which say
// that nothing is stored.
func (c *call) store(topic string, records []front.Record, key *requestKey,
	o front.AppendOptions) ([]front.Result, error) {
	o.NoWait = true
	if key != nil {
		// Record 0 of a changed request conflicts, so nothing of it is stored while that record goes first.
		o.FirstAlone = true
		o.Together = key.recordID(0)
	}

	results, err := c.as.Append(c.ctx, topic, records, o)
	if key != nil && !o.Split && results == nil && errors.Is(err, front.ErrTooLarge) {
		results, err = c.spread(topic, records, o, err)
	}

	for i := 0; err != nil && i < len(results); i++ {
		if errors.Is(results[i].Err, front.ErrUnknownOutcome) {
			return results, results[i].Err
		}
	}
	return results, err
}

// spread places records that do not fit into one batch each by its own id. A node below feature level 3 may have stored
// them so, and a rejection would deny that. It is safe only where an id counts in all partitions.
func (c *call) spread(topic string, records []front.Record, o front.AppendOptions,
	tooLarge error) ([]front.Result, error) {
	if t, err := c.as.Topic(c.ctx, topic); err != nil || t.Dedup.PerPartition {
		return nil, cmp.Or(err, tooLarge)
	}

	o.Together = ""
	results, err := c.as.Append(c.ctx, topic, records, o)
	if results != nil {
		c.warn(topic, "the records without a key are past max.message.bytes together, so they are spread over the "+
			"partitions and lose their order; send fewer at once, or use /v1/writes")
	}
	return results, err
}

// checkNamedPartitions applies sekali.http.partitions.max. Where keys lead does not count: a client cannot know it.
func (c *call) checkNamedPartitions(writes ...write) error {
	named := map[front.Position]bool{}
	for _, w := range writes {
		for i := range w.records {
			if p := w.records[i].Partition; p != nil {
				named[front.Position{Topic: w.topic, Partition: *p}] = true
			}
		}
	}
	if len(named) > c.Partitions {
		return invalid("the records name %d partitions, and sekali.http.partitions.max is %d", len(named), c.Partitions)
	}
	return nil
}

// warningHeader tells of something that a write may not have meant. A new member of the body could fail strict clients.
const warningHeader = "Sekali-Warning"

func (c *call) warn(topic, text string) {
	c.w.Header().Add(warningHeader, text)
	c.Warn("an HTTP write got a warning", "topic", topic, "principal", c.who.Name, "host", c.who.Host, "warning", text)
}

// warnOfAge names the first record that retention may delete at once.
func (c *call) warnOfAge(writes ...write) {
	for _, w := range writes {
		if text := c.as.PastRetention(c.ctx, w.topic, w.records); text != "" {
			c.warn(w.topic, text)
			return
		}
	}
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

		// The topic is looked up only if a record has headers, one of which could be that of the message id.
		if len(r.Headers) > 0 && described.Name == "" {
			var err error
			if described, err = c.as.Topic(c.ctx, topic); err != nil {
				return err
			}
		}

		if r.ID != "" || slices.ContainsFunc(r.Headers, func(h front.Header) bool {
			holdsID := described.Dedup.WindowMs > 0 && h.Name == described.Dedup.Header
			return h.Name == idmap.RequestHeader || holdsID
		}) {
			return invalid("record %d has an id or a %s header; send either those or an %s", i, idmap.RequestHeader,
				keyHeader)
		}
		key.mark(r, i)
	}
	return nil
}
