package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

// desk works on the topic in of a shop through the queue q.
type desk struct {
	*shop
	db *sekali.DB
	w  *sekali.Writer
}

func openDesk(t *testing.T, o ...sekalitest.Option) *desk {
	d := &desk{shop: openShop(t, o...)}
	var err error
	d.db, err = sekali.Connect(d.ctx, d.Addrs(), sekali.ConnectOptions{})
	d.must(err)
	t.Cleanup(func() { d.must(d.db.Close()) })
	d.w, err = d.db.Writer(d.ctx, "w")
	d.must(err)
	return d
}

func (d *desk) put(partition int32, values ...string) {
	d.t.Helper()
	var records []sekali.Record
	for _, v := range values {
		records = append(records, sekali.Record{Partition: &partition, Key: []byte("k"), Value: []byte(v)})
	}
	_, err := d.db.Append(d.ctx, "in", records...)
	d.must(err)
}

func (d *desk) set(name, value string) {
	d.t.Helper()
	d.must(d.db.ConfigureQueue(d.ctx, "q", map[string]string{name: value}))
}

// take expects these deliveries, each as VALUE:COUNT with ten bytes of the value.
func (d *desk) take(want string) (receipts []sekali.Receipt) {
	d.t.Helper()
	n := len(strings.Fields(want))
	jobs, err := d.db.Take(d.ctx, "q", "in", sekali.TakeOptions{MaxRecords: n, Wait: time.Duration(n) * time.Minute})
	var got []string
	for _, job := range jobs {
		got, receipts = append(got, fmt.Sprintf("%.10s:%d", job.Value, job.Count)), append(receipts, job.Receipt)
	}
	if err != nil || strings.Join(got, " ") != want {
		d.t.Fatalf("took %q, %v; want %q", got, err, want)
	}
	return receipts
}

func (d *desk) fails(got, want error) {
	d.t.Helper()
	if !errors.Is(got, want) {
		d.t.Fatalf("%v, want %v", got, want)
	}
}

// finish is a careless worker, which tries to commit its output whatever became of the claim.
func (d *desk) finish(output string, receipts ...sekali.Receipt) error {
	return d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(d.ctx, "out", sekali.Record{Value: []byte(output)})
		_ = tx.Accept(d.ctx, receipts...)
		return err
	})
}

// drained waits until every record is done, and then compares the outputs.
func (d *desk) drained(want ...string) {
	d.t.Helper()
	d.await("a queue without lag", func() bool {
		all, err := d.admin.DescribeShareGroupOffsets(d.ctx, "q")
		offsets := all["q"].Offsets.Sorted()
		return err == nil && len(offsets) > 0 && len(d.Records("out")) >= len(want) &&
			!slices.ContainsFunc(offsets, func(o kadm.ShareOffset) bool { return o.Lag > 0 || o.Err != nil })
	})
	var got []string
	for _, r := range d.Records("out") {
		got = append(got, string(r.Value))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		d.t.Fatalf("the outputs are %q, want %q", got, want)
	}
}

func TestQueueAcknowledgements(t *testing.T) {
	d := openDesk(t)
	d.put(1, "a", "b", "c", "d")
	r := d.take("a:1 b:1 c:1")
	d.must(d.db.Renew(d.ctx, r...), d.db.Accept(d.ctx, r[0], r[0]), d.db.Release(d.ctx, r[1]), d.db.Reject(d.ctx, r[2]))
	again := d.take("b:2 d:1")
	d.must(d.db.Accept(d.ctx, r[0]), d.db.Release(d.ctx, r[1]), d.db.Accept(d.ctx))
	d.fails(d.db.Accept(d.ctx, r[1]), sekali.ErrLockLost)
	d.fails(d.db.Renew(d.ctx, r[1]), sekali.ErrLockLost)
	d.fails(d.db.Release(d.ctx, again[0], "nonsense"), sekali.ErrInvalid)
	d.take("")
	d.PowerCut()
	d.Restart()
	d.must(d.db.Accept(d.ctx, again[0]))
	d.Inject(sekalitest.Rule{Request: kmsg.ShareAcknowledge, Do: sekalitest.LoseAnswer})
	d.fails(d.db.Reject(d.ctx, again[1]), sekali.ErrUnknownOutcome)
	d.drained()
}

// post is finish over HTTP.
func (d *desk) post(output string, receipt sekali.Receipt) {
	d.t.Helper()
	body := fmt.Sprintf(`{"accept": [%q], "writes": [{"topic": "out", "records": [{"value": %q}]}]}`, receipt, output)
	req, err := http.NewRequestWithContext(d.ctx, http.MethodPost, d.URL()+"/v1/writes", strings.NewReader(body))
	d.must(err)
	req.Header, req.Close = http.Header{"Content-Type": {"application/json"}, "Idempotency-Key": {output}}, true
	resp, err := http.DefaultClient.Do(req)
	d.must(err)
	defer func() { _ = resp.Body.Close() }()
	if text, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		d.t.Fatalf("%s", text)
	}
}

func TestQueueAfterTransactionalIDsExpire(t *testing.T) {
	d := openDesk(t, sekalitest.Set("transactional.id.expiration.ms", "2000"))
	d.put(0, "a", "b")
	d.post("A", d.take("a:1")[0])
	d.await("the ids to expire", func() bool {
		ids, err := d.admin.ListTransactions(d.ctx, nil, nil)
		return err == nil && len(ids) == 0
	})
	receipt := d.take("b:1")[0]
	err := d.w.Transact(d.ctx, func(tx *sekali.Tx) error { return tx.Accept(d.ctx, receipt) })
	if d.fails(err, sekali.ErrFenced); errors.Is(err, sekali.ErrUnknownOutcome) {
		t.Errorf("nothing was claimed, but: %v", err)
	}
	d.post("B", receipt)
	d.drained("A", "B")
}

func TestQueueOutputNeedsItsClaim(t *testing.T) {
	d := openDesk(t)
	d.put(0, "a", "b")
	first := d.take("a:1 b:1")
	d.fails(d.w.Transact(d.ctx, func(tx *sekali.Tx) error { return errors.Join(tx.Accept(d.ctx, first[0]), io.EOF) }),
		io.EOF)
	second := d.take("a:2")
	d.fails(d.finish("stale", first...), sekali.ErrLockLost)
	d.fails(d.finish("malformed", second[0][1:]), sekali.ErrInvalid)
	d.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Do: sekalitest.LoseAnswer})
	d.must(d.finish("a", second...))
	d.fails(d.finish("twice", second...), sekali.ErrLockLost)

	late := d.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Do: sekalitest.Delay(time.Hour)})
	d.fails(d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(d.ctx, "out", sekali.Record{Value: []byte("uncertain")})
		ctx, cancel := context.WithCancel(d.ctx)
		var claiming sync.WaitGroup
		claiming.Go(func() { _ = tx.Accept(ctx, first[1]) })
		late.Wait()
		cancel()
		claiming.Wait()
		return err
	}), context.Canceled)
	last := d.take("b:2")
	d.set("share.isolation.level", "read_uncommitted")
	d.fails(d.finish("uncommitted", last...), sekali.ErrInvalid)
	d.must(d.db.Accept(d.ctx, last...))
	d.drained("a")
}

func TestQueueReceiptsEndWithTheirHistory(t *testing.T) {
	d := openDesk(t)
	d.put(0, "a")
	held := d.take("a:1")
	for _, forget := range []func() error{
		func() error {
			_, err := d.admin.AlterShareGroupOffsets(d.ctx, "q", kadm.Offsets{"in": {0: {Topic: "in"}}})
			return err
		},
		func() error {
			_, err := d.admin.DeleteGroup(d.ctx, "q")
			return err
		},
		func() error {
			_, err := d.admin.DeleteTopic(d.ctx, "in")
			d.must(err, d.db.EnsureTopic(d.ctx, "in", 1, nil))
			d.put(0, "a")
			return nil
		},
	} {
		d.must(d.db.Release(d.ctx, held...), forget())
		old := held
		held = d.take("a:1")
		d.fails(d.finish("old", old...), sekali.ErrLockLost)
		d.fails(d.db.Accept(d.ctx, old...), sekali.ErrLockLost)
	}
	d.must(d.finish("a", held...))
	d.drained("a")
}

func TestQueuePreparedClaimFollowsTheDatabase(t *testing.T) {
	d := openDesk(t, sekalitest.Set("transaction.two.phase.commit.enable", "true"))
	d.put(0, "a")
	var row, rolledBack sekali.Token
	start := func() *sekali.Writer {
		w, err := d.db.Recover(d.ctx, "w", func(context.Context) (sekali.Token, error) { return row, nil })
		d.must(err)
		return w
	}
	for i, token := range []*sekali.Token{&rolledBack, &row} {
		d.fails(start().Transact(d.ctx, func(tx *sekali.Tx) (err error) {
			d.must(tx.Accept(d.ctx, d.take(fmt.Sprint("a:", i+1))...))
			*token, err = tx.Prepare(d.ctx)
			d.must(err)
			return io.EOF
		}), sekali.ErrInDoubt)
		d.PowerCut()
		d.Restart()
		d.take("")
	}
	start()
	d.drained()
}

func TestQueuePassesDuplicates(t *testing.T) {
	d := openDesk(t)
	d.must(d.db.EnsureTopic(d.ctx, "in", 3, map[string]string{"sekali.dedup.window.ms": "3600000"}))
	for _, ids := range []string{"ab", "acbd", "d"} {
		var records []sekali.Record
		for id := range strings.SplitSeq(ids, "") {
			records = append(records, sekali.Record{ID: id, Value: []byte(id), Partition: new(int32(0))})
		}
		_, err := d.db.Append(d.ctx, "in", records...)
		d.must(err)
	}
	for _, want := range []string{"a:1", "b:1", "c:1", "d:1", ""} {
		d.must(d.db.Accept(d.ctx, d.take(want)...))
	}
	d.drained()
}

func TestTakeRejects(t *testing.T) {
	d := openDesk(t)
	d.must(d.admin.CommitAllOffsets(d.ctx, "readers", kadm.Offsets{"in": {0: {Topic: "in"}}}))
	for _, c := range []struct {
		group, topic string
		records      int
		want         error
	}{
		{"", "in", 1, sekali.ErrInvalid}, {"q", "in", -1, sekali.ErrInvalid}, {"q", "none", 1, sekali.ErrNotFound},
		{"readers", "in", 1, kerr.GroupIDNotFound},
	} {
		_, err := d.db.Take(d.ctx, c.group, c.topic, sekali.TakeOptions{MaxRecords: c.records})
		d.fails(err, c.want)
	}
	d.fails(d.db.ConfigureQueue(d.ctx, "q", map[string]string{"share.delivery.count.limit": "1"}), sekali.ErrInvalid)
}

func TestAbandonedTakeCostsNoDelivery(t *testing.T) {
	d := openDesk(t, sekalitest.Nodes(3))
	d.take("")
	ctx, cancel := context.WithTimeout(d.ctx, 50*time.Millisecond)
	defer cancel()
	_, err := d.db.Take(ctx, "q", "in", sekali.TakeOptions{Wait: time.Hour})
	d.fails(err, context.DeadlineExceeded)
	d.take("")
	var receipts []sekali.Receipt
	for p := range int32(3) {
		var putting sync.WaitGroup
		putting.Go(func() { d.put(p, "a") })
		receipts = append(receipts, d.take("a:1")...)
		putting.Wait()
	}
	d.must(d.finish("all", receipts...))
	d.drained("all")
}

// letters waits for n dead letters, and returns each as its partition, key, value and the values of its headers.
func (d *desk) letters(n int) (all []string) {
	d.t.Helper()
	d.drained()
	d.await("dead letters", func() bool { return len(d.Records("dlq.q")) >= n })
	for _, r := range d.Records("dlq.q") {
		text := fmt.Sprintf("%d %s=%s", r.At.Partition, r.Key, r.Value)
		for _, h := range r.Headers {
			if h.Name != "__dlq.errors.topic.id" && h.Name != "__dlq.errors.incarnation" { // these are random
				text += fmt.Sprintf(" %s=%s", strings.TrimPrefix(h.Name, "__dlq.errors"), h.Value)
			}
		}
		all = append(all, text)
	}
	slices.Sort(all)
	return all
}

func TestDeadLettersWaitForTheirTopic(t *testing.T) {
	d := openDesk(t)
	d.set("errors.deadletterqueue.topic.name", "dlq.q")
	d.set("errors.deadletterqueue.copy.record.enable", "true")
	d.set("share.delivery.count.limit", "2")
	d.put(2, "a", strings.Repeat("b", 1000), "c")
	r := d.take("a:1 bbbbbbbbbb:1")
	d.must(d.db.Release(d.ctx, r[0]), d.db.Reject(d.ctx, r[1]))
	d.must(d.db.Release(d.ctx, d.take("a:2")...))
	d.must(d.db.Accept(d.ctx, d.take("c:1")...))
	d.PowerCut()
	d.Restart()
	d.must(d.db.EnsureTopic(d.ctx, "dlq.q", 2,
		map[string]string{"errors.deadletterqueue.group.enable": "true", "max.message.bytes": "1000"}))
	want := []string{
		"0 = .topic=in .partition=2 .offset=1 .group=q .delivery.count=1 " +
			".message=A worker rejected the record. It was too large to be copied.",
		"0 k=a .topic=in .partition=2 .offset=0 .group=q .delivery.count=2 .message=The record reached the delivery limit.",
	}
	if got := d.letters(2); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

func TestDeadLetterKeepsTheValueIfHeadersDoNotFit(t *testing.T) {
	d := openDesk(t)
	d.must(d.db.EnsureTopic(d.ctx, "dlq.q", 1,
		map[string]string{"errors.deadletterqueue.group.enable": "true", "max.message.bytes": "1000"}))
	d.must(d.db.EnsureQueue(d.ctx, "q", "in", nil))
	_, err := d.db.Append(d.ctx, "in",
		sekali.Record{Key: []byte("k"), Value: []byte("a"), Headers: []sekali.Header{{Value: make([]byte, 1000)}}})
	d.must(err, d.db.Reject(d.ctx, d.take("a:1")...))
	if got := d.letters(1)[0]; !strings.HasPrefix(got, "0 k=a .topic") || !strings.HasSuffix(got, "did not fit.") {
		t.Error(got)
	}
}

func TestDeadLetterOutlivesItsOriginal(t *testing.T) {
	d := openDesk(t)
	d.set("errors.deadletterqueue.topic.name", "dlq.q")
	d.set("errors.deadletterqueue.copy.record.enable", "true")
	d.put(0, "a", "b")
	d.must(d.db.Reject(d.ctx, d.take("a:1 b:1")...))
	deleted, err := d.admin.DeleteRecords(d.ctx, kadm.Offsets{"in": {0: {Topic: "in", At: 1}}})
	d.must(err, deleted.Error())
	d.take("") // tells the queue of the new log start
	d.must(d.db.EnsureTopic(d.ctx, "dlq.q", 1, map[string]string{"errors.deadletterqueue.group.enable": "true"}))
	got := d.letters(2)
	if !strings.HasSuffix(got[0], "It no longer exists, and was not copied.") || !strings.HasPrefix(got[1], "0 k=b") {
		t.Errorf("%q", got)
	}
}

func TestManyDeadLettersOnACluster(t *testing.T) {
	d := openDesk(t, sekalitest.Nodes(3), sekalitest.Set("errors.deadletterqueue.auto.create.topics.enable", "true"))
	d.set("errors.deadletterqueue.topic.name", "dlq.q")
	const n = 1200
	d.put(1, slices.Repeat([]string{"secret"}, n)...)
	var even, odd []sekali.Receipt
	for pair := range slices.Chunk(d.take(strings.TrimSpace(strings.Repeat("secret:1 ", n))), 2) {
		even, odd = append(even, pair[0]), append(odd, pair[1])
	}
	d.must(d.db.Reject(d.ctx, even...), d.db.Reject(d.ctx, odd...))
	if got := d.letters(n); len(got) != n || strings.Contains(got[0], "secret") || len(slices.Compact(got)) != n {
		t.Errorf("%d letters, such as %q", len(got), got[0])
	}
}

func TestTakeWithoutWaitPassesAbortedRecords(t *testing.T) {
	d := openDesk(t)
	for range 50 {
		d.fails(d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
			_, err := tx.Append(d.ctx, "in", sekali.Record{Partition: new(int32(0)), Value: make([]byte, 200_000)})
			return errors.Join(err, io.EOF)
		}), io.EOF)
	}
	d.put(0, "a")
	d.await("the last marker", func() bool { return len(d.Records("in")) == 1 })
	if jobs, err := d.db.Take(d.ctx, "q", "in", sekali.TakeOptions{}); len(jobs) != 1 || string(jobs[0].Value) != "a" {
		t.Errorf("%d deliveries, %v", len(jobs), err)
	}
}
