package metrics

import "sekali/store"

// Ends are the offsets of a partition on its leader. Stable leaves out the dropped duplicates at the end.
type Ends struct{ Start, Stable, High int64 }

// Leaders returns the ends of a partition that has no in-sync replica on this node. It reports false if the partition
// has one, or if its leader does not respond in time. Each collection uses a new Leaders.
type Leaders func(t *store.Topic, partition int32) (Ends, bool)
