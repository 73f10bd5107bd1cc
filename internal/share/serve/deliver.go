package serve

import (
	"context"
	"errors"
	"slices"
	"time"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/share"
	"sekali/internal/share/excerpt"
	"sekali/internal/storage/plog"
)

const (
	// responseBytesMax bounds the batches of a response, which are copied. The first batch may be larger.
	responseBytesMax = 8 << 20
	// deliverWait bounds the reads for one response, during which the locks run.
	deliverWait = 5 * time.Second
	// A partition rests for restFor after a read that took slowRead to fail.
	slowRead = time.Second
	restFor  = 10 * time.Second
)

// deliver reads the records that the coordinator has granted. It reports to that what the log no longer has and what
// cannot be sent, and leaves both out of the response.
func (x *exchange) deliver(ctx context.Context) (next step) {
	if !x.acquired() {
		return wait
	}

	reading, cancel := clock.WithTimeout(ctx, x.c.Clock, deliverWait)
	defer cancel()

	back, bytes := make([][]share.Ack, len(x.parts)), 0
	unreserve, crowded := x.req.Reserve(reading)
	for i, p := range x.parts {
		if crowded != nil {
			next = respond
			break
		}

		began := x.c.Clock.Mono()
		gaps, unread, err := p.read(reading)
		x.rest(reading, p, began, err)
		back[i] = append(acksOf(gaps, p.Incarnation, share.Gap), acksOf(unread, p.Incarnation, share.Unsent)...)

		bytes += len(p.Records)
		if len(p.Acquired) > 0 {
			next = respond
		} else if err != nil {
			next = max(next, x.failed(p, err))
		}
	}

	// Records are sent only if the client is still there, their bytes are allowed, and the session has taken their
	// receipts. Otherwise they go back as unsent, which uses up no delivery.
	sent := bytes > 0 && ctx.Err() == nil && (x.req.Charge == nil || x.req.Charge(bytes)) && x.remember()
	if !sent {
		unreserve()
	}

	call := share.Call{Group: x.req.Group, Session: x.req.Session}
	for i, p := range x.parts {
		if !sent {
			back[i] = append(back[i], acksOf(p.Acquired, p.Incarnation, share.Unsent)...)
			p.Acquired, p.Records = nil, nil
		}
		addAcks(&call, p.tp(), p.led.Epoch, back[i])
	}

	if len(call.Parts) > 0 {
		x.call(call) // never repeated: an unsent receipt may be granted again. If it fails, the locks expire.
	}
	return next
}

// isFailure reports whether a read went wrong. A log start that has moved is no failure: the next call reports it.
func isFailure(err error) bool { return err != nil && !errors.Is(err, plog.ErrRange) }

// failed gives a part the error of a read, if any.
func (x *exchange) failed(p *part, err error) step {
	if !isFailure(err) {
		return again
	}
	p.fail(x.c.CodeOf(err))
	return respond
}

// rest leaves a partition alone for a while after a read that has failed slowly, as when the bucket does not respond.
// Otherwise that would hold up the other partitions, and the acknowledgements, of every fetch.
func (x *exchange) rest(ctx context.Context, p *part, began time.Duration, err error) {
	if !isFailure(err) || errors.Is(context.Cause(ctx), context.Canceled) {
		return
	}

	if now := x.c.Clock.Mono(); now-began >= slowRead {
		x.mu.Lock()
		defer x.mu.Unlock()
		p.cursor.rests = now + restFor
	}
}

// read fills Records with the records at the offsets in Acquired. It takes out of Acquired, and returns, the offsets
// that are proven to hold nothing to deliver and those that it could not read.
func (p *part) read(ctx context.Context) (gaps, unread []share.Span, err error) {
	unread, p.Acquired = p.Acquired, nil
	// take moves the unread offsets below end to a list, and reports whether there were any.
	take := func(end int64, to *[]share.Span) (took bool) {
		for ; len(unread) > 0 && unread[0].First < end; took = true {
			s := unread[0]
			if s.Last >= end {
				s.Last, unread[0].First = end-1, end
			} else {
				unread = unread[1:]
			}

			if n := len(*to) - 1; n >= 0 && (*to)[n].Last+1 == s.First && (*to)[n].Count == s.Count {
				(*to)[n].Last = s.Last
			} else {
				*to = append(*to, s)
			}
		}
		return took
	}

	// cut sends only the granted records of a batch, and reports whether it could.
	cut := func(from *excerpt.Source) (ok bool) {
		if from != nil {
			p.Records, ok = from.Append(p.Records, unread)
		}
		return ok && take(from.Last+1, &p.Acquired)
	}

	// Granted offsets before a batch hold nothing. The batch is sent if any of its own are granted.
	add := func(v batch.View) bool {
		take(v.BaseOffset(), &gaps)

		wasCut := excerpt.Pays(v, unread) && cut(p.decoded(v))
		if !wasCut && take(v.LastOffset()+1, &p.Acquired) {
			p.Records = append(p.Records, v...)
		}
		return len(unread) > 0
	}

	// The first read is one batch. It tells about how many bytes an offset takes.
	for perOffset := int64(0); len(unread) > 0; {
		if p.led.Log.Leads() && cut(p.of.excerpts.Find(p.reading(), unread[0].First)) {
			continue
		}

		in := plog.ReadIn{From: unread[0].First, BytesMax: int(min(perOffset*unread[0].Len(), outlineBytes)),
			Committed: p.hint.committed, Verify: true} // a client would reject the records of a bad batch for good
		p.Records = slices.Grow(p.Records, in.BytesMax)
		next, size, err := scan(ctx, p.led.Log, in, add, nil)
		if err != nil || next == in.From {
			return gaps, unread, err
		}

		take(next, &gaps)
		perOffset = int64(size)/(next-in.From) + 1
	}
	return gaps, nil, nil
}

func (p *part) reading() excerpt.Reading {
	return excerpt.Reading{Topic: p.Topic, Partition: p.Partition, Epoch: p.led.Epoch, Committed: p.hint.committed}
}

// decoded returns a batch as the source of excerpts, and keeps that for the next takes.
func (p *part) decoded(v batch.View) *excerpt.Source {
	known := p.of.excerpts.Find(p.reading(), v.BaseOffset())
	if known != nil && known.Last == v.LastOffset() {
		return known
	}

	source := excerpt.Decode(v)
	p.of.excerpts.Keep(p.reading(), source)
	return source
}
