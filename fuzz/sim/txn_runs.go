package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"sekali/coord"
	"sekali/fuzz/internal/ledger"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// This file has what the topic with message ids needs because its ids move into runs on disk.

func idDir(partition int) string { return path.Join(dataDir, fmt.Sprint(idTopic, "-", partition)) }

// configure gives a process the seed's sizes of tables, and has it report damaged runs.
func (m *messages) configure(c *store.Config) {
	if m == nil {
		return
	}
	events := idListener{ledger: m.ledger, node: m.w.node, wrong: &m.wrong}
	c.IDSizes, c.Events = m.plan.Sizes, func(store.TP) plog.Events { return events }
}

// idListener keeps a report of damage that nobody has caused for the driver, since any goroutine may call it.
type idListener struct {
	listener
	ledger *ledger.Ledger
	node   *node
	wrong  *atomic.Pointer[error]
}

// Fault ignores what a dead process says of runs: all its calls to the disk fail.
func (l idListener) Fault(op string, err error) {
	l.listener.Fault(op, err)
	wrong := l.ledger.Fault(err)
	if wrong != nil && !l.node.dead() {
		l.wrong.CompareAndSwap(nil, &wrong)
	}
}

// checkFiles looks at the id files before a process starts.
func (m *messages) checkFiles() {
	for n := 0; m != nil && n < ledger.Partitions; n++ {
		if err := m.ledger.CheckFiles(m.w.node.mem, idDir(n)); err != nil {
			m.w.fail("%v", err)
		}
	}
}

// keepHouse lets a second pass for the store, in which it writes and merges runs. The script's own ticks are too few
// and too long for that. Sometimes the disk fails meanwhile, or the process dies.
func (m *messages) keepHouse(r *rand.Rand) {
	w, n := m.w, m.w.node
	w.idle()
	m.look()
	if n.dead() {
		return
	}

	change := vfs.Rule{Op: pick(r, "writeat", "datasync", "rename", "remove"), Match: ledger.IDFiles, Nth: 1 + r.IntN(3)}
	switch dice := r.IntN(12); {
	case dice < 2:
		change.Err, change.Times = pick(r, syscall.EIO, syscall.ENOSPC), 1+r.IntN(3)
	case dice < 4 && w.setup.Deaths > 0:
		plan := pick(r, nil, randomPlan(r), randomPlan(r))
		change.Do = func() { n.end(plan) }
	case dice == 4 && w.seed%3 == 0: // the other seeds keep the rule that no run is ever found damaged
		m.harm(r)
	}

	rule := n.inj.Add(change)
	n.clk.Advance(time.Second)
	n.through(n.store.Tick)
	rule.Remove()
	if change.Err != nil {
		w.stats.IDWritesFailed += rule.Hits()
	}
}

func (m *messages) harm(r *rand.Rand) {
	how, err := m.ledger.Harm(m.w.node.mem, idDir(r.IntN(ledger.Partitions)), r)
	if err != nil {
		m.w.fail("cannot damage a run: %v", err)
	}
	m.w.tell("damage: %s", how)
}

// mayReject reports whether an error is one that the seed gives a reason for, and counts it.
func (m *messages) mayReject(err error) bool {
	switch {
	case errors.Is(err, plog.ErrIDPending):
		m.w.stats.IDsPending++
	case errors.Is(err, plog.ErrIDsFull) && m.plan.MaxIDs > 0:
		m.w.stats.IDsFull++
	case errors.Is(err, plog.ErrIDsUnavailable) && (m.ledger.Harmed() || m.w.stats.IDWritesFailed > 0):
	default:
		return false
	}
	return true
}

// sendAllAgain requires that every young message is recognised, whatever has happened to the files. Damage may delay
// that, but not for ever.
func (m *messages) sendAllAgain() {
	w, r := m.w, rand.New(rand.NewPCG(m.w.seed, 29))
	in := &instance{pair: coord.InitOut{PID: coord.FoundPIDsBelow + r.Int64N(1<<60)}}
	for ids := range slices.Chunk(m.ledger.Stored(), 4) {
		in.ids, in.partition = ids, r.Int32N(ledger.Partitions)
		for seconds := 0; ; seconds++ {
			m.deliver(in, false)
			w.idle()
			if in.ids == nil {
				break
			}
			if seconds == 60 {
				w.fail("the messages %v are still rejected after a minute: stuck", ids)
			}

			m.look()
			w.node.clk.Advance(time.Second)
			w.node.through(w.node.store.Tick)
		}
	}
}
