package serve

import (
	"fmt"

	"sekali/batch"
	"sekali/internal/share"
)

// The Keys of an outline have a limit between these two. It ends before the record that would exceed that.
const keysMin, keysMax = 512, 16384

// keysFor is that limit for fetches that want so many records. The coordinator keeps the keys in memory, so it gets few
// more than the fetches need, and twice as many after each outline in which too few records had their turn.
func keysFor(records int64, inVain int) int {
	const doublingsMax = 5
	return int(min(max(2*records, keysMin)<<min(inVain, doublingsMax), keysMax))
}

// keys collects the keys of the records of an outline, for an ordered queue.
type keys struct {
	from int64 // the outline's first offset
	most int
	list []share.RecordKey
	end  int64 // the first offset that has no room in the list, or share.OffsetMax

	base int64 // the first offset of the present batch
}

// add reads the keys of a batch. One that cannot be decoded is an error, since its records could have any key.
func (k *keys) add(v batch.View) error {
	before := len(k.list)
	k.base = v.BaseOffset()

	if _, err := v.Validate(batch.Limits{Deep: true, Stored: true}.Observed(k)); err != nil {
		k.list = k.list[:before]
		return fmt.Errorf("the keys of the batch at offset %d: %w", k.base, err)
	}
	return nil
}

// Observe implements batch.Observer.
func (k *keys) Observe(delta int32, key, _ []byte, _ batch.Headers) {
	switch offset := k.base + int64(delta); {
	case offset < k.from:
	case len(k.list) == k.most:
		k.end = min(k.end, offset)
	default:
		k.list = append(k.list, share.RecordKey{Offset: offset, Key: share.HashOf(key)})
	}
}
