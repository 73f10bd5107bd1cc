package tier

import (
	"errors"
	"slices"
	"testing"

	"sekali/internal/storage/plog"
	"sekali/internal/tier/tierformat"
)

// keyAndEpochs also brings the log's mark up to date.
func (s *single) keyAndEpochs(t *testing.T) (tierformat.Key, []tierformat.Epoch) {
	t.Helper()
	v, m, err := s.manifestOf(t.Context(), s.Partition)
	succeeds(t, err)

	s.mark = plog.TierMark{Known: true, Start: v.key.Start, End: v.key.End, Epoch: v.key.Epoch}
	return v.key, m.Epochs
}

// misname publishes the manifest again, with a wrong epoch from an offset on.
func (s *single) misname(t *testing.T, from int64) {
	t.Helper()
	v, m, err := s.manifestOf(t.Context(), s.Partition)
	succeeds(t, err)

	m.BeginEpoch(64, from)
	_, err = s.publish(t.Context(), s.Partition, v, m.Root())
	succeeds(t, err)

	if key, _ := s.keyAndEpochs(t); key.Epoch != 64 {
		t.Fatalf("the key is %+v", key)
	}
}

func TestAWrongEpochIsCorrectedWithoutADueSegment(t *testing.T) {
	for from := range int64(4) {
		s := newSingle(t, 0, 1, 2, 3, 4)
		s.uploads(t, 4, false)
		s.misname(t, from)
		if !s.Due(nil, s.Partition).Ready {
			t.Fatalf("wrong from offset %d on: the uploader has no work", from)
		}

		s.uploads(t, 4, false)
		key, epochs := s.keyAndEpochs(t)
		if key.Epoch != 0 || !slices.Equal(epochs, []tierformat.Epoch{{Epoch: 0, Start: 0}}) {
			t.Errorf("wrong from offset %d on: the key has epoch %d, and the manifest %v", from, key.Epoch, epochs)
		}
		if s.Due(nil, s.Partition).Ready {
			t.Errorf("wrong from offset %d on: the uploader still has work", from)
		}
	}
}

// A producer's retry can put the same batch at the end of two histories, so the last one proves nothing.
func TestAnotherHistoryKeepsItsEpoch(t *testing.T) {
	for name, other := range map[string]*single{
		"all batches differ":      newSized(t, 101, 0, 1, 2, 3, 4),
		"an earlier one is amiss": newSingle(t, 0, 2, 3, 4),
	} {
		s := newSingle(t, 0, 1, 2, 3, 4)
		s.uploads(t, 4, false)
		s.misname(t, 1)
		before, _ := s.keyAndEpochs(t)

		other.mark = s.mark
		if _, err := s.Upload(t.Context(), other.Partition); !errors.Is(err, errDiverged) {
			t.Errorf("%s: the upload ends with %v", name, err)
		}
		if after, _ := s.keyAndEpochs(t); after != before {
			t.Errorf("%s: the key went from %+v to %+v", name, before, after)
		}
	}
}
