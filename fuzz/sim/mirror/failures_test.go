package mirror

import (
	"bytes"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/batch"
	"sekali/internal/mirror"
	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/takeover"
	"sekali/internal/mirror/target"
	"sekali/internal/testkit"
	"sekali/sekalitest"
)

// withoutCuts are the options of a mirror to which the source's transaction log is offline.
func (p *pair) withoutCuts() mirror.Options { return p.withoutEndsOf(cut.StateTopic) }

// withoutEndsOf are the options of a mirror whose source lists no offsets of this topic.
func (p *pair) withoutEndsOf(topic string) mirror.Options {
	return mirror.Options{Source: p.from.asSource(p.t, func(key kmsg.Key, frame []byte) bool {
		if i := bytes.Index(frame, []byte(topic)); key == kmsg.ListOffsets && i >= 0 {
			frame[i] = 'x'
		}
		return true
	})}
}

func (p *pair) awaitObstacle(text string) {
	p.t.Helper()
	p.await(text, func(s *journal.State) bool { return strings.Contains(s.Progress.Obstacle, text) })
}

// awaitStored waits until the topics are in their partitions or in the journal.
func (p *pair) awaitStored(topics ...string) {
	p.t.Helper()
	for _, topic := range topics {
		end := p.from.bounds(topic).End
		p.await("the copy of "+topic, func(s *journal.State) bool {
			return slices.ContainsFunc(s.Topics, func(t journal.Topic) bool {
				last := batch.View(t.Partitions[0].Last) // it is set together with the counters
				return t.Name == topic && last != nil && last.LastOffset() == end-1
			})
		})
	}
}

func TestOfflineSourcePartition(t *testing.T) {
	p := newPair(t, "a", "plain")
	p.from.transact("1", "a")
	p.copyAll(mirror.Options{})
	m := p.run(p.withoutCuts())
	noise := make([]byte, 600<<10)
	_, _ = rand.Read(noise)
	w, err := p.from.DB().Writer(t.Context(), "large")
	must(t, err)
	for range 10 { // more than a page of the journal
		must(t, w.Transact(t.Context(), func(tx *sekali.Tx) error {
			_, err := tx.Append(t.Context(), "a", sekali.Record{Key: noise, Value: []byte("2")})
			return err
		}))
	}
	p.from.write("plain", "waits")
	p.awaitStored("a", "plain")
	p.awaitObstacle(cut.StateTopic)
	p.to.wantValues("M3", "a", "1")
	p.to.wantValues("M15", "plain")
	m.stop()

	p.run(mirror.Options{})
	if st := p.catchUp(); st.CopiedOffsets != 23 {
		t.Fatalf("%d offsets were fetched, want each of 23 once", st.CopiedOffsets)
	}
	p.to.wantValues("M3", "a", p.from.values("a")...)
	p.wantSame("plain")
	p.await("a short journal", func(s *journal.State) bool { return s.Progress.JournalBytes < 100<<10 })
	if size := len(p.to.batches(target.JournalTopic(name))); size > 500<<10 {
		t.Fatalf("the journal still has %d bytes", size)
	}
}

func TestOfflineTargetPartition(t *testing.T) {
	p := newPair(t, "offline", "plain")
	p.copyAll(mirror.Options{})
	topics, err := p.to.c.Topics(t.Context())
	must(t, err)
	var offline atomic.Bool
	offline.Store(true)
	id := topics["offline"].ID
	p.run(mirror.Options{Target: p.to.asTarget(t, func(key kmsg.Key, frame []byte) bool {
		journalID := topics[target.JournalTopic(name)].ID
		if i := bytes.Index(frame, id[:]); key == kmsg.Produce && i >= 0 && offline.Load() &&
			!bytes.Contains(frame, journalID[:]) {
			frame[i]++
		}
		return true
	})})
	for _, value := range []string{"at the start", "while it runs"} {
		offline.Store(true)
		p.from.write("offline", value)
		p.awaitObstacle("target partition offline-0")
		p.from.write("plain", value)
		p.awaitStored("plain")
		p.wantSame("plain")
		offline.Store(false)
		p.catchUp()
		p.wantSame("offline")
	}
}

func TestRestartsOfBothSides(t *testing.T) {
	p := newPair(t, "a")
	p.from.transact("1", "a")
	p.from.Kill()
	m := p.run(mirror.Options{})
	for _, s := range []*site{p.from, p.to, p.from} {
		s.PowerCut()
		s.Restart()
		p.from.transact("2", "a")
		p.catchUp()
	}
	p.wantSame("a")
	p.from.Kill()
	p.promote()
	must(t, m.exit())
}

func TestLogStart(t *testing.T) {
	p := newPair(t, "a")
	_, err := p.from.DB().Append(t.Context(), "a", record(0, "0"), record(0, "1"), record(0, "2"))
	must(t, err)
	p.from.transact("3", "a")
	p.from.commit("g", "a", 2)
	p.from.purge("a", 1)
	for range 2 { // a resumed copy does not take its position for the start
		p.copyAll(mirror.Options{})
		p.to.wantValues("M9", "a", "1", "2", "3")
	}
	p.from.purge("a", 2)
	p.copyAll(mirror.Options{}) // an idle one moves it
	p.to.wantValues("M9", "a", "2", "3")

	p.from.purge("a", 5)
	p.from.write("a", "5")
	p.run(p.withoutRounds())
	p.awaitStored("a")
	plan := p.promote() // the groups of the cut may need what was purged after it
	p.to.wantValues("M9", "a", "2", "3")
	p.to.wantValues("M17", plan.Overridden[0].KeptIn, "5")
}

func TestOvertakenByTheLogStart(t *testing.T) {
	p := newPair(t, "a")
	p.from.write("a", "old")
	w, err := p.from.DB().Writer(t.Context(), "open at the gap")
	must(t, err)
	must(t, w.Transact(t.Context(), func(tx *sekali.Tx) error {
		_, err := tx.Append(t.Context(), "a", record(0, "open"))
		p.copyAll(mirror.Options{})
		return err
	}))
	p.from.write("a", "purged", "new")
	p.from.purge("a", 4)
	m := p.run(p.withoutCuts())
	p.awaitStored("a")
	p.to.wantValues("M9", "a", "old")
	m.stop()
	if st := p.copyAll(mirror.Options{}); st.SkippedOffsets != 2 || len(st.Problems) > 0 {
		t.Fatalf("%+v", st)
	}
	p.to.wantValues("M7", "a", "new")
}

func TestSourceLostBeforeTheFirstCut(t *testing.T) {
	p := newPair(t, "a")
	p.from.transact("1", "a")
	p.from.commit("g", "a", 1)
	p.from.commit("ahead", "a", 50)
	p.run(p.withoutCuts())
	p.awaitStored("a")
	p.wantSame("a") // the first copy does not pass through the journal
	p.await("the offsets", func(s *journal.State) bool { return len(s.Offsets) == 2 })
	p.from.Kill()
	p.wantRisk("M3", "no cut")
	_, err := takeover.Promote(t.Context(), p.to.c, name, true)
	must(t, err)
	p.to.wantOffset("M11", "g", "a", 1)
	p.to.wantOffset("M11", "ahead", "a", 2)
}

func TestGroupOffsets(t *testing.T) {
	p := newPair(t, "a")
	p.from.write("a", "0", "1", "2")
	for _, group := range []string{"back", "deleted", "busy"} {
		p.from.commit(group, "a", 2)
	}
	p.copyAll(mirror.Options{})
	member, err := kgo.NewClient(append(p.to.options(nil),
		kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("a"), kgo.DisableAutoCommit())...)
	must(t, err)
	defer member.Close()
	must(t, member.PollFetches(t.Context()).Err())
	p.from.commit("back", "a", 1)
	p.from.commit("busy", "a", 3)
	_, err = p.from.admin.DeleteGroup(t.Context(), "deleted")
	must(t, err)
	if st := p.copyAll(mirror.Options{}); !slices.Equal(st.BusyGroups, []string{"busy"}) {
		t.Fatalf("M11: %+v", st)
	}
	p.to.wantOffset("M11", "back", "a", 1)
	p.to.wantOffset("M11", "deleted", "a", -1)
	p.wantBlocker(p.to.c, `group "busy" has members`)
	if _, err := takeover.Promote(t.Context(), p.to.c, name, true); !errors.Is(err, target.ErrGroupBusy) {
		t.Fatal("M11: a promotion beside a running group:", err)
	}
	p.copyAll(mirror.Options{ExcludeGroups: "bu.*"})
	p.promote()
	p.to.wantOffset("M11", "busy", "a", 2)
}

func TestMessageIDsTurnedOnJustBeforeTheLoss(t *testing.T) {
	p := newPair(t, "a")
	p.run(mirror.Options{})
	p.catchUp()
	window := []kadm.AlterConfig{{Name: "sekali.dedup.window.ms", Value: new("3600000")}}
	_, err := p.from.admin.AlterTopicConfigs(t.Context(), window, "a")
	must(t, err)
	payment := sekali.Record{ID: "1", Value: []byte("paid")}
	_, err = p.from.DB().Append(t.Context(), "a", payment)
	must(t, err)
	p.catchUp()
	p.from.Kill()
	p.promote()
	_, err = p.to.DB().Append(t.Context(), "a", payment)
	must(t, err)
	p.to.wantValues("M13", "a", "paid")
}

func TestJournalDeleted(t *testing.T) {
	for when, want := range map[string]error{"after a takeover": nil, "without one": journal.ErrNoMirror} {
		t.Run(when, func(t *testing.T) {
			p := newPair(t, "a")
			var down atomic.Bool
			m := p.run(mirror.Options{Target: p.to.asTarget(t, func(kmsg.Key, []byte) bool { return !down.Load() })})
			p.catchUp()
			if down.Store(true); want == nil {
				p.promote()
			} else {
				p.to.delete("a")
			}
			deleted, err := p.to.admin.DeleteTopic(t.Context(), target.JournalTopic(name))
			must(t, errors.Join(err, deleted.Err))
			down.Store(false)
			if err := m.exit(); !errors.Is(err, want) {
				t.Fatalf("the mirror ended with %v, want %v", err, want)
			}
		})
	}
}

func TestACLsPrecedeRecords(t *testing.T) {
	t.Parallel()
	guarded := []sekalitest.Option{
		sekalitest.Set("authorizer.class.name", "acl"), sekalitest.Set("super.users", "User:ANONYMOUS"),
	}
	p := &pair{t, newSite(t, append(guarded, sekalitest.Topic("a", 1))...), newSite(t, guarded...)}
	p.from.write("a", "secret")
	_, err := p.from.admin.CreateACLs(t.Context(), kadm.NewACLs().Topics("a").Deny("User:eve").
		Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	must(t, err)
	wantError(t, "M13", (&pair{t, p.from, newSite(t)}).run(mirror.Options{}).exit(), "--no-acls")
	var attempts atomic.Int32
	m := p.run(mirror.Options{Target: p.to.asTarget(t, func(key kmsg.Key, _ []byte) bool {
		return key != kmsg.CreateACLs || attempts.Add(1) == 0
	})})
	testkit.Eventually(t, "several attempts", func() bool { return attempts.Load() > 5 })
	m.stop()
	p.to.wantValues("M13", "a")
	p.copyAll(mirror.Options{})
	p.wantSame("a")
}
