package broker

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"sekali/internal/storage/store"
	"sekali/internal/testkit"
)

// logLines keeps what is logged as JSON.
type logLines struct{ testkit.Log }

func (l *logLines) logger() *slog.Logger {
	return slog.New(slog.NewJSONHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// with returns the lines in which key has the value.
func (l *logLines) with(key string, value any) []map[string]any {
	var found []map[string]any
	for line := range bytes.Lines([]byte(l.String())) {
		m := map[string]any{}
		if err := json.Unmarshal(line, &m); err == nil && fmt.Sprint(m[key]) == fmt.Sprint(value) {
			found = append(found, m)
		}
	}
	return found
}

// TestNotices: every kind says what it is, whether or not the notice has a text of its own.
func TestNotices(t *testing.T) {
	var lines logLines
	s := &Server{log: lines.logger()}
	s.notice(store.Notice{Kind: store.NoticeForeign, Path: "/data/odd"})
	s.notice(store.Notice{Kind: store.NoticeLoss, TP: store.TP{Topic: "t", Partition: 3}, Text: "at least", N: 7})
	s.notice(store.Notice{Kind: store.NoticeOffline, TP: store.TP{Topic: "t"}, Err: errors.New("crc")})
	s.warnForeignFiles()
	got := lines.with("msg", "the data directory holds other files; they are left alone")
	if len(got) != 1 || got[0]["level"] != "WARN" || got[0]["first"] != "odd" {
		t.Errorf("foreign: %v", got)
	}
	if got := lines.with("msg", "data loss"); len(got) != 1 || got[0]["level"] != "ERROR" || got[0]["records"] != 7.0 ||
		got[0]["partition"] != 3.0 || got[0]["what"] != "at least" {
		t.Errorf("loss: %v", got)
	}
	if got := lines.with("msg", "partition offline"); len(got) != 1 || got[0]["level"] != "ERROR" ||
		got[0]["err"] != "crc" {
		t.Errorf("offline: %v", got)
	}
	s.metrics = newMetrics()
	for k := store.NoticeFileSystem; k <= store.NoticeFault; k++ {
		if noticeKinds[k].name == "" {
			t.Errorf("a notice of kind %d says nothing", k)
		}
	}
}
