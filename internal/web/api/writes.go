package api

import (
	"errors"
	"math"

	"sekali/internal/access/auth"
	"sekali/internal/front"
)

// writeSet is the body of /v1/writes.
type writeSet struct {
	writes   []write
	advances []front.Advance
	accepts  []front.Receipt
}

type write struct {
	topic     string
	records   []front.Record
	valueless []int // the records with a key but without the field value
}

func parseWrites(body []byte, l *Limits) (set writeSet, err error) {
	records := 0
	list := func(d *decoder, element func()) {
		if d.null() {
			return
		}
		n := 0
		d.array(func() {
			element()
			if n == l.Partitions {
				d.fail("is past sekali.http.partitions.max, %d", l.Partitions)
			}
			n++
		})
	}

	err = decode(body, func(d *decoder, name string) bool {
		switch name {
		case "writes":
			list(d, func() { set.writes = append(set.writes, d.write(&records, l.Records)) })
		case "offsets":
			list(d, func() { set.advances = append(set.advances, d.advance()) })
		case "accept":
			set.accepts = d.receipts(l.Records)
		default:
			return false
		}
		return true
	})
	if err == nil && len(set.writes)+len(set.advances)+len(set.accepts) == 0 {
		err = invalid(`the body needs "writes" or "offsets" or "accept", with at least one element`)
	}
	return set, err
}

func (d *decoder) write(records *int, most int) (w write) {
	d.object(func(name string) bool {
		switch name {
		case "topic":
			w.topic = string(d.text())
		case "records":
			w.records, w.valueless = d.records(records, most)
		default:
			return false
		}
		return true
	}, "topic", "records")
	return w
}

func (d *decoder) advance() (a front.Advance) {
	d.object(func(name string) bool {
		switch name {
		case "group":
			a.Group = string(d.text())
		case "topic":
			a.To.Topic = string(d.text())
		case "partition":
			a.To.Partition = d.partition()
		case "from":
			a.From.Offset = d.integer(-1, math.MaxInt64)
		case "to":
			a.To.Offset = d.offset()
		default:
			return false
		}
		return true
	}, "group", "topic", "partition", "from", "to")
	a.From.Topic, a.From.Partition = a.To.Topic, a.To.Partition
	return a
}

// writes stores records and offsets in one transaction, between a receipt for the key and the response.
func (c *call) writes() error {
	key, err := c.key()
	if err != nil {
		return err
	}

	set, err := parseWrites(c.body, &c.Limits)
	if err != nil {
		return err
	}
	if key == nil && len(set.accepts) == 0 {
		return invalid(`this route needs the header %s, such as a UUID, or "accept", so that it can be repeated`, keyHeader)
	}

	c.decoded(set.writes...)
	c.worksFor = set.group()
	if err := c.authorize(set.needs()); err != nil {
		return err
	}

	for i, w := range set.writes {
		if err := c.checkValues(w); err != nil {
			c.failedTopic = w.topic
			return problemOf(err).With("write", i)
		}
	}

	response, err := c.transact(key, &set)
	if errors.Is(err, errNoReceipts) { // the topic has been deleted
		response, err = c.transact(key, &set)
	}
	if known, ok := errors.AsType[knownReceipt](err); ok {
		if response, err = c.storedResponse(key, known.at); err == nil {
			c.w.Header().Set(replayedHeader, "true")
			c.warnOfReset(set.advances)
		}
	}
	if err != nil {
		return err
	}

	c.warnOfAge(set.writes...)
	return c.send(response)
}

// group returns the first queue or group whose records the request finishes, if any.
func (s *writeSet) group() string {
	switch {
	case len(s.accepts) > 0:
		return s.accepts[0].Group
	case len(s.advances) > 0:
		return s.advances[0].Group
	}
	return ""
}

// needs are checked before the receipt, which the node writes with its own rights, and before a stored response.
func (s *writeSet) needs() (all []need) {
	for _, w := range s.writes {
		all = append(all, need{auth.Write, auth.Topic, w.topic})
	}
	for _, a := range s.advances {
		all = append(all, readNeeds(a.Group, a.To)...)
	}
	return append(all, receiptNeeds(s.accepts)...)
}

// transact makes one attempt at the transaction of a request. The error is a knownReceipt if the key has been used, and
// errNoReceipts if WritesTopic has to be set up again.
func (c *call) transact(key *requestKey, set *writeSet) (response []byte, _ error) {
	if key == nil {
		return c.transactAccepting(set)
	}
	if err := c.ensureReceipts(); err != nil {
		return nil, err
	}

	err := c.as.Transact(c.ctx, func(tx *front.Tx) error {
		receipt, err := c.writeReceipt(tx, key)
		if err != nil {
			return err
		}

		if response, err = c.stage(tx, set); err != nil {
			return err
		}
		return c.writeResponse(tx, key, receipt, response)
	})
	if errors.Is(err, front.ErrUnknownOutcome) {
		err = newProblem(front.ErrUnknownOutcome, "repeat the request with the same %s: %v", keyHeader, err)
	}
	return response, err
}

// transactAccepting is transact without a key. Of all transactions that accept a delivery only one commits, so the
// request can be repeated although nothing is kept of it.
func (c *call) transactAccepting(set *writeSet) (response []byte, _ error) {
	err := c.as.Transact(c.ctx, func(tx *front.Tx) (err error) {
		response, err = c.stage(tx, set)
		return err
	})

	switch {
	case errors.Is(err, front.ErrUnknownOutcome):
		err = newProblem(front.ErrUnknownOutcome, "the records return unless the request has committed: %v", err)
	case errors.Is(err, front.ErrLockLost):
		err = newProblem(front.ErrLockLost, "this attempt has stored nothing, but an earlier one may have: %v", err)
	}
	return response, err
}

// stage takes the steps of a request in tx, and returns the text of the response.
func (c *call) stage(tx *front.Tx, set *writeSet) ([]byte, error) {
	if err := tx.Accept(c.ctx, set.accepts...); err != nil {
		return nil, err
	}

	if i, err := tx.AdvanceAll(c.ctx, set.advances); err != nil {
		a := set.advances[i]
		return nil, problemOf(err).With("group", a.Group).With("topic", a.To.Topic).With("partition", a.To.Partition)
	}
	return c.appendAll(tx, set.writes)
}

// appendAll appends the records of all writes in tx, and returns the text of the response.
func (c *call) appendAll(tx *front.Tx, writes []write) ([]byte, error) {
	if err := c.checkNamedPartitions(writes...); err != nil {
		return nil, err
	}

	all := make([]front.Write, len(writes))
	for i, w := range writes {
		all[i] = front.Write{Topic: w.topic, Records: w.records}
	}
	stored, failed, err := tx.AppendAll(c.ctx, all, true)
	if err != nil {
		if failed >= 0 && failed < len(writes) {
			c.failedTopic = writes[failed].topic
		}
		return nil, problemOf(err).With("write", failed)
	}

	for i, results := range stored {
		if c.warnOfConflicts(writes[i].topic, results) {
			break // a warning for each write could exceed what a proxy takes of headers
		}
	}

	response := []byte(`{"results":[`)
	for i, results := range stored {
		response = appendResults(comma(response, i), results)
	}
	return append(response, "]}\n"...), nil
}
