package broker

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// condition puts the conditions of a tagged partition into its append, or rejects the batch and returns false.
func (q *part) condition(t *store.Topic, tags *kmsg.Tags, in *plog.AppendIn) bool {
	c, ok := fronttag.ConditionsOf(tags)
	switch {
	case !ok:
		q.answer.ErrorMessage = new("malformed conditions in the private tag of the partition")
	case !hasIDHeader(t, c.IDHeader):
		q.answer.ErrorMessage = new("its sekali.dedup settings have just changed; check them and append again")
		q.outcome(fronttag.DedupOff, 0)
	default:
		in.Expect, in.End = c.Expect, c.End
		q.p.c.s.waiveKeys(in.IDs)
		return true
	}
	q.refuse(kerr.InvalidRecord.Code, -1)
	return false
}

// hasIDHeader reports whether a topic takes its ids from the header in which a batch has them; "": it has none.
func hasIDHeader(t *store.Topic, header string) bool {
	return header == "" || (t.Config.IDs.On() && t.Config.IDs.Header == header)
}

// outcome sets the verdict that a rejection of the part will carry.
func (q *part) outcome(v fronttag.Verdict, offset int64) { q.verdict, q.end = v, offset }

// judged notes why the log has rejected a tagged part.
func (q *part) judged(err error) {
	switch moved, ok := errors.AsType[*plog.MovedError](err); {
	case ok:
		q.outcome(fronttag.Moved, moved.End)
	case errors.Is(err, plog.ErrIDConflict):
		q.outcome(fronttag.IDConflict, 0)
	case errors.Is(err, plog.ErrIDPending):
		q.outcome(fronttag.IDPending, 0)
	case errors.Is(err, plog.ErrIDsFull):
		q.outcome(fronttag.IDsFull, 0)
	case errors.Is(err, plog.ErrFull):
		q.outcome(fronttag.DiskFull, 0)
	case api.CodeOf(err) == kerr.KafkaStorageError.Code: // recovery may find the batch
		q.outcome(fronttag.Unknown, 0)
	}
}

// tagDrops lists the records that a stored batch has lost.
func (q *part) tagDrops(drops *plog.Drops) {
	o := fronttag.Outcome{Verdict: fronttag.Dropped, Offset: drops.Base, Drops: dropsOf(drops)}
	o.Attach(&q.answer.UnknownTags)
}

func dropsOf(drops *plog.Drops) []fronttag.Drop {
	all := make([]fronttag.Drop, len(drops.List))
	for i, d := range drops.List {
		all[i] = fronttag.Drop(d)
	}
	return all
}
