package mirror

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/mirror"
	"sekali/internal/mirror/takeover"
)

func TestSwitchAndTheWayBack(t *testing.T) {
	p := newPair(t, "a", "b", "empty")
	p.from.write("a", "1")
	m := p.run(mirror.Options{})
	p.catchUp()
	p.from.transact("2", "a", "b")
	p.from.commit("g", "a", 2)
	if st := p.catchUp(); len(st.Problems) > 0 || st.Lag != 0 || st.CopiedOffsets != 5 || st.SecondsLeft != 0 {
		t.Fatalf("%+v", st)
	}
	p.wantSame("a", "b")
	must(t, p.switchOver())
	must(t, m.exit())
	must(t, p.switchOver())
	must(t, p.run(mirror.Options{}).exit())
	p.to.wantOffset("M11", "g", "a", 2)
	p.to.transact("3", "a", "b")
	p.to.commit("g", "a", 5)

	back := &pair{t, p.to, p.from}
	back.run(mirror.Options{Adopt: true})
	back.catchUp()
	back.wantSame("a", "b")
	must(t, back.switchOver())
	p.from.transact("4", "a")
	p.from.wantValues("M7", "a", "1", "2", "3", "4")
	p.from.wantOffset("M11", "g", "a", 5)
}

func TestSwitchNamesTheWriters(t *testing.T) {
	p := newPair(t, "a")
	p.run(mirror.Options{})
	p.catchUp()
	w, err := p.from.DB().Writer(t.Context(), "teller")
	must(t, err)
	must(t, w.Transact(t.Context(), func(tx *sekali.Tx) error {
		_, err := tx.Append(t.Context(), "a", record(0, "1"))
		p.wantSwitchWaits(0, `transactional id "teller" writes to a; a-0 has an open transaction`)
		o := takeover.SwitchOptions{Timeout: interval}
		_, refused := takeover.Switch(t.Context(), p.from.asSource(t, nil), p.to.c, name, o)
		if !errors.Is(refused, takeover.ErrNotQuiet) {
			t.Error(refused)
		}
		return err
	}))
	stop := p.from.keepCommitting(1)
	p.wantSwitchWaits(time.Hour, `group "g" commits offsets`)
	stop()

	// An idle consumer does not stop a switch, and a new setting is waited for.
	p.from.commit("g", "a", 1)
	defer p.from.keepCommitting(0)()
	_, err = p.from.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "a")
	must(t, errors.Join(err, p.switchOver()))
	described, err := p.to.admin.DescribeTopicConfigs(t.Context(), "a")
	must(t, err)
	for _, c := range described[0].Configs {
		if c.Key == "retention.ms" && c.MaybeValue() != "-1" {
			t.Fatalf("M13: retention.ms is %s", c.MaybeValue())
		}
	}
}

// keepCommitting commits offset 1 again and again, or with a step of 1 the offsets 1 and 2 in turn.
func (s *site) keepCommitting(step int64) (stop func()) {
	var stopped atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := int64(0); !stopped.Load(); n += step {
			if err := s.admin.CommitAllOffsets(s.t.Context(), "g", at("a", 1+n%2)); err != nil {
				s.t.Error(err)
			}
			time.Sleep(interval / 4)
		}
	})
	stop = func() {
		stopped.Store(true)
		wg.Wait()
	}
	s.t.Cleanup(stop)
	return stop
}

func TestSwitchNoticesALateWriter(t *testing.T) {
	for want, move := range map[string]func(*site){
		"a-0 ends at offset 2": func(s *site) { s.write("a", "late") },
		`group "g"`:            func(s *site) { s.commit("g", "a", 1) },
	} {
		t.Run(want, func(t *testing.T) {
			p := newPair(t, "a")
			p.from.write("a", "1")
			p.run(mirror.Options{})
			p.catchUp()
			var once sync.Once
			c := p.to.asTarget(t, func(key kmsg.Key, _ []byte) bool {
				if key == kmsg.DescribeProducers { // the promotion is about to seal
					once.Do(func() { move(p.from) })
				}
				return true
			})
			_, err := takeover.Switch(t.Context(), p.from.asSource(t, nil), c, name, takeover.SwitchOptions{})
			if wantError(t, "switch", err, want); !errors.Is(err, takeover.ErrSourceMoved) {
				t.Fatal(err)
			}
			wantError(t, "its repeat", p.switchOver(), want)
		})
	}
}

func TestLoose(t *testing.T) {
	p := newPair(t, "a")
	p.copyAll(mirror.Options{})
	p.from.transact("1", "a")
	p.from.commit("g", "a", 50)
	p.run(mirror.Options{Loose: true})
	p.catchUp()
	p.wantSame("a")
	p.wantRisk("loose", "--loose")
	must(t, p.switchOver())
	p.to.wantOffset("M11", "g", "a", 2)
}
