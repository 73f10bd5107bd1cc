package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// bank is a transactional producer: transaction n writes n to each of three partitions and commits offset n+1 of a
// group.
type bank struct {
	t     *testing.T
	cl    *kgo.Client
	id    kadm.TopicID
	next  int
	acked atomic.Int64
}

func openBank(x *tools) *bank {
	topics, err := kadm.NewClient(x.client()).ListTopics(context.Background(), "bank")
	ok(x.t, err)
	return &bank{t: x.t, id: topics["bank"].ID, cl: x.client(kgo.TransactionalID("bank"), kgo.DefaultProduceTopic("bank"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))}
}

func (b *bank) transfer(ctx context.Context) error {
	if err := b.cl.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for p := range int32(3) {
		records = append(records, &kgo.Record{Partition: p, Value: []byte(fmt.Sprint(b.next))})
	}
	if err := b.cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	pid, epoch, err := b.cl.ProducerID(ctx)
	if err != nil {
		return err
	}
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.TransactionalID, r.Group, r.ProducerID, r.ProducerEpoch = "bank", "readers", pid, epoch
	at := kmsg.NewTxnOffsetCommitRequestTopic()
	at.Topic, at.TopicID = "bank", b.id
	at.Partitions = []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(b.next) + 1, LeaderEpoch: -1}}
	r.Topics = append(r.Topics, at)
	resp, err := r.RequestWith(ctx, b.cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	if err == nil {
		err = b.cl.EndTransaction(ctx, kgo.TryCommit)
	}
	if err == nil {
		b.next++
		b.acked.Add(1)
	}
	return err
}

// whole demands that every partition holds the same transactions, all from the first one on, and that the group's
// offset is that of the last; it returns how many there are.
func (x *tools) whole() (transactions int) {
	x.t.Helper()
	for p := range 3 {
		got := strings.Fields(x.readable("bank", "--partition", fmt.Sprint(p)))
		for i, v := range got {
			if v != fmt.Sprint(i) {
				x.t.Fatalf("partition %d, record %d is %s", p, i, v)
			}
		}
		if p > 0 && len(got) != transactions {
			x.t.Fatalf("partition %d holds %d transactions, the one before it %d", p, len(got), transactions)
		}
		transactions = len(got)
	}
	offsets, err := kadm.NewClient(x.client()).FetchOffsets(context.Background(), "readers")
	ok(x.t, err)
	if o, found := offsets.Lookup("bank", 0); !found || o.At != int64(transactions) {
		x.t.Fatalf("%d transactions, the group is at %+v", transactions, o)
	}
	return transactions
}

// TestBackupRestore: a backup taken under load of idempotent and transactional producers is sound, and what is restored
// from it holds every record that was acknowledged before, once, at its offset, and no half of a transaction.
func TestBackupRestore(t *testing.T) {
	top := t.TempDir()
	data, target, restored := filepath.Join(top, "data"), filepath.Join(top, "backup"), filepath.Join(top, "restored")
	words := []string{"--listen", "127.0.0.1:0", "--admin", "none", "--set", "transaction.state.log.num.partitions=2",
		"--set", "offsets.topic.num.partitions=2"}
	x := &tools{t, startDaemon(t, append(words, "--data", data)...)}
	x.must("topic", "create", "bank", "--partitions", "3", "--set", "internal.segment.bytes=20000")
	x.must("topic", "create", "plain", "--set", "internal.segment.bytes=50000")

	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	b, plain := openBank(x), x.client(kgo.DefaultProduceTopic("plain"), kgo.ProducerLinger(0))
	var acked atomic.Int64
	work.Go(func() {
		for ctx.Err() == nil {
			if err := b.transfer(context.Background()); err != nil {
				t.Errorf("transaction %d: %v", b.next, err)
				return
			}
		}
	})
	work.Go(func() {
		for n := int64(0); ctx.Err() == nil; n++ {
			r, err := plain.ProduceSync(context.Background(), kgo.StringRecord(fmt.Sprint(n))).First()
			if err != nil || r.Offset != n {
				t.Errorf("record %d is at %d, %v", n, r.Offset, err)
				return
			}
			acked.Store(n + 1)
		}
	})
	for (b.acked.Load() < 30 || acked.Load() < 30) && !t.Failed() {
		time.Sleep(time.Millisecond)
	}
	leastBank, leastPlain := b.acked.Load(), acked.Load()
	code, out, errs := command("", "backup", data, target)
	if code != exitOK || !strings.Contains(out, "is a backup of") {
		t.Fatalf("backup: status %d, %s%s\n%s", code, out, errs, x.d.log)
	}
	cancel()
	work.Wait()
	pid, epoch, err := b.cl.ProducerID(context.Background())
	ok(t, err)
	x.d.stop(t)

	if code, out, errs := command("", "check", target); code != exitOK {
		t.Errorf("check of the backup: status %d, %s%s", code, out, errs)
	}
	if code, _, errs := command("", append([]string{"serve", "--data", target}, words...)...); code != exitFailed ||
		!strings.Contains(errs, "sekali restore") {
		t.Errorf("serving a backup: status %d, %s", code, errs)
	}
	if code, out, errs := command("", "restore", target, restored); code != exitOK {
		t.Fatalf("restore: status %d, %s%s", code, out, errs)
	}
	if code, _, errs := command("", "restore", target, restored); code != exitFailed ||
		!strings.Contains(errs, "not empty") {
		t.Errorf("restoring over a data directory: status %d, %s", code, errs)
	}
	if code, out, errs := command("", "check", restored); code != exitOK {
		t.Errorf("check of what was restored: status %d, %s%s", code, out, errs)
	}

	x = &tools{t, startDaemon(t, append(words, "--data", restored)...)}
	defer x.d.stop(t)
	for i, v := range strings.Fields(x.must("consume", "plain", "--exit-at-end")) {
		if v != fmt.Sprint(i) {
			t.Fatalf("plain record %d is %s", i, v)
		}
		leastPlain--
	}
	if leastPlain > 0 {
		t.Errorf("%d plain records that were acknowledged before the backup are missing", leastPlain)
	}
	n := x.whole()
	if int64(n) < leastBank {
		t.Errorf("%d transactions, %d were committed before the backup", n, leastBank)
	}
	// The producer went on after the backup: the epoch it has now may come again, and must not be its own then.
	for _, e := range []int16{0, epoch} {
		end := kmsg.NewPtrEndTxnRequest()
		end.Version, end.TransactionalID, end.ProducerID, end.ProducerEpoch, end.Commit = 4, "bank", pid, e, true
		if a := tell[*kmsg.EndTxnResponse](x, end); a.ErrorCode != kerr.ProducerFenced.Code {
			t.Errorf("a producer of the life before the restore, epoch %d: code %d", e, a.ErrorCode)
		}
	}
	again := openBank(x) // takes over what the backup may have found open
	again.next = n
	ok(t, again.transfer(context.Background()))
	if got := x.whole(); got != n+1 {
		t.Errorf("%d transactions after one more than %d", got, n)
	}
}

// TestBackupRefusals: a backup that cannot be taken says why and leaves nothing.
func TestBackupRefusals(t *testing.T) {
	x := withDaemon(t)
	data := strings.Fields(strings.SplitN(x.d.ready, "(data ", 2)[1])[0]
	data = strings.TrimSuffix(data, ",")
	full, stopped := t.TempDir(), t.TempDir()
	ok(t, os.WriteFile(filepath.Join(full, "x"), nil, 0o600))
	for says, words := range map[string][]string{
		"the target is not empty":    {"backup", data, full},
		"lies in the data directory": {"backup", data, filepath.Join(data, "backup")},
		"no daemon serves":           {"backup", stopped, filepath.Join(stopped, "..", "new")},
		"not a finished backup":      {"restore", data, filepath.Join(full, "new")},
	} {
		if code, _, errs := command("", words...); code != exitFailed || !strings.Contains(errs, says) {
			t.Errorf("%v: status %d, said %q, want %q", words, code, errs, says)
		}
	}
	if _, err := os.Stat(filepath.Join(full, "new")); !os.IsNotExist(err) {
		t.Errorf("something was written: %v", err)
	}

	x.must("topic", "create", "hurt")
	x.write("hurt", "", samplePID, 0, 0, 3)
	f, err := os.OpenFile(filepath.Join(data, "hurt-0", "00000000000000000000.log"), os.O_RDWR, 0)
	ok(t, err)
	_, err = f.WriteAt([]byte{0xff}, 70)
	ok(t, err)
	ok(t, f.Close())
	target := filepath.Join(full, "hurt")
	code, _, errs := command("", "backup", data, target)
	if code != exitFailed || !strings.Contains(errs, "the daemon ended the copy") || !strings.Contains(errs, "hurt-0") {
		t.Errorf("of a damaged log: status %d, said %q", code, errs)
	}
	if code, _, errs := command("", "restore", target, filepath.Join(full, "new")); code != exitFailed {
		t.Errorf("an unfinished backup was restored: %s", errs)
	}
}

// TestBackupStays: the commands that change a stopped daemon's directory leave a backup alone, and say what helps.
func TestBackupStays(t *testing.T) {
	x := withDaemon(t)
	data := strings.TrimSuffix(strings.Fields(strings.SplitN(x.d.ready, "(data ", 2)[1])[0], ",")
	x.must("topic", "create", "hurt")
	x.write("hurt", "", samplePID, 0, 0, 3)
	target := filepath.Join(t.TempDir(), "backup")
	if code, _, errs := command("", "backup", data, target); code != exitOK {
		t.Fatal(errs)
	}
	ok(t, os.Truncate(filepath.Join(target, "hurt-0", "00000000000000000000.log"), 30))
	for _, words := range [][]string{{"user", "set", "x", "--data", target}, {"check", "--repair", "--yes", target}} {
		before := storetest.Sum(storetest.Files(t, vfs.OS(), target))
		code, _, errs := command("secret\n", words...)
		if code == exitOK || !strings.Contains(errs, "sekali restore "+target) || strings.Contains(errs, "in use") {
			t.Errorf("%v: status %d, said %q", words, code, errs)
		}
		if storetest.Sum(storetest.Files(t, vfs.OS(), target)) != before {
			t.Errorf("%v has changed the backup", words)
		}
	}
	if _, _, errs := command("secret\n", "user", "set", "x", "--data", data); !strings.Contains(errs, "leave --data out") {
		t.Errorf("beside a daemon: %q", errs)
	}
}
