package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"sekali/batch"
)

// CompareReplicas is nil if all nodes' segments hold the same batches, in the workload's topics and the internal ones.
// Every node must have every partition, and nothing may have been compacted. While the nodes run their files lag by
// seconds, so a difference is then a reason to ask again. Replicas of a tiered topic may begin at different offsets.
// So may those of an internal topic, up to its log start: each node rolls and deletes its segments by itself.
func (w *Workload) CompareReplicas() error {
	partitions, err := w.storedPartitions()
	if err != nil {
		return err
	}

	for p := range partitions {
		if err := w.compare(p); err != nil {
			return err
		}
	}
	return nil
}

// storedPartitions returns the partitions of the workload's topics, and the internal ones that any node has.
func (w *Workload) storedPartitions() (map[partition]bool, error) {
	all := map[partition]bool{}
	for topic, count := range w.topics {
		for i := range count {
			all[partition{topic, i}] = true
		}
	}

	for _, n := range w.cluster.Nodes {
		internal, err := filepath.Glob(filepath.Join(n.Dir, "__*-*[0-9]"))
		if err != nil {
			return nil, err
		}
		for _, dir := range internal {
			name := filepath.Base(dir)
			dash := strings.LastIndex(name, "-")
			index, err := strconv.ParseInt(name[dash+1:], 10, 32)
			if err != nil {
				return nil, err
			}
			all[partition{name[:dash], int32(index)}] = true
		}
	}
	return all, nil
}

func (w *Workload) compare(p partition) error {
	internal := strings.HasPrefix(p.topic, "__")

	var longest []byte
	for i, n := range w.cluster.Nodes {
		other, err := Batches(filepath.Join(n.Dir, p.String()))
		if err != nil {
			return err
		}
		if i == 0 || bytes.Equal(other, longest) {
			longest = other
			continue
		}

		differs := fmt.Errorf("%s has %d bytes on node %d, and %d on an earlier node", p, len(other), n.ID, len(longest))
		if len(other) > len(longest) {
			longest, other = other, longest
		}
		switch {
		case !bytes.HasSuffix(longest, other):
			return differs
		case internal:
			if err := w.holdsLogStart(p, other); err != nil {
				return errors.Join(differs, err)
			}
		case !w.config.Tiered:
			return differs
		}
	}
	return nil
}

// holdsLogStart is nil if the batches of a replica begin no later than the log start that the leader reports.
func (w *Workload) holdsLogStart(p partition, batches []byte) error {
	first, _, err := batch.Next(batches)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	client, err := w.newClient(ctx)
	if err != nil {
		return err
	}

	start, err := listOffset(ctx, client, p, earliest)
	if err == nil && first.BaseOffset() > start {
		return fmt.Errorf("a replica begins at offset %d, and the log at %d", first.BaseOffset(), start)
	}
	return err
}

// Batches returns the bytes of all segments in a partition's directory, without the zeros that were written ahead.
func Batches(dir string) ([]byte, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		return nil, err
	}
	var all []byte
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		rest := data
		for len(bytes.TrimLeft(rest, "\x00")) > 0 {
			if _, rest, err = batch.Next(rest); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
		}
		all = append(all, data[:len(data)-len(rest)]...)
	}
	return all, nil
}
