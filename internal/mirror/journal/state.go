// Package journal keeps a mirror's state in a topic of its target, so that the mirror needs no disk, and a promotion
// no source. docs/format/mirror-journal.md describes the bytes.
//
// There are two kinds of entries. A state is complete in itself and replaces the one before. The other kind holds
// batches of the source that may not enter their partitions yet. Every entry points to the latest state, so a reader
// starts at the end, however long the journal is.
package journal

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"time"

	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/target"
)

// State is all that a mirror remembers.
type State struct {
	Generation    int64     `json:"generation"`
	Time          time.Time `json:"time"`
	SourceCluster string    `json:"source_cluster"`
	Scope         Scope     `json:"scope"`

	Topics  []Topic      `json:"topics,omitempty"`
	Cut     *Cut         `json:"cut,omitempty"`
	Offsets []Offset     `json:"offsets,omitempty"`
	ACLs    []policy.ACL `json:"acls,omitempty"` // those that the mirror may have created

	// Queues are in the order of group, topic and partition. Only a takeover applies them.
	Queues []QueuePosition `json:"queues,omitempty"`

	// Uncovered are matching topics that came into view after the cut, and may be older than it.
	Uncovered []string `json:"uncovered,omitempty"`
	// Suspects are producers whose open transactions a repeated marker may have committed in part.
	Suspects []int64 `json:"suspects,omitempty"`

	// Applied is Cut.After of the latest cut whose batches, log starts and group offsets are all in place.
	Applied   int64     `json:"applied,omitzero"`
	Progress  Progress  `json:"progress"`
	Promotion Promotion `json:"promotion,omitzero"`

	// Damage says why a later state may have been lost. It is a note, and lasts until the next cut.
	Damage string `json:"-"`
	// Unkept names the held batches of topics that are no longer followed, if they cannot be read. It is a note.
	Unkept string `json:"-"`
	// Rejections has a risk for each group whose offsets the target does not take. It is a note.
	Rejections []string `json:"-"`
	// QueueRisks has a risk for each queue whose settings cannot be copied. It is a note.
	QueueRisks []string `json:"-"`
}

// Consistent reports whether the limits of the partitions form a cut in which all transactions are whole.
func (s *State) Consistent() bool { return s.Cut != nil && !s.Scope.Loose }

// Scope is what the mirror was told to copy.
type Scope struct {
	Topics        string `json:"topics,omitzero"`
	ExcludeGroups string `json:"exclude_groups,omitzero"`
	NoACLs        bool   `json:"no_acls,omitzero"`
	Loose         bool   `json:"loose,omitzero"`
}

// Filter tells which topics and groups are mirrored.
type Filter struct {
	topics, excluded *regexp.Regexp
	copied           map[string]bool
}

// Filter compiles the scope. A topic that has a copy stays in the mirror even if it no longer matches.
func (s *State) Filter() (f Filter, err error) {
	f.topics, err = wholeNames(s.Scope.Topics)
	if err != nil {
		return f, fmt.Errorf("--topics: %w", err)
	}
	f.excluded, err = wholeNames(s.Scope.ExcludeGroups)
	if err != nil {
		return f, fmt.Errorf("--exclude-groups: %w", err)
	}

	f.copied = map[string]bool{}
	for _, t := range s.Topics {
		f.copied[t.Name] = t.HasCopy()
	}
	return f, nil
}

func wholeNames(pattern string) (*regexp.Regexp, error) {
	if _, err := regexp.Compile(pattern); err != nil || pattern == "" {
		return nil, err
	}
	return regexp.Compile("^(?s:" + pattern + ")$")
}

// Topic reports whether a topic is mirrored. Those of coordinators and of mirrors never are.
func (f Filter) Topic(name string) bool {
	switch {
	case name == "__consumer_offsets", name == "__transaction_state", name == "__share_group_state",
		strings.HasPrefix(name, target.JournalPrefix):
		return false
	case f.copied[name]:
		return true
	case f.topics == nil:
		return !strings.HasPrefix(name, "__")
	}
	return f.topics.MatchString(name)
}

// Group reports whether the offsets of a group are mirrored.
func (f Filter) Group(name string) bool { return f.excluded == nil || !f.excluded.MatchString(name) }

// ID is a topic id.
type ID [16]byte

// MarshalText returns 32 hexadecimal digits.
func (id ID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

// UnmarshalText is the inverse of MarshalText.
func (id *ID) UnmarshalText(text []byte) error {
	if len(text) != hex.EncodedLen(len(id)) {
		return hex.ErrLength
	}
	_, err := hex.Decode(id[:], text)
	return err
}

// Topic is a topic of the source and its copy. One that was rejected has failed, and has no partitions.
type Topic struct {
	Name       string      `json:"name"`
	SourceID   ID          `json:"source_id"`
	TargetID   ID          `json:"target_id"`
	Failed     string      `json:"failed,omitzero"`  // the reason
	Deleted    bool        `json:"deleted,omitzero"` // on the source
	Partitions []Partition `json:"partitions,omitempty"`

	// New says that the copy began empty, and that no cut has covered it. It is a note.
	New bool `json:"-"`
	// Created says that the mirror has created the copy, so that no position in it is older. It is a note.
	Created bool `json:"-"`
	// OldQueues says that the source is below feature level 6, at which dead letters begin to name their topic by id.
	// It is a note.
	OldQueues bool `json:"-"`
	// Stalled is an error that keeps one of its partitions from being copied for now. It is a note.
	Stalled string `json:"-"`
	// Warning is why it is likely to fail. It is a note.
	Warning string `json:"-"`
	// History has the source's settings of compaction since the copy was last caught up (M10). It is a note.
	History policy.History `json:"-"`
	// Shortened are the settings that a promotion takes back. It is a note.
	Shortened []policy.Shortening `json:"-"`
}

// HasCopy reports whether the mirror owns a topic of this name on the target.
func (t *Topic) HasCopy() bool { return len(t.Partitions) > 0 }

// Followed reports whether the topic is still being copied.
func (t *Topic) Followed() bool { return t.Failed == "" && !t.Deleted }

// Partition is the state of one partition's copy.
type Partition struct {
	// The partition has all batches below End, and perhaps more. Those from End to Stored are in the journal, in the
	// entries from offset From on.
	End    int64 `json:"end,omitzero"`
	Stored int64 `json:"stored,omitzero"`
	From   int64 `json:"from,omitzero"`

	// Commit markers and plain records below Limit may enter the partition (M3). With a cut, this is its offset.
	Limit  int64   `json:"limit,omitzero"`
	Start  int64   `json:"start,omitzero"`  // the source's log start, read before Limit (M9)
	Floor  int64   `json:"floor,omitzero"`  // the log start that an adopted partition had
	Commit []int64 `json:"commit,omitzero"` // producers whose open transactions a promotion commits

	Last    []byte `json:"last,omitzero"`     // the header of a recent batch, with the source's leader epoch (M8)
	Fresh   int64  `json:"fresh,omitzero"`    // when the source had nothing beyond Stored, in Unix milliseconds (M10)
	IDFloor int64  `json:"id_floor,omitzero"` // the source remembers no message id below it
	Lag     int64  `json:"lag,omitzero"`      // offsets that remain to be copied

	PartitionNotes `json:"-"`
}

// Hold notes that the entry at an offset of the journal holds the partition's next batches.
func (p *Partition) Hold(c Chunk, entry int64) {
	if p.End == p.Stored || c.Base > p.Stored {
		// What the journal does not have went straight to the partition.
		p.End, p.From = c.Base, entry
	}
	p.Stored = c.Next
}

// Cut describes the cut that the partitions' limits and the group offsets belong to.
type Cut struct {
	Time time.Time `json:"time"`
	// After is the end of the journal when the round began. It orders the cut and a reader's call without a clock.
	After        int64         `json:"after"`
	Transactions []Transaction `json:"transactions,omitempty"` // those that have not ended below the cut

	CutNotes `json:"-"`
}

// Transaction names the transaction of a producer.
type Transaction struct {
	ID         string `json:"id"`
	ProducerID int64  `json:"producer_id"`
	Commit     bool   `json:"commit,omitzero"`
	Token      string `json:"token,omitzero"` // of a prepared transaction
}

// Deleted is the value of a group offset that the source no longer has, and the target may still have.
const Deleted = -1

// Offset is a group offset. Group and Metadata are bytes since they need not be valid UTF-8.
type Offset struct {
	Group     []byte `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Metadata  []byte `json:"metadata,omitempty"`
	Permanent bool   `json:"permanent,omitzero"`
}

// Progress is what the mirror reports. The counters run on across restarts.
type Progress struct {
	Offsets        int64    `json:"offsets"`
	Bytes          int64    `json:"bytes"`
	Cuts           int64    `json:"cuts"`
	DroppedRounds  int64    `json:"dropped_rounds"`
	Skipped        int64    `json:"skipped"`
	Converted      int64    `json:"converted"`
	JournalBytes   int64    `json:"journal_bytes"`
	BytesPerSecond float64  `json:"bytes_per_second"`
	SecondsLeft    float64  `json:"seconds_left"`
	Obstacle       string   `json:"obstacle,omitzero"`
	Outside        []string `json:"outside,omitempty"`
	BusyGroups     []string `json:"busy_groups,omitempty"`
}

// Step is the last step of a promotion that is complete (M12).
type Step int

// The steps of a promotion.
const (
	NotBegun  Step = iota
	Begun          // no run may continue
	Finished       // the batches of the cut are in their partitions
	Sealed         // no transaction is open, and the source's producers are forgotten
	Committed      // the group offsets are those of the cut
	Done           // clients can write
)

// Promotion is the progress of a takeover.
type Promotion struct {
	Step     Step     `json:"step"`
	Accepted []string `json:"accepted,omitempty"` // risks
	Switch   bool     `json:"switch,omitzero"`    // the source was at rest
	// OffsetEnds are the ends of the source's __consumer_offsets when a switch found it at rest.
	OffsetEnds []int64 `json:"offset_ends,omitempty"`

	PromotionNotes `json:"-"`
}
