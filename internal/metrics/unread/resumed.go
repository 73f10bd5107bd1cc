package unread

import (
	"fmt"
	"strings"
	"time"
)

// A consumer that finds its offset deleted follows auto.offset.reset. With latest it also skips the records that the
// topic still has, which a reset can bring back. Its first commit does not tell whether it has read or skipped them, so
// they are named and not counted.

// resumedEvery spaces the warnings about where one group went on. They do not wait for warnEvery, because the records
// that they name are the next to expire.
const resumedEvery = time.Minute

// resumptions says where a group went on after its losses.
type resumptions struct {
	untold     []string // at most rangesNamedMax
	partitions int
	quietUntil time.Duration // monotonic
}

// bookCommit books a gap that a group has left by committing an offset.
func (b *ledger) bookCommit(g gap, committed int64) {
	b.book(g)
	if g.from >= g.to || committed <= g.to {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.groups[g.group]
	l := a.of(g.in)
	if l == nil || l.resumed == committed {
		return
	}

	l.resumed = committed
	a.resumed.partitions++
	if len(a.resumed.untold) < rangesNamedMax {
		a.resumed.untold = append(a.resumed.untold,
			fmt.Sprintf("%s-%d:%d (log start %d)", g.in.topic.Name, g.in.number, committed, g.to))
	}
}

// warnOfResumptions logs those that are due, or all.
func (b *ledger) warnOfResumptions(all bool) {
	now, due := b.clk.Mono(), map[string]resumptions{}
	b.mu.Lock()
	for id, a := range b.groups {
		quiet := !all && now < a.resumed.quietUntil
		if a.resumed.partitions > 0 && !quiet && len(due) < groupsWarnedMax {
			due[id], a.resumed = a.resumed, resumptions{quietUntil: now + resumedEvery}
		}
	}
	b.mu.Unlock()

	for id, r := range due {
		b.log.Warn("a group went on after its offset was deleted, and may have skipped records that still exist",
			"group", fmt.Sprintf("%.300s", id), "partitions", r.partitions, "first_commits", strings.Join(r.untold, ","),
			"help", "with auto.offset.reset=earliest its consumers have skipped none; with latest, the default of most "+
				"clients, they began just below that commit: find what they lack from the log start on with sekali "+
				"consume, before it expires; a reset to the log start would also repeat all that they have read since")
	}
}
