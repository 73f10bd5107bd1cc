package fsck

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/broker"
	"sekali/internal/clock"
	"sekali/internal/engine"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
	"sekali/meta"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// producer is the identity of an idempotent or transactional producer.
type producer struct {
	pid   int64
	epoch int16
}

// sent is a batch that was acknowledged.
type sent struct {
	topic, txn string
	v          batch.View
	base       int64
}

// ending is an EndTxn that was answered.
type ending struct {
	txn      string
	who, now producer // who ended it, and who goes on
	commit   bool
}

// story is what clients did to a data directory and were told: the campaign asks for it again after each damage.
type story struct {
	t      testing.TB
	b      *bed
	seq    map[string]int32
	last   map[string]sent   // the last batch of each producer in each topic
	ended  map[string]ending // the last end of each transactional id
	ids    []string          // transactional ids
	groups []string
	stored map[string]bool // every record of every topic, as a reader lists it
	pidMax int64
}

func (s *story) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v\n%s", err, s.b.log.String())
	}
}

// init gets the identity of a producer; txn is empty for an idempotent one.
func (b *bed) init(txn string) (p producer, code int16, err error) {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.Version, r.ProducerID, r.ProducerEpoch, r.TransactionTimeoutMillis = 4, -1, -1, 900_000
	if txn != "" {
		r.TransactionalID = &txn
	}
	a, err := answered[*kmsg.InitProducerIDResponse](b, r)
	if err != nil {
		return p, 0, err
	}
	return producer{a.ProducerID, a.ProducerEpoch}, a.ErrorCode, nil
}

func (s *story) begin(txn string) producer {
	s.t.Helper()
	if txn != "" {
		r := kmsg.NewPtrFindCoordinatorRequest()
		r.Version, r.CoordinatorType, r.CoordinatorKey = 3, 1, txn
		for range 1000 {
			a, err := answered[*kmsg.FindCoordinatorResponse](s.b, r)
			s.must(err)
			if a.ErrorCode == 0 {
				break
			}
			s.b.pass(1)
		}
		s.ids = append(s.ids, txn)
	}
	p, code, err := s.b.init(txn)
	s.must(err)
	if code != 0 {
		s.t.Fatalf("InitProducerId %q: code %d\n%s", txn, code, s.b.log.String())
	}
	s.pidMax = max(s.pidMax, p.pid)
	return p
}

// produce sends one batch to partition 0 of a topic.
func (b *bed) produce(topic, txn string, v batch.View) (code int16, base int64, err error) {
	r := rawclient.Produce(12, topic, 0, v)
	if txn != "" {
		r.TransactionID = &txn
	}
	a, err := answered[*kmsg.ProduceResponse](b, r)
	if err != nil {
		return 0, 0, err
	}
	p := a.Topics[0].Partitions[0]
	return p.ErrorCode, p.BaseOffset, nil
}

// put stores n records under the next sequence of a producer.
func (s *story) put(topic, txn string, who producer, attrs batch.Attrs, n int) {
	s.t.Helper()
	if txn != "" {
		attrs |= batch.AttrTransactional
	}
	key := fmt.Sprint(topic, who)
	b := batch.Builder{BaseTime: s.b.sim.Wall()}
	for i := range n {
		seq := int(s.seq[key])
		v := fmt.Sprint(topic, "/", who.pid, "/", who.epoch, "/", seq+i, " ", pad[:(i*67+seq*13)%200])
		b.Add(batch.Record{Key: fmt.Append(nil, "k", i), Value: []byte(v)})
	}
	v := b.Done(attrs, who.pid, who.epoch, s.seq[key])
	code, base, err := s.b.produce(topic, txn, slices.Clone(v))
	s.must(err)
	if code != 0 {
		s.t.Fatalf("produce to %s: code %d\n%s", topic, code, s.b.log.String())
	}
	s.seq[key] += int32(n)
	s.last[fmt.Sprint(topic, who.pid)] = sent{topic, txn, v, base}
	s.note(topic, v, base)
	s.b.sim.Advance(3e6)
}

// commitOffsets stores the offset of a group for a topic, in a transaction if txn is given.
func (s *story) commitOffsets(group, topic string, offset int64, txn string, who producer) {
	s.t.Helper()
	if !slices.Contains(s.groups, group) {
		s.groups = append(s.groups, group)
	}
	var code int16
	if txn != "" {
		r := kmsg.NewPtrTxnOffsetCommitRequest()
		r.Version, r.TransactionalID, r.Group, r.ProducerID, r.ProducerEpoch = 5, txn, group, who.pid, who.epoch
		r.Generation = -1
		r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
		a, err := answered[*kmsg.TxnOffsetCommitResponse](s.b, r)
		s.must(err)
		code = a.Topics[0].Partitions[0].ErrorCode
	} else {
		r := kmsg.NewPtrOffsetCommitRequest()
		r.Version, r.Group, r.Generation = 8, group, -1
		r.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
		a, err := answered[*kmsg.OffsetCommitResponse](s.b, r)
		s.must(err)
		code = a.Topics[0].Partitions[0].ErrorCode
	}
	if code != 0 {
		s.t.Fatalf("commit of %s in %q: code %d", group, txn, code)
	}
}

// end is one EndTxn.
func (b *bed) end(txn string, who producer, commit bool) (now producer, code int16, err error) {
	r := kmsg.NewPtrEndTxnRequest()
	r.Version, r.TransactionalID, r.ProducerID, r.ProducerEpoch, r.Commit = 5, txn, who.pid, who.epoch, commit
	a, err := answered[*kmsg.EndTxnResponse](b, r)
	if err != nil {
		return now, 0, err
	}
	return producer{a.ProducerID, a.ProducerEpoch}, a.ErrorCode, nil
}

func (s *story) end(txn string, who producer, commit bool) producer {
	s.t.Helper()
	now, code, err := s.b.end(txn, who, commit)
	s.must(err)
	if code != 0 {
		s.t.Fatalf("EndTxn %s: code %d", txn, code)
	}
	s.ended[txn] = ending{txn, who, now, commit}
	return now
}

// Topics of the campaign, all of one partition.
const (
	damagedPlain   = "orders"  // idempotent and plain producers, several segments
	damagedTxn     = "bank"    // transactions of both outcomes, one open
	damagedTrimmed = "trim"    // its head was deleted by DeleteRecords
	damagedTable   = "table"   // compacted
	damagedUnused  = "nothing" // never written
)

var damagedTopics = []string{damagedPlain, damagedTxn, damagedTrimmed, damagedTable, damagedUnused}

func (s *story) createTopics() {
	s.t.Helper()
	for _, topic := range damagedTopics {
		set := map[string]string{"internal.segment.bytes": "4096", "index.interval.bytes": "400", "retention.ms": "-1"}
		if topic == damagedTable {
			set["cleanup.policy"], set["min.cleanable.dirty.ratio"] = "compact", "0"
		}
		_, err := s.b.c.CreateTopic(topic, 1, set)
		s.must(err)
	}
}

// work is one start's worth of clients.
func (s *story) work(rounds int) {
	s.t.Helper()
	one, two, plain := s.begin(""), s.begin(""), producer{-1, -1}
	pay := map[string]producer{"pay-0": s.begin("pay-0"), "pay-1": s.begin("pay-1")}
	for i := range rounds {
		s.put(damagedPlain, "", []producer{one, two}[i%2], batch.Attrs(i%5), 1+i%4)
		s.put(damagedTrimmed, "", one, 0, 2)
		s.put(damagedTable, "", two, batch.Attrs(i%5), 1+i%6)
		s.put(damagedTable, "", one, 0, 3)
		if i%4 == 0 {
			s.plain(damagedPlain, plain)
		}
		for id, at := range map[string]int{"pay-0": 0, "pay-1": 1} {
			s.put(damagedTxn, id, pay[id], 0, 2)
			if i%3 == at {
				s.commitOffsets("workers", damagedPlain, int64(10*i+at), id, pay[id])
				pay[id] = s.end(id, pay[id], (i/3+at)%3 != 0)
			}
		}
		s.commitOffsets("readers", damagedPlain, int64(i), "", producer{})
		if i == rounds/2 {
			s.b.pass(70) // snapshots and recovery points in the middle
		}
	}
	for _, id := range []string{"pay-0", "pay-1"} {
		s.put(damagedTxn, id, pay[id], 0, 1)
		pay[id] = s.end(id, pay[id], id == "pay-0")
	}
	s.deleteRecords(damagedTrimmed, 12)
}

// plain stores a batch of a producer without an id.
func (s *story) plain(topic string, who producer) {
	s.t.Helper()
	v := rawclient.BatchAt(homeWall, 0, who.pid, who.epoch, -1, 2, 50)
	code, base, err := s.b.produce(topic, "", slices.Clone(v))
	s.must(err)
	if code != 0 {
		s.t.Fatalf("plain batch: code %d", code)
	}
	s.note(topic, v, base)
}

// note keeps what was stored, as a reader lists it.
func (s *story) note(topic string, v batch.View, base int64) {
	s.t.Helper()
	v = slices.Clone(v)
	v.Stamp(base, 0)
	list, err := recordsOf(v, 0, nil)
	s.must(err)
	for _, line := range list {
		s.stored[topic+line] = true
	}
}

// deleteRecords leaves so many records of a topic.
func (s *story) deleteRecords(topic string, left int64) {
	s.t.Helper()
	at, err := s.b.offset(topic, -1, 0)
	s.must(err)
	r := kmsg.NewPtrDeleteRecordsRequest()
	r.Version, r.TimeoutMillis = 2, 10_000
	r.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: topic,
		Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: at - left}}}}
	a, err := answered[*kmsg.DeleteRecordsResponse](s.b, r)
	s.must(err)
	if code := a.Topics[0].Partitions[0].ErrorCode; code != 0 {
		s.t.Fatalf("DeleteRecords: code %d", code)
	}
}

// offset is what ListOffsets says for a time or one of its constants.
func (b *bed) offset(topic string, time int64, level int8) (int64, error) {
	r := kmsg.NewPtrListOffsetsRequest()
	r.Version, r.ReplicaID, r.IsolationLevel = 6, -1, level
	r.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: time, CurrentLeaderEpoch: -1}}}}
	a, err := answered[*kmsg.ListOffsetsResponse](b, r)
	if err != nil {
		return 0, err
	}
	p := a.Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		return 0, fmt.Errorf("ListOffsets of %s: code %d", topic, p.ErrorCode)
	}
	return p.Offset, nil
}

// awaitTxnSnapshot lets time pass until the transaction coordinator's snapshot stands for its whole journal. A timer
// begins it and a goroutine writes it, so on a busy machine no fixed time is enough.
func (s *story) awaitTxnSnapshot() {
	s.t.Helper()
	end, err := s.b.offset(engine.TxnTopic, -1, 0)
	s.must(err)

	for range 3000 {
		file, _ := vfs.ReadFile(s.b.fs, homeDir+"/"+engine.TxnSnapshotPrefix+"0") // it may not exist yet
		asOf, _, _ := engine.DecodeSnapshot(engine.TxnSnapshotPrefix, 0, file)
		if asOf >= end {
			return
		}

		s.b.sim.Advance(100 * time.Millisecond)
		time.Sleep(10 * time.Millisecond)
	}
	s.t.Fatalf("no snapshot of the transactions as of offset %d\n%s", end, s.b.log.String())
}

// written tells the story and returns the directory after a clean stop, after a process death, and after one with
// durability=written.
func written(t testing.TB) (*story, []*image) {
	t.Helper()
	m := vfs.NewMem()
	s := &story{t: t, seq: map[string]int32{}, last: map[string]sent{}, ended: map[string]ending{},
		stored: map[string]bool{}}
	start := func(wall int64, edit ...func(*broker.Config)) {
		var err error
		s.b, err = lay(m, homeDir, wall, edit...)
		s.must(err)
	}
	start(homeWall)
	s.createTopics()
	s.work(16)
	s.must(s.b.stop())
	older := files(t, m, homeDir)
	compacted(t, m)
	wall := int64(homeWall + 3_600_000)
	start(wall)
	s.work(14)
	open := s.begin("pay-2") // stays open
	s.put(damagedTxn, "pay-2", open, 0, 3)
	s.commitOffsets("workers", damagedTrimmed, 7, "pay-2", open)
	s.put(damagedPlain, "", s.begin(""), 0, 2)
	s.b.pass(5)
	s.awaitTxnSnapshot()
	dead := files(t, m, homeDir)
	wall = s.b.sim.Wall() + 1000
	s.must(s.b.stop())
	stopped := files(t, m, homeDir)
	withWritten := func(c *broker.Config) { c.Store.Written = true }
	start(wall, withWritten)
	s.b.pass(3)
	lazy := files(t, m, homeDir)
	s.must(s.b.stop())
	slices.Sort(s.ids)
	s.ids = slices.Compact(s.ids)
	return s, []*image{
		{name: "stopped", files: stopped, older: older, wall: wall},
		{name: "killed", files: dead, older: older, wall: wall},
		{name: "killed, written", files: lazy, older: older, wall: wall + 10_000, edit: []func(*broker.Config){withWritten}},
	}
}

// compacted compacts what can be, and makes the metadata large enough for a snapshot of it.
func compacted(t testing.TB, m *vfs.Mem) {
	t.Helper()
	h := mustOpenHome(t, m)
	for h.Store.CleanDirtiest() {
	}
	h.MustClose(t)
	kv, c, err := meta.Open(homeDir, m, clock.NewSim(homeWall))
	if err != nil {
		t.Fatal(err)
	}
	large := func(n int) []byte { return []byte(strings.Repeat("x", n)) }
	for _, ops := range [][]meta.Op{ // the second one makes a snapshot due, which need not hold the first
		{{Key: "large", Value: large(1<<20 - 2000)}}, {{Key: "large"}, {Key: "small", Value: large(3000)}}, {{Key: "small"}},
	} {
		if _, err := kv.Txn(context.Background(), nil, ops); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if all := files(t, m, homeDir); len(all[homeDir+"/"+meta.SnapshotName]) == 0 {
		t.Fatal("no snapshot of the metadata")
	}
}
