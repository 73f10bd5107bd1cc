package mirror

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/batch"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/status"
	"sekali/internal/mirror/takeover"
	"sekali/internal/mirror/target"
	"sekali/internal/testkit"
	"sekali/sekalitest"
)

const (
	name     = "dr"
	interval = 40 * time.Millisecond
	patience = time.Minute
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t testing.TB, rule string, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("%s: the error is %v, want one with %q", rule, err, text)
	}
}

// site is a broker or a cluster with its clients.
type site struct {
	*sekalitest.Broker
	t     *testing.T
	c     *target.Client
	admin *kadm.Client
}

func newSite(t *testing.T, o ...sekalitest.Option) *site {
	s := &site{Broker: sekalitest.Start(t, o...), t: t}
	s.c = s.asTarget(t, nil)
	s.admin = kadm.NewClient(s.c.Kafka())
	return s
}

func (s *site) options(h hook) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(s.Addrs()...), h.dialer(), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.AlwaysRetryEOF(), // a node may be killed before its first response on a connection
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
	}
}

func (s *site) asTarget(t *testing.T, h hook) *target.Client {
	c, err := target.New(s.options(h)...)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func (s *site) asSource(t *testing.T, h hook) *source.Client {
	c, err := source.New(s.options(h)...)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func record(partition int32, value string) sekali.Record {
	return sekali.Record{Key: []byte(value), Value: []byte(value), Partition: &partition}
}

// write appends each value as a batch to partition 0.
func (s *site) write(topic string, values ...string) {
	s.t.Helper()
	for _, v := range values {
		_, err := s.DB().Append(s.t.Context(), topic, record(0, v))
		must(s.t, err)
	}
}

// transact commits a value to partition 0 of each topic, and waits for the markers, which follow the acknowledgement.
func (s *site) transact(value string, topics ...string) {
	s.t.Helper()
	w, err := s.DB().Writer(s.t.Context(), "writer")
	must(s.t, err)
	must(s.t, w.Transact(s.t.Context(), func(tx *sekali.Tx) error {
		for _, topic := range topics {
			if _, err := tx.Append(s.t.Context(), topic, record(0, value)); err != nil {
				return err
			}
		}
		return nil
	}))
	s.Records(topics[0])
}

func (s *site) values(topic string) (values []string) {
	for _, r := range s.Records(topic) {
		values = append(values, string(r.Value))
	}
	return values
}

func (s *site) wantValues(rule, topic string, want ...string) {
	s.t.Helper()
	if got := s.values(topic); !slices.Equal(got, want) {
		s.t.Fatalf("%s: %s has %q, want %q", rule, topic, got, want)
	}
}

func (s *site) bounds(topic string) (b target.Bounds) {
	s.t.Helper()
	must(s.t, retry.Briefly(s.t.Context(), func() error {
		b = s.c.Bounds(s.t.Context(), []target.Partition{{Topic: topic}})[0]
		return b.Err
	}))
	return b
}

// batches returns partition 0 of a topic without its leader epochs.
func (s *site) batches(topic string) []byte {
	var page target.Page
	testkit.Eventually(s.t, "a read of "+topic, func() bool {
		var err error
		page, err = s.c.Read(s.t.Context(), target.Partition{Topic: topic}, s.bounds(topic).Start, 1<<20)
		return err == nil
	})
	for v, rest, err := batch.Next(page.Batches); err == nil; v, rest, err = batch.Next(rest) {
		v.Stamp(v.BaseOffset(), 0)
	}
	return page.Batches
}

func at(topic string, offset int64) kadm.Offsets {
	return kadm.Offsets{topic: {0: {Topic: topic, At: offset, LeaderEpoch: -1}}}
}

func (s *site) commit(group, topic string, offset int64) {
	s.t.Helper()
	must(s.t, s.admin.CommitAllOffsets(s.t.Context(), group, at(topic, offset)))
}

func (s *site) wantOffset(rule, group, topic string, want int64) {
	s.t.Helper()
	all, err := s.c.GroupOffsets(s.t.Context(), group)
	must(s.t, err)
	if got, ok := all[target.Partition{Topic: topic}]; ok != (want >= 0) || ok && got.Offset != want {
		s.t.Fatalf("%s: group %s has %v, want %d in %s", rule, group, all, want, topic)
	}
}

func (s *site) purge(topic string, below int64) {
	s.t.Helper()
	done, err := s.admin.DeleteRecords(s.t.Context(), at(topic, below))
	must(s.t, errors.Join(err, done.Error()))
}

// pair is a source and a target.
type pair struct {
	t        *testing.T
	from, to *site
}

// newPair starts two single nodes, the source with topics of one partition.
func newPair(t *testing.T, topics ...string) *pair {
	t.Parallel()
	var o []sekalitest.Option
	for _, topic := range topics {
		o = append(o, sekalitest.Topic(topic, 1))
	}
	return &pair{t, newSite(t, o...), newSite(t)}
}

// process is a running mirror.
type process struct {
	t      *testing.T
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

func (p *pair) run(o mirror.Options) *process { return p.runUntil(p.t.Context(), o) }

func (p *pair) runUntil(ctx context.Context, o mirror.Options) *process {
	o.Name, o.Interval, o.Log = name, interval, slog.New(slog.NewTextHandler(p.t.Output(), nil))
	if o.Source == nil {
		o.Source = p.from.asSource(p.t, nil)
	}
	if o.Target == nil {
		o.Target = p.to.asTarget(p.t, nil)
	}
	m := &process{t: p.t, done: make(chan struct{})}
	ctx, m.cancel = context.WithCancel(ctx)
	go func() {
		defer close(m.done)
		m.err = mirror.Run(ctx, o)
	}()
	p.t.Cleanup(func() {
		if m.stop(); p.t.Failed() {
			p.t.Log("the mirror ended with:", m.err)
		}
	})
	return m
}

func (m *process) stop() {
	m.cancel()
	<-m.done
}

func (m *process) exit() error {
	m.t.Helper()
	select {
	case <-m.done:
	case <-time.After(patience):
		m.t.Fatal("the mirror goes on")
	}
	return m.err
}

func (p *pair) tryCatchUp() (status.Status, error) {
	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()
	return status.Wait(ctx, p.to.c, name)
}

func (p *pair) catchUp() status.Status {
	p.t.Helper()
	st, err := p.tryCatchUp()
	must(p.t, err)
	return st
}

// copyAll runs a mirror until it has caught up.
func (p *pair) copyAll(o mirror.Options) status.Status {
	p.t.Helper()
	defer p.run(o).stop()
	return p.catchUp()
}

// await polls the journal.
func (p *pair) await(what string, holds func(*journal.State) bool) {
	p.t.Helper()
	for began := time.Now(); ; time.Sleep(interval / 4) {
		s, _, err := journal.NewReader(p.to.c, name).Latest(p.t.Context())
		if err == nil && holds(s) {
			return
		}
		if time.Since(began) > patience {
			p.t.Fatalf("never happened: %s: %v, %+v", what, err, s)
		}
	}
}

func (p *pair) promote() takeover.Plan {
	p.t.Helper()
	plan, err := takeover.Promote(p.t.Context(), p.to.c, name, false)
	must(p.t, err)
	return plan
}

// wantRisk checks that the status and a promotion name the same risk.
func (p *pair) wantRisk(rule, text string) {
	p.t.Helper()
	st, err := status.Read(p.t.Context(), p.to.c, name)
	must(p.t, err)
	wantError(p.t, rule, errors.New(strings.Join(st.Problems, "\n")), text)
	_, err = takeover.Promote(p.t.Context(), p.to.c, name, false)
	if wantError(p.t, rule, err, text); !errors.Is(err, takeover.ErrTorn) {
		p.t.Fatalf("%s: %v is no ErrTorn", rule, err)
	}
}

func (p *pair) switchOver() error {
	_, err := takeover.Switch(p.t.Context(), p.from.asSource(p.t, nil), p.to.c, name,
		takeover.SwitchOptions{Quiet: interval, Timeout: patience})
	return err
}

// wantSwitchWaits checks that a switch gives a reason to wait, and interrupts it.
func (p *pair) wantSwitchWaits(quiet time.Duration, reason string) {
	p.t.Helper()
	p.wantSwitchFromWaits(p.from.asSource(p.t, nil), quiet, reason)
}

func (p *pair) wantSwitchFromWaits(src *source.Client, quiet time.Duration, reason string) {
	p.t.Helper()
	ctx, cancel := context.WithCancel(p.t.Context())
	defer cancel()
	_, err := takeover.Switch(ctx, src, p.to.c, name, takeover.SwitchOptions{
		Quiet: quiet, Timeout: patience, Waiting: func(got string) {
			if strings.Contains(got, reason) {
				cancel()
			}
		},
	})
	if !errors.Is(err, context.Canceled) {
		p.t.Fatalf("the switch ended with %v, and never waited with %q", err, reason)
	}
}

func (p *pair) wantSame(topics ...string) {
	p.t.Helper()
	for _, topic := range topics {
		if want, got := p.from.batches(topic), p.to.batches(topic); len(want) == 0 || !bytes.Equal(got, want) {
			p.t.Fatalf("the copy of %s differs:\n%x\n%x", topic, got, want)
		}
	}
}
