package coordapi

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/feature"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// claim completes a commit that claims records of a share group. A claim is all or nothing, so the error of one
// partition becomes that of all, and nothing goes to the group.
func (s *Handlers) claim(c *commit, caller api.Caller, req *kmsg.TxnOffsetCommitRequest) {
	code := cmp.Or(c.codes...)

	// Under transaction version 1 an abort keeps the epoch. A delayed claim would join the producer's next transaction,
	// and finish its records without their output.
	if req.Version < api.TxnCommitAdds {
		code = kerr.UnsupportedVersion.Code
		s.complaints.Warn("a claim was rejected because its producer uses transaction version 1",
			"remote", caller.Remote(), "group", api.Clip(req.Group), "transactional_id", api.Clip(req.TransactionalID),
			"help", "use a producer of transaction version 2, such as Java's from 4.0 on, or give the outputs message ids")
	}

	// Only the nodes themselves may claim records for dead letters.
	if req.MemberID == share.DeadMember && !caller.Reserved() {
		code = kerr.GroupIDNotFound.Code
	}
	if req.MemberID == share.LetterMember && code == 0 {
		code = s.allowLetterClaims()
	}

	c.in.Trial = req.MemberID == share.ClaimMember && fronttag.Marked(&req.UnknownTags)
	if c.in.Trial && code == 0 {
		code = s.allowTrials()
	}

	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			lease, ok := fronttag.LeaseOf(&p.UnknownTags)
			if !ok && fronttag.Marked(&p.UnknownTags) {
				code = kerr.InvalidRequest.Code
			}
			c.in.Incarnations = append(c.in.Incarnations, lease.Incarnation)
		}
	}

	c.in.From = nil // a Lease has its tag
	// A claim has no static member. Its instance is that of the producer, which only the connection shows.
	c.in.Instance = caller.Remote()

	if code != 0 {
		c.in.TPs, c.codes = nil, slices.Repeat([]int16{code}, len(c.codes))
	}
}

// allowLetterClaims returns an error code while 0.4.0 could still load the journal. That release may overlook the claim
// of a dead letter, and leave the letter open although its copy is committed. On a single node the call lists the
// feature in the data directory, which keeps that release out.
func (s *Handlers) allowLetterClaims() int16 {
	if v := s.topology.View(); v != nil {
		if v.Level() < cluster.Level6 {
			return kerr.UnsupportedVersion.Code
		}
		return 0
	}

	if err := s.store.UseFeature(feature.QueueRules); err != nil {
		s.complaints.Warn("cannot list the redrive of copies among the directory's features", "err", err)
		return kerr.CoordinatorNotAvailable.Code
	}
	return 0
}

// allowTrials returns an error code while a node of 0.6.0 could become the coordinator. It would take a trial for a
// plain claim, whose abort fails its deliveries. A worker does not retry the code: its jobs make plain claims instead.
func (s *Handlers) allowTrials() int16 {
	if v := s.topology.View(); v != nil && v.Level() < feature.Named(feature.QueueTrials).Level {
		return kerr.UnsupportedVersion.Code
	}
	return 0
}
