package mirror

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/status"
	"sekali/internal/mirror/takeover"
	"sekali/internal/testkit/slow"
	"sekali/sekalitest"
)

var (
	writesMax = flag.Int("writes", 70, "stop the mirror after up to so many writes")
	stride    = flag.Int("stride", 31, "the distance between those stops; 1 tries each")
)

// busy runs the loop on a source until the returned function is called. The hook delays ListOffsets at random, so that
// transactions commit between the ends that one round reads from different nodes.
func busy(t *testing.T, l *loop) (skew hook, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for stage := range stages {
		wg.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(rand.N(interval / 2)) {
				outcome := []error{errAbort, nil, nil, nil}[rand.N(4)]
				if err := l.step(context.WithoutCancel(ctx), stage, outcome); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	stop = func() {
		cancel()
		wg.Wait()
	}
	t.Cleanup(stop)
	return func(key kmsg.Key, frame []byte) bool {
		if key == kmsg.ListOffsets && bytes.Contains(frame, []byte(stages[1])) {
			time.Sleep(rand.N(interval / 2))
		}
		return true
	}, stop
}

// runFor runs a mirror that dies after a number of writes.
func (p *pair) runFor(writes int, skew hook) {
	ctx, die := context.WithCancel(p.t.Context())
	defer die()
	o := mirror.Options{Source: p.from.asSource(p.t, skew), Target: p.to.asTarget(p.t, dieAfter(writes, die))}
	if err := p.runUntil(ctx, o).exit(); !errors.Is(err, context.Canceled) {
		p.t.Fatal(err)
	}
}

// The mirror dies after each number of writes twice: in its first copy, and after a restart with a cut.
func TestPromotionAfterEveryWrite(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	var stops, committed, aborted int
	for writes := *stride - 1; writes <= *writesMax && !t.Failed(); writes += *stride {
		t.Run(fmt.Sprint(writes), func(t *testing.T) {
			p := &pair{t, newSite(t, append(loopTopics(), sekalitest.Nodes(3))...), newSite(t)}
			l := newLoop(p.from)
			must(t, l.step(t.Context(), 0, nil))
			skew, stop := busy(t, l)
			p.runFor(writes, skew)
			if st, err := status.Read(t.Context(), p.to.c, name); err != nil || st.CutTime.IsZero() || writes%2 == 0 {
				p.copyAll(mirror.Options{})
				p.runFor(writes, skew)
			}
			stop()
			p.from.Kill()
			plan, err := takeover.Promote(t.Context(), p.to.c, name, false)
			if err != nil || p.to.finishLoop("M3") == 0 {
				t.Fatalf("M3: the cut does not hold: %v", err)
			}
			stops++
			for _, ended := range plan.Transactions {
				if ended.Commit {
					committed++
				} else {
					aborted++
				}
			}
		})
	}
	t.Logf("%d promotions committed %d open transactions and aborted %d", stops, committed, aborted)
}

func TestLostResponsesAndLeadersOfTheTarget(t *testing.T) {
	t.Parallel()
	p := &pair{t, newSite(t, loopTopics()...), newSite(t, sekalitest.Nodes(3))}
	l := newLoop(p.from)
	must(t, l.step(t.Context(), 0, nil))
	_, stop := busy(t, l)
	for _, key := range []kmsg.Key{kmsg.CreateTopics, kmsg.IncrementalAlterConfigs, kmsg.OffsetCommit} {
		p.to.Inject(sekalitest.Rule{Request: key, Do: sekalitest.LoseAnswer})
	}
	m := p.run(mirror.Options{})
	p.await("a group offset", func(s *journal.State) bool { return len(s.Offsets) > 0 })
	for _, topic := range []string{"in", "__mirror." + name} {
		p.to.Inject(sekalitest.Rule{Topic: topic, Times: 3, Do: sekalitest.LoseAnswer}).Wait()
	}
	p.to.Inject(sekalitest.Rule{Topic: "first", Do: sekalitest.KillAfter}).Wait()
	stop()
	p.to.Restart()
	p.catchUp()
	p.wantSame("in", "first")
	must(t, p.switchOver())
	must(t, m.exit())
	if p.to.finishLoop("M2"); !slices.Equal(p.to.values("in"), p.from.values("in")) {
		t.Fatal("the switch lost inputs")
	}
}
