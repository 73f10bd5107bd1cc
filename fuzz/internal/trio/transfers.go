package trio

import (
	"fmt"
	"slices"

	"sekali/coord"
	"sekali/internal/node"

	"github.com/twmb/franz-go/pkg/kerr"
)

// startTransfers starts a producer whose transactions span any of the partitions, in one or two rounds of batches.
func startTransfers(w *world) func() {
	w.client(func() {
		w.transfer()
		w.awaitEnded()
	})
	return nil
}

// transfer runs until a transaction that began after the faults has committed in all partitions.
func (w *world) transfer() {
	var s *session
	for ids := 0; w.sleep(upTo(w.rand, w.script.txnPace)); {
		if s == nil {
			s = w.openSession(fmt.Sprint("transfers-", ids))
			continue
		}
		s.begin()
		switch {
		case w.healing.Load():
			if !s.write(userPlaces...) || !s.end(true) {
				s = nil
			} else if s.txn.wish == committed {
				return
			}
		case !s.write(w.somePlaces(userPlaces)...), w.rand.IntN(3) == 0 && !s.write(w.somePlaces(userPlaces)...):
			s = nil
		case s.timeout == shortTimeout && w.rand.IntN(12) == 0: // it vanishes, and nobody takes its id
			s, ids = nil, ids+1
		default:
			s = s.finish()
		}
	}
}

// somePlaces draws one place or more.
func (w *world) somePlaces(of []place) []place {
	some := slices.Clone(of)
	w.rand.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	return some[:1+w.rand.IntN(len(some))]
}

// awaitEnded returns when the coordinator knows no transaction that is open or being ended.
func (w *world) awaitEnded() {
	unfinished := coord.Filter{States: []coord.State{coord.Ongoing, coord.PrepareCommit, coord.PrepareAbort}, LongerMs: -1}
	_ = w.retry(func() *kerr.Error {
		none, _ := request(w.route(txnPlace.in(w.truth()).TP), func(n *node.Node, reply func(bool)) {
			serves := n.Engine().ServesTxn("any")
			n.Engine().Txns().List(unfinished, func(all []coord.Info, code *kerr.Error) {
				reply(serves && code == nil && len(all) == 0)
			})
		})
		if !none {
			return kerr.ConcurrentTransactions
		}
		return nil
	})
}
