package store

import (
	"cmp"
	"fmt"
	"sync/atomic"
)

// rooms counts what partitions take of the limits of the process. Any goroutine may read it.
type rooms struct {
	have   atomic.Int64 // partitions in the metadata; changed under Store.mu
	coming atomic.Int64 // that are being made; changed under Store.admin
}

// room tests whether so many more partitions fit under the limits of the process, beside the connections there are.
// mapped is the address space that they take.
func (s *Store) room(more int, mapped int64) error {
	if err := s.fitAddresses(mapped); err != nil {
		return err
	}
	conns := filesForConns
	if s.c.Conns != nil {
		conns = max(conns, s.c.Conns())
	}
	return s.fit(int(s.rooms.have.Load())+more, conns+s.clusterFiles())
}

func (s *Store) clusterFiles() int {
	if s.cl == nil || s.cl.Files == nil {
		return 0
	}
	return s.cl.Files()
}

// mappedBy is the address space of so many partitions: each maps segment.bytes, even while it is empty.
func mappedBy(partitions int32, c *TopicConfig) int64 {
	return int64(partitions) * cmp.Or(c.segmentOverride, c.SegmentBytes)
}

// mappedFilters is the address space that the runs of a topic's message ids take.
func mappedFilters(t *Topic) (bytes int64) {
	if !t.Config.IDs.On() {
		return 0
	}
	for _, l := range t.Partitions {
		if l != nil {
			bytes += l.IDState().FilterBytes
		}
	}
	return bytes
}

// idRuns is how many runs of message ids are open. Each takes one file and one mapping.
func (s *Store) idRuns() int { return int(s.ids.node.Usage().Runs) }

// fitAddresses tests whether the address space holds so many more bytes beside the partitions there are. A part is
// left for the heap and for sealed segments that are being read.
func (s *Store) fitAddresses(more int64) error {
	if s.c.AddressMax <= 0 {
		return nil
	}
	need, have := more, s.c.AddressMax-min(s.c.AddressMax/addressOwnShare, addressOwnMax)
	for _, t := range s.cat.Load().ByID {
		need += mappedBy(int32(len(t.Partitions)), &t.Config) + mappedFilters(t)
	}
	if need <= have {
		return nil
	}
	return fmt.Errorf("%w: they need %d MiB of address space, segment.bytes each, and the process has %d MiB for them; "+
		"lower log.segment.bytes or the topic's segment.bytes, or raise ulimit -v", ErrTooMany, need>>20, have>>20)
}

// mayOpen refuses a start under limits that have become too small for the partitions there are: some of them would be
// offline for no fault of theirs, or the process would die.
func (s *Store) mayOpen() error {
	err := s.fit(int(s.rooms.have.Load()), 1)
	if err != nil {
		return fmt.Errorf("%w: raise it (ulimit -n or LimitNOFILE= of the service; sysctl vm.max_map_count)", err)
	}
	return nil
}

func (s *Store) fit(partitions, conns int) error {
	sealed, runs := SealedMax(s.c.FilesMax), s.idRuns()
	for _, l := range []struct {
		what      string
		need, max int
	}{
		{"open files", partitions*filesPerPartition + conns + sealed + runs + filesOwn, s.c.FilesMax},
		{"memory mappings", partitions*mapsPerPartition + sealed + runs + mapsOwn, s.c.MapsMax},
	} {
		if l.max > 0 && l.need > l.max {
			return fmt.Errorf("%w: %d partitions need %d %s, the limit is %d", ErrTooMany, partitions, l.need, l.what, l.max)
		}
	}
	return nil
}

// ConnsMax is how many connections the limit of open files leaves room for, one at least; 0: the limit is not known.
func (s *Store) ConnsMax() int {
	if s.c.FilesMax <= 0 {
		return 0
	}
	partitions := int(s.rooms.have.Load() + s.rooms.coming.Load())
	taken := partitions*filesPerPartition + SealedMax(s.c.FilesMax) + s.idRuns() + filesOwn + s.clusterFiles()
	return max(1, s.c.FilesMax-taken)
}

// SealedMax is how many sealed segments may be open at a time where so many files may be; 0: not known.
func SealedMax(files int) int {
	if files <= 0 {
		return sealedUsual
	}
	return min(sealedUsual, files/sealedShare)
}
