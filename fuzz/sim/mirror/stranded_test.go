package mirror

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/batch"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/takeover"
	"sekali/internal/mirror/target"
	"sekali/internal/testkit"
)

// rejecting returns a client whose appends of the value "rejected" to a topic arrive damaged.
func (s *site) rejecting(topic string) *target.Client {
	topics, err := s.c.Topics(s.t.Context())
	must(s.t, err)
	id, journalID := topics[topic].ID, topics[journalTopic].ID
	return s.asTarget(s.t, func(key kmsg.Key, frame []byte) bool {
		i := bytes.Index(frame, []byte("rejected"))
		if key == kmsg.Produce && i >= 0 && bytes.Contains(frame, id[:]) && !bytes.Contains(frame, journalID[:]) {
			frame[i]++
		}
		return true
	})
}

func (s *site) wantKept(want ...string) {
	s.t.Helper()
	var kept []string
	for _, topic := range s.keptTopics() {
		kept = append(kept, s.values(topic)...)
	}
	if slices.Sort(kept); !slices.Equal(kept, want) {
		s.t.Fatalf("M17: %q is kept, want %q", kept, want)
	}
}

func (p *pair) awaitFailedAndKept() {
	p.t.Helper()
	p.await("a failed topic that holds nothing", func(s *journal.State) bool {
		a := s.Topics[0]
		return a.Failed != "" && a.Partitions[0].End == a.Partitions[0].Stored
	})
}

func TestMirrorKeepsRejectedBatches(t *testing.T) {
	p := newPair(t, "a")
	p.copyAll(mirror.Options{})
	p.from.write("a", "rejected")
	p.run(mirror.Options{Target: p.to.rejecting("a")})
	p.awaitFailedAndKept()
	p.wantRisk("M17", "the target rejected the batches")
	p.to.wantKept("rejected")
}

func TestPromotionKeepsRejectedBatches(t *testing.T) {
	t.Parallel()
	p, j, s := unfinishedCut(t)
	holdCommits(t, j, s, "rejected")
	s.Topics[0].Partitions[0].Limit = 6
	must(t, j.Save(t.Context(), s))
	c := p.to.rejecting("a")
	_, err := takeover.Promote(t.Context(), c, name, false)
	if wantError(t, "M17", err, "a-0 lacks offsets 1 to 5"); !errors.Is(err, takeover.ErrTorn) {
		t.Fatal("M17:", err)
	}
	plan, err := takeover.Promote(t.Context(), c, name, true)
	must(t, err)
	p.to.wantValues("M17", plan.Overridden[0].KeptIn, "in", "out", "rejected")
	p.to.wantValues("M3", "b", "in")
}

// shortenedCopy is a stopped mirror whose partition has lost the offsets 3 and 4, and whose journal holds a commit
// behind them.
func shortenedCopy(t *testing.T) *pair {
	p, _ := newCopiedPair(t)
	j, s, err := journal.Take(t.Context(), p.to.c, name, false)
	must(t, errors.Join(err, standby.Claim(t.Context(), p.to.c, j), j.Save(t.Context(), s)))
	must(t, appendAs(t.Context(), j, "a", 2, data(2, 7, 0, "of unknown outcome")))
	a := &s.Topics[0].Partitions[0]
	a.End, a.Stored = 5, 5
	a.From = holdCommits(t, j, s, "stranded")
	must(t, j.Save(t.Context(), s))
	return p
}

func TestMirrorKeepsBatchesBehindLostRecords(t *testing.T) {
	p := shortenedCopy(t)
	p.run(mirror.Options{})
	p.awaitFailedAndKept()
	p.wantRisk("M17", "a-0 ends at offset 3 on the target, which had acknowledged 5")
	p.to.wantKept("stranded")
}

func TestPromotionKeepsBatchesBehindLostRecords(t *testing.T) {
	p := shortenedCopy(t)
	preview, err := takeover.Preview(t.Context(), p.to.c, name)
	must(t, err)
	if plan := p.promote(); !slices.Equal(plan.Overridden, preview.Overridden) {
		t.Errorf("M17: it kept %+v after a preview of %+v", plan.Overridden, preview.Overridden)
	}
	p.to.wantKept("stranded")
}

// The outcome of the open transaction is in the gap, so the producer's next marker must not decide it.
func TestPromotionKeepsRecordsBehindAGap(t *testing.T) {
	p := newPair(t, "a")
	w, err := p.from.DB().Writer(t.Context(), "writer")
	must(t, err)
	err = w.Transact(t.Context(), func(tx *sekali.Tx) error {
		_, err := tx.Append(t.Context(), "a", record(0, "aborted"))
		must(t, err)
		p.copyAll(mirror.Options{})
		return errAbort
	})
	wantError(t, "the setup", err, errAbort.Error())
	p.from.transact("behind", "a")
	p.from.purge("a", 2)
	m := p.run(p.withoutCuts())
	p.awaitStored("a")
	m.stop()
	preview, err := takeover.Preview(t.Context(), p.to.c, name)
	must(t, err)
	if plan := p.promote(); len(plan.Notes) > 0 || !slices.Equal(plan.Overridden, preview.Overridden) {
		t.Errorf("M17: it did %+v after a preview of %+v", plan, preview)
	}
	p.to.wantKept("behind")
}

// Two partitions have failed an append. One is mended, and then the journal fails a read for the other.
func TestJournalFailsBetweenTwoMendedPartitions(t *testing.T) {
	p := newPair(t, "a", "b")
	p.copyAll(mirror.Options{})
	topics, err := p.to.c.Topics(t.Context())
	must(t, err)
	var offline, unreadable atomic.Bool
	var failedReads atomic.Int32
	failReads := p.to.onFetch(journalTopic, func(_ string, v batch.View) ([]byte, int16) {
		if unreadable.Load() && strings.Contains(string(v), "second") {
			return nil, kerr.NotLeaderForPartition.Code
		}
		return v, 0
	})
	p.run(mirror.Options{Target: proxy(func(addr string, resp kmsg.Response) {
		switch failReads(addr, resp); r := resp.(type) {
		case *kmsg.FetchResponse:
			if len(r.Topics) > 0 && r.Topics[0].Partitions[0].ErrorCode != 0 {
				failedReads.Add(1)
			}
		case *kmsg.ProduceResponse:
			for _, topic := range r.Topics {
				if offline.Load() && topic.TopicID != topics[journalTopic].ID {
					topic.Partitions[0] = kmsg.ProduceResponseTopicPartition{ErrorCode: kerr.RequestTimedOut.Code}
				}
			}
		}
	}).target(p.to)})
	p.catchUp()
	offline.Store(true)
	p.from.write("a", "first")
	p.awaitStored("a")
	p.from.write("b", "second")
	p.awaitStored("b")
	unreadable.Store(true)
	offline.Store(false)
	p.await("the mending of a", func(s *journal.State) bool { return s.Topics[0].Partitions[0].End == 1 })
	testkit.Eventually(t, "a failed read", func() bool { return failedReads.Load() > 0 })
	unreadable.Store(false)
	p.from.write("a", "third")
	p.catchUp()
	p.wantSame("a", "b")
}
