package workload

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"sekali/batch"
)

// CompareReplicas is nil if all nodes' segments hold the same batches, in the workload's topics and the internal ones.
// Every node must have every partition, and nothing may have been compacted. While the nodes run their files lag by
// seconds, so a difference is then a reason to ask again. Replicas of a tiered topic may begin at different offsets.
func (w *Workload) CompareReplicas() error {
	names := map[string]bool{}
	for topic, count := range w.topics {
		for i := range count {
			names[partition{topic, i}.String()] = true
		}
	}
	for _, n := range w.cluster.Nodes {
		internal, err := filepath.Glob(filepath.Join(n.Dir, "__*-*[0-9]"))
		if err != nil {
			return err
		}
		for _, dir := range internal {
			names[filepath.Base(dir)] = true
		}
	}
	for name := range names {
		var first []byte
		tiered := w.config.Tiered && !strings.HasPrefix(name, "__")
		for i, n := range w.cluster.Nodes {
			got, err := Batches(filepath.Join(n.Dir, name))
			switch {
			case err != nil:
				return err
			case i == 0, tiered && bytes.HasSuffix(got, first):
				first = got
			case tiered && bytes.HasSuffix(first, got):
			case !bytes.Equal(got, first):
				return fmt.Errorf("%s differs between nodes 1 and %d, which have %d and %d bytes", name, n.ID, len(first), len(got))
			}
		}
	}
	return nil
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
