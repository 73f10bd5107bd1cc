package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"sekali/internal/clock"
	"sekali/internal/cluster/peer/peertest"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// heldMeta lets no transaction through; it keeps the first.
type heldMeta struct {
	meta.MetadataStore
	late chan func()
}

func (h heldMeta) Txn(ctx context.Context, conds []meta.Cond, ops []meta.Op) (meta.Outcome, error) {
	if ops[0].Key != "node/1" {
		return h.MetadataStore.Txn(ctx, conds, ops)
	}
	select {
	case h.late <- func() { _, _ = h.MetadataStore.Txn(context.Background(), conds, ops) }:
	default:
	}
	<-ctx.Done()
	return meta.Outcome{}, meta.ErrUnknown
}

// lone is a cluster of one node, whose metadata outlives its directory.
type lone struct {
	t        *testing.T
	fs       vfs.FS
	meta     meta.MetadataStore
	net      *peertest.Network
	levelMax int
}

func withLone(t *testing.T, test func(*lone)) {
	synctest.Test(t, func(t *testing.T) {
		m, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
		must(t, err)
		defer func() { must(t, closer.Close()) }()
		l := &lone{t, vfs.NewMem(), m, peertest.New(clock.Real()), 0}
		defer l.net.Close()
		test(l)
	})
}

func (l *lone) open(m meta.MetadataStore) (*Node, error) {
	c := testConfig(l.fs)
	c.Cluster = &Cluster{NodeID: 1, Nodes: []string{"one"}, Meta: m, Net: l.net.Start(1), LevelMax: l.levelMax}
	return Open(l.t.Context(), c)
}

// openCurrent requires that the directory does not pass for an old copy.
func (l *lone) openCurrent(m meta.MetadataStore) *Node {
	l.t.Helper()
	n, err := l.open(m)
	must(l.t, err)
	for _, f := range n.Findings() {
		if f.Kind == "old_copy" {
			l.t.Error(f)
		}
	}
	return n
}

// run starts and stops the node. With a topic it has a last copy, and so rejects an old directory.
func (l *lone) run(topic ...string) {
	l.t.Helper()
	n := l.openCurrent(l.meta)
	if <-n.Ready(); topic != nil {
		_, err := n.store.CreateTopics(store.NewTopic{Name: topic[0], Partitions: 1, Config: n.store.Defaults()})
		must(l.t, err)
	}
	synctest.Wait()
	must(l.t, n.Close(l.t.Context()))
}

// runUnregistered ends a start while its registration is under way, and returns what delivers that.
func (l *lone) runUnregistered() func() {
	l.t.Helper()
	held := heldMeta{l.meta, make(chan func(), 1)}
	n := l.openCurrent(held)
	late := <-held.late
	must(l.t, n.Close(l.t.Context()))
	return late
}

func (l *lone) files() map[string]string {
	ofTheLock := []string{store.LockFile, store.ReserveFile}
	names, err := l.fs.ReadDir("/data")
	must(l.t, err)
	all := map[string]string{}
	for _, name := range names {
		if text, err := vfs.ReadFile(l.fs, "/data/"+name); err == nil && !slices.Contains(ofTheLock, name) {
			all[name] = string(text)
		}
	}
	return all
}

func (l *lone) restore(files map[string]string) {
	l.fs = vfs.NewMem()
	must(l.t, l.fs.MkdirAll("/data", 0o700))
	for name, text := range files {
		must(l.t, vfs.WriteFileAtomic(l.fs, "/data", name, []byte(text)))
	}
}

func TestOldCopyIsRejectedUnchanged(t *testing.T) {
	withLone(t, func(l *lone) {
		l.run()
		old := l.files()
		l.run("pay")
		current := l.fs
		for _, lost := range []string{"", store.PropertiesFile} {
			delete(old, lost)
			l.restore(old)
			if _, err := l.open(l.meta); !errors.Is(err, errOldCopy) || !maps.Equal(old, l.files()) {
				l.t.Fatalf("without %q: %v; files %q, were %q", lost, err, l.files(), old)
			}
		}
		l.fs = current
		l.run()
		l.restore(nil)
		l.run("new")
		l.fs = current
		old = l.files()
		if _, err := l.open(l.meta); !errors.Is(err, errOldCopy) || !maps.Equal(old, l.files()) {
			l.t.Fatalf("after a topic was created on another directory: %v", err)
		}
	})
}

func TestUnwritableListMakesNoOldCopy(t *testing.T) {
	withLone(t, func(l *lone) {
		l.run()
		disk, full := l.fs, vfs.Inject(l.fs)
		full.Add(vfs.Rule{Op: "writeat", Match: store.IncarnationsFile + "*", Err: syscall.ENOSPC})
		l.fs = full
		l.run()
		if list, there := l.files()[store.IncarnationsFile]; there {
			l.t.Errorf("a list without the last start is left: %s", list)
		}
		l.fs = disk
		l.run()
	})
}

func TestCurrentDirectoryIsNoOldCopy(t *testing.T) {
	for name, spoil := range map[string]func(map[string]string){
		"whole":   func(map[string]string) {},
		"lost":    func(f map[string]string) { delete(f, store.IncarnationsFile) },
		"empty":   func(f map[string]string) { f[store.IncarnationsFile] = "" },
		"altered": func(f map[string]string) { f[store.IncarnationsFile] = `{"incarnations":["x"],"crc":1}` },
	} {
		t.Run(name, func(t *testing.T) {
			withLone(t, func(l *lone) {
				l.run()
				late := l.runUnregistered()
				files := l.files()
				spoil(files)
				l.restore(files)
				l.runUnregistered()
				l.runUnregistered()
				late()
				l.run()
				old := l.files()
				l.run("pay")
				l.restore(old)
				if _, err := l.open(l.meta); !errors.Is(err, errOldCopy) {
					l.t.Errorf("an old copy afterwards: %v", err)
				}
			})
		})
	}
}
