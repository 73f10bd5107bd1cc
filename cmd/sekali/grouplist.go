package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"sekali/engine"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// coordinatorsSettle is how long a list of groups waits for coordinators that are moving: a silent node is replaced
	// within it. listPause lies between two attempts.
	coordinatorsSettle = 8 * time.Second
	listPause          = 100 * time.Millisecond
)

// groupQuery asks for the groups of these types and states; none: all. With names, the list may lack other groups.
type groupQuery struct{ types, states, names []string }

// list returns the groups. Each node of a cluster lists only those that it coordinates, so the list is repeated until
// every partition of the offsets topic had one leader throughout: a group that is moving must not pass for absent.
func (q groupQuery) list(ctx context.Context, adm *kadm.Client) (kadm.ListedGroups, error) {
	for ends := time.Now().Add(coordinatorsSettle); ; {
		before := groupCoordinators(ctx, adm)
		listed, err := adm.ListGroupsByType(ctx, q.types, q.states...)
		if _, denied := errors.AsType[*kadm.AuthError](err); before == nil || denied {
			return listed, err
		}
		if len(q.names) > 0 && !slices.ContainsFunc(q.names, func(name string) bool { return listed[name].Group != name }) {
			return listed, nil
		}
		if err == nil {
			err = coordinatorsStayed(before, groupCoordinators(ctx, adm))
		}
		if err == nil {
			return listed, nil
		}
		if time.Now().Before(ends) {
			select {
			case <-time.After(listPause):
				continue
			case <-ctx.Done():
			}
		}
		return nil, fmt.Errorf("not all groups can be listed: %w; see: sekali topic describe %s",
			unwrapShards(err), engine.OffsetsTopic)
	}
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
