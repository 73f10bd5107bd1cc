package plog

import (
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"testing"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
	"sekali/internal/vfs"
)

const runPattern = idmap.FilePrefix + "run.*"

// tinyNode makes runs of a few ids, and merges them in several steps.
func tinyNode() *idmap.Node {
	return &idmap.Node{Sizes: idmap.Sizes{FirstRun: 6, NextRun: 3, MergeStep: 4}}
}

// onNode gives a log no limit of its own.
func onNode(node *idmap.Node) func(*Options) {
	return func(o *Options) { o.IDNode, o.Config.IDs.MaxIDs = node, 0 }
}

func newRunTopic(t testing.TB, partitions int, change ...func(*Options)) *idTopic {
	return newIDTopic(t, partitions, append([]func(*Options){onNode(tinyNode())}, change...)...)
}

// commit makes what a partition has written durable and committed.
func (x *idTopic) commit(partition int) {
	if r := x.parts[partition]; r.o.Replicated {
		r.commitAll()
	} else {
		succeeds(x.t, r.sync())
	}
}

// spill stores the ids [from, from+n) and gives their partition a tick, which writes them as a run.
func (x *idTopic) spill(partition, from, n int) {
	x.t.Helper()
	responded(x.t, x.send(partition, -1, 0, series(from, n)...), x.parts[partition].log.Offsets().End-int64(n))
	x.commit(partition)
	x.parts[partition].tickIDs()
}

// knows sends the ids [from, from+n) again, and checks that all are dropped.
func (x *idTopic) knows(partition, from, n int) {
	x.t.Helper()
	out := x.send(partition, -1, 0, series(from, n)...)
	if out.Drops == nil || len(out.Drops.List) != n {
		x.t.Fatalf("of %d ids from %d on, these were dropped: %+v", n, from, out.Drops)
	}
}

// takes checks that an id is stored.
func (x *idTopic) takes(partition int, record string) {
	x.t.Helper()
	if out := x.send(partition, -1, 0, record); out.Drops != nil {
		x.t.Fatalf("%q was dropped: %+v", record, out.Drops)
	}
}

func (r *rig) runNames() []string {
	return slices.DeleteFunc(r.idFileNames(), func(name string) bool { return !isRunFile(name) })
}

// hasRuns checks how many runs are in use, and that the directory has no others.
func (r *rig) hasRuns(want int) {
	r.t.Helper()
	if s, names := r.log.IDState(), r.runNames(); s.Runs != int64(want) || len(names) != want {
		r.t.Fatalf("%+v with the files %q, want %d runs", s, names, want)
	}
}

func (r *rig) hasNoIDFault() {
	r.t.Helper()
	if faults := r.idFaults(); len(faults) > 0 {
		r.t.Fatalf("faults: %q", faults)
	}
}

// firstRun returns the oldest run in use.
func (r *rig) firstRun() idmap.RunInfo { return r.log.ids.state.Load().runs.Peek().Runs()[0].Info() }

// spoilRun flips a bit of a run in place, as the disk would.
func (r *rig) spoilRun(run idmap.RunInfo, at int64) {
	f, err := r.mem.OpenFile(testDir+"/"+idmap.RunName(run.Number), os.O_RDWR, 0)
	succeeds(r.t, err)
	b := make([]byte, 1)
	_, err = f.ReadAt(b, at)
	succeeds(r.t, err)

	b[0] ^= 1
	_, err = f.WriteAt(b, at)
	succeeds(r.t, errors.Join(err, f.Close()))
}

func (r *rig) spoilFirstPage() { r.spoilRun(r.firstRun(), idrun.FilterBytes(r.firstRun())) }

// withFaults opens a partition again on a disk that takes rules.
func (x *idTopic) withFaults(partition int) *vfs.Injector {
	r := x.parts[partition]
	r.close()
	disk := vfs.Inject(r.mem)
	r.fs = disk
	r.open(true)
	x.show()
	return disk
}

func (r *rig) configureIDs(change func(*idmap.Config)) {
	change(&r.o.Config.IDs)
	r.log.Configure(r.o.Config)
}

// restoreImage opens a copy of an image of a partition, as a topic of its own.
func restoreImage(from *rig, image *Image) *idTopic {
	x := newRunTopic(from.t, 1)
	r := x.parts[0]
	r.kill()
	succeeds(r.t, vfs.RemoveAll(r.fs, testDir))
	succeeds(r.t, r.fs.MkdirAll(testDir, 0o755))

	recovery, err := image.Files(func(name string, size int64, content io.Reader) error {
		b, err := io.ReadAll(content)
		if int64(len(b)) != size {
			r.t.Fatalf("%s has %d bytes, not %d", name, len(b), size)
		}
		return errors.Join(err, vfs.WriteFileAtomic(r.fs, testDir, name, b))
	})
	succeeds(r.t, err)

	maps.Copy(r.marks.at, map[MarkKind]int64{MarkDurable: image.End, MarkRecovery: recovery, MarkStart: image.Start})
	r.open(false)
	x.show()
	return x
}
