package quota

import (
	"math"
	"sync"
	"time"
)

// waitMax is the longest throttle time that a response can carry.
const waitMax = math.MaxInt32 * time.Millisecond

// A producer's burst is let in at peakFactor times its rate, or at peakLeast bytes a second if that is more. At once it
// would make commit rounds long, and every other client waits for those.
const (
	peakFactor = 4
	peakLeast  = 32 << 20
	peakSlack  = time.Millisecond // how far it may be ahead of that pace
)

// account is a token bucket that may go into debt, for all who share a quota on this node. It keeps two sums, so that
// a position in the debt stays meaningful while others add to it and when the rate changes.
type account struct {
	kind   Kind
	shared Entity
	client Client // the first who used it
	window Window

	mu      sync.Mutex
	rate    float64 // 0: the account is closed, and nobody waits for it
	used    float64
	paid    float64 // grows at the rate, until it is a burst ahead of used
	at      time.Duration
	opened  time.Duration
	touched time.Duration // when it was last charged
	paced   time.Duration // when the bytes so far have passed at the peak rate
	recent  float64       // used, fading with the span of the window

	throttles      int64
	throttled      time.Duration
	throttledUntil time.Duration
}

// burst is how much may be used at once after a pause.
func (a *account) burst() float64 {
	if a.kind == Mutation {
		return a.rate * a.window.Span().Seconds()
	}
	return a.rate * a.window.Size.Seconds()
}

// advance pays for the time that has passed; under mu.
func (a *account) advance(now time.Duration) {
	if passed := (now - a.at).Seconds(); passed > 0 {
		a.paid = min(a.paid+passed*a.rate, a.used+a.burst())
		a.recent *= math.Exp(-passed / a.window.Span().Seconds())
		a.at = now
	}
}

// until is how long it takes to pay up to a mark, or all that is owed if refunds have made that less; under mu.
func (a *account) until(mark float64) time.Duration {
	mark = min(mark, a.used)
	if a.rate == 0 || mark <= a.paid {
		return 0
	}
	return time.Duration(min((mark-a.paid)/a.rate, waitMax.Seconds()) * float64(time.Second))
}

// charge adds n, which is negative for a refund, unless the debt before it lasts longer than patience. It returns the
// tickets for the debt before and after.
func (a *account) charge(n float64, now, patience time.Duration) (before, after ticket, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.advance(now)
	before = ticket{a, a.used, now + waitMax}
	ok = a.until(a.used) <= patience
	if ok && n != 0 {
		a.used += n
		a.recent = max(a.recent+n, 0)
		a.touched = now
		a.paid = min(a.paid, a.used+a.burst())
		if a.kind == Request { // its waits are cut short, so the debt could grow without end
			a.paid = max(a.paid, a.used-a.rate*a.window.Span().Seconds())
		}
	}
	return before, ticket{a, a.used, before.ends}, ok
}

// pace returns the moment from which n more bytes keep to the peak rate; it is at most a window away.
func (a *account) pace(n float64, now time.Duration) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	from := min(max(a.paced, now), now+a.window.Size)
	a.paced = from + time.Duration(n/max(peakFactor*a.rate, peakLeast)*float64(time.Second))
	return from - peakSlack
}

// debt returns the ticket for all that is owed.
func (a *account) debt(now time.Duration) ticket {
	t, _, _ := a.charge(0, now, waitMax)
	return t
}

// setRate keeps the debt, which is then paid at the new rate.
func (a *account) setRate(rate float64, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.advance(now)
	a.rate = min(rate, math.MaxInt64)
	a.paid = min(a.paid, a.used+a.burst())
	a.throttledUntil = min(a.throttledUntil, now+a.until(a.used))
}

// count notes a throttle that ends at a moment, and of which d is not yet counted.
func (a *account) count(d, ends time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.throttles++
	a.throttled += min(d, math.MaxInt64-a.throttled)
	a.throttledUntil = max(a.throttledUntil, ends)
}

// unused reports whether the account owes nothing and was not charged for some time.
func (a *account) unused(now, idle time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.advance(now)
	return now-a.touched >= idle && a.paid >= a.used
}

// ticket is a wait: until an account has paid up to a mark, or until a moment at the latest. The zero value is over.
type ticket struct {
	a    *account
	mark float64
	ends time.Duration
}

func (t ticket) left(now time.Duration) time.Duration {
	if t.a == nil || now >= t.ends {
		return 0
	}

	t.a.mu.Lock()
	defer t.a.mu.Unlock()
	t.a.advance(now)
	return min(t.a.until(t.mark), t.ends-now)
}

func (t ticket) endingBy(at time.Duration) ticket {
	t.ends = min(t.ends, at)
	return t
}
