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
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/segment"
)

const (
	damagedBatches = "damaged batches"
	loneCopies     = "lone buffered copies"
	damagesMax     = 2 // in one run: each takes seconds of the script's time
)

var damageFaults = []fault{{damagedBatches, (*scene).damage}, {loneCopies, (*scene).damageAllButBuffered}}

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
	h := s.tryDamage(damagedBatches, s.flipBits)
	if h == nil {
		return
	}

	for _, m := range s.hosts(s.key) {
		if s.r.IntN(2) == 0 {
			s.crash(m, pick(s.r, nil, s.powerCut()), upTo(s.r, s.lasts))
		}
	}
	s.awaitWhole(h, func() {})
}

// damageAllButBuffered damages one batch on all replicas but one, whose file does not have it yet. That one must give
// it to the others, and nobody may call it lost.
func (s *scene) damageAllButBuffered() {
	h := s.tryDamage(loneCopies, s.flipBuffered)
	if h == nil {
		return
	}

	s.awaitWhole(h, func() {
		if key := s.truth().Partition(s.key.TP); key != nil && len(key.Losses()) > 0 {
			s.failf("%+v is listed as lost, although a replica has it", key.Losses())
		}
	})
}

// tryDamage calls flip until it returns the history of what it has damaged. It returns nil if the fault is omitted.
func (s *scene) tryDamage(name string, flip func(place) *history) (h *history) {
	at := place{denseTopic, s.r.Int32N(2)}
	s.tally.Lock()
	spent := s.stats[name] >= damagesMax
	s.tally.Unlock()

	for tries := 0; !spent && h == nil && tries < 30 && !s.failed(); tries++ {
		s.pass(500 * ms)
		s.key = at.in(s.truth())
		if s.key != nil && !s.key.Reassigning() && s.truth().Level() >= cluster.LevelVerified {
			h = flip(at)
		}
	}

	s.omitted = h == nil
	return h
}

// awaitWhole waits until all replicas are healed, and calls check meanwhile.
func (s *scene) awaitWhole(h *history, check func()) {
	for began := time.Now(); !s.failed() && !s.whole(h); {
		if time.Since(began) > healWithin {
			s.failf("%v is not healed within %v", s.key.TP, healWithin)
		}

		s.pass(200 * ms)
		check()
	}
}

// servingLogs returns the logs of all replicas and their lowest high watermark, or nil unless all are in sync; under
// world.mu.
func (s *scene) servingLogs() (logs []*plog.Log, high int64) {
	high = math.MaxInt64
	for _, m := range s.hosts(s.key) {
		l, err := m.log(s.key.TP)
		if err != nil || !s.key.InISR(m.id) || m.blank || m.restored {
			return nil, 0
		}
		logs, high = append(logs, l), min(high, l.Offsets().High)
	}
	return logs, high
}

func (s *scene) dirOf(at place) string {
	return path.Join("/data", store.TP{Topic: at.topic, Partition: s.key.TP.Partition}.String())
}

// flipBuffered returns nil unless one replica's file lacks a committed batch that is not the last one.
func (s *scene) flipBuffered(at place) *history {
	s.mu.Lock()
	defer s.mu.Unlock()
	logs, below := s.servingLogs()
	if len(logs) < 2 {
		return nil
	}

	h, hosts, spared := s.histories[s.key.TP], s.hosts(s.key), s.r.IntN(len(logs))
	filed := storedBatches(hosts[spared].disk, s.dirOf(at))
	if len(filed) == 0 {
		return nil
	}
	from := max(filed[len(filed)-1].offset+1, h.deletable)
	if from+1 >= below {
		return nil
	}

	chosen := map[int]stored{}
	for i, m := range hosts {
		if i == spared {
			continue
		}
		if plog.WriteBuffered(logs[i]) != nil {
			return nil
		}

		later := slices.DeleteFunc(storedBatches(m.disk, s.dirOf(at)), func(b stored) bool {
			return b.offset < from || b.offset >= below
		})
		if len(later) < 2 {
			return nil
		}
		chosen[i] = later[0]
	}

	for i, m := range hosts {
		if b, ok := chosen[i]; ok {
			s.flip(m, logs[i], b, b.size-1)
		}
	}
	h.harmed = true
	return h
}

// flip damages one byte of a batch.
func (s *scene) flip(m *machine, l *plog.Log, b stored, pos int) {
	s.trace.printf("node %d: byte %d of the batch at offset %d in %s is damaged", m.id, pos, b.offset, b.file)
	if err := flipBit(m.disk, b.file, int64(b.pos+pos), 1<<s.r.IntN(8)); err != nil {
		s.failf("cannot damage %s: %v", b.file, err)
	}
	l.VerifyAnew() // the simulated clients check no checksums
}

// flipBits returns nil unless every replica serves and has enough committed batches. Half of the time it takes the
// latest, which the filed marks do not cover; but not the very last, whose damage may pass for a torn write.
func (s *scene) flipBits(at place) *history {
	s.mu.Lock()
	defer s.mu.Unlock()
	logs, below := s.servingLogs()
	if logs == nil || slices.ContainsFunc(logs, func(l *plog.Log) bool { return plog.WriteBuffered(l) != nil }) {
		return nil
	}

	h, hosts, dir := s.histories[s.key.TP], s.hosts(s.key), s.dirOf(at)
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
		s.flip(hosts[i], logs[i], b, pos)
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
		if err != nil || l.Scrub(0, func(_, _ int64) bool { return true }) != nil || l.Damaged() {
			whole = false
		} else {
			h.read(m, l, 0, false)
		}
	}
	h.harmed = !whole
	return whole
}
