package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"strconv"
	"time"

	"sekali/internal/vfs"
	"sekali/meta"
)

// ManifestFile makes a directory a backup, or the beginning of one: it names the other files with their checksums.
const ManifestFile = "sekali.backup"

// ErrBackup: the directory is a backup, or a restore that was not finished.
var ErrBackup = errors.New("store: not a data directory but a backup")

// The start epochs that a restored directory leaves out. The daemon it was copied from went on and began epochs that
// the copy knows nothing of, and clients that still have them will come back. So did every directory that was restored
// from the same copy before: each second since the copy was taken leaves out one more.
const (
	renewEpochs = 1 << 16
	renewAgeMax = 1 << 30 // seconds; a clock that says more is wrong
)

// Renew begins a new life of a data directory that was restored from a copy taken age ago; nobody else has it open.
// Leader epochs go on far above those of the copy and of lives that began with it before, or a consumer would not
// notice that what it had read is gone. Producer ids go on as always (ReservePIDs); those below the first of now, wall
// milliseconds since 1970, are known to be of an earlier life.
func Renew(ctx context.Context, fs vfs.FS, dir string, now int64, age time.Duration) error {
	if err := renewDirectoryID(fs, dir); err != nil {
		return err
	}

	epochs := renewEpochs + min(max(int64(age/time.Second), 0), renewAgeMax)
	m, closer, err := meta.Open(dir, fs, nil)
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	_, err = bump(ctx, m, epochKey, func(old int64) (int64, error) {
		if old > math.MaxInt32-renewEpochs-epochs {
			return 0, errors.New("store: the start epochs are used up")
		}
		return old + epochs, nil
	})
	next := int64(0)
	if err == nil {
		next, err = bump(ctx, m, pidKey, func(old int64) (int64, error) {
			return max(old, pidsFrom(now)), nil
		})
	}
	if err == nil {
		_, err = bump(ctx, m, renewedKey, func(int64) (int64, error) { return next, nil })
	}
	return errors.Join(err, closer.Close())
}

// RenewedBelow is the producer id below which all were given out before the directory was restored from a backup; 0: it
// never was.
func (s *Store) RenewedBelow() int64 { return s.renewed }

// readRenewed learns RenewedBelow from the metadata.
func (s *Store) readRenewed(state *meta.State) (err error) {
	if it, ok := state.Get(renewedKey); ok {
		if s.renewed, err = strconv.ParseInt(string(it.Value), 10, 64); err != nil {
			return fmt.Errorf("store: metadata key %q: %w", renewedKey, err)
		}
	}
	return nil
}

// checkNoBackup refuses a backup, and a restore that was cut short.
func checkNoBackup(c Config) error {
	there, err := vfs.Exists(c.FS, path.Join(c.Dir, ManifestFile))
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	if there {
		return fmt.Errorf("%w: %s holds %s; make a data directory of it by: sekali restore %s DIR; if it is what an "+
			"unfinished restore has left, restore the backup again into another directory",
			ErrBackup, c.Dir, ManifestFile, c.Dir)
	}
	return nil
}

// renewDirectoryID gives a directory that is being restored an id of its own. With its path the id names the receipts
// of a cluster's node, which outlast the directory, so a second restore would pass for a disk that went back.
func renewDirectoryID(fs vfs.FS, dir string) error {
	if restoring, err := vfs.Exists(fs, path.Join(dir, ManifestFile)); !restoring || err != nil {
		return err
	}

	id, err := ReadIdentity(fs, dir)
	if err != nil {
		return vfs.IgnoreMissing(err) // the first start draws one
	}
	drawn, err := newID(nil)
	if err != nil {
		return err
	}

	id.DirectoryID = drawn.String()
	return vfs.WriteFileAtomic(fs, dir, PropertiesFile, encodeProperties(id))
}
