package bootstrap

import (
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/testkit"
	"sekali/internal/testkit/porttest"
	"sekali/internal/vfs"
	"sekali/meta"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// configs describes three nodes on loopback with empty directories.
func configs(t *testing.T) []Config {
	t.Helper()
	nodes, secret := porttest.Peers(t, 3), []byte(peer.NewSecret())
	all := make([]Config, len(nodes))
	for i := range all {
		all[i] = Config{
			Store: store.Config{Dir: t.TempDir(), FS: vfs.OS()}, Nodes: nodes, NodeID: int32(i + 1), Secret: secret,
			Heartbeat: 20 * time.Millisecond, Election: 200 * time.Millisecond,
		}
	}
	return all
}

// process is one call of Start.
type process struct {
	t      *testing.T
	cancel context.CancelFunc
	done   chan struct{}
	member *Member
	err    error
	stop   func()
	log    testkit.Log
}

func launch(t *testing.T, c Config) *process {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	p := &process{t: t, cancel: cancel, done: make(chan struct{})}
	c.Log = slog.New(slog.NewTextHandler(&p.log, nil))
	go func() {
		defer close(p.done)
		p.member, p.err = Start(ctx, c)
	}()
	p.stop = sync.OnceFunc(func() {
		cancel()
		if <-p.done; p.member != nil {
			must(t, p.member.Close())
		}
	})
	t.Cleanup(p.stop)
	return p
}

// launchAll returns when all have joined.
func launchAll(t *testing.T, all []Config) (ps []*process) {
	t.Helper()
	for _, c := range all {
		ps = append(ps, launch(t, c))
	}
	for _, p := range ps {
		p.joins()
	}
	return ps
}

func (p *process) joins() *process {
	p.t.Helper()
	if <-p.done; p.err != nil {
		p.t.Fatalf("%v\n%s", p.err, p.log.String())
	}
	return p
}

func (p *process) fails(with string) {
	p.t.Helper()
	if <-p.done; p.err == nil || !strings.Contains(p.err.Error(), with) {
		p.t.Fatalf("error %v, want one with %q\n%s", p.err, with, p.log.String())
	}
}

// waits returns when the process has logged text and has not joined.
func (p *process) waits(text string) *process {
	p.t.Helper()
	for !strings.Contains(p.log.String(), text) {
		select {
		case <-p.done:
			p.t.Fatalf("ended with %v before it logged %q\n%s", p.err, text, p.log.String())
		case <-time.After(2 * time.Millisecond):
		}
	}
	return p
}

func (p *process) set(value string) {
	p.t.Helper()
	_, err := p.member.Meta().Txn(p.t.Context(), nil, []meta.Op{{Key: "k", Value: []byte(value)}})
	must(p.t, err)
}

// hasQuorum returns when the member has a leader, and has applied all that is committed.
func (p *process) hasQuorum() {
	p.t.Helper()
	_, err := p.member.Meta().Barrier(p.t.Context())
	must(p.t, err)
}

func (p *process) has(value string) {
	p.t.Helper()
	state, _, err := p.member.Meta().Snapshot(p.t.Context())
	must(p.t, err)
	if it, _ := state.Get("k"); string(it.Value) != value {
		p.t.Fatalf("node %d has %q, want %q", p.member.NodeID, it.Value, value)
	}
}

// files maps what lies below dir, but for the lock, to its time and size.
func files(t *testing.T, dir string) map[string]any {
	t.Helper()
	all := map[string]any{}
	must(t, filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() && info.Name() != store.LockFile {
			all[name] = [2]int64{info.ModTime().UnixNano(), info.Size()}
		}
		return err
	}))
	return all
}

func remove(t *testing.T, c Config, name string) {
	t.Helper()
	must(t, os.RemoveAll(filepath.Join(c.Store.Dir, name)))
}
