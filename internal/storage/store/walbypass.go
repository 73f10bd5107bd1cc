package store

import (
	"time"

	"sekali/internal/storage/wal"
)

const (
	// slowPerMiB is the ring's time for a MiB from which a device's bytes are scarce: about 250 MB/s. A faster one has
	// room for the second copy, and a flush of each file would only take processor time.
	slowPerMiB = 4 * time.Millisecond

	// A log is busy if it has more than busyLogBytes in a round of more than busyRoundBytes. With fewer, its own flush
	// would write about as many bytes of metadata and of a repeated block as it saves.
	busyLogBytes   = 16 << 10
	busyRoundBytes = 1 << 20

	// bypassLaps is the longest bypass. The ring is then measured again, since it may have been slow only for a while.
	bypassLaps = 32

	// After each bypass that loses, the wait for the next grows by this factor, up to so many laps.
	backoffFactor, backoffLapsMax = 16, 256
)

// ringBypass lets busy logs flush their own files for as long as that is faster than the ring. Under syncer.turn.
//
// A device that limits bytes, as a cloud volume does, is full at half of its rate while the ring writes everything
// twice. A flush of each file writes once, but takes many more operations, which such a device limits too. The time of
// a single write does not tell which limit is nearer. So the rounds are timed for a lap, which is as many bytes as the
// ring holds and thus includes its checkpoints, and a bypass then races against that pace until it falls behind.
//
// The choice affects only speed: either way a round ends when its bytes are durable.
type ringBypass struct {
	on bool

	// Of the rounds since the lap or the bypass began.
	load roundLoad
	took time.Duration

	pace float64       // nanoseconds for a byte in the last lap
	lead time.Duration // of the bypass over that pace

	wait, backoff int // laps until the next bypass, and how many that was at first
}

// roundLoad is the bytes that logs offer to the ring, and the part of them that busy logs have.
type roundLoad struct{ bytes, busy int64 }

func loadOf(parts []*part) (l roundLoad) {
	for _, p := range parts {
		n := p.round.Offered()
		l.bytes += n
		if n > busyLogBytes {
			l.busy += n
		}
	}

	if l.bytes <= busyRoundBytes {
		l.busy = 0
	}
	return l
}

// bypasses reports whether a log that offers so many bytes to a round flushes its own file, although they fit the ring.
func (y *syncer) bypasses(offered int64, round roundLoad) bool {
	if wal.ForceBypass != nil {
		return wal.ForceBypass(y.s.c.FS, offered)
	}
	return y.bypass.on && round.busy > 0 && offered > busyLogBytes
}

// note takes the time of a round. lap is the size of the ring.
func (b *ringBypass) note(round roundLoad, took time.Duration, lap int64, device *deviceCost) {
	b.load.bytes += round.bytes
	b.load.busy += round.busy
	b.took += took

	switch {
	case b.on:
		b.race(round, took, lap)
	case b.load.bytes >= lap:
		b.endLap(lap, device.perMiB.typical() >= slowPerMiB)
	}
}

// endLap begins a bypass if the device is slow and busy logs had most of the bytes.
func (b *ringBypass) endLap(lap int64, slow bool) {
	heavy := b.load.busy >= b.load.bytes/4*3
	b.wait = max(b.wait-1, 0)

	b.pace = float64(b.took) / float64(b.load.bytes)
	b.lead = b.ringTime(lap / 8) // a head start, so that one slow round does not decide
	b.begin(slow && heavy && b.wait == 0)
}

// race ends the bypass when it has lost its lead, or has had its time.
func (b *ringBypass) race(round roundLoad, took time.Duration, lap int64) {
	// The first flush of the files also writes what only the ring had. That is a checkpoint's work, and does not count.
	if round.busy > 0 && round.busy == b.load.busy {
		return
	}

	// The lead is capped, so that old gains do not hide a change of the load or the device.
	b.lead = min(b.lead+b.ringTime(round.bytes)-took, b.ringTime(lap/2))
	if b.lead >= 0 && b.load.bytes < bypassLaps*lap {
		return
	}

	if gained := b.took < b.ringTime(b.load.bytes); gained {
		b.backoff = 0
	} else {
		b.backoff = min(max(b.backoff, 1)*backoffFactor, backoffLapsMax)
	}
	b.wait = b.backoff
	b.begin(false)
}

// begin starts to count a bypass, or else a lap.
func (b *ringBypass) begin(bypass bool) {
	b.on = bypass
	b.load, b.took = roundLoad{}, 0
}

// ringTime is how long so many bytes took in the last lap.
func (b *ringBypass) ringTime(bytes int64) time.Duration {
	return time.Duration(b.pace * float64(bytes))
}
