package journal

import (
	"encoding/json"
	"slices"

	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/target"
)

// notesHeader names the record header that has the notes of a state. Release 0.3.0 rejects a state with a field that it
// does not know, but ignores headers. So a note must be something that a reader can do without.
const notesHeader = "notes"

// PartitionNotes are the notes of one partition.
type PartitionNotes struct {
	Origin Origin `json:"origin,omitzero"`
	// Transactional says that a batch of a transaction was copied, and no seal behind it.
	Transactional bool `json:"transactional,omitzero"`
	// NoProducers says that no batch with a producer id was ever copied, so that a takeover needs no seal.
	NoProducers bool `json:"no_producers,omitzero"`
	// Cleared is the offset below which plain records follow no commit that the cut lacks, whatever the Limit.
	Cleared int64 `json:"cleared,omitzero"`
	// Unknown is the end of the offsets that the source deleted uncopied, without telling whether they had records.
	Unknown int64 `json:"unknown,omitzero"`
}

// Origin is the replica of the source at which a first copy began, and when, in Unix milliseconds. It stands in for
// Partition.Fresh until the copy has reached an end, but only for that replica's log (M10).
type Origin struct {
	Node  int32 `json:"node"`
	Epoch int32 `json:"epoch"`
	Time  int64 `json:"time"`
}

// UnknownNode is the Node of an Origin that release 0.3.0 recorded.
const UnknownNode = -1

// CutNotes are the notes of a cut.
type CutNotes struct {
	Logged int64  `json:"logged,omitzero"` // as in cut.Cut
	Doubt  string `json:"doubt,omitzero"`  // a cut.Doubt, which is a risk of a promotion
	// Legacy says that release 0.3.0 recorded the cut, which counts a commit only from its markers on (M15).
	Legacy bool `json:"legacy,omitzero"`

	Prepared []Prepared `json:"prepared,omitempty"`
}

// Prepared is a transaction that a promotion keeps prepared, as in cut.Cut.
type Prepared struct {
	ID      []byte   `json:"id"`
	Token   string   `json:"token"`
	Offsets []Offset `json:"offsets,omitempty"`
}

// PromotionNotes are what a takeover overrides.
type PromotionNotes struct {
	Removed    []target.GroupPosition `json:"removed,omitempty"`
	Unset      []target.GroupPosition `json:"unset,omitempty"`      // of the cut, which the target rejected
	Tails      []Tail                 `json:"tails,omitempty"`      // until they are kept
	Overridden []Range                `json:"overridden,omitempty"` // from then on
}

type notes struct {
	Damage     string   `json:"damage,omitzero"`
	Unkept     string   `json:"unkept,omitzero"`
	Rejections []string `json:"rejections,omitempty"`
	QueueRisks []string `json:"queue_risks,omitempty"`
	Native     []int    `json:"by_take,omitempty"` // indexes of Queues
	CutNotes
	PromotionNotes
	Topics map[string]topicNotes `json:"topics,omitempty"`
}

type topicNotes struct {
	New        bool                   `json:"new,omitzero"`
	Created    bool                   `json:"created,omitzero"`
	OldQueues  bool                   `json:"old_queues,omitzero"`
	Stalled    string                 `json:"stalled,omitzero"`
	Warning    string                 `json:"warning,omitzero"`
	History    policy.History         `json:"history,omitempty"`
	Shortened  []policy.Shortening    `json:"shortened,omitempty"`
	Partitions map[int]PartitionNotes `json:"partitions,omitempty"`
}

func (s *State) encodeNotes() ([]byte, error) {
	n := notes{s.Damage, s.Unkept, s.Rejections, s.QueueRisks, nil, CutNotes{}, s.Promotion.PromotionNotes,
		map[string]topicNotes{}}
	if s.Cut != nil {
		n.CutNotes = s.Cut.CutNotes
	}
	for i, q := range s.Queues {
		if q.Native {
			n.Native = append(n.Native, i)
		}
	}

	for _, t := range s.Topics {
		of := topicNotes{t.New, t.Created, t.OldQueues, t.Stalled, t.Warning, t.History, t.Shortened,
			map[int]PartitionNotes{}}
		for i, p := range t.Partitions {
			if p.PartitionNotes != (PartitionNotes{}) {
				of.Partitions[i] = p.PartitionNotes
			}
		}
		listed := len(of.History) + len(of.Shortened) + len(of.Partitions)
		if of.New || of.Created || of.OldQueues || of.Stalled != "" || of.Warning != "" || listed > 0 {
			n.Topics[t.Name] = of
		}
	}
	return json.Marshal(n)
}

// decodeNotes puts the notes back into a state. text is nil for a state of release 0.3.0, which has none.
func (s *State) decodeNotes(text []byte) error {
	n := notes{CutNotes: CutNotes{Legacy: text == nil}}
	if text != nil {
		if err := json.Unmarshal(text, &n); err != nil {
			return err
		}
	}

	s.Damage, s.Unkept = n.Damage, n.Unkept
	s.Rejections, s.QueueRisks = n.Rejections, n.QueueRisks
	s.Promotion.PromotionNotes = n.PromotionNotes
	if s.Cut != nil {
		s.Cut.CutNotes = n.CutNotes
	}
	for i := range s.Queues {
		_, s.Queues[i].Native = slices.BinarySearch(n.Native, i)
	}

	for i := range s.Topics {
		t := &s.Topics[i]
		of := n.Topics[t.Name]
		t.New, t.Created = of.New, of.Created
		t.OldQueues = of.OldQueues
		t.Stalled, t.Warning = of.Stalled, of.Warning
		t.History, t.Shortened = of.History, of.Shortened
		for j := range t.Partitions {
			p := &t.Partitions[j]
			p.PartitionNotes = of.Partitions[j]
			if text == nil && p.Lag > 0 && (s.Cut == nil || p.Limit == 0) {
				// That release gives the start of a first copy as Fresh, without its replica.
				p.Origin = Origin{Node: UnknownNode, Time: p.Fresh}
				p.Fresh = 0
			}
		}
	}
	return nil
}
