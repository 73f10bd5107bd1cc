package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/group"
)

func TestUnavailableIsNotAbsent(t *testing.T) {
	dir := t.TempDir()
	words := []string{"--data", dir, "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0",
		"--set", "offsets.topic.num.partitions=3"}
	d := startDaemon(t, words...)
	want := func(status int, line string, parts ...string) {
		t.Helper()
		code, out, errs := command("x\ny\n", append(strings.Fields(line), "-b", d.addr)...)
		got := strings.Join(strings.Fields(out+errs), " ")
		ok := code == status && !strings.Contains(got, "no such")
		for _, part := range parts {
			ok = ok && strings.Contains(got, part)
		}
		if !ok {
			t.Errorf("%s: status %d, want %d and %q:\n%s%s", line, code, status, parts, out, errs)
		}
	}
	want(exitOK, "topic create o one -p 1")
	want(exitOK, "produce o")
	want(exitOK, "produce one")
	for _, id := range []string{"a", "b", "c --queue"} { // one in each partition of the offsets topic
		want(exitOK, "group reset-offsets --topic o --topic one --to-earliest --execute "+id)
	}
	d.stop(t)
	for _, name := range []string{"one-0", fmt.Sprint("__consumer_offsets-", group.Partition("a", 3))} {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(t.TempDir(), name)); err != nil {
			t.Fatal(err)
		}
	}
	d = startDaemon(t, words...)
	defer d.stop(t)

	const unlisted, offline = "not all groups can be listed", "offline or without a leader: one-0;"
	for _, line := range []string{"group describe a", "group prune --idle 1ms", "group delete a --dry-run", "queue list"} {
		want(exitFailed, line, unlisted)
	}
	want(exitFailed, "group list", unlisted, "b classic Empty")
	want(exitFailed, "group describe b", offline, "lag at least 2", "o 0 0 2 2", "one 0 0 - - - LEADER_NOT_AVAILABLE")
	want(exitFailed, "group describe c", offline, "lag at least 2", "o 0 0 2 2")
	want(exitFailed, "topic describe o one", offline, "o id", " 0 2 ", "-1 LEADER_NOT_AVAILABLE")

	stock, err := kadm.NewOptClient(kgo.SeedBrokers(d.addr))
	ok(t, err)
	defer stock.Close()
	if listed, err := stock.ListGroups(t.Context()); err != nil || len(listed) != 2 {
		t.Errorf("a stock client lists %v: %v", listed, err)
	}

	admin := regexp.MustCompile(`admin.*?(127[0-9.]+:[1-9][0-9]+)`).FindStringSubmatch(d.log.String())[1]
	resp, err := http.Get("http://" + admin + "/console/group?id=a")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("the group's page: %s\n%s", resp.Status, body)
	}
}
