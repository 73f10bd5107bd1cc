package queues

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// LetterOrder asks for share.Partition.Redrive or Dismiss in a partition that it gives by name.
type LetterOrder struct {
	share.TP
	Chosen  []share.Span
	Dry     bool // only list them
	Dismiss bool // in place of a redrive

	BackingOff bool // it is for the records that back off, and not for letters
	Explain    bool // it asks for Letters.States
}

// Letters is the result of a LetterOrder.
type Letters struct {
	Found       []share.Waiting     // as they were before it
	Incarnation int64               // for a claim; 0: the partition has no state
	States      []share.RecordState // of the first record of each chosen span
}

// OrderLetters carries an order out. It voids no receipt, so the group may be in use.
func (s *Service) OrderLetters(id string, o LetterOrder, done func(Letters, *kerr.Error)) {
	s.on(id, false, func(code *kerr.Error) { done(Letters{}, code) }, func(r *request, g *group) {
		out := g.orderLetters(o)

		r.commit(g, func() {
			message := "a request has redriven records of a share group"
			if o.Dismiss {
				message = "a request has dismissed records of a share group"
			}
			if n := len(out.Found); n > 0 && !o.Dry {
				s.cfg.Logger.Info(message, "group", id, "topic", o.Topic, "partition", o.Partition,
					"first", out.Found[0].First, "last", out.Found[n-1].Last)
			}
			done(out, nil)
		})
	})
}

func (g *group) orderLetters(o LetterOrder) (out Letters) {
	o.ID, _, _ = g.shard.Topic(o.Topic)
	p, set := g.parts[o.TP], g.settings()
	if p == nil {
		if o.Explain { // no record has been delivered
			out.States = share.NewPartition(share.Progress{TP: o.TP}, 0).Explain(o.Chosen, set.Wall)
		}
		return out
	}

	if o.Explain {
		out.States = p.Explain(o.Chosen, set.Wall)
	}

	switch {
	case o.BackingOff && o.Dry:
		out.Found = p.BackingOff(o.Chosen, set)
	case o.BackingOff && o.Dismiss:
		out.Found = p.DismissBackingOff(o.Chosen, set)
	case o.BackingOff:
		out.Found = p.EndBackoff(o.Chosen, set)
	case o.Dismiss && !o.Dry:
		out.Found = p.Dismiss(o.Chosen, set)
	default:
		out.Found = p.Redrive(o.Chosen, o.Dry, set)
	}
	g.settle(p, set)

	out.Incarnation = p.Incarnation()
	return out
}
