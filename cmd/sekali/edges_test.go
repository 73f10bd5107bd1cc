package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestResumeCommandFitsTheEncoding(t *testing.T) {
	x := withDaemon(t)
	wide := "\xff\xfe" + strings.Join(strings.Split("k:1\nbad\n", ""), "\x00") + "\x00"
	x.feeds(wide, exitFailed, "produce t -K :", "resume: iconv -f UTF-16 -t UTF-8 INPUT | tail -n +2 | sekali")
	x.feeds("{\"value\":1}\rbad\r", exitFailed, "produce t --json", `perl -pe 's/\r\n?/\n/g' INPUT | tail -n +2 |`)
	x.feeds("{\"value\":1}\r\nbad\r\n", exitFailed, "produce t --json", "resume: tail -n +2 INPUT |")
}

func TestKeysAreNotDiscarded(t *testing.T) {
	x := withDaemon(t)
	x.feeds("a:1\n", exitUsage, "produce t -k x -K :", "would discard")
	x.feeds(`{"value":1}`+"\n"+`{"key":"a"}`, exitFailed, "produce t -k x --json", "line 2: it has a key of its own")
	x.prints("consume t -e --keys", "x 1")
}

func TestHangupAbortsTheTransaction(t *testing.T) {
	if hangupIgnored {
		t.Skip("SIGHUP is ignored here, as under nohup, and a child process inherits that")
	}
	p := startProcess(t, "produce t --transaction -b "+withDaemon(t).d.addr)
	p.write("a\n")
	p.await("created topic")
	ok(t, p.cmd.Process.Signal(syscall.SIGHUP))
	p.await("the transaction is aborted")
	p.ends(exitFailed)
}

func TestClosedOutput(t *testing.T) {
	for flag, want := range map[int]bool{os.O_RDWR: true, os.O_WRONLY: false} {
		f, err := os.OpenFile(os.DevNull, flag, 0)
		ok(t, err)
		if got := wasClosed(f); got != want {
			t.Errorf("flag %d: %v", flag, got)
		}
		ok(t, f.Close())
	}
}

func TestOversizedInputNamesTheLimit(t *testing.T) {
	for name, want := range map[string]string{
		"00000000000000000000.log": "a segment's limit", "meta.properties": "limit of 8 MiB",
		"sekali.backup": "limit of 256 MiB",
	} {
		file := filepath.Join(t.TempDir(), name)
		ok(t, os.WriteFile(file, nil, 0o600))
		ok(t, os.Truncate(file, 3<<30))
		if code, _, errs := command("", "dump", file); code == exitOK || !strings.Contains(errs, want) {
			t.Errorf("%s: status %d, said %q", name, code, errs)
		}
	}
	withDaemon(t).feeds("", exitFailed, "bench produce --clients 100000000 -n 1", "--clients is at most")
}

func TestACLThatMatchesNobody(t *testing.T) {
	x := withDaemon(t, "authorizer.class.name=acl", "super.users=User:ANONYMOUS")
	const add = "acl add --principal user:al --operation read --topic t"
	x.feeds("", exitFailed, add+" --deny", "would deny nothing", "User:NAME")
	x.feeds("", exitOK, add, "warning", "User:NAME")
}

func TestLoginIsReadAsUTF8(t *testing.T) {
	dir := t.TempDir()
	if code, _, errs := command("päw", "user", "set", "joe", "--data", dir); code != exitOK {
		t.Fatal(errs)
	}
	d := startDaemon(t, "--data", dir, "--admin", "none", "--set", "listeners=SASL_PLAINTEXT://127.0.0.1:0")
	t.Cleanup(func() { d.stop(t) })
	for password, want := range map[string]string{"päw": "", `p\u00e4w`: "", "p\xe4w": "line 3: the text is not UTF-8"} {
		file := filepath.Join(t.TempDir(), "client.properties")
		ok(t, os.WriteFile(file, fmt.Appendf(nil, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"+
			"sasl.jaas.config=M required username=joe password='%s';\n", password), 0o600))
		code, _, errs := command("", "topic", "list", "-b", d.addr, "--command-config", file)
		if (code == exitOK) != (want == "") || !strings.Contains(errs, want) {
			t.Errorf("%q: status %d, said %q, want %q", password, code, errs, want)
		}
	}
}

func TestSettingWithoutItsPrefix(t *testing.T) {
	_, _, errs := command("", "serve", "--print-config", "--set", "durability=written")
	if !strings.Contains(errs, "did you mean sekali.durability?") {
		t.Error(errs)
	}
}

func TestHangupStopsANodeInOrder(t *testing.T) {
	if hangupIgnored {
		t.Skip("SIGHUP is ignored here, as under nohup, and a child process inherits that")
	}

	p := startProcess(t, "serve --listen 127.0.0.1:0 --admin none --data "+t.TempDir())
	p.await("is ready on")
	ok(t, p.cmd.Process.Signal(syscall.SIGHUP))
	p.await("stopped")
	p.ends(0)
}
