package engine

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"sekali/batch"
	"sekali/internal/base/shell"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/pidmap"
)

// partition is one partition of an internal topic as a coordinator's journal. It belongs to the log it first found: one
// that went offline and was opened anew may have lost its end, so the shard has to be loaded again, with a partition of
// its own (Engine.Reopened).
//
// Appends come from one shard, one after the other; everything else may overlap with them.
type partition struct {
	st  *store.Store
	clk clock.Clock
	tp  store.TP

	term *term // on a cluster node: the log and the leader epoch that it belongs to

	bound    atomic.Pointer[plog.Log]
	unloaded atomic.Bool // the last replay failed

	mu     sync.Mutex
	queue  []*waiting // appended and not told, in the order of their offsets
	firing bool       // somebody tells the head of queue
}

// journalBytes may be taken by a batch of a journal whatever max.message.bytes says, and are the default of that. It is
// for what clients send: lowered, it would keep open transactions from being ended.
const journalBytes = 1048588

// waiting is one batch whose flush is waited for.
type waiting struct {
	waiter plog.Waiter
	of     *partition
	told   bool // the log has said what became of it
	err    error
	done   func(error)
}

// Reached implements plog.Receiver.
func (w *waiting) Reached(err error) { w.of.tell(w, err) }

// errTooLarge: a batch is larger than the settings of the internal topic or the log allow.
var errTooLarge = errors.New("engine: batch larger than the internal topic takes")

// log is the partition's log, or why it does not serve.
func (p *partition) log() (*plog.Log, error) {
	if p.term != nil {
		return p.term.log, p.term.check()
	}
	l, err := p.st.Partition(p.tp)
	if err != nil {
		return nil, err
	}
	if !p.bound.CompareAndSwap(nil, l) && p.bound.Load() != l {
		return nil, errReopened
	}
	return l, l.Err()
}

// errReopened: the log is another one than the shard was loaded from.
var errReopened = fmt.Errorf("%w: opened anew, the journal is to be loaded again", plog.ErrOffline)

// encode makes the batch of an append: one time for all its records.
func (p *partition) encode(n int, record func(i int) (key, value []byte), pid int64, epoch int16) batch.View {
	b := batch.Builder{BaseTime: p.clk.Wall()}
	for i := range n {
		key, value := record(i)
		b.Add(batch.Record{Key: key, Value: value})
	}
	attrs := batch.Attrs(0)
	if pid >= 0 {
		attrs = batch.AttrTransactional
	}
	return b.Done(attrs, pid, epoch, -1)
}

// batchBytesMax is the largest batch that append takes.
func (p *partition) batchBytesMax() int {
	if t := p.st.Catalog().ByID[p.tp.ID]; t != nil {
		return max(t.Config.BatchBytesMax, journalBytes)
	}
	return journalBytes
}

// append writes v. written is called before append returns, with the base offset or the refusal; done, only if it was
// written, once it is durable or never will be. The done of two batches run in the order of their offsets, never at
// the same time. lazy: nobody waits for done. needed, nil: never, tells a batch that ends what others began: room
// is kept for it on a full disk, and it is not refused for its size, which is that of one that was taken and some tags.
func (p *partition) append(
	v batch.View, guard uint64, lazy bool, needed func() bool, written func(base int64, err error), done func(error),
) {
	l, err := p.log()
	if err != nil {
		written(-1, err)
		return
	}
	if most := p.batchBytesMax(); len(v) > most && (needed == nil || !needed()) {
		written(-1, fmt.Errorf("%w: %d bytes, at most %d", errTooLarge, len(v), most))
		return
	}
	in := plog.AppendIn{
		Batch: v, Checked: batch.Checked{MaxTime: v.MaxTime()}, Origin: plog.Coordinator, Guard: guard, Lazy: lazy}
	if p.term != nil {
		in.Epoch = p.term.epoch
	}
	out, err := l.Append(in)
	if errors.Is(err, plog.ErrFull) && needed != nil && needed() {
		in.Needed = true
		err = p.st.Needed(func() (err error) {
			out, err = l.Append(in)
			return err
		})
	}
	if err != nil {
		written(-1, err)
		return
	}
	w := &waiting{of: p, done: done}
	w.waiter.To = w
	p.mu.Lock()
	p.queue = append(p.queue, w)
	p.mu.Unlock()
	written(out.Base, nil)
	l.AfterCommitted(in.Epoch, out.Until, &w.waiter)
}

// tell notes what became of one batch and calls the done of all at the head of the queue that are decided. A flush
// and an append whose batch it covered may both tell at the same time: the order of offsets is made here.
func (p *partition) tell(w *waiting, err error) {
	p.mu.Lock()
	w.told, w.err = true, err
	if p.firing {
		p.mu.Unlock()
		return
	}
	p.firing = true
	for len(p.queue) > 0 && p.queue[0].told {
		head := p.queue[0]
		if p.queue[0] = nil; len(p.queue) == 1 {
			p.queue = p.queue[:0] // keeps its room
		} else {
			p.queue = p.queue[1:]
		}
		p.mu.Unlock()
		head.done(head.err)
		p.mu.Lock()
	}
	p.firing = false
	p.mu.Unlock()
}

// replay calls fn for every batch that holds an offset from from on, up to the end there is when it is called. The
// bytes are read, not mapped: a cold or damaged page is then an error and no fault. fn's view is its own.
func (p *partition) replay(from int64, fn func(v batch.View) error) (err error) {
	defer func() { p.unloaded.Store(err != nil) }()
	l, err := p.log()
	if err != nil {
		return err
	}
	at := l.Offsets()
	from = max(from, at.Start)
	var f plog.Fetch
	defer f.Release()
	for from < at.High {
		in := plog.ReadIn{From: from, BytesMax: replayBytes, AtLeast1: true, Copy: true, Verify: p.st.Clustered()}
		if err := l.Read(in, &f); err != nil {
			return fmt.Errorf("engine: replay of %s at offset %d: %w", p.tp, from, err)
		}
		before := from
		for _, part := range f.Parts {
			for len(part) > 0 {
				v, rest, err := batch.Next(part)
				if err == nil {
					_, err = v.Validate(batch.Limits{})
				}
				if err != nil {
					return fmt.Errorf("engine: replay of %s at offset %d: %w; %s", p.tp, from, err,
						replayHelp(p.st.Dir(), p.st.Clustered()))
				}
				if err := fn(v); err != nil {
					return fmt.Errorf("engine: replay of %s at offset %d: %w", p.tp, from, err)
				}
				from, part = v.LastOffset()+1, rest
			}
		}
		if from == before {
			break // what is left was removed by compaction
		}
	}
	return nil
}

// replayHelp is the next step after an invalid batch. An old copy must never be put on a cluster node.
func replayHelp(dir string, clustered bool) string {
	if clustered {
		return "stop this node and run: sekali check --repair " + shell.Word(dir)
	}
	return "copy the directory; then restore its log from a copy that has all its records, or run: " +
		"sekali check --repair " + shell.Word(dir)
}

// start and end are the first offset kept and the one after the last record; 0 and 0 of a log that does not serve.
func (p *partition) start() int64 { return p.offsets().Start }
func (p *partition) end() int64   { return p.offsets().End }

func (p *partition) offsets() plog.Offsets {
	if p.term != nil {
		return p.term.log.Offsets()
	}
	l, err := p.log()
	if err != nil {
		return plog.Offsets{}
	}
	return l.Offsets()
}

// Aged reports whether the journal still begins in a rolled segment that is a day old. One with little traffic would
// take years to be worth a rewrite by its size, and collect a file for each segment.ms meanwhile.
func (p *partition) Aged() bool {
	const dayMs = 24 * 3600 * 1000
	l, err := p.log()
	return err == nil && plog.StartsBefore(l, p.clk.Wall()-dayMs)
}

// Cramped reports whether the disk is full and the journal begins in a rolled segment, which a rewrite would free. It
// does no I/O.
func (p *partition) Cramped() bool {
	if !p.st.Disks().Data.Full() {
		return false
	}

	l, err := p.log()
	return err == nil && plog.StartsBefore(l, math.MaxInt64)
}

// drop raises the log start, durably. What stands for the records below it lies above, with durability=written perhaps
// not on the disk yet: a power cut must not take both.
func (p *partition) drop(offset int64) error {
	if err := p.flush(); err != nil {
		return err
	}
	l, err := p.log()
	if err != nil {
		return err
	}
	return l.DeleteBefore(offset)
}

// trouble sorts the errors of a log into the few kinds that journals tell apart.
type trouble uint8

const (
	passing  trouble = iota // try again: no room, or anything not known
	tooLarge                // never fits
	closed                  // the log was closed
	storage                 // the log is offline, or led elsewhere
	fenced                  // a newer epoch of the producer is known
	unproven                // the transaction is not open here, or the guard is void
)

func troubleOf(err error) trouble {
	if r, ok := errors.AsType[*plog.RejectError](err); ok {
		switch r.Decision.Verdict {
		case pidmap.Fenced:
			return fenced
		case pidmap.TxnUnverified, pidmap.TxnOpen:
			return unproven
		}
		return passing
	}
	_, offline := errors.AsType[*store.OfflineError](err)
	switch {
	case errors.Is(err, errTooLarge), errors.Is(err, plog.ErrTooLarge):
		return tooLarge
	case errors.Is(err, plog.ErrClosed), errors.Is(err, plog.ErrDeleted), errors.Is(err, store.ErrClosed):
		return closed
	case offline, errors.Is(err, plog.ErrOffline), errors.Is(err, plog.ErrDeposed), errors.Is(err, plog.ErrNotLeader):
		return storage
	}
	return passing
}
