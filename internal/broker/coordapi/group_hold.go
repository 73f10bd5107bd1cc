package coordapi

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/group"
)

// A group with the hold is told of a commit or an assignment only when the metadata lists its topics as held. The
// list is checked after the coordinator has applied the request: a hold that is turned on later finds the topics there.

// onceHeld calls done, without blocking, when a group holds the topics of tps, or all that it reads if tps is empty.
// done gets a code if they cannot be listed. The client then repeats its request.
func (s *Handlers) onceHeld(id string, tps []group.TP, done func(*kerr.Error)) {
	h, lasts := s.heldLists.Lasting(id)
	unlisted := func(tp group.TP) bool { return !h.Has(tp.Topic) }
	if !h.On || (lasts && len(tps) > 0 && !slices.ContainsFunc(tps, unlisted)) {
		done(nil)
		return
	}

	go func() {
		if s.heldLists.Complete(id) {
			done(nil)
			return
		}

		s.complaints.Warn("a commit or an assignment waits until the group's held topics can be stored",
			"group", api.Clip(id), "help", "sekali cluster status shows whether the metadata is available")
		done(kerr.CoordinatorNotAvailable)
	}()
}

// commitHeld is onceHeld for a commit with these codes. A failure replaces those that stand for success.
func (s *Handlers) commitHeld(in *group.CommitIn, codes []*kerr.Error, done func([]*kerr.Error)) {
	if !slices.Contains(codes, nil) {
		done(codes)
		return
	}

	s.onceHeld(in.Group, in.TPs, func(failure *kerr.Error) {
		for i := range codes {
			codes[i] = cmp.Or(codes[i], failure)
		}
		done(codes)
	})
}
