package metacheck

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"sekali/internal/vfs"
)

// Damage is a file with which a member must never run again.
type Damage struct {
	Path string
	Err  error
}

// Error names the file.
func (d *Damage) Error() string { return fmt.Sprintf("%s is damaged: %v", d.Path, d.Err) }

// blame returns a *Damage unless the error is the machine's, such as a lack of descriptors or of permission.
func blame(name string, err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok && errno != syscall.ENOENT && errno != syscall.EIO {
		return err
	}
	return &Damage{name, err}
}

// Files is what the verified files of a stopped member say.
type Files struct {
	Member, Cluster uint64 // etcd's ids
	Position
	Claim   Claim
	Members []*membership.Member
	Sealed  int64 // see Database
	// Pending says that the log has entries that it knows to be committed, and that the database lacks.
	Pending bool
}

// outdatedFile, in the member's directory, says that its log is known to have lost entries.
const outdatedFile = "outdated"

var errOutdated = errors.New("the leader knows of later entries, so it was cut or put back from a copy")

// MarkOutdated makes Inspect reject a member whose loss only another could notice. It returns the *Damage.
func MarkOutdated(dir string) error {
	return errors.Join(&Damage{datadir.ToWALDir(dir), errOutdated},
		vfs.WriteFileAtomic(vfs.OS(), datadir.ToMemberDir(dir), outdatedFile, nil))
}

// Inspect verifies the member in dir and changes no file. An error other than a *Damage says nothing about the files.
func Inspect(dir string) (*Files, error) {
	logDir := datadir.ToWALDir(dir)
	if marked, err := vfs.Exists(vfs.OS(), path.Join(datadir.ToMemberDir(dir), outdatedFile)); err != nil {
		return nil, err
	} else if marked {
		return nil, &Damage{logDir, errOutdated}
	}

	log, err := readLog(logDir)
	if err != nil {
		return nil, blame(logDir, err)
	}
	d, err := log.database(dir)
	if err != nil {
		return nil, err
	}

	first, last := log.entries[0], log.entries[len(log.entries)-1]
	committed := max(log.committed, d.Applied)
	if committed > last.Index {
		return nil, &Damage{logDir, fmt.Errorf("it ends at entry %d, but the member had come to %d", last.Index, committed)}
	}
	if d.skips(log.requests[:d.Applied-first.Index]) {
		return nil, &Damage{datadir.ToBackendFileName(dir), fmt.Errorf("it has lost the writes after revision %d", d.Rev)}
	}

	return &Files{
		Member: log.member, Cluster: log.cluster, Position: Position{last, log.entries[committed-first.Index]},
		Claim: d.Claim(), Members: d.Members, Sealed: d.Sealed, Pending: log.committed > d.Applied,
	}, nil
}

// Read returns the database in dir, whatever has become of the log beside it.
func Read(dir string) (*Database, error) {
	log, _ := readLog(datadir.ToWALDir(dir)) // without the member's id, all seals count
	return readFile(datadir.ToBackendFileName(dir), log.member)
}

func readFile(name string, member uint64) (*Database, error) {
	data, err := vfs.ReadFile(vfs.OS(), name)
	if err != nil {
		return nil, blame(name, err)
	}
	d, err := ReadDatabase(data, member)
	if err != nil {
		return nil, &Damage{name, err}
	}
	return d, nil
}

// normalEntry is the type of a raft entry that holds a request.
const normalEntry = 0

type raftLog struct {
	member, cluster uint64
	committed       uint64
	entries         []Entry  // the first is that of the latest snapshot
	requests        [][]byte // of the entries after it; nil for a change of members
}

// readLog stops at a torn end, which etcd cuts off.
func readLog(dir string) (log raftLog, err error) {
	defer func() {
		if cause := recover(); cause != nil { // no checksum covers the type of a record
			err = fmt.Errorf("a record is malformed: %v", cause)
		}
	}()

	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil {
		return log, err
	} else if len(snapshots) == 0 {
		return log, errors.New("its beginning is missing")
	}

	from := snapshots[len(snapshots)-1]
	w, err := wal.OpenForRead(zap.NewNop(), dir, from)
	if err != nil {
		return log, err
	}
	defer func() { _ = w.Close() }() // nothing was written
	header, state, entries, err := w.ReadAll()
	if err != nil {
		return log, err
	}

	var ids pb.Metadata
	if proto.Unmarshal(header, &ids) != nil || ids.GetNodeID() == 0 {
		return log, errors.New("it names no member")
	}

	log = raftLog{ids.GetNodeID(), ids.GetClusterID(), state.GetCommit(), []Entry{{from.GetTerm(), from.GetIndex()}},
		make([][]byte, len(entries))}
	for i, e := range entries {
		if e.GetType() == normalEntry {
			log.requests[i] = e.Data
		}
		log.entries = append(log.entries, Entry{e.GetTerm(), e.GetIndex()})
	}
	return log, nil
}

// database reads the file that etcd will use: a received snapshot, if a crash came before that was put in place.
func (log raftLog) database(dir string) (*Database, error) {
	name, first := datadir.ToBackendFileName(dir), log.entries[0].Index
	d, err := readFile(name, log.member)
	if err != nil || d.Applied >= first {
		return d, err
	}

	received := path.Join(datadir.ToSnapDir(dir), fmt.Sprintf("%016x.snap.db", first))
	if _, err := vfs.OS().Stat(received); !errors.Is(err, fs.ErrNotExist) {
		d, err = readFile(received, log.member)
		if err != nil || d.Applied >= first {
			return d, err
		}
	}
	return nil, &Damage{name, fmt.Errorf("it ends at entry %d, but raft's log begins at %d", d.Applied, first)}
}
