package broker

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

var sessionSeeds = flag.Uint64("sessionseeds", 1, "how many seeds TestSessionsAddUp plays")

// TestSessionsAddUp: whatever happens, the responses of a fetch session add up to those of full fetches. The seed
// chooses the steps; the timing is the machine's.
func TestSessionsAddUp(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for seed := range *sessionSeeds {
		t.Run(fmt.Sprint("single/", seed), func(t *testing.T) {
			t.Parallel()
			w := newSessionWorld(t, seed, nil)
			w.play(500, w.closeLog, w.restartDamaged)
			w.wantSeen(kerr.KafkaStorageError)
		})
		runInBubble(t, fmt.Sprint("cluster/", seed), func(t *testing.T) {
			w := newSessionWorld(t, seed, startTrio(t, func(c *Config) { openToAll(c); quickSuspicion(c) }))
			w.play(150, w.moveLeader, w.failOver)
			w.cutOff()
			w.wantSeen(kerr.NotLeaderForPartition)
		})
	}
}

func openToAll(c *Config) { c.Security.Authorizer, c.Security.Open = "acl", true }

const sessionPartitions = 3

var sessionTopics = []string{"t", "u"}

// sessionWorld is one node or three, and consumers with sessions on the first.
type sessionWorld struct {
	*node
	rng     *rand.Rand
	trio    *trio // nil: a single node
	disk    vfs.FS
	clients []*sessionClient
	seen    map[int16]int
	pid     int64
	txns    []func() // each ends an open transaction
}

func newSessionWorld(t *testing.T, seed uint64, c *trio) *sessionWorld {
	w := &sessionWorld{rng: rand.New(rand.NewPCG(seed, 0)), trio: c, disk: vfs.NewMem(), seen: map[int16]int{}}
	for i, version := range []int16{11, 12, 13, 18} {
		w.clients = append(w.clients,
			&sessionClient{t: t, version: version, isolation: int8(i % 2), maxBytes: 1 << 20, seen: w.seen})
	}
	w.connect(t)
	for _, name := range sessionTopics {
		w.create(name)
	}
	return w
}

func (w *sessionWorld) connect(t *testing.T) {
	if w.trio != nil {
		w.node, w.disk = w.trio.node(1), w.trio.disks[1]
	} else {
		w.node = start(t, func(c *Config) { openToAll(c); c.Store.FS = w.disk })
	}
	for _, c := range w.clients {
		c.conn = w.dial()
	}
}

func (w *sessionWorld) create(name string) {
	if w.trio != nil {
		w.trio.create(name, sessionPartitions, 1, 2, 3)
	} else {
		w.topic(name, sessionPartitions, nil)
	}
}

func (w *sessionWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func pick[T any](w *sessionWorld, from ...T) T { return from[w.rng.IntN(len(from))] }

// play takes so many common steps, and each of the rare ones once, in a random order.
func (w *sessionWorld) play(n int, rare ...func()) {
	steps := append(rare, w.recreate, w.recreate, w.revoke, w.revoke, w.overdraw, w.closeSession)
	for range n {
		steps = append(steps, pick(w, w.write, w.write, w.beginTxn, w.endTxn, w.deleteRecords, w.changeRequest,
			w.changeRequest, w.followAll, w.longPoll))
	}
	w.rng.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	for _, step := range steps {
		step()
		for _, c := range w.clients {
			if w.rng.IntN(2) == 0 {
				continue
			}
			if c.poll(); w.rng.IntN(4) > 0 {
				c.consume()
			}
		}
	}
}

func (w *sessionWorld) wantSeen(also *kerr.Error) {
	for _, e := range []*kerr.Error{kerr.UnknownTopicID, kerr.TopicAuthorizationFailed, also} {
		if w.seen[e.Code] == 0 {
			w.t.Errorf("no response had %s", e.Message)
		}
	}
}

func (w *sessionWorld) pollAll() {
	for _, c := range w.clients {
		c.poll()
	}
}

func (w *sessionWorld) followAll() {
	for _, name := range sessionTopics {
		t := w.store.Catalog().ByName[name]
		for i, log := range t.Partitions {
			for _, c := range w.clients {
				if log != nil {
					c.follow(c.key(t, int32(i)), pick(w, log.Offsets().Start, log.Offsets().High))
				}
			}
		}
	}
}

// settle brings every client to the end of every partition, where a missed change would go unnoticed for good.
func (w *sessionWorld) settle() {
	for range 2 { // the first round forgets what has failed
		w.followAll()
		for _, c := range w.clients {
			c.catchUp()
		}
	}
}

// anyLog returns the leader's log of a partition, or nil if that is offline.
func (w *sessionWorld) anyLog() *plog.Log {
	name, partition, n := pick(w, sessionTopics...), w.rng.Int32N(sessionPartitions), w.node
	if w.trio != nil {
		n = w.trio.node(w.trio.leader(name, partition))
	}
	return n.store.Catalog().ByName[name].Partitions[partition]
}

// committed waits for an append, and reports whether it succeeded. It may fail only because its log serves no more.
func (w *sessionWorld) committed(log *plog.Log, out plog.AppendOut, err error) bool {
	if err == nil {
		done := make(chan error, 1)
		log.AfterDurable(out.Until, &plog.Waiter{Fn: func(err error) { done <- err }})
		err = <-done
	}
	if log.Err() == nil && !errors.Is(err, plog.ErrNotLeader) && !errors.Is(err, plog.ErrDeposed) {
		w.must(err)
	}
	return err == nil
}

func (w *sessionWorld) append(log *plog.Log, attrs batch.Attrs) bool {
	if log == nil {
		return false
	}
	w.pid++
	v := rawclient.Batch(attrs, w.pid, 0, 0, 1+w.rng.IntN(3), 30)
	checked, err := v.Validate(batch.Limits{})
	w.must(err)
	in := plog.AppendIn{Batch: v, Checked: checked, Version: 9, Epoch: log.Epoch()}
	out, err := log.Append(in)
	if errors.Is(err, plog.ErrUnsettled) { // it was just reopened
		return false
	}
	if unverified, ok := errors.AsType[*plog.RejectError](err); ok {
		in.Guard = unverified.Decision.Guard
		out, err = log.Append(in)
	}
	return w.committed(log, out, err)
}

func (w *sessionWorld) write() { w.append(w.anyLog(), 0) }

func (w *sessionWorld) beginTxn() { w.beginTxnIn(w.anyLog()) }

func (w *sessionWorld) beginTxnIn(log *plog.Log) {
	if !w.append(log, batch.AttrTransactional) {
		return
	}
	m, epoch := batch.Marker{PID: w.pid, Commit: pick(w, true, false), Time: time.Now().UnixMilli()}, log.Epoch()
	w.txns = append(w.txns, func() {
		out, err := log.AppendMarker(epoch, m, false)
		w.committed(log, out, err)
	})
}

func (w *sessionWorld) endTxn() {
	if len(w.txns) > 0 {
		w.txns[0]()
		w.txns = w.txns[1:]
	}
}

func (w *sessionWorld) endTxns() {
	for len(w.txns) > 0 {
		w.endTxn()
	}
}

func (w *sessionWorld) deleteRecords() {
	if log := w.anyLog(); log != nil {
		at := log.Offsets()
		w.committed(log, plog.AppendOut{}, log.DeleteBefore(at.Start+w.rng.Int64N(at.High-at.Start+1)))
	}
}

func (w *sessionWorld) changeRequest() {
	c := pick(w, w.clients...)
	if len(c.parts) == 0 {
		return
	}
	switch p := pick(w, c.parts...); w.rng.IntN(7) {
	case 0:
		c.forget(p)
	case 1:
		p.ask.FetchOffset = max(0, p.ask.FetchOffset-w.rng.Int64N(10))
	case 2:
		p.ask.PartitionMaxBytes = pick[int32](w, 1, 300, 1<<20)
	case 3:
		p.ask.CurrentLeaderEpoch = w.rng.Int32N(3)
	case 4:
		p.ask.FetchOffset, p.ask.LastFetchedEpoch = p.ask.FetchOffset+1, 0
	case 5:
		c.isolation ^= 1
	default:
		c.maxBytes = pick[int32](w, 1, 400, 1<<20)
	}
}

// wakes requires that an event ends the wait of a client that follows a partition. event returns false if it has
// changed nothing that the client could read.
func (w *sessionWorld) wakes(name string, partition int32, event func(log *plog.Log, from int64) bool) {
	c, t := pick(w, w.clients...), w.store.Catalog().ByName[name]
	c.catchUp()
	i, log := c.index(c.key(t, partition)), t.Partitions[partition]
	if i < 0 {
		event(log, 0)
		return
	}
	r, conn := c.next(), c.conn
	r.MaxWaitMillis = 300_000
	w.must(conn.Send(r))
	var resp kmsg.Response
	received := make(chan error, 1)
	go func() {
		var err error
		resp, err = conn.Receive(r)
		received <- err
	}()
	eventually(w.t, "the fetch waits", func() bool { return w.parked() == 1 || len(received) == 1 })
	if !event(log, c.parts[i].ask.FetchOffset) { // then a later request of the session must end the wait
		c.conn, c.epoch = w.dial(), c.epoch+1
		call[*kmsg.FetchResponse](w.t, c.conn, c.next())
		c.epoch = 0
	}
	if err := <-received; err != nil {
		w.t.Fatalf("the session differs: its request is not woken: %v", err)
	}
	if c.epoch > 0 {
		c.apply(resp.(*kmsg.FetchResponse))
	}
}

func (w *sessionWorld) longPoll() {
	w.wakes(pick(w, sessionTopics...), w.rng.Int32N(sessionPartitions), func(log *plog.Log, from int64) bool {
		if log == nil || w.rng.IntN(8) == 0 {
			return false
		}
		w.beginTxnIn(log)
		w.endTxns()
		return log.Offsets().Stable > from
	})
}

func (w *sessionWorld) recreate() {
	name := pick(w, sessionTopics...)
	w.endTxns()
	w.settle()
	w.wakes(name, 0, func(*plog.Log, int64) bool { return deleteOn(w.node, name) == 0 })
	pick(w, w.clients...).poll()
	w.create(name)
	w.pollAll()
}

func (w *sessionWorld) revoke() {
	w.settle()
	w.must(w.auth.Add(w.t.Context(), []auth.Binding{{Type: auth.Topic, Name: pick(w, sessionTopics...),
		Pattern: auth.Literal, Principal: auth.Anonymous, Host: auth.Wildcard, Operation: auth.Read, Permission: auth.Deny}}))
	w.write()
	w.pollAll()
	_, err := w.auth.Remove(w.t.Context(),
		[]auth.Filter{{Type: auth.Topic, Pattern: auth.Literal, Operation: auth.Read, Permission: auth.Deny}})
	w.must(err)
	w.pollAll()
}

// overdraw lets a quota withhold responses. What they would have said must come afterwards.
func (w *sessionWorld) overdraw() {
	w.endTxns()
	w.settle()
	c := pick(w, w.clients...)
	w.setQuota("client-id", quota.Fetch, 1)
	for range 5 {
		w.deleteRecords()
		w.write()
		w.write()
		resp := call[*kmsg.FetchResponse](w.t, w.dial(), c.next()) // a throttled connection is not read
		c.apply(resp)
	}
	w.setQuota("client-id", quota.Fetch, 0)
}

// closeSession removes a session behind its client's back, as an eviction does.
func (w *sessionWorld) closeSession() {
	w.endTxns()
	w.settle()
	w.wakes("t", 0, func(log *plog.Log, from int64) bool {
		for _, c := range w.clients {
			call[*kmsg.FetchResponse](w.t, w.dial(), &kmsg.FetchRequest{Version: 12, SessionID: c.id, SessionEpoch: -1})
		}
		if w.append(log, 0) && log.Offsets().Stable <= from { // a failover has left a transaction open
			w.committed(log, plog.AppendOut{}, log.DeleteBefore(log.Offsets().High))
		}
		return true
	})
}

func (w *sessionWorld) closeLog() {
	w.endTxns()
	w.settle()
	w.wakes("t", 1, func(log *plog.Log, _ int64) bool { return log.Close() == nil })
	w.pollAll()
	w.must(w.store.Reopen(store.TP{Topic: "t", Partition: 1}))
}

// damage returns a function that spoils the latest record but one of partition u-2 on the first node.
func (w *sessionWorld) damage() func() {
	w.endTxns()
	log := w.store.Catalog().ByName["u"].Partitions[2]
	w.append(log, 0)
	end := log.Size()
	w.append(log, 0)
	return func() {
		f, err := w.disk.OpenFile("/data/u-2/00000000000000000000.log", os.O_RDWR, 0)
		if errors.Is(err, os.ErrNotExist) { // its records were deleted
			return
		}
		w.must(err)
		_, err = f.WriteAt([]byte("rot"), max(0, end-10))
		w.must(cmp.Or(err, f.Close()))
	}
}

// restartDamaged has every client read a damaged batch. The topic is new, so that the batch is its first.
func (w *sessionWorld) restartDamaged() {
	w.endTxns()
	w.must(kerr.ErrorForCode(deleteOn(w.node, "u")))
	w.create("u")
	for _, c := range w.clients {
		c.parts, c.forgotten, c.maxBytes = nil, nil, 1<<20
	}
	w.followAll()
	spoil := w.damage()
	w.stop()
	spoil()
	w.connect(w.t)
	w.pollAll()
}

// elect gives a partition to a node.
func (w *sessionWorld) elect(name string, partition, id int32) {
	move := moveRequest(name, id, id%3+1, (id+1)%3+1)
	move.Topics[0].Partitions[0].Partition = partition
	req := &kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 10_000,
		Topics: []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: []int32{partition}}}}
	eventually(w.t, "the election", func() bool {
		w.asOwner(move)
		w.asOwner(req)
		return w.trio.leader(name, partition) == id
	})
}

// moveLeader takes a leadership away and gives it back. Some clients see only the higher epoch.
func (w *sessionWorld) moveLeader() {
	w.endTxns()
	w.settle()
	w.wakes("t", 0, func(*plog.Log, int64) bool { w.elect("t", 0, 2); return true })
	w.clients[0].poll()
	w.elect("t", 0, 1)
	w.pollAll()
}

// failOver kills the clients' node. It returns with copies that it has yet to prove, one of them damaged.
func (w *sessionWorld) failOver() {
	spoil := w.damage()
	w.trio.kill(1)
	spoil()
	w.write()
	w.trio.start(1)
	w.connect(w.t)
	w.trio.await("the node's return", func(v *cluster.View) bool { return v.Live(1) })
	for _, name := range sessionTopics {
		for partition := range int32(sessionPartitions) {
			w.pollAll()
			w.elect(name, partition, 1)
		}
	}
}

// cutOff lets the others take over while the clients' node hears nothing of it.
func (w *sessionWorld) cutOff() {
	w.settle()
	w.trio.isolate(1)
	eventually(w.t, "an old view", w.core.Outdated)
	w.pollAll()
	w.trio.heal()
}
