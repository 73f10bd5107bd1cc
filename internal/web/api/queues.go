package api

import (
	"context"
	"errors"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/web/gate"
)

// namingWait bounds the search for a transaction that holds back an empty take.
const namingWait = time.Second

func parseTake(body []byte, l *Limits) (topic string, o front.TakeOptions, err error) {
	o.MaxBytes = min(readBytesDefault, l.ReadBytes)
	err = decode(body, func(d *decoder, name string) bool {
		switch name {
		case "topic":
			topic = string(d.text())
		case "max_records":
			o.MaxRecords = int(d.integer(1, int64(l.Records)))
		case "max_bytes":
			o.MaxBytes = int(d.integer(1, int64(l.ReadBytes)))
		case "wait_ms":
			o.Wait = time.Duration(d.integer(0, l.Wait.Milliseconds())) * time.Millisecond
		default:
			return false
		}
		return true
	}, "topic")
	return topic, o, err
}

func (c *call) take() error {
	group, err := c.name("group")
	if err != nil {
		return err
	}

	topic, o, err := parseTake(c.body, &c.Limits)
	if err == nil {
		err = c.authorizeRead(topic)
	}
	if err != nil {
		return err
	}

	// The body is decoded, so its memory is given back before the wait. Records count towards the budget of pages.
	c.memory.release()
	memory, patience := lease{pool: c.pages}, readPatience
	defer memory.release()
	if o.Wait > 0 {
		leave, err := c.enterStream()
		if err != nil {
			return err
		}
		defer leave()
		patience = c.Timeout // one record wakes many polls at once
	}

	// Unlike a write, a take ends with its client: what it locked afterwards would lose a delivery.
	ctx, cancel := context.WithTimeout(c.r.Context(), max(o.Wait+c.Timeout, o.Wait, c.Timeout))
	defer cancel()
	o.Admit = func() (func(), error) {
		if gate.Revoked(ctx) {
			return nil, errRevoked()
		}
		return memory.release, memory.acquire(ctx, max(o.MaxBytes, readPiece)+readPiece+sendPiece, patience)
	}

	taken, err := c.as.Take(ctx, group, topic, o)
	if err != nil {
		c.failedTopic = topic
		return err
	}

	var heldBackBy string
	if len(taken.Receipts) == 0 {
		ctx, cancel := context.WithTimeout(ctx, namingWait)
		defer cancel()
		heldBackBy = c.as.HeldBackBy(ctx, group, topic)
	}
	return c.sendTaken(taken, heldBackBy, &memory)
}

// sendTaken responds with the records that a take has locked. It gives back or excuses those that it cannot send, so
// that no record is dropped because of a response that was not sent.
func (c *call) sendTaken(taken *front.Taken, heldBackBy string, memory *lease) error {
	if err := c.r.Context().Err(); err != nil && len(taken.Receipts) > 0 {
		c.as.Unsend(taken.Receipts...)
		return &front.Error{Kind: front.ErrUnavailable, Cause: err}
	}

	c.w.Header().Set("Content-Type", "application/json")
	text := appendInt(nil, `{"lock_ms":`, taken.Lock.Milliseconds())
	if heldBackBy != "" {
		text = appendText(append(text, `,"held_back_by":`...), heldBackBy)
	}

	text = append(text, `,"records":[`...)
	for sent := 0; sent < len(taken.Receipts); {
		page, err := c.takenPage(taken, sent, memory)
		if errors.Is(err, front.ErrStorage) {
			c.as.Excuse(taken.Receipts[sent:]...) // other records go on while these stay locked
		} else if err != nil {
			c.as.Unsend(taken.Receipts[sent:]...)
		}
		if err != nil && sent == 0 {
			return err
		} else if err != nil {
			break
		}

		for i := range page.Records {
			r := &taken.Receipts[sent]
			text = c.appendStored(comma(text, sent), &page.Records[i])
			text = append(appendInt(text[:len(text)-len("}")], `,"count":`, int64(r.Count)), `,"receipt":"`...)
			text = append(append(text, r.String()...), `"}`...)
			sent++

			if !c.sendIfFull(&text) {
				c.as.Excuse(taken.Receipts[:sent]...) // the client may have read some
				c.as.Unsend(taken.Receipts[sent:]...)
				return nil
			}
		}
	}

	if _, err := c.w.Write(append(text, "]}\n"...)); err != nil {
		c.as.Excuse(taken.Receipts...)
	}
	return nil
}

// takenPage decodes the next records. If they need more memory than is free, it waits for that without holding them.
func (c *call) takenPage(taken *front.Taken, from int, memory *lease) (front.Page, error) {
	page, err := taken.Page(from, readPiece)
	need := taken.Bytes + pageMemory(&page)
	if err != nil || int64(need) <= memory.bytes || memory.tryGrow(need) {
		return page, err
	}

	memory.release()
	if err := memory.acquire(c.r.Context(), need, c.Timeout); err != nil {
		return front.Page{}, err
	}
	return taken.Page(from, readPiece)
}

// receipts reads an array of the receipts of deliveries, or null.
func (d *decoder) receipts(most int) (all []front.Receipt) {
	if d.null() {
		return nil
	}

	d.array(func() {
		r := front.ParseReceipt(string(d.text()))
		all = append(all, r)
		if !r.Valid() {
			d.fail("is not a receipt; pass it on unchanged from take")
		} else if len(all) > most {
			d.fail("is past sekali.http.records.max, %d", most)
		}
	})
	return all
}

// parseReceipts also fills in what the body adds to v.Ack.
func parseReceipts(body []byte, l *Limits, v *front.Verdict) (receipts []front.Receipt, err error) {
	required := []string{"receipts"}
	if v.Ack == front.Postpone {
		required = append(required, "delay_ms")
	}

	err = decode(body, func(d *decoder, name string) bool {
		switch {
		case name == "receipts":
			receipts = d.receipts(l.Records)
		case name == "delay_ms" && (v.Ack == front.Release || v.Ack == front.Postpone):
			v.Delay = new(time.Duration(d.integer(0, share.DelayMax.Milliseconds())) * time.Millisecond)
		case name == "reason" && (v.Ack == front.Release || v.Ack == front.Reject):
			v.Reason = string(d.text())
		default:
			return false
		}
		return true
	}, required...)
	return receipts, err
}

// receiptNeeds are the rights to acknowledge deliveries.
func receiptNeeds(receipts []front.Receipt) (all []need) {
	for i, r := range receipts {
		if i == 0 || r.Queue != receipts[i-1].Queue {
			all = append(all, need{auth.Read, auth.Group, r.Group}, need{auth.Read, auth.Topic, r.Topic})
		}
	}
	return all
}

func acknowledgePost(ack front.Ack) operation {
	return operation{run: func(c *call) error { return c.acknowledge(front.Verdict{Ack: ack}) }, guard: mayCommit}
}

func (c *call) acknowledge(v front.Verdict) error {
	receipts, err := parseReceipts(c.body, &c.Limits, &v)
	if err != nil {
		return err
	}

	for i, r := range receipts {
		if r.Group != c.r.PathValue("group") {
			return invalid("receipt %d is of another queue, %.300q", i, r.Group)
		}
	}
	if err := c.authorize(receiptNeeds(receipts)); err != nil {
		return err
	}

	if err := c.as.Settle(c.ctx, v, receipts...); err != nil {
		return err
	}
	return c.send([]byte("{}\n"))
}
