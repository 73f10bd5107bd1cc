package replica

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// tick is the resolution of deadlines, and how soon an idle follower learns of a new high watermark.
const tick = 20 * time.Millisecond

// diskWorkers is how many logs are truncated or opened at a time, and how many store a new log start.
const diskWorkers = 8

// Manager replicates the partitions of one node. All methods may be called from any goroutine.
type Manager struct {
	cfg     Config
	log     *slog.Logger
	wake    signal
	stop    chan struct{}
	running sync.WaitGroup
	leaders atomic.Pointer[map[TP]*Leader]
	count   counters
	halts   sync.Map // of Halt, by TP
	unkept  sync.Map // of Halt, by TP, where keepOverridden has failed

	throttle     *throttle
	cuts, starts workers
	watchdog     watchdog
	full         fullDisks

	mu              sync.Mutex
	inbox           []input
	noticed         []*partition // whose logs have changed
	started, closed bool

	// The manager's goroutine owns the rest.
	view       *cluster.View
	nodeEpoch  int64 // 0 until the view shows this incarnation
	self       peerState
	sessions   int64
	partitions map[TP]*partition
	links      []*link
	windows    [lanes]int64
	touched    []*partition // to be stepped in this pass
	arrivals   arrivals
	departures []departure
	events     []Event
	positions  []peer.Position // for this node's agent
	ends       map[TP]plog.Position
	reshuffled bool // the published leaders are out of date
	recheck    bool // a parked request may be decided now
	outdated   bool // see SetOutdated
	pace       pace
	copies     copies
	warnings   map[string]warning

	// recycled is the lists of the previous pass, whose room the next one uses.
	recycled struct {
		inbox            []input
		noticed, touched []*partition
	}

	// now leaves out the time for which this goroutine was kept from running: acknowledgements could not arrive then.
	now, paused time.Duration
	timer       clock.Timer
	due, armed  time.Duration // the earliest deadline, and the one that the timer is set to
	timed       []*partition  // that have a deadline
}

// input is a message from a node, or a function to call.
type input struct {
	from    int32
	message *peer.Replication
	fn      func()
}

// New makes a Manager, and asks the agent to give up the copies that the store has lost: call it before the agent
// starts, so that the node is not unfenced with them (R6).
func New(c Config) *Manager {
	c.Timers = c.Timers.withDefaults()
	m := &Manager{
		cfg: c, log: cmp.Or(c.Log, slog.New(slog.DiscardHandler)), wake: newSignal(), stop: make(chan struct{}),
		partitions: map[TP]*partition{}, warnings: map[string]warning{},
		view: c.View(), self: peerState{id: c.ID}, now: c.Clock.Mono(), due: never, armed: never,
	}
	m.windows = [lanes]int64{live: liveWindow, bulk: bulkWindow}
	m.throttle = newThrottle(&c)
	m.cuts.limit, m.cuts.running = diskWorkers, &m.running
	m.starts.limit, m.starts.running = diskWorkers, &m.running
	m.leaders.Store(new(map[TP]*Leader))

	for _, lost := range c.Store.Lost() {
		m.assign(TP{Topic: lost.TP.ID, Partition: lost.TP.Partition})
	}
	return m
}

// Start starts the manager's goroutine.
func (m *Manager) Start() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.started && !m.closed {
		m.started = true
		m.running.Go(m.run)
	}
}

// Close ends all roles, which fails their waiters, and waits for the manager's goroutines. It writes no metadata.
func (m *Manager) Close() {
	m.mu.Lock()
	first := !m.closed
	m.closed = true
	m.mu.Unlock()
	if !first {
		return
	}

	close(m.stop)
	m.running.Wait()

	if m.nodeEpoch != 0 { // before that, not every copy is among the partitions
		m.noteEnds()
	}
	for _, p := range m.partitions {
		m.drop(p)
	}
	m.leaders.Store(new(map[TP]*Leader))

	for _, in := range m.inbox {
		if in.message != nil {
			in.message.Done()
		} else {
			in.fn() // finds no partition, and gives back what it holds
		}
	}
	m.inbox = nil
	for _, k := range m.links {
		k.discard()
	}
}

// Wake reports that a view was published. It does not block, nor do Changed, Receive, Up and Broke.
func (m *Manager) Wake() { m.wake.send() }

// Changed reports that the store has laid, replaced, lost or removed the logs of these partitions.
func (m *Manager) Changed(tps []store.TP) {
	ids := make([]TP, len(tps))
	for i, tp := range tps {
		ids[i] = TP{Topic: tp.ID, Partition: tp.Partition}
	}
	m.call(func() {
		for _, tp := range ids {
			m.assign(tp)
		}
	})
}

// Receive takes over a message from another node.
func (m *Manager) Receive(from int32, r *peer.Replication) {
	if !m.post(input{from: from, message: r}) {
		r.Done()
	}
}

// Up reports that the link to a node is established.
func (m *Manager) Up(node int32) { m.call(func() { m.linkChanged(m.link(node), true) }) }

// Broke reports that the link to a node is down; with gone, that its process has ended, which says nothing of a link
// to the next one.
func (m *Manager) Broke(node int32, gone bool) {
	m.call(func() {
		if k := m.link(node); !gone || !k.up {
			m.linkChanged(k, false)
		}
	})
}

// call has the manager's goroutine run fn, or Close if it comes first. It returns false after Close.
func (m *Manager) call(fn func()) bool { return m.post(input{fn: fn}) }

func (m *Manager) post(in input) bool {
	m.mu.Lock()
	open := !m.closed
	if open {
		m.inbox = append(m.inbox, in)
	}
	m.mu.Unlock()
	m.wake.send()
	return open
}

func (m *Manager) stopped() bool {
	select {
	case <-m.stop:
		return true
	default:
		return false
	}
}

func (m *Manager) run() {
	for {
		m.watchedPass()
		select {
		case <-m.wake:
		case <-m.stop:
			m.halt()
			return
		}
	}
}

// halt stops the timers, and the workers that wait for other nodes.
func (m *Manager) halt() {
	m.watchdog.stop()
	if m.timer != nil {
		m.timer.Stop()
	}
	for _, k := range m.links {
		for tp := range k.images {
			k.cancelImage(tp)
		}
	}
}

// pass handles all that has happened since the last one, steps each partition concerned once, and then sends what that
// has gathered for each node. Under load passes grow longer and frames larger.
func (m *Manager) pass() {
	m.mu.Lock()
	inbox, noticed := m.inbox, m.noticed
	m.inbox, m.noticed = m.recycled.inbox[:0], m.recycled.noticed[:0]
	m.mu.Unlock()

	m.readClock()
	m.observe(m.cfg.View()) // after the inbox: at least as new as the view that the agent's callbacks speak of

	for _, in := range inbox {
		if in.message != nil {
			m.receive(m.link(in.from), in.message)
		} else {
			m.storeArrivals()
			in.fn()
		}
	}
	m.storeArrivals()

	for _, p := range noticed {
		m.notice(p)
	}
	m.expire()
	m.unpark()

	touched := m.touched
	m.touched = m.recycled.touched[:0]
	for _, p := range touched {
		m.step(p)
	}
	m.feedDepartures()

	for _, k := range m.links {
		m.catchUp(k)
		m.send(k)
	}
	if len(m.positions) > 0 {
		m.cfg.Agent.Positions(m.cfg.ID, m.positions)
		m.positions = nil
	}

	m.replaceCopies()
	m.publish()
	m.arm()

	clear(inbox)
	clear(noticed)
	clear(touched)
	m.recycled.inbox = inbox
	m.recycled.noticed = noticed
	m.recycled.touched = touched

	if len(m.touched) > 0 {
		m.wake.send()
	}
}

// receive handles the entries of a message. A request comes before the entry that may withdraw it.
func (m *Manager) receive(k *link, r *peer.Replication) {
	streams := onlyStreams(r)
	if !streams || m.arrivals.cost >= gatheredMax {
		m.storeArrivals()
	}

	for i := range r.Acks {
		m.onAck(k, &r.Acks[i])
	}
	for i := range r.Confirmed {
		m.onConfirmed(k, &r.Confirmed[i])
	}
	for _, f := range r.Follows {
		m.onFollow(k, f, r.Revision)
	}
	for i := range r.Batches {
		m.onBatches(k, &r.Batches[i])
	}
	if !streams {
		m.storeArrivals()
	}

	for _, c := range r.Confirms {
		m.onConfirm(k, c)
	}
	for _, d := range r.Diverged {
		m.onDiverged(k, d)
	}
	for _, s := range r.Seeds {
		m.onSeed(k, s)
	}
	m.receiveImages(k, r)
	if len(r.Positions) > 0 {
		m.cfg.Agent.Positions(k.id, r.Positions)
	}
	for _, f := range r.Refused {
		m.onRefused(k, f)
	}
	m.arrivals.messages = append(m.arrivals.messages, r)
}

// touch has a partition stepped: in this pass if its steps have not begun, else in the next.
func (m *Manager) touch(p *partition) {
	if !p.touched {
		p.touched = true
		m.touched = append(m.touched, p)
	}
}

func (m *Manager) step(p *partition) {
	p.touched = false
	switch {
	case p.lead != nil:
		m.stepLeader(p)
		p.lead.gateIDs()
	case p.follow != nil:
		m.stepFollower(p)
	case p.fetch != nil:
		m.stepFetch(p)
		m.reportPosition(p)
	default:
		m.reportPosition(p)
	}
	p.expired = false
}

// readClock sets m.now. If the timer's deadline is over by more than a tick, the excess counts as a pause.
func (m *Manager) readClock() {
	m.now = m.cfg.Clock.Mono() - m.paused
	if m.armed != never && m.now > m.armed+tick {
		m.paused += m.now - m.armed - tick
		m.now = m.armed + tick
	}
}

// wakeAt has a partition stepped at a time, or before. Deadlines are rounded up, so that partitions share them.
func (m *Manager) wakeAt(p *partition, at time.Duration) {
	if at == never {
		return
	}
	if p.due == never {
		m.timed = append(m.timed, p)
	}
	p.due = min(p.due, (at+tick-1)/tick*tick)
	m.due = min(m.due, p.due)
}

// expire takes up the partitions whose deadline has come.
func (m *Manager) expire() {
	if m.now < m.due {
		return
	}

	var expired []*partition
	waiting := m.timed[:0]
	m.due, m.armed = never, never
	for _, p := range m.timed {
		switch {
		case p.dropped:
		case p.due <= m.now:
			p.due, p.expired = never, true
			expired = append(expired, p)
		default:
			waiting = append(waiting, p)
			m.due = min(m.due, p.due)
		}
	}
	clear(m.timed[len(waiting):])
	m.timed = waiting

	for _, p := range expired {
		m.touch(p)
		if p.troubled {
			m.assign(p.tp)
		}
	}
}

// arm sets the timer to the next deadline, which it converts from m.now's time back to the clock's.
func (m *Manager) arm() {
	if m.due == m.armed {
		return
	}

	m.armed = m.due
	d := m.due + m.paused - m.cfg.Clock.Mono()
	if m.timer == nil {
		m.timer = m.cfg.Clock.AfterFunc(d, m.wake.send)
	} else {
		m.timer.Reset(d)
	}
}
