package store

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"sekali/internal/storage/wal"
)

// WALDiscard is a part of the write-ahead log that the start could not use.
type WALDiscard struct {
	Reason string // one of the constants below
	Text   string // the file, the place in it, and what follows
}

// The reasons of a WALDiscard. A crash alone causes none but the first.
const (
	WALTorn       = "torn"       // the last round, which may not have been acknowledged
	WALDamaged    = "damaged"    // rounds that were flushed
	WALStale      = "stale"      // entries that are older than the other files
	WALShortened  = "shortened"  // the end of the ring; only a cluster node starts
	WALUnreadable = "unreadable" // all of it; only a cluster node starts
)

// WALDiscards lists what the start has left out of the write-ahead log.
func (s *Store) WALDiscards() []WALDiscard { return slices.Clone(s.wal.discards) }

const (
	lacksRounds = "a partition whose segment file lacks their records is damaged"
	catchesUp   = "this node's copies may be short and catch up from other replicas; a partition without another " +
		"replica loses the records that only the write-ahead log held"
)

// discard reports what the start leaves out.
func (w *writeAhead) discard(reason, what, consequence string) {
	w.discards = append(w.discards, WALDiscard{reason, what + "; " + consequence})
	w.notice(consequence, errors.New(what))
}

// vet reports all that a replay of r is going to skip. A single node has no other copy, so it does not accept a
// shortened ring unasked: the error then wraps wal.ErrDamaged.
func (w *writeAhead) vet(r *wal.Reader, locate wal.Locate) error {
	rep, stale, err := r.Vet(locate)
	if err != nil {
		return err
	}

	ring := path.Join(w.s.c.Dir, wal.RingFile)
	if rep.Lacks > 0 {
		what := fmt.Sprintf("%s lacks its last %d bytes", ring, rep.Lacks)
		if w.s.cl == nil {
			return fmt.Errorf("%w: %s", wal.ErrDamaged, what)
		}
		w.discard(WALShortened, what, catchesUp)
	}

	for _, d := range rep.Damage {
		w.discard(WALDamaged, ring+": "+d.String(), "flushed rounds cannot be read; "+lacksRounds)
	}
	for _, k := range stale {
		dir, _ := locate(k) // Vet has found it
		w.discard(WALStale, fmt.Sprintf("%s is older than the segment files of %s", path.Join(w.s.c.Dir, wal.ControlFile),
			path.Base(dir)), "the entries that contradict them are skipped")
	}

	if rep.Torn != nil {
		name, err := r.KeepTorn(rep.Torn)
		kept := "it is kept as " + name
		if err != nil { // a full disk must not prevent the start
			kept = "it could not be kept: " + err.Error()
		}
		w.discard(WALTorn, ring+": "+rep.Torn.Describe(locate), "the round is skipped, which loses no acknowledged "+
			"record if a crash has torn it; "+kept)
	}

	w.doubtful, w.torn = rep.Lacks > 0 || stale != nil, rep.Torn != nil
	return nil
}
