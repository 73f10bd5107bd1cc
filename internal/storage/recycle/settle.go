package recycle

import (
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"sekali/internal/vfs"
)

// The empty files of a partition's directory whose names say something about its recycled files.
const (
	keyPrefix = "sekali.recycled-" // and the key; it is durable before the first trailer, and goes after the last
	cutInfix  = ".ends-"           // between the name of a segment file that is being cut and its length

	logSuffix = ".log"
)

func keyName(key uint64) string { return fmt.Sprintf("%s%016x", keyPrefix, key) }

func isKeyName(name string) bool { return strings.HasPrefix(name, keyPrefix) }

func isNote(name string) bool { return strings.Contains(name, logSuffix+cutInfix) }

// Owns reports whether a file of a partition's directory is one of this package.
func Owns(name string) bool {
	return isKeyName(name) || isNote(name) || strings.Contains(name, tornInfix)
}

// cut makes a recycled file an ordinary one of a length. A crash may leave a shortened file at any length in between,
// with old bytes and without its trailer, so a name holds the length meanwhile.
func cut(fs vfs.FS, name string, length int64, flush func() error, truncate func(int64) error) error {
	note := name + cutInfix + strconv.FormatInt(length, 10)
	if err := flush(); err != nil {
		return err
	}

	// On a full disk the cut goes ahead, since it is what frees space. Zeros still stand before the old bytes.
	if err := create(fs, note); err != nil && !vfs.IsNoSpace(err) {
		return err
	}

	if err := truncate(length); err != nil {
		return err
	}
	if err := flush(); err != nil {
		return err
	}

	if err := vfs.IgnoreMissing(fs.Remove(note)); err != nil {
		return err
	}
	return fs.SyncDir(path.Dir(name))
}

// create makes an empty file, durably.
func create(fs vfs.FS, name string) error {
	f, err := fs.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), fs.SyncDir(path.Dir(name)))
}

// listing is the sorted names of a partition's directory.
type listing []string

// list returns nil unless dir is a directory with files of this package.
func list(fs vfs.FS, dir string) (listing, error) {
	names, err := fs.ReadDir(dir)
	if errors.Is(err, iofs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if !slices.ContainsFunc(names, Owns) {
		return nil, err
	}
	return names, err
}

func (l listing) isKey(key uint64) bool {
	_, found := slices.BinarySearch(l, keyName(key))
	return found
}

// measure is the extent of the open segment file with that name. ok is false for an ordinary file.
func (l listing) measure(f vfs.File, name string) (x extent, ok bool, err error) {
	size, err := f.Size()
	if err != nil {
		return x, false, err
	}

	// The note of an interrupted cut has the length, and the trailer may be gone.
	if i, _ := slices.BinarySearch(l, name+cutInfix); i < len(l) {
		digits, noted := strings.CutPrefix(l[i], name+cutInfix)
		if n, err := strconv.ParseInt(digits, 10, 64); noted && err == nil && 0 <= n && n <= size {
			return extent{n, n, n}, true, nil
		}
	}
	return measure(f, size, l.isKey)
}

// Settle makes ordinary files of the recycled ones in a partition's directory, durably. Nobody may be appending to
// them. It returns what this call or an earlier one has cut off and nobody has resolved.
func Settle(fs vfs.FS, dir string) ([]Torn, error) {
	names, err := list(fs, dir)
	if names == nil || err != nil {
		return nil, err
	}

	for _, name := range names {
		if strings.HasSuffix(name, logSuffix) {
			if err := names.settle(fs, path.Join(dir, name)); err != nil {
				return nil, fmt.Errorf("cutting the recycled file %s: %w", path.Join(dir, name), err)
			}
		}
	}

	// Notes of files that are gone may be left. The keys go last, since a crash could bring back a file's former name.
	for _, chosen := range []func(string) bool{isNote, isKeyName} {
		for _, name := range names {
			if chosen(name) {
				err = errors.Join(err, vfs.IgnoreMissing(fs.Remove(path.Join(dir, name))))
			}
		}
		if err := errors.Join(err, fs.SyncDir(dir)); err != nil {
			return nil, err
		}
	}

	names, err = list(fs, dir)
	return tornAmong(dir, names), err
}

// settle cuts one segment file to its length if it is a recycled one, after it has copied torn appends aside.
func (l listing) settle(fs vfs.FS, name string) (err error) {
	f, err := fs.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	x, ok, err := l.measure(f, path.Base(name))
	if !ok || err != nil {
		return err
	}

	// After a failed flush the page cache shows new bytes where the disk has old ones (I15). They are written again, and
	// measured once more, since such a page may have left the cache in between.
	again := io.NewOffsetWriter(f, x.flushed)
	if _, err := io.Copy(again, io.NewSectionReader(f, x.flushed, x.length-x.flushed)); err != nil {
		return err
	}
	after, _, err := l.measure(f, path.Base(name))
	if err != nil {
		return err
	}
	x.length = max(min(x.length, after.length), x.flushed)

	if err := keepTorn(fs, f, name, x); err != nil {
		return err
	}
	return cut(fs, name, x.length, f.Datasync, f.Truncate)
}

// SettleAll is Settle for every directory in a data directory, and keeps all that is torn.
func SettleAll(fs vfs.FS, dataDir string) error {
	names, err := fs.ReadDir(dataDir)
	for _, name := range names {
		dir := path.Join(dataDir, name)
		if _, failure := fs.ReadDir(dir); errors.Is(failure, iofs.ErrPermission) {
			continue // it is somebody else's, such as lost+found
		}
		torn, failure := Settle(fs, dir)
		for _, t := range torn {
			_, _, keepErr := t.Resolve(fs, 0)
			err = errors.Join(err, keepErr)
		}
		err = errors.Join(err, failure)
	}
	return err
}
