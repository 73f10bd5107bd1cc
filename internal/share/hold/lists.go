package hold

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/share/grouphold"
)

// completeWait leaves time for an update that has the turn and hangs, and for the caller's own.
const completeWait = 2 * stepWait

// ListConfig is what Lists need of their node. Only Groups is called before the node serves.
type ListConfig struct {
	Clock clock.Clock
	Log   *slog.Logger
	// Groups returns the consumer groups that hold retention back. It does not block, and the result must not be modified.
	Groups func() map[string]grouphold.Hold
	// Mistaken has true for the queues with a consumer group's hold, and false for the other groups that have only a
	// queue's. It does not block, and may be nil. The result must not be modified.
	Mistaken func() map[string]bool
	// Reads is group.Manager.Reads. It gives NOT_COORDINATOR for a group of another node.
	Reads func(group string, done func(topics []string, code *kerr.Error))
	// Exists reports whether a topic does.
	Exists func(topic string) bool
	// Edit lets edit change the stored settings of groups, perhaps more than once. It returns when Groups shows them.
	Edit func(ctx context.Context, groups []string, edit func(group string, settings map[string]string)) error
}

// Lists keep grouphold.TopicsSetting complete for the consumer groups that this node coordinates. A topic stays in a
// list when its offsets or subscribers are gone, until a request makes the group leave it. So a group holds a topic in
// which its workers died before their first commit, and one that is created again.
type Lists struct {
	c ListConfig

	turn    turn        // or an update could put back the topics that a group has just left
	checked atomic.Bool // every list has been compared with its group since the node started
	finding atomic.Pointer[status.Finding]
	leaving atomic.Pointer[string] // the group for which Leave has the turn

	waitsSince time.Duration // when retention last waited for no list; under turn
}

// NewLists returns Lists that change nothing before Run.
func NewLists(c ListConfig) *Lists {
	return &Lists{c: c, turn: newTurn(), waitsSince: c.Clock.Mono()}
}

// current reports whether the lists can be relied on. An earlier run may have died between a group's first commit and
// the change of its list, so its lists cannot.
func (l *Lists) current() bool { return l.checked.Load() || len(l.c.Groups()) == 0 }

// Run updates the lists until stop is closed.
func (l *Lists) Run(stop <-chan struct{}) {
	ctx, cancel := until(stop)
	defer cancel()

	l.convertMistaken(ctx)
	l.update(ctx)
	for clock.SleepUnless(l.c.Clock, roundEvery, stop) {
		l.convertMistaken(ctx)
		l.update(ctx)
	}
}

// update adds to each list the topics that its group reads.
func (l *Lists) update(ctx context.Context) {
	if !l.turn.take(ctx) {
		return
	}
	defer l.turn.end()

	_, behind := l.extend(ctx, slices.Sorted(maps.Keys(l.c.Groups())))
	if len(behind) == 0 {
		l.checked.Store(true)
	}
	l.watch(behind)
}

// extend adds to the lists of some groups the topics that they read; under turn. It returns those topics for the groups
// that have told them, and the groups of this node whose lists may still lack one.
func (l *Lists) extend(ctx context.Context, ids []string) (reads map[string][]string, behind []string) {
	groups := l.c.Groups()
	reads, behind = l.ask(ctx, ids)

	stale := slices.DeleteFunc(ids, func(id string) bool {
		topics, told := reads[id]
		unlisted := func(topic string) bool { return !groups[id].Has(topic) }
		return !told || (groups[id].Listed && !slices.ContainsFunc(topics, unlisted))
	})
	if l.store(ctx, stale, reads, func(string) bool { return false }) != nil {
		behind = append(behind, stale...)
	}
	return reads, behind
}

// Of returns the hold of a group. It does not block.
func (l *Lists) Of(group string) grouphold.Hold { return l.c.Groups()[group] }

// Lasting is Of, and reports whether the list will keep the topics that the group already reads. A Leave under way may
// remove one that the list still shows, whereas a later one finds that the group reads it.
func (l *Lists) Lasting(group string) (h grouphold.Hold, lasts bool) {
	leaving := l.leaving.Load() // before the list, or a Leave could end between the two
	return l.Of(group), leaving == nil || *leaving != group
}

// Complete returns once the metadata lists all topics that a group of this node reads. It reports false if that has
// failed, or has not happened within completeWait.
func (l *Lists) Complete(group string) bool {
	ctx, cancel := clock.WithTimeout(context.Background(), l.c.Clock, completeWait)
	defer cancel()

	// Most lists are complete, and must not wait behind that of another group which cannot be stored.
	if l.listed(ctx, group) {
		return true
	}

	if !l.turn.take(ctx) {
		return false
	}
	defer l.turn.end()

	reads, behind := l.extend(ctx, []string{group})
	return len(reads) > 0 && len(behind) == 0
}

// listed reports whether a group's list has all topics that it reads, and will keep them.
func (l *Lists) listed(ctx context.Context, group string) bool {
	reads, _ := l.ask(ctx, []string{group})
	topics, told := reads[group]
	h, lasts := l.Lasting(group)
	if !told || !lasts {
		return false
	}

	return h.Listed && !slices.ContainsFunc(topics, func(topic string) bool { return !h.Has(topic) })
}

// Holds reports whether a group holds any topic, which it can without existing.
func (l *Lists) Holds(group string) bool { return l.Of(group).HasAny() }

// Leave takes the topics that leaves accepts out of a group's list, except those that the group still reads. It is
// called on the coordinator's node, after a request has deleted the group or some of its offsets. A failure is logged.
func (l *Lists) Leave(ctx context.Context, group string, leaves func(topic string) bool) {
	if !l.c.Groups()[group].On || !l.turn.take(ctx) {
		return
	}
	defer l.turn.end()

	l.leaving.Store(&group)
	defer l.leaving.Store(nil)

	ids := []string{group}
	reads, _ := l.ask(ctx, ids)
	if len(reads) == 0 || l.store(ctx, ids, reads, leaves) != nil {
		l.c.Log.Warn("a group still holds retention back in topics whose offsets were deleted", "group", group,
			"help", "delete a deleted group again; otherwise unset "+grouphold.TopicsSetting+" with sekali group alter, "+
				"which releases every topic where the group has no offset or subscription")
	}
}

// ask returns the topics that this node's groups read, and those of its groups that have not told them.
func (l *Lists) ask(ctx context.Context, groups []string) (reads map[string][]string, silent []string) {
	if len(groups) == 0 {
		return nil, nil
	}

	type answer struct {
		group  string
		topics []string
		code   *kerr.Error
	}
	answers := make(chan answer, len(groups))
	for _, id := range groups {
		l.c.Reads(id, func(topics []string, code *kerr.Error) { answers <- answer{id, topics, code} })
	}

	ctx, cancel := clock.WithTimeout(ctx, l.c.Clock, stepWait)
	defer cancel()

	reads = map[string][]string{}
	elsewhere := map[string]bool{}
	for n := 0; n < len(groups) && ctx.Err() == nil; n++ {
		select {
		case a := <-answers:
			if a.code == nil {
				reads[a.group] = a.topics
			} else if errors.Is(a.code, kerr.NotCoordinator) {
				elsewhere[a.group] = true
			}
		case <-ctx.Done():
		}
	}

	for _, id := range groups {
		if _, told := reads[id]; !told && !elsewhere[id] {
			silent = append(silent, id)
		}
	}
	return reads, silent
}

// store gives each group a list with the topics that it reads, and with the listed ones that it does not leave.
func (l *Lists) store(ctx context.Context, groups []string, reads map[string][]string, leaves func(string) bool) error {
	if len(groups) == 0 {
		return nil
	}

	ctx, cancel := clock.WithTimeout(ctx, l.c.Clock, stepWait)
	defer cancel()

	before := l.c.Groups()
	err := l.c.Edit(ctx, groups, func(id string, settings map[string]string) {
		h := grouphold.Of(settings)
		if !h.On {
			return
		}

		topics := append(slices.DeleteFunc(h.Topics, leaves), reads[id]...)
		if !grouphold.Fits(topics) {
			topics = slices.DeleteFunc(topics, func(name string) bool { return !l.c.Exists(name) })
		}
		settings[grouphold.TopicsSetting] = grouphold.Format(topics)
	})

	after := l.c.Groups()
	for _, id := range groups {
		l.tell(id, before[id], after[id])
	}
	return err
}

// tell logs a change of a group's list.
func (l *Lists) tell(group string, before, after grouphold.Hold) {
	unchanged := before.Listed && slices.Equal(before.Topics, after.Topics)

	switch {
	case !after.Listed || unchanged:
	case len(after.Topics) == 0:
		l.c.Log.Info("a group with the hold has no offsets, and holds no topic until it subscribes or commits",
			"group", group, "help", "to hold a topic before that, name it in "+grouphold.TopicsSetting)
	default:
		l.c.Log.Info("retention by time waits for a group", "group", group,
			"topics", fmt.Sprintf("%.1000s", grouphold.Format(after.Topics)))
	}
}

// watch sets the finding for a list that keeps all retention waiting. behind are the groups that update has missed.
func (l *Lists) watch(behind []string) {
	var awaited []string
	if !l.checked.Load() {
		awaited = behind
	}
	for id, h := range l.c.Groups() {
		if !h.Listed {
			awaited = append(awaited, id)
		}
	}

	switch now := l.c.Clock.Mono(); {
	case len(awaited) == 0:
		l.waitsSince = now
		l.finding.Store(nil)
	case now-l.waitsSince > silenceMax:
		l.finding.Store(&status.Finding{
			Kind: status.KindQueueHolds,
			Text: fmt.Sprintf("the coordinator of group %.300q has not stored which topics it reads, so retention keeps "+
				"the expired records of all topics", slices.Min(awaited)),
			Help: "make the group's partition of __consumer_offsets and the metadata available; sekali cluster status " +
				"shows what they lack",
		})
	}
}
