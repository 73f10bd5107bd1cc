package broker

import (
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
)

type fetchedPart = kmsg.FetchResponseTopicPartition

// followed is a partition as the client of a session knows it.
type followed struct {
	tp        store.TP // by name or by id, as the version of Fetch has it
	ask, sent kmsg.FetchRequestTopicPartition
	known     fetchedPart // from the latest response that listed it
}

// sessionClient is a consumer that compares each response of its session with that of a full fetch.
type sessionClient struct {
	t         *testing.T
	conn      *rawclient.Client
	version   int16
	isolation int8
	maxBytes  int32
	id, epoch int32
	parts     []*followed // in the order that the broker owes: what returned records goes last
	forgotten []store.TP
	seen      map[int16]int // compared partitions, by error code
}

func (c *sessionClient) request(incremental bool) *kmsg.FetchRequest {
	r := kmsg.NewPtrFetchRequest()
	r.Version, r.IsolationLevel, r.MaxBytes, r.MinBytes = c.version, c.isolation, c.maxBytes, 1
	for _, p := range c.parts {
		if !incremental || !reflect.DeepEqual(p.ask, p.sent) {
			r.Topics = append(r.Topics, kmsg.FetchRequestTopic{Topic: p.tp.Topic, TopicID: p.tp.ID,
				Partitions: []kmsg.FetchRequestTopicPartition{p.ask}})
		}
	}
	return r
}

// next is the next request of the session.
func (c *sessionClient) next() *kmsg.FetchRequest {
	r := c.request(c.epoch > 0)
	r.SessionID, r.SessionEpoch = c.id, c.epoch
	for _, tp := range c.forgotten {
		r.ForgottenTopics = append(r.ForgottenTopics,
			kmsg.FetchRequestForgottenTopic{Topic: tp.Topic, TopicID: tp.ID, Partitions: []int32{tp.Partition}})
	}
	c.forgotten = nil
	for _, p := range c.parts {
		p.sent = p.ask
	}
	return r
}

func (c *sessionClient) index(tp store.TP) int {
	return slices.IndexFunc(c.parts, func(p *followed) bool { return p.tp == tp })
}

func (c *sessionClient) key(t *store.Topic, partition int32) store.TP {
	if c.version >= 13 {
		return store.TP{ID: t.ID, Partition: partition}
	}
	return store.TP{Topic: t.Name, Partition: partition}
}

func (c *sessionClient) follow(tp store.TP, offset int64) {
	if c.index(tp) < 0 && !slices.Contains(c.forgotten, tp) {
		ask := kmsg.NewFetchRequestTopicPartition()
		ask.Partition, ask.FetchOffset, ask.PartitionMaxBytes = tp.Partition, offset, 1<<20
		c.parts = append(c.parts, &followed{tp: tp, ask: ask})
	}
}

func (c *sessionClient) forget(p *followed) {
	i := c.index(p.tp)
	c.parts, c.forgotten = slices.Delete(c.parts, i, i+1), append(c.forgotten, p.tp)
}

// partsOf lists a response without what may differ between two reads of the same state.
func partsOf(resp *kmsg.FetchResponse) (all []followed) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == kerr.InconsistentTopicID.Code { // only a session remembers the name
				p.ErrorCode = kerr.UnknownTopicID.Code
			}
			if p.ErrorCode != 0 {
				p = fetchedPart{Partition: p.Partition, ErrorCode: p.ErrorCode}
			}
			if len(p.RecordBatches) == 0 {
				p.RecordBatches, p.AbortedTransactions = nil, nil
			}
			all = append(all, followed{tp: store.TP{Topic: t.Topic, ID: t.TopicID, Partition: p.Partition}, known: p})
		}
	}
	return all
}

// apply adds a response to what the client knows; false: the session is gone.
func (c *sessionClient) apply(resp *kmsg.FetchResponse) bool {
	if resp.ErrorCode != 0 {
		wantError(c.t, "the session", resp.ErrorCode, kerr.FetchSessionIDNotFound)
	}
	for _, p := range c.parts { // only the offsets outlast a response
		k := &p.known
		k.ErrorCode, k.RecordBatches, k.AbortedTransactions = 0, nil, nil
		k.DivergingEpoch = kmsg.NewFetchResponseTopicPartitionDivergingEpoch()
	}
	for _, got := range partsOf(resp) {
		i := c.index(got.tp)
		if i < 0 {
			c.t.Fatalf("the session differs: it lists %v, which was forgotten", got.tp)
		}
		p := c.parts[i]
		if p.known = got.known; p.known.RecordBatches != nil && c.epoch > 0 {
			c.parts = append(slices.Delete(c.parts, i, i+1), p)
		}
	}
	if c.id, c.epoch = resp.SessionID, c.epoch+1; c.id == 0 {
		c.epoch = 0
	}
	return resp.ErrorCode == 0
}

// poll sends a request of the session between two full fetches. Once those agree, so that nothing changed meanwhile,
// the client must know just what they say.
func (c *sessionClient) poll() {
	eventually(c.t, "two equal full fetches", func() bool {
		full := c.request(false)
		want := partsOf(call[*kmsg.FetchResponse](c.t, c.conn, full))
		if !c.apply(call[*kmsg.FetchResponse](c.t, c.conn, c.next())) ||
			!reflect.DeepEqual(want, partsOf(call[*kmsg.FetchResponse](c.t, c.conn, full))) {
			return false
		}
		for _, w := range want {
			if p := c.parts[c.index(w.tp)]; !reflect.DeepEqual(p.known, w.known) {
				c.t.Fatalf("the session differs in %v, version %d, isolation %d\nasked   %+v\nsession %+v\nfull    %+v",
					w.tp, c.version, c.isolation, p.ask, p.known, w.known)
			}
			c.seen[w.known.ErrorCode]++
		}
		return true
	})
}

// consume moves past the records of the latest response and forgets the partitions that failed. It reports whether
// there was any of either.
func (c *sessionClient) consume() (moved bool) {
	for _, p := range slices.Clone(c.parts) {
		if p.known.ErrorCode != 0 || p.known.DivergingEpoch.EndOffset >= 0 {
			c.forget(p)
			moved = true
		}
		for _, b := range batches(c.t, p.known.RecordBatches) {
			p.ask.FetchOffset, p.ask.LastFetchedEpoch, moved = b.LastOffset()+1, b.LeaderEpoch(), true
		}
	}
	return moved
}

// catchUp leaves the client at the end of all its partitions.
func (c *sessionClient) catchUp() {
	for c.poll(); c.consume(); {
		c.poll()
	}
	c.poll()
}
