// Package status reports on a mirror from its target alone.
package status

import (
	"fmt"
	"time"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/owner"
	"sekali/internal/mirror/standby"
)

// cutAgeMax is the age from which a cut is a problem.
const cutAgeMax = time.Minute

// The phases of a mirror.
const (
	Copying   = "copying" // there is no cut
	Following = "following"
	Promoting = "promoting"
	Promoted  = "promoted"
)

// Status is what a mirror last wrote to its journal.
type Status struct {
	Name          string    `json:"name"`
	Phase         string    `json:"phase"`
	SourceCluster string    `json:"source_cluster"`
	Generation    int64     `json:"generation"`
	Loose         bool      `json:"loose"`
	Unordered     bool      `json:"unordered"` // the cut has a doubt, which is one of the problems
	Updated       time.Time `json:"updated,omitzero"`
	CutTime       time.Time `json:"cut_time,omitzero"` // zero without a cut; if Loose, of the last complete copy
	CutAgeSeconds float64   `json:"cut_age_seconds"`

	Lag              int64   `json:"lag"` // in offsets
	CopiedOffsets    int64   `json:"copied_offsets"`
	CopiedBytes      int64   `json:"copied_bytes"`
	JournalBytes     int64   `json:"journal_bytes"`
	Cuts             int64   `json:"cuts"`
	DroppedRounds    int64   `json:"dropped_rounds"`
	SkippedOffsets   int64   `json:"skipped_offsets"`
	ConvertedBatches int64   `json:"converted_batches"`
	BytesPerSecond   float64 `json:"bytes_per_second"`
	SecondsLeft      float64 `json:"seconds_left"` // -1 if the lag does not shrink

	Obstacle      string   `json:"obstacle"` // what prevents the next cut
	Topics        []Topic  `json:"topics"`
	OutsideTopics []string `json:"outside_topics"`
	BusyGroups    []string `json:"busy_groups"`
	// PossibleLosses are the groups that have not read offsets which the source has deleted, perhaps with records.
	PossibleLosses []string `json:"possible_losses,omitempty"`
	// Problems is empty only if the cut is recent and nothing speaks against a promotion, or the mirror is promoted.
	Problems []string `json:"problems"`
}

// Topic is one topic of a mirror.
type Topic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Lag        int64  `json:"lag"`
	Failed     string `json:"failed,omitzero"`
	Deleted    bool   `json:"deleted,omitzero"` // on the source
	Stalled    string `json:"stalled,omitzero"` // an error that may pass
	Warning    string `json:"warning,omitzero"` // why it is likely to fail
}

// Of describes a state, given the risks that a promotion would have.
func Of(name string, s *journal.State, risks []string) Status {
	p := s.Progress
	st := Status{
		Name: name, Phase: Copying, SourceCluster: s.SourceCluster, Generation: s.Generation, Loose: s.Scope.Loose,
		Updated: s.Time, CopiedOffsets: p.Offsets, CopiedBytes: p.Bytes, JournalBytes: p.JournalBytes, Cuts: p.Cuts,
		DroppedRounds: p.DroppedRounds, SkippedOffsets: p.Skipped, ConvertedBatches: p.Converted,
		BytesPerSecond: p.BytesPerSecond, SecondsLeft: p.SecondsLeft, Obstacle: p.Obstacle, Topics: []Topic{},
		OutsideTopics: append([]string{}, p.Outside...), BusyGroups: append([]string{}, p.BusyGroups...),
		Problems: append([]string{}, risks...), PossibleLosses: standby.PossibleLosses(s),
	}

	for _, t := range s.Topics {
		topic := Topic{Name: t.Name, Partitions: len(t.Partitions), Failed: t.Failed, Deleted: t.Deleted, Stalled: t.Stalled,
			Warning: t.Warning}
		if s.Promotion.Step != journal.NotBegun {
			topic.Failed = owner.WithoutDiscard(t.Failed)
		}
		for _, part := range t.Partitions {
			topic.Lag += part.Lag
		}
		st.Topics = append(st.Topics, topic)
		st.Lag += topic.Lag
	}

	var age time.Duration
	if s.Cut != nil {
		// The cut's time is from the mirror's clock. If the reader's is behind, the age at the last save still holds.
		age = max(time.Since(s.Cut.Time), s.Time.Sub(s.Cut.Time), 0)
		st.Phase = Following
		st.CutTime, st.CutAgeSeconds = s.Cut.Time, age.Seconds()
		st.Unordered = s.Cut.Doubt != ""
	}

	switch {
	case s.Promotion.Step == journal.Done:
		st.Phase = Promoted
		st.Obstacle, st.Problems = "", []string{}
		st.BytesPerSecond, st.SecondsLeft = 0, 0
	case s.Promotion.Step != journal.NotBegun:
		st.Phase = Promoting
		st.Obstacle = ""
		st.Problems = append(st.Problems, "a takeover has begun; if it was interrupted, repeat its command")
	case age >= cutAgeMax:
		st.Problems = append(st.Problems, fmt.Sprintf("the last cut is %s old", age.Round(time.Second)))
	}

	if s.Promotion.Step == journal.NotBegun && time.Since(s.Time) >= cutAgeMax {
		st.Obstacle = "the mirror is not running, or cannot write its journal"
		st.BytesPerSecond, st.SecondsLeft = 0, -1
	}
	return st
}
