package sekalitest_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front/fronttag"
	"sekali/internal/health/diagnosis"
	"sekali/internal/testkit/bubble"
	"sekali/internal/testkit/slow"
	"sekali/sekalitest"
)

// Three instances meet steady work, slow calls and a night without records. An idle transactional id expires several
// times in each of those phases.
func TestStateStandbysStayQuiet(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for nodes, phase := range map[int]time.Duration{1: 5 * time.Minute, 3: 80 * time.Second} {
		if os.Getenv("SEKALI_SIZE") == "full" {
			phase *= 12
		}
		bubble.Subtest(t, fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			b := newBank(t, 24*time.Hour, sekalitest.Nodes(nodes),
				sekalitest.Set("transactional.id.expiration.ms", fmt.Sprint(phase.Milliseconds()/4)))
			q := newQuiet(b)

			kills := []func(){q.instance(), q.instance(), q.instance()}

			q.spend(time.Minute, 400*time.Millisecond, func() { b.pay(1, b.random.Int32N(2)) })
			q.spend(phase, 5*time.Second, func() { b.pay(1, 0, 1) })
			q.spend(phase, 5*time.Second, func() { b.pay(1, 2) })
			q.spend(phase, 5*time.Second, func() {})

			// Each instance works after the night, whichever had the state before.
			for _, kill := range kills {
				b.pay(1, 0, 1)
				b.balanced()
				q.check()
				kill()
			}

			// The question for a diagnosis does get one when it is due.
			b.pay(1, 0)
			for range 100 {
				time.Sleep(time.Second)
				if cause, _ := q.diagnosis(); cause == diagnosis.NoWorker {
					return
				}
			}
			t.Error("a group without an instance has no diagnosis")
		})
	}
}

// quiet fails the test at a warning of a worker or a node, and at a diagnosis of the group.
type quiet struct {
	*bank
	workers map[*lines]bool // the logs of those that live
	client  *kgo.Client
	atStart string // the nodes' log
}

func newQuiet(b *bank) *quiet {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs()...), kgo.Dialer(b.DialContext))
	b.must(err)
	b.t.Cleanup(client.Close)

	return &quiet{bank: b, workers: map[*lines]bool{}, client: client, atStart: b.Log()}
}

// instance starts a worker whose calls for partition 2 take most of their Timeout.
func (q *quiet) instance() (kill func()) {
	log := &lines{}
	q.log, q.workers[log] = log.warnings(), true
	end := q.work(withState, func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
		if slices.ContainsFunc(in, func(r sekali.Stored) bool { return r.At.Partition == 2 }) {
			time.Sleep(7 * time.Second)
		}
		return book(ctx, tx, in)
	})

	return func() {
		delete(q.workers, log)
		end()
	}
}

// spend repeats a step for some time.
func (q *quiet) spend(total, every time.Duration, step func()) {
	for range total / every {
		step()
		time.Sleep(every)
		q.check()
	}
}

func (q *quiet) check() {
	for log := range q.workers {
		if log.String() != "" {
			q.t.Fatal("a worker warns:", log)
		}
	}
	for line := range strings.Lines(q.Log()) {
		if !strings.Contains(line, "level=INFO") && !strings.Contains(q.atStart, line) {
			q.t.Fatal("a node warns:", line)
		}
	}

	if cause, text := q.diagnosis(); cause != "" {
		q.t.Fatal("the group has a diagnosis:", text)
	}
}

// diagnosis asks as sekali group describe does.
func (q *quiet) diagnosis() (diagnosis.Cause, string) {
	asked := kmsg.OffsetFetchRequestGroup{Group: "g", MemberEpoch: -1}
	fronttag.Mark(&asked.UnknownTags)
	fronttag.AskWhy(&asked.UnknownTags)
	told, err := (&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{asked}}).RequestWith(q.ctx, q.client)
	q.must(err)

	found := fronttag.DiagnosisOf(&told.Groups[0].UnknownTags)
	return diagnosis.Cause(found.Cause), found.Text
}
