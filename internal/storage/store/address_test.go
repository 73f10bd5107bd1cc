package store

import (
	"errors"
	"strings"
	"testing"

	"sekali/internal/vfs"
)

// Partitions that the address space cannot hold are rejected before any is made, with the setting that helps. A start
// with less address space is not refused.
func TestPartitionsFitTheAddressSpace(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, func(c *Config) { c.AddressMax = 32 << 20 }) // 30 MiB for partitions
	n.create(t, "t", 5, map[string]string{"segment.bytes": "4194304"})
	for _, err := range []error{n.s.ValidatePartitions("t", 8), n.s.AddPartitions("t", 8)} {
		if !errors.Is(err, ErrTooMany) || !strings.Contains(err.Error(), "need 32 MiB") ||
			!strings.Contains(err.Error(), "log.segment.bytes") {
			t.Errorf("8 partitions of 4 MiB: %v", err)
		}
	}
	if err := n.s.AddPartitions("t", 7); err != nil {
		t.Error(err)
	}
	small, err := ParseTopic(map[string]string{"segment.bytes": "1048576"}, n.s.Defaults())
	ok(t, err)
	a, b := NewTopic{Name: "a", Partitions: 2, Config: small}, NewTopic{Name: "b", Partitions: 1, Config: small}
	if _, err := n.s.CreateTopics(a, b); !errors.Is(err, ErrTooMany) {
		t.Errorf("3 MiB beside 28: %v", err)
	}
	if _, err := n.s.CreateTopics(a); err != nil {
		t.Errorf("2 MiB beside 28: %v", err)
	}
	mustClose(t, n)
	mustClose(t, mustStart(t, m, func(c *Config) { c.AddressMax = 1 }))
}
