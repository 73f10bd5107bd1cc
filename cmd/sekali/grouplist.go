package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/engine"
	"sekali/internal/front/fronttag"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// coordinatorsSettle is how long a list of groups waits for coordinators that are moving: a silent node is replaced
	// within it. listPause lies between two attempts.
	coordinatorsSettle = 8 * time.Second
	listPause          = 100 * time.Millisecond
)

// groupQuery asks for the groups of these types and states; none: all. With names, the list may lack other groups.
type groupQuery struct{ types, states, names []string }

// foundGroup is a group with the node that listed it.
type foundGroup struct {
	kmsg.ListGroupsResponseGroup
	node int32
}

// list returns the groups; with an error, those that are available.
func (q groupQuery) list(ctx context.Context, cl *kgo.Client) (kadm.ListedGroups, error) {
	found, err := q.find(ctx, cl)
	listed := kadm.ListedGroups{}
	for name, g := range found {
		listed[name] = kadm.ListedGroup{Coordinator: g.node, Group: name, GroupType: g.GroupType,
			ProtocolType: g.ProtocolType, State: g.GroupState}
	}
	return listed, err
}

// find is list in the nodes' terms. Each lists only the groups that it coordinates, so the list is repeated until
// every partition of the offsets topic had one leader throughout: a group that is moving must not pass for absent.
func (q groupQuery) find(ctx context.Context, cl *kgo.Client) (map[string]*foundGroup, error) {
	adm := kadm.NewClient(cl)
	var found map[string]*foundGroup
	for ends := time.Now().Add(coordinatorsSettle); ; {
		before := groupCoordinators(ctx, adm)
		m, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, cl)
		if err != nil {
			return found, err
		}
		found, err = q.ask(ctx, cl, m.Brokers)
		if code, ok := errors.AsType[*kerr.Error](err); ok && !code.Retriable {
			return found, err
		}

		busy := err != nil && !errors.Is(err, kerr.CoordinatorNotAvailable) // loading or silent: it gets the whole timeout
		if err == nil && before != nil && !q.satisfied(found) {
			err = coordinatorsStayed(before, groupCoordinators(ctx, adm))
		}
		if err == nil {
			return found, nil
		}

		// On a cluster, a coordinator that is missing may be about to be replaced.
		mayMove := (before != nil || len(m.Brokers) > 1) && time.Now().Before(ends)
		worthWaiting := busy || mayMove
		if !worthWaiting || !clock.SleepUnless(clock.Real(), listPause, ctx.Done()) {
			return found, fmt.Errorf("not all groups can be listed (see: sekali topic describe %s): %w",
				engine.OffsetsTopic, err)
		}
	}
}

// ask asks each node once. The client's own routing would spend the timeout on a node that lacks some groups.
func (q groupQuery) ask(ctx context.Context, cl *kgo.Client,
	nodes []kmsg.MetadataResponseBroker) (found map[string]*foundGroup, failed error) {
	found = map[string]*foundGroup{}
	for _, n := range nodes {
		req := &kmsg.ListGroupsRequest{StatesFilter: q.states, TypesFilter: q.types}
		fronttag.Mark(&req.UnknownTags)
		resp, err := req.RequestWith(ctx, cl.Broker(int(n.NodeID)))
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
			for _, g := range resp.Groups {
				found[g.Group] = &foundGroup{g, n.NodeID}
			}
		}

		failed = cmp.Or(failed, err)
		if q.satisfied(found) {
			return found, nil
		}
	}
	return found, failed
}

// satisfied reports whether the query names groups and all of them were found.
func (q groupQuery) satisfied(found map[string]*foundGroup) bool {
	return len(q.names) > 0 && !slices.ContainsFunc(q.names, func(name string) bool { return found[name] == nil })
}

// leadership is the leader of a partition, -1 for none, and its epoch.
type leadership struct{ node, epoch int32 }

// groupCoordinators returns the leaders of the offsets topic by partition; nil unless it is replicated and may be seen.
func groupCoordinators(ctx context.Context, adm *kadm.Client) map[int32]leadership {
	m, err := adm.Metadata(kadm.WithAuthorizedOps(ctx), engine.OffsetsTopic) // never from the client's cache
	topic := m.Topics[engine.OffsetsTopic]
	if errors.Is(topic.Err, kerr.LeaderNotAvailable) { // from a node that is cut off
		return map[int32]leadership{0: {node: -1}}
	}
	if err != nil || len(topic.Partitions[0].Replicas) < 2 {
		return nil
	}

	leaders := map[int32]leadership{}
	for n, p := range topic.Partitions {
		leaders[n] = leadership{p.Leader, p.LeaderEpoch}
	}
	return leaders
}

func coordinatorsStayed(before, after map[int32]leadership) error {
	for _, n := range slices.Sorted(maps.Keys(before)) {
		if before[n].node < 0 {
			return fmt.Errorf("partition %d of %s has no leader", n, engine.OffsetsTopic)
		}
	}
	if !maps.Equal(before, after) {
		return errors.New("their coordinators are moving")
	}
	return nil
}
