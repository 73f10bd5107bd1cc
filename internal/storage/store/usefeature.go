package store

import (
	"fmt"
	"path"
	"slices"

	"sekali/internal/feature"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

// IsClusterFeature reports whether a feature is one that only a cluster node's directory has.
func IsClusterFeature(name string) bool { return feature.Named(name).Kind == feature.OfNode }

// UseFeature makes the directory one of format 2 that lists a feature, durably, so that no older program opens it. Call
// it before the first data of that feature is written. Every call reads two small files.
func (s *Store) UseFeature(name string) error {
	if !feature.Known(name) || name == feature.Cluster {
		return fmt.Errorf("store: unknown feature %q", name)
	}

	s.marks.Lock()
	defer s.marks.Unlock()
	names, err := Features(s.c.FS, s.c.Dir)
	if err != nil || slices.Contains(names, name) {
		return err
	}
	return s.needed(func() error { return WriteFeatures(s.c.FS, s.c.Dir, append(names, name)...) })
}

// useFeatures is UseFeature for each of some.
func (s *Store) useFeatures(names ...string) error {
	for _, name := range names {
		if err := s.UseFeature(name); err != nil {
			return err
		}
	}
	return nil
}

// Features lists the features of a directory. One that is not of format 2 has none.
func Features(fs vfs.FS, dir string) ([]string, error) {
	version, err := markedVersion(fs, dir)
	if err = vfs.IgnoreMissing(err); err == nil && version == FormatFeatures {
		return listedFeatures(fs, dir)
	}
	return nil, err
}

// listedFeatures reads FeaturesFile, whatever the format marker says.
func listedFeatures(fs vfs.FS, dir string) ([]string, error) {
	b, err := vfs.ReadFileMax(fs, path.Join(dir, FeaturesFile), vfs.SettingsFileMax)
	if err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	return decodeFeatures(b)
}

// WriteFeatures gives a directory exactly these features, durably, and format 1 if there are none: for tools, beside a
// stopped process.
func WriteFeatures(fs vfs.FS, dir string, names ...string) error {
	if len(names) == 0 {
		if err := WriteFormat(fs, dir); err != nil {
			return err
		}
		if err := vfs.IgnoreMissing(fs.Remove(path.Join(dir, FeaturesFile))); err != nil {
			return err
		}
		return fs.SyncDir(dir)
	}

	if err := vfs.WriteFileAtomic(fs, dir, FeaturesFile, encodeFeatures(names...)); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fs, dir, FormatFile, encodeFormat(FormatFeatures))
}

// MendFormat rewrites the damaged marker or list of features of a single node's directory. Where the list is lost,
// every feature may be in use.
func MendFormat(fs vfs.FS, dir string) error {
	names, err := listedFeatures(fs, dir)
	version, _ := markedVersion(fs, dir)
	unreadable := vfs.IgnoreMissing(err) != nil
	missed := err != nil && version == FormatFeatures
	if unreadable || missed {
		names = feature.Names(feature.Listed, feature.OfSettings, feature.UntilStop)
		if there, _ := vfs.Exists(fs, path.Join(dir, wal.ControlFile)); !there {
			names = withoutFeatures(names, feature.WAL)
		}
	}
	return WriteFeatures(fs, dir, names...)
}
