package heal

import (
	"fmt"

	"sekali/internal/cluster/status"
)

// restoredRange is what was written into a damaged range, and the node that sent its last part.
type restoredRange struct {
	first, next int64
	file        string
	from        int32
}

// remember lists a resolved finding about the job's partition.
func (j *job) remember(f status.Finding) {
	f.Partition = j.place.String()
	f.Resolved = true

	j.mu.Lock()
	defer j.mu.Unlock()
	j.history = append(j.history[max(len(j.history)+1-historyMax, 0):], f) // the oldest makes room
}

// reportHealed reports the known range with this end as healed.
func (j *job) reportHealed(end int64) {
	r := j.restored[end]
	delete(j.known, end)
	delete(j.restored, end)
	j.healed.Add(1)
	j.remember(status.Finding{Kind: status.KindHealed,
		Text: fmt.Sprintf("%s in %s: restored from node %d", offsets(r.first, r.next), r.file, r.from)})
	j.cfg.Log.Info("damaged range was healed", "partition", j.place.String(), "first", r.first, "last", r.next-1,
		"from", r.from)
}

// reportFronts reports the ranges of a whole copy of which only the front had to be written. A range can include sound
// batches: of two whose leader epochs fall, either may be the wrong one.
func (j *job) reportFronts() {
	for end := range j.restored {
		j.reportHealed(end)
	}
}
