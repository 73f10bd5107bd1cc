package main

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"sekali"
)

// The backup is taken beside a writer and inside an open transaction, and the commands check and restore it.
func TestABackupOfTheGoAPIIsRestored(t *testing.T) {
	ctx, top := t.Context(), t.TempDir()
	target, restored, audit := filepath.Join(top, "backup"), filepath.Join(top, "restored"), filepath.Join(top, "audit")
	o := sekali.Options{Log: slog.New(slog.DiscardHandler), Settings: map[string]string{"sekali.audit.file": audit,
		"transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1"}}
	db, err := sekali.Open(ctx, filepath.Join(top, "data"), o)
	ok(t, err)
	defer func() { ok(t, db.Close()) }()
	ok(t, db.EnsureTopic(ctx, "plain", 1, map[string]string{"sekali.dedup.window.ms": "3600000"}))
	ok(t, db.EnsureTopic(ctx, "undecided", 1, nil))
	numbered := func(n int) sekali.Record { return sekali.Record{ID: strconv.Itoa(n), Value: []byte(strconv.Itoa(n))} }
	_, err = db.Append(ctx, "plain", numbered(0), numbered(1), numbered(2))
	ok(t, err)
	ok(t, db.Trim(ctx, sekali.Position{Topic: "plain", Offset: 1}))

	writing, stop := context.WithCancel(ctx)
	defer stop()
	wrote := make(chan error, 1)
	go func() {
		var err error
		for n := 3; writing.Err() == nil && err == nil; n++ {
			_, err = db.Append(ctx, "plain", numbered(n))
		}
		wrote <- err
	}()
	w, err := db.Writer(ctx, "w")
	ok(t, err)
	var before []sekali.Bounds
	ok(t, w.Transact(ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(ctx, "undecided", sekali.Record{})
		ok(t, err)
		before, err = db.Bounds(ctx, "plain")
		ok(t, err)
		return db.Backup(ctx, target)
	}))
	stop()
	ok(t, <-wrote)
	ok(t, db.Close())
	if lines, err := os.ReadFile(audit); strings.Count(string(lines), `"event":"backup"`) != 2 {
		t.Errorf("the audit log lacks the start or the end of the backup: %v\n%s", err, lines)
	}

	if _, err := sekali.Open(ctx, target, o); err == nil || !strings.Contains(err.Error(), "sekali restore") {
		t.Fatalf("opening a backup: %v", err)
	}
	for _, words := range [][]string{{"check", target}, {"restore", target, restored}} {
		if code, out, errs := command("", words...); code != exitOK {
			t.Fatalf("%s: status %d, %s%s", words[0], code, out, errs)
		}
	}
	db, err = sekali.Open(ctx, restored, o)
	ok(t, err)
	next := 1
	for r, err := range db.ReadTopic(ctx, "plain") {
		if err != nil || r.At.Offset != int64(next) || string(r.Value) != strconv.Itoa(next) {
			t.Fatalf("record %d is %+v, %v", next, r, err)
		}
		next++
	}
	if int64(next) < before[0].End.Offset {
		t.Errorf("the records end at %d, and at %d before the backup", next, before[0].End.Offset)
	}
	if got, err := db.Append(ctx, "plain", numbered(2)); err != nil || !got[0].Duplicate {
		t.Errorf("a repeat after the restore: %+v, %v", got, err)
	}
	for r, err := range db.ReadTopic(ctx, "undecided") {
		t.Errorf("the transaction that was open has left %+v, %v", r, err)
	}
}
