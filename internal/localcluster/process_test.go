package localcluster

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func shell(t *testing.T, script string) *Process {
	t.Helper()
	p, err := Launch(exec.Command("sh", "-c", script), filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

func TestStopAcceptsOnlyACleanExit(t *testing.T) {
	for trap, limit := range map[string]time.Duration{"exit 0": time.Minute, "exit 3": time.Minute, "": time.Millisecond} {
		p := shell(t, "trap '"+trap+"' TERM; printf 'x is ready on 127.0.0.1:9'; sleep 0.02; echo '092, more'; "+
			"while :; do sleep 0.02; done")
		if addr, err := p.Ready(time.Minute); addr != "127.0.0.1:9092" || p.Alive() != nil {
			t.Fatalf("ready on %q: %v", addr, err)
		}
		if err := p.Stop(syscall.SIGTERM, limit); (err == nil) != (trap == "exit 0") || p.Alive() == nil {
			t.Errorf("trap %q: %v, then %v", trap, err, p.Alive())
		}
	}
}

func TestEarlyExitIsReportedWithTheLog(t *testing.T) {
	p := shell(t, "echo no space >&2")
	_, unready := p.Ready(time.Minute)
	unserved := p.Await(time.Minute, func() error { return errors.ErrUnsupported })
	for i, err := range []error{unready, unserved, p.Stop(syscall.SIGTERM, time.Minute)} {
		if err == nil || !strings.Contains(err.Error(), "no space") {
			t.Errorf("call %d: %v", i, err)
		}
	}
}
