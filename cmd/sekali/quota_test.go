package main

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sekali/internal/cluster/convert"
	"sekali/internal/export"
	"sekali/internal/feature"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

func (x *tools) wantQuotas(want string, filter ...string) {
	x.t.Helper()
	_, rows, _ := strings.Cut(x.must(append([]string{"quota", "list"}, filter...)...), "\n")
	if got := strings.Join(strings.Fields(rows), " "); got != want {
		x.t.Errorf("quotas %v: %q, want %q", filter, got, want)
	}
}

func TestQuotaCommands(t *testing.T) {
	x := withDaemon(t)
	x.must("quota", "set", "--user", "User:alice", "producer_byte_rate=10MiB/s", "request_percentage=12.5%")
	x.must("quota", "set", "--user", "alice", "--default-client-id", "consumer_byte_rate=500")
	x.must("quota", "set", "--ip", "192.0.2.1", "connection_creation_rate=5")
	for says, words := range map[string]string{
		"say whose quota":      "set producer_byte_rate=1",
		"cannot be combined":   "set --default-ip --user a producer_byte_rate=1",
		"user is empty":        "set --user= producer_byte_rate=1",
		"use one of":           "set --user a producer-byte-rate=1MiB",
		"such as 512MiB":       "set --user a producer_byte_rate=10M",
		"such as 50":           "set --user a request_percentage=0,5",
		"above 0":              "set --user a consumer_byte_rate=1 producer_byte_rate=0",
		"has no quotas":        "delete --user a",
		"no quota consumer_by": "delete --user alice producer_byte_rate consumer_byte_rate",
	} {
		x.refused(says, append([]string{"quota"}, strings.Fields(words)...)...)
	}
	x.wantQuotas("alice - - producer_byte_rate 10485760 (10 MiB/s) alice - - request_percentage 12.5 "+
		"alice <default> - consumer_byte_rate 500", "--user", "alice")
	all := read[[]printedQuota](x, "quota", "list", "--default-client-id")
	if len(all) != 1 || len(all[0].Entity) != 2 || all[0].Entity["client-id"] != nil || all[0].Value != 500 {
		t.Errorf("%+v", all)
	}
	x.must("quota", "delete", "--ip", "192.0.2.1", "connection_creation_rate")
	x.must("quota", "delete", "--user", "alice")
	x.wantQuotas("alice <default> - consumer_byte_rate 500")
}

func wantQuotaFeature(t *testing.T, fs vfs.FS, dir string) {
	t.Helper()
	if names, err := store.Features(fs, dir); err != nil || !slices.Contains(names, feature.Quotas) {
		t.Errorf("features %v, %v", names, err)
	}
}

func TestQuotasSurviveInitAndDetach(t *testing.T) {
	t.Parallel()
	const first = "a - - producer_byte_rate 1"
	n := sampleInMemory(t)
	n.serve(nil, func(x *tools) { x.must("quota", "set", "--user", "a", "producer_byte_rate=1") })
	_, _, err := convert.Init(t.Context(), n.config(n.fs).Store, 0, initPeer, "")
	ok(t, err)
	n.serveFirst(func(x *tools) {
		x.wantQuotas(first)
		x.must("quota", "set", "--user", "b", "consumer_byte_rate=2")
	})
	_, err = convert.Detach(t.Context(), n.config(n.fs).Store, convert.Options{AcceptLoss: true})
	ok(t, err)
	wantQuotaFeature(t, n.fs, n.dir)
	n.serve(nil, func(x *tools) { x.wantQuotas(first + " b - - consumer_byte_rate 2") })
}

func TestQuotasAreBackedUpCheckedAndDumped(t *testing.T) {
	top := t.TempDir()
	data, copied, restored := filepath.Join(top, "data"), filepath.Join(top, "backup"), filepath.Join(top, "restored")
	serve := func(dir string) *tools {
		return &tools{t, startDaemon(t, "--listen", "127.0.0.1:0", "--admin", "none", "--data", dir)}
	}
	original := serve(data)
	original.must("quota", "set", "--client-id", "app", "producer_byte_rate=7")
	for _, words := range [][]string{{"backup", data, copied}, {"restore", copied, restored}, {"check", restored}} {
		if code, out, errs := command("", words...); code != exitOK {
			t.Fatalf("%v: %s%s", words, out, errs)
		}
	}
	wantQuotaFeature(t, vfs.OS(), restored)
	_, log, _ := command("", "dump", filepath.Join(restored, "sekali.meta"))
	_, snapshot, _ := command("", "dump", filepath.Join(restored, "sekali.meta.snapshot"))
	if !strings.Contains(log+snapshot, "producer_byte_rate") {
		t.Errorf("the dumps: %s%s", log, snapshot)
	}
	original.d.stop(t)

	x := serve(restored)
	defer x.d.stop(t)
	x.wantQuotas("- app - producer_byte_rate 7")
}

func TestExportNamesMissingQuotas(t *testing.T) {
	var out bytes.Buffer
	warnMissingQuotas(&out, []export.Quota{{Entity: map[string]*string{"user": new("o'hara"), "client-id": nil},
		Values: map[string]float64{"producer_byte_rate": 1e7}}})
	if !strings.Contains(out.String(), `--client-defaults --user 'o'"'"'hara': producer_byte_rate=10000000`) {
		t.Error(out.String())
	}
}
