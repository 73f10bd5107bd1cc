package store

import (
	"errors"
	"path"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
)

// withBufferedRecord gives a test a node whose replica pay-0 has a committed record that its segment file lacks.
func withBufferedRecord(t *testing.T, fn func(t *testing.T, n *peerNode, files *vfs.Injector)) {
	inTrio(t, func(t *testing.T, w *trio) {
		n := w.nodes[1]
		n.stop()
		files := vfs.Inject(n.fs)
		c := n.config(files)
		withRing(256)(&c)
		c.Cluster.Dropped = func(TP) bool { return false }
		ok(t, n.open(c))

		// A small segment reserves no blocks, and a log that has all rounds to itself flushes its own file.
		n.create("pay", 1)
		n.create("other", 1)
		for i := range int32(4) {
			n.write("other", i+1, int64(i+1), "x")
			n.write("pay", i+1, int64(i+1), strings.Repeat("x", 30<<10))
		}

		n.write("pay", 5, 5, "precious")
		equal(t, "in the file at first", n.filed(), false)
		fn(t, n, files)
	})
}

// filed reports whether the segment file of pay-0 has the record of withBufferedRecord, also once it is set aside.
func (n *peerNode) filed() bool {
	names, err := n.fs.ReadDir(dataDir)
	ok(n.w.t, err)

	for _, name := range names {
		if strings.HasPrefix(name, "pay-0") {
			data, err := vfs.ReadFile(n.fs, path.Join(dataDir, name, "00000000000000000000.log"))
			ok(n.w.t, err)
			return strings.Contains(string(data), "precious")
		}
	}
	return false
}

func (n *peerNode) copyOfPay() *Copy {
	c, err := n.s.Copy(pay0)
	ok(n.w.t, err)
	return c
}

var bufferedStates = map[string]func(*peerNode){
	"serving": func(*peerNode) {},
	"failed":  func(n *peerNode) { n.log("pay", 0).Fail("flush", syscall.EIO) },
	"closed": func(n *peerNode) {
		n.log("pay", 0).Fail("flush", syscall.EIO)
		ok(n.w.t, n.copyOfPay().Close(syscall.EIO))
	},
}

func TestReadersOfAReplicasFilesSeeBufferedRecords(t *testing.T) {
	readers := map[string]func(*peerNode){
		"healing": func(n *peerNode) { ok(n.w.t, n.copyOfPay().Settle()) },
		"tiering": func(n *peerNode) {
			n.copyOfPay().p.tier.Store(&tierformat.Key{End: 5})
			_, err := KeepUnverified(n.s, pay0, 5)
			ok(n.w.t, err)
		},
		"setting aside": func(n *peerNode) {
			n.w.assign(n.s.Catalog().ByName["pay"], 2, 3)
			synctest.Wait()
		},
		"a start after a kill": func(n *peerNode) {
			after := n.fs.Kill()
			n.stop()
			n.fs = after
			n.startWithRing()
		},
	}

	for state, enter := range bufferedStates {
		for reader, read := range readers {
			t.Run(state+"/"+reader, func(t *testing.T) {
				withBufferedRecord(t, func(t *testing.T, n *peerNode, _ *vfs.Injector) {
					enter(n)
					read(n)
					equal(t, "in the file", n.filed(), true)
				})
			})
		}
	}
}

func TestAnUnwritableReplicaKeepsItsBufferedRecords(t *testing.T) {
	for state, enter := range bufferedStates {
		t.Run(state, func(t *testing.T) {
			withBufferedRecord(t, func(t *testing.T, n *peerNode, files *vfs.Injector) {
				enter(n)
				one := files.Add(vfs.Rule{Op: "writeat", Match: "*.log", Err: syscall.EIO})
				many := files.Add(vfs.Rule{Op: "writevat", Match: "*.log", Err: syscall.EIO})
				if err := n.copyOfPay().Settle(); !errors.Is(err, syscall.EIO) {
					t.Fatalf("Settle returns %v for files that lack a record", err)
				}

				one.Remove()
				many.Remove()
				ok(t, n.copyOfPay().Settle())
				equal(t, "in the file", n.filed(), true)
			})
		})
	}
}

func TestANodeAtRestHasCompleteFiles(t *testing.T) {
	withBufferedRecord(t, func(t *testing.T, n *peerNode, _ *vfs.Injector) {
		time.Sleep(time.Second / 2)
		equal(t, "in the file", n.filed(), true)
	})
}
