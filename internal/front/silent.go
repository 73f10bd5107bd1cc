package front

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A frozen node keeps its connections open, and the cluster lists it until it is fenced. A remote client does not
// spend responseWait on it. A local one needs none of this: it asks its own node, and its tunnels break with the links.

var errUnlisted = errors.New("the cluster no longer lists the node")

// listPause is the time between two lookups of the nodes, however many requests wait.
const listPause = 500 * time.Millisecond

// listing says when a client has looked up the nodes; under Client.mu.
type listing struct {
	asked time.Duration // for the list that Client.nodes has
	next  time.Duration // from when a waiting request may ask again
}

// hasChoice reports whether there are other nodes to turn to.
func (c *Client) hasChoice() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.remote != nil && len(c.nodes) > 1
}

// firstToRespond sends a Metadata request to the first seed, and after each seedHeadStart of silence to one more. The
// seed that responds becomes the first.
func (c Caller) firstToRespond(ctx context.Context, req kmsg.MetadataRequest) (kmsg.Response, *Error) {
	c.c.mu.Lock()
	seeds := slices.Clone(c.c.seeds)
	c.c.mu.Unlock()

	type attempt struct {
		seed int
		resp kmsg.Response
		err  *Error
	}
	racing, cancel := context.WithCancel(ctx)
	defer cancel()
	ended, overdue := make(chan attempt, len(seeds)), make(chan struct{}, len(seeds))
	try := func(seed int) {
		defer c.c.clk.AfterFunc(seedHeadStart, func() { overdue <- struct{}{} }).Stop()
		resp, err := c.roundTrip(racing, seeds[seed], new(req), 0)
		ended <- attempt{seed, resp, err}
	}

	// A further seed is asked whenever one is overdue or has failed. The call fails once all that were asked have.
	go try(0)
	for begun, failed := 1, 0; ; {
		select {
		case <-overdue:
		case a := <-ended:
			if a.err == nil {
				c.c.passOverAll(seeds[:a.seed])
				return a.resp, nil
			}
			failed++
			if failed == begun {
				if !errors.Is(ctx.Err(), context.Canceled) {
					c.c.passOverAll(seeds[:begun])
				}
				return nil, a.err
			}
		}

		if begun < len(seeds) && ctx.Err() == nil {
			go try(begun)
			begun++
		}
	}
}

func (c *Client) passOverAll(addrs []string) {
	for _, addr := range addrs {
		c.passOver(addr)
	}
}

// send is roundTrip for a request to a leader or a coordinator. It gives the request up, as if its time were
// over, once the cluster has fenced the node. The caller's next attempt then finds the successor.
func (c Caller) send(ctx context.Context, addr string, req kmsg.Request, wait time.Duration) (kmsg.Response, *Error) {
	if !c.c.hasChoice() {
		return c.roundTrip(ctx, addr, req, wait)
	}

	listed, end := context.WithCancelCause(ctx)
	defer end(nil)
	watch := c.c.clk.AfterFunc(seedHeadStart, func() {
		if c.awaitUnlisted(listed, addr) {
			end(errUnlisted)
		}
	})
	defer watch.Stop()

	resp, err := c.roundTrip(listed, addr, req, wait)
	if err == nil || !errors.Is(context.Cause(listed), errUnlisted) {
		return resp, err
	}

	c.c.conns.dropIdle(addr)
	return nil, &Error{Kind: ErrUnavailable, Message: kmsg.NameForKey(req.Key()) + " to " + addr, Cause: errUnlisted,
		retriable: true, sent: err.sent}
}

// awaitUnlisted reports false if ctx or the client ends first.
func (c Caller) awaitUnlisted(ctx context.Context, addr string) bool {
	since := c.c.clk.Mono()
	for c.c.ended(ctx) == nil {
		if c.c.claimLookup() {
			_, _ = c.metadata(ctx, []kmsg.MetadataRequestTopic{}) // after a failure the node counts as listed
		}
		if c.c.unlistedSince(since, addr) {
			return true
		}
		c.c.sleep(ctx, listPause/2)
	}
	return false
}

// claimLookup reports whether the caller is to look up the nodes for all requests that wait.
func (c *Client) claimLookup() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clk.Mono()
	if now < c.listing.next {
		return false
	}

	c.listing.next = now + listPause
	return true
}

// unlistedSince ignores a list that was asked for earlier, since it can lack a node that has just returned.
func (c *Client) unlistedSince(since time.Duration, addr string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.listing.asked >= since && !slices.Contains(slices.Collect(maps.Values(c.nodes)), addr)
}
