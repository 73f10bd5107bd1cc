package store

import "time"

const (
	// NameBytesMax bounds a topic name, so that a directory name fits into 255 bytes (Kafka's Topic class).
	NameBytesMax = 249
	// PartitionsMax bounds the partitions of one topic: five digits fit behind the longest name.
	PartitionsMax = 100_000

	fileNameMax = 255

	// filesOwn is what the process needs of open files beside partitions, sealed segments and connections: metadata,
	// files that are written anew, the admin port. filesForConns is what partitions leave to connections at least.
	filesOwn          = 128
	filesForConns     = 256
	filesPerPartition = 1

	// mapsOwn is what memory, threads and sealed segments of readers take of the kernel's mappings; an open partition maps
	// its active segment. A process that may map nothing more dies.
	mapsOwn          = 4096
	mapsPerPartition = 1

	// Partitions leave this part of the address space to everything else, and no more than addressOwnMax bytes.
	addressOwnShare = 16
	addressOwnMax   = 8 << 30

	// sealedUsual is how many sealed segments are open at a time, sealedShare the part of all files they take at most.
	sealedUsual = 1024
	sealedShare = 8

	// reserveBytes is kept for what must be written on a full disk: offset files, snapshots of some thousand producers,
	// a copy of the metadata. It is taken in pieces down to reserveLeast: what is left over goes to appends.
	reserveBytes = 2 << 20
	reserveLeast = 4 << 10

	syncersDefault  = 8
	recoverersUsual = 2

	// shareBytes is how much of a commit round is worth a goroutine of its own.
	shareBytes = 512 << 10

	// choresAtOnce: to complete indexes and snapshots is mostly to wait for flushes, and those that meet share one of
	// the device.
	choresAtOnce = 8
)

// The schedule of housekeeping, on monotonic time.
const (
	markEvery    = time.Second            // durable marks, and sekali.high
	sweepEvery   = 60 * time.Second       // idle descriptors of sealed segments
	tickShare    = 5                      // every log has its turn within this many ticks
	tickLogsMin  = 64                     // logs that have a turn in every tick, if there are so many
	tickTime     = 500 * time.Millisecond // what the turns of one tick may take
	purgePerTick = 64                     // deleted directories that are removed in one tick, in purgeTime at most
	purgeTime    = 100 * time.Millisecond

	deleteWait = time.Second // for the fetches under way of a topic that is deleted

	reopenFirst = 5 * time.Second // doubled after each failed attempt
	reopenMax   = 300 * time.Second
)

// Gathering before a commit round.
const (
	gatherShare    = 4         // the wait for a crowd is at most this part of the usual flush time
	crowdRounds    = 3         // rounds that had a crowd before one waits for it
	gatherBytesMax = 256 << 10 // no wait above this many unflushed bytes
	flushRiseShift = 3         // that time rises by an eighth of the difference each round

	gatherLeast = 250 * time.Microsecond // a shorter wait for a crowd is not begun
	gatherNap   = 50 * time.Microsecond  // one sleep
	gatherMax   = 10 * time.Millisecond  // the wait for a crowd, however long flushes have stalled
	expectMax   = 2 * time.Millisecond   // the wait for appends that were announced
)
