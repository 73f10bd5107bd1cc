package sekalitest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front"
	"sekali/sekalitest"
)

func (b *bank) fails(got, want error, text string) {
	b.t.Helper()
	if !errors.Is(got, want) || !strings.Contains(got.Error(), text) {
		b.t.Fatalf("%v, want %v with %q", got, want, text)
	}
}

// start runs a worker, and returns a function that waits for its error. stop ends it.
func (b *bank) start(db *sekali.DB, o sekali.ProcessOptions, fn processFunc) (wait func() error, stop func()) {
	ctx, cancel := context.WithCancel(b.ctx)
	ended := make(chan error, 1)
	go func() { ended <- db.Process(ctx, "g", "in", o, fn) }()

	wait = sync.OnceValue(func() error { return <-ended })
	stop = func() {
		cancel()
		_ = wait() // a test that expects another error than that of ctx has asked for it
	}
	b.t.Cleanup(stop)
	return wait, stop
}

// catchUp books some new transfers with a worker that then stops.
func (b *bank) catchUp() {
	b.t.Helper()
	b.transfer(0, mint, "ana", 100)
	b.pay(2, 0, 1, 2)
	_, stop := b.start(b.db, withState, book)
	b.balanced()
	stop()
}

// refuses expects that a new worker ends with ErrState, and gets no record.
func (b *bank) refuses(text string) {
	b.t.Helper()
	err := b.db.Process(b.ctx, "g", "in", withState, func(context.Context, *sekali.Tx, []sekali.Stored) error {
		return errors.New("the function was called")
	})
	b.fails(err, sekali.ErrState, text)
}

// produce writes to the state from outside.
func (b *bank) produce(key string, value []byte) {
	b.t.Helper()
	_, err := b.db.Append(b.ctx, "state", sekali.Record{Key: []byte(key), Value: value})
	b.must(err)
}

func (b *bank) accept() { b.produce("sekali.checkpoint", []byte("accept")) }

func (b *bank) value(key string) []byte {
	b.t.Helper()
	values, err := b.view.Get(b.ctx, key)
	b.must(err)
	return values[0]
}

func (b *bank) offsets() (all []int64) {
	b.t.Helper()
	positions, err := b.db.Committed(b.ctx, "g", "in")
	b.must(err)
	for _, at := range positions {
		all = append(all, at.Offset)
	}
	return all
}

func (b *bank) resetTo(offsets ...int64) {
	b.t.Helper()
	var list kadm.OffsetsList
	for partition, at := range offsets {
		list = append(list, kadm.Offset{Topic: "in", Partition: int32(partition), At: at, LeaderEpoch: -1})
	}
	b.must(b.admin.CommitAllOffsets(b.ctx, "g", list.Offsets()))
}

func (b *bank) configure(name, value string) {
	b.t.Helper()
	b.must(b.db.EnsureTopic(b.ctx, "state", 1, map[string]string{name: value}))
}

// once runs one transaction of a worker with a new record, and returns the worker's error if that does not commit.
func (b *bank) once(o sekali.ProcessOptions, fn func(*sekali.Tx) error) error {
	b.t.Helper()
	b.transfer(0, mint, "ana", 1)
	var left atomic.Bool
	ctx, cancel := context.WithCancel(b.ctx)
	var running sync.WaitGroup
	var err error
	running.Go(func() {
		defer left.Store(true)
		err = b.db.Process(ctx, "g", "in", o, func(_ context.Context, tx *sekali.Tx, _ []sekali.Stored) error {
			return fn(tx)
		})
	})

	b.await("the transaction", func() bool { return left.Load() || b.offsets()[0] == int64(len(b.sent["0"])) })
	cancel()
	running.Wait()
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

func TestStateGetAndPut(t *testing.T) {
	b := openBank(t)
	var left *sekali.Tx
	b.must(b.once(withState, func(tx *sekali.Tx) error {
		left = tx
		text := []byte("ab")
		err := errors.Join(tx.Put("kept", text), tx.Put("empty", []byte{}), tx.Put("gone", text), tx.Put("gone", nil))
		text[0] = 'x'

		for range 2 {
			got, _ := tx.Get("kept") // an error would fail the transaction
			if string(got) != "ab" {
				return fmt.Errorf("Get returns %q", got)
			}
			got[0] = 'y'
		}
		return err
	}))
	b.fails(left.Put("late", []byte("1")), sekali.ErrClosed, "")

	before, err := b.view.All(b.ctx)
	b.must(err)
	b.value("kept")[0] = 'z'
	if kept, empty, gone := b.value("kept"), b.value("empty"), b.value("gone"); string(kept) != "ab" ||
		empty == nil || gone != nil {
		t.Fatalf("the View has %#v, %#v and %#v", kept, empty, gone)
	}

	b.must(b.once(withState, func(tx *sekali.Tx) error { return tx.Put("kept", nil) }))
	if b.value("kept") != nil || string(maps.Collect(before)["kept"]) != "ab" {
		t.Fatalf("after a deletion the View has %q, and its earlier result %q", b.value("kept"), maps.Collect(before))
	}
	b.fails(b.db.DeleteTopic(b.ctx, "state"), sekali.ErrProtected, "")
}

// Each function ignores its error, and still leaves no trace.
func TestStateRejectsBadCalls(t *testing.T) {
	b, record := openBank(t), sekali.Record{Key: []byte("ana")}
	for text, call := range map[string]func(*sekali.Tx){
		`"" cannot`:                  func(tx *sekali.Tx) { _, _ = tx.Get("") },
		`"sekali.checkpoint" cannot`: func(tx *sekali.Tx) { _ = tx.Put("sekali.checkpoint", nil) },
		"only Put":                   func(tx *sekali.Tx) { tx.Add("state", record) },
		"only Put may":               func(tx *sekali.Tx) { _, _ = tx.Append(b.ctx, "state", record) },
	} {
		b.fails(b.once(withState, func(tx *sekali.Tx) error {
			_ = tx.Put("ana", []byte("1"))
			call(tx)
			return nil
		}), sekali.ErrInvalid, text)
	}
	if got := b.value("ana"); got != nil {
		t.Fatalf("an aborted transaction has put %q", got)
	}

	put := func(tx *sekali.Tx) error { return tx.Put("ana", nil) }
	b.fails(b.once(sekali.ProcessOptions{}, put), sekali.ErrInvalid, "option State")
	b.fails(b.once(sekali.ProcessOptions{State: "in"}, put), sekali.ErrInvalid, "the input")
	b.fails(b.once(sekali.ProcessOptions{State: "state", MaxStateBytes: -1}, put), sekali.ErrInvalid, "negative")
	b.fails(b.once(sekali.ProcessOptions{State: "ledger"}, put), sekali.ErrState, "a topic of its own")

	noStates := map[string]error{"missing": sekali.ErrNotFound, "in": sekali.ErrState, "out": sekali.ErrState}
	for topic, want := range noStates {
		_, err := b.db.View(topic, sekali.ViewOptions{}).Get(b.ctx, "ana")
		b.fails(err, want, topic)
	}

	_, err := b.db.View("missing", sekali.ViewOptions{}).Get(b.ctx, "ana")
	b.fails(err, sekali.ErrNotFound, `"missing"; check the name, or start the worker`)
}

func TestStateBelongsToOneGroupAndInput(t *testing.T) {
	b := openBank(t)
	b.catchUp()
	for _, other := range [][2]string{{"h", "in"}, {"g", "out"}} {
		b.fails(b.db.Process(b.ctx, other[0], other[1], withState, book), sekali.ErrState, `of group "g" for topic "in"`)
	}
	b.catchUp()
}

func TestStateIsCreatedByInstancesThatStartTogether(t *testing.T) {
	b := openBank(t, sekalitest.Nodes(3))
	b.pay(3, 1, 2)
	for range 3 {
		b.work(withState, book)
	}
	b.balanced()
}

func TestStateAfterAnInstanceFroze(t *testing.T) {
	b, frozen, thaw := openBank(t), make(chan struct{}), make(chan struct{})
	freeze := sync.OnceFunc(func() {
		close(frozen)
		<-thaw
	})
	o := sekali.ProcessOptions{State: "state", Timeout: time.Second}
	b.pay(3, 0, 1, 2)
	b.work(o, func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
		err := book(ctx, tx, in)
		freeze()
		return err
	})

	<-frozen
	func() {
		defer close(thaw)
		defer b.work(o, book)()
		b.pay(3, 0, 1, 2)
		b.balanced()
	}()
	b.pay(3, 0, 1, 2)
	b.balanced()
}

func TestStateAfterItsGroupWasMoved(t *testing.T) {
	t.Parallel()
	for name, move := range map[string]func(b *bank, at []int64){
		"back": func(b *bank, at []int64) { b.resetTo(at[0], 0, at[2]) },
		"deleted": func(b *bank, _ []int64) {
			deleted, err := b.admin.DeleteGroup(b.ctx, "g")
			b.must(err, deleted.Err)
		},
		"without State": func(b *bank, at []int64) {
			b.pay(1, 2)
			_, stop := b.start(b.db, sekali.ProcessOptions{}, copyOut)
			b.await("the other worker", func() bool { return b.offsets()[2] > at[2] })
			stop()
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := openBank(t)
			b.catchUp()
			at := b.offsets()

			move(b, at)
			b.pay(1, 0)
			b.refuses(fmt.Sprint("belongs to the offsets ", at))

			b.resetTo(at...)
			b.catchUp()
		})
	}
}

func TestStateAfterAResetInAPartitionThatItHasNotRead(t *testing.T) {
	b := openBank(t)
	b.catchUp()
	at := b.offsets()

	added, err := b.admin.UpdatePartitions(b.ctx, 4, "in")
	b.must(err, added.Error())
	b.resetTo(append(at, 0)...)
	b.refuses("`sekali group delete-offsets g --topic in:3 --execute`")

	deleted, err := b.admin.DeleteOffsets(b.ctx, "g", kadm.TopicsSet{"in": {3: {}}})
	b.must(err, deleted["in"][3])
	b.pay(2, 3)
	b.catchUp()
}

func TestStateOfARunningWorkerIsWatched(t *testing.T) {
	t.Parallel()
	for text, harm := range map[string]func(*bank){
		"belongs to the offsets": func(b *bank) { // in a partition without records
			deleted, err := b.admin.DeleteOffsets(b.ctx, "g", kadm.TopicsSet{"in": {2: {}}})
			b.must(err, deleted["in"][2])
		},
		"another program": func(b *bank) { b.produce("ana", []byte("1000000")) },
		"has been deleted": func(b *bank) {
			b.configure("sekali.protected", "false")
			b.must(b.db.DeleteTopic(b.ctx, "state"))
		},
		"was trimmed": (*bank).trimState,
	} {
		t.Run(text, func(t *testing.T) {
			b := openBank(t)
			b.transfer(0, mint, "ana", 100)
			wait, _ := b.start(b.db, withState, book)
			b.balanced()

			harm(b)
			b.fails(wait(), sekali.ErrState, text)
		})
	}
}

// trimState deletes all records of the state, and leaves its topic compacted.
func (b *bank) trimState() {
	b.configure("sekali.protected", "false")
	b.configure("cleanup.policy", "compact,delete")
	deleted, err := b.admin.DeleteRecords(b.ctx, kadm.OffsetsList{{Topic: "state", At: -1}}.Offsets())
	b.must(err, deleted.Error())
	b.configure("cleanup.policy", "compact")
}

func TestAMisspeltStateIsNotTakenForALostOne(t *testing.T) {
	b := openBank(t)
	b.catchUp()

	err := b.db.Process(b.ctx, "g", "in", sekali.ProcessOptions{State: "staet"},
		func(context.Context, *sekali.Tx, []sekali.Stored) error { return errors.New("the function was called") })
	b.fails(err, sekali.ErrState, "has offsets. First check the names of the State and the group. If they are right, ")
}

func TestStateNeverStartsEmptyAfterALoss(t *testing.T) {
	b := openBank(t)
	b.catchUp()
	b.pay(1, 0)

	b.trimState()
	b.refuses("was trimmed")
	_, err := b.db.View("state", sekali.ViewOptions{}).Get(b.ctx, "ana")
	b.fails(err, sekali.ErrState, "was trimmed")

	b.must(b.db.DeleteTopic(b.ctx, "state"))
	b.refuses("does not exist")
	b.configure("cleanup.policy", "compact")
	b.refuses("is empty")
}

func TestStateAfterAForeignWrite(t *testing.T) {
	b := openBank(t)
	b.catchUp()
	right := b.value("ana")

	b.produce("ana", []byte("1000000"))
	b.pay(1, 0)
	b.refuses("echo accept | sekali produce state")
	_, err := b.view.Get(b.ctx, "ana")
	b.fails(err, sekali.ErrState, "another program")
	b.produce("ana", right)
	b.catchUp()

	b.produce("dewi", []byte("7"))
	b.refuses("another program")
	b.accept()
	b.opening["dewi"] = 7
	b.transfer(1, "dewi", "ana", 5)
	b.catchUp()

	b.produce("sekali.checkpoint", []byte(`{"version":2}`))
	b.refuses("Upgrade")
}

// The function has decided without the write, so its transaction must not commit and hide that.
func TestStateIsWrittenToDuringATransaction(t *testing.T) {
	b := openBank(t)
	b.catchUp()
	before := b.offsets()

	b.fails(b.once(withState, func(tx *sekali.Tx) error {
		_, err := b.db.Append(b.ctx, "state", sekali.Record{Key: []byte("ana"), Value: []byte("1000000")})
		return errors.Join(err, tx.Put("ana", []byte("1")))
	}), sekali.ErrState, "another program")
	if got := b.offsets(); !slices.Equal(got, before) {
		t.Fatalf("the group has moved from %v to %v", before, got)
	}
}

func TestStateForAnExistingGroup(t *testing.T) {
	b := openBank(t)
	b.pay(1, 0, 1)
	b.resetTo(1, 1, 0)
	clear(b.sent)
	b.refuses("does not exist")

	b.configure("cleanup.policy", "compact")
	b.produce("dewi", []byte("7"))
	b.refuses("has no checkpoint")

	b.accept()
	b.opening["dewi"] = 7
	b.transfer(1, "dewi", "ana", 5)
	b.catchUp()

	b.resetTo(0)
	b.refuses("belongs to the offsets")
}

// lines is a log that a test can read.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *lines) warnings() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func TestStateAtItsLimits(t *testing.T) {
	b, log := openBank(t), &lines{}
	db, err := sekali.Connect(b.ctx, b.Addrs(), sekali.ConnectOptions{Log: log.warnings()})
	b.must(err)
	t.Cleanup(func() { b.must(db.Close()) })
	b.db = db

	o := sekali.ProcessOptions{State: "state", MaxStateBytes: 45 << 20, Timeout: time.Minute}
	put := func(from, keys, size int) error {
		return b.once(o, func(tx *sekali.Tx) error {
			for n := range keys {
				_ = tx.Put(fmt.Sprint(from+n), make([]byte, size)) // an error fails the transaction
			}
			return nil
		})
	}

	b.fails(put(0, 1, 2<<20), sekali.ErrTooLarge, "max.message.bytes")
	b.must(put(0, 40, 512<<10))
	b.fails(put(40, 10, 512<<10), sekali.ErrTooLarge, "MaxStateBytes")
	if len(b.value("39")) != 512<<10 || b.value("40") != nil || !strings.Contains(log.String(), "near its MaxStateBytes") {
		t.Fatalf("the values have %d and %d bytes, and the log %q", len(b.value("39")), len(b.value("40")), log)
	}

	o.MaxStateBytes = 1 << 20
	b.fails(put(0, 0, 0), sekali.ErrTooLarge, "MaxStateBytes")
	_, err = b.db.View("state", sekali.ViewOptions{MaxStateBytes: 1 << 20}).Get(b.ctx, "1")
	b.fails(err, sekali.ErrTooLarge, "MaxStateBytes")
}

func TestStateViewMissesNoDeletionThatWasCompacted(t *testing.T) {
	b := openBank(t, compacting(time.Millisecond)...)
	b.work(withState, book)
	b.transfer(0, mint, "dewi", 5)
	b.balanced()

	b.transfer(0, "dewi", mint, 5)
	b.await("compaction", func() bool {
		b.transfer(0, mint, "ana", 1)
		b.ledger()
		return !slices.ContainsFunc(b.Records("state"), func(r sekali.Stored) bool { return string(r.Key) == "dewi" })
	})
	b.balanced()
}

func TestStateViewWaitsForACommit(t *testing.T) {
	b := openBank(t)
	b.catchUp()

	// A transaction of another program holds back the state as a worker's does until its marker has arrived.
	w, err := b.db.Writer(b.ctx, "open")
	b.must(err)
	reader, die, err := connectMortal(b.ctx, b.Broker, nil)
	b.must(err)
	defer func() { b.must(die()) }()
	view := reader.View("state", sekali.ViewOptions{})

	b.must(w.Transact(b.ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(b.ctx, "state", sekali.Record{Key: []byte("dewi"), Value: []byte("7")},
			sekali.Record{Key: []byte("sekali.checkpoint"), Value: []byte("accept")})

		brief, cancel := context.WithTimeout(b.ctx, 300*time.Millisecond)
		defer cancel()
		if got, err := view.Get(brief, "dewi"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("during the transaction the View has %q and %v", got, err)
		}
		return err
	}))

	if got, err := view.Get(b.ctx, "dewi"); err != nil || string(got[0]) != "7" {
		t.Fatalf("after the transaction the View has %q and %v", got, err)
	}
}

// A call must not take the result of a request that was sent before it began.
func TestStateViewSharesOnlyLaterRequests(t *testing.T) {
	b := openBank(t)
	b.catchUp()

	asked := b.Inject(sekalitest.Rule{Request: kmsg.ListOffsets, Topic: "state", Do: sekalitest.Delay(time.Second)})
	var earlier sync.WaitGroup
	defer earlier.Wait()
	earlier.Go(func() {
		if _, err := b.view.Get(b.ctx, "dewi"); err != nil {
			t.Error(err)
		}
	})
	asked.Wait()

	b.produce("dewi", []byte("7"))
	b.accept()
	if got := b.value("dewi"); string(got) != "7" {
		t.Fatalf("the View has %q", got)
	}
}

// embed makes the bank use a node in this process.
func (b *bank) embed(dir string, log *slog.Logger) *sekali.DB {
	b.t.Helper()
	db, err := sekali.Open(b.ctx, dir, sekali.Options{Log: log, Settings: map[string]string{
		"transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1"}})
	b.must(err)
	b.t.Cleanup(func() { b.must(db.Close()) })

	b.must(db.EnsureTopic(b.ctx, "in", 3, nil), db.EnsureTopic(b.ctx, "ledger", 1, nil))
	b.db, b.view = db, db.View("state", sekali.ViewOptions{})
	return db
}

func TestStateHasOneCallAtATimeAndAQuietStandby(t *testing.T) {
	b, log := openBank(t), &lines{}
	db := b.embed(t.TempDir(), log.warnings())
	b.catchUp()

	var calls atomic.Int32
	for range 3 {
		b.start(db, withState, func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
			defer calls.Add(-1)
			if calls.Add(1) > 1 {
				t.Error("two instances work at once")
			}
			time.Sleep(time.Millisecond) // so that they would meet
			return book(ctx, tx, in)
		})
	}
	for range 10 {
		b.pay(3, 0, 1, 2)
		b.balanced()
	}

	// The node may warn of its disk, but not of the group or its transactional ids.
	if regexp.MustCompile(`\bg\b`).MatchString(log.String()) {
		t.Fatal(log)
	}
}

// restorable embeds a node, and returns a client of it. That stays connected when restore replaces the node by one from
// the backup.
func (b *bank) restorable() (client *sekali.DB, backup, restore func()) {
	dir, quiet := b.t.TempDir(), slog.New(slog.DiscardHandler)
	var node atomic.Pointer[sekali.DB]
	node.Store(b.embed(filepath.Join(dir, "first"), quiet))
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		return node.Load().Dial(ctx, network, addr)
	}

	client, err := sekali.Connect(front.WithDial(b.ctx, dial), []string{"127.0.0.1:1"}, sekali.ConnectOptions{Log: quiet})
	b.must(err)
	b.t.Cleanup(func() { b.must(client.Close()) })
	view := client.View("state", sekali.ViewOptions{})
	b.view = view

	var sent map[string][]string
	backup = func() {
		b.must(b.db.Backup(b.ctx, filepath.Join(dir, "backup")))
		sent = maps.Clone(b.sent)
	}
	restore = func() {
		b.must(sekali.Restore(b.ctx, filepath.Join(dir, "backup"), filepath.Join(dir, "second"), sekali.Options{Log: quiet}))
		b.must(node.Swap(b.embed(filepath.Join(dir, "second"), quiet)).Close())
		b.view, b.sent = view, sent
	}
	return client, backup, restore
}

// The restored log gets other records at the same offsets, and ends where the lost one did. Neither the worker nor the
// View may take its old copy for current.
func TestStateAfterARestore(t *testing.T) {
	b := openBank(t)
	client, backup, restore := b.restorable()
	b.transfer(0, mint, "ana", 100)
	b.start(client, withState, book)
	b.balanced()
	backup()

	b.transfer(0, "ana", "budi", 30)
	b.balanced()

	restore()
	b.transfer(0, "ana", "citra", 40)
	b.balanced()
}

// The worker has read a lost record of each partition, and is busy with one of them.
func TestWorkerDropsWhatItReadBeforeARestore(t *testing.T) {
	b, stalled, release := openBank(t), make(chan struct{}), make(chan struct{})
	client, backup, restore := b.restorable()
	b.catchUp()
	backup()

	stall := sync.OnceFunc(func() {
		close(stalled)
		<-release
	})
	b.transfer(0, mint, "lost", 1)
	b.transfer(1, mint, "lost", 1)
	b.start(client, sekali.ProcessOptions{State: "state", MaxRecords: 1},
		func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
			stall()
			return book(ctx, tx, in)
		})

	<-stalled
	func() {
		defer close(release)
		restore()
		b.pay(1, 0, 1)
	}()
	b.balanced()
}
