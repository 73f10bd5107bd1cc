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

	// drainAfter is how long after its last commit without a generation a group still waits.
	drainAfter = time.Hour
)

// drain is the wait of a classic group for its workers, between the last JoinGroup and the next generation.
type drain struct {
	txnOpen func(txnID string) bool // of the last JoinGroup; nil if there is nothing to wait for
	busyAt  time.Duration           // the last join, or the last sign of work
	endsAt  time.Duration           // 0 until all members have joined

	hadWaited bool // at its last rebalance
}

// noteBusy begins or prolongs the wait if a member that joins may have records in hand.
func (c *classic) noteBusy(in *JoinIn) {
	w, s := &c.g.offsets.workers, c.g.s

	// Until its first commit, only its name says that it may be such a worker.
	unproven := strings.HasPrefix(in.ClientID, AiokafkaPrefix) && c.generation > 0 && !w.membersCommit
	if unproven || len(w.byPID) > 0 && s.wall()-w.lastMs < drainAfter.Milliseconds() {
		w.drain.txnOpen, w.drain.busyAt = in.TxnOpen, s.now()
	}
}

// generateWhenIdle makes the next generation, or waits for the workers and then calls finish again.
func (c *classic) generateWhenIdle() {
	d, s := &c.g.offsets.workers.drain, c.g.s
	if d.txnOpen == nil || d.endsAt > 0 && s.now() >= d.endsAt {
		*d = drain{hadWaited: d.txnOpen != nil}
		c.generate()
		return
	}

	if d.endsAt == 0 {
		d.endsAt = s.now() + drainMax
	}
	c.rebalance = s.after(min(d.busyAt+drainQuiet, d.endsAt)-s.now(), c.askWorkers)
}

// askWorkers ends the wait unless a partition's last producer has an open transaction, or was busy a moment ago.
func (c *classic) askWorkers() {
	d, s := &c.g.offsets.workers.drain, c.g.s
	ids, txnOpen, asking := c.g.lastTxnIDs(), d.txnOpen, c.rebalance

	s.aside(func() func() {
		open := slices.ContainsFunc(ids, txnOpen)

		return func() {
			if s.closing || c.g.classic != c || c.state != statePreparing || c.rebalance != asking {
				return
			}

			if open {
				d.busyAt = s.now()
			} else if s.now() >= d.busyAt+drainQuiet {
				d.endsAt = s.now()
			}
			c.finish()
		}
	})
}

// lastTxnIDs returns the transactional ids of the producers that were the last in some partition.
func (g *group) lastTxnIDs() (ids []string) {
	for _, h := range g.offsets.handovers {
		if id := g.offsets.workers.byPID[h.pid].txnID; id != "" {
			ids = append(ids, id)
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}
