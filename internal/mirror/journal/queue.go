package journal

import (
	"sekali/internal/share"
	"sekali/internal/share/reset"
)

// Unplaced is the start of a queue in a partition with records, if the source has stored none and the group does not
// begin at the earliest record.
const Unplaced = -1

// QueuePosition is the progress of a share group in a partition.
type QueuePosition struct {
	Group     []byte     `json:"group"`
	Topic     string     `json:"topic"`
	Partition int32      `json:"partition"`
	Start     int64      `json:"start"`
	Done      [][2]int64 `json:"done,omitempty"`    // first and last offsets of what is finished above Start
	Waiting   []byte     `json:"waiting,omitempty"` // of share.EncodeWaiting
	Native    bool       `json:"-"`                 // a note: the group has the defaults of share.Defaults()
}

// PositionOf returns a group's progress in the form of the journal.
func PositionOf(group string, p share.Progress) QueuePosition {
	return QueuePosition{Group: []byte(group), Topic: p.Topic, Partition: p.Partition, Start: p.Start,
		Done: reset.Pairs(p.Done), Waiting: share.EncodeWaiting(p.Waiting)}
}

// Progress is the inverse of PositionOf.
func (q QueuePosition) Progress() share.Progress {
	waiting, _ := share.DecodeWaiting(q.Waiting) // PositionOf has written it, under the checksum of a batch
	return share.Progress{TP: share.TP{Topic: q.Topic, Partition: q.Partition}, Start: q.Start, Done: reset.Spans(q.Done),
		Waiting: waiting}
}

// QueueNames returns the groups of Queues.
func (s *State) QueueNames() (names []string) {
	for _, q := range s.Queues {
		if len(names) == 0 || names[len(names)-1] != string(q.Group) {
			names = append(names, string(q.Group))
		}
	}
	return names
}
