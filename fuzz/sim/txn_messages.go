package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/coord"
	"sekali/fuzz/internal/ledger"
	"sekali/internal/engine"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

const (
	idTopic    = "ids"
	idWindow   = 20 * time.Second // where records are removed
	messagesID = "messages"       // a transactional id
)

// messages is a topic with message ids beside the script, and two applications that write the same messages to it.
type messages struct {
	w      *txnWorld
	ledger *ledger.Ledger
	plan   ledger.Plan
	seen   map[*plog.Log]plog.Offsets
	wrong  atomic.Pointer[error] // what a process has reported and must not

	plain, txn *instance
	unmarked   []ledger.ID // what the next plain instance sends again
	due        []ledger.ID
}

// instance is one run of an application.
type instance struct {
	pair      coord.InitOut
	sequences [ledger.Partitions]int32
	waits     *node // for a response of this process

	ids       []ledger.ID // of the batch that is not acknowledged
	partition int32
	written   []ledger.ID // in the open transaction
}

func newMessages(w *txnWorld) *messages {
	m := &messages{w: w, seen: map[*plog.Log]plog.Offsets{}}
	r := rand.New(rand.NewPCG(w.seed, 17))
	m.plan = ledger.DrawPlan(r, pick(r, ledger.KeepAll, ledger.Retention, ledger.Compaction))
	m.ledger = ledger.New(m.plan, idWindow, 0, func() int64 { return w.node.clk.Wall() })
	return m
}

// loseFiles removes the id files before some starts, so that the tables are rebuilt from the logs alone.
func (m *messages) loseFiles() error {
	if m == nil || m.w.starts%3 != 0 {
		return nil
	}
	var errs error
	for n := range ledger.Partitions {
		dir := idDir(n)
		names, err := m.w.node.mem.ReadDir(dir)
		errs = errors.Join(errs, vfs.IgnoreMissing(err))
		for _, name := range names {
			if strings.HasPrefix(name, idmap.FilePrefix) {
				m.w.stats.IDFilesLost++
				errs = errors.Join(errs, m.w.node.mem.Remove(path.Join(dir, name)))
			}
		}
		errs = errors.Join(errs, vfs.IgnoreMissing(m.w.node.mem.SyncDir(dir)))
	}
	return errs
}

func (m *messages) makeTopic() error {
	if m == nil || m.w.node.store.Catalog().ByName[idTopic] != nil {
		return nil
	}
	set := m.ledger.Settings()
	set["internal.segment.bytes"] = fmt.Sprint(min(m.w.setup.SegmentBytes, 1500))
	c, err := store.ParseTopic(set, m.w.node.store.Defaults())
	if err == nil {
		_, err = m.w.node.store.CreateTopics(store.NewTopic{Name: idTopic, Partitions: ledger.Partitions, Config: c})
	}
	return err
}

func (m *messages) topic() *store.Topic { return m.w.node.store.Catalog().ByName[idTopic] }

// look reads the logs that have changed, or are those of a new process.
func (m *messages) look() {
	if m == nil || m.w.node.dead() {
		return
	}
	if wrong := m.wrong.Load(); wrong != nil {
		m.w.fail("%v", *wrong)
	}
	for n, l := range m.topic().Partitions {
		if l == nil {
			m.w.fail("partition %d of %s is offline", n, idTopic)
		}
		m.ledger.Observe(int32(n), l, m.w.node.mem, idDir(n))
		if was, ok := m.seen[l]; ok && was == l.Offsets() {
			continue
		} else if ok && was.Start < l.Offsets().Start {
			m.w.stats.IDRemovals++
		}
		m.seen[l] = l.Offsets()
		if _, err := m.ledger.Read(int32(n), l, "a reader"); err != nil {
			m.w.fail("%v", err)
		}
	}
}

// before lets an application act before an operation of the script. Before time passes, all that may be removed then is
// read.
func (m *messages) before(o *TxnOp) {
	if m == nil {
		return
	}
	switch r := rand.New(rand.NewPCG(o.Dice, 19)); {
	case o.Kind == TxnTick && m.plan.Policy != ledger.KeepAll:
		m.w.idle()
		m.look()
		m.compact(r)
	case r.IntN(8) == 0:
		m.keepHouse(r)
	case r.IntN(3) == 0:
		return
	case r.IntN(2) == 0:
		m.send(r)
	default:
		m.transact(r)
	}
	m.w.settle()
}

func (m *messages) compact(r *rand.Rand) {
	w, l := m.w, m.topic().Partitions[r.IntN(ledger.Partitions)]
	if m.plan.Policy != ledger.Compaction || w.node.dead() {
		return
	}
	w.node.through(func() {
		out, err := l.Clean(plog.CleanIn{Now: w.node.clk.Wall(), Keys: 100})
		if err != nil && !w.node.dead() {
			w.fail("compaction of %s: %v", idTopic, err)
		}
		w.stats.IDRemovals += int(out.Removed)
	})
	delete(m.seen, l)
}

func (m *messages) batchOf(in *instance, attrs batch.Attrs) plog.AppendIn {
	b := batch.Builder{BaseTime: m.w.node.clk.Wall()}
	m.ledger.Fill(&b, in.ids)
	v := b.Done(attrs, in.pair.PID, in.pair.Epoch, in.sequences[in.partition])
	checked, err := v.Validate(batch.Limits{Deep: true})
	if err != nil {
		m.w.fail("a client's batch is invalid: %v", err)
	}
	return plog.AppendIn{Batch: v, Checked: checked, Version: 12}
}

// await runs then when the batch is durable, unless the process dies first.
func (m *messages) await(in *instance, l *plog.Log, out plog.AppendOut, then func()) {
	w, n := m.w, m.w.node
	w.tell("messages %v to partition %d: offset %d, drops %v", in.ids, in.partition, out.Base, out.Drops)
	in.waits = n
	logs := m.topic().Partitions
	l.AfterDurable(out.Until, &plog.Waiter{Fn: func(err error) {
		early := unflushedOriginal(logs, out.Drops)
		w.calls.put(n, func() {
			if in.waits = nil; err != nil {
				return
			}
			if early != nil {
				w.fail("a duplicate is acknowledged before its original is flushed: %+v", *early)
			}
			then()
		})
	}})
}

// unflushedOriginal returns a dropped record whose original a power cut could still take. Few seeds cut the power in
// that moment, since both logs usually share one flush.
func unflushedOriginal(logs []*plog.Log, drops *plog.Drops) *plog.Drop {
	if drops == nil {
		return nil
	}
	for i, d := range drops.List {
		if d.Offset >= logs[d.Partition].Offsets().High {
			return &drops.List[i]
		}
	}
	return nil
}

func (in *instance) advance() {
	in.sequences[in.partition] += int32(len(in.ids))
	in.ids = nil
}

// send is a step of the application with an idempotent producer. After a restart it sends again what it had not marked
// as sent, in other batches and to any partition.
func (m *messages) send(r *rand.Rand) {
	w := m.w
	if m.plain == nil || r.IntN(8) == 0 {
		m.plain, m.due = &instance{pair: coord.InitOut{PID: coord.FoundPIDsBelow + r.Int64N(1<<60)}}, m.unmarked
	}
	in, lose := m.plain, r.IntN(8) == 0
	if in.waits == w.node {
		return
	}
	if in.ids == nil {
		if len(m.due) == 0 {
			m.due = m.ledger.Draw(r)
			m.unmarked = append(m.unmarked[max(len(m.unmarked)-3, 0):], m.due...)
		}
		n := len(m.due) - r.IntN(len(m.due))/2
		in.ids, m.due, in.partition = m.due[:n], m.due[n:], r.Int32N(ledger.Partitions)
	}
	m.deliver(in, lose)
}

// deliver sends the batch of a plain instance once. With lose the response does not reach it.
func (m *messages) deliver(in *instance, lose bool) {
	w, l := m.w, m.topic().Partitions[in.partition]
	out, err := l.Append(m.batchOf(in, 0))
	if err != nil {
		if !m.mayReject(err) && !w.node.dead() {
			w.fail("the messages %v are rejected: %v", in.ids, err)
		}
		return
	}
	m.await(in, l, out, func() {
		if lose {
			return
		}
		if out.Drops != nil {
			w.stats.IDsDropped += len(out.Drops.List)
		}
		if err := m.ledger.Acknowledge(in.ids, in.partition, out); err != nil {
			w.fail("%v", err)
		}
		in.advance()
	})
}

// transact is a step of the transactional application. Any error ends an instance, and its successor fences it.
func (m *messages) transact(r *rand.Rand) {
	switch in := m.txn; {
	case in == nil || in.waits != nil && in.waits != m.w.node || r.IntN(30) == 0:
		m.initTxn()
	case in.waits != nil:
	case in.ids == nil && len(in.written) > 0 && r.IntN(2) == 0:
		commit := r.IntN(3) > 0
		m.w.engine.Txns().End(coord.EndIn{TxnID: messagesID, PID: in.pair.PID, Epoch: in.pair.Epoch, TV: 2, Commit: commit},
			m.nextTxn(in, commit))
	default:
		m.write(in, r)
	}
}

func (m *messages) initTxn() {
	m.txn = new(instance)
	m.w.engine.Txns().Init(coord.InitIn{TxnID: messagesID, TimeoutMs: int32(m.w.setup.Timeout.Milliseconds()), PID: -1,
		Epoch: -1}, m.nextTxn(m.txn, false))
}

// nextTxn takes the coordinator's response, which gives the producer of the next transaction.
func (m *messages) nextTxn(in *instance, commit bool) func(coord.InitOut, *kerr.Error) {
	n := m.w.node
	in.waits = n
	return func(pair coord.InitOut, code *kerr.Error) {
		m.w.calls.put(n, func() {
			if code != nil {
				m.quit(in)
				return
			}
			if commit {
				m.ledger.Commit(in.written)
				m.w.stats.IDCommits++
			}
			*in = instance{pair: pair}
		})
	}
}

func (m *messages) quit(in *instance) {
	if m.txn == in {
		m.txn = nil
	}
}

// write sends the transaction's next batch, or the one that met a pending id again.
func (m *messages) write(in *instance, r *rand.Rand) {
	w, n, t := m.w, m.w.node, m.topic()
	if in.ids == nil {
		in.ids, in.partition = m.ledger.Draw(r), r.Int32N(ledger.Partitions)
	}
	b := &engine.Batch{Log: t.Partitions[in.partition], TP: coord.TP{Topic: idTopic, ID: t.ID, Partition: in.partition},
		In: m.batchOf(in, batch.AttrTransactional)}
	part := coord.Part{TxnID: messagesID, PID: in.pair.PID, Epoch: in.pair.Epoch, TV: 2}
	owed := 1
	done := func() {
		if owed--; owed > 0 {
			in.waits = n
			return
		}
		in.written, in.waits = append(in.written, in.ids...), nil
		in.advance()
	}
	w.wait(func() {
		w.engine.AppendTxn(part, true, []*engine.Batch{b}, func(code *kerr.Error) {
			w.calls.put(n, func() {
				if code != nil {
					m.quit(in)
				} else if b.Code == nil && b.Err == nil {
					done()
				}
			})
		})
	})
	switch {
	case m.mayReject(b.Err):
	case b.Code != nil || b.Err != nil:
		m.quit(in)
	default:
		if b.Registering {
			owed++
		}
		m.await(in, b.Log, b.Out, done)
	}
}

// finish ends the open transaction. Then every acknowledged message must have been read.
func (m *messages) finish() {
	if m == nil {
		return
	}
	m.txn = nil
	for tries := 0; m.txn == nil || m.txn.waits != nil; tries++ {
		if tries == 60 {
			m.w.fail("%s has no owner after a minute: stuck", messagesID)
		}
		m.initTxn()
		m.w.pause()
	}
	m.look()
	m.sendAllAgain()
	m.look()
	if err := m.ledger.Conclude(); err != nil {
		m.w.fail("%v", err)
	}
}
