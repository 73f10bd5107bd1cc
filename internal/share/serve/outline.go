package serve

import (
	"cmp"
	"context"
	"errors"
	"time"

	"sekali/batch"
	"sekali/internal/share"
	"sekali/internal/storage/plog"
)

const (
	// An outline is read in pieces of outlineBytes. Those of one call read at most outlineBytesMax.
	outlineBytes    = 256 << 10
	outlineBytesMax = 16 << 20
	// outlineBatches leaves the coordinator room for the rest of the outline before.
	outlineBatches = share.OutlineMax / 2

	// answerWait bounds the answers of one call, which may need the bucket.
	answerWait = 3 * time.Second
	// An outline waits for a download only after a call in which no partition had records, and then for downloadStep at
	// a time. After downloadSteps its partition gets an error.
	downloadStep  = 100 * time.Millisecond
	downloadSteps = 50
)

var errDownloading = errors.New("serve: the records are on their way from the bucket")

// scan reads once from in.From on. It shows visit each batch that has records to deliver, until visit returns false.
// The offsets from in.From up to, but without, next that were not shown hold nothing to deliver (Q7).
func scan(ctx context.Context, log Log, in plog.ReadIn, visit func(batch.View) bool,
	empty *holes) (next int64, size int, _ error) {
	var read plog.Fetch
	defer read.Release()
	in.AtLeast1, in.Copy = true, true
	if err := log.Read(ctx, in, &read); !log.Leads() {
		return in.From, 0, plog.ErrDeposed
	} else if err != nil {
		return in.From, 0, err
	}

	if read.Size == 0 && !read.More {
		if in.Committed {
			return max(in.From, read.Stable), 0, nil
		}
		return max(in.From, read.High), 0, nil
	}

	next = in.From
	aborted, abortedBelow := read.Aborted, map[int64]int64{} // by producer id: the offset of its abort marker
	for _, rest := range read.Parts {
		for len(rest) > 0 {
			v, after, err := batch.Next(rest)
			if err != nil {
				return next, read.Size, err
			}

			// An aborted transaction counts from the batch that reaches its first offset on, up to its marker.
			for ; len(aborted) > 0 && aborted[0].First <= v.LastOffset(); aborted = aborted[1:] {
				abortedBelow[aborted[0].PID] = aborted[0].Last
			}

			empty.note(next, v)
			rest, next = after, max(next, v.LastOffset()+1)

			pid, _ := v.Producer()
			inAborted := v.Attrs().Transactional() && v.BaseOffset() < abortedBelow[pid]
			void := v.Count() == 0 || v.Attrs().Control() || inAborted
			if !void && v.LastOffset() >= in.From && !visit(v) {
				return next, read.Size, nil
			}
		}
	}
	return next, read.Size, nil
}

// answer adds to a call the answer to the coordinator's last question, if it had one.
func (p *part) answer(ctx context.Context, out *share.Part) (err error) {
	q := p.hint.ask
	switch q.Kind {
	case share.NoQuestion:
	case share.EpochEnd:
		q.Offset, err = p.led.Log.EpochEnd(ctx, int32(q.Of))
	case share.OffsetForTime:
		q.Offset, err = p.led.Log.OffsetForTime(ctx, q.Of)
	}
	if err == nil {
		out.Answer = q
	}
	return err
}

// outline adds to a call the outline that the coordinator is expected to need. budget is the bytes left to read.
func (p *part) outline(ctx context.Context, call *share.Call, out *share.Part, budget *int) (err error) {
	// The other fetches of the group take their share before the hint is renewed.
	records := min(int64(max(call.MaxRecords, 1))*int64(p.users), share.UnfinishedMax)
	enoughAhead := !p.hint.starved && p.hint.ahead >= records
	if p.hint.next < 0 || enoughAhead {
		return nil
	}

	from, bytes := max(p.hint.next, p.offsets.Start), int64(max(call.MaxBytes, 1))
	o := share.Outline{From: from, To: from, Committed: p.hint.committed}
	t := times{from: from, now: p.of.c.Clock.Wall(), end: share.OffsetMax}
	k := keys{from: from, most: keysFor(records, p.hint.inVain), end: share.OffsetMax}
	var empty holes
	var damage error

	// add takes a batch into the outline, and reports whether to go on. The outline ends before a damaged batch.
	add := func(v batch.View) bool {
		var later int64
		later, damage = t.add(v)
		if damage == nil && p.hint.ordered {
			damage = k.add(v)
			t.end = min(t.end, k.end)
		}
		if damage != nil {
			t.end = max(v.BaseOffset(), from)
			return false
		}

		o.Batches = append(o.Batches, share.Batch{First: v.BaseOffset(), Last: v.LastOffset(), Bytes: int32(len(v))})
		if later < int64(v.Count()) { // otherwise the fetch gets nothing of it
			records -= int64(v.Count()) - later
			bytes -= int64(len(v))
		}
		return len(o.Batches) < outlineBatches && t.end == share.OffsetMax
	}

	// Read until the outline has enough for the fetches, reaches a limit, or the log has no more.
	for size := 1; size > 0 && err == nil && o.To < min(p.limit(), t.end); *budget -= size {
		if records <= 0 || bytes <= 0 || *budget <= 0 || len(o.Batches) >= outlineBatches {
			break
		}
		in := plog.ReadIn{From: o.To, BytesMax: outlineBytes, Committed: o.Committed}
		o.To, size, err = scan(ctx, p.led.Log, in, add, &empty)
	}

	if t.malformed != nil {
		p.of.c.Warn("a queue parks a record until a redrive", "group", call.Group, "topic", p.led.Topic,
			"partition", p.Partition, "reason", t.malformed)
	}

	o.To = min(o.To, t.end)
	o.Times = t.list
	if o.To == from {
		if errors.Is(err, context.Canceled) {
			return errDownloading
		}
		return cmp.Or(err, damage)
	}

	p.offsets = p.led.Log.Offsets() // the read may have seen more
	out.Outline = o
	out.Keyed, out.Keys = p.hint.ordered, k.list
	if p.led.Compacted.On {
		out.Holes = empty.list
	}
	return nil // an error recurs when the outline is to go on
}
