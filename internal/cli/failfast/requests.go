package failfast

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/internal/clock"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Node returns a Requestor for requests that only one node can serve. It repeats a request until the node responds or
// the cluster stops listing it, so the request must be safe to repeat.
func Node(cl *kgo.Client, id int32) kmsg.Requestor { return retrying{cl, id} }

type retrying struct {
	cl *kgo.Client
	id int32
}

// Request implements kmsg.Requestor.
func (r retrying) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := r.cl.Broker(int(r.id)).RetriableRequest(ctx, req)
	if err == nil || ctx.Err() != nil {
		return resp, err
	}

	live, failed := kadm.NewClient(r.cl).ListBrokers(ctx)
	if failed == nil && !slices.Contains(live.NodeIDs(), r.id) {
		return nil, fmt.Errorf("node %d is down", r.id)
	}
	return nil, err
}

// AllNodes makes a query that goes to every live node. If one of them is fenced before it responds, the query is made
// once more, so the result is that of a moment later.
func AllNodes[T any](query func() (T, error)) (T, error) {
	result, err := query()
	shards, partial := errors.AsType[*kadm.ShardErrors](err)
	unlisted := func(e kadm.ShardError) bool { return e.Broker.NodeID < 0 }
	if partial && slices.ContainsFunc(shards.Errs, unlisted) {
		return query()
	}
	return result, err
}

// lookupPause is the time between two attempts of Coordinator.
const lookupPause = 100 * time.Millisecond

// Coordinator makes a query that goes to a coordinator, and repeats it until ctx ends while a silent node fails it. The
// client library looks a coordinator up with one attempt, at a node that it chooses by chance.
func Coordinator[T any](ctx context.Context, query func() (T, error)) (T, error) {
	for {
		result, err := query()
		if !isSilence(err) || !clock.SleepUnless(clock.Real(), lookupPause, ctx.Done()) {
			return result, err
		}
	}
}

// isSilence reports whether a Dialer has failed the request, or a part of it.
func isSilence(err error) bool {
	if shards, is := errors.AsType[*kadm.ShardErrors](err); is {
		return slices.ContainsFunc(shards.Errs, func(e kadm.ShardError) bool { return isSilence(e.Err) })
	}

	_, is := errors.AsType[silence](err)
	return is
}
