package sekali_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"

	"sekali"
	"sekali/internal/vfs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var window = map[string]string{"sekali.dedup.window.ms": "3600000"}

// bed is an open directory for one test.
type bed struct {
	*sekali.DB
	t   testing.TB
	ctx context.Context
	dir string
}

func open(t testing.TB) *bed {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	b := &bed{t: t, ctx: ctx, dir: t.TempDir()}
	b.reopen()
	t.Cleanup(func() { b.is("close", b.Close(), nil) })
	return b
}

func (b *bed) reopen() {
	b.t.Helper()
	if b.DB != nil {
		b.is("close", b.Close(), nil)
	}
	db, err := sekali.Open(b.ctx, b.dir, sekali.Options{Log: slog.New(slog.DiscardHandler), Settings: map[string]string{
		"transaction.two.phase.commit.enable": "true", "group.initial.rebalance.delay.ms": "0",
		"transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1",
	}})
	b.is("open", err, nil)
	b.DB = db
}

func (b *bed) is(what string, got, want error) {
	b.t.Helper()
	if !errors.Is(got, want) {
		b.t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func (b *bed) topic(name string, partitions int32, settings map[string]string) {
	b.t.Helper()
	b.is("create", b.EnsureTopic(b.ctx, name, partitions, settings), nil)
}

func (b *bed) put(topic string, rs ...sekali.Record) []sekali.Result {
	b.t.Helper()
	got, err := b.Append(b.ctx, topic, rs...)
	b.is("append", err, nil)
	return got
}

func (b *bed) read(from sekali.Position, o sekali.ReadOptions) (values string, next int64) {
	b.t.Helper()
	page, err := b.Read(b.ctx, from, o)
	b.is("read", err, nil)
	return valuesOf(page), page.Next.Offset
}

// has checks the committed values of partition 0, once it has no open transaction.
func (b *bed) has(topic, want string) {
	b.t.Helper()
	_, end := b.read(at(topic, 0), sekali.ReadOptions{Uncommitted: true})
	for {
		got, next := b.read(at(topic, 0), sekali.ReadOptions{})
		if next >= end && got != want {
			b.t.Fatalf("%s has %q, want %q", topic, got, want)
		}
		if next >= end {
			return
		}
		b.read(at(topic, next), sekali.ReadOptions{Wait: 10 * time.Millisecond})
	}
}

func (b *bed) client(opts ...kgo.Opt) *kgo.Client {
	b.t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.Dialer(b.Dial))...)
	b.is("client", err, nil)
	b.t.Cleanup(c.Close)
	return c
}

func at(topic string, offset int64) sekali.Position {
	return sekali.Position{Topic: topic, Offset: offset}
}
func value(v string) sekali.Record  { return sekali.Record{Value: []byte(v)} }
func named(id string) sekali.Record { return sekali.Record{ID: id, Value: []byte(id)} }

func TestRecordsComeBackAsTheyWent(t *testing.T) {
	b := open(t)
	b.topic("t", 1, map[string]string{"sekali.dedup.window.ms": "60000", "sekali.dedup.header": "ce_id"})
	now := time.UnixMilli(time.Now().UnixMilli())
	want := []sekali.Record{
		{ID: "a", Key: []byte("k"), Value: []byte("v"), Time: now,
			Headers: []sekali.Header{{Name: "h", Value: []byte("1")}, {Name: "h"}, {Value: []byte{}}}},
		{Key: []byte{}, Value: []byte{}, Time: now.Add(-time.Hour)},
		{Time: now},
	}
	b.put("t", want...)
	b.reopen()
	page, err := b.Read(b.ctx, at("t", -1), sekali.ReadOptions{})
	if b.is("read", err, nil); len(page.Records) != len(want) || page.Next != at("t", 3) {
		t.Fatalf("page %+v", page)
	}
	for i, r := range page.Records {
		if !reflect.DeepEqual(r.Record, want[i]) || r.At != at("t", int64(i)) {
			t.Errorf("record %d is %+v, want %+v", i, r, want[i])
		}
	}
	if got := b.put("t", want[0]); !got[0].Duplicate {
		t.Error("the id was forgotten by the restart")
	}
}

func TestPartitions(t *testing.T) {
	b := open(t)
	b.topic("t", 7, window)
	var keyed []sekali.Record
	for n := range 40 {
		keyed = append(keyed, sekali.Record{Key: []byte(strings.Repeat("kÿ", 14))[:n]})
	}
	java := kgo.StickyKeyPartitioner(nil).ForTopic("t")
	for i, r := range b.put("t", keyed...) {
		if want := java.Partition(&kgo.Record{Key: keyed[i].Key}, 7); int(r.Partition) != want {
			t.Errorf("key %q went to %d, want %d", keyed[i].Key, r.Partition, want)
		}
	}
	seen := map[int32]bool{}
	for range 7 {
		got := b.put("t", value("a"), value("b"))
		if seen[got[0].Partition] || got[1].Partition != got[0].Partition {
			t.Errorf("records without a key went to %v after %v", got, seen)
		}
		seen[got[0].Partition] = true
	}
	first := b.put("t", named("a"))[0]
	elsewhere := named("a")
	elsewhere.Partition = new((first.Partition + 1) % 7)
	if got := b.put("t", elsewhere)[0]; !got.Duplicate || got.Position != first.Position {
		t.Errorf("the duplicate is %v, the original %v", got, first)
	}
}

func TestAppendRejects(t *testing.T) {
	b := open(t)
	b.topic("plain", 1, map[string]string{"max.message.bytes": "1000"})
	b.topic("compacted", 1, map[string]string{"cleanup.policy": "compact"})
	b.topic("ids", 2, map[string]string{"sekali.dedup.window.ms": "3600000", "sekali.dedup.max.ids": "1000"})
	many := make([]sekali.Record, 1000)
	for i := range many {
		many[i] = sekali.Record{ID: fmt.Sprint(i), Partition: new(int32)}
	}
	b.put("ids", many...)
	for _, c := range []struct {
		topic  string
		record sekali.Record
		kind   error
		text   string
	}{
		{"plain", named("a"), sekali.ErrDedupOff, "sekali.dedup.window.ms"},
		{"ids", sekali.Record{ID: "7", Value: []byte("other")}, sekali.ErrConflict, "at offset 7"},
		{"ids", sekali.Record{ID: "new", Partition: new(int32)}, sekali.ErrFull, "sekali.dedup.max.ids"},
		{"ids", named(strings.Repeat("x", 257)), sekali.ErrInvalid, "at most 256"},
		{"plain", value(strings.Repeat("x", 1001)), sekali.ErrTooLarge, "max.message.bytes"},
		{"plain", value(strings.Repeat("x", 980)), sekali.ErrTooLarge, "too large"},
		{"plain", sekali.Record{Partition: new(int32(1))}, sekali.ErrNotFound, "partitions 0 to 0"},
		{"plain", sekali.Record{Time: time.Unix(-5, 0)}, sekali.ErrInvalid, "before 1970"},
		{"missing", value("a"), sekali.ErrNotFound, "create it first"},
		{"no name", value("a"), sekali.ErrInvalid, "invalid argument"},
		{"", value("a"), sekali.ErrInvalid, "topic name"},
		{"compacted", value("a"), sekali.ErrRejected, "key"},
	} {
		got, err := b.Append(b.ctx, c.topic, c.record)
		if !errors.Is(err, c.kind) || !strings.Contains(fmt.Sprint(err), c.text) ||
			!errors.Is(got[0].Err, err) || got[0].Offset != -1 {
			t.Errorf("%s: %v with %v, want %v and %q", c.topic, err, got, c.kind, c.text)
		}
	}
	b.has("plain", "")

	got, err := b.Append(b.ctx, "ids", sekali.Record{Partition: new(int32(1))}, sekali.Record{Partition: new(int32)},
		sekali.Record{ID: "7", Value: []byte("other"), Partition: new(int32)})
	if b.is("two partitions", err, sekali.ErrConflict); got[0].Err != nil || got[1].Err == nil ||
		!strings.Contains(err.Error(), "record 2") {
		t.Errorf("results %v", got)
	}
}

func TestAppendAt(t *testing.T) {
	b := open(t)
	b.topic("ids", 1, window)
	b.topic("plain", 1, nil)
	for _, topic := range []string{"ids", "plain"} {
		errs := make([]error, 8)
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { _, errs[i] = b.AppendAt(b.ctx, at(topic, 0), value("won")) })
		}
		wg.Wait()
		if errs = slices.DeleteFunc(errs, func(err error) bool { return errors.Is(err, sekali.ErrMoved) }); len(errs) != 1 {
			t.Fatalf("%s: %v", topic, errs)
		}
		b.has(topic, "won")
	}
	for _, step := range []struct {
		end  int64
		rs   []sekali.Record
		want error
	}{
		{1, []sekali.Record{named("a")}, nil},
		{1, []sekali.Record{named("a")}, nil},
		{1, []sekali.Record{named("a"), named("b")}, sekali.ErrMoved},
		{2, []sekali.Record{named("b")}, sekali.ErrMoved}, // the repeat has left a hole
		{4, []sekali.Record{named("b")}, sekali.ErrMoved},
	} {
		_, err := b.AppendAt(b.ctx, at("ids", step.end), step.rs...)
		b.is(fmt.Sprint("at ", step.end), err, step.want)
	}
	_, end := b.read(at("ids", 0), sekali.ReadOptions{})
	_, err := b.AppendAt(b.ctx, at("ids", end), named("b"))
	b.is("at the page's end", err, nil)
	b.has("ids", "won a b")
}

func TestReadLimits(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	zipped := b.client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	long := strings.Repeat("x", 1000)
	b.is("produce", zipped.ProduceSync(b.ctx, kgo.StringRecord(long), kgo.StringRecord(long), kgo.StringRecord(long)).
		FirstErr(), nil)
	for _, c := range [][3]int64{{0, 1, 1}, {0, 2100, 2}, {1, 1, 2}, {1, 0, 3}, {3, 0, 3}} {
		if _, next := b.read(at("t", c[0]), sekali.ReadOptions{MaxBytes: int(c[1])}); next != c[2] {
			t.Errorf("from %d with %d bytes: next %d, want %d", c[0], c[1], next, c[2])
		}
	}
	var below kadm.Offsets
	below.AddOffset("t", 0, 2, -1)
	_, err := kadm.NewClient(zipped).DeleteRecords(b.ctx, below)
	b.is("delete records", err, nil)
	for _, offset := range []int64{-2, 1, 4} {
		_, err := b.Read(b.ctx, at("t", offset), sekali.ReadOptions{})
		b.is(fmt.Sprint("offset ", offset), err, sekali.ErrOutOfRange)
	}
	if got, _ := b.read(at("t", -1), sekali.ReadOptions{}); got != long {
		t.Errorf("from the oldest record: %d bytes", len(got))
	}
}

func TestFollowEnds(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	brief, cancel := context.WithCancel(b.ctx)
	defer cancel()
	follow := func(ctx context.Context) <-chan error {
		seen := make(chan error, 2)
		go func() {
			for _, err := range b.Follow(ctx, at("t", 0)) {
				seen <- err
			}
		}()
		return seen
	}
	canceled, closed := follow(brief), follow(b.ctx)
	b.put("t", value("a"))
	b.is("the record", errors.Join(<-canceled, <-closed), nil)
	cancel()
	b.is("after cancel", <-canceled, context.Canceled)
	b.is("close", b.Close(), nil)
	b.is("after Close", <-closed, sekali.ErrClosed)
	_, err := b.Append(b.ctx, "t", value("b"))
	b.is("append after Close", err, sekali.ErrClosed)
	_, err = b.Dial(b.ctx, "tcp", "")
	b.is("dial after Close", err, sekali.ErrClosed)
}

func TestEnsureTopic(t *testing.T) {
	b := open(t)
	b.topic("t", 2, nil)
	b.put("t", value("a"))
	b.topic("t", 1, window)
	b.put("t", named("a"))
	b.is("more partitions", b.EnsureTopic(b.ctx, "t", 3, nil), sekali.ErrConflict)
	for _, topic := range []string{"t", "new"} {
		if err := b.EnsureTopic(b.ctx, topic, 1, map[string]string{"retention.mss": "1"}); !strings.Contains(
			fmt.Sprint(err), "retention.mss") {
			t.Errorf("an unknown setting of %s: %v", topic, err)
		}
	}
}

func TestOpenRejects(t *testing.T) {
	b := open(t)
	for _, c := range []struct{ dir, name, value, want string }{
		{b.dir, "num.partitions", "1", b.dir},
		{"", "num.partitions", "1", "empty"},
		{t.TempDir(), "num.partition", "1", "unknown setting"},
		{t.TempDir(), "log.dir", t.TempDir(), "another directory"},
	} {
		_, err := sekali.Open(b.ctx, c.dir, sekali.Options{Settings: map[string]string{c.name: c.value}})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s=%s in %q: %v, want %q", c.name, c.value, c.dir, err, c.want)
		}
	}
}

// appendThen is a transaction that appends a value to t and goes on with then.
func (b *bed) appendThen(v string, then func(*sekali.Tx) error) func(*sekali.Tx) error {
	return func(tx *sekali.Tx) error {
		if _, err := tx.Append(b.ctx, "t", value(v)); err != nil || then == nil {
			return err
		}
		return then(tx)
	}
}

func TestTransactAborts(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	w, err := b.Writer(b.ctx, "w")
	b.is("writer", err, nil)
	var kept *sekali.Tx
	b.is("an error", w.Transact(b.ctx, b.appendThen("error", func(tx *sekali.Tx) error {
		kept = tx
		return io.EOF
	})), io.EOF)
	b.is("a transaction after its end", b.appendThen("late", nil)(kept), sekali.ErrClosed)
	b.is("an ignored error", w.Transact(b.ctx, b.appendThen("ignored", func(tx *sekali.Tx) error {
		_, _ = tx.Append(b.ctx, "t", named("a"))
		return nil
	})), sekali.ErrDedupOff)
	brief, cancel := context.WithCancel(b.ctx)
	defer cancel()
	b.is("a canceled context", w.Transact(brief, b.appendThen("canceled", func(*sekali.Tx) error {
		cancel()
		return nil
	})), context.Canceled)
	func() {
		defer func() { b.is("the panic", recover().(error), io.EOF) }()
		_ = w.Transact(b.ctx, b.appendThen("panic", func(*sekali.Tx) error { panic(io.EOF) }))
	}()
	if err := w.Transact(b.ctx, b.appendThen("unprepared", prepare(b, new(sekali.Token), nil))); !strings.Contains(
		fmt.Sprint(err), "from Recover") {
		t.Errorf("Prepare without Recover: %v", err)
	}
	b.is("an empty transaction", w.Transact(b.ctx, func(*sekali.Tx) error { return nil }), nil)
	b.is("a commit", w.Transact(b.ctx, b.appendThen("good", nil)), nil)

	b.has("t", "good")
	if got, _ := b.read(at("t", 0), sekali.ReadOptions{MaxBytes: 1}); got != "good" {
		t.Errorf("the first small page has %q", got)
	}
	if got, _ := b.read(at("t", 0), sekali.ReadOptions{Uncommitted: true}); got !=
		"error ignored canceled panic unprepared good" {
		t.Errorf("uncommitted: %q", got)
	}
}

func TestAdvance(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	b.put("t", make([]sekali.Record, 4)...)
	w, err := b.Writer(b.ctx, "w")
	b.is("writer", err, nil)
	advance := func(offsets ...int64) error {
		return w.Transact(b.ctx, func(tx *sekali.Tx) (err error) {
			for ; len(offsets) > 0 && err == nil; offsets = offsets[2:] {
				err = tx.Advance(b.ctx, "g", at("t", offsets[0]), at("t", offsets[1]))
			}
			return err
		})
	}
	b.is("from 0 without an offset", advance(0, 1), sekali.ErrMoved)
	b.is("beyond the end", advance(-1, 5), sekali.ErrOutOfRange)
	b.is("twice in a transaction", advance(-1, 1, 1, 2), nil)
	b.is("the same again", advance(-1, 2), sekali.ErrMoved)
	err = advance(2, 3, 2, 4)
	if errors.Is(err, sekali.ErrMoved) || !strings.Contains(fmt.Sprint(err), "already moved") {
		t.Errorf("the second step does not fit: %v", err)
	}
	b.is("from an aborted offset", advance(3, 4), sekali.ErrMoved)

	joined := make(chan struct{})
	b.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { close(joined) }))
	<-joined
	if err := advance(2, 3); !strings.Contains(fmt.Sprint(err), "has members") {
		t.Errorf("with a member: %v", err)
	}
	if got, err := b.Committed(b.ctx, "g", "t"); err != nil || !slices.Equal(got, []sekali.Position{at("t", 2)}) {
		t.Errorf("committed %v, %v", got, err)
	}
}

// prepare stores the token in row and returns outcome.
func prepare(b *bed, row *sekali.Token, outcome error) func(*sekali.Tx) error {
	return func(tx *sekali.Tx) (err error) {
		if *row, err = tx.Prepare(b.ctx); err != nil {
			return err
		}
		return outcome
	}
}

func TestRecoverFollowsTheStoredToken(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	var row, rolledBack sekali.Token
	start := func() *sekali.Writer {
		w, err := b.Recover(b.ctx, "w", func(context.Context) (sekali.Token, error) { return row, nil })
		b.is("recover", err, nil)
		return w
	}
	w := start()
	b.is("a commit", w.Transact(b.ctx, b.appendThen("a", prepare(b, &row, nil))), nil)
	err := w.Transact(b.ctx, b.appendThen("b", prepare(b, &rolledBack, io.EOF)))
	b.is("after Prepare", err, sekali.ErrInDoubt)
	b.is("its cause", err, io.EOF)
	b.is("the writer has ended", w.Transact(b.ctx, b.appendThen("x", nil)), sekali.ErrInDoubt)

	b.is("after Prepare", start().Transact(b.ctx, b.appendThen("c", prepare(b, &row, io.EOF))), sekali.ErrInDoubt)
	b.reopen()
	_, err = b.Recover(b.ctx, "w", func(context.Context) (sekali.Token, error) { return row + "?", nil })
	if !strings.Contains(fmt.Sprint(err), "the stored token") {
		t.Errorf("a damaged token: %v", err)
	}
	b.is("a replaced instance", start().Transact(b.ctx, b.appendThen("d", func(tx *sekali.Tx) error {
		start()
		return prepare(b, &rolledBack, nil)(tx)
	})), sekali.ErrFenced)
	b.has("t", "a c")
}

func TestANewTopicOnAFullDiskIsErrFull(t *testing.T) {
	disk := vfs.NewMem()
	b := simulated(t, disk)
	disk.SetCapacity(disk.Used())
	b.is("create", b.EnsureTopic(b.ctx, "t", 1, nil), sekali.ErrFull)
	disk.SetCapacity(1 << 40)
	b.is("close", b.Close(), nil)
}
