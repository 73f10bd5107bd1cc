package store

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/base/retention"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/pidmap"
	"sekali/segment"
)

func transact(t *testing.T, l *plog.Log, pid int64, value string, commit bool) {
	b := batch.Builder{BaseTime: 1_700_000_000_000}
	b.Add(batch.Record{Value: []byte(value)})
	v := b.Done(batch.AttrTransactional, pid, 0, 0)
	in := plog.AppendIn{Batch: v, Checked: batch.Checked{MaxTime: v.MaxTime()}, Version: 9}
	_, err := l.Append(in)
	if rejected, is := errors.AsType[*plog.RejectError](err); is {
		in.Guard = rejected.Decision.Guard
		_, err = l.Append(in)
	}
	ok(t, err)
	_, err = l.AppendMarker(0, batch.Marker{PID: pid, Commit: commit, Time: b.BaseTime}, false)
	ok(t, err)
}

func TestShortTransactionIndexWithoutChecksums(t *testing.T) {
	for _, c := range []struct {
		origin  string
		expired bool
		entries int // that are left; -1: the file is gone
	}{
		{"", true, 0}, {"0.3.0", false, -1}, {"0.3.0", false, 0}, {"0.3.0", true, 1},
		{"kafka", true, -1}, {"kafka", false, 1}, {"backup", true, 0},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			m, dir := vfs.NewMem(), dataDir+"/t-0/"
			n := mustStart(t, m, func(c *Config) { c.ProducerExpire = 5 * time.Second })
			l := n.create(t, "t", 1, nil).Partitions[0]
			transact(t, l, 1, "aborted", false)
			transact(t, l, 2, "aborted", false)
			if c.expired {
				n.tick(70)
				l.Producers(func(p pidmap.Producer) bool { t.Fatalf("not expired: %+v", p); return false })
			}
			_, err := putDurable(l, oneBatch(-1, 0, "plain"))
			ok(t, err)
			_, err = n.s.CreateTopics(NewTopic{Name: "__transaction_state", Partitions: 1, Internal: true,
				Config: n.s.Catalog().ByName["t"].Config})
			ok(t, err)
			mustClose(t, n)
			if c.origin != "" {
				ok(t, m.Remove(dataDir+"/"+retention.ClockFile))
			}
			switch ok(t, m.Remove(dir+plog.AbortedFile)); c.origin {
			case "backup":
				ok(t, Renew(t.Context(), m, dataDir, time.Now().UnixMilli(), 0))
			case "kafka":
				ok(t, errors.Join(m.Remove(dataDir+"/"+FormatFile), m.Remove(dataDir+"/sekali.meta")))
			}
			if name := dir + segment.Name(0, segment.TxnSuffix); c.entries < 0 {
				ok(t, m.Remove(name))
			} else {
				edit(t, m, name, func(b []byte) []byte { return b[:c.entries*index.TxnEntryLen] })
			}
			for run := range 3 {
				n = mustStart(t, m, nil)
				var f plog.Fetch
				ok(t, log(t, n, "t", 0).Read(plog.ReadIn{BytesMax: 1 << 20, Committed: true}, &f))
				if len(f.Aborted) != 2 {
					t.Errorf("start %d: aborted are %+v", run, f.Aborted)
				}
				if f.Release(); run == 0 {
					m = cutPower(m, n)
				} else {
					mustClose(t, n)
				}
			}
		})
	}
}

// Without the file each start would read the log.
func TestLargeLogWithoutAbortsHasChecksums(t *testing.T) {
	m, value := vfs.NewMem(), strings.Repeat("x", 400<<10)
	n := mustStart(t, m, nil)
	logs, dirs := n.create(t, "t", 2, nil).Partitions, []string{dataDir + "/t-0", dataDir + "/t-1"}
	for pid := range int64(3) {
		transact(t, logs[0], pid, value, true)
		_, err := putDurable(logs[1], oneBatch(-1, 0, value))
		ok(t, err)
	}
	mustClose(t, n)
	for _, dir := range dirs { // as an older release leaves them
		ok(t, errors.Join(m.Remove(dir+"/"+plog.AbortedFile), m.SyncDir(dir)))
	}
	m = cutPower(m, mustStart(t, m, nil))
	for _, dir := range dirs {
		_, err := m.Stat(dir + "/" + plog.AbortedFile)
		ok(t, err)
	}
}
