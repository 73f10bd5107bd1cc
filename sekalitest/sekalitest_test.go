package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"sekali"
	"sekali/sekalitest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	topic = sekalitest.Topic("t", 1)
	plain = kgo.DisableIdempotentWrite()
)

func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func client(t *testing.T, b *sekalitest.Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(b.Addrs()...), kgo.DefaultProduceTopic("t"),
		kgo.MetadataMinAge(10 * time.Millisecond), kgo.ProducerLinger(0),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond })}, opts...)...)
	must(t, err)
	t.Cleanup(cl.Close)
	return cl
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func produce(t *testing.T, cl *kgo.Client, values ...string) {
	t.Helper()
	for _, v := range values {
		must(t, cl.ProduceSync(deadline(t), kgo.StringRecord(v)).FirstErr())
	}
}

// produceLater returns a function that waits for the acknowledgement.
func produceLater(t *testing.T, cl *kgo.Client, value string) func() {
	done := make(chan error, 1)
	cl.Produce(deadline(t), kgo.StringRecord(value), func(_ *kgo.Record, err error) { done <- err })
	return func() { must(t, <-done) }
}

func holds(t *testing.T, b *sekalitest.Broker, want string) {
	t.Helper()
	var got []string
	for _, r := range b.Records("t") {
		got = append(got, string(r.Value))
	}
	if strings.Join(got, " ") != want {
		t.Fatalf("the topic holds %q, want %q", got, want)
	}
}

func TestRulesOnProduce(t *testing.T) {
	type rule = sekalitest.Rule
	for name, c := range map[string]struct {
		rule              rule
		plain, idempotent string
	}{
		"lost request":   {rule{Do: sekalitest.LoseRequest, Times: 2}, "a b c", "a b c"},
		"lost response":  {rule{Do: sekalitest.LoseAnswer}, "a a b c", "a b c"},
		"skip and times": {rule{Do: sekalitest.LoseAnswer, Topic: "t", Skip: 1, Times: 2}, "a b b b c", "a b c"},
		"retriable code": {rule{Do: sekalitest.Refuse(kerr.NotEnoughReplicas.Code), Skip: 1}, "a b c", "a b c"},
		"short delay":    {rule{Do: sekalitest.Delay(time.Millisecond), Times: -1}, "a b c", "a b c"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for i, opts := range [][]kgo.Opt{{plain}, nil} {
				b := sekalitest.Start(t, topic)
				f := b.Inject(c.rule)
				produce(t, client(t, b, opts...), "a", "b", "c")
				f.Wait()
				holds(t, b, []string{c.plain, c.idempotent}[i])
			}
		})
	}
}

func TestLostAcksAreDurable(t *testing.T) {
	b := sekalitest.Start(t, topic)
	lost := b.LoseAcks(2)
	later := b.Inject(sekalitest.Rule{Do: sekalitest.LoseRequest, Times: -1})
	cl := client(t, b, plain, kgo.RequiredAcks(kgo.LeaderAck()))
	cl.Produce(t.Context(), kgo.StringRecord("a"), nil)
	lost.Wait()
	later.Wait()
	b.PowerCut()
	b.Restart()
	holds(t, b, "a a")
}

func TestLoseAcksPassesErrors(t *testing.T) {
	b := sekalitest.Start(t, sekalitest.Topic("t", 1, "cleanup.policy=compact"))
	b.LoseAcks(1)
	cl := client(t, b, plain)
	if err := cl.ProduceSync(deadline(t), kgo.StringRecord("no key")).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
		t.Fatalf("a record without a key: %v", err)
	}
	must(t, cl.ProduceSync(deadline(t), kgo.KeyStringRecord("k", "a")).FirstErr())
	holds(t, b, "a a")
}

func TestRefuse(t *testing.T) {
	b := sekalitest.Start(t, topic, sekalitest.Topic("other", 1))
	cl, denied := client(t, b, plain), kerr.TopicAuthorizationFailed
	b.Inject(sekalitest.Rule{Topic: "other", Times: -1, Do: sekalitest.Refuse(denied.Code)})
	produce(t, cl, "a")
	if err := cl.ProduceSync(deadline(t), &kgo.Record{Topic: "other"}).FirstErr(); !errors.Is(err, denied) {
		t.Errorf("produce: %v", err)
	}
	if got := b.Records("other"); len(got) != 0 {
		t.Errorf("the rejected record is stored: %v", got)
	}

	b.Inject(sekalitest.Rule{Request: kmsg.OffsetCommit, Topic: "t", Do: sekalitest.Refuse(denied.Code)})
	consumer := client(t, b, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	records := consumer.PollFetches(deadline(t)).Records()
	if err := consumer.CommitRecords(deadline(t), records...); !errors.Is(err, denied) {
		t.Errorf("commit: %v", err)
	}
	must(t, consumer.CommitRecords(deadline(t), records...))

	b.Inject(sekalitest.Rule{Request: kmsg.FindCoordinator, Do: sekalitest.Refuse(denied.Code)})
	find := &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"h"}}
	found, err := find.RequestWith(deadline(t), cl.SeedBrokers()[0])
	must(t, err)
	if c := found.Coordinators; len(c) != 1 || c[0].Key != "h" || c[0].ErrorCode != denied.Code {
		t.Errorf("coordinators: %+v", c)
	}
}

func TestDelayHoldsOnlyTheResponse(t *testing.T) {
	b := sekalitest.Start(t, topic)
	held := b.Inject(sekalitest.Rule{Do: sekalitest.Delay(time.Hour)})
	cl := client(t, b)
	acknowledged := produceLater(t, cl, "a")
	held.Wait()
	holds(t, b, "a")
	if cl.BufferedProduceRecords() != 1 {
		t.Error("the response has arrived")
	}
	b.Restart()
	acknowledged()
	holds(t, b, "a")
}

func TestWithoutAcks(t *testing.T) {
	b := sekalitest.Start(t, topic)
	cl := client(t, b, plain, kgo.RequiredAcks(kgo.NoAck()))
	lost := b.Inject(sekalitest.Rule{Skip: 2, Do: sekalitest.LoseRequest})
	produce(t, cl, "a", "b", "c")
	lost.Wait()
	for r, err := range b.DB().Follow(deadline(t), sekali.Position{Topic: "t"}) {
		if must(t, err); r.At.Offset == 1 {
			break
		}
	}
	holds(t, b, "a b")
}

func TestLostCommitResponse(t *testing.T) {
	b := sekalitest.Start(t, topic)
	b.Inject(sekalitest.Rule{Request: kmsg.EndTxn, Skip: 1, Do: sekalitest.LoseAnswer})
	cl := client(t, b, kgo.TransactionalID("x"))
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		must(t, cl.BeginTransaction())
		produce(t, cl, fmt.Sprint(end))
		holds(t, b, "")
		must(t, cl.EndTransaction(deadline(t), end))
	}
	holds(t, b, "true")
}

func TestKillAfter(t *testing.T) {
	for name, option := range map[string]sekalitest.Option{
		"memory": sekalitest.Nodes(1), "disk": sekalitest.OnDisk(), "cluster": sekalitest.Nodes(3),
	} {
		t.Run(name, func(t *testing.T) {
			if name == "disk" && runtime.GOOS == "windows" {
				t.Skip("sekali stores data on Linux and macOS only")
			}
			t.Parallel()
			b := sekalitest.Start(t, topic, option)
			addrs, cl := b.Addrs(), client(t, b)
			produce(t, cl, "a")
			killed := b.Inject(sekalitest.Rule{Do: sekalitest.KillAfter})
			acknowledged := produceLater(t, cl, "b")
			killed.Wait()
			b.Restart()
			acknowledged()
			produce(t, cl, "c")
			holds(t, b, "a b c")
			if !slices.Equal(addrs, b.Addrs()) {
				t.Errorf("the addresses went from %v to %v", addrs, b.Addrs())
			}
		})
	}
}

func TestPowerCutLosesWhatKillKeeps(t *testing.T) {
	b := sekalitest.Start(t, topic, sekalitest.Set("sekali.durability", "written"))
	produce(t, client(t, b), "a")
	b.Kill()
	b.Restart()
	holds(t, b, "a")

	b = sekalitest.Start(t, topic, sekalitest.Set("sekali.durability", "written"))
	produce(t, client(t, b), "a")
	b.PowerCut()
	b.Restart()
	holds(t, b, "")
}

func TestClusterServesWithoutAnyOneNode(t *testing.T) {
	b := sekalitest.Start(t, topic, sekalitest.Nodes(3))
	cl := client(t, b)
	for node := 1; node <= 3; node++ {
		b.PowerCut(node)
		produce(t, cl, fmt.Sprint(node))
		b.Restart(node)
	}
	b.PowerCut()
	b.Restart()
	holds(t, b, "1 2 3")
}

func TestDBAndURLOutliveAKill(t *testing.T) {
	b := sekalitest.Start(t, sekalitest.Topic("t", 2, "sekali.dedup.window.ms=60000"))
	web := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	db, url := b.DB(), b.URL()
	b.Kill()
	if resp, err := web.Get(url); err == nil {
		must(t, resp.Body.Close())
		t.Error("a killed node responds")
	}
	b.Restart()
	resp, err := web.Get(url + "/no-such-page")
	must(t, err)
	must(t, resp.Body.Close())
	if resp.StatusCode != http.StatusNotFound {
		t.Errorf("status %d", resp.StatusCode)
	}
	b.LoseAcks(1)
	_, err = db.Append(deadline(t), "t", sekali.Record{ID: "b", Partition: new(int32(1))},
		sekali.Record{ID: "a", Partition: new(int32(0)), Headers: []sekali.Header{{Name: "h"}}})
	must(t, err)
	if got := b.Records("t"); len(got) != 2 || got[0].ID != "a" || len(got[0].Headers) != 1 || got[1].At.Partition != 1 {
		t.Errorf("records: %+v", got)
	}
}

// recorder is a test whose failures are only noted.
type recorder struct {
	testing.TB
	failures []string
	cleanups []func()
}

func (r *recorder) Cleanup(f func()) { r.cleanups = append(r.cleanups, f) }

func (r *recorder) Errorf(format string, args ...any) {
	r.failures = append(r.failures, fmt.Sprintf(format, args...))
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	runtime.Goexit()
}

func TestMisuseFailsTheTest(t *testing.T) {
	start := sekalitest.Start
	for want, misuse := range map[string]func(testing.TB){
		"LoseAnswer on Produce (matched 0, to skip 0, fired 0) never fired": func(t testing.TB) { start(t).LoseAcks(1) },

		"at least 1":         func(t testing.TB) { start(t).LoseAcks(0) },
		"has no action":      func(t testing.TB) { start(t).Inject(sekalitest.Rule{}) },
		"means success":      func(t testing.TB) { start(t).Inject(sekalitest.Rule{Do: sekalitest.Refuse(0)}) },
		"no node 2":          func(t testing.TB) { start(t).Kill(2) },
		"missing":            func(t testing.TB) { start(t).Records("missing") },
		"call Restart first": func(t testing.TB) { b := start(t); b.Kill(); b.Records("t") },
		"0 nodes":            func(t testing.TB) { start(t, sekalitest.Nodes(0)) },
		"not NAME=VALUE":     func(t testing.TB) { start(t, sekalitest.Topic("t", 1, "compact")) },
		"no.such":            func(t testing.TB) { start(t, sekalitest.Topic("t", 1, "no.such=1")) },
		"unknown setting":    func(t testing.TB) { start(t, sekalitest.Set("no.such", "1")) },
		"use OnDisk":         func(t testing.TB) { start(t, sekalitest.Set("log.dir", "elsewhere")) },
		"Addrs and URL":      func(t testing.TB) { start(t, sekalitest.Set("listeners", "PLAINTEXT://127.0.0.1:0")) },
	} {
		r, done := &recorder{TB: t}, make(chan struct{})
		go func() {
			defer close(done)
			misuse(r)
		}()
		<-done
		for _, cleanup := range r.cleanups {
			cleanup()
		}
		if len(r.failures) != 1 || !strings.Contains(r.failures[0], want) {
			t.Errorf("failures %q, want one with %q", r.failures, want)
		}
	}
}
