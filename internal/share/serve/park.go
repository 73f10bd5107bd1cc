package serve

import (
	"context"
	"maps"
	"slices"
	"sort"
	"time"

	"sekali/internal/share"
	"sekali/internal/storage/plog"
)

// A cursor that no request uses is removed after cursorIdle, or at once while there are more than cursorsMax.
const (
	cursorIdle = time.Minute
	cursorsMax = 1 << 16
)

type cursorKey struct {
	group string
	Key
}

// cursor is what the fetches of one group share in one partition. Leader.mu guards it.
//
// Only the oldest parked fetch is woken. It either finds nothing and parks again, which renews the coordinator's notice
// and the watch on the log, or it leaves and wakes the next.
type cursor struct {
	hint    hint
	users   int
	used    time.Duration
	served  uint64 // Leader.lastSerial at its last grant; the partition that has waited longest goes first
	streak  streak
	notices uint64        // counts them, so that one between a fetch's call and its parking is not lost
	rests   time.Duration // until then, fetches get a storage error without a read
	parked  []*part       // oldest first
	watch   *watch        // nil: none is armed
}

// hint is what the coordinator last said that it needs. A wrong one costs a call.
type hint struct {
	next, ahead        int64
	starved, committed bool
	ordered            bool
	inVain             int // outlines with keys in a row after which it was still starved
	ask                share.Question
}

// watch waits for a log to show more.
type watch struct {
	plog.Waiter
	cancel func()
}

// use returns a partition's cursor and counts a user of it; under mu.
func (l *Leader) use(key cursorKey, now time.Duration) *cursor {
	if now-l.swept > cursorIdle {
		l.swept = now
		maps.DeleteFunc(l.cursors, func(_ cursorKey, c *cursor) bool { return c.users == 0 && now-c.used > cursorIdle })
	}

	c := l.cursors[key]
	if c == nil {
		c = &cursor{hint: hint{next: -1}}
		l.cursors[key] = c
	}

	c.users++
	c.used = now
	return c
}

// Notice reports that the coordinator may have records to grant. It does not block.
func (l *Leader) Notice(group string, tp share.TP) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.cursors[cursorKey{group, Key{tp.ID, tp.Partition}}]; c != nil {
		c.notices++
		c.wake()
	}
}

// wake wakes the oldest fetch that would acquire records, and all that only wait for them.
func (c *cursor) wake() {
	taken := false
	for _, p := range c.parked {
		if dry := p.of.dry(); dry || !taken {
			taken = taken || !dry
			p.turn = true
			p.of.wake()
		}
	}
}

func (x *exchange) wake() {
	select {
	case x.woken <- struct{}{}:
	default:
	}
}

// park waits at most so long for something to change in a partition of the fetch, and reports whether it has.
func (x *exchange) park(ctx context.Context, limit time.Duration) (changed bool) {
	var arm []func()
	x.mu.Lock()
	for _, p := range x.parts {
		c := p.cursor
		if c == nil {
			continue
		}

		at := sort.Search(len(c.parked), func(i int) bool { return c.parked[i].of.serial > x.serial })
		c.parked = slices.Insert(c.parked, at, p)

		// A notice that came between the call and this moment could not wake the fetch, so the fetch wakes itself.
		p.turn = c.notices != p.notices
		if p.turn {
			x.wake()
		}
		if c.watch == nil {
			arm = append(arm, x.watch(p))
		}
	}
	x.mu.Unlock()

	for _, f := range arm {
		f()
	}

	timer := x.c.Clock.AfterFunc(limit, x.wake)
	select {
	case <-x.woken:
	case <-ctx.Done():
	}
	timer.Stop()
	return x.unpark()
}

// watch gives the part's cursor a watch, under mu. The result arms it, outside mu and before the part is unparked.
func (x *exchange) watch(p *part) (arm func()) {
	l, c := x.Leader, p.cursor
	w := &watch{}
	c.watch = w
	w.Fn = func(error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if c.watch == w {
			c.watch = nil
			c.wake()
		}
	}

	return func() { w.cancel = p.led.Log.AfterReadable(p.limit(), p.hint.committed, &w.Waiter) }
}

// unpark takes the fetch off its cursors, and cancels the watches that nobody waits for any more. It reports whether
// the fetch was woken for one of its partitions.
func (x *exchange) unpark() (changed bool) {
	var unwanted []*watch
	x.mu.Lock()
	for _, p := range x.parts {
		if c := p.cursor; c != nil {
			changed = changed || p.turn
			c.parked = slices.DeleteFunc(c.parked, func(other *part) bool { return other == p })
			if len(c.parked) == 0 && c.watch != nil {
				unwanted = append(unwanted, c.watch)
				c.watch = nil
			}
		}
	}
	x.mu.Unlock()

	for _, w := range unwanted {
		w.cancel()
	}

	// A wake-up that is left over would end the next park at once.
	select {
	case <-x.woken:
	default:
	}
	return changed
}

// leave gives up the cursors, and passes on the turns that the fetch was woken with.
func (x *exchange) leave() {
	x.mu.Lock()
	defer x.mu.Unlock()

	for _, p := range x.parts {
		c := p.cursor
		if c == nil {
			continue
		}

		if p.turn || len(p.Acquired) > 0 {
			c.wake()
		}

		c.users--
		if c.users == 0 && len(x.cursors) > cursorsMax {
			delete(x.cursors, cursorKey{x.req.Group, p.Key})
		}
	}
}
