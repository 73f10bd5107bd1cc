package sekali_test

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sekali"
	"sekali/internal/front"
	"sekali/sekalitest"
)

var errGiveUp = errors.New("the transaction's function gives up")

// leaveOpen runs a transaction that has appended a value, and stays open until end is called with its outcome. With
// prepared it is prepared too. end returns the result of Transact.
func (b *bed) leaveOpen(id, topic, v string, prepared bool) (end func(outcome error) error) {
	b.t.Helper()
	var o sekali.WriterOptions
	if prepared {
		o.Stored = func(context.Context) (sekali.Token, error) { return "", nil }
	}
	w, err := b.NewWriter(b.ctx, id, o)
	b.is("writer", err, nil)

	opened, outcomes, result := make(chan error), make(chan error, 1), make(chan error, 1)
	go func() {
		result <- w.Transact(b.ctx, func(tx *sekali.Tx) error {
			_, err := tx.Append(b.ctx, topic, value(v))
			if err == nil && prepared {
				_, err = tx.Prepare(b.ctx)
			}
			opened <- err
			return <-outcomes
		})
	}()
	b.t.Cleanup(func() { close(outcomes) })
	b.is("append", <-opened, nil)

	return func(outcome error) error {
		outcomes <- outcome
		return <-result
	}
}

// readAll returns the values that ReadTopic yields, and its error.
func (b *bed) readAll(ctx context.Context, topic string) (string, error) {
	var all []string
	for r, err := range b.ReadTopic(ctx, topic) {
		if err != nil {
			return strings.Join(all, " "), err
		}
		all = append(all, string(r.Value))
	}
	return strings.Join(all, " "), nil
}

// wantPage checks the first page of partition 0, without any wait.
func (b *bed) wantPage(topic, want string, heldBack bool) {
	b.t.Helper()
	page, err := b.Read(b.ctx, at(topic, 0), sekali.ReadOptions{})
	b.is("read", err, nil)
	if got := valuesOf(page); got != want || page.HeldBack != heldBack {
		b.t.Errorf("%s has %q, held back: %t; want %q, %t", topic, got, page.HeldBack, want, heldBack)
	}
}

func valuesOf(page sekali.Page) string {
	var all []string
	for _, r := range page.Records {
		all = append(all, string(r.Value))
	}
	return strings.Join(all, " ")
}

// twoPrograms runs a test on a simulated clock, with two DBs that are connected to one broker with the topic "t".
func twoPrograms(t *testing.T, nodes int, test func(t *testing.T, b, other *bed)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1), sekalitest.Topic("in", 1),
			sekalitest.Set("transaction.two.phase.commit.enable", "true"))
		ctx := context.WithoutCancel(t.Context())

		db, err := sekali.Connect(front.WithDial(ctx, s.DialContext), s.Addrs(), sekali.ConnectOptions{Log: silent.Log})
		other := &bed{DB: db, t: t, ctx: ctx}
		other.is("connect", err, nil)
		t.Cleanup(func() { other.is("close", db.Close(), nil) })

		test(t, &bed{DB: s.DB(), t: t, ctx: ctx}, other)
	})
}

func TestOpenAbortsWhatItsLastProgramLeftOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t)
		for _, topic := range []string{"plain", "prepared"} {
			b.topic(topic, 1, nil)
			b.put(topic, value("100"))
			b.leaveOpen(topic, topic, "7", topic == "prepared")
			b.put(topic, value("-10"))
		}

		// The files of a node that stands still are what the death of its process leaves.
		synctest.Wait()
		left := t.TempDir()
		check(os.CopyFS(left, os.DirFS(b.dir)))

		next := openAt(t, left, silent)
		next.wantPage("plain", "100 -10", false)
		next.wantPage("prepared", "100", true)
	})
}

func TestOpenAndCloseKeepTheTransactionOfAClientOnTheNetwork(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	addr := free.Addr().String()
	check(free.Close())

	o := sekali.Options{Log: silent.Log, Settings: map[string]string{"listeners": "PLAINTEXT://" + addr,
		"transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1"}}
	b := openAt(t, t.TempDir(), o)
	db, err := sekali.Connect(b.ctx, []string{addr}, sekali.ConnectOptions{})
	b.is("connect", err, nil)
	t.Cleanup(func() { b.is("close", db.Close(), nil) })

	b.is("the id's embedded writer", b.leaveOpen("w", "t", "embedded", false)(nil), nil)
	end := (&bed{DB: db, t: t, ctx: b.ctx}).leaveOpen("w", "t", "remote", false)
	b.is("close", b.Close(), nil)

	next := openAt(t, b.dir, o)
	next.wantPage("t", "embedded", true)
	b.is("the commit", end(nil), nil)
	next.has("t", "embedded remote")
}

func TestCloseAbortsTheOpenTransactionsOfItsDB(t *testing.T) {
	twoPrograms(t, 1, func(t *testing.T, b, other *bed) {
		end := other.leaveOpen("w", "t", "7", false)
		other.leaveOpen("p", "in", "7", true)
		b.put("t", value("a"))
		b.put("in", value("a"))

		b.is("close", other.Close(), nil)
		b.wantPage("t", "a", false)
		b.wantPage("in", "", true)
		b.is("the commit", end(nil), sekali.ErrClosed)
	})
}

func TestReadsWaitForAnOpenTransaction(t *testing.T) {
	reads := map[string]func(*bed) (string, error){
		"ReadTopic": func(b *bed) (string, error) { return b.readAll(b.ctx, "t") },
		"Scan": func(b *bed) (string, error) {
			var all []string
			_, err := b.Scan(b.ctx, at("t", -1), sekali.ScanOptions{}, func(r *sekali.Lent) error {
				all = append(all, string(r.Value))
				return nil
			})
			return strings.Join(all, " "), err
		},
		"Read": func(b *bed) (string, error) {
			var all []string
			for from := at("t", -1); ; {
				page, err := b.Read(b.ctx, from, sekali.ReadOptions{Complete: true})
				if len(page.Records) == 0 {
					return strings.Join(all, " "), err
				}
				all, from = append(all, valuesOf(page)), page.Next
			}
		},
	}

	for _, nodes := range []int{1, 3} {
		for outcome, want := range map[error]string{nil: "a open b", errGiveUp: "a b"} {
			twoPrograms(t, nodes, func(t *testing.T, b, other *bed) {
				b.put("t", value("a"))
				end := other.leaveOpen("w", "t", "open", false)
				b.put("t", value("b"))
				b.wantPage("t", "a", true)

				done := make(chan struct{})
				for name, read := range reads {
					go func() {
						defer func() { done <- struct{}{} }()
						if got, err := read(b); got != want || err != nil {
							t.Errorf("%s on %d nodes: %q, %v; want %q", name, nodes, got, err, want)
						}
					}()
				}

				time.Sleep(5 * time.Second)
				b.is("the end", end(outcome), outcome)
				for range reads {
					<-done
				}
				b.wantPage("t", want, false)
			})
		}
	}
}

func TestCallsBehindAnUndecidedTransactionNameIt(t *testing.T) {
	twoPrograms(t, 1, func(t *testing.T, b, other *bed) {
		b.put("t", value("a"))
		other.leaveOpen("transfers", "t", "open", true)
		b.put("t", value("b"))

		wantNamed := func(what string, err error) {
			t.Helper()
			const name = `the open transaction "transfers" holds back partition 0 of topic "t" from offset 1`
			if !errors.Is(err, sekali.ErrPending) || errors.Is(err, sekali.ErrMoved) || !strings.Contains(err.Error(), name) {
				t.Errorf("%s: %v", what, err)
			}
		}

		_, err := b.readAll(b.ctx, "t")
		wantNamed("ReadTopic without a deadline", err)

		ctx, cancel := context.WithTimeout(b.ctx, time.Second)
		defer cancel()
		_, err = b.AppendAt(ctx, at("t", 1), value("c"))
		wantNamed("AppendAt", err)
		b.is("AppendAt", err, context.DeadlineExceeded)

		_, err = b.AppendAt(b.ctx, at("t", 0), value("c"))
		b.is("AppendAt before a committed record", err, sekali.ErrMoved)
	})
}

func TestAConditionalAppendWaitsForAnOpenTransaction(t *testing.T) {
	twoPrograms(t, 1, func(t *testing.T, b, other *bed) {
		end, ended := other.leaveOpen("w", "t", "open", false), make(chan error)
		time.AfterFunc(5*time.Second, func() { ended <- end(errGiveUp) })

		for _, want := range []error{sekali.ErrMoved, nil} {
			_, next := b.read(at("t", 0), sekali.ReadOptions{})
			_, err := b.AppendAt(b.ctx, at("t", next), value("a"))
			b.is("append", err, want)
		}
		b.is("the abort", <-ended, errGiveUp)
	})
}

func TestAReadBehindItsOwnTransactionEnds(t *testing.T) {
	twoPrograms(t, 1, func(t *testing.T, b, other *bed) {
		b.put("t", value("a"))
		w, err := b.Writer(b.ctx, "own")
		b.is("writer", err, nil)

		b.is("transact", w.Transact(b.ctx, func(tx *sekali.Tx) error {
			_, err := tx.Append(b.ctx, "t", value("open"))
			b.is("append", err, nil)
			if got, err := b.readAll(b.ctx, "t"); got != "a" || err != nil {
				t.Errorf("with only its own record behind: %q, %v", got, err)
			}

			other.put("t", value("b"))
			_, err = b.readAll(b.ctx, "t")
			if b.is("with another's record behind", err, sekali.ErrPending); !strings.Contains(err.Error(), `"own"`) {
				t.Errorf("the error does not name the transaction: %v", err)
			}
			return nil
		}), nil)
		b.wantPage("t", "a open b", false)
	})
}

func TestProcessRetriesAReadBehindItsOwnTransaction(t *testing.T) {
	twoPrograms(t, 1, func(t *testing.T, b, other *bed) {
		b.put("in", value("1"), value("2"))
		ctx, stop := context.WithCancel(b.ctx)
		defer stop()

		// The function reads before each append, and the other program appends behind each of those.
		ended := make(chan error)
		go func() {
			ended <- other.Process(ctx, "g", "in", sekali.ProcessOptions{},
				func(ctx context.Context, tx *sekali.Tx, records []sekali.Stored) error {
					for _, r := range records {
						if _, err := other.readAll(ctx, "t"); err != nil {
							return err
						}
						_, errOwn := tx.Append(ctx, "t", value(string(r.Value)))
						_, err := b.Append(ctx, "t", value("x"))
						if err := errors.Join(errOwn, err); err != nil {
							return err
						}
					}
					return nil
				})
		}()

		time.Sleep(time.Minute)
		stop()
		b.is("process", <-ended, context.Canceled)
		b.wantPage("t", "x 1 x 2 x", false)
	})
}

func TestANestedTransactFailsWhenTheOuterOneTimesOut(t *testing.T) {
	twoPrograms(t, 1, func(t *testing.T, b, _ *bed) {
		w, err := b.Writer(b.ctx, "w")
		b.is("writer", err, nil)
		appendOne := func(tx *sekali.Tx) error {
			_, err := tx.Append(b.ctx, "t", value("a"))
			return err
		}

		began := time.Now()
		b.is("nested", w.Transact(b.ctx, func(*sekali.Tx) error { return w.Transact(b.ctx, appendOne) }), sekali.ErrPending)
		if took := time.Since(began); took > time.Minute+time.Second {
			t.Errorf("the calls took %v", took)
		}

		// Calls of other goroutines take turns, also if they wait for longer than one timeout.
		results := make(chan error)
		for range 3 {
			go func() {
				results <- w.Transact(b.ctx, func(tx *sekali.Tx) error {
					time.Sleep(50 * time.Second)
					return appendOne(tx)
				})
			}()
		}
		b.is("in turn", errors.Join(<-results, <-results, <-results), nil)
		b.has("t", "a a a")
	})
}

func TestTheRecordsOfATestBrokerIncludeThoseHeldBack(t *testing.T) {
	s := sekalitest.Start(t, sekalitest.Topic("t", 1))
	b := reach(t, s)
	b.leaveOpen("open", "t", "open", false)
	b.put("t", value("plain"))
	b.is("abort", b.leaveOpen("w", "t", "aborted", false)(errGiveUp), errGiveUp)
	b.is("commit", b.leaveOpen("w", "t", "committed", false)(nil), nil)

	if got := valuesOf(sekali.Page{Records: s.Records("t")}); got != "plain committed" {
		t.Errorf("records: %q", got)
	}
}

func TestASearchForLettersWaitsForAnOpenTransaction(t *testing.T) {
	twoPrograms(t, 1, func(t *testing.T, b, other *bed) {
		b.is("queue", b.EnsureQueue(b.ctx, "q", "t", nil), nil)
		end, ended := other.leaveOpen("w", "dlq.q", "open", false), make(chan error)

		b.put("t", value("job"))
		jobs, err := b.Take(b.ctx, "q", "t", sekali.TakeOptions{Wait: time.Minute})
		b.is("take", err, nil)
		b.is("reject", b.RejectBecause(b.ctx, "no such account", jobs[0].Receipt), nil)
		for info := (sekali.QueueInfo{}); info.Letters == 0; time.Sleep(100 * time.Millisecond) {
			info, err = b.DescribeQueue(b.ctx, "q")
			b.is("describe", err, nil)
		}

		time.AfterFunc(5*time.Second, func() { ended <- end(errGiveUp) })
		if got, err := b.Letters(b.ctx, "q", sekali.LetterOptions{Reason: "account"}); len(got) != 1 || err != nil {
			t.Errorf("letters: %+v, %v", got, err)
		}
		b.is("the abort", <-ended, errGiveUp)
	})
}
