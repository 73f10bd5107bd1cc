package engine

import (
	"errors"
	"testing"
)

// scriptedBlocks fails its reservations with these errors.
type scriptedBlocks []error

func (s *scriptedBlocks) Reserve(int64) (int64, error) {
	err := (*s)[0]
	*s = (*s)[1:]
	return 0, err
}

func TestEachSeriesOfFailedReservationsIsReportedOnce(t *testing.T) {
	broken, reports := errors.New("restart needed"), 0
	script := scriptedBlocks{broken, broken, nil, broken}
	blocks := reportedBlocks{PIDs: &script, fault: func(string, error) { reports++ }}

	for _, want := range script {
		if _, err := blocks.Reserve(1); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	if reports != 2 {
		t.Errorf("%d reports, want 2", reports)
	}
}
