package workload

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"sekali/batch"
)

// Contents returns what must be equal on all replicas of the partition in dir. That is usually its Batches. But each
// replica compacts by itself, and writes its own deadline into the markers that it will remove. So the contents of a
// compacted topic of Config.Removers are only what compaction must keep.
func Contents(dir string) ([]byte, error) {
	batches, err := Batches(dir)
	compacted := slices.ContainsFunc(quickRemovers, func(r remover) bool {
		return r.compacted && filepath.Base(dir) == partition{r.topic, 0}.String()
	})
	if err != nil || !compacted {
		return batches, err
	}

	kept, err := keptByCompaction(batches)
	return []byte(kept), err
}

// version is one record of a key.
type version struct {
	key, value string
	offset     int64
}

// keptByCompaction lists the last committed record of each key, the records of open transactions, and the end offset.
// All batches must belong to transactions.
func keptByCompaction(batches []byte) (string, error) {
	last := map[string]version{}
	open := map[int64][]version{} // by producer id
	var end int64

	for len(batches) > 0 {
		v, rest, err := batch.Next(batches)
		if err != nil {
			return "", err
		}
		batches, end = rest, v.LastOffset()+1
		producer, _ := v.Producer()

		if !v.Attrs().Control() {
			err := v.Records(func(r batch.Record) error {
				offset := v.BaseOffset() + int64(r.OffsetDelta)
				open[producer] = append(open[producer], version{string(r.Key), string(r.Value), offset})
				return nil
			})
			if err != nil {
				return "", err
			}
			continue
		}

		marker, err := batch.ParseMarker(v)
		if errors.Is(err, batch.ErrNoMarker) {
			continue // compaction has emptied it
		}
		if err != nil {
			return "", err
		}
		for _, r := range open[producer] {
			if before, seen := last[r.key]; marker.Commit && (!seen || before.offset < r.offset) {
				last[r.key] = r
			}
		}
		delete(open, producer)
	}

	var lines strings.Builder
	for _, key := range slices.Sorted(maps.Keys(last)) {
		fmt.Fprintln(&lines, "committed", last[key])
	}
	for _, producer := range slices.Sorted(maps.Keys(open)) {
		fmt.Fprintln(&lines, "open", open[producer])
	}
	fmt.Fprintln(&lines, "end", end)
	return lines.String(), nil
}
