package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// successorWait is how long a fenced run waits for the first state of the generation that fenced it.
const successorWait = time.Minute

var errOtherCluster = retry.Final(errors.New("the source is another cluster than the one that this mirror follows"))

func (r *run) scope() journal.Scope {
	return journal.Scope{Topics: r.Topics, ExcludeGroups: r.ExcludeGroups, NoACLs: r.NoACLs, Loose: r.Loose}
}

// persist repeats try for as long as it may succeed, and reports why it waits.
func (r *run) persist(ctx context.Context, try func() error) error {
	return retry.Do(ctx, func() error {
		err := try()
		if misconfigured(err) || errors.Is(err, errTakenOver) {
			return retry.Final(err)
		}
		if err == nil || retry.Temporary(err) {
			r.troubles.set(taskJournal, err)
		}
		return err
	})
}

// start takes the mirror from its last generation, and continues from its state.
func (r *run) start(ctx context.Context) (err error) {
	s := &journal.State{Scope: r.scope()}
	r.filter, err = s.Filter()
	err = cmp.Or(target.CheckName(r.Name), err)
	if err != nil {
		return err
	}
	if err := r.persist(ctx, func() error { return r.preflight(ctx) }); err != nil {
		return err
	}

	err = r.persist(ctx, func() (err error) {
		r.journal, s, err = journal.Take(ctx, r.Target, r.Name, true)
		if err != nil {
			return err
		}
		if s.Promotion.Step != journal.NotBegun {
			return errTakenOver
		}
		return r.checkCluster(s.SourceCluster, r.metadata.ClusterID)
	})
	if err != nil {
		return err
	}

	r.journal.Repeat = r.persist
	if err := r.persist(ctx, func() error { return standby.Claim(ctx, r.Target, r.journal) }); err != nil {
		return err
	}
	if err := r.persist(ctx, func() error { return r.dropDiscarded(ctx, s) }); err != nil {
		return err
	}
	if err := r.restore(s); err != nil {
		return err
	}

	r.Log.Info("the mirror has started", "generation", r.journal.Owner.Generation, "source_cluster", s.SourceCluster)
	return r.save(ctx, nil)
}

// preflight only reads, so that a command with a mistake neither stops a running mirror nor leaves anything behind.
func (r *run) preflight(ctx context.Context) error {
	topics, err := r.Target.Topics(ctx)
	if err != nil {
		return fmt.Errorf("the target: %w", err)
	}

	s := new(journal.State)
	reader := journal.NewReader(r.Target, r.Name)
	if reader.Exists(topics) == nil {
		s, _, err = reader.Latest(ctx)
		if err != nil {
			return err
		}
	}
	if s.Promotion.Step != journal.NotBegun {
		return errTakenOver
	}

	r.metadata, err = r.Source.Metadata(ctx)
	if err != nil {
		return err
	}
	if err := cmp.Or(r.checkCluster(s.SourceCluster, r.metadata.ClusterID), r.checkDistinct(ctx)); err != nil {
		return err
	}

	if r.metadata.Hidden != nil && !r.Loose {
		return fmt.Errorf("%w; --loose works without that, but does not keep transactions whole", r.metadata.Hidden)
	}
	if !r.Loose {
		if err := cmp.Or(r.checkGroups(ctx), r.Source.CheckTransactions(ctx, r.metadata)); err != nil {
			return err
		}
	}

	err = r.Source.CheckNamed(ctx, r.Topics)
	if s.Progress.Cuts == 0 {
		err = errors.Join(err, r.checkConflicts(ctx, topics))
	}
	if err != nil || r.NoACLs {
		return err
	}

	acls, err := policy.ReadACLs(ctx, r.Source, policy.Scope{Topic: r.filter.Topic, Group: r.filter.Group})
	if err == nil {
		_, err = policy.ACLsDiffer(ctx, r.Target.Kafka(), acls, nil)
	}
	return err
}

// checkConflicts returns what speaks against the matching topics that both sides have.
func (r *run) checkConflicts(ctx context.Context, topics map[string]target.Topic) (err error) {
	var foreign []string
	for _, name := range slices.Sorted(maps.Keys(r.metadata.Topics)) {
		if has, ok := topics[name]; ok && r.filter.Topic(name) && has.Owner.Name != r.Name {
			foreign = append(foreign, name)
			err = errors.Join(err, r.mayTake(name, has))
		}
	}
	return cmp.Or(r.checkOriginals(ctx, foreign...), err)
}

func (r *run) checkCluster(followed, found string) error {
	if followed != "" && followed != found {
		return fmt.Errorf("%w: its id is %s, not %s", errOtherCluster, found, followed)
	}
	return nil
}

// checkDistinct keeps --adopt from fencing the source. The id alone does not tell, since a copied directory keeps it.
func (r *run) checkDistinct(ctx context.Context) error {
	seen := map[string]bool{}
	for _, side := range []kmsg.Requestor{r.Source, r.Target.Kafka()} {
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, side)
		if err != nil || resp.ClusterID == nil {
			return err
		}

		for _, b := range resp.Brokers {
			key := fmt.Sprintf("%s %d %s:%d", *resp.ClusterID, b.NodeID, b.Host, b.Port)
			if seen[key] {
				return retry.Final(errors.New("the source and the target are the same cluster"))
			}
			seen[key] = true
		}
	}
	return nil
}

// dropDiscarded takes the topics out of a state that do not match --topics and have no copy any more.
func (r *run) dropDiscarded(ctx context.Context, s *journal.State) error {
	has, err := r.Target.Topics(ctx)
	if err != nil {
		return err
	}

	dropped := func(topic string) bool { return !r.filter.Topic(topic) && has[topic].Owner.Name != r.Name }
	s.Topics = slices.DeleteFunc(s.Topics, func(t journal.Topic) bool { return dropped(t.Name) })
	s.Offsets = slices.DeleteFunc(s.Offsets, func(o journal.Offset) bool { return dropped(o.Topic) })
	s.Queues = slices.DeleteFunc(s.Queues, func(q journal.QueuePosition) bool { return dropped(q.Topic) })
	return nil
}

// restore continues from the state of the last generation under this run's flags. It voids the cut if other flags or
// lost batches mean that it no longer holds.
func (r *run) restore(s *journal.State) error {
	oldScope := s.Scope
	old, err := s.Filter()
	if err != nil {
		return err
	}

	s.Scope = r.scope()
	s.SourceCluster = r.metadata.ClusterID
	r.filter, err = s.Filter()
	if err != nil {
		return err
	}

	r.finder = cut.New(r.filter.Topic)
	r.state = *s
	r.state.Topics = nil
	r.finder.Suspect(s.Suspects)
	r.state.Offsets = slices.DeleteFunc(s.Offsets, func(o journal.Offset) bool { return !r.filter.Group(string(o.Group)) })
	r.state.Queues = slices.DeleteFunc(s.Queues, func(q journal.QueuePosition) bool {
		return !r.filter.Group(string(q.Group))
	})

	for _, t := range s.Topics {
		// The state may have forgotten group offsets that the mirror has committed.
		t.Created = t.Created && s.Damage == "" && oldScope.ExcludeGroups == r.ExcludeGroups
		if r.filter.Topic(t.Name) {
			r.addTopic(t)
		}
	}

	for name := range r.metadata.Topics {
		if r.filter.Topic(name) && !old.Topic(name) {
			r.voidCut("--topics now matches " + name)
		}
	}
	if r.heldLost {
		r.forgetHeld()
	}
	if s.Damage != "" {
		r.Log.Warn("until the next cut, a promotion needs --accept-torn", "reason", s.Damage)
	}
	if oldScope.Loose != r.Loose {
		r.voidCut("--loose has changed")
	}
	if oldScope.ExcludeGroups != "" && oldScope.ExcludeGroups != r.ExcludeGroups {
		r.voidCut("it may lack the offsets of groups that are no longer excluded")
	}
	return nil
}

// awaitSuccessor finds out whether a takeover or another run has fenced this one, or its journal was deleted.
func (r *run) awaitSuccessor(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, successorWait)
	defer cancel()

	for r.journal != nil {
		s, _, err := r.journal.Latest(ctx)
		if err == nil && s.Promotion.Step != journal.NotBegun {
			return errTakenOver
		}
		if gone := r.checkJournal(ctx); gone != nil {
			return gone
		}

		superseded := err == nil && s.Generation > r.journal.Owner.Generation
		if superseded || !retry.Sleep(ctx, r.tick/10) {
			break
		}
	}
	return ErrSuperseded
}

// checkJournal returns an error if the journal is known to be deleted. Only the copies then show whether the target has
// taken over.
func (r *run) checkJournal(ctx context.Context) (gone error) {
	has, err := r.Target.Topics(ctx)
	if err == nil {
		gone = r.journal.Exists(has)
	}

	owned, released := false, false
	for name, t := range r.topics {
		if len(t.parts) > 0 && has[name].ID == t.TargetID {
			owned = owned || has[name].Owner.Name == r.Name
			released = released || has[name].Owner.Name != r.Name
		}
	}

	if gone != nil && released && !owned {
		return errTakenOver
	}
	return gone
}
