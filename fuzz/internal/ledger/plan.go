package ledger

import (
	"math/rand/v2"
	"strconv"

	"sekali/internal/storage/idmap"
)

// Policy is what removes records from the topic.
type Policy int

// The policies. Under all but the first the window is short.
const (
	KeepAll Policy = iota
	Retention
	Compaction
)

const (
	// FewIDs takes the place of 500,000. It leaves room for any batch and nearly any transaction.
	FewIDs = 12
	// forgetAbove is max.ids where the oldest ids give way to new ones.
	forgetAbove = 24
	// settledLate bounds the ids that were sent before a message and are settled after it, in one partition.
	settledLate = 8
)

// Plan is what a seed decides about the topic and the nodes that hold it.
type Plan struct {
	Policy Policy
	Sizes  idmap.Sizes // zero: the real ones, with which no history is long enough for a run
	MaxIDs int         // 0: not set
	Forget bool
}

// DrawPlan gives most plans tables of a few ids, and a third of those a limit.
func DrawPlan(r *rand.Rand, policy Policy) Plan {
	if r.IntN(8) == 0 {
		return Plan{Policy: policy}
	}

	p := RunsPlan(r, policy)
	switch dice := r.IntN(6); {
	case dice == 0:
		p.MaxIDs, p.Forget = forgetAbove, true
	case dice <= 2 && policy != KeepAll: // a full table must have room again before the history ends
		p.MaxIDs = FewIDs
	}
	return p
}

// RunsPlan returns a plan without a limit, whose tables are so small that a few batches make a run.
func RunsPlan(r *rand.Rand, policy Policy) Plan {
	sizes := idmap.Sizes{FirstRun: 1 + r.IntN(5), NextRun: 1 + r.IntN(3), MergeStep: 1 + r.IntN(4), DefaultMax: FewIDs}
	return Plan{Policy: policy, Sizes: sizes}
}

// Settings returns those of the topic. Retention and compaction would remove records at once but for the window.
func (l *Ledger) Settings() map[string]string {
	set := map[string]string{"sekali.dedup.window.ms": strconv.FormatInt(l.windowMs, 10)}
	if l.plan.MaxIDs > 0 {
		set["sekali.dedup.max.ids"] = strconv.Itoa(l.plan.MaxIDs)
	}
	if l.plan.Forget {
		set["sekali.dedup.when.full"] = "forget"
	}

	switch l.plan.Policy {
	case KeepAll:
		set["retention.ms"] = "-1"
	case Retention:
		set["retention.ms"] = "100"
	case Compaction:
		set["cleanup.policy"], set["min.cleanable.dirty.ratio"], set["delete.retention.ms"] = "compact", "0.01", "500"
	}
	return set
}
