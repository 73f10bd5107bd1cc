package front

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Traffic is a class of requests that are throttled together.
type Traffic int

// The classes.
const (
	Other Traffic = iota
	Writes
	Reads
)

// throttlesKept is the number of principals from which throttles that are over are dropped.
const throttlesKept = 1000

// throttles are the throttle times that nodes have given the principals of a local client. Nodes do not mute
// connections in memory: whoever acts for a caller waits before a call, so that none is held up halfway.
type throttles struct {
	mu      sync.Mutex
	version uint64 // of the quotas under which they were given
	until   map[string][Reads + 1]time.Duration

	muted time.Duration // of a remote client: when the last of its connections is read again
}

// MutedFor returns how long a request of a remote client may have to wait for a connection that a quota has muted.
func (c Caller) MutedFor() time.Duration {
	t := &c.c.throttles
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(t.muted-c.c.clk.Mono(), 0)
}

// Throttled returns how long the caller of a local client has to wait before a call of that class.
func (c Caller) Throttled(class Traffic) time.Duration {
	version := c.c.quotaVersion()
	if version == 0 {
		return 0
	}

	t := &c.c.throttles
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.version != version {
		return 0
	}
	until := t.until[c.as.Principal]
	return max(max(until[class], until[Other])-c.c.clk.Mono(), 0)
}

func (c *Client) quotaVersion() uint64 {
	if c.local == nil || c.local.QuotaVersion == nil {
		return 0
	}
	return c.local.QuotaVersion()
}

// noteThrottle keeps the throttle time of a response to a request that was sent under a version of the quotas.
func (c Caller) noteThrottle(k *conn, resp kmsg.Response, version uint64) {
	with, ok := resp.(kmsg.ThrottleResponse)
	if !ok {
		return
	}
	ms, _ := with.Throttle()
	if ms <= 0 {
		return
	}

	now, class := c.c.clk.Mono(), Other
	ends := now + time.Duration(ms)*time.Millisecond

	t := &c.c.throttles
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.c.local == nil {
		k.muted, t.muted = ends, max(t.muted, ends)
		return
	}

	switch kmsg.Key(resp.Key()) {
	case kmsg.Produce:
		class = Writes
	case kmsg.Fetch, kmsg.ShareFetch:
		class = Reads
	}

	// Throttles of earlier quotas are void: a late one is ignored, and a newer version drops all.
	switch {
	case version < t.version:
		return
	case version > t.version || t.until == nil:
		t.version, t.until = version, map[string][Reads + 1]time.Duration{}
	case len(t.until) >= throttlesKept:
		maps.DeleteFunc(t.until, func(_ string, u [Reads + 1]time.Duration) bool {
			return max(u[Other], u[Writes], u[Reads]) <= now
		})
	}

	until := t.until[c.as.Principal]
	until[class] = max(until[class], ends)
	t.until[c.as.Principal] = until
}

// awaitUnmuted waits until a broker reads a connection again, so that a call which runs out of time has sent nothing.
func (c Caller) awaitUnmuted(ctx context.Context, k *conn) *Error {
	if k.muted == 0 {
		return nil
	}
	if wait := k.muted - c.c.clk.Mono(); wait > 0 {
		c.c.sleep(ctx, wait)
		if err := c.c.ended(ctx); err != nil {
			err.Message = "a quota throttles this client; see sekali quota list"
			return err.again()
		}
	}
	k.muted = 0
	return nil
}

// withheld is the error for a response that a quota may have emptied.
func withheld() *Error {
	return errorf(ErrUnavailable, "a quota throttles this client; see sekali quota list").again()
}
