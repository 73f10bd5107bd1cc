package trio

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"sekali/coord"
	"sekali/internal/cluster"
	"sekali/internal/node"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	shortTimeout = 900 * ms
	longTimeout  = 10 * time.Minute // beyond any run: the transaction ends by a request or never
	skewMax      = 200 * ms         // between the wall clocks of two processes
)

// session is one instance of a transactional producer, from InitProducerId to its first fatal error.
type session struct {
	w        *world
	id       string
	tv       int8 // 0 or 2, as coord has it
	timeout  time.Duration
	replaced atomic.Bool // another instance has begun to take its id

	pair      coord.InitOut
	sequences map[cluster.TP]int32
	epochs    map[cluster.TP]int32 // the highest leader epoch that has acknowledged a batch

	txn     *transaction
	touched []coord.TP // by txn
	doubt   bool       // a request of txn has had no response: it must abort
}

// openSession fences every earlier instance of a transactional id. It returns nil if the run is over.
func (w *world) openSession(id string) *session {
	s := &session{w: w, id: id, tv: pick(w.rand, 0, w.script.tv&2, w.script.tv&2), epochs: map[cluster.TP]int32{},
		timeout: pick(w.rand, shortTimeout, longTimeout), pair: coord.InitOut{PID: -1, Epoch: -1}}
	if code := s.init(); code != nil {
		if !retriable(code) {
			w.failf("the first InitProducerId of an instance of %s gets a fatal error: %v", id, code.Message)
		}
		return nil
	}
	return s
}

type coordinated struct {
	pair coord.InitOut
	code *kerr.Error
}

// coordinate repeats a request at whoever some node names as the coordinator. Some responses are lost.
func (s *session) coordinate(call func(*node.Node, func(coord.InitOut, *kerr.Error))) (coord.InitOut, *kerr.Error) {
	w := s.w
	var last coordinated
	code := w.retry(func() *kerr.Error {
		r, ok := request(w.route(txnPlace.in(w.truth()).TP), func(n *node.Node, reply func(coordinated)) {
			call(n, func(pair coord.InitOut, code *kerr.Error) { reply(coordinated{pair, code}) })
		})
		if last = r; !ok || w.rand.IntN(10) == 0 {
			return errNoResponse
		}
		return r.code
	})
	return last.pair, code
}

func (s *session) init() *kerr.Error {
	in := coord.InitIn{TxnID: s.id, TimeoutMs: int32(s.timeout.Milliseconds()), PID: s.pair.PID, Epoch: s.pair.Epoch}
	pair, code := s.coordinate(func(n *node.Node, done func(coord.InitOut, *kerr.Error)) {
		n.Engine().Txns().Init(in, done)
	})
	if code == nil {
		s.w.trace.printf("%s has producer %d, epoch %d; version %d, timeout %v", s.id, pair.PID, pair.Epoch, s.tv,
			s.timeout)
		s.pair, s.sequences = pair, map[cluster.TP]int32{}
	}
	return code
}

func (s *session) begin() {
	s.txn = &transaction{name: fmt.Sprintf("%s/%d/%d", s.id, s.pair.Epoch, s.w.serial.Add(1)), began: time.Now()}
	s.touched, s.doubt = nil, false
	s.w.trace.printf("transaction %s begins", s.txn.name)
}

func (s *session) part(tps ...coord.TP) coord.Part {
	return coord.Part{TxnID: s.id, PID: s.pair.PID, Epoch: s.pair.Epoch, TV: s.tv, TPs: tps}
}

// register notes participants. Under the older protocol it sends AddPartitionsToTxn for the new ones.
func (s *session) register(tps ...coord.TP) *kerr.Error {
	in := s.part(slices.DeleteFunc(slices.Clone(tps), func(tp coord.TP) bool {
		return slices.Contains(s.touched, tp)
	})...)
	if s.touched = append(s.touched, in.TPs...); s.tv == 2 || len(in.TPs) == 0 {
		return nil
	}
	_, code := s.coordinate(func(n *node.Node, done func(coord.InitOut, *kerr.Error)) {
		done(coord.InitOut{}, n.Engine().Add(in))
	})
	return code
}

// end is EndTxn, and reports whether the session can go on.
func (s *session) end(commit bool) bool {
	w, t := s.w, s.txn
	in := coord.EndIn{TxnID: s.id, PID: s.pair.PID, Epoch: s.pair.Epoch, TV: s.tv, Commit: commit && !s.doubt}
	w.mu.Lock()
	t.wish = verdictOf(in.Commit)
	w.mu.Unlock()
	pair, code := s.coordinate(func(n *node.Node, done func(coord.InitOut, *kerr.Error)) {
		n.Engine().Txns().End(in, done)
	})
	if code != nil {
		return s.survives("EndTxn", code)
	}
	if in.Commit {
		w.count(txnCommits[s.tv/2])
	} else {
		w.count(txnAborts)
	}
	w.mu.Lock()
	w.decide(t, t.wish, func() string { return "the response to EndTxn" })
	w.mu.Unlock()
	switch {
	case s.tv == 2:
		s.pair, s.sequences = pair, map[cluster.TP]int32{}
	case s.doubt && s.replaced.Load():
		return false
	case s.doubt: // a late batch would join the next transaction of the same epoch
		return s.survives("InitProducerId", s.init())
	}
	return true
}

// survives reports whether a request has succeeded. A fatal error needs a cause (R12).
func (s *session) survives(what string, code *kerr.Error) bool {
	if code == nil || retriable(code) { // the latter: the run is over
		return code == nil
	}
	w, truth := s.w, s.w.truth()
	w.trace.printf("transaction %s: %s gets %s", s.txn.name, what, code.Message)
	switch {
	case s.replaced.Load():
		w.count(fencedProducers)
	case time.Since(s.txn.began) >= s.timeout-skewMax:
		w.count(timedOutProducers)
	case !slices.ContainsFunc(s.touched, func(tp coord.TP) bool { return truth.Partition(clusterTP(tp)) == nil }):
		w.failf("transaction %s is neither fenced nor timed out, but %s gets the fatal error %s", s.txn.name, what,
			code.Message)
	}
	return false
}

// finish ends a transaction in one of the ways that applications do, and returns the session for the next one. nil:
// the caller opens another.
func (s *session) finish() *session {
	w := s.w
	switch dice := w.rand.IntN(16); {
	case w.healing.Load():
	case dice == 0 && s.timeout == shortTimeout:
		w.sleep(shortTimeout - skewMax + upTo(w.rand, 2*skewMax))
	case dice == 1: // it hangs for a moment, and is replaced meanwhile
		s.replaced.Store(true)
		w.client(func() {
			if w.sleep(upTo(w.rand, 60*ms)); s.write(pick(w.rand, outputPlaces...)) {
				s.end(true)
			}
		})
		return nil
	}
	if !s.end(w.rand.IntN(4) > 0) {
		return nil
	}
	return s
}

func clusterTP(tp coord.TP) cluster.TP { return cluster.TP{Topic: tp.ID, Partition: tp.Partition} }

func (p place) participant(tp cluster.TP) coord.TP {
	return coord.TP{Topic: p.topic, ID: tp.Topic, Partition: tp.Partition}
}
