package export_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/export"
	"sekali/internal/fsck"
	"sekali/internal/group"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

const (
	kafkaDir   = "/kafka"
	kafkaEpoch = 1
	epochName  = "leader-epoch-checkpoint"
)

// movingHome is a directory with all that logs can hold, a compacted topic, and committed offsets: 5 in the end, 9 in a
// transaction that was committed, and 11 in one that is open.
func movingHome(t *testing.T) (*vfs.Mem, map[string][]string) {
	t.Helper()
	m := vfs.NewMem()
	for range 3 { // leader epochs that Kafka does not know
		mustOpenHome(t, m).MustClose(t)
	}
	h := mustOpenHome(t, m)
	ok(t, h.Furnish())
	c, err := store.ParseTopic(map[string]string{"cleanup.policy": "compact"}, h.Store.Defaults())
	ok(t, err)
	for name, n := range map[string]int32{"__consumer_offsets": 1, "__transaction_state": 1} {
		_, err = h.Store.CreateTopics(store.NewTopic{Name: name, Partitions: n, Internal: true, Config: c})
		ok(t, err)
	}
	h.commits(t, -1, "readers", topicOrders, 0, 5)
	h.commits(t, -1, "readers", "gone", 0, 7)
	h.commits(t, 300, "movers", topicOrders, 1, 9)
	ok(t, h.End("__consumer_offsets", 0, 300, 0, true))
	h.commits(t, 301, "movers", topicOrders, 1, 11)
	holds := map[string][]string{}
	for _, topic := range h.Store.Catalog().ByName {
		for n := range topic.Partitions {
			if tp := (store.TP{Topic: topic.Name, Partition: int32(n)}); !topic.Internal {
				holds[tp.String()] = held(t, h, tp.Topic, tp.Partition)
			}
		}
	}
	h.MustClose(t)
	return m, holds
}

// commits appends the record of a committed offset, of a transaction if pid is one.
func (h *home) commits(t *testing.T, pid int64, id, topic string, n int32, offset int64) {
	t.Helper()
	v := kmsg.NewOffsetCommitValue()
	v.Version, v.Offset, v.LeaderEpoch, v.Metadata = 3, offset, 4, "m"
	r, _ := group.Logged{Type: 1, Group: id, Topic: topic, Partition: n, Value: &v}.Record()
	h.journal(t, "__consumer_offsets", pid, r.Key, r.Value)
}

func (h *home) journal(t *testing.T, topic string, pid int64, key, value []byte) {
	t.Helper()
	l, err := h.Log(topic, 0)
	ok(t, err)
	b := batch.Builder{BaseTime: h.Wall}
	b.Add(batch.Record{Key: key, Value: value})
	a, epoch := batch.Attrs(0), int16(-1)
	if pid >= 0 {
		a, epoch = batch.AttrTransactional, 0
	}
	v := b.Done(a, pid, epoch, -1)
	v.Stamp(l.Offsets().End, l.Epoch())
	ok(t, l.AppendAsFollower(v))
	ok(t, h.Wait(l, l.Offsets().End))
}

// emptyKafka is what a broker leaves that has the topics and no record.
func emptyKafka(t *testing.T, m *vfs.Mem, topics map[string]int32) {
	t.Helper()
	write := func(dir, name, text string) {
		t.Helper()
		ok(t, m.MkdirAll(dir, 0o755))
		ok(t, vfs.WriteFileAtomic(m, dir, name, []byte(text)))
	}
	write(kafkaDir, store.PropertiesFile, "version=1\ncluster.id=Some-Kafka_Cluster-Id0\nnode.id=1\n"+
		"directory.id=abcdefghijklmnopqrstuv\n")
	write(kafkaDir, store.CleanFile, `{"version":0,"brokerEpoch":-1}`)
	for topic, n := range topics {
		for p := range n {
			dir := path.Join(kafkaDir, fmt.Sprintf("%s-%d", topic, p))
			for _, suffix := range []string{"log", "index", "timeindex"} {
				write(dir, "00000000000000000000."+suffix, "")
			}
			write(dir, store.TopicIDFile, "version: 0\ntopic_id: "+kafkaID(topic).String())
			write(dir, "leader-epoch-checkpoint", fmt.Sprintf("0\n1\n%d 0\n", kafkaEpoch))
		}
	}
	ok(t, m.SyncAll("/"))
}

func kafkaID(topic string) (id store.TopicID) {
	copy(id[1:], topic)
	return id
}

var kafkaTopics = map[string]int32{topicOrders: 2, topicTxn: 1, topicStamp: 1, topicTrim: 1, topicEmpty: 1,
	"__consumer_offsets": 3, "of-kafka": 1}

func exportAll(m vfs.FS, replace bool) (*export.Report, error) {
	return export.Run(context.Background(), export.Options{From: homeDir, To: kafkaDir, Replace: replace, FS: m,
		Clock: clock.NewSim(homeWall + 1e6)})
}

// held is what a partition holds: its start, then its batches but for their leader epochs.
func held(t *testing.T, h *home, topic string, n int32) []string {
	t.Helper()
	l, err := h.Log(topic, n)
	ok(t, err)
	at := l.Offsets()
	all := []string{fmt.Sprint("start ", at.Start)}
	for from := at.Start; from < at.End; {
		var f plog.Fetch
		ok(t, l.Read(plog.ReadIn{From: from, BytesMax: 1 << 20, AtLeast1: true}, &f))
		for _, part := range f.Parts {
			for len(part) > 0 {
				v, rest, err := batch.Next(part)
				ok(t, err)
				all = append(all, fmt.Sprintf("%d %x", v.BaseOffset(), v[16:]))
				from, part = v.LastOffset()+1, rest
			}
		}
		f.Release()
	}
	return all
}

// inKafka opens what an export has made, as the program opens a directory of Kafka.
func inKafka(t *testing.T, m *vfs.Mem) (*home, *vfs.Mem) {
	t.Helper()
	moved := map[string][]byte{}
	for name, b := range files(t, m, kafkaDir) {
		moved[homeDir+strings.TrimPrefix(name, kafkaDir)] = b
	}
	there := laidOut(t, moved)
	rep, err := fsck.Check(fsck.Options{FS: there, Dir: homeDir})
	ok(t, err)
	if rep.Damage > 0 {
		var text strings.Builder
		ok(t, rep.Print(&text))
		t.Errorf("check of what was exported:\n%s", &text)
	}
	return mustOpenHome(t, there), there
}

// TestExport: every record is at its offset in Kafka's directory, what was open is aborted, nobody who wrote is
// remembered, and committed offsets lie where Kafka looks for them. The source stays as it was.
func TestExport(t *testing.T) {
	m, want := movingHome(t)
	emptyKafka(t, m, kafkaTopics)
	before := sum(files(t, m, homeDir))
	rep, err := exportAll(m, false)
	ok(t, err)
	if sum(files(t, m, homeDir)) != before {
		t.Error("the source was changed")
	}
	if rep.Groups != 2 || rep.Offsets != 2 || len(rep.Partitions) != len(want) {
		t.Errorf("%+v", rep)
	}
	for name := range files(t, m, kafkaDir) {
		if strings.HasPrefix(path.Base(name), "sekali") {
			t.Errorf("%s means nothing to Kafka", name)
		}
	}
	h, there := inKafka(t, m)
	defer h.MustClose(t)
	for name, w := range want {
		tp, _, _ := store.ParseDir(name)
		l, err := h.Log(tp.Topic, tp.Partition)
		ok(t, err)
		got := held(t, h, tp.Topic, tp.Partition)
		open := 0
		if tp.Topic == topicTxn {
			open = 2
		}
		if len(got) != len(w)+open || !slices.Equal(got[:len(w)], w) {
			t.Errorf("%s: %d batches, want %d and %d markers", name, len(got), len(w), open)
		}
		if at := l.Offsets(); at.Stable != at.End || l.ProducerCount() != 0 {
			t.Errorf("%s: %+v, %d producers", name, at, l.ProducerCount())
		}
		if id, err := store.ReadPartitionID(there, path.Join(homeDir, name)); err != nil || id != kafkaID(tp.Topic) {
			t.Errorf("%s: topic id %s, %v", name, id, err)
		}
		if b, err := vfs.ReadFile(there, path.Join(homeDir, name, epochName)); err != nil && len(w) > 1 ||
			strings.Contains(string(b), fmt.Sprintf("\n%d ", kafkaEpoch+1)) {
			t.Errorf("%s: leader epochs %q, %v", name, b, err)
		}
	}
	for id, offset := range map[string]int64{"readers": 5, "movers": 9} {
		if got := movedTo(t, h, id); got != fmt.Sprint(offset, " m -1") {
			t.Errorf("group %s is at %s in its partition, want offset %d", id, got, offset)
		}
	}
}

// movedTo is the last offset of a group in the partition that Kafka looks into.
func movedTo(t *testing.T, h *home, id string) (last string) {
	t.Helper()
	l, err := h.Log("__consumer_offsets", group.Partition(id, kafkaTopics["__consumer_offsets"]))
	ok(t, err)
	var f plog.Fetch
	ok(t, l.Read(plog.ReadIn{BytesMax: 1 << 20, AtLeast1: true}, &f))
	defer f.Release()
	for rest := slices.Concat(f.Parts...); len(rest) > 0; {
		v, next, err := batch.Next(rest)
		ok(t, err)
		ok(t, v.Records(func(r batch.Record) error {
			l, err := group.DecodeRecord(group.Record{Key: r.Key, Value: r.Value})
			if o, is := l.Value.(*kmsg.OffsetCommitValue); is && l.Group == id {
				last = fmt.Sprint(o.Offset, " ", o.Metadata, " ", o.LeaderEpoch)
			}
			return err
		}))
		rest = next
	}
	return last
}

// TestExportCutShort: whenever an export dies, Kafka either has its old partitions or all of the new ones, or does not
// start; the next export ends the matter.
func TestExportCutShort(t *testing.T) {
	m, _ := movingHome(t)
	emptyKafka(t, m, kafkaTopics)
	laid := files(t, m, "/")
	old := sum(partitionFiles(t, m))
	_, err := exportAll(m, false)
	ok(t, err)
	whole := sum(partitionFiles(t, m))
	outcomes := map[string]int{}
	for step := 1; ; step += 31 {
		m := laidOut(t, laid)
		_, err := exportAll(vfs.Inject(m, vfs.Rule{Nth: step, Times: -1, Err: errors.New("dead")}), false)
		if err == nil {
			break
		}
		m = m.Crash(vfs.CrashPlan{Seed: uint64(step), KeepUnsynced: 50})
		names, err := m.ReadDir(kafkaDir)
		ok(t, err)
		switch got := sum(partitionFiles(t, m)); {
		case slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, "sekali-export.") }):
			outcomes["does not start"]++
		case got == old:
			outcomes["old"]++
		case got == whole:
			outcomes["new"]++
		default:
			t.Fatalf("after %d operations Kafka would start on a mixture: %v", step, names)
		}
		if _, err := exportAll(m, true); err != nil {
			t.Fatalf("the export after one that died at operation %d: %v", step, err)
		}
		if sum(partitionFiles(t, m)) != whole {
			t.Fatalf("the export after one that died at operation %d gives something else", step)
		}
	}
	if outcomes["old"] == 0 || outcomes["does not start"] < 10 {
		t.Errorf("died too seldom: %v", outcomes)
	}
}

// partitionFiles are the files that make Kafka's partitions.
func partitionFiles(t *testing.T, m *vfs.Mem) map[string][]byte {
	t.Helper()
	all := files(t, m, kafkaDir)
	maps.DeleteFunc(all, func(name string, _ []byte) bool {
		return path.Dir(name) == kafkaDir || strings.HasPrefix(name, path.Join(kafkaDir, "sekali-export."))
	})
	return all
}

// TestExportRefused: what is in the way is said with what helps, and nothing was touched.
func TestExportRefused(t *testing.T) {
	m, _ := movingHome(t)
	emptyKafka(t, m, kafkaTopics)
	laid := files(t, m, "/")
	prepared := kmsg.NewTxnMetadataValue()
	prepared.ProducerID, prepared.State = 4, kmsg.TransactionStatePrepareCommit
	remove := func(name string) func(m *vfs.Mem) error {
		return func(m *vfs.Mem) error { return vfs.RemoveAll(m, name) }
	}
	for want, spoil := range map[string]func(m *vfs.Mem) error{
		"not stopped in order":               remove(path.Join(homeDir, store.CleanFile)),
		"no log.dir of Apache Kafka":         remove(path.Join(kafkaDir, store.PropertiesFile)),
		"--create --topic bank":              remove(kafkaDir + "/bank-0"),
		"in Kafka it has 1":                  remove(kafkaDir + "/orders-1"),
		"--describe --group any":             removeOffsets,
		"not all of its markers are written": func(m *vfs.Mem) error { return prepare(t, m, &prepared) },
		"CRC-32C mismatch":                   func(m *vfs.Mem) error { return flip(m, homeDir+"/orders-0", 500) },
		"log does not go on at offset 0:":    func(m *vfs.Mem) error { return removeLog(m, homeDir+"/orders-0", 0) },
		"log does not go on at offset":       func(m *vfs.Mem) error { return removeLog(m, homeDir+"/orders-1", 1) },
		"stands where 0 should":              func(m *vfs.Mem) error { return loseFirstBatch(m, homeDir+"/orders-0", false) },
		plog.ErrShrunk.Error():               func(m *vfs.Mem) error { return loseFirstBatch(m, homeDir+"/orders-0", true) },
		"orders-0 holds records": func(m *vfs.Mem) error {
			return vfs.WriteFileAtomic(m, kafkaDir+"/orders-0", "00000000000000000000.log", []byte("x"))
		},
		"stop Kafka first": func(m *vfs.Mem) error {
			_, err := m.LockFile(path.Join(kafkaDir, store.LockFile))
			return err
		},
	} {
		m := laidOut(t, laid)
		ok(t, spoil(m))
		before := sum(partitionFiles(t, m))
		if _, err := exportAll(m, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want: %s", err, want)
		}
		if sum(partitionFiles(t, m)) != before {
			t.Errorf("%s: Kafka's partitions were touched", want)
		}
	}
}

func removeOffsets(m *vfs.Mem) (err error) {
	for n := range kafkaTopics["__consumer_offsets"] {
		err = errors.Join(err, vfs.RemoveAll(m, fmt.Sprintf("%s/__consumer_offsets-%d", kafkaDir, n)))
	}
	return err
}

// prepare leaves a transaction that is decided and has no markers yet.
func prepare(t *testing.T, m *vfs.Mem, v *kmsg.TxnMetadataValue) error {
	h := mustOpenHome(t, m)
	h.journal(t, "__transaction_state", -1, append([]byte{0, 0, 0, 5}, "pay-1"...), v.AppendTo(nil))
	return h.Close()
}

// removeLog removes one segment of a partition.
func removeLog(m *vfs.Mem, dir string, n int) error {
	names, err := m.ReadDir(dir)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
	return errors.Join(err, m.Remove(path.Join(dir, names[n])))
}

// loseFirstBatch takes a whole batch out of a partition, which may be one that compaction has been over.
func loseFirstBatch(m *vfs.Mem, dir string, compacted bool) error {
	const name = "00000000000000000000.log"
	b, err := vfs.ReadFile(m, path.Join(dir, name))
	if err == nil && compacted {
		h := plog.Holes{Below: 1000, Sizes: []plog.SegmentSize{{End: 1000, Bytes: int64(len(b))}}}
		err = vfs.WriteFileAtomic(m, dir, plog.HolesFile, h.Encode())
	}
	_, rest, bad := batch.Next(b)
	return errors.Join(err, bad, vfs.WriteFileAtomic(m, dir, name, rest))
}

// flip changes a byte of the first log of a partition.
func flip(m *vfs.Mem, dir string, at int64) error {
	f, err := m.OpenFile(path.Join(dir, "00000000000000000000.log"), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte{0xa5}, at)
	return errors.Join(err, f.Close())
}
