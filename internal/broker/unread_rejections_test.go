package broker

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/broker/guard"
	"sekali/internal/front"
	"sekali/internal/health/diagnosis"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/wire/errcodes"
)

// This file has the plants of TestWaitingIsToldTruly in which the node is the cause. Their workers write each input to
// a ledger, in a transaction. After the verdict the judge follows the advice, and then counts the ledger's entries.

// errorsPerRound is how many workers of a round get an error that is drawn from all of the protocol's.
const errorsPerRound = 6

func rejectionPlants() map[string]plant {
	rejected := func(names string, protocols []string, fault func(*situation) (mend func())) plant {
		return plant{cause: diagnosis.Rejected, names: names, protocols: protocols, run: meets(fault)}
	}

	all := map[string]plant{
		"may-not-write": rejected(`TOPIC_AUTHORIZATION_FAILED for the topic "may-not-write-other"`, anyProtocol,
			func(s *situation) func() { return s.deny(auth.Write, auth.Topic, s.otherTopic()) }),
		"may-not-read": rejected(`TOPIC_AUTHORIZATION_FAILED for the topic "may-not-read"`, anyProtocol,
			func(s *situation) func() { return s.deny(auth.Read, auth.Topic, s.id) }),
		"may-not-join": rejected("GROUP_AUTHORIZATION_FAILED", anyProtocol,
			func(s *situation) func() { return s.deny(auth.Read, auth.Group, s.id) }),
		"may-not-transact": rejected("TRANSACTIONAL_ID_AUTHORIZATION_FAILED", anyProtocol,
			func(s *situation) func() { return s.deny(auth.Write, auth.TransactionalID, s.id) }),

		// Process knows the limit, and sends no such request.
		"writes-too-much": rejected(`MESSAGE_TOO_LARGE for the topic "writes-too-much-other"`, memberProtocols,
			func(s *situation) func() { return s.setLedger("max.message.bytes", "100") }),
		"writes-old-dates": rejected(`INVALID_TIMESTAMP for the topic "writes-old-dates-other"`, anyProtocol,
			func(s *situation) func() { return s.setLedger("message.timestamp.before.max.ms", "1000") }),

		"misspells-its-topic": {cause: diagnosis.Rejected, names: `UNKNOWN_TOPIC_OR_PARTITION for the topic "paymnets"`,
			protocols: anyProtocol, run: misspellsItsTopic},

		// A program in the node's own process does not wait for a quota.
		"is-throttled": {cause: diagnosis.Throttled, names: "producer_byte_rate", protocols: memberProtocols,
			run: meets(func(s *situation) func() {
				s.node.setQuota("client-id="+s.id, quota.Produce, 1)
				return func() { s.node.setQuota("client-id="+s.id, quota.Produce, 0) }
			})},
	}

	for i := range errorsPerRound {
		all[fmt.Sprint("gets-any-error-", i)] = rejected("", anyProtocol, (*situation).injectError)
	}
	return all
}

// outagePlants has a worker of each protocol start during a fault of the whole site, which begins at plantAt.
func outagePlants(names string) map[string]plant {
	all := map[string]plant{}
	for _, protocol := range anyProtocol {
		all["meets-an-outage-"+protocol] = plant{cause: diagnosis.Rejected, names: names, protocols: []string{protocol},
			run: func(s *situation) {
				s.setLedger("min.insync.replicas", "3")
				s.begin(bookkeeper)()
				s.send("good")
				s.sleep(20 * time.Second)
				s.restartsAfter(func() {}, s.start(bookkeeper))
			}}
	}
	return all
}

var bookkeeper = program{transacts: true}

// meets has a worker meet a fault, either while it runs or at its next start.
func meets(fault func(*situation) (mend func())) func(*situation) {
	return func(s *situation) {
		stop := s.begin(bookkeeper)
		mend := fault(s)
		if s.startsAnew || s.rng.IntN(2) == 0 {
			stop()
			stop = s.start(bookkeeper)
		}

		s.sleep(time.Second)
		s.send("good")
		s.send("good") // a quota lets the first request to each node pass
		s.restartsAfter(mend, stop)
	}
}

func misspellsItsTopic(s *situation) {
	s.begin(bookkeeper)()
	s.send("good")
	s.restartsAfter(func() {}, s.start(program{topic: "paymnets", transacts: true, lives: 5 * time.Second}))
}

// restartsAfter says how the advice is followed: the cause is removed, and the worker starts again.
func (s *situation) restartsAfter(mend, stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mend = func() {
		mend()
		stop()
		s.start(bookkeeper)
	}
}

// deny takes a right away from everybody. A transactional id is given by its beginning.
func (s *situation) deny(op auth.Operation, kind auth.ResourceType, name string) (mend func()) {
	rule := auth.Binding{Type: kind, Name: name, Pattern: auth.Literal, Principal: auth.UserPrefix + auth.Wildcard,
		Host: auth.Wildcard, Operation: op, Permission: auth.Deny}
	if kind == auth.TransactionalID {
		rule.Pattern = auth.Prefixed
	}
	s.check(s.node.auth.Add(s.ctx, []auth.Binding{rule}))

	return func() {
		_, err := s.node.auth.Remove(s.ctx, []auth.Filter{{Type: kind, Name: &name, Pattern: rule.Pattern,
			Operation: op, Permission: auth.Deny}})
		s.check(err)
	}
}

func (s *situation) setLedger(name, value string) (mend func()) {
	alter := func(change kadm.AlterConfig) {
		cl := s.connect()
		defer cl.Close()

		altered, err := kadm.NewClient(cl).AlterTopicConfigs(s.ctx, []kadm.AlterConfig{change}, s.otherTopic())
		if s.check(err); err == nil {
			s.check(altered[0].Err)
		}
	}

	alter(kadm.AlterConfig{Name: name, Value: &value})
	return func() { alter(kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}) }
}

// injectable are the requests that every transactional worker needs, and that name their sender.
var injectable = []kmsg.Key{kmsg.InitProducerID, kmsg.TxnOffsetCommit, kmsg.EndTxn}

// injectError has the nodes respond to one kind of the worker's requests with any error that the protocol has.
func (s *situation) injectError() (mend func()) {
	var codes []*kerr.Error
	for code := int16(-1); code < 1000; code++ {
		if e := kerr.TypedErrorForCode(code); e != nil && e.Code == code {
			codes = append(codes, e)
		}
	}
	code, key := codes[s.rng.IntN(len(codes))], injectable[s.rng.IntN(len(injectable))]

	s.mu.Lock()
	s.names, s.startsAnew = code.Message, key == kmsg.InitProducerID
	s.anyCause = (&telemetry.Rejection{Code: code.Code}).IsConsequence()
	s.mu.Unlock()

	at := injection{key, s.id}
	s.injected.Store(at, code.Code)
	return func() { s.injected.Delete(at) }
}

// injection is a kind of request from the worker of a situation.
type injection struct {
	key kmsg.Key
	id  string
}

// allowEverything gives all rights to everybody, on all nodes.
func allowEverything(t *testing.T, n *node) {
	var rules []auth.Binding
	for _, kind := range []auth.ResourceType{auth.Topic, auth.Group, auth.TransactionalID, auth.Cluster} {
		rules = append(rules, auth.Binding{Type: kind, Name: choice(kind == auth.Cluster, auth.ClusterName, auth.Wildcard),
			Pattern: auth.Literal, Principal: auth.UserPrefix + auth.Wildcard, Host: auth.Wildcard,
			Operation: auth.AllOperations, Permission: auth.Allow})
	}
	frontWant(t, "rules", n.auth.Add(t.Context(), rules), nil)
	time.Sleep(time.Second)
}

// obeyInjections has a node follow a map from an injection to its code. The node must not serve yet.
func obeyInjections(s *Server, injected *sync.Map) {
	for _, key := range injectable {
		route := s.routes[key.Int16()]
		route.guard = injecting(injected, route.guard)
		s.routes[key.Int16()] = route
	}
}

func injecting(injected *sync.Map, rule guard.Rule) guard.Rule {
	return func(r *guard.Request) kmsg.Response {
		id := r.Header.ClientID
		if r.Caller.Front() {
			id = strings.TrimPrefix(r.Caller.Who().Name, auth.UserPrefix)
		}

		rejection := rule(r)
		if code, found := injected.Load(injection{kmsg.Key(r.Header.Key), id}); found {
			rejection = errcodes.Reject(r.Msg, code.(int16))
		}
		if rejection != nil {
			time.Sleep(100 * time.Millisecond) // a client that retries at once would keep the clock still
		}
		return rejection
	}
}

// entryFor is what a worker writes to the ledger. It is dated an hour back.
func entryFor(input front.Position) (value []byte, date time.Time) {
	return fmt.Appendf(nil, "%d %d %0200d", input.Partition, input.Offset, 0), time.Now().Add(-time.Hour)
}

// readLedger counts the inputs of the new entries as finished, and fails the test for one that is booked twice.
func (s *situation) readLedger() {
	ctx, cancel := context.WithTimeout(s.ctx, time.Second)
	defer cancel()

	page, _ := s.client.Read(ctx, front.Position{Topic: s.otherTopic(), Offset: s.ledgerRead}, front.ReadOptions{})
	for _, entry := range page.Records {
		input := front.Position{Topic: s.id}
		_, err := fmt.Sscan(string(entry.Value), &input.Partition, &input.Offset)
		s.check(err)

		if s.booked[input] {
			s.t.Errorf("%s: %v is booked twice", s, input)
		}
		s.booked[input] = true
		s.finish(input)
	}
	s.ledgerRead = page.Next.Offset
}

// followAdvice removes the causes. Every record must then be booked once.
func followAdvice(all []*situation, endOutage func()) {
	endOutage()

	var mended []*situation
	var mending sync.WaitGroup
	for _, s := range all {
		s.mu.Lock()
		if s.mend != nil {
			mended = append(mended, s)
			mending.Go(s.mend)
		}
		s.mu.Unlock()
	}
	mending.Wait()

	for ends := time.Now().Add(2 * time.Minute); len(mended) > 0 && time.Now().Before(ends); time.Sleep(time.Second) {
		mended = slices.DeleteFunc(mended, func(s *situation) bool {
			waiting, _ := s.truth()
			return waiting == 0 && maps.Equal(s.booked, s.finishedNow())
		})
	}
	for _, s := range mended {
		s.t.Errorf("%s: the advice was followed, but only these are booked: %v", s, s.booked)
	}
}

func (s *situation) finishedNow() map[front.Position]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.finished)
}

var (
	// harmful matches the steps that can skip or repeat records, and admitted the words that say so.
	harmful  = regexp.MustCompile("group delete|set the record aside")
	admitted = regexp.MustCompile("repeats or skips records|skips it")

	standsAt = regexp.MustCompile(`at offset (\d+) of \S+-(\d+)`)
)

// checkAdvice fails the test for a next step that would lose or double a record without saying so.
func (s *situation) checkAdvice(c statement) {
	for sentence := range strings.SplitSeq(c.next, ". ") {
		namesNode := c.cause == diagnosis.Rejected || c.cause == diagnosis.Throttled
		if harmful.MatchString(sentence) && (namesNode || !admitted.MatchString(sentence)) {
			s.t.Errorf("%s: the advice does harm: %s", s, sentence)
		}
	}
	if !strings.Contains(c.next, "give the group the offset above") {
		return
	}

	var to front.Position
	if _, err := fmt.Sscan(strings.Join(standsAt.FindStringSubmatch(c.text)[1:], " "), &to.Offset,
		&to.Partition); err != nil {
		s.t.Fatal(err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for at := range s.stored {
		if at.Partition == to.Partition && s.finished[at] != (at.Offset < to.Offset) {
			s.t.Errorf("%s: a reset to %d would skip or repeat %v", s, to.Offset, at)
		}
	}
}
