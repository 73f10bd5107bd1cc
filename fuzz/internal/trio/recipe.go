package trio

import (
	"sync"
	"sync/atomic"

	"sekali/coord"
	"sekali/internal/cluster"
	"sekali/internal/node"
	"sekali/internal/twophase"

	"github.com/twmb/franz-go/pkg/kerr"
)

const recipeID = "recipe"

var (
	preparedTxns  = event("transactions prepared")
	completedTxns = map[bool]string{
		true: event("prepared transactions committed by complete"), false: event("prepared transactions aborted by complete"),
	}
)

// database is the row in which programs with prepared transactions store their tokens. world.mu guards it.
type database struct {
	generation int
	token      twophase.Token
}

// program is one instance of the recipe for prepared transactions. Its database's commit is a witness of the outcome.
type program struct {
	*session
	db         *database
	claim      twophase.Claim
	generation int
	stalled    func() // lets a successor start
}

// startRecipe runs one instance after the other. One that stalls is replaced, and goes on beside its successor.
func startRecipe(w *world) func() {
	if !w.script.prepares() {
		return nil
	}
	w.client(func() {
		db := new(database)
		var instances sync.WaitGroup
		for w.sleep(upTo(w.rand, w.script.txnPace/4)) && !w.healing.Load() {
			gone := make(chan struct{})
			p := w.newProgram(db, sync.OnceFunc(func() { close(gone) }))
			instances.Go(p.run)
			<-gone
		}
		instances.Wait()
		if !w.newProgram(db, func() {}).settle() && w.ctx.Err() == nil {
			w.failf("the last instance of the recipe cannot settle what the others have left")
		}
	})
	return nil
}

// prepares reports whether the run has prepared transactions.
func (s script) prepares() bool { return s.tv == 2 && s.seed%2 == 0 }

func (w *world) newProgram(db *database, stalled func()) *program {
	s := &session{w: w, id: recipeID, tv: pick[int8](w.rand, 0, 2), timeout: pick(w.rand, shortTimeout, longTimeout),
		pair: coord.InitOut{PID: -1, Epoch: -1}, epochs: map[cluster.TP]int32{}}
	s.replaced.Store(true) // a late recover of any instance fences it
	return &program{session: s, db: db, stalled: stalled}
}

func (p *program) run() {
	defer p.stalled()
	if !p.settle() || !p.initialise() {
		return
	}
	for p.transact() && p.w.sleep(upTo(p.w.rand, p.w.script.txnPace)) && !p.w.healing.Load() {
		p.txn = nil
	}
	if in := (coord.EndIn{TxnID: p.id, PID: p.pair.PID, Epoch: p.pair.Epoch, TV: p.tv}); p.txn != nil && p.doubt {
		request(p.w.route(txnPlace.in(p.w.truth()).TP), func(n *node.Node, reply func(bool)) {
			n.Engine().Txns().End(in, func(coord.InitOut, *kerr.Error) { reply(true) })
		})
	}
}

// lives comes between two steps. The instance may stall beyond the short timeout, be replaced meanwhile, or die; then
// its producer sends an abort, as Java's close does.
func (p *program) lives(dies int) bool {
	w := p.w
	switch dice := w.rand.IntN(24); {
	case w.healing.Load():
	case dice < dies:
		p.doubt = true
		return false
	case dice == 23:
		p.stalled()
		return w.sleep(upTo(w.rand, 400*ms))
	case dice == 22:
		return w.sleep(shortTimeout + 2*skewMax)
	}
	return true
}

// call repeats one of the three calls until it has a final response.
func (p *program) call(call twophase.Call) (twophase.Result, bool) {
	type response struct {
		twophase.Result
		code *kerr.Error
	}
	w := p.w
	var last response
	code := w.retry(func() *kerr.Error {
		r, ok := request(w.route(txnPlace.in(w.truth()).TP), func(n *node.Node, reply func(response)) {
			n.Engine().TwoPhase(p.id, call, func(res twophase.Result, code *kerr.Error) { reply(response{res, code}) })
		})
		if last = r; !ok || w.rand.IntN(10) == 0 {
			return errNoResponse
		}
		return r.code
	})
	w.trace.printf("%s: call %d for %q returns %q, %v", p.id, call.Op, call.Token, last.Token, code)
	return last.Result, code == nil
}

// settle is the start of an instance, up to its producer.
func (p *program) settle() bool {
	w := p.w
	kept, ok := p.call(twophase.Call{Op: twophase.Recover})
	if !ok || !p.lives(0) {
		return false
	}
	w.mu.Lock()
	p.db.generation++
	p.claim, p.generation = kept.Claim, p.db.generation
	commit := kept.Token == p.db.token
	w.mu.Unlock()
	if kept.Token.IsZero() {
		return true
	}
	if !p.lives(1) {
		return false
	}
	if _, ok = p.call(twophase.Call{Op: twophase.Complete, Token: kept.Token, Commit: commit}); ok {
		w.count(completedTxns[commit])
	}
	return ok
}

// initialise gives up after a while, as max.block.ms makes a producer do: another instance may have prepared.
func (p *program) initialise() bool {
	in := coord.InitIn{TxnID: p.id, TimeoutMs: int32(p.timeout.Milliseconds()), PID: -1, Epoch: -1}
	var busy atomic.Int32
	pair, code := p.coordinate(func(n *node.Node, done func(coord.InitOut, *kerr.Error)) {
		n.Engine().Txns().Init(in, func(pair coord.InitOut, code *kerr.Error) {
			if code == kerr.ConcurrentTransactions && busy.Add(1) > 3 {
				code = kerr.ProducerFenced
			}
			done(pair, code)
		})
	})
	p.pair, p.sequences = pair, map[cluster.TP]int32{}
	return code == nil
}

// transact is one unit of work, and reports whether the instance goes on.
func (p *program) transact() bool {
	w := p.w
	if p.begin(); !p.write(w.somePlaces(userPlaces)...) || p.doubt || !p.lives(0) {
		return false
	}
	prepared, ok := p.call(twophase.Call{Op: twophase.Prepare, Claim: p.claim})
	if !ok {
		return false
	}
	if w.count(preparedTxns); !p.lives(4) {
		return false
	}
	w.mu.Lock()
	if ok = p.generation == p.db.generation; ok {
		p.db.token, p.txn.wish = prepared.Token, committed
		w.decide(p.txn, committed, func() string { return "its database" })
	}
	w.mu.Unlock()
	return ok && p.lives(5) && p.end(true)
}
