package journal

import (
	"sekali/batch"
	"sekali/internal/mirror/target"
)

// Tail is the records of a partition that another history overrides: all from From to Next, and below From those of the
// transactions in Open.
type Tail struct {
	Topic     string          `json:"topic"`
	TopicID   ID              `json:"topic_id"`
	Partition int32           `json:"partition"`
	Open      map[int64]int64 `json:"open,omitempty"` // first offsets, by producer id
	From      int64           `json:"from"`
	Next      int64           `json:"next"`
	// If Held, the batches from From on are not in the partition, but in the journal from the offset Entry on.
	Held  bool  `json:"held,omitzero"`
	Entry int64 `json:"entry,omitzero"`
}

// At returns the partition.
func (t Tail) At() target.Partition { return target.Partition{Topic: t.Topic, Partition: t.Partition} }

// Range describes records of one partition. Other records may lie between them.
type Range struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first_offset"`
	Last      int64  `json:"last_offset"`
	Bytes     int64  `json:"bytes"`
	KeptIn    string `json:"kept_in,omitzero"` // a topic
}

// Add extends the range by the next batch, if that has records.
func (r *Range) Add(v batch.View) {
	if v.Count() == 0 || v.Attrs().Control() {
		return
	}

	if r.Bytes == 0 {
		r.First = v.BaseOffset()
	}
	r.Last = v.LastOffset()
	r.Bytes += int64(len(v))
}
