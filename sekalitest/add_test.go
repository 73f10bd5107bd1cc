package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/testkit/bubble"
	"sekali/sekalitest"
)

func valued(v string) sekali.Record { return sekali.Record{Value: []byte(v)} }

// holds expects the committed values of a topic with one partition.
func (s *shop) holds(topic, want string) {
	s.t.Helper()
	var got []string
	for _, r := range s.Records(topic) {
		got = append(got, string(r.Value))
	}
	if strings.Join(got, " ") != want {
		s.t.Fatalf("%s holds %q, want %q", topic, got, want)
	}
}

// end returns where a topic with one partition ends, behind its uncommitted records too.
func (s *shop) end(topic string) int64 {
	s.t.Helper()
	bounds, err := s.DB().Bounds(s.ctx, topic)
	s.must(err)
	return bounds[0].End.Offset
}

func TestAddKeepsItsOrderWithAppend(t *testing.T) {
	d := openDesk(t, sekalitest.Topic("a", 1), sekalitest.Topic("b", 1))
	d.must(d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
		tx.Add("a", valued("1"))
		tx.Add("b", valued("x"))
		tx.Add("a", valued("2"))
		if end := d.end("a"); end != 0 {
			t.Errorf("Add has sent %d records", end)
		}

		_, err := tx.Append(d.ctx, "a", valued("3"))
		tx.Add("a", valued("4"))
		return err
	}))
	d.holds("a", "1 2 3 4")
	d.holds("b", "x")
}

func TestAddKeepsNothingOfItsRecords(t *testing.T) {
	d := openDesk(t)
	d.must(d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
		text, partition := []byte("ab"), int32(1)
		tx.Add("out", sekali.Record{Key: text, Value: text, Headers: []sekali.Header{{Value: text}}, Partition: &partition},
			sekali.Record{Value: text[:0], Partition: &partition})
		text[0], partition = 'x', 0
		return nil
	}))

	got := d.Records("out")
	first := fmt.Sprintf("%d %s %s %s", got[0].At.Partition, got[0].Key, got[0].Value, got[0].Headers[0].Value)
	if first != "1 ab ab ab" || got[1].Key != nil || got[1].Value == nil {
		t.Fatalf("stored %+v", got)
	}
}

func TestAddWithMessageIDs(t *testing.T) {
	d := openDesk(t, sekalitest.Topic("a", 1, "sekali.dedup.window.ms=60000"))
	add := func(pairs ...string) error {
		return d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
			for pair := range slices.Chunk(pairs, 2) {
				tx.Add("a", sekali.Record{ID: pair[0], Value: []byte(pair[1])})
			}
			return nil
		})
	}

	d.must(add("p1", "1", "p1", "1", "p2", "2"), add("p2", "2", "p3", "3"))
	d.fails(add("p4", "4", "p1", "other"), sekali.ErrConflict)
	d.fails(add("p5", "5", "p5", "other"), sekali.ErrConflict)
	d.holds("a", "1 2 3")
}

func TestATransactionFailsWithWhatItHasAdded(t *testing.T) {
	d, own := openDesk(t, sekalitest.Topic("a", 1)), errors.New("own")
	var left *sekali.Tx
	d.fails(d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
		tx.Add("a", valued("1"))
		left = tx
		return own
	}), own)

	for _, then := range []func(*sekali.Tx){
		func(*sekali.Tx) {},
		func(tx *sekali.Tx) {
			_, err := tx.Append(d.ctx, "a", valued("3"))
			d.fails(err, sekali.ErrNotFound)
		},
	} {
		d.fails(d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
			tx.Add("a", valued("2"))
			tx.Add("missing", valued("2"))
			then(tx)
			return nil
		}), sekali.ErrNotFound)
	}
	d.holds("a", "")

	defer func() {
		if recover() == nil {
			t.Error("Add took a record after the end of its transaction")
		}
	}()
	left.Add("a", valued("lost"))
}

func TestAddWithPrepare(t *testing.T) {
	d := openDesk(t, sekalitest.Topic("a", 1), sekalitest.Set("transaction.two.phase.commit.enable", "true"))
	var row sekali.Token
	restart := func() *sekali.Writer {
		w, err := d.db.Recover(d.ctx, "two", func(context.Context) (sekali.Token, error) { return row, nil })
		d.must(err)
		return w
	}

	// The token stands for the record, though the program fails after its database has committed.
	err := restart().Transact(d.ctx, func(tx *sekali.Tx) (err error) {
		tx.Add("a", valued("1"))
		row, err = tx.Prepare(d.ctx)
		return errors.Join(err, errors.New("a crash"))
	})
	d.fails(err, sekali.ErrInDoubt)

	// A record that the token does not stand for must stop the program before its database commits.
	func() {
		defer func() {
			if recover() == nil {
				t.Error("Add took a record after Prepare")
			}
		}()
		d.must(restart().Transact(d.ctx, func(tx *sekali.Tx) error {
			tx.Add("a", valued("2"))
			token, err := tx.Prepare(d.ctx)
			tx.Add("a", valued("3"))
			row = token
			return err
		}))
	}()

	restart()
	d.holds("a", "1")
}

func TestAddSendsAFullBufferInOrder(t *testing.T) {
	const adders, each = 2, 20
	d := openDesk(t, sekalitest.Topic("a", 1))
	d.must(d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
		var adding sync.WaitGroup
		for adder := range byte(adders) {
			adding.Go(func() {
				for n := range byte(each) {
					tx.Add("a", sekali.Record{Key: []byte{adder, n}, Value: make([]byte, 512<<10)})
				}
			})
		}
		adding.Wait()

		if end := d.end("a"); end < 32 {
			t.Errorf("after 20 MiB, Add has sent %d records", end)
		}
		return nil
	}))

	var next [adders]byte
	for _, r := range d.Records("a") {
		if adder, n := r.Key[0], r.Key[1]; n != next[adder] {
			t.Fatalf("record %d of adder %d stands in place %d", n, adder, next[adder])
		}
		next[r.Key[0]]++
	}
	if next != [adders]byte{each, each} {
		t.Fatalf("the adders have stored %v records", next)
	}
}

func TestACompleteReadPassesOverWhatItsTransactionHasAdded(t *testing.T) {
	d := openDesk(t, sekalitest.Topic("a", 1))
	d.must(d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
		tx.Add("a", valued("1"))
		if _, err := tx.Append(d.ctx, "out", valued("2")); err != nil {
			return err
		}
		_, err := d.db.Read(d.ctx, sekali.Position{Topic: "a"}, sekali.ReadOptions{Complete: true})
		return err
	}))
}

// sizesOnBacklog returns the records of each transaction of a worker at its defaults.
func (s *shop) sizesOnBacklog() (sizes []int) {
	kill := s.work(sekali.ProcessOptions{}, func(_ context.Context, tx *sekali.Tx, in []sekali.Stored) error {
		sizes = append(sizes, len(in))
		for _, r := range in {
			tx.Add("out", sekali.Record{Key: r.Key, Value: r.Value})
		}
		return nil
	})
	s.exact()
	kill()
	return sizes
}

func TestTransactionsGrowWithTheBacklog(t *testing.T) {
	s := openShop(t)
	s.order(5000, 0, 1, 2)
	if sizes := s.sizesOnBacklog(); sizes[0] != 500 || slices.Max(sizes) <= 500 {
		t.Fatalf("the transactions have %v records", sizes)
	}
}

func TestTransactionsAreBoundedInBytes(t *testing.T) {
	s := openShop(t)
	s.padding = []sekali.Header{{Value: make([]byte, 900<<10)}}
	for range 4 {
		s.order(1, 0, 1, 2)
	}
	if sizes := s.sizesOnBacklog(); slices.Max(sizes) > 5 {
		t.Fatalf("the transactions have %v records of 900 KiB", sizes)
	}
}

// All these records fit into one response, so only the bound on what is decoded keeps them apart.
func TestTransactionsAreBoundedInBytesAfterDecompression(t *testing.T) {
	const partitions, each, size = 10, 4, 990_000
	s := openShop(t)
	added, err := s.admin.UpdatePartitions(s.ctx, partitions, "in")
	s.must(err, added.Error())

	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs()...), kgo.Dialer(s.DialContext), kgo.DisableClientMetrics(),
		kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	s.must(err)
	defer client.Close()

	padding := []kgo.RecordHeader{{Key: "padding", Value: make([]byte, size)}}
	for n := range int32(partitions * each) {
		key, value := fmt.Sprint(n%partitions), fmt.Sprint(n)
		r := &kgo.Record{Topic: "in", Partition: n % partitions, Key: []byte(key), Value: []byte(value), Headers: padding}
		s.must(client.ProduceSync(s.ctx, r).FirstErr())
		s.want[key] = append(s.want[key], value)
	}

	if sizes := s.sizesOnBacklog(); slices.Max(sizes) > (20<<20)/size {
		t.Fatalf("the transactions have %v records of 1 MB", sizes)
	}
}

func TestALoneRecordWaitsForNoFullTransaction(t *testing.T) {
	for _, state := range []string{"", "state"} {
		bubble.Subtest(t, "State="+state, func(t *testing.T) {
			s, lone := newShop(t, time.Minute), make(chan struct{})
			s.order(2000, 0) // the limit grows with these
			s.work(sekali.ProcessOptions{State: state}, func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
				if in[0].At.Partition == 1 {
					close(lone)
				}
				return copyOut(ctx, tx, in)
			})
			s.exact()

			began := time.Now()
			s.order(1, 1)
			<-lone
			if took := time.Since(began); took >= 5*time.Millisecond {
				t.Errorf("the function got it after %v", took)
			}
			s.exact()
		})
	}
}
