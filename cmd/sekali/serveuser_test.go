package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/testkit/slow"
)

const initialPassword = "s3cret-of-root"

// withInitialUser makes the nodes SASL-only, and returns the password's file and a client's.
func withInitialUser(t *testing.T, nodes ...*clusterNode) (password, client string) {
	password, client = filepath.Join(t.TempDir(), "password"), filepath.Join(t.TempDir(), "root.properties")
	for name, text := range map[string]string{
		password: initialPassword + "\r\n",
		client: "security.protocol=SASL_PLAINTEXT\nsasl.mechanisms=SCRAM-SHA-512\nsasl.username=root\n" +
			"sasl.password=" + initialPassword,
	} {
		ok(t, os.WriteFile(name, []byte(text), 0o600))
	}
	for _, n := range nodes {
		n.words = append(n.words, "--set", "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT",
			"--initial-user", "root")
		n.env = append(n.env, "SEKALI_INITIAL_PASSWORD_FILE="+password)
	}
	return password, client
}

func TestClusterWithInitialUser(t *testing.T) {
	slow.Test(t)
	nodes, _ := threeNodes(t)
	_, client := withInitialUser(t, nodes...)
	for _, n := range nodes {
		n.start()
	}
	logs := ""
	for i, n := range nodes {
		n.says(fmt.Sprintf("node %d of 3)", i+1))
		n.says("msg=serving")
		logs += n.log.String()
	}
	if strings.Count(logs, "initial user created") != 1 || strings.Contains(logs, initialPassword) {
		t.Errorf("want one creation and no password in:\n%s", logs)
	}
	for _, n := range nodes {
		if out := n.run("", "user", "list", "--command-config", client); !strings.Contains(out, "root") {
			t.Errorf("users: %s", out)
		}
	}

	t.Run("transactional commands work", func(t *testing.T) {
		nodes[0].run("", "topic", "create", "orders", "--partitions", "3", "--command-config", client)
		for _, words := range [][]string{
			{"produce", "orders", "--transaction"}, {"txn", "list"}, {"txn", "find-hanging"},
			{"bench", "txn", "--topic", "orders", "-n", "3"},
		} {
			code, _, errs := command("one\n", append(words, "-b", nodes[0].addr, "--command-config", client)...)
			if code != 0 {
				t.Errorf("%v: status %d, said %q", words, code, errs)
			}
		}
	})

	t.Run("a backup has the records and the user", func(t *testing.T) {
		saved, dir := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
		for _, words := range [][]string{
			{"backup", nodes[1].dir, saved}, {"check", saved}, {"restore", saved, dir}, {"check", dir},
		} {
			if code, out, errs := command("", words...); code != 0 {
				t.Fatalf("%v: status %d, %s%s", words, code, out, errs)
			}
		}
		d := startDaemon(t, "--data", dir, "--listen", "127.0.0.1:0", "--admin", "none",
			"--set", "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT")
		defer d.stop(t)
		code, out, errs := command("", "consume", "orders", "--exit-at-end", "-b", d.addr, "--command-config", client)
		if code != 0 || !strings.Contains(out, "one\n") {
			t.Errorf("status %d, %q, %s", code, out, errs)
		}
	})
}

func TestSingleNodeWithInitialUser(t *testing.T) {
	nodes, _ := threeNodes(t)
	n := nodes[0]
	n.words = []string{"serve", "--data", n.dir, "--listen", n.addr, "--admin", "none"}
	for says, words := range map[string][]string{
		"give both":      {"--initial-user", "root"},
		"standard input": {"--initial-user", "root", "--initial-password-file=-"},
		"longer than":    {"--initial-user", strings.Repeat("x", 256), "--initial-password-file", "missing"},
		"no such file":   {"--initial-user", "root", "--initial-password-file", "missing"},
		"no password":    {"--initial-user", "root", "--initial-password-file", os.DevNull},
	} {
		if code, _, errs := command("", append(n.words, words...)...); code != exitFailed ||
			!strings.Contains(errs, says) {
			t.Errorf("%v: status %d, said %q, want %q", words, code, errs, says)
		}
	}
	password, client := withInitialUser(t, n)
	for _, says := range []string{"initial user created", "initial user skipped"} {
		n.start()
		n.says(says)
		n.says("is ready")
		n.run("", "user", "list", "--command-config", client)
		n.signal(syscall.SIGTERM)
		ok(t, os.RemoveAll(password))
	}
}
