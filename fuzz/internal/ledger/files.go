package ledger

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"slices"

	"sekali/internal/feature"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// IDFiles matches the names of all id files, for the rules of a vfs.Injector.
const IDFiles = idmap.FilePrefix + "*"

// runKey tells the runs of all replicas apart. A copy of a run has the key of its source.
type runKey struct {
	secret       uint64
	number, high int64
}

func keyOf(r idmap.RunInfo) runKey { return runKey{r.Secret, r.Number, r.High} }

// newestFile returns the id file that a start would go by, which is empty if there is none, and the directory's names.
func newestFile(fs vfs.FS, dir string) (*idmap.File, []string, error) {
	names, err := fs.ReadDir(dir)
	for _, name := range slices.Backward(names) {
		if _, ok := idmap.ParseName(name); !ok {
			continue
		}

		b, err := vfs.ReadFile(fs, path.Join(dir, name))
		if err != nil {
			return nil, nil, err
		}
		file, err := idmap.Decode(b)
		if err != nil || file.Newest {
			return file, names, err
		}
	}
	return new(idmap.File), names, vfs.IgnoreMissing(err)
}

// CheckFiles looks at a partition's directory as a crash has left it. Every listed run must be whole unless Harm has
// damaged one, and the data directory must keep earlier releases away from it. The daemon would survive a broken run by
// reading the whole window of the log again, so no other check would notice one.
func (l *Ledger) CheckFiles(fs vfs.FS, dir string) error {
	file, names, err := newestFile(fs, dir)
	if err != nil {
		return fmt.Errorf("the id files of %s cannot be read: %w", dir, err)
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	// A start that finds one run damaged removes the others too, and may die before it has written a new list.
	harmed := slices.ContainsFunc(file.Listed, func(info idmap.RunInfo) bool { return l.harmed[keyOf(info)] })
	for _, info := range file.Listed {
		if err := verify(fs, dir, info); err != nil && !harmed {
			return fmt.Errorf("%s: %w", listedBroken, err)
		}
		names = slices.DeleteFunc(names, func(name string) bool { return name == idmap.RunName(info.Number) })
	}
	if slices.ContainsFunc(names, isRun) {
		l.met[Leftovers]++
	}

	if len(file.Listed) == 0 {
		return nil
	}
	l.met[Starts]++

	features, err := store.Features(fs, path.Dir(dir))
	if err != nil {
		return err
	}
	if !slices.Contains(features, feature.IDRuns) {
		return fmt.Errorf("%s has runs, but its data directory lists only the features %q", dir, features)
	}
	return nil
}

const listedBroken = "a listed run is missing or damaged, although nobody has harmed it"

func isRun(name string) bool {
	_, ok := idmap.ParseRunName(name)
	return ok
}

func verify(fs vfs.FS, dir string, info idmap.RunInfo) error {
	run, err := idrun.Open(fs, dir, info)
	if err != nil {
		return err
	}
	defer run.Close()
	return run.Verify()
}

// Fault takes what a living process reports of a log, and returns an error if that is damage which nobody has caused.
func (l *Ledger) Fault(err error) error {
	if !errors.Is(err, idrun.ErrDamaged) || l.Harmed() {
		return nil
	}
	return fmt.Errorf("%s: %w", listedBroken, err)
}

// Harmed reports whether any run was damaged. From then on a batch may be rejected for a while.
func (l *Ledger) Harmed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.harmed) > 0
}

// Harm damages one listed run of a partition, durably, and says how; "": there is none.
func (l *Ledger) Harm(fs vfs.FS, dir string, r *rand.Rand) (string, error) {
	file, _, err := newestFile(fs, dir)
	if err != nil || len(file.Listed) == 0 {
		return "", err
	}

	info := file.Listed[r.IntN(len(file.Listed))]
	name := path.Join(dir, idmap.RunName(info.Number))

	// During a rebuild the list is outdated, and the file of that name may hold a new run.
	actual := info
	if run, err := idrun.OpenFile(fs, name); err == nil {
		actual = run.Info()
		run.Close()
	}

	l.mu.Lock()
	l.harmed[keyOf(info)] = true
	l.harmed[keyOf(actual)] = true
	l.met[Harms]++
	l.mu.Unlock()

	if r.IntN(8) == 0 {
		return name + " is removed", errors.Join(vfs.IgnoreMissing(fs.Remove(name)), fs.SyncDir(dir))
	}
	how, err := spoil(fs, name, r)
	return name + " " + how, vfs.IgnoreMissing(err) // an earlier call may have removed it
}

// spoil changes a file as a bad disk would.
func spoil(fs vfs.FS, name string, r *rand.Rand) (how string, err error) {
	const sector, page = 512, 4096
	b, err := vfs.ReadFile(fs, name)
	if err != nil || len(b) == 0 {
		return "is broken already", err
	}

	// A run of a few ids is mostly padding, so the place is that of a byte which says something.
	at := r.IntN(len(b))
	for tries := 0; b[at] == 0 && tries < 10_000; tries++ {
		at = r.IntN(len(b))
	}

	switch r.IntN(5) {
	case 0:
		b, how = b[:at], "is cut"
	case 1:
		from := at - at%sector
		clear(b[from:min(from+sector, len(b))])
		how = "has a sector of zeros"
	case 2:
		other := r.IntN(len(b))
		copy(b[at-at%page:], b[other-other%page:min(other-other%page+page, len(b))])
		how = "has another page"
	default:
		b[at] ^= 1 << r.IntN(8)
		how = "has a flipped bit"
	}

	f, err := fs.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	_, err = f.WriteAt(b, 0)
	return fmt.Sprint(how, " at ", at), errors.Join(err, f.Truncate(int64(len(b))), f.Datasync(), f.Close())
}
