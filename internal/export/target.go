package export

import (
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"path"
	"strings"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// StageDir is the directory in Kafka's log.dir in which an export is made. It is not in the form that Kafka knows, so a
// broker that finds it does not start: an export was cut short, and wants to be repeated.
const StageDir = "sekali-export.unfinished"

const doneDir = "sekali-export.done" // StageDir on its way out

const oldPrefix = "old." // of what is to be removed in the end, below StageDir

// checkpoints are the files of a log.dir that tell of offsets.
var checkpoints = []string{store.RecoveryFile, store.MarkFile, store.StartFile, store.CleanerFile}

// target is the log.dir of a stopped broker.
type target struct {
	fs         vfs.FS
	dir        string
	lock       io.Closer
	partitions map[string]int32 // of each topic
	new        []planned
	ends       store.Offsets
	starts     store.Offsets
}

// openTarget locks the directory. What an export that was cut short had begun is taken back first.
func openTarget(o *Options) (*target, error) {
	t := &target{fs: o.FS, dir: o.To, partitions: map[string]int32{}, ends: store.Offsets{}, starts: store.Offsets{}}
	for name, want := range map[string]bool{store.PropertiesFile: true, store.FormatFile: false} {
		there, err := vfs.Exists(t.fs, path.Join(t.dir, name))
		if err != nil {
			return nil, fmt.Errorf("export: %w", err)
		}
		if there != want {
			return nil, fmt.Errorf("export: %s is no log.dir of Apache Kafka", t.dir)
		}
	}
	var err error
	if t.lock, err = t.fs.LockFile(path.Join(t.dir, store.LockFile)); err != nil {
		if errors.Is(err, vfs.ErrLocked) {
			err = fmt.Errorf("stop Kafka first: %w", err)
		}
		return nil, fmt.Errorf("export: %w", err)
	}
	if err = t.restore(); err == nil {
		err = t.list()
	}
	if err != nil {
		return nil, errors.Join(err, t.lock.Close())
	}
	return t, nil
}

func (t *target) close() error { return t.lock.Close() }

func (t *target) list() error {
	names, err := t.fs.ReadDir(t.dir)
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	for _, name := range names {
		if tp, moved, ok := store.ParseDir(name); ok && moved == "" {
			t.partitions[tp.Topic] = max(t.partitions[tp.Topic], tp.Partition+1)
		}
	}
	return nil
}

// look tests that a partition may be made anew, and learns which leader epoch Kafka has come to there.
func (t *target) look(p *planned, replace bool) error {
	dir := path.Join(t.dir, p.name())
	names, err := t.fs.ReadDir(dir)
	if errors.Is(err, iofs.ErrNotExist) {
		return fmt.Errorf("%s is not there: another log.dir has it, or another broker", dir)
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if !strings.HasSuffix(name, ".log") || replace {
			continue
		}
		st, err := t.fs.Stat(path.Join(dir, name))
		if err != nil {
			return err
		}
		if st.Size > 0 {
			return fmt.Errorf("%s holds records; --replace removes them", dir)
		}
	}
	p.epoch, err = t.epoch(dir)
	return err
}

// epoch is the last entry of a leader-epoch-checkpoint, 0 without one.
func (t *target) epoch(dir string) (int32, error) {
	name := path.Join(dir, "leader-epoch-checkpoint")
	b, err := vfs.ReadFile(t.fs, name)
	if errors.Is(err, iofs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	epoch, start := int32(0), int64(0)
	if len(lines) > 2 {
		if _, err := fmt.Sscanf(lines[len(lines)-1], "%d %d", &epoch, &start); err != nil {
			return 0, fmt.Errorf("%s is damaged: %w", name, err)
		}
	}
	return epoch, nil
}

// stage begins: from here on Kafka does not start on the directory until replace or restore is through.
func (t *target) stage() error {
	if err := vfs.MkdirAllSync(t.fs, path.Join(t.dir, StageDir), 0o755); err != nil {
		return fmt.Errorf("export: %w", err)
	}
	return nil
}

// made notes a partition that is ready in StageDir.
func (t *target) made(p planned, start, end int64) {
	at := store.Place{Topic: p.topic, Partition: p.n}
	t.new = append(t.new, p)
	t.ends[at], t.starts[at] = end, start
}

// replace puts the new partitions in the place of the old ones. Until it removes StageDir everything can be taken back.
func (t *target) replace() error {
	stage := path.Join(t.dir, StageDir)
	for _, name := range checkpoints {
		b, err := vfs.ReadFile(t.fs, path.Join(t.dir, name))
		if errors.Is(err, iofs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = vfs.WriteFileAtomic(t.fs, stage, oldPrefix+name, b)
		}
		if err != nil {
			return fmt.Errorf("export: %w", err)
		}
	}
	for _, p := range t.new {
		err := t.fs.Rename(path.Join(t.dir, p.name()), path.Join(stage, oldPrefix+p.name()))
		if err == nil {
			err = t.fs.SyncDir(stage)
		}
		if err == nil {
			err = t.fs.Rename(path.Join(stage, p.name()), path.Join(t.dir, p.name()))
		}
		if err != nil {
			return fmt.Errorf("export: %w", err)
		}
	}
	if err := t.fs.SyncDir(t.dir); err != nil {
		return fmt.Errorf("export: %w", err)
	}
	if err := t.checkpoint(); err != nil {
		return fmt.Errorf("export: %w", err)
	}
	return t.unstage()
}

// checkpoint tells Kafka where the new logs begin and end, and that all of them is on the disk.
func (t *target) checkpoint() error {
	for _, name := range checkpoints {
		o, err := store.ReadOffsets(t.fs, t.dir, name)
		if err != nil {
			return err
		}
		for at, end := range t.ends {
			delete(o, at)
			switch {
			case name == store.RecoveryFile, name == store.MarkFile:
				o[at] = end
			case name == store.StartFile && t.starts[at] > 0:
				o[at] = t.starts[at]
			}
		}
		if err := store.WriteOffsets(t.fs, t.dir, name, o); err != nil {
			return err
		}
	}
	return nil
}

// restore takes back what an export has done to the directory, if one was begun and not ended.
func (t *target) restore() error {
	if err := t.sweep(); err != nil {
		return fmt.Errorf("export: %w", err)
	}
	stage := path.Join(t.dir, StageDir)
	names, err := t.fs.ReadDir(stage)
	if errors.Is(err, iofs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		old, ok := strings.CutPrefix(name, oldPrefix)
		if err != nil || !ok || strings.HasSuffix(name, ".tmp") {
			continue
		}
		if err = vfs.RemoveAll(t.fs, path.Join(t.dir, old)); err == nil {
			err = t.fs.Rename(path.Join(stage, name), path.Join(t.dir, old))
		}
	}
	if err == nil {
		err = t.fs.SyncDir(t.dir)
	}
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	return t.unstage()
}

// unstage removes StageDir. It gets another name first: what it holds of the past must not be put back in part.
func (t *target) unstage() error {
	done := path.Join(t.dir, doneDir)
	err := vfs.RemoveAll(t.fs, done)
	if err == nil {
		err = t.fs.Rename(path.Join(t.dir, StageDir), done)
	}
	if err == nil {
		err = t.fs.SyncDir(t.dir)
	}
	if err == nil {
		err = t.sweep()
	}
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	return nil
}

// sweep removes what is of no use any more.
func (t *target) sweep() error {
	if err := vfs.RemoveAll(t.fs, path.Join(t.dir, doneDir)); err != nil {
		return err
	}
	return t.fs.SyncDir(t.dir)
}
