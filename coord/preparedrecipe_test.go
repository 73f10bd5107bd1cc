package coord

import (
	"fmt"
	"testing"

	"sekali/internal/testkit/slow"
	"sekali/internal/twophase"
)

// ledger is a database and a partition that instances of the recipe share.
type ledger struct {
	*rig
	tv         int8
	generation int
	stored     twophase.Token
	locked     *program

	open          []string // records of the open transaction in the partition
	rows, records map[string]bool
}

// program is one instance of the recipe: its start, then two units of work. A step that fails ends it.
type program struct {
	*ledger
	name         string
	done         int
	failed       bool
	claim        twophase.Claim
	token, found twophase.Token
	mine         int
	at           InitOut
}

const (
	startSteps = 4
	unitSteps  = 5
	allSteps   = startSteps + 2*unitSteps
)

// run takes up to n steps, fewer if the program waits for the row's lock.
func (p *program) run(n int) {
	for ; n > 0 && !p.failed && p.done < allSteps && (p.done != 1 || p.locked == nil); n-- {
		if p.done < startSteps {
			p.failed = !p.start()
		} else {
			p.failed = !p.work(fmt.Sprint(p.name, (p.done-startSteps)/unitSteps))
		}
		p.done++
	}
	if p.failed && p.at.PID > 0 {
		p.end("a", p.at, p.tv, false) // as Java's close
	}
}

func (p *program) start() bool {
	switch p.done {
	case 0:
		res := p.recoverID()
		p.claim, p.token = res.Claim, res.Token
	case 1:
		p.generation++
		p.mine, p.found = p.generation, p.stored
	case 2:
		return p.token.IsZero() || p.completeID(p.token, p.token == p.found).code == nil
	default:
		p.at = p.init(InitIn{TxnID: "a", PID: -1, Epoch: -1}).out
		if p.at == noOut { // it has aborted an open transaction, or met a prepared one
			p.at = p.init(InitIn{TxnID: "a", PID: -1, Epoch: -1}).out
		}
		return p.at != noOut
	}
	return true
}

func (p *program) work(unit string) bool {
	switch (p.done - startSteps) % unitSteps {
	case 0:
		if _, done := p.add("a", p.at, p.tv, tp("x", 0)); done.code != nil {
			return false
		}
		p.open = append(p.open, unit)
	case 1:
		c := p.prepareID(p.claim)
		p.token = c.Token
		return c.code == nil
	case 2:
		if p.mine != p.generation {
			return false
		}
		p.locked = p
	case 3:
		p.stored, p.locked, p.rows[unit] = p.token, nil, true
	default:
		r := p.end("a", p.at, p.tv, true)
		if r.code == nil {
			p.at = r.out
		}
		return r.code == nil
	}
	return true
}

// playRecipe runs three programs by turns of (who, steps). Then all die, and a fourth starts.
func playRecipe(t *testing.T, r *rig, tv int8, turns ...int) {
	l := &ledger{rig: r, tv: tv, rows: map[string]bool{}, records: map[string]bool{}}
	r.sink.before = func(s sent) {
		for _, unit := range l.open {
			if s.m.Commit {
				l.records[unit] = true
			}
		}
		l.open = nil
	}
	programs := []*program{{ledger: l, name: "A"}, {ledger: l, name: "B"}, {ledger: l, name: "C"}}
	for i := 0; i < len(turns); i += 2 {
		programs[turns[i]].run(turns[i+1])
	}
	l.locked = nil
	last := &program{ledger: l, name: "D"}
	if last.run(startSteps); last.failed || len(l.open) > 0 || fmt.Sprint(l.rows) != fmt.Sprint(l.records) {
		t.Fatalf("version %d, turns %v: rows %v, records %v, open %v", tv, turns, l.rows, l.records, l.open)
	}
	r.j.recs, r.j.start0, r.j.lazy, r.sink.all = nil, r.j.end(), nil, nil
}

func TestThreeInstancesPausedAtEveryStep(t *testing.T) {
	slow.Sweep(t)
	const pauses = startSteps + unitSteps + 3 // into the second unit
	r := newPreparedRig(t)
	for _, tv := range []int8{0, 2} {
		for n := range pauses * pauses * pauses {
			i, j, k := n%pauses, n/pauses%pauses, n/pauses/pauses
			playRecipe(t, r, tv, 0, i, 1, j, 2, k, 0, allSteps, 1, allSteps, 2, allSteps)
			playRecipe(t, r, tv, 0, i, 1, j, 2, k, 1, allSteps, 0, allSteps)
			playRecipe(t, r, tv, 0, i, 1, j, 0, k, 1, allSteps, 2, 2, 0, allSteps)
			if i <= startSteps && j <= startSteps { // both are paused in their start, and take turns twice
				for m := range pauses {
					playRecipe(t, r, tv, 0, i, 1, j, 0, k, 1, m, 0, allSteps, 1, allSteps)
				}
			}
		}
	}
}
