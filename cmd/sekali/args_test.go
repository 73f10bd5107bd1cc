package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestUsualSpellings(t *testing.T) {
	for words, want := range map[string]string{
		"--version": "sekali devel", "help": "Usage: sekali <command>", "help topic": "Usage: sekali topic <command>",
		"help topic create": "Usage: sekali topic create", "-b h:1 topic --help": "Usage: sekali topic <command>",
		"completion bash": "complete -o default", "completion zsh": "#compdef sekali",
		"completion fish": "complete -c sekali",
	} {
		if code, out, errs := command("", strings.Fields(words)...); code != exitOK || !strings.Contains(out, want) {
			t.Errorf("%s: status %d, printed %q, said %q", words, code, out, errs)
		}
	}
	for words, want := range map[string]string{
		"nope": "sekali", "topic": "sekali topic", "topic list --nope": "sekali topic list", "consume": "sekali consume",
		"produce a b": "sekali produce", "group reset-offsets g --by-duration 1x": "sekali group reset-offsets",
	} {
		code, _, errs := command("", strings.Fields(words)...)
		if code != exitUsage || !strings.HasSuffix(errs, "Try: "+want+" --help\n") {
			t.Errorf("%s: status %d, said %q", words, code, errs)
		}
	}
}

func TestCompletion(t *testing.T) {
	for line, want := range map[string]string{
		"sekali to": "topic", "sekali group re": "reset-offsets", "sekali consume t --fr": "--from --from-beginning",
		"sekali config un": "unset", "sekali topic trim t --be": "--before", "sekali group delete-": "delete-offsets",
		"sekali produce t -z ": "gzip lz4 none snappy zstd",
	} {
		t.Setenv("COMP_LINE", line)
		_, out, errs := command("", "completion", "bash", "--line")
		if got := strings.Join(slices.Sorted(slices.Values(strings.Fields(out))), " "); got != want {
			t.Errorf("%q: %q%s, want %q", line, got, errs, want)
		}
	}
}

func TestDurationFlags(t *testing.T) {
	for text, want := range map[string]time.Duration{"90m": 90 * time.Minute, "1d": 24 * time.Hour, "PT1H": time.Hour} {
		var c groupResetCmd
		parser, err := newParser(&c, streams{}, nil)
		ok(t, err)
		if _, err := parser.Parse([]string{"g", "--by-duration", text}); err != nil || c.ByDuration != want {
			t.Errorf("%s: %v, %v", text, c.ByDuration, err)
		}
	}
}

// seeds is where topic list would connect; nothing is dialled.
func seeds(t *testing.T, words string) (string, error) {
	t.Helper()
	var c cli
	parser, err := newParser(&c, streams{}, nil)
	ok(t, err)
	_, err = parser.Parse(normalize(strings.Fields(words)))
	ok(t, err)
	cl, err := c.Topic.List.client()
	if err != nil {
		return "", err
	}
	defer cl.Close()
	return fmt.Sprint(cl.OptValue(kgo.SeedBrokers)), nil
}

func TestWhereTheDaemonIs(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	ok(t, os.WriteFile(file, []byte("bootstrap.servers=file:1\n"), 0o600))
	for _, c := range [][3]string{
		{"", "topic list", "[127.0.0.1:9092]"},
		{"env:1, env:2", "topic list", "[env:1 env:2]"},
		{"env:1", "-b flag:1 topic list", "[flag:1]"},
		{"env:1", "topic --brokers=flag:1,flag:2 ls", "[flag:1 flag:2]"},
		{"env:1", "-bflag:1 --timeout 1m topic list", "[flag:1]"},
		{"env:1", "topic list --bootstrap-server PLAINTEXT://flag:1", "[flag:1]"},
		{"env:1", "topic list --command-config " + file, "[env:1]"},
		{"", "--command-config " + file + " topic list", "[file:1]"},
	} {
		t.Setenv("SEKALI_BOOTSTRAP", c[0])
		if got, err := seeds(t, c[1]); err != nil || got != c[2] {
			t.Errorf("%q: %s, %v", c, got, err)
		}
	}
	t.Setenv("SEKALI_BOOTSTRAP", "env:0")
	if _, err := seeds(t, "topic list"); err == nil || !strings.Contains(err.Error(), "SEKALI_BOOTSTRAP") {
		t.Errorf("a bad variable: %v", err)
	}
	code, out, errs := command("", "serve", "--print-config")
	if code != exitOK || strings.Contains(out+errs, "SEKALI_BOOTSTRAP") {
		t.Errorf("serve: status %d, said %q", code, errs)
	}
}

func TestRunningDaemonIsNotCalledAbsent(t *testing.T) {
	secure := httptest.NewUnstartedServer(nil)
	secure.TLS, secure.Config.ErrorLog = &tls.Config{}, log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	file := filepath.Join(t.TempDir(), "client.properties")
	ok(t, os.WriteFile(file, []byte("security.protocol=SSL\n"), 0o600))
	for want, words := range map[string][]string{
		"--command-config FILE":              {"-b", secure.Listener.Addr().String()},
		"ssl.truststore.location in " + file: {"-b", secure.Listener.Addr().String(), "--command-config", file},
		"security.protocol in " + file:       {"-b", withDaemon(t).d.addr, "--command-config", file},
	} {
		_, _, errs := command("", append(words, "topic", "list")...)
		if !strings.Contains(errs, want) || strings.Contains(errs, "sekali serve") {
			t.Errorf("said %q, want %q", errs, want)
		}
	}
}

func TestNamesStayText(t *testing.T) {
	x := withDaemon(t)
	const name = "a\x1b[31m\u202e\nb"
	for _, words := range []string{"group delete", "group delete --if-exists", "group describe", "topic create",
		"topic delete", "topic describe", "user set", "user delete", "txn describe", "produce", "consume", "nope"} {
		_, out, errs := command("secret\n", append(strings.Fields(words), name, "-b", x.d.addr)...)
		if strings.ContainsAny(out+errs, "\x1b\u202e") || out+errs == "" {
			t.Errorf("%s: %q", words, out+errs)
		}
	}
	x.must("topic", "create", "t")
	offsets := kadm.Offsets{}
	offsets.AddOffset("t", 0, 0, -1)
	for _, group := range []string{"bad\xff\xfe", "bad\xff\xfd"} {
		ok(t, kadm.NewClient(x.client()).CommitAllOffsets(t.Context(), group, offsets))
	}
	x.prints("group delete bad\xff\xfe", `deleted "bad\xff\xfe"`)
	for _, words := range []string{"list", "describe"} {
		if out := x.must("group", words, "--json"); strings.Count(out, `"group_base64": "YmFk//0="`) != 1 {
			t.Errorf("group %s: %s", words, out)
		}
	}
}

func TestPasswordAsSaved(t *testing.T) {
	for text, want := range map[string][2]string{
		"pä\n": {"pä"}, "pä": {"pä"}, "pä\r\nmore\r\n": {"pä"}, "pä\rmore": {"pä"}, "\xef\xbb\xbfpä\r\n": {"pä"},
		"\xff\xfep\x00\xe4\x00\r\x00\n\x00": {"pä"}, "\xfe\xff\x00p\x00\xe4": {"pä"},
		"p\xe4\n": {"", "iconv -f WINDOWS-1252"}, "p\x00w\x00": {"", "zero byte"}, "\xff\xfep\x00\x00\xd8": {"", "U+FFFD"},
		"pä \n": {"pä ", "white space"}, "\npä\n": {"", "no password"},
		strings.Repeat("x", passwordMax+1): {"", "longer than 4096 bytes"},
	} {
		var said strings.Builder
		got, err := readPassword(streams{in: strings.NewReader(text), err: &said}, "", "joe")
		if err != nil {
			said.WriteString(err.Error())
		}
		if got != want[0] || !strings.Contains(said.String(), want[1]) || want[1] == "" && said.Len() > 0 {
			t.Errorf("%.20q: %q, said %q; want %q", text, got, &said, want)
		}
	}
}
