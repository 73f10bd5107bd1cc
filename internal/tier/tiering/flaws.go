package tiering

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/meta"
)

// Only a download shows that an object is damaged, and the scrub takes days to come back to it. So a leader notes the
// offsets of flawed objects in the metadata, and its successor reports them until its own audit has read them again.

const (
	flawsPrefix = "tierflaws/"

	// notedFlawsMax keeps the note small if a whole bucket is lost. A listing finds missing objects anyway.
	notedFlawsMax = 100
)

var errNoted = errors.New("an earlier check found the object missing or damaged")

func flawsKey(id tierformat.ID) string {
	return fmt.Sprintf("%s%x/%d", flawsPrefix, id.Topic, id.Partition)
}

// notedFlaws returns what the last audit of a partition has found, on any node.
func (s *Service) notedFlaws(id tierformat.ID) (flaws []tier.Flaw) {
	state, err := s.state()
	if err != nil {
		return nil
	}

	note, _ := state.Get(flawsKey(id))
	var ranges [][2]int64
	if json.Unmarshal(note.Value, &ranges) != nil {
		return nil
	}

	for _, r := range ranges {
		flaws = append(flaws, tier.Flaw{From: r[0], Next: r[1], Err: errNoted})
	}
	return flaws
}

// noteFlaws stores the outcome of an audit, if that differs from the note. It then drops the notes of deleted topics.
func (s *Service) noteFlaws(id tierformat.ID, flaws []tier.Flaw) error {
	state, err := s.state()
	if err != nil {
		return err
	}

	op := meta.Op{Key: flawsKey(id)}
	var ranges [][2]int64
	for _, f := range flaws[:min(len(flaws), notedFlawsMax)] {
		ranges = append(ranges, [2]int64{f.From, f.Next})
	}
	if len(ranges) > 0 {
		op.Value, _ = json.Marshal(ranges) // numbers
	}

	if note, _ := state.Get(op.Key); string(note.Value) == string(op.Value) {
		return nil
	}
	_, err = s.meta.Txn(s.ctx, nil, append(s.orphanedNotes(state, op.Key), op))
	return err
}

// orphanedNotes returns the deletions of some notes whose topics are gone, other than the one with a key.
func (s *Service) orphanedNotes(state *meta.State, except string) (ops []meta.Op) {
	const opsMax = 100

	exists := map[string]bool{}
	for id := range s.c.Store.Catalog().ByID {
		exists[hex.EncodeToString(id[:])] = true
	}

	state.Range(flawsPrefix, func(note meta.Item) bool {
		if id, _, _ := strings.Cut(strings.TrimPrefix(note.Key, flawsPrefix), "/"); !exists[id] && note.Key != except {
			ops = append(ops, meta.Op{Key: note.Key})
		}
		return len(ops) < opsMax
	})
	return ops
}
