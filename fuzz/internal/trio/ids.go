package trio

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"sekali/batch"
	"sekali/coord"
	"sekali/fuzz/internal/ledger"
	"sekali/internal/cluster"
	"sekali/internal/node"
	"sekali/internal/storage/plog"
)

const (
	idTopic = "ids"
	// idWindow is the window where records are removed. It lets ids expire within a run.
	idWindow = 2 * time.Second
)

var (
	idPlaces = []place{{idTopic, 0}, {idTopic, 1}}

	droppedByID   = event("records dropped by their id")
	pendingIDs    = event("batches rejected for a pending id")
	comparedIDs   = event("id tables compared with their logs")
	committedIDs  = event("transactions with ids committed")
	splitIDTopics = event("elections in one partition of a topic with ids")
)

// drawIDs gives a share of the scripts the topic with message ids, and aims half of their steps at it.
func (s *script) drawIDs() {
	r := rand.New(rand.NewPCG(s.seed, 4))
	policy := pick(r, ledger.KeepAll, ledger.KeepAll, ledger.Retention, ledger.Compaction)
	first := s.steps[0].fault.name
	s.places, s.ids = places, r.IntN(6) == 0 || among(idFaults, first) || among(runFaults, first)
	if !s.ids {
		return
	}

	switch {
	case first == wipesWithRuns:
		s.idPlan = ledger.RunsPlan(r, ledger.Retention)
	case first == idBursts:
		s.idPlan = ledger.RunsPlan(r, pick(r, ledger.Retention, ledger.Compaction))
		s.idPlan.MaxIDs = ledger.FewIDs
	case among(runFaults, first):
		s.idPlan = ledger.RunsPlan(r, policy)
	default:
		s.idPlan = ledger.DrawPlan(r, policy)
	}

	s.places = slices.Concat(places, idPlaces)
	for i := range s.steps {
		if r.IntN(2) == 0 {
			s.steps[i].partition = len(places) + r.IntN(len(idPlaces))
		}
	}
}

// idOracle is the ledger, and how far the audits have fed it. world.mu guards all but the ledger.
type idOracle struct {
	*ledger.Ledger
	read     [ledger.Partitions]int64
	compared map[*plog.Log]int32   // in this leader epoch
	holders  map[uint64][]*machine // of runs, by their secret
}

func newIDOracle(s *script) *idOracle {
	return &idOracle{compared: map[*plog.Log]int32{}, holders: map[uint64][]*machine{},
		Ledger: ledger.New(s.idPlan, idWindow, skewMax, func() int64 { return time.Now().UnixMilli() })}
}

// startMessages starts two applications that send messages again after each restart, one of them in transactions.
func startMessages(w *world) func() {
	if !w.script.ids {
		return nil
	}
	for _, at := range idPlaces {
		key := at.in(w.truth())
		if key == nil { // the cluster has not started
			return nil
		}
		if w.script.idPlan.Policy == ledger.Retention {
			w.mu.Lock()
			w.histories[key.TP].deletable = math.MaxInt64
			w.mu.Unlock()
		}
	}
	w.client(w.sendMessages)
	w.client(w.transactMessages)
	return func() {
		clear(w.ids.compared)
		w.auditIDs(w.views[len(w.views)-1])
		w.countRuns()
		if err := w.ids.Conclude(); err != nil {
			w.failf("%v", err)
		}
	}
}

// auditIDs reads what is newly committed, and compares each replica's table once in every epoch; under world.mu.
func (w *world) auditIDs(truth *cluster.View) {
	for _, at := range idPlaces {
		key := at.in(truth)
		if key == nil {
			return
		}
		for _, m := range w.machines {
			l, err := m.log(key.TP)
			if err != nil {
				continue
			}
			w.observeRuns(m, at.partition, l)
			pos, epoch := l.Offsets(), l.Role().Epoch
			if was, ok := w.ids.compared[l]; pos.High <= w.ids.read[at.partition] && (ok && was == epoch || pos.High < pos.End) {
				continue
			}
			w.ids.read[at.partition] = max(w.ids.read[at.partition], pos.High)
			if compared, err := w.ids.Read(at.partition, l, fmt.Sprint("node ", m.id)); err != nil {
				w.failf("%v", err)
			} else if compared {
				w.ids.compared[l] = epoch
				w.count(comparedIDs)
			}
		}
	}
}

// sender is one instance of an application with an idempotent producer.
type sender struct {
	w         *world
	id        int64
	sequences [ledger.Partitions]int32
}

func (w *world) newSender() *sender {
	return &sender{w: w, id: coord.FoundPIDsBelow + w.rand.Int64N(1<<60)}
}

// sendMessages runs instance after instance. Each begins with what its predecessor had not marked as sent, in other
// batches and to any partition.
func (w *world) sendMessages() {
	var unmarked, due []ledger.ID
	for s := w.newSender(); w.sleep(upTo(w.rand, w.script.pace/2)); {
		if len(due) == 0 {
			if w.healing.Load() {
				return
			}
			due = w.ids.Draw(w.rand)
			unmarked = append(unmarked[max(len(unmarked)-3, 0):], due...)
		}
		n := len(due) - w.rand.IntN(len(due))/2
		sent := s.deliver(w.rand.Int32N(ledger.Partitions), due[:n], pick(w.rand, 1, 3, 10))
		if due = due[n:]; !sent || w.rand.IntN(8) == 0 {
			s, due = w.newSender(), unmarked
		}
	}
}

// deliver sends one batch, at most so many times, and reports whether it was acknowledged.
func (s *sender) deliver(partition int32, ids []ledger.ID, tries int) bool {
	w, tp := s.w, idPlaces[partition].in(s.w.truth()).TP
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	w.ids.Fill(&b, ids)
	v := b.Done(0, s.id, 0, s.sequences[partition])
	for try := 0; try < tries && w.sleep(time.Duration(try)*20*ms); try++ {
		conn, done := &connection{p: w.route(tp), tp: tp}, make(chan response, 1)
		if conn.p == nil || !conn.p.call(func(n *node.Node) { conn.handle(n, v, false, done) }) {
			continue
		}
		r, ok := await(conn.p, done)
		w.trace.printf("%v: node %d responds to messages %v: %v, offset %d, drops %v, %v", idPlaces[partition], conn.p.id,
			ids, ok, r.Base, r.Drops, r.err)
		switch {
		case errors.Is(r.err, plog.ErrIDPending):
			w.count(pendingIDs)
		case errors.Is(r.err, plog.ErrIDsFull):
			w.count(fullTables)
		case errors.As(r.err, new(*batch.RecordError)), errors.As(r.err, new(*plog.RejectError)):
			w.failf("%v: node %d rejects the messages %v: %v", idPlaces[partition], conn.p.id, ids, r.err)
		case ok && r.err == nil && w.rand.IntN(12) > 0:
			s.acknowledged(partition, ids, r.AppendOut)
			return true
		}
	}
	return false
}

func (s *sender) acknowledged(partition int32, ids []ledger.ID, out plog.AppendOut) {
	s.sequences[partition] += int32(len(ids))
	if out.Drops != nil {
		s.w.add(droppedByID, int64(len(out.Drops.List)))
	}
	if err := s.w.ids.Acknowledge(ids, partition, out); err != nil {
		s.w.failf("%v", err)
	}
}

// transactMessages writes messages that others send too, until a transaction that began after the faults has ended.
func (w *world) transactMessages() {
	var s *session
	for w.sleep(upTo(w.rand, 2*w.script.txnPace)) {
		if s == nil {
			s = w.openSession("messages")
			continue
		}
		s.begin()
		last := w.healing.Load()
		switch {
		case !s.write(w.somePlaces(idPlaces)...) || !w.sleep(upTo(w.rand, 200*ms)):
			s = nil
		case !last:
			s = s.finish()
		case s.end(true):
			return
		default:
			s = nil
		}
	}
}

// addMessages fills a batch of the session's transaction.
func (s *session) addMessages(b *batch.Builder) {
	w, ids := s.w, s.w.ids.Draw(s.w.rand)
	w.ids.Fill(b, ids)
	w.trace.printf("transaction %s has the messages %v", s.txn.name, ids)
	w.mu.Lock()
	defer w.mu.Unlock()
	earlier := s.txn.onCommit
	s.txn.onCommit = func() {
		if w.ids.Commit(ids); earlier != nil {
			earlier()
		} else {
			w.count(committedIDs)
		}
	}
}
