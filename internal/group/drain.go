package group

import (
	"slices"
	"strings"
	"time"
)

// aiokafka joins in the background, while its program may still have records in hand. With its new assignment it goes
// back to the committed offset, so it reads those records again unless their commit came first. A commit does not say
// where its records began, so the repeat would look like progress. This file makes the commit come first: a rebalance
// ends only when the workers without a generation are idle.

// AiokafkaPrefix begins the default client id of aiokafka, which has no other way to name itself.
const AiokafkaPrefix = "aiokafka-"

const (
	// drainQuiet is how long a worker gets, after a join or a commit, to open its next transaction.
	drainQuiet = 3 * time.Second

	// drainMax ends the wait before clients give up on their JoinGroup, which some do after 30 s.
	drainMax = 25 * time.Second
)

// drain is the wait of a classic group for its workers, between the last JoinGroup and the next generation.
type drain struct {
	openTxns func(txnIDs []string) []string // of the last JoinGroup; nil if there is nothing to wait for
	open     []string                       // its last result

	busyAt time.Duration // the last join, or the last sign of work
	endsAt time.Duration // 0 until all members have joined

	hadWaited bool // at its last rebalance
}

// noteBusy begins or prolongs the wait if a member that joins may have records in hand.
func (c *classic) noteBusy(in *JoinIn) {
	w := &c.g.offsets.workers

	// Until its first commit, only its name says that it may be such a worker.
	unproven := strings.HasPrefix(in.ClientID, AiokafkaPrefix) && c.generation > 0 && !w.membersCommit
	if in.OpenTxns != nil && (unproven || len(w.byPID) > 0) {
		w.drain.openTxns, w.drain.busyAt = in.OpenTxns, c.g.s.now()
	}
}

// generateWhenIdle makes the next generation, or waits for the workers and then calls finish again.
func (c *classic) generateWhenIdle() {
	w, s := &c.g.offsets.workers, c.g.s
	d := &w.drain
	if d.endsAt == 0 {
		d.endsAt = s.now() + drainMax
	}

	if d.openTxns != nil && s.now() < d.endsAt {
		c.rebalance = s.after(min(d.busyAt+drainQuiet, d.endsAt)-s.now(), c.askWorkers)
		return
	}

	if d.openTxns != nil && s.now() < d.busyAt+drainQuiet {
		w.noteLate(s.wall())
	}
	*d = drain{hadWaited: d.openTxns != nil}
	c.generate()
}

// askWorkers ends the wait unless a producer has an open transaction, or was busy a moment ago.
func (c *classic) askWorkers() {
	d, s := &c.g.offsets.workers.drain, c.g.s
	ids, openTxns, asking := c.g.offsets.workers.txnIDs(), d.openTxns, c.rebalance

	s.aside(func() func() {
		open := openTxns(ids)

		return func() {
			if s.closing || c.g.classic != c || c.state != statePreparing || c.rebalance != asking {
				return
			}

			d.open = open
			if len(open) > 0 {
				d.busyAt = s.now()
			} else if s.now() >= d.busyAt+drainQuiet {
				d.endsAt = s.now()
			}
			c.finish()
		}
	})
}

// txnIDs returns the transactional ids of the producers.
func (w *workers) txnIDs() (ids []string) {
	for _, known := range w.byPID {
		ids = append(ids, known.txnID)
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}

// noteLate marks the producers that are still busy when the wait is cut short.
func (w *workers) noteLate(nowMs int64) {
	for pid, known := range w.byPID {
		if slices.Contains(w.drain.open, known.txnID) || nowMs-known.lastMs < drainQuiet.Milliseconds() {
			known.late = true
			w.byPID[pid] = known
		}
	}
}
