package cut

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Finder finds the cuts of one source. Its methods may be called concurrently, but each partition must be fed in order,
// and rounds must not overlap.
type Finder struct {
	mu      sync.Mutex
	matches func(topic string) bool
	omit    rule // for the model, which must notice that a rule is missing

	logs         map[Partition]*log
	failed       map[string]bool
	deduplicated map[string]bool
	unmirrored   map[string]bool // see Outside

	txns    []*txn             // those that a round may still need, oldest first
	named   map[string]*txn    // the latest decision that names each topic beside another one that cuts need
	missing map[Partition]*txn // the latest decision that names a partition which should be tracked and is not

	suspects []int64 // producers whose open transactions the next count takes for split

	serial    int64    // of the latest round
	cutSerial int64    // of the round that gave the last cut
	begun     *round   // between Begin and Add
	rounds    []*round // pending, oldest first
	dropped   *Obstacle
	undecided int // rounds since the last cut that were dropped by checkOffsets
	needsHold bool

	unorderedSince time.Time // the first round with a Doubt and without a hold since the last cut that had none
	doubtPatience  time.Duration

	kept, added int // events in memory at the last trim, and those fed since
	keptMax     int
}

// rule is a condition of a cut.
type rule int

const (
	ruleAcknowledged rule = iota + 1 // a decision counts before its markers exist
	ruleMoment                       // decisions are taken in up to one moment
	ruleLatePlain                    // and so are plain records
	ruleMarker                       // no marker below the cut is left out
	ruleInput                        // nor the input of what is taken in
	ruleEarlier                      // nor an earlier commit of its offsets
	rulePlain                        // nor a plain record that may be older than a decision
	ruleRepeat                       // nor one behind a marker that may be a repeat
	rulePlainOffsets                 // plain commits of offsets count only below S1
	ruleBalance                      // M4
	ruleProof                        // only a producer at rest proves a count
)

// New returns a Finder for the topics that matches accepts.
func New(matches func(topic string) bool) *Finder {
	return &Finder{
		matches: matches, logs: map[Partition]*log{}, failed: map[string]bool{}, deduplicated: map[string]bool{},
		named: map[string]*txn{}, missing: map[Partition]*txn{}, keptMax: keptMax, doubtPatience: doubtPatience,
		unmirrored: map[string]bool{},
	}
}

// Track starts to follow a partition at an offset, and forgets what was read of it before. A mirrored partition may
// start anywhere. One of an internal topic must start at its log start.
func (f *Finder) Track(p Partition, from int64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.untrack(p)
	l := newLog(p, from)
	f.logs[p] = l
	delete(f.failed, p.Topic)
	delete(f.missing, p)

	for _, t := range f.txns {
		if t.decided != never && slices.Contains(t.partitions, p) {
			l.expect(t)
		}
	}
	f.recount(l, Overtaken)
}

// untrack forgets what was read of a partition, and drops the rounds and counts that relied on it.
func (f *Finder) untrack(p Partition) {
	l := f.logs[p]
	if l == nil {
		return
	}

	delete(f.logs, p)
	for _, t := range f.txns {
		t.legs = slices.DeleteFunc(t.legs, func(g *leg) bool { return g.log == l })
		if t.state == l {
			if t.stillSplit() {
				f.suspects = append(f.suspects, t.pid)
			}
			// It is over as far as any round can tell. If it is not, the log has it again.
			t.began = -1
			t.decided = -1
			t.ended = -1
			t.endSerial = f.serial
		}
	}
	f.recount(l, Overtaken)
}

// Fail leaves a topic out of the cuts, until it is tracked again. A decision that names it and also another mirrored
// topic or group offsets prevents them, since they would have only a part of it.
func (f *Finder) Fail(topic string) { f.remove(topic, true) }

// Forget leaves out a topic that the source no longer has.
func (f *Finder) Forget(topic string) { f.remove(topic, false) }

func (f *Finder) remove(topic string, failed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for p := range f.logs {
		if p.Topic == topic {
			f.untrack(p)
		}
	}

	delete(f.deduplicated, topic)
	delete(f.failed, topic)
	if failed {
		f.failed[topic] = true
	}
}

// SetDeduplicated says that a topic has message ids and is not compacted, so that records which are missing from its
// batches are no sign of compaction.
func (f *Finder) SetDeduplicated(topic string, on bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.deduplicated[topic] = on
}

// Outside returns the topics that are not mirrored, but share a commit with mirrored records or offsets, sorted.
func (f *Finder) Outside() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.outside()
}

func (f *Finder) outside() []string {
	return slices.Sorted(maps.Keys(f.unmirrored))
}

// Missing returns the matching topics of which a decision names a partition that is not tracked. Each prevents cuts
// until Ends.Topics has it, with no partitions if it is known to be deleted and not just hidden.
func (f *Finder) Missing() (topics []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for p := range f.missing {
		topics = append(topics, p.Topic)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// needs reports whether a cut depends on a topic.
func (f *Finder) needs(topic string) bool { return Internal(topic) || f.matches(topic) }

// mirrors reports whether the target gets a copy of a topic.
func (f *Finder) mirrors(topic string) bool { return !Internal(topic) && f.matches(topic) }

// recount drops all rounds, and the counts that depend on a log of which a part was not seen.
func (f *Finder) recount(l *log, why Kind) {
	if l.Topic == StateTopic && l.counted {
		for _, other := range f.logs {
			other.counted = false
		}
	}
	l.counted = false
	f.dropRounds(&Obstacle{Kind: why, Partition: l.Partition})
}

func (f *Finder) dropRounds(why *Obstacle) {
	if f.begun != nil || len(f.rounds) > 0 {
		f.begun, f.rounds = nil, nil
		f.dropped = why
	}
}
