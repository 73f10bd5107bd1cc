package cluster

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
	"sekali/meta"
)

// Errors of an Agent.
var (
	ErrClosed     = errors.New("the node is stopping")
	ErrNoQuorum   = errors.New("a majority of the nodes is out of reach")
	ErrSuperseded = errors.New("another process has registered with this node's id")
	ErrLevel      = errors.New("this program does not support the cluster's feature level")
)

// Timers are the intervals of an Agent; zero values mean the defaults.
type Timers struct {
	Heartbeat   time.Duration // between heartbeats; 100 ms
	Silence     time.Duration // without heartbeats both ways until a node is suspected; 1.5 s
	MetaSilence time.Duration // without the metadata store until a node is suspected; 6 s
	Rebalance   time.Duration // between rounds that restore preferred leaders; 5 min; below 0: never
	Stall       time.Duration // that a flush may take; 250 ms
}

// Defaults of Timers.
const (
	DefaultSilence = 1500 * time.Millisecond
	DefaultStall   = 250 * time.Millisecond
)

func (t Timers) withDefaults() Timers {
	t.Silence = cmp.Or(t.Silence, DefaultSilence)
	t.Stall = cmp.Or(t.Stall, DefaultStall)
	t.Heartbeat = cmp.Or(t.Heartbeat, min(100*time.Millisecond, t.Silence/10))
	t.MetaSilence = cmp.Or(t.MetaSilence, max(6*time.Second, 2*t.Silence))
	t.Rebalance = cmp.Or(t.Rebalance, 5*time.Minute)
	return t
}

// Config describes a node to its Agent.
type Config struct {
	ID    int32
	Nodes int // until a Roster is stored, the ids are 1 to Nodes
	// LevelMax, unless 0, keeps the cluster from rising above that feature level. It never lowers the level.
	LevelMax int
	// Directory is the id of the data directory. Incarnation must differ at every start.
	Directory, Incarnation string
	Listeners              []Listener
	Peer, Rack             string
	// Continues is the incarnation whose orderly stop left every copy as this start found it; empty: none.
	Continues string
	// Boot changes whenever the node loses its receipts, as in a reboot.
	// Empty: the disk is trusted to keep what was flushed.
	Boot string
	// ResumeAfter is the value of ResumeSetting; 0: never.
	ResumeAfter time.Duration
	// Missing has the nodes that this one's start went on without, and for how long it has awaited each.
	Missing map[int32]time.Duration

	Meta  meta.MetadataStore
	Net   peer.Net
	Clock clock.Clock
	Log   *slog.Logger // nil: none
	// View returns the node's latest view, or nil before the first.
	View func() *View
	// MetaLeader returns the leader of the metadata store, or NoNode if none is known. It may be nil.
	MetaLeader func() int32
	// Voters returns the nodes that vote in the metadata store. If it is nil, all do.
	Voters func() []int32
	// MetaDiffering returns the nodes whose metadata has another history than this one's. It may be nil.
	MetaDiffering func() []int32
	// MoveMetaLeader hands the leadership of the store to a node. It may be nil, and needs MetaLeader and Voters.
	MoveMetaLeader func(ctx context.Context, to int32) error
	// Flush writes a few bytes to the node's disk and flushes them. It may be nil.
	Flush func()
	// Full reports whether the node's disk has no space for records. It may be nil, and must not block.
	Full func() bool
	// NearlyFull is the same for a disk that has too little space to relieve a full one.
	NearlyFull func() bool
	// OutdatedChanged gets each new result of Agent.Outdated. It may be nil, and must neither block nor call the Agent.
	OutdatedChanged func(bool)
	// LeaseResumed is called when a lease that had ended is extended. It may be nil, and must neither block nor call the
	// Agent.
	LeaseResumed func()
	// Probing is called before each probe of the metadata store, and its result once the view has every change from before
	// that call. It may be nil, and neither may block.
	Probing func() (caughtUp func())
	// Usage measures the node's disk and replicas. It may block, and may be nil.
	Usage func() peer.Usage
	// HealAfter returns the present value of HealSetting; 0: never. It may be nil.
	HealAfter func() time.Duration

	// MinISR and Unclean are min.insync.replicas and unclean.leader.election.enable where neither the topic nor the
	// cluster's stored settings have them. A MinISR of 0 is not set.
	MinISR  int
	Unclean bool
	Timers  Timers
	// Fatal is called once if the node must stop, with ErrSuperseded or ErrLevel wrapped. It must not block.
	Fatal func(error)
}

// Agent is one node's part in the cluster's decisions. Membership, the controller and the replicas' requests each
// have a goroutine that decides on the latest view, writes, and waits until the view shows the outcome; so a fence
// never queues behind other writes. All methods may be called from any goroutine, and only those with a context block.
type Agent struct {
	cfg       Config
	policy    policy
	counters  counters
	positions positions
	empty     *View
	survey    *survey
	rebuild   atomic.Pointer[Rebuild]

	ctx    context.Context
	cancel context.CancelCauseFunc
	group  sync.WaitGroup

	epoch             atomic.Int64
	current, outdated atomic.Bool
	ready             chan struct{}

	wakeMember, wakeController, wakeRequests, wakeBeat, wakeRebuilder, wakeProbe signal

	mu        sync.Mutex
	published chan struct{} // closed and replaced by Wake
	detector  *detector
	inForce   inForce
	doubts    int // heartbeats in a row at which the view seemed outdated
	stopping  stage
	requests  []*request
	proposals map[TP]*Proposal
	givingUp  int // requests to give up a copy that are not finished
}

// signal wakes one goroutine; wake-ups that it has not yet taken count as one.
type signal chan struct{}

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// NewAgent starts nothing. Requests that it gets before Start are queued.
func NewAgent(c Config) *Agent {
	c.Timers = c.Timers.withDefaults()
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}

	a := &Agent{
		cfg:        c,
		policy:     policy{nodes: c.Nodes, defaults: settings{minISR: c.MinISR, unclean: strconv.FormatBool(c.Unclean)}},
		empty:      NewView(nil, 0),
		ready:      make(chan struct{}),
		wakeMember: make(signal, 1), wakeController: make(signal, 1), wakeProbe: make(signal, 1),
		wakeRequests: make(signal, 1), wakeBeat: make(signal, 1), wakeRebuilder: make(signal, 1),
		published: make(chan struct{}),
		proposals: map[TP]*Proposal{},
	}

	a.detector = newDetector(c.ID, c.Nodes, c.Timers, a.now())
	a.detector.voters = c.Voters
	a.inForce.risen = make(chan struct{})

	a.positions.missing = downSince{}
	for id, waited := range c.Missing {
		a.positions.missing[id] = a.now() - waited
	}

	a.survey = &survey{cfg: &a.cfg, wake: make(signal, 1), reports: disks{}}
	a.ctx, a.cancel = context.WithCancelCause(context.Background())
	return a
}

// Start registers the node, and unfences it once every copy passed to GiveUp so far is given up. cut lists the
// partitions that this start found shortened; the node is elected last for them.
func (a *Agent) Start(cut []TP) {
	m := newMember(a, cut)
	c := newController(a.cfg.ID, a.policy, a.cfg.Timers, a.cfg.Log)
	c.positions = &a.positions

	a.group.Go(a.beat)
	a.group.Go(a.probe)
	a.group.Go(func() { a.run(a.wakeMember, m.plan) })
	a.group.Go(func() { a.run(a.wakeRequests, a.planRequests) })
	a.group.Go(func() {
		a.run(a.wakeController, func(v *View) []*change {
			if marks := a.markForked(v); marks != nil {
				return marks
			}
			return c.plan(v, a.Epoch(), a.now())
		})
	})

	a.group.Go(func() { a.survey.respond(a.ctx) })
	if a.cfg.Flush != nil {
		a.group.Go(a.probeFlushes)
	}
	if a.cfg.MoveMetaLeader != nil {
		a.group.Go(a.steerMetaLeader)
	}
	if a.cfg.HealAfter != nil {
		b := &rebuilder{Agent: a, absent: map[int32]absence{}}
		a.group.Go(func() { a.run(a.wakeRebuilder, b.plan) })
	}
}

// Close ends the goroutines and writes nothing. Requests that are not finished get ErrClosed.
func (a *Agent) Close() {
	a.cancel(ErrClosed)
	a.group.Wait()
	a.current.Store(false)
	a.outdated.Store(true)

	a.mu.Lock()
	pending := a.requests
	a.requests = nil
	a.mu.Unlock()

	for _, r := range pending {
		r.finish(ErrClosed)
	}
}

// Wake says that a new view was published.
func (a *Agent) Wake() {
	a.mu.Lock()
	close(a.published)
	a.published = make(chan struct{})
	a.mu.Unlock()

	a.wakeMember.send()
	a.wakeController.send()
	a.wakeRequests.send()
	a.wakeRebuilder.send()
}

// Epoch is the node epoch of this process, or 0 until it has registered. It is set before the node is unfenced.
func (a *Agent) Epoch() int64 { return a.epoch.Load() }

// Ready is closed when the view first shows this process live.
func (a *Agent) Ready() <-chan struct{} { return a.ready }

// Current reports whether the view is fit to be shown to clients: the node is ready, and has caught up with the
// metadata store within twice Timers.MetaSilence.
func (a *Agent) Current() bool { return a.current.Load() }

// Stats returns the counters.
func (a *Agent) Stats() Stats { return a.counters.stats() }

// now is monotonic and above 0, which in a heartbeat means none.
func (a *Agent) now() time.Duration { return a.cfg.Clock.Mono() + 1 }

func (a *Agent) view() *View { return cmp.Or(a.cfg.View(), a.empty) }

// await returns when a view satisfies ok.
func (a *Agent) await(ctx context.Context, ok func(*View) bool) error {
	for {
		a.mu.Lock()
		published := a.published
		a.mu.Unlock()

		if ok(a.view()) {
			return nil
		}
		select {
		case <-published:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (a *Agent) newWriter() *writer {
	return &writer{store: a.cfg.Meta, clock: a.cfg.Clock, counters: &a.counters, applied: a.applied,
		hasLeader: func() bool { return a.cfg.MetaLeader == nil || a.cfg.MetaLeader() != NoNode }}
}

// run writes what plan asks for, until the agent ends.
func (a *Agent) run(wake signal, plan func(*View) []*change) {
	w := a.newWriter()
	var failure string
	for a.ctx.Err() == nil {
		var changes []*change
		v := a.cfg.View()
		if v != nil {
			w.resolve(v)
			changes = plan(v)
		}

		if len(changes) == 0 {
			select {
			case <-wake:
			case <-a.ctx.Done():
			}
			continue
		}

		// A failure is logged once while it repeats, and not at all if it is a timeout or the agent is stopping.
		res, err := w.commit(a.ctx, changes)
		if err == nil {
			failure = ""
		} else if a.ctx.Err() == nil && !errors.Is(err, errTimeout) && err.Error() != failure {
			failure = err.Error()
			a.cfg.Log.Warn("a write to the cluster's metadata failed; retrying", "key", changes[0].ops[0].Key, "err", err)
		}

		if a.catchUp(a.ctx, v, res, err) != nil {
			return
		}
	}
}

// catchUp waits for a view on which to plan again, after a write that was planned on v. If the store has reported a
// later revision, it waits for that. Otherwise it pauses briefly, unless a timeout has taken that time already.
func (a *Agent) catchUp(ctx context.Context, v *View, res result, failure error) error {
	if res.rev > v.rev {
		return a.await(ctx, func(v *View) bool { return v.rev >= res.rev })
	}

	if !errors.Is(failure, errTimeout) {
		pause, cancel := clock.WithTimeout(ctx, a.cfg.Clock, attemptMin)
		defer cancel()
		_ = a.await(pause, func(next *View) bool { return next.rev > v.rev }) // the pause ends either way
	}
	return ctx.Err()
}

// applied counts a change that has been written, and logs those that an operator should know of.
func (a *Agent) applied(c *change) {
	a.counters.count(c.events)
	if c.events&fenced != 0 {
		a.cfg.Log.Warn("fenced a node; its partitions get other leaders",
			"node", strings.TrimPrefix(c.ops[0].Key, livePrefix))
	}
	if c.events&demoted != 0 {
		a.cfg.Log.Warn("demoted a node for its disk or its links; its partitions get other leaders",
			"node", strings.TrimPrefix(c.ops[0].Key, livePrefix))
	}

	if c.events&(electedUnclean|electedRest|gaveUp|rebuilding) == 0 {
		return
	}

	r, _ := decodePart(c.ops[0].Value) // written here
	tp, _ := parseTP(strings.TrimPrefix(c.ops[0].Key, partPrefix))
	switch {
	case c.events&electedUnclean != 0:
		a.cfg.Log.Warn("unclean leader election: if another replica has more than the new leader, it keeps those "+
			"records in files and reports them",
			"topic", r.Topic, "partition", tp.Partition, "leader", r.Leader, "leader_epoch", r.LeaderEpoch)
	case c.events&electedRest != 0:
		a.cfg.Log.Info("elected the best in-sync copy without waiting for the nodes that were given up or stay down",
			"topic", r.Topic, "partition", tp.Partition, "leader", r.Leader, "leader_epoch", r.LeaderEpoch)
	case c.events&rebuilding != 0:
		a.cfg.Log.Info("rebuilding a replica of a node that is gone", "topic", r.Topic, "partition", tp.Partition,
			"from", r.Origin, "to", r.target())
	case len(r.ISR) == 0:
		a.cfg.Log.Error("partition offline: every in-sync copy is lost", "topic", r.Topic, "partition", tp.Partition,
			"help", "to see what is left, run: "+ElectStaleCommand(r.Topic, tp.Partition))
	}
}

// fail ends the agent's work because the node must stop.
func (a *Agent) fail(err error) {
	a.cancel(err)
	a.current.Store(false)
	a.outdated.Store(true)
	if a.cfg.Fatal != nil {
		a.cfg.Fatal(err)
	}
}
