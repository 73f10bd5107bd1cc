// Package hold makes retention by time wait for the records that readers have not finished (Q11). A reader is a queue
// or a consumer group that has asked for that.
//
// Only a partition's leader applies retention, on its disks and in the bucket; the other replicas follow its log start.
// Every node knows from the metadata which readers hold a topic, but only a reader's coordinator knows what it has
// finished. So nothing is deleted without a permit, and a leader that has just started, or cannot reach a coordinator,
// keeps everything. A permit takes two rounds of calls:
//
//  1. Retention names the ends of the segments that have expired. The leader asks each reader for its start.
//  2. The leader picks the last end that no start is below, and asks each reader to yield the offsets below it. A queue
//     with open letters there does so once it has found their copies, and has committed that no redrive counts on the
//     originals (package originals).
//
// The first round spares the letters of one queue while another still holds their segment.
//
// A queue holds its present and former dead-letter topics in the same way, and yields nothing of them while a
// letter is open.
//
// The start of a consumer group is its committed offset, and the topics that it holds are in its settings (Lists).
package hold

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/share"
	"sekali/internal/share/serve"
)

const (
	// permitLife bounds for how long a reset that moves a reader back can go unnoticed.
	permitLife = 10 * time.Second

	// endsMax bounds the expired segments that are remembered of a partition. Later ones get their turn afterwards.
	endsMax = 4096
)

// Holders returns the readers that hold a topic, for every topic that has any. It reports false while there may be
// others. It does not block, and the result must not be modified.
type Holders func() (byTopic map[[16]byte][]string, known bool)

// Keeper issues the permits of one node. Any goroutine may call it.
type Keeper struct {
	clk      clock.Clock
	holders  Holders
	lists    *Lists
	turn     turn // of a round
	findings atomic.Pointer[[]status.Finding]

	mu         sync.Mutex
	partitions map[serve.Key]*partition
}

// partition is what a leader knows of a partition that readers hold.
type partition struct {
	epoch   int32
	expired []int64 // ascending; the ends of the segments that retention by time would delete
	readers map[string]*standing
}

// standing is what one reader has last said about a partition.
type standing struct {
	answered bool
	at       time.Duration // when the answered call was sent; before that, when the first one was
	start    int64         // the reader's lowest unfinished offset; -1: a consumer group has none
	yielded  int64         // the offsets below it may go
	logStart int64         // as the reader has been told
	question share.Question
	gap      gap // of a consumer group
}

// New returns a Keeper that permits nothing in a held topic before Run.
func New(clk clock.Clock, holders Holders, lists *Lists) *Keeper {
	k := &Keeper{clk: clk, holders: holders, lists: lists, turn: newTurn(), partitions: map[serve.Key]*partition{}}
	k.findings.Store(new([]status.Finding))
	return k
}

// Permit returns the offset below which retention by time may delete records of a partition (plog.Options.Hold).
// expired has the ends of the segments that it would delete, which the next rounds ask the readers about.
func (k *Keeper) Permit(topic [16]byte, number int32, expired []int64) (below int64) {
	key := serve.Key{Topic: topic, Partition: number}
	if len(expired) == 0 {
		k.withdraw(key)
		return 0
	}

	// The lists come first, so that the holders are at least as new as the lists that were found to be current.
	current := k.lists.current()
	byTopic, known := k.holders()
	if !current || !known {
		return 0
	}
	below = math.MaxInt64
	if len(byTopic[topic]) == 0 {
		return below
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	p := k.partition(key)
	p.note(expired)

	for _, reader := range byTopic[topic] {
		s := p.readers[reader]
		if !s.current(k.clk.Mono()) {
			return 0
		}
		below = min(below, s.yielded)
	}
	return below
}

// withdraw notes that nothing in a partition has expired, as after its retention was raised.
func (k *Keeper) withdraw(key serve.Key) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if p := k.partitions[key]; p != nil {
		p.expired = nil
	}
}

// partition returns what is known of a partition, and begins an entry if nothing is; under mu.
func (k *Keeper) partition(key serve.Key) *partition {
	if k.partitions[key] == nil {
		k.partitions[key] = &partition{readers: map[string]*standing{}}
	}
	return k.partitions[key]
}

// note adds to the expired ends, because a tier names all of its objects only when it has read their manifest.
func (p *partition) note(expired []int64) {
	p.expired = append(p.expired, expired...)
	slices.Sort(p.expired)
	p.expired = slices.Compact(p.expired)
	p.expired = p.expired[:min(len(p.expired), endsMax)]
}

// lastExpired returns the end of the last expired segment, or 0.
func (p *partition) lastExpired() int64 {
	if len(p.expired) == 0 {
		return 0
	}
	return p.expired[len(p.expired)-1]
}

// finishedEnd returns the last expired end that all readers have reached, or 0.
func (p *partition) finishedEnd(now time.Duration) (end int64) {
	start := int64(math.MaxInt64)
	for _, s := range p.readers {
		if !s.current(now) {
			return 0
		}
		start = min(start, s.start)
	}

	for _, e := range p.expired {
		if e <= start {
			end = e
		}
	}
	return end
}

// current reports whether there is an answer that still counts. s may be nil.
func (s *standing) current(now time.Duration) bool {
	return s != nil && s.answered && now-s.at <= permitLife
}
