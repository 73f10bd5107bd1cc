package consume

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sessionTimeout is how long a member that was killed keeps its partitions from the next one.
const sessionTimeout = 10 * time.Second

// readGroup reads as a member of the group. Partitions without a committed offset begin at from.
func (s *session) readGroup(ctx context.Context, cl *kgo.Client, starts, from Offsets) error {
	s.member = true
	life, end := context.WithCancel(context.WithoutCancel(ctx)) // outlasts an interrupt, to commit and leave the group
	defer end()

	err := s.dial(kgo.WithContext(life), kgo.ConsumerGroup(s.Group), kgo.ConsumeTopics(s.Topics...),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.SessionTimeout(sessionTimeout),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		// Those of the usual clients. With an eager one among them, each assignment is a whole one.
		kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer()),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			if len(assigned) == 0 { // no offsets will be fetched
				s.begin(nil, starts, from)
			}
		}),
		kgo.AdjustFetchOffsetsFn(func(_ context.Context, at assignment) (assignment, error) {
			s.begin(at, starts, from)
			return at, nil
		}))
	if err != nil {
		return err
	}

	err = s.loop(ctx)
	if !s.gone && (err == nil || errors.Is(err, ctx.Err())) {
		brief, cancel := context.WithTimeout(life, min(s.Timeout, pingWait))
		_ = s.commitHoles(brief, cl) // otherwise the next reader passes them
		cancel()
	}

	leave, cancel := context.WithTimeout(life, min(s.Timeout, pingWait))
	defer cancel()
	_ = s.cl.LeaveGroupContext(leave) // otherwise the session timeout removes the member
	end()
	s.cl.Close()
	return err
}

// pingCoordinator returns why the group cannot be served for now. The client would try to join it in silence.
func (s *session) pingCoordinator(ctx context.Context) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.Topics = s.Group, []kmsg.OffsetFetchRequestTopic{{Topic: s.Topics[0], Partitions: []int32{0}}}
	resp, err := req.RequestWith(ctx, s.cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}

	code, coded := errors.AsType[*kerr.Error](err)
	final := coded && !code.Retriable // a poll reports those
	if err == nil || final {
		return nil
	}
	return fmt.Errorf("group %.300q has no coordinator, so __consumer_offsets may be offline; see sekali cluster "+
		"status: %w", s.Group, err)
}

type assignment = map[string]map[int32]kgo.Offset

// begin fills in the offsets that the group has not committed, and notes which partitions have records to read.
func (s *session) begin(at assignment, starts, from Offsets) {
	open, next := map[Partition]bool{}, Offsets{}
	for topic, partitions := range at {
		for number, o := range partitions {
			p, offset := Partition{topic, number}, o.EpochOffset().Offset
			if first, ok := from[p]; ok && offset < 0 {
				offset = first
				partitions[number] = kgo.NewOffset().At(first)
			}
			if offset >= 0 {
				s.missed(p, offset, starts[p])
			}
			next[p] = max(offset, starts[p])
			if next[p] < s.ends[p] {
				open[p] = true
			}
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.open, s.next = open, next
}

// commit stores the position after each of the records.
func (s *session) commit(ctx context.Context, last []*kgo.Record) error {
	if len(last) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	err := s.cl.CommitRecords(ctx, last...)
	if err == nil {
		return nil
	}

	err = fmt.Errorf("group %s: the last records were written but not committed, and will be read again: %w", s.Group, err)

	// A reader without an end or a count can go on after a rebalance. Any other must not report success.
	if rebalanced(err) && !s.bounded && s.Count <= 0 {
		s.Notice(err.Error())
		return nil
	}
	return err
}

// rebalanced reports whether the member only has to join again.
func rebalanced(err error) bool {
	return errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) ||
		errors.Is(err, kerr.UnknownMemberID)
}
