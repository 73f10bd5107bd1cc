package plog

import "time"

// Bounds of the walk back for a duplicate older than the window.
const (
	olderHeadersMax = 4096
	olderStride     = 64 << 10 // bytes of the first stride back; each next one is twice as long
)

// hurryBytes: in written mode a log asks for a round each time it has grown by so much. Left to the tick, the bytes of
// a second go to the disk in one burst, and the acknowledgements behind a roll wait for all of them.
const hurryBytes = 2 << 20

// A checkpoint (producer snapshot, indexes on disk, recovery point) is due when this many bytes were appended since the
// last one, and when this much time has passed and anything was appended at all. Together they bound the scan of the
// next start; the factor keeps the snapshots of a log with very many producers below a quarter of what it writes.
const (
	checkpointBytes  = 64 << 20
	checkpointAge    = 60 * time.Second
	checkpointFactor = 4
)

// Many busy logs that each stay below checkpointBytes would leave a start gigabytes to scan. So a log that has grown by
// earlyBytes gets a checkpoint after earlyAge. The logs of a device take turns, to bound the cost to writers.
const (
	earlyBytes = 8 << 20
	earlyAge   = 5 * time.Second
	earlyPace  = 75 * time.Millisecond
)

// A checkpoint costs several flushes, which is more than a start pays to scan checkpointSmall bytes. Those that are due
// by age for less take turns, so that thousands of partitions with a trickle each do not keep the disk busy.
const (
	checkpointSmall = 256 << 10
	checkpointBurst = 128
	checkpointPace  = 100 * time.Millisecond
)

// snapshotsKept is how many producer snapshots that lie on no segment border are kept beside those that do.
const snapshotsKept = 2

// expireBudget is how many producers one Tick looks at for expiry.
const expireBudget = 4096

// dropMax is how many segments retention removes in one Tick: a log that gets a short retention must not keep the disk
// and the other logs' housekeeping busy.
const dropMax = 128

// walkWindow is what one read of a header walk fetches in bytes: enough for the headers of many small batches, and for
// large ones no more than the one system call costs anyway.
const walkWindow = 4096

// checkpointMax bounds the checkpoints of a partition that are read at open, in bytes.
const checkpointMax = 16 << 20

// nameMax is the longest file name the file systems in use take, in bytes.
const nameMax = 255

// folioMax is the largest unit in which the page cache of a file is kept and dropped, in bytes; units lie on multiples
// of their size.
const folioMax = 2 << 20

// misplacedHeadersMax is how many batches in front of a snapshot's offset are held against it.
const misplacedHeadersMax = 256

// copyPiece is how many bytes of a segment are copied at once where its cached pages cannot be trusted.
const copyPiece = 1 << 20

// cleanPiece is how many bytes compaction reads or writes between two looks at the pace and at who wants it to end.
const cleanPiece = 256 << 10

// cacheLine separates words that different processors write.
const cacheLine = 64
