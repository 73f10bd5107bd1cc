package quota

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
)

const (
	// accountsMax bounds the accounts of client ids and addresses that a default gives a quota. Further ids of a user
	// share one account, and so do further addresses.
	accountsMax = 10_000
	// idleMax is how long an unused account is kept for reports, while there is room.
	idleMax = 10 * time.Minute

	// overflowName stands for those who share an account for want of room.
	overflowName = "<others>"
)

// Window is a pair of settings. A client may use the quota of one Size at once, and for Mutation that of the Span.
type Window struct {
	Size time.Duration
	Num  int
}

// Span is the length of all windows.
func (w Window) Span() time.Duration {
	return time.Duration(min(float64(w.Size)*float64(w.Num), float64(waitMax)))
}

// Config is what a Limiter needs.
type Config struct {
	Clock             clock.Clock
	Window, Mutations Window
}

type accountKey struct {
	kind   Kind
	shared Entity
}

// Limiter has the accounts of one node. Any goroutine may call its methods.
type Limiter struct {
	cfg        Config
	active     atomic.Bool
	version    atomic.Uint64
	generation atomic.Uint64 // rises when a client's account may have become another

	mu       sync.Mutex
	table    *Table
	changed  chan struct{} // closed when the table is replaced
	accounts map[accountKey]*account

	totals [Kinds]struct{ throttles, micros atomic.Int64 }
}

// NewLimiter returns a limiter without quotas.
func NewLimiter(c Config) *Limiter {
	return &Limiter{cfg: c, table: &Table{}, changed: make(chan struct{}), accounts: map[accountKey]*account{}}
}

// Active reports whether there is any quota.
func (l *Limiter) Active() bool { return l.active.Load() }

// Version rises with each change of the quotas, from 0.
func (l *Limiter) Version() uint64 { return l.version.Load() }

// Set puts a table into force, also for those who wait.
func (l *Limiter) Set(t *Table) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.table = t
	now := l.cfg.Clock.Mono()
	for key, a := range l.accounts {
		// An account stays open only if its first client still belongs in it, as its own or as the shared one for overflow.
		r := t.resolve(key.kind, a.client)
		if r.shared != key.shared && (!r.unbounded || overflow(r, a.client) != key.shared) {
			r.rate = 0
		}
		a.setRate(r.rate, now)
		if r.rate == 0 {
			delete(l.accounts, key)
		}
	}

	l.generation.Add(1)
	l.version.Add(1)
	l.active.Store(len(t.sorted) > 0)
	close(l.changed)
	l.changed = make(chan struct{})
}

// overflow is the account for a client whose own has no room.
func overflow(r rule, c Client) Entity {
	if r.shared.IP.Given {
		return Entity{IP: Name{true, overflowName}}
	}
	return Entity{User: Name{true, c.User}, Client: Name{true, overflowName}}
}

// accountOf returns nil for a client without a quota of that kind.
func (l *Limiter) accountOf(k Kind, c Client) *account {
	l.mu.Lock()
	defer l.mu.Unlock()

	r := l.table.resolve(k, c)
	if r.rate == 0 {
		return nil
	}

	key := accountKey{k, r.shared}
	if l.accounts[key] == nil && r.unbounded && len(l.accounts) >= accountsMax {
		key.shared = overflow(r, c)
	}

	a := l.accounts[key]
	if a == nil {
		now := l.cfg.Clock.Mono()
		a = &account{kind: k, shared: key.shared, client: c, window: l.cfg.Window, rate: min(r.rate, math.MaxInt64),
			at: now, opened: now, touched: now}
		if k == Mutation {
			a.window = l.cfg.Mutations
		}
		a.paid = a.burst()
		l.accounts[key] = a
	}
	return a
}

// Sweep forgets unused accounts. It is to be called once a second.
func (l *Limiter) Sweep() {
	l.mu.Lock()
	defer l.mu.Unlock()

	now, before := l.cfg.Clock.Mono(), len(l.accounts)
	for key, a := range l.accounts {
		idle := max(idleMax, a.window.Span())
		if before > accountsMax/2 { // room is getting short
			idle = a.window.Span()
		}
		if a.unused(now, idle) {
			delete(l.accounts, key)
		}
	}

	if len(l.accounts) < before {
		l.generation.Add(1)
	}
}

// wait returns when left gives 0, which it asks again after each change of the table; false: cancel was closed first.
func (l *Limiter) wait(left func(now time.Duration) time.Duration, cancel <-chan struct{}) bool {
	for left(l.cfg.Clock.Mono()) > 0 {
		l.mu.Lock()
		changed := l.changed
		l.mu.Unlock()

		over := make(chan struct{})
		timer := l.cfg.Clock.AfterFunc(left(l.cfg.Clock.Mono()), func() { close(over) })
		select {
		case <-over:
		case <-changed:
		case <-cancel:
			timer.Stop()
			return false
		}
		timer.Stop()
	}
	return true
}

func (l *Limiter) count(a *account, d, ends time.Duration) {
	a.count(d, ends)
	l.totals[a.kind].throttles.Add(1)
	l.totals[a.kind].micros.Add(d.Microseconds())
}

// Connect counts a new connection, and returns how long it must wait, which is at most one window. If that is not
// enough, it is not counted, and is to be closed after the wait.
func (l *Limiter) Connect(ip string) (wait time.Duration, admitted bool) {
	a := l.accountOf(Connections, Client{IP: ip})
	if a == nil {
		return 0, true
	}

	now := l.cfg.Clock.Mono()
	before, _, admitted := a.charge(1, now, a.window.Size)
	wait = before.endingBy(now + a.window.Size).left(now)
	if wait > 0 {
		l.count(a, wait, now+wait)
	}
	return wait, admitted
}

// Usage is one account at a moment. Amounts are in the unit of the quota.
type Usage struct {
	Kind        Kind
	Shared      Entity // whose it is; an empty client id is a name here
	Quota, Rate float64
	Throttled   bool          // within the span of the window
	Throttles   int64         // since the account was opened
	Time        time.Duration // of those, summed over connections
}

// Usages lists the accounts: the throttled ones first, then by the share of their quota that they use.
func (l *Limiter) Usages() []Usage {
	l.mu.Lock()
	now, all := l.cfg.Clock.Mono(), make([]Usage, 0, len(l.accounts))
	for _, a := range l.accounts {
		all = append(all, a.usage(now))
	}
	l.mu.Unlock()

	slices.SortFunc(all, Usage.Compare)
	return all
}

// Compare orders as Usages does.
func (u Usage) Compare(o Usage) int {
	switch {
	case u.Throttled && !o.Throttled:
		return -1
	case o.Throttled && !u.Throttled:
		return 1
	}
	return cmp.Or(cmp.Compare(o.Rate/o.Quota, u.Rate/u.Quota), cmp.Compare(u.Kind, o.Kind),
		strings.Compare(u.Shared.User.Text, o.Shared.User.Text), strings.Compare(u.Shared.Client.Text, o.Shared.Client.Text),
		strings.Compare(u.Shared.IP.Text, o.Shared.IP.Text))
}

func (a *account) usage(now time.Duration) Usage {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.advance(now)

	// recent fades exponentially, so it holds the use of less than a span while the account is young. Dividing by what it
	// does cover gives the rate.
	span := a.window.Span()
	covered := span.Seconds() * (1 - math.Exp(-max(now-a.opened, a.window.Size).Seconds()/span.Seconds()))
	return Usage{Kind: a.kind, Shared: a.shared, Quota: a.rate, Rate: a.recent / covered,
		Throttled: a.throttles > 0 && now < a.throttledUntil+span, Throttles: a.throttles, Time: a.throttled}
}

// Totals returns how often, and for how long in all, this node has throttled by quotas of a kind.
func (l *Limiter) Totals(k Kind) (throttles int64, seconds float64) {
	return l.totals[k].throttles.Load(), float64(l.totals[k].micros.Load()) / 1e6
}
