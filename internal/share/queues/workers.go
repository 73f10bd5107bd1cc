package queues

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/base/actor"
	"sekali/internal/clock"
	"sekali/internal/share"
)

const (
	// workerStay is how long a worker without a session counts as a member after a call. One that waits for records
	// calls every second.
	workerStay = 3 * time.Second
	// workerTopicsMax bounds the topics that are shown for a worker, and workerCost is what it takes with them.
	workerTopicsMax = 8
	workerCost      = 2*memberCost + workerTopicsMax*itemCost
	// otherWorkers stands for those that the group has no room for.
	otherWorkers = "others"
)

// errWorkerWasHere is NON_EMPTY_GROUP for a group whose workers may all have stopped within the last workerStay.
var errWorkerWasHere = new(*kerr.NonEmptyGroup)

// worker is a client that takes records without a session. It sends no heartbeats, so its calls stand in for them. It
// lives in memory only, and is forgotten a session timeout after its last call.
type worker struct {
	Member
	seen      time.Duration
	stay      time.Duration
	forget    *actor.Timer
	idleUntil time.Duration // see noteFetch
	clearing  bool          // see chooseToClear
}

// serveTake notes a call without a session. Only one that fetches or has renewed a lock shows a worker.
func (g *group) serveTake(in *share.Call, works bool) {
	w := g.workers[in.Worker.ID]
	if in.Worker.Leaves {
		g.forgetWorker(w)
		// Its receipts stay current, since another process may have them. The group does not know which are its own.
		if set := g.settings(); set.Drops() {
			g.excuseLocks(set)
		}
		return
	}

	if w == nil && works && in.Worker.ID != "" {
		w = g.addWorker(in.Worker)
	}
	if w == nil {
		return
	}

	now := g.shard.Now()
	if now-w.seen > w.stay { // it pauses between its calls, so silence does not show that it has stopped
		w.stay = max(g.settings().Session, workerStay)
	}
	w.seen = now

	for _, part := range in.Parts {
		if part.Fetch && len(w.Topics) < workerTopicsMax && !slices.Contains(w.Topics, part.Topic) {
			w.Topics = slices.Sorted(slices.Values(append(slices.Clip(w.Topics), part.Topic)))
		}
	}
}

func (g *group) addWorker(who share.Worker) *worker {
	if len(g.workers) >= g.settings().SizeMax || !g.shard.Admit(workerCost) {
		who = share.Worker{ID: otherWorkers}
	}
	if w := g.workers[who.ID]; w != nil {
		return w
	}

	w := &worker{Member: Member{ID: who.ID, ClientID: who.ClientID, Host: who.Host}, seen: g.shard.Now(), stay: workerStay}
	g.workers[w.ID] = w
	g.shard.Hold(workerCost)

	g.pending.record = g.pending.record || !g.record.Joined
	g.record.Joined = true
	g.watchWorker(w)
	return w
}

// watchWorker forgets a worker that stays silent. A call does not move the timer, which is set again when it fires.
func (g *group) watchWorker(w *worker) {
	seen := w.seen
	w.forget = g.shard.Timers().At(seen+max(g.settings().Session, w.stay), func() {
		if w.seen == seen {
			g.forgetWorker(w)
		} else {
			g.watchWorker(w)
		}
	})
}

func (g *group) forgetWorker(w *worker) {
	if w != nil {
		g.shard.Timers().Stop(w.forget)
		g.shard.Hold(-workerCost)
		delete(g.workers, w.ID)
	}
}

// excuseLocks exempts the deliveries under way from the delivery limit.
func (g *group) excuseLocks(set *share.Settings) {
	for _, p := range g.sorted() {
		p.Excuse(share.Span{Last: share.OffsetMax - 1, Count: share.CountMax})
		g.settle(p, set)
	}
}

// workersLeaveIn returns how long the last worker counts as a member if none calls again.
func (g *group) workersLeaveIn() (left time.Duration) {
	for _, w := range g.workers {
		left = max(left, w.seen+w.stay-g.shard.Now())
	}
	return left
}

// presentWorkers lists the workers as members. While records are being worked on, a silent one may be the busy one.
func (g *group) presentWorkers() (all []Member) {
	busy := len(g.workers) > 0 && g.working()
	for _, id := range sortedKeys(g.workers) {
		if w := g.workers[id]; busy || g.shard.Now() < w.seen+w.stay {
			m := w.Member
			m.Epoch, m.Assigned = g.epoch, g.assign(m.Topics)
			all = append(all, m)
		}
	}
	return all
}

// noteFetch lets a member count as idle for a while if its fetch has found nothing. One that waits calls every second.
func (g *group) noteFetch(in *share.Call, out *share.Reply) {
	until := g.shard.Now() + workerStay
	if slices.ContainsFunc(out.Parts, func(p share.PartReply) bool { return len(p.Grants) > 0 }) {
		until = 0
	}

	if m := g.members[in.Worker.ID]; m != nil {
		m.idleUntil = until
	} else if w := g.workers[in.Worker.ID]; w != nil {
		w.idleUntil = until
	}
}

func (g *group) idle() (n int) {
	now := g.shard.Now()
	for _, m := range g.members {
		if now < m.idleUntil {
			n++
		}
	}
	for _, w := range g.workers {
		if now < w.idleUntil {
			n++
		}
	}
	return n
}

// working reports whether a record is claimed, or locked without a session.
func (g *group) working() bool {
	return g.open > 0 || slices.ContainsFunc(g.sorted(), (*partition).Taken)
}

// hasForgotten reports whether a call could repeat finished records, because its group, which may be nil, lacks all
// progress in a topic that it fetches from.
func (t *Table) hasForgotten(g *group, in *share.Call) bool {
	if g == nil {
		g = t.unused
		if g == nil || g.id != in.Group {
			return true
		}
	}

	return slices.ContainsFunc(in.Parts, func(p share.Part) bool {
		id, _, _ := t.shard.Topic(p.Topic)
		return p.Fetch && id == p.ID && g.record.Fresh[p.Topic].ID != id
	})
}

// Patience lets the resets and deletions of one request wait for workers that have just stopped. Such a worker need
// not say that it stops, so only its silence tells it from one that runs.
type Patience struct {
	clk  clock.Clock
	ends time.Duration
	stop <-chan struct{}
}

// NewPatience begins the wait. It ends early when stop is closed.
func NewPatience(clk clock.Clock, stop <-chan struct{}) Patience {
	return Patience{clk, clk.Mono() + workerStay + workerStay/6, stop}
}

// Try repeats an order for as long as only such workers are in its way, and returns its error.
func (p Patience) Try(order func() *kerr.Error) *kerr.Error {
	for {
		last := p.clk.Mono() >= p.ends // read first, so that one try begins after the wait has ended
		if code := order(); code != errWorkerWasHere {
			return code
		}
		if last || !clock.SleepUnless(p.clk, workerStay/30, p.stop) {
			return kerr.NonEmptyGroup
		}
	}
}
