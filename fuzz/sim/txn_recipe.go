package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/coord"
	"sekali/internal/twophase"
)

// recipeStep is what an instance of the recipe for prepared transactions does next.
type recipeStep int

const (
	toRecover recipeStep = iota
	toFence              // raise the generation in the database and read the stored token
	toComplete
	toInit
	toWrite
	toPrepare
	toStore  // store the token, which locks the row
	toDecide // commit the database
	toCommit
)

const recipeInstances = 3

// recipe is the programs that share one transactional id, their database, and what must be true of both: a transaction
// commits if and only if the database has committed its token.
type recipe struct {
	id        *txnID
	instances [recipeInstances]*recipeInstance
	active    int             // the instance that mostly runs; the others are paused
	sent      []twophase.Call // any of them may arrive once more

	generation int
	stored     twophase.Token
	locked     *recipeInstance

	prepared map[twophase.Token]*txnRec // as prepare responded
	aborts   map[twophase.Token]bool    // complete was asked to abort
}

// recipeInstance is one run of a program.
type recipeInstance struct {
	*recipe
	c            *txnClient
	next         recipeStep
	calling      *node // the process whose response it waits for
	claim        twophase.Claim
	token, found twophase.Token // kept or prepared; read from the database
	mine         int            // its generation
}

// RecipeScript is TxnScript with the recipe in the place of the clients.
func RecipeScript(seed uint64) (TxnSetup, []TxnOp) {
	s, ops := TxnScript(seed)
	s.Recipe, s.IDs = true, 1
	return s, ops
}

func newRecipe(id *txnID) *recipe {
	id.contender = &txnClient{id: id} // any recovery may abort what is open
	return &recipe{id: id, prepared: map[twophase.Token]*txnRec{}, aborts: map[twophase.Token]bool{}}
}

// do performs an operation that concerns clients; false: it is of another kind.
func (p *recipe) do(kind TxnKind, r *rand.Rand, lose bool) bool {
	switch kind {
	case TxnAct:
		p.act(r, lose)
	case TxnTakeOver, TxnDelay:
		p.active = r.IntN(recipeInstances)
	case TxnHalf, TxnPlainBad:
		if in := p.instances[p.active]; in != nil {
			in.stop(r.IntN(2) == 0)
		}
	case TxnZombie, TxnArrive:
		if n := len(p.sent); n > 0 {
			if call := p.sent[n-1-r.IntN(min(n, 4))]; call.Op != twophase.Recover || r.IntN(4) == 0 {
				p.id.w.engine.TwoPhase(p.id.name, call, func(twophase.Result, *kerr.Error) {})
			}
		}
	default:
		return false
	}
	return true
}

// act lets an instance take a few steps.
func (p *recipe) act(r *rand.Rand, lose bool) {
	w, i := p.id.w, p.active
	if r.IntN(12) == 0 {
		i = r.IntN(recipeInstances)
	}
	for n := 1 + r.IntN(3); n > 0 && !w.node.dead(); n-- {
		p.instance(i, r.IntN(2) == 0).step(r, lose && n == 1)
		if n > 1 {
			w.idle()
		}
	}
}

// instance is the one in place i, which is started if need be.
func (p *recipe) instance(i int, v2 bool) *recipeInstance {
	if p.instances[i] == nil {
		c := &txnClient{id: p.id, v2: v2}
		p.instances[i], p.id.old = &recipeInstance{recipe: p, c: c}, append(p.id.old, c)
	}
	return p.instances[i]
}

// stop ends an instance; the database rolls back. With closes its producer sends an abort, as Java's close does.
func (in *recipeInstance) stop(closes bool) {
	if i := slices.Index(in.instances[:], in); i >= 0 {
		in.instances[i] = nil
	}
	if in.locked == in {
		in.locked = nil
	}
	if c := in.c; closes && c.cur != nil {
		in.id.w.engine.Txns().End(coord.EndIn{TxnID: in.id.name, PID: c.pid, Epoch: c.epoch, TV: c.part().TV},
			func(coord.InitOut, *kerr.Error) {})
	}
}

// call makes one of the three calls. then runs after a success; the instance stops after a rejection.
func (in *recipeInstance) call(call twophase.Call, lose bool, then func(twophase.Result)) {
	w, n := in.id.w, in.id.w.node
	in.calling, in.sent = n, append(in.sent, call)
	w.engine.TwoPhase(in.id.name, call, func(res twophase.Result, code *kerr.Error) {
		w.calls.put(n, func() {
			w.tell("call %+v: %+v %v", call, res, code)
			switch in.calling = nil; {
			case lose || mayPass(code):
			case code != nil:
				in.stop(true)
			default:
				then(res)
			}
		})
	})
}

// step does what comes next, unless the instance waits.
func (in *recipeInstance) step(r *rand.Rand, lose bool) {
	w, c := in.id.w, in.c
	switch {
	case in.calling == w.node || c.waiting > 0:
	case c.fenced || c.bump || c.cur != nil && c.cur.failed:
		in.stop(true)
	case in.next < toWrite:
		in.start(lose)
	case in.next == toWrite:
		in.write(r, lose)
	default:
		in.decide(lose)
	}
}

func (in *recipeInstance) start(lose bool) {
	switch w := in.id.w; {
	case in.next == toRecover:
		in.call(twophase.Call{Op: twophase.Recover}, lose, func(res twophase.Result) {
			in.claim, in.token, in.next = res.Claim, res.Token, toFence
		})
	case in.next == toFence:
		if in.locked == nil {
			in.generation++
			in.mine, in.found, in.next = in.generation, in.stored, toComplete
		}
	case in.next == toComplete && !in.token.IsZero():
		commit := in.token == in.found
		in.aborts[in.token] = in.aborts[in.token] || !commit
		in.call(twophase.Call{Op: twophase.Complete, Token: in.token, Commit: commit}, lose, func(twophase.Result) {
			in.next = toInit
			if commit {
				w.stats.Recipe.Committed++
			} else {
				w.stats.Recipe.Aborted++
			}
		})
	case in.c.ready:
		in.next, in.id.owner = toWrite, in.c
	default:
		in.next = toInit
		in.c.init()
	}
}

func (in *recipeInstance) write(r *rand.Rand, lose bool) {
	switch w, c := in.id.w, in.c; {
	case c.unresolved != nil:
		c.send(c.unresolved, lose)
	case c.cur != nil && c.cur.hasDoubtfulEntry():
		in.stop(true)
	case c.cur != nil && c.begun() && r.IntN(2) == 0:
		in.next = toPrepare
		in.decide(lose)
	case r.IntN(5) == 0:
		c.stage(w.groups[r.IntN(len(w.groups))], lose)
	default:
		if p := w.parts[r.IntN(len(w.parts))]; w.exists(p) {
			c.produce(p, lose)
		}
	}
}

func (in *recipeInstance) decide(lose bool) {
	switch w, t := in.id.w, in.c.cur; {
	case in.next == toPrepare:
		in.call(twophase.Call{Op: twophase.Prepare, Claim: in.claim}, lose, func(res twophase.Result) {
			if other := in.prepared[res.Token]; other != nil && other != t || res.Token.PID != t.pid ||
				res.Token.Epoch != t.epoch {
				w.fail("transaction %d of producer %d epoch %d gets the token %s of another", t.n, t.pid, t.epoch, res.Token)
			}
			in.token, in.prepared[res.Token], in.next = res.Token, t, toStore
			w.stats.Recipe.Prepared++
		})
	case in.next == toStore && in.mine != in.generation:
		w.stats.Recipe.Replaced++
		in.stop(true)
	case in.next == toStore:
		in.locked, in.next = in, toDecide
	case in.next == toDecide:
		in.stored, in.locked, t.asked, in.next = in.token, nil, askedCommit, toCommit
	case t == nil:
		in.next = toWrite
	default:
		in.c.end(true, lose)
	}
}

// look requires that no prepared transaction is aborted by itself, or against its database. That none commits without
// its database is required of every transaction.
func (p *recipe) look() {
	for token, t := range p.prepared {
		if t.denied && (t.asked == askedCommit || !p.aborts[token]) {
			p.id.w.fail("transaction %d, prepared as %s, is aborted; committed in the database: %v", t.n, token,
				t.asked == askedCommit)
		}
	}
}

// run drives the instance in place 0, or its successors, until done; a process that dies meanwhile is replaced.
func (p *recipe) run(v2 bool, done func(*recipeInstance) bool) *recipeInstance {
	r := rand.New(rand.NewPCG(p.id.w.seed, 13))
	p.id.w.until("a step of the recipe", func() bool { return done(p.instance(0, v2)) }, func() {
		p.instance(0, v2).step(r, false)
	})
	return p.instances[0]
}

// finish stops all instances and lets a new one start. Then the markers must agree with the database.
func (p *recipe) finish() {
	w := p.id.w
	for _, in := range p.instances {
		if in != nil {
			in.stop(false)
		}
	}
	p.id.owner = nil
	w.pause()
	p.run(true, func(in *recipeInstance) bool { return in.next == toWrite })
	w.look()
	for token, t := range p.prepared {
		if t.asked == askedCommit && !t.committed && t.hasData(w) {
			w.fail("transaction %d, prepared as %s, is committed in the database alone", t.n, token)
		}
		t.answered = t.asked == askedCommit
	}
}

// RecipeStats counts what runs of the recipe have met.
type RecipeStats struct {
	Prepared           int
	Committed, Aborted int // by complete
	Replaced           int // instances that could not store their token
}

// until does something again and again until it is done; a process that dies meanwhile is replaced.
func (w *txnWorld) until(what string, done func() bool, do func()) {
	for range 50 {
		for w.idle(); w.node.dead(); w.idle() {
			w.stats.Mines++
			w.bury()
			w.boot(nil)
		}
		if done() {
			return
		}
		if c := w.ids[0].owner; c == nil || c.waiting == 0 {
			do()
		}
	}
	w.fail("%s never comes", what)
}
