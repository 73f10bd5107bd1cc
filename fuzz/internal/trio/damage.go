package trio

import (
	"errors"
	"math"
	"os"
	"path"
	"slices"
	"time"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/vfs"
	"sekali/plog"
	"sekali/segment"
	"sekali/store"
)

const (
	damagedBatches = "damaged batches"
	damagesMax     = 2 // in one run: each takes seconds of the script's time
)

var damageFaults = []fault{{damagedBatches, (*scene).damage}}

// errEndsEarly is a read that has stopped before its limit, as it does in front of a damaged batch.
var errEndsEarly = errors.New("the read ends early")

// excuses reports whether an error is what planted damage causes until it is healed; under world.mu.
func (h *history) excuses(err error) bool {
	return h.harmed && (errors.Is(err, errEndsEarly) || plog.Corrupt(err) || errors.As(err, new(*segment.DamageError)))
}

// stored is where a machine keeps a batch.
type stored struct {
	offset    int64
	file      string
	pos, size int
}

// damage flips a bit on every replica of a partition, each in another batch, and kills some of them. No copy is whole
// then, so only healing by range helps. The script goes on when all are healed.
func (s *scene) damage() {
	at := place{denseTopic, s.r.Int32N(2)}
	s.tally.Lock()
	spent := s.stats[damagedBatches] >= damagesMax
	s.tally.Unlock()
	var h *history
	for tries := 0; !spent && h == nil && tries < 30 && !s.failed(); tries++ {
		s.pass(500 * ms)
		h = s.flipBits(at)
	}
	if s.omitted = h == nil; s.omitted {
		return
	}
	for _, m := range s.hosts(s.key) {
		if s.r.IntN(2) == 0 {
			s.crash(m, pick(s.r, nil, s.powerCut()), upTo(s.r, s.lasts))
		}
	}
	for began := time.Now(); !s.failed() && !s.whole(h); s.pass(200 * ms) {
		if time.Since(began) > healWithin {
			s.failf("%v is not healed within %v", at, healWithin)
		}
	}
}

// flipBits returns nil unless every replica serves and has enough committed batches. Half of the time it takes the
// latest, which the filed marks do not cover; but not the very last, whose damage may pass for a torn write.
func (s *scene) flipBits(at place) *history {
	if s.key = at.in(s.truth()); s.key == nil || s.key.Reassigning() || s.truth().Level() < cluster.LevelVerified {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	h, hosts, below := s.histories[s.key.TP], s.hosts(s.key), int64(math.MaxInt64)
	var logs []*plog.Log
	for _, m := range hosts {
		l, err := m.log(s.key.TP)
		if err != nil || !s.key.InISR(m.id) || m.blank || m.restored {
			return nil
		}
		logs, below = append(logs, l), min(below, l.Offsets().High)
	}
	dir := path.Join("/data", store.TP{Topic: at.topic, Partition: s.key.TP.Partition}.String())
	var chosen []stored
	recent := s.r.IntN(2) == 0
	for _, m := range hosts {
		all := slices.DeleteFunc(storedBatches(m.disk, dir), func(b stored) bool { return b.offset >= below })
		free := slices.DeleteFunc(all[:max(len(all)-1, 0)], func(b stored) bool {
			return b.offset < h.deletable ||
				slices.ContainsFunc(chosen, func(other stored) bool { return other.offset == b.offset })
		})
		if len(free) == 0 {
			return nil
		}
		if recent {
			free = free[max(len(free)-3, 0):]
		}
		chosen = append(chosen, pick(s.r, free...))
	}
	for i, b := range chosen {
		const epochAt = 12 // a wrong epoch may pass for an election, so it needs an oracle of its own
		pos := s.r.IntN(pick(s.r, batch.HeaderLen, b.size) - 4)
		if pos >= epochAt {
			pos += 4
		}
		s.trace.printf("node %d: byte %d of the batch at offset %d of %v is damaged", hosts[i].id, pos, b.offset, at)
		if err := flipBit(hosts[i].disk, b.file, int64(b.pos+pos), 1<<s.r.IntN(8)); err != nil {
			s.failf("cannot damage %s: %v", b.file, err)
		}
		logs[i].VerifyAnew() // the simulated clients check no checksums
	}
	h.harmed = true
	return h
}

func storedBatches(disk vfs.FS, dir string) (list []stored) {
	names, _ := disk.ReadDir(dir)
	for _, name := range names {
		name = path.Join(dir, name)
		all, err := vfs.ReadFile(disk, name)
		for rest := all; err == nil && path.Ext(name) == segment.LogSuffix; {
			var v batch.View
			if v, rest, err = batch.Next(rest); err == nil {
				list = append(list, stored{v.BaseOffset(), name, len(all) - len(rest) - len(v), len(v)})
			}
		}
	}
	return list
}

func flipBit(disk vfs.FS, name string, pos int64, bit byte) error {
	f, err := disk.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	b := make([]byte, 1)
	if _, err = f.ReadAt(b, pos); err == nil {
		_, err = f.WriteAt([]byte{b[0] ^ bit}, pos)
	}
	return errors.Join(err, f.Datasync(), f.Close())
}

// whole scrubs the replicas, and ends the excuses of a history once all are whole and hold what it has.
func (s *scene) whole(h *history) bool {
	key := s.truth().Partition(s.key.TP)
	if key == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	whole := true
	for _, m := range s.hosts(key) {
		l, err := m.log(key.TP)
		if err != nil || l.Scrub(func(int64) bool { return true }) != nil || l.Damaged() {
			whole = false
		} else {
			h.read(m, l, 0, false)
		}
	}
	h.harmed = !whole
	return whole
}
