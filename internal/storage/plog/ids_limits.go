package plog

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"sekali/batch"
	"sekali/internal/storage/idmap"
)

// idError is ErrIDsFull or ErrIDsUnavailable with a text of its own, which goes to clients.
type idError struct {
	kind   error
	reason idmap.Reject
	text   string
}

// Error implements error.
func (e *idError) Error() string { return e.text }

// Unwrap returns the exported error that callers test for.
func (e *idError) Unwrap() error { return e.kind }

var (
	errIDsLevel = &idError{ErrIDsFull, idmap.RejectLevel, "the partition holds as many message ids as the cluster's " +
		"feature level allows; finish the upgrade of the cluster, or send the batch again later"}
	errIDsMemory = &idError{ErrIDsFull, idmap.RejectMemory, "the node's memory for message ids is full; send the batch " +
		"again later, and raise sekali.dedup.memory.bytes if this lasts"}
	errIDsUnlisted = &idError{ErrIDsFull, idmap.RejectUnlisted, "the node cannot write to its data directory that it " +
		"holds more message ids than earlier releases do; see its log, and send the batch again later"}
	errIDsDamaged = &idError{ErrIDsUnavailable, idmap.RejectDamage, "a file of message ids is damaged and is being " +
		"rebuilt from the log; send the batch again later"}
)

// limitOrDefault is sekali.dedup.max.ids as a release without runs reads it.
func (d *dedup) limitOrDefault(c *idmap.Config) int {
	return cmp.Or(c.MaxIDs, d.l.ids.node.Sizes.Filled().DefaultMax)
}

// fits tests that the partition has room for n new ids, or can make it by shrinking to a limit; under the id lock.
// Pending ids never give way.
func (d *dedup) fits(v batch.View, n int, c *idmap.Config, now int64) (shrinkTo int, err error) {
	node, limit := d.l.ids.node, d.limitOrDefault(c)
	if node.Exhausted() {
		return 0, errIDsMemory
	}
	excess := d.table.Count() + n - limit
	if excess <= 0 {
		return 0, nil
	}

	pid, _ := v.Producer()
	pending, own := d.table.Pending(pid)
	txn := v.Attrs().Transactional()
	limited := c.MaxIDs > 0 || c.Forget

	switch {
	case c.Forget && (!txn || pending+n <= limit):
		return limit, nil
	case (limited && n > limit) || (txn && own+n > limit):
		return 0, ErrIDsTooMany
	case !limited && d.outgrowsRelease():
		return 0, nil
	case !c.Forget && d.table.CanSpare(excess, d.due(now)):
		return limit, nil
	case limited:
		return 0, ErrIDsFull
	}
	return 0, d.whyNotMore()
}

// outgrowsRelease reports whether the partition may hold more ids than a release without runs would rebuild. Such a
// release must refuse the directory by then, or it would store duplicates of the others.
func (d *dedup) outgrowsRelease() bool {
	node := d.l.ids.node
	return d.runs.Peek() != nil || (node.Listed() && node.Permitted())
}

// whyNotMore returns the error of a partition for which outgrowsRelease is false.
func (d *dedup) whyNotMore() error {
	if d.l.ids.node.Permitted() {
		return errIDsUnlisted
	}
	return errIDsLevel
}

// listIDFeature makes earlier releases refuse the directory; neither the id lock nor mu is held.
func (l *Log) listIDFeature() {
	if err := l.ids.node.EnsureListed(); err != nil {
		l.fault(opIDs, fmt.Errorf("listing the feature of runs: %w", err))
	}
}

// idRejections is the batches that a log has rejected since it last stored a new id.
type idRejections struct {
	reason        idmap.Reject // of the latest
	first, latest time.Duration
}

// rejectedIDs notes the error of a batch, unless the batch itself is the cause.
func (l *Log) rejectedIDs(err error) {
	reason := idmap.RejectUnavailable
	if e, ok := errors.AsType[*idError](err); ok {
		reason = e.reason
	} else if errors.Is(err, ErrIDsFull) {
		reason = idmap.RejectLimit
	} else if !errors.Is(err, ErrIDsUnavailable) {
		return
	}

	now := l.o.Clock.Mono()
	streak := idRejections{reason, now, now}
	if before := l.ids.rejections.Load(); before != nil {
		streak.first = before.first
	}
	l.ids.rejections.Store(&streak)
}

// accepted notes that a new id was stored.
func (s *idSlot) accepted() {
	if s.rejections.Load() != nil {
		s.rejections.Store(nil)
	}
}
