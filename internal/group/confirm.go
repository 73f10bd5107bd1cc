package group

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// replicaWait is how long a request waits for other nodes before it gets COORDINATOR_NOT_AVAILABLE: the default of
// Kafka's offsets.commit.timeout.ms. An append goes on waiting, and is applied if it commits later.
const replicaWait = 5 * time.Second

// rule says how a shard of a cluster treats the responses to one kind of request. Under every rule a fatal rejection
// passes a confirm round first (R12): a deposed coordinator would call a member fenced that its successor knows.
type rule uint8

const (
	// confirmSuccess: a success may come from memory, and passes a confirm round too.
	confirmSuccess rule = 1 << iota
	// bounded: replicaWait counts from the arrival of the request, not only from the start of its confirm round.
	bounded
)

// confirms reports whether a response with this code needs a confirm round.
func (r rule) confirms(code *kerr.Error) bool {
	if code == nil {
		return r&confirmSuccess != 0
	}
	return !code.Retriable && code.Code != kerr.RebalanceInProgress.Code && code.Code != kerr.MemberIDRequired.Code
}

// replies are the requests that a shard of a cluster has accepted and not responded to. Owner: the shard.
type replies struct {
	confirm func(done func(error))
	open    map[uint64]*reply
	last    uint64
}

// reply is one open request. It ends once: by send or by fail.
type reply struct {
	s      *shard
	id     uint64
	reject codeDone
	timer  *timer // of limit
	watch  *timer // of watchJournal
}

func (s *shard) newReply(r rule, reject codeDone) *reply {
	s.replies.last++
	re := &reply{s: s, id: s.replies.last, reject: reject}
	s.replies.open[re.id] = re

	if r&bounded != 0 {
		re.limit()
	} else {
		re.watchJournal(replicaWait)
	}
	return re
}

// watchJournal lets a request wait for other members as long as it takes, but not for a journal that commits nothing:
// its client would stay with a coordinator that is cut off.
func (re *reply) watchJournal(after time.Duration) {
	s := re.s
	re.watch = s.after(after, func() {
		left := replicaWait
		if len(s.flights) > 0 {
			left -= s.now() - s.flights[0].since
		}

		if left > 0 {
			re.watchJournal(left)
			return
		}
		re.fail(kerr.CoordinatorNotAvailable)
	})
}

func (re *reply) limit() {
	if re.timer == nil {
		re.timer = re.s.after(replicaWait, func() { re.fail(kerr.CoordinatorNotAvailable) })
	}
}

// end reports whether the request was still open.
func (re *reply) end() bool {
	_, open := re.s.replies.open[re.id]
	delete(re.s.replies.open, re.id)
	re.s.stop(re.timer)
	re.s.stop(re.watch)
	return open
}

func (re *reply) fail(code *kerr.Error) {
	if re.end() {
		re.reject(code)
	}
}

// send ends the request by respond, which must have its response decided already. With confirm, a confirm round begins
// now and comes first.
func (re *reply) send(confirm bool, respond func()) {
	s := re.s
	switch {
	case s.replies.open[re.id] == nil:
		// The request has ended already, as by its time limit.
	case s.closing || s.resigned.Load():
		re.fail(s.unavailable())
	case !confirm:
		re.end()
		respond()
	default:
		re.limit()
		s.replies.confirm(func(err error) {
			s.post(func() { // a shard that has ended has failed its requests
				if err != nil {
					re.fail(kerr.NotCoordinator)
					return
				}
				re.send(false, respond)
			})
		})
	}
}

// failAll rejects the open requests, in the order of their arrival. One rejection may end later requests.
func (rs *replies) failAll(code *kerr.Error) {
	for _, id := range slices.Sorted(maps.Keys(rs.open)) {
		if re := rs.open[id]; re != nil {
			re.fail(code)
		}
	}
}

// vouch returns done under a rule; on a single node it returns done itself. It and its result run on the shard.
func vouch[T any](s *shard, r rule, reject codeDone, done func(T, *kerr.Error)) func(T, *kerr.Error) {
	if s.replies == nil {
		return done
	}
	re := s.newReply(r, reject)
	return func(out T, code *kerr.Error) { re.send(r.confirms(code), func() { done(out, code) }) }
}

// vouchCode is vouch for a response that is only a code.
func (s *shard) vouchCode(r rule, done codeDone) codeDone {
	if s.replies == nil {
		return done
	}
	re := s.newReply(r, done)
	return func(code *kerr.Error) { re.send(r.confirms(code), func() { done(code) }) }
}

// vouchCommit is vouch for a commit. If any offset was stored, the commit of its record has confirmed the term.
func (s *shard) vouchCommit(reject codeDone, done func([]*kerr.Error, uint64)) func([]*kerr.Error, uint64) {
	if s.replies == nil {
		return done
	}

	re := s.newReply(bounded, reject)
	return func(codes []*kerr.Error, guard uint64) {
		confirm := !slices.Contains(codes, nil) && slices.ContainsFunc(codes, bounded.confirms)
		re.send(confirm, func() { done(codes, guard) })
	}
}

// confirmList counts the shard's part of a list as done, in a cluster after a confirm round.
func (s *shard) confirmList(g *gather) {
	if s.replies == nil {
		g.one(nil)
		return
	}
	s.newReply(bounded, func(code *kerr.Error) { g.one(code) }).send(true, func() { g.one(nil) })
}
