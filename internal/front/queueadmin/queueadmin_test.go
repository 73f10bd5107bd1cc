package queueadmin

import (
	"errors"
	"testing"

	"sekali/internal/front"
)

func TestAnOlderNodesRejectionNamesTheLevel(t *testing.T) {
	for kind, replaced := range map[error]bool{front.ErrGroupActive: true, front.ErrInvalid: true,
		front.ErrDenied: false, front.ErrUnavailable: false} {
		for _, delays := range []bool{false, true} {
			got, want := explainLevel(&front.Error{Kind: kind}, &front.Topic{Delays: delays}), kind
			if replaced && !delays {
				want = errors.ErrUnsupported
			}
			if !errors.Is(got, want) {
				t.Errorf("%v, with delays %t: got %v, want %v", kind, delays, got, want)
			}
		}
	}
}
