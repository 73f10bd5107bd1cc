package unread

import (
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/storage/store"
)

// A group's state has only its present members. This file remembers what else its coordinator has seen of its workers.

const (
	watchedMax = 1 << 15 // groups
	txnIDsMax  = 16      // of one group
	clientsMax = 16      // likewise

	// claimsMax is how many groups are listed for a mark. Of two, one is another group to whoever asks.
	claimsMax = 2

	// JoinedTopicsMax is how many topics of a joining client are remembered.
	JoinedTopicsMax = 16

	// runningFor is how long a worker without membership counts as running after a request. Between its transactions,
	// Process reads the group's offsets every second.
	runningFor = 5 * time.Second

	// firstCommitFor is how long a topic counts in which Process has tried, but never managed, to commit.
	firstCommitFor = time.Minute

	// startsApart makes one start of those that come together, as when several workers are deployed.
	startsApart = 2 * time.Second
)

// sighting is a request of a client at a wall time, to compare with those of the group.
type sighting struct {
	client diagnosis.Client
	ms     int64
}

func (s sighting) at(clk clock.Clock) diagnosis.Sighting {
	return diagnosis.Sighting{Client: s.client, Ago: clock.Millis(max(clk.Wall()-s.ms, 0))}
}

// workerHistory is that of one group. Its slices are replaced and never changed, so a copy needs no lock.
type workerHistory struct {
	clients  []telemetry.Client // the newest last
	starts   []sighting         // the oldest first
	txnIDs   []string           // that have sent offsets, the newest last
	outsider sighting           // the latest request of a worker without membership

	// These are the topics of the clients that have joined since a wall time. A member that crashes at its first record
	// is gone before a poll could see its subscription.
	joinedFor []string
	joinedMs  int64

	processTopic string // of the latest transaction of Process
	processMs    int64
}

// meet remembers a client, and returns it with names that may be kept: its own may lie in the buffer of a request. It
// allocates only for a new one.
func (h *workerHistory) meet(c telemetry.Client) diagnosis.Client {
	c.Principal, c.ID = notice.Clip(c.Principal), notice.Clip(c.ID)
	i := slices.Index(h.clients, c)
	if i < 0 {
		c.ID = strings.Clone(c.ID)
		h.clients = keepLast(h.clients, c, clientsMax)
		i = len(h.clients) - 1
	}
	return diagnosis.Client{ID: h.clients[i].ID, Host: h.clients[i].Host}
}

func (h *workerHistory) start(s sighting) {
	if n := len(h.starts); n == 0 || s.ms-h.starts[n-1].ms >= startsApart.Milliseconds() {
		h.starts = keepLast(h.starts, s, diagnosis.LoopStarts)
	}
}

// keepLast returns a new slice that ends with latest.
func keepLast[T any](all []T, latest T, most int) []T {
	return append(slices.Clip(all[max(len(all)+1-most, 0):]), latest)
}

var groupSeed = maphash.MakeSeed()

// groupHash stands for a group's id, which a client may make 32 KiB long.
func groupHash(id string) uint64 { return maphash.String(groupSeed, id) }

// workerHistories has a lock for each group, so that commits of different groups do not meet here.
type workerHistories struct {
	byGroup sync.Map // from a groupHash to a *lockedHistory
	count   atomic.Int64
}

type lockedHistory struct {
	group string // clipped; it never changes

	mu sync.Mutex
	workerHistory
}

// lock returns a group's history for a change, or nil if there is no room for it.
func (m *workerHistories) lock(id string) *lockedHistory {
	found, known := m.byGroup.Load(groupHash(id))
	if !known && m.count.Load() >= watchedMax {
		return nil
	}
	if !known {
		fresh := &lockedHistory{group: strings.Clone(notice.Clip(id))}
		if found, known = m.byGroup.LoadOrStore(groupHash(id), fresh); !known {
			m.count.Add(1)
		}
	}

	h := found.(*lockedHistory)
	h.mu.Lock()
	return h
}

func (m *workerHistories) of(id string) workerHistory {
	found, known := m.byGroup.Load(groupHash(id))
	if !known {
		return workerHistory{}
	}

	h := found.(*lockedHistory)
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.workerHistory
}

// keepOnly forgets the groups that are gone, or another node's. Only Run calls it.
func (m *workerHistories) keepOnly(ids map[string]bool) {
	kept := make(map[uint64]bool, len(ids))
	for id := range ids {
		kept[groupHash(id)] = true
	}

	m.byGroup.Range(func(hash, _ any) bool {
		if !kept[hash.(uint64)] {
			m.byGroup.Delete(hash)
			m.count.Add(-1)
		}
		return true
	})
}

// Joins is told of a client that asks to become a new member of a group, to read these topics.
func (w *Watcher) Joins(id string, c telemetry.Client, topics []string) {
	catalog, known := w.catalog(), []string(nil)
	for _, name := range topics {
		if t := catalog[name]; t != nil && len(known) < JoinedTopicsMax {
			known = append(known, t.Name) // the request's own string may lie in its buffer
		}
	}
	slices.Sort(known)

	h := w.workers.lock(id)
	if h == nil {
		return
	}
	defer h.mu.Unlock()

	now := w.clk.Wall()
	h.start(sighting{h.meet(c), now})
	if !slices.Equal(known, h.joinedFor) {
		h.joinedFor, h.joinedMs = known, now
	}
}

// JoinsQueue is told of a client that asks to become a worker of a queue.
func (w *Watcher) JoinsQueue(id string, c telemetry.Client) {
	if h := w.workers.lock(id); h != nil {
		h.meet(c)
		h.mu.Unlock()
	}
}

// Claims lists groups and queues of this node whose workers have had one of the marks.
func (w *Watcher) Claims(marks []telemetry.Mark) (all []telemetry.Claim) {
	room := make(map[telemetry.Mark]int, len(marks))
	for _, m := range marks {
		room[m] = claimsMax
	}

	w.workers.byGroup.Range(func(_, found any) bool {
		h, first := found.(*lockedHistory), len(all)
		claim := func(m telemetry.Mark) {
			if c := (telemetry.Claim{Mark: m, Group: h.group}); room[m] > 0 && !slices.Contains(all[first:], c) {
				all = append(all, c)
				room[m]--
			}
		}

		h.mu.Lock()
		clients, txnIDs := h.clients, h.txnIDs
		h.mu.Unlock()

		for _, c := range clients {
			claim(telemetry.Mark{Client: c})
			claim(c.Neighbours())
		}
		for _, id := range txnIDs {
			claim(telemetry.Mark{TxnID: id})
		}
		return true
	})
	return all
}

// catalog returns the topics by name, or none before Attach.
func (w *Watcher) catalog() map[string]*store.Topic {
	if node := w.node.Load(); node != nil {
		return node.Store.Catalog().ByName
	}
	return nil
}

// Asks is told of a client that reads a group's offsets in order to go on from them, without naming a member.
func (w *Watcher) Asks(id string, c telemetry.Client) {
	if h := w.workers.lock(id); h != nil {
		h.outsider = sighting{h.meet(c), w.clk.Wall()}
		h.mu.Unlock()
	}
}

// Staged is told of a transaction that has sent offsets.
func (w *Watcher) Staged(in *group.CommitIn, txnID string, c telemetry.Client) {
	h := w.workers.lock(in.Group)
	if h == nil {
		return
	}
	defer h.mu.Unlock()

	client, clipped := h.meet(c), notice.Clip(txnID)
	isNew := !slices.Contains(h.txnIDs, clipped)
	if isNew {
		h.txnIDs = keepLast(h.txnIDs, strings.Clone(clipped), txnIDsMax)
	}

	if in.From == nil {
		return
	}
	if named, _ := diagnosis.GroupOfTxnID(txnID); named != in.Group { // it is not Process
		return
	}

	now := w.clk.Wall()
	h.outsider = sighting{client, now}
	h.processTopic, h.processMs = in.TPs[0].Topic, now
	if isNew {
		h.start(h.outsider)
	}
}

// Worker returns a worker that runs for a group without being its member, as one of Process does, or nil.
func (w *Watcher) Worker(g *group.Summary) *diagnosis.Sighting {
	h := w.workers.of(g.Group)
	if g.Size > 0 || h.outsider.ms <= g.EmptyMs { // members of the classic protocol ask in the same way
		return nil
	}

	seen := h.outsider.at(w.clk)
	inTransaction := len(g.Staged) > 0 && h.processTopic != ""
	if seen.Ago > runningFor && !inTransaction {
		return nil
	}
	return &seen
}
