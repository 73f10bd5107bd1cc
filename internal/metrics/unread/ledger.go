package unread

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"sekali/internal/clock"
)

const (
	// lossShown is how long a loss is counted after the group has left it behind, so that a scrape and a person see it.
	lossShown = time.Hour

	// warnEvery spaces the warnings about one group, since retention goes on deleting while it stands still.
	warnEvery = time.Hour

	groupsWarnedMax = 200 // at a time; the others follow with the next look
	rangesNamedMax  = 10  // in one warning
)

var warnings = [causes]struct{ message, help string }{
	deleted: {"records were deleted before a group had read them",
		"recover the records from a backup, unless a running consumer had them and had only not committed; " +
			"consumers commit only once a new record comes, so " +
			"in each of these partitions that the group has not read since, and in no other, use " +
			"sekali group reset-offsets with --topic TOPIC:PARTITION --to-earliest; then start its consumers; " +
			"sekali.consumer.hold.enable=true on the group makes retention by time wait for it; if the group is not " +
			"needed, use sekali group delete"},
	expired: {"a group's offsets have expired before it had read all records",
		"if the group is still needed, set these first offsets again with sekali group reset-offsets before its " +
			"consumers start; sekali.consumer.hold.enable=true on the group keeps its offsets"},
	maybeMarker: {"the last offset that a group had not read is deleted; it was a transaction marker or a record",
		"if the topic is not written in transactions, recover the record from a backup; either way its consumers may " +
			"skip newer records, so in each of these partitions that the group has not read since, and in no other, use " +
			"sekali group reset-offsets with --topic TOPIC:PARTITION --to-earliest before they start"},
	unchecked: {"a group may have lost records to an expiry or a deletion; the node stops before it could check",
		"if the group is still needed and sekali group describe shows no offset there, set these first offsets again " +
			"with sekali group reset-offsets before its consumers start; recover deleted records from a backup"},
}

// ledger counts each lost offset once, and warns of it once.
type ledger struct {
	clk clock.Clock
	log *slog.Logger

	mu     sync.Mutex
	groups map[string]*account
}

// account has the losses of one group.
type account struct {
	partitions map[partitionKey]*loss
	untold     [causes]news
	resumed    resumptions

	warned   bool
	warnedAt time.Duration // monotonic
}

// loss is what a group has lost in one partition.
type loss struct {
	offsets int64
	counted int64         // the offsets below it are not counted again
	doubted int64         // nor are those below it told again as a doubt
	resumed int64         // the commit with which the group last left a gap
	at      time.Duration // monotonic; when the group last stood below the start
}

// news is what the next warning says.
type news struct {
	offsets int64
	ranges  []string
}

// beyond returns the first offset of a gap that is not booked yet.
func (l *loss) beyond(g gap) int64 {
	if g.cause.isDoubt() {
		return max(g.from, l.counted, l.doubted)
	}
	return max(g.from, l.counted)
}

// lacks reports whether any offset of a gap is not booked yet. It notes that the group still stands there.
func (b *ledger) lacks(g gap) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	l := b.groups[g.group].of(g.in)
	if l == nil {
		return g.from < g.to
	}
	l.at = b.clk.Mono()
	return l.beyond(g) < g.to
}

// of returns the loss in a partition, or nil. a may be nil.
func (a *account) of(p *partition) *loss {
	if a == nil {
		return nil
	}
	return a.partitions[p.key()]
}

// book adds what is new of a gap.
func (b *ledger) book(g gap) {
	if g.from >= g.to {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()

	a := b.groups[g.group]
	if a == nil {
		a = &account{partitions: map[partitionKey]*loss{}}
		b.groups[g.group] = a
	}
	l := a.of(g.in)
	if l == nil {
		l = &loss{}
		a.partitions[g.in.key()] = l
	}

	l.at = b.clk.Mono()
	from := l.beyond(g)
	if from >= g.to {
		return
	}

	if g.cause.isDoubt() {
		l.doubted = g.to
	} else {
		l.counted = g.to
		l.offsets += g.to - from
	}

	n := &a.untold[g.cause]
	n.offsets += g.to - from
	if len(n.ranges) < rangesNamedMax {
		n.ranges = append(n.ranges, fmt.Sprintf("%s-%d:%d-%d", g.in.topic.Name, g.in.number, from, g.to-1))
	}
}

// warn logs the untold losses of each group whose last warning is at least so old.
func (b *ledger) warn(pause time.Duration) {
	// The log may block, and scrapes need the lock.
	for id, untold := range b.takeNews(pause) {
		for why, n := range untold {
			if n.offsets > 0 {
				b.log.Warn(warnings[why].message, "group", fmt.Sprintf("%.300s", id), "offsets", n.offsets,
					"first_ranges", strings.Join(n.ranges, ","), "help", warnings[why].help)
			}
		}
	}

	b.warnOfResumptions(pause == 0)
}

func (b *ledger) takeNews(pause time.Duration) map[string][causes]news {
	now := b.clk.Mono()
	b.mu.Lock()
	defer b.mu.Unlock()

	due := map[string][causes]news{}
	for id, a := range b.groups {
		paused := a.warned && now-a.warnedAt < pause
		if paused || !a.hasNews() || len(due) == groupsWarnedMax {
			continue
		}

		// A doubt must not hold back the warning of a loss.
		if a.untold[deleted].offsets+a.untold[expired].offsets > 0 {
			a.warned, a.warnedAt = true, now
		}
		due[id], a.untold = a.untold, [causes]news{}
	}
	return due
}

func (a *account) hasNews() bool {
	return slices.ContainsFunc(a.untold[:], func(n news) bool { return n.offsets > 0 })
}

// expire forgets the losses that have been shown for long enough.
func (b *ledger) expire() {
	now := b.clk.Mono()
	b.mu.Lock()
	defer b.mu.Unlock()

	for id, a := range b.groups {
		maps.DeleteFunc(a.partitions, func(_ partitionKey, l *loss) bool { return now-l.at > lossShown })
		if len(a.partitions) == 0 && !a.hasNews() {
			delete(b.groups, id)
		}
	}
}

// fill sets Standing.Lost.
func (b *ledger) fill(all []Standing) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for i := range all {
		if l := b.groups[all[i].Group].of(all[i].in); l != nil {
			all[i].Lost = l.offsets
		}
	}
}

func (b *ledger) totals() map[string]int64 {
	b.mu.Lock()
	defer b.mu.Unlock()

	all := map[string]int64{}
	for id, a := range b.groups {
		for _, l := range a.partitions {
			if l.offsets > 0 {
				all[id] += l.offsets
			}
		}
	}
	return all
}
