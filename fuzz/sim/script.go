package sim

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// Setup is what holds for one whole run.
type Setup struct {
	Partitions, Clients, Steps    int
	SegmentBytes, IndexInterval   int64
	SegmentMs                     int64
	RetainMs, RetainBytes         int64
	Expire                        time.Duration
	Written, SyncFS, AppendTime   bool
	Compact                       bool  // records have keys, and the partitions are compacted
	Busy                          bool  // segments fill and go quickly, so that their files are recycled
	WALBytes                      int64 // of the ring; 0: there is no write-ahead log
	BufferBytes                   int   // of the memory for appends; if not 0, large records lead to direct writes
	Deaths, Disk, Space, Patience int   // weights

	bypass *bypassCuts // if not nil, the bypass of the ring is forced on and off
}

// String is the setup as the report of a violation shows it.
func (s Setup) String() string {
	return fmt.Sprintf("%d partitions, %d clients, segments of %d bytes and %d ms, index every %d bytes, "+
		"retention %d ms %d bytes, expiry %v, written %v, syncfs %v, append time %v, compact %v, ring of %d bytes, "+
		"buffers of %d bytes",
		s.Partitions, s.Clients, s.SegmentBytes, s.SegmentMs, s.IndexInterval, s.RetainMs, s.RetainBytes, s.Expire,
		s.Written, s.SyncFS, s.AppendTime, s.Compact, s.WALBytes, s.BufferBytes)
}

// Kind is what an operation does.
type Kind uint8

// The operations of a script.
const (
	Send     Kind = iota // a client's next batch
	Group                // several batches of several clients with no round between them
	Retry                // a batch that is not answered, or one answered not long ago, again
	Stale                // a copy of any batch ever sent to the partition
	Gap                  // a batch whose numbers skip some
	Recut                // numbers sent before, cut at other borders
	Bump                 // a client raises its epoch
	Fresh                // a client begins anew with another producer id
	Flush                // a commit round goes on
	Read                 // read somewhere and compare
	Hold                 // read and keep the bytes
	Drop                 // look at kept bytes and give them back
	Lookup               // by time and by leader epoch
	Tick                 // time passes, housekeeping
	Wall                 // the wall clock jumps
	Delete               // DeleteRecords
	Retain               // other retention settings
	Kill                 // process death; sometimes the next process starts from a copy of the directory
	Cut                  // power cut
	Mine                 // death in the middle of an operation to come
	BadFlush             // a flush to come fails
	BadWrite             // a write to come fails
	Full                 // the disk is full
	Heal                 // all faults end
	Restart              // clean stop and start
	Reopen               // offline partitions are reopened by hand
	Remake               // the topic is deleted and created again
	Compact              // a partition is compacted
	kinds
)

var kindNames = [kinds]string{
	"send", "group", "retry", "stale", "gap", "recut", "bump", "fresh", "flush", "read", "hold", "drop", "lookup",
	"tick", "wall", "delete", "retain", "kill", "cut", "mine", "bad-flush", "bad-write", "full", "heal", "restart",
	"reopen", "remake", "compact",
}

// String names the kind.
func (k Kind) String() string { return kindNames[k] }

// Op is one operation. A, B and C choose among what there is when it runs: any script is a valid one.
type Op struct {
	N       int // place in the script of the seed
	Kind    Kind
	A, B, C uint32
}

// String is the operation as a report shows it.
func (o Op) String() string { return fmt.Sprintf("%4d %-9s %d %d %d", o.N, o.Kind, o.A, o.B, o.C) }

// Script makes setup and operations of a seed.
func Script(seed uint64) (Setup, []Op) {
	r := rand.New(rand.NewPCG(seed, 0x5e4a11))
	s := setup(r)
	s.WALBytes = ringBytes(seed)
	s.Compact = seed%4 == 0 // drawn by r it would change the scripts of all seeds
	if s.Busy = seed%8 == 3; s.Busy {
		s.SegmentBytes, s.RetainBytes, s.Steps = min(s.SegmentBytes, 2000), 1500, 480
		s.Written, s.SyncFS, s.Deaths = false, false, 1
	}
	if seed%8 == 5 || seed%16 == 11 {
		s.writeDirectly(seed)
	}
	w := weights(&s)
	total := 0
	for _, n := range w {
		total += n
	}
	ops := make([]Op, s.Steps)
	for i := range ops {
		k, at := Kind(0), r.IntN(total)
		for at >= w[k] {
			at -= w[k]
			k++
		}
		ops[i] = Op{N: i, Kind: k, A: r.Uint32(), B: r.Uint32(), C: r.Uint32()}
	}
	return s, ops
}

// writeDirectly makes a run long enough, and its segments large enough, to fill many blocks between its deaths.
func (s *Setup) writeDirectly(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 297))
	s.BufferBytes, s.WALBytes = pick(r, 64<<10, 1<<20, 1<<20), 1<<20
	s.Written, s.SyncFS = false, false
	s.SegmentBytes, s.Steps, s.Deaths = 200_000, max(s.Steps, 720), min(s.Deaths, 2)
	if s.Busy {
		s.SegmentBytes, s.RetainBytes = 48_000, 36_000
	}
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// ringBytes gives most seeds a write-ahead log, most of them one that wraps and fills within a run.
// Those of TestSeedsThatFound get none, as when they found something.
func ringBytes(seed uint64) int64 {
	return pick[int64](rand.New(rand.NewPCG(seed, 296)), 0, 16<<10, 32<<10, 64<<10, 1<<20)
}

func setup(r *rand.Rand) Setup {
	s := Setup{
		Partitions: pick(r, 1, 1, 2, 3, 4), Clients: 1 + r.IntN(4), Steps: pick(r, 60, 120, 240, 480),
		SegmentBytes: pick[int64](r, 1000, 2000, 4000, 16_000, 64_000), IndexInterval: pick[int64](r, 1, 100, 400, 2000),
		SegmentMs: pick[int64](r, 20_000, 300_000, 1<<40), RetainMs: pick[int64](r, -1, -1, 100_000, 2_000_000),
		RetainBytes: pick[int64](r, -1, -1, 0, 1500, 8000), Expire: pick(r, 10*time.Minute, 24*time.Hour),
		Written: r.IntN(5) == 0, SyncFS: r.IntN(5) == 0, AppendTime: r.IntN(4) == 0,
		Deaths: pick(r, 1, 4, 10), Disk: pick(r, 0, 0, 2, 6), Space: pick(r, 0, 0, 2, 5), Patience: pick(r, 0, 1, 3),
	}
	return s
}

// weights is how often each kind comes.
func weights(s *Setup) (w [kinds]int) {
	w = [kinds]int{
		Send: 40, Group: 12, Retry: 16, Stale: 6, Gap: 3, Recut: 5, Bump: 2, Fresh: 2, Flush: 30, Read: 8, Hold: 2,
		Drop: 2, Lookup: 3, Tick: 9, Wall: 1, Delete: 2, Retain: 1, Kill: s.Deaths, Cut: s.Deaths, Mine: s.Deaths * 3 / 2,
		BadFlush: s.Disk, BadWrite: s.Disk, Full: s.Space, Restart: 2,
	}
	if s.Patience > 0 {
		w[Remake] = 1
	}
	if s.Compact {
		w[Compact] = 8
	}
	if s.Busy {
		w[Send], w[Tick], w[Restart], w[Remake], w[Retain] = 80, 24, 1, 0, 0
	}
	if s.BufferBytes > 0 {
		w[Send], w[Flush], w[Read], w[Hold] = 160, 120, 40, 10
	}
	if s.Disk+s.Space > 0 {
		w[Heal], w[Reopen] = 3, 3
	}
	return w
}
