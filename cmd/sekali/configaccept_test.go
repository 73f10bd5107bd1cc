package main

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// restoredFrom returns a directory restored from the backup of a daemon with these settings, after prepare.
func restoredFrom(t *testing.T, prepare func(*tools), settings ...string) (serve []string) {
	t.Helper()
	restored, _ := backUpAndRestore(t, prepare, settings...)
	return []string{"--data", restored, "--admin", "none", "--listen", "127.0.0.1:0"}
}

// backUpAndRestore returns the directory of restoredFrom, and what the restore has printed.
func backUpAndRestore(t *testing.T, prepare func(*tools), settings ...string) (dir, printed string) {
	t.Helper()
	top := t.TempDir()
	data, target, restored := filepath.Join(top, "data"), filepath.Join(top, "backup"), filepath.Join(top, "restored")
	words := []string{"--data", data, "--admin", "none"}
	for _, s := range settings {
		words = append(words, "--set", s)
	}
	if !slices.ContainsFunc(settings, func(s string) bool { return strings.HasPrefix(s, "listeners=") }) {
		words = append(words, "--listen", "127.0.0.1:0")
	}
	x := &tools{t, startDaemon(t, words...)}
	prepare(x)
	code, _, errs := command("", "backup", data, target)
	x.d.stop(t)
	if code == exitOK {
		code, printed, errs = command("", "restore", target, restored)
	}
	if code != exitOK {
		t.Fatal(errs)
	}
	return restored, printed
}

func TestARestoreKeepsTheCleanupPolicyUntilTheDefaultIsAccepted(t *testing.T) {
	serve := restoredFrom(t, func(x *tools) {
		x.must("topic", "create", "books")
		x.must("topic", "create", "own", "--set", "cleanup.policy=compact")
		cl := x.client()
		for _, topic := range []string{"books", "own"} {
			for _, key := range []string{"a", "b"} {
				ok(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte("v")}).FirstErr())
			}
		}
	}, "listeners=PLAINTEXT://127.0.0.1:0", "log.cleanup.policy=compact")
	if _, out, _ := command("", append([]string{"serve", "--print-config"}, serve...)...); !strings.Contains(out,
		"# recorded in the data directory\nlog.cleanup.policy=compact\n") {
		t.Errorf("the printed settings would change the cleanup policy:\n%s", out)
	}
	x := &tools{t, startDaemon(t, serve...)}
	defer x.d.stop(t)
	held := func() {
		t.Helper()
		if code, out, _ := x.run("cluster", "status"); code != exitFailed ||
			strings.Count(out, "run: sekali config accept log.cleanup.policy\n") != 2 { // the finding and the problem
			t.Fatalf("status %d:\n%s", code, out)
		}
	}
	held()
	plan := x.must("config", "accept", "log.cleanup.policy")
	if !regexp.MustCompile(`from compact to delete +books-0 +1[0-9][0-9] B +offsets 0 to 1\n`).MatchString(plan) ||
		strings.Contains(plan, "own-0") {
		t.Errorf("the plan:\n%s", plan)
	}
	x.refused("no new value", "config", "accept", "log.retention.bytes", "--execute")
	held()
	x.must("config", "accept", "--execute")
	x.must("cluster", "status")
	if out := x.must("config", "list", "log.cleanup.policy"); !regexp.MustCompile(`default .* delete`).MatchString(out) {
		t.Errorf("after accept:\n%s", out)
	}
}

func TestARestoredNodeDoesNotComeUpOpen(t *testing.T) {
	secured := []string{"listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-256",
		"authorizer.class.name=acl"}
	serve := restoredFrom(t, func(*tools) {}, secured...)
	refused := func(lacks string, words ...string) {
		t.Helper()
		code, _, errs := command("", append([]string{"serve"}, words...)...)
		if code != exitFailed || !strings.Contains(errs, "that had "+lacks+", and") ||
			!strings.Contains(errs, "--set sekali.restored.open=true") {
			t.Fatalf("status %d: %s", code, errs)
		}
	}
	refused("ACLs and a listener with logins and logins on every listener", serve...)
	withLogins := append(serve[:4:4], "--set", secured[0], "--set", secured[1])
	refused("ACLs", withLogins...)
	startDaemon(t, append(withLogins, "--set", secured[2])...).stop(t)

	serve = restoredFrom(t, func(*tools) {}, secured...)
	startDaemon(t, append(serve, "--set", "sekali.restored.open=true")...).stop(t)
	refused("ACLs and a listener with logins and logins on every listener", serve...)
}

func TestTheCommandThatARestorePrintsStartsTheNode(t *testing.T) {
	for name, settings := range map[string][]string{
		"open":   nil,
		"logins": {"listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-256"},
		"ACLs":   {"authorizer.class.name=acl"},
	} {
		t.Run(name, func(t *testing.T) {
			_, printed := backUpAndRestore(t, func(*tools) {}, settings...)
			if warns := strings.Contains(printed, "open to everybody"); warns != (settings != nil) {
				t.Errorf("the restore prints: %s", printed)
			}

			_, rest, _ := strings.Cut(printed, "start it by: sekali serve ")
			flags, _, _ := strings.Cut(rest, "\n")
			startDaemon(t, append(strings.Fields(flags), "--admin", "none", "--listen", "127.0.0.1:0")...).stop(t)
		})
	}
}
