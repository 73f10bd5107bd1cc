package store

import (
	"errors"
	"testing"

	"sekali/internal/vfs"
)

// filesFor is the least limit of open files that has room for so many partitions.
func filesFor(partitions int) int {
	for files := partitions; ; files++ {
		s := Store{c: Config{FilesMax: files}}
		if s.fit(partitions, filesForConns) == nil {
			return files
		}
	}
}

// TestPartitionsFitTheLimits: partitions, sealed segments and connections together keep the limit of open files, and
// partitions that of mappings; a start under limits that became too small says which.
func TestPartitionsFitTheLimits(t *testing.T) {
	m, conns := vfs.NewMem(), 0
	with := func(c *Config) { c.FilesMax, c.Conns = filesFor(40), func() int { return conns } }
	n := mustStart(t, m, with)
	n.create(t, "t", 10, nil)
	if got := n.s.ConnsMax(); got != filesForConns+30 {
		t.Errorf("%d connections beside 10 of 40 partitions", got)
	}
	conns = filesForConns + 25
	if err := n.s.AddPartitions("t", 16); !errors.Is(err, ErrTooMany) {
		t.Errorf("with room for 5 partitions beside the connections, 6 more: %v", err)
	}
	if err := n.s.AddPartitions("t", 15); err != nil {
		t.Errorf("and 5 more: %v", err)
	}
	if got := n.s.ConnsMax(); got != conns {
		t.Errorf("room for %d connections, %d there are", got, conns)
	}
	conns = 0
	if err := n.s.AddPartitions("t", 40); err != nil {
		t.Error(err)
	}
	mustClose(t, n)

	n = mustStart(t, m, func(c *Config) { c.MapsMax = mapsOwn + sealedUsual + 41 })
	if err := n.s.AddPartitions("t", 42); !errors.Is(err, ErrTooMany) {
		t.Errorf("one mapping too many: %v", err)
	}
	if err := n.s.AddPartitions("t", 41); err != nil {
		t.Error(err)
	}
	mustClose(t, n)
	for _, small := range []func(c *Config){
		func(c *Config) { c.FilesMax = 100 },
		func(c *Config) { c.MapsMax = mapsOwn },
	} {
		if _, err := start(m, small); !errors.Is(err, ErrTooMany) {
			t.Fatalf("a start under a small limit: %v", err)
		}
	}
	mustClose(t, mustStart(t, m, nil))
}
