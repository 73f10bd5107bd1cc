package quota

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
)

const mib = 1 << 20

func limiter(clk clock.Clock, changes ...Change) *Limiter {
	w := Window{time.Second, 11}
	l := NewLimiter(Config{Clock: clk, Window: w, Mutations: w})
	l.Set(tableOf(changes...))
	return l
}

func session(l *Limiter, id string) *Session {
	s := l.NewSession(false)
	s.Identify("u", []byte(id))
	return s
}

// flood runs connections of one user for 30 s in a bubble, and returns the bytes that each has moved.
func flood(t *testing.T, k Kind, conns int, step func(l *Limiter, s **Session, stop chan struct{}) int) []int {
	l := limiter(clock.Real(), change(t, "user=u", set(k, mib)))
	stop, moved := make(chan struct{}), make([]int, conns)
	var all sync.WaitGroup
	for i := range conns {
		all.Go(func() {
			s := session(l, fmt.Sprint(i))
			for clock.SleepUnless(l.cfg.Clock, time.Duration(i+1)*time.Millisecond, stop) {
				moved[i] += step(l, &s, stop)
			}
		})
	}
	time.Sleep(30 * time.Second)
	close(stop)
	all.Wait()
	return moved
}

func TestRateOverThirtySeconds(t *testing.T) {
	for _, k := range []Kind{Produce, Fetch} {
		for _, conns := range []int{1, 8} {
			for _, client := range []string{"obeys", "ignores", "reconnects"} {
				step := func(l *Limiter, s **Session, stop chan struct{}) (moved int) {
					var ms int32
					if k == Produce && (*s).Admit(mib/2, stop) {
						moved, ms = mib/2, (*s).Throttle(true)
					} else if k == Fetch && (*s).Admit(0, stop) {
						var send bool
						if send, ms = (*s).Fetched((*s).FetchLimit(50 * mib)); send {
							moved = (*s).FetchLimit(50 * mib)
						}
					}
					switch client {
					case "obeys":
						clock.SleepUnless(l.cfg.Clock, time.Duration(ms)*time.Millisecond, stop)
					case "reconnects":
						(*s).Close()
						*s = session(l, "")
					}
					return moved
				}
				synctest.Test(t, func(t *testing.T) {
					moved, total := flood(t, k, conns, step), 0
					for _, n := range moved {
						total += n
					}
					if share := float64(total) / (30 * mib); share < 0.97 || share > 1.07 {
						t.Errorf("%s, %d connections, %s: %.3f of the quota", k, conns, client, share)
					}
					for i, n := range moved {
						if n < total/conns/2 && client != "reconnects" {
							t.Errorf("%s, %s: connection %d starves: %v", k, client, i, moved)
						}
					}
				})
			}
		}
	}
}

func TestABurstIsPaced(t *testing.T) {
	for _, c := range []struct {
		rate, size int
		want       time.Duration // until the ninth request is admitted
	}{
		{100 * mib, mib, 19 * time.Millisecond}, // four times the rate
		{5 * mib, mib / 2, 124 * time.Millisecond},
		{10_000, 1000, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := limiter(clock.Real(), change(t, "user", set(Produce, float64(c.rate))))
			began := time.Now()
			for i := range 9 {
				s := session(l, fmt.Sprint(i))
				if s.Admit(c.size, nil); s.Throttle(true) != 0 {
					t.Errorf("%+v: request %d is throttled within the burst", c, i)
				}
			}
			if took := time.Since(began); took != c.want {
				t.Errorf("%+v: took %v", c, took)
			}
		})
	}
}

func TestWaitsFollowTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := limiter(clock.Real(), change(t, "user", set(Produce, 1000)))
		s, other := session(l, "a"), session(l, "b")
		waited := func(s *Session, produced int, then func()) time.Duration {
			began := time.Now()
			defer time.AfterFunc(time.Second, then).Stop()
			s.Admit(produced, nil)
			return time.Since(began).Round(time.Millisecond)
		}
		if d, ms := waited(s, 101_000, func() {}), s.Throttle(true); d != 0 || ms != 100_000 {
			t.Fatalf("the first request waited %v and is throttled for %d ms", d, ms)
		}
		if d := waited(other, 0, func() {}); d != 0 {
			t.Errorf("a heartbeat on another connection waited %v", d)
		}
		if d := waited(other, 1000, func() {}); d != 11*time.Second {
			t.Errorf("a Produce on another connection waited %v", d)
		}
		raise := func() { l.Set(tableOf(change(t, "user=u", set(Produce, 11_000)))) }
		if d := waited(s, 0, raise); d != 9*time.Second { // 88,000 bytes are left after a second
			t.Errorf("with a raised quota it waited %v", d)
		}
		s.Admit(mib, nil)
		if d := waited(s, 0, func() { l.Set(&Table{}) }); d != time.Second || l.Active() || s.Identify("u", nil) {
			t.Errorf("with the quota deleted it waited %v", d)
		}
	})
}

func TestUnreadProduceIsRefunded(t *testing.T) {
	s, closed := session(limiter(clock.NewSim(0), change(t, "user", set(Produce, 1000))), "a"), make(chan struct{})
	close(closed)
	if !s.Admit(3000, closed) || s.Admit(mib, closed) {
		t.Fatal("only the second request has to wait")
	}
	if ms := session(s.l, "b").Throttle(true); ms != 2000 {
		t.Errorf("the user is throttled for %d ms", ms)
	}
}

func TestAdvisorySessionIsChargedAndNeverWaits(t *testing.T) {
	l := limiter(clock.NewSim(0), change(t, "user", set(Produce, 1000), set(Fetch, 1000)))
	s := l.NewSession(true)
	s.Identify("u", nil)
	for _, want := range []int32{2000, 5000} {
		s.Admit(3000, nil)
		if send, ms := s.Fetched(3000); !send || ms != want || s.Throttle(true) != want {
			t.Errorf("sent %v, %d ms, want %d", send, ms, want)
		}
	}
	if send, ms := session(l, "").Fetched(1); send || ms != 5000 {
		t.Errorf("the user's consumer: sent %v, %d ms", send, ms)
	}
}

func TestRequestTime(t *testing.T) {
	clk := clock.NewSim(0)
	s := session(limiter(clk, change(t, "client-id", set(Request, 10))), "c")
	work := func(d, allowance time.Duration) int32 {
		s.Begin(allowance)
		clk.Advance(d)
		defer s.End()
		return s.Throttle(false)
	}
	if ms := work(time.Minute, time.Millisecond); ms != 0 {
		t.Errorf("a request that waited: %d ms", ms)
	}
	if ms := work(150*time.Millisecond, time.Hour); ms != 500 {
		t.Errorf("150 ms at 10 %%: %d ms", ms)
	}
	if ms := work(900*time.Millisecond, time.Hour); ms != 1000 {
		t.Errorf("past one window: %d ms", ms)
	}
}

func TestMutations(t *testing.T) {
	clk := clock.NewSim(0)
	s := session(limiter(clk, change(t, "user", set(Mutation, 2))), "c")
	for i, x := range []struct {
		after      time.Duration
		n          int
		strict, ok bool
		ms         int32
	}{
		{0, 22, true, true, 0}, {0, 10, true, true, 0}, {time.Second, 1, true, false, 4000},
		{0, 2, false, true, 5000}, {5 * time.Second, 1, true, true, 0},
	} {
		clk.Advance(x.after)
		if ok, ms := s.Mutate(x.n, x.strict), s.Throttle(false); ok != x.ok || ms != x.ms {
			t.Errorf("step %d: %v, %d ms", i, ok, ms)
		}
	}
}

func TestConnections(t *testing.T) {
	clk := clock.NewSim(0)
	l := limiter(clk, change(t, "ip", set(Connections, 2)))
	connect := func(ip string, n int) (got []string) {
		for range n {
			got = append(got, fmt.Sprint(l.Connect(ip)))
		}
		return got
	}
	if got := strings.Join(connect("a", 7), ","); got != "0s true,0s true,0s true,500ms true,1s true,1s false,1s false" {
		t.Error(got)
	}
	clk.Advance(1500 * time.Millisecond)
	if a, b := connect("a", 1)[0], connect("b", 1)[0]; a != "0s true" || b != a {
		t.Errorf("later %s, another address %s", a, b)
	}
}

func TestAccountsAreBoundedAndExpire(t *testing.T) {
	clk := clock.NewSim(0)
	l := limiter(clk, change(t, "client-id", set(Produce, 100)), change(t, "client-id=named", set(Produce, 100)))
	for i := range accountsMax + 500 {
		s := l.NewSession(true)
		s.Identify("u", []byte(fmt.Sprint(i)))
		s.Admit(100, nil)
	}
	named := session(l, "named")
	l.Set(l.table)
	all := l.Usages()
	if u := all[0]; len(all) != accountsMax+2 || !u.Throttled || u.Shared.Client.Text != overflowName || all[1].Throttled {
		t.Fatalf("%d accounts, first %+v", len(all), u)
	}
	clk.Advance(12 * time.Second)
	if l.Sweep(); len(l.Usages()) != 1 {
		t.Fatalf("%d accounts besides the one in debt", len(l.Usages())-1)
	}
	named.Identify("u", []byte("named"))
	named.Admit(300, nil)
	if ms := session(l, "named").Throttle(true); ms != 2000 {
		t.Errorf("after its account expired, a connection no longer shares it: %d ms", ms)
	}
	clk.Advance(idleMax)
	if l.Sweep(); len(l.Usages()) != 0 {
		t.Errorf("left: %+v", l.Usages())
	}
}

func TestUsageAndTotals(t *testing.T) {
	clk := clock.NewSim(0)
	l := limiter(clk, change(t, "user", set(Produce, 1000)))
	s := session(l, "c")
	for range 100 {
		clk.Advance(100 * time.Millisecond)
		s.Admit(50, nil)
	}
	if u := l.Usages()[0]; math.Abs(u.Rate-500) > 10 || u.Throttled {
		t.Errorf("%+v", u)
	}
	s.Admit(2950, nil)
	s.Throttle(true)
	if n, seconds := l.Totals(Produce); n != 1 || seconds != 2 || l.Usages()[0].Time != 2*time.Second {
		t.Errorf("%d throttles of %v s", n, seconds)
	}
	if allocs := testing.AllocsPerRun(10, func() {
		clk.Advance(time.Minute)
		s.Identify("u", []byte("c"))
		s.Admit(1, nil)
		s.Throttle(true)
	}); allocs > 0 || l.Usages()[0].Throttled {
		t.Errorf("%v allocations for a request within its quota; %+v", allocs, l.Usages())
	}
}

func TestRefundEndsTheWaitsBehindIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := limiter(clock.Real(), change(t, "user", set(Fetch, 1000)))
		first, gone, behind := session(l, "a"), session(l, "b"), session(l, "c")
		first.Fetched(2000)
		gone.Fetched(50_000)
		if send, ms := behind.Fetched(1000); send || ms != 51_000 {
			t.Fatalf("sent %v, %d ms", send, ms)
		}
		gone.Close()
		began, cancel := time.Now(), make(chan struct{})
		defer time.AfterFunc(time.Hour, func() { close(cancel) }).Stop()
		if behind.Admit(0, cancel); time.Since(began) != 2*time.Second {
			t.Errorf("it waited %v", time.Since(began))
		}
	})
}

func TestLongClientIDsAreDistinctAndKeptShort(t *testing.T) {
	long := strings.Repeat("c", nameMax-1)
	l := limiter(clock.NewSim(0), change(t, "client-id", set(Produce, 100)),
		change(t, "client-id="+long+"a", set(Produce, 1000)))
	for last, want := range map[string]int32{"a": 1000, "b": 19_000, "c": 19_000} {
		s := session(l, long+last)
		s.Admit(2000, nil)
		if l.Set(l.table); s.Throttle(true) != want {
			t.Errorf("...%s is throttled for %d ms, want %d", last, s.Throttle(true), want)
		}
	}
	for _, a := range l.accounts {
		if n := max(len(a.shared.Client.Text), len(a.client.ID)); n > idKept+100 {
			t.Errorf("an account keeps %d bytes of an id", n)
		}
	}
}
