package mirror

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror"
	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/sekalitest"
)

// runners is the number of transactional ids in a relay, enough for several coordinators.
const runners = 6

func runner(step int) string { return fmt.Sprint("runner", step%runners) }

// relay lets each runner commit as soon as the one before it has been acknowledged, and then commits the group "after"
// outside the transaction. A runner has its own id, group and output, so no log of the source shows their order.
// It also writes a plain record to "notes" before its commit.
func (s *site) relay(ctx context.Context, steps *atomic.Int64) error {
	db, writers := s.DB(), map[string]*sekali.Writer{}
	for step := 0; ctx.Err() == nil; step++ {
		ctx, id := context.WithoutCancel(ctx), runner(step)
		_, err := db.Append(ctx, "in", record(0, fmt.Sprint(step)))
		if err == nil {
			_, err = db.Append(ctx, "notes", record(0, fmt.Sprint(step)))
		}
		if err == nil && writers[id] == nil {
			writers[id], err = db.Writer(ctx, id)
		}
		if err != nil {
			return err
		}
		from, err := db.Committed(ctx, id, "in")
		if err != nil {
			return err
		}
		err = writers[id].Transact(ctx, func(tx *sekali.Tx) error {
			if _, err := tx.Append(ctx, "out", record(int32(step%runners), fmt.Sprint(step))); err != nil {
				return err
			}
			return tx.Advance(ctx, id, from[0], sekali.Position{Topic: "in", Offset: int64(step + 1)})
		})
		if err == nil {
			err = s.admin.CommitAllOffsets(ctx, "after", at("in", int64(step+1)))
		}
		if err != nil {
			return err
		}
		steps.Add(1)
	}
	return nil
}

func listRequest(frame []byte) (*kmsg.ListOffsetsRequest, error) {
	header := kbin.Reader{Src: frame[6:]}
	req := &kmsg.ListOffsetsRequest{Version: header.Int16()}
	header.Int32()
	header.NullableString()
	kmsg.SkipTags(&header)
	return req, req.ReadFrom(header.Src)
}

// lagBehind lets a relay run on before some of the requests for the ends of the transaction log, so that its nodes are
// seen at different steps. It lets those of a hold pass, since the relay waits for them.
func lagBehind(ctx context.Context, steps *atomic.Int64) hook {
	return func(key kmsg.Key, frame []byte) bool {
		if key != kmsg.ListOffsets || rand.N(3) > 0 {
			return true
		}
		req, err := listRequest(frame)
		if err != nil {
			return false
		}
		if _, held := fronttag.HoldOf(&req.UnknownTags); !held && len(req.Topics) == 1 &&
			req.Topics[0].Topic == cut.StateTopic {
			for until := steps.Load() + runners/2; steps.Load() < until && ctx.Err() == nil; {
				time.Sleep(time.Millisecond)
			}
		}
		return true
	}
}

// relayed returns the number of steps in a cut, and demands that none is missing below the last.
func relayed(t *testing.T, s *journal.State) (steps int) {
	t.Helper()
	offsets := map[string]int{}
	for _, o := range s.Offsets {
		offsets[string(o.Group)], steps = int(o.Offset), max(steps, int(o.Offset))
	}
	for step := max(steps-runners, 0); step < steps; step++ {
		if offsets[runner(step)] != step+1 {
			t.Fatalf("M15: the cut lacks step %d: %v", step, offsets)
		}
	}
	for _, topic := range s.Topics {
		if topic.Name == "notes" && topic.Partitions[0].Limit < int64(steps) {
			t.Fatalf("M15: the cut has %d steps, and %d of their plain records", steps, topic.Partitions[0].Limit)
		}
	}
	return steps
}

func TestRelayOfCommits(t *testing.T) {
	t.Parallel()
	from := newSite(t, sekalitest.Nodes(3), sekalitest.Topic("in", 1), sekalitest.Topic("notes", 1),
		sekalitest.Topic("out", runners))
	p := &pair{t, from, newSite(t)}
	ctx, stop := context.WithCancel(t.Context())
	var done atomic.Int64
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() {
		if err := from.relay(ctx, &done); err != nil {
			t.Error(err)
		}
	})
	m := p.run(mirror.Options{Source: from.asSource(t, lagBehind(ctx, &done))})
	steps := 0
	for range *writesMax / 10 {
		before := steps
		p.await("a cut with more steps", func(s *journal.State) bool {
			if s.Cut != nil {
				steps = relayed(t, s)
			}
			return steps > before
		})
	}
	m.stop()
	p.promote()
	outputs := map[string]bool{}
	for _, value := range p.to.values("out") {
		outputs[value] = true
	}
	if notes := len(p.to.values("notes")); notes < len(outputs) {
		t.Fatalf("M15: the promotion has %d steps, and %d of their plain records", len(outputs), notes)
	}
	for step := range max(steps, len(outputs)) {
		if !outputs[fmt.Sprint(step)] {
			t.Fatalf("M15: the promotion has dropped step %d of %d", step, len(outputs))
		}
	}
}
