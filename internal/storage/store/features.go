package store

import (
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"slices"
	"strings"

	"sekali/internal/base/shell"
	"sekali/internal/feature"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
	"sekali/meta"
)

// The names of format 2. All but the first are a cluster node's.
const (
	FeaturesFile = "sekali.features" // format 2: the features that the directory uses
	ReplicasFile = "sekali.replicas" // the copies that this node answers for
	ClusterFile  = "sekali.cluster"  // the node's place in its cluster
	QuorumDir    = "sekali.quorum"   // the node's member of the metadata store

	StopFile         = "sekali.stop"         // where each copy ended at the latest orderly stop
	IncarnationsFile = "sekali.incarnations" // the node's latest starts, by which an old copy is noticed
)

// FormatFeatures is the format of a directory that lists its features in FeaturesFile and is otherwise of format 1.
// A directory that uses no feature stays format 1.
const FormatFeatures = 2

const featuresMagic = "sekali-features"

// encodeFeatures is one line: magic, the names, and the CRC-32C of what precedes it.
func encodeFeatures(names ...string) []byte {
	head := strings.Join(append([]string{featuresMagic}, names...), " ")
	return fmt.Appendf(nil, "%s %08x\n", head, crc32.Checksum([]byte(head), crc32.MakeTable(crc32.Castagnoli)))
}

// UnknownFeatures reads the bytes of FeaturesFile and returns the features that this program does not know. The error
// of a damaged file wraps ErrFormat.
func UnknownFeatures(b []byte) ([]string, error) {
	names, err := decodeFeatures(b)
	return slices.DeleteFunc(names, feature.Known), err
}

func decodeFeatures(b []byte) ([]string, error) {
	f := strings.Fields(string(b))
	if len(f) < 3 || string(b) != string(encodeFeatures(f[1:len(f)-1]...)) {
		return nil, fmt.Errorf("%w: the list of features is damaged", ErrFormat)
	}
	return f[1 : len(f)-1], nil
}

// WriteClusterFormat marks a directory as a cluster node's, durably: for tools, beside a stopped process. Its other
// features stay, as far as they can be read.
func WriteClusterFormat(fs vfs.FS, dir string) error {
	names, err := listedFeatures(fs, dir)
	if there, _ := vfs.Exists(fs, path.Join(dir, wal.ControlFile)); there && err != nil {
		names = []string{feature.WAL}
	}
	if !slices.Contains(names, feature.Cluster) {
		names = append(names, feature.Cluster)
	}
	return WriteFeatures(fs, dir, names...)
}

// IsClusterNode reports whether a directory is a cluster node's. Where the list of features is missing or damaged, as
// it is until the node has first joined, the other files decide.
func IsClusterNode(fs vfs.FS, dir string) (bool, error) {
	b, err := vfs.ReadFile(fs, path.Join(dir, FormatFile))
	if err != nil && !errors.Is(err, errNotExist) {
		return false, fmt.Errorf("store: %w", err)
	}
	if version, err := DecodeFormat(b); err == nil && version != FormatFeatures {
		return false, nil
	}

	if names, err := listedFeatures(fs, dir); err == nil {
		return slices.Contains(names, feature.Cluster), nil
	}

	for _, name := range []string{ReplicasFile, ClusterFile, QuorumDir} {
		there, err := vfs.Exists(fs, path.Join(dir, name))
		if err != nil {
			return false, fmt.Errorf("store: %w", err)
		}
		if there {
			return true, nil
		}
	}
	return false, nil
}

// RejectClusterNode returns an error that wraps ErrClusterNode and ErrFormat, and ends with advice, if dir is a cluster
// node's.
func RejectClusterNode(fs vfs.FS, dir, advice string) error {
	if is, err := IsClusterNode(fs, dir); !is {
		return err
	}
	if version, _ := markedVersion(fs, dir); version == FormatFeatures {
		if err := checkFeatures(fs, dir); err != nil {
			return err
		}
	}
	return &clusterNodeError{dir, advice}
}

type clusterNodeError struct{ dir, advice string }

func (e *clusterNodeError) Error() string {
	return fmt.Sprintf("store: %s belongs to a node of a cluster (format %d): %s", e.dir, FormatFeatures, e.advice)
}

func (e *clusterNodeError) Unwrap() []error { return []error{ErrClusterNode, ErrFormat} }

func markedVersion(fs vfs.FS, dir string) (int, error) {
	b, err := vfs.ReadFile(fs, path.Join(dir, FormatFile))
	if err != nil {
		return 0, err
	}
	return DecodeFormat(b)
}

// checkFeatures rejects a directory of format 2 unless this program knows all its features.
func checkFeatures(fs vfs.FS, dir string) error {
	name := path.Join(dir, FeaturesFile)
	b, err := vfs.ReadFile(fs, name)
	if err != nil && !errors.Is(err, errNotExist) {
		return fmt.Errorf("store: %w", err)
	}

	unknown, err := UnknownFeatures(b)
	if err != nil {
		return fmt.Errorf("%w: %s is of format %d, but %s is missing or damaged; run: "+
			"sekali check --repair %s", ErrFormat, dir, FormatFeatures, name, shell.Word(dir))
	}
	if len(unknown) > 0 {
		return fmt.Errorf("%w: %s uses the features %q, which this program does not know: use a newer one", ErrFormat,
			dir, unknown)
	}
	return nil
}

// checkClusterDir rejects, without a change, what a cluster node cannot open. marked is false for a directory that
// holds no data yet.
func checkClusterDir(c Config) (marked bool, err error) {
	if c.Written {
		return false, errors.New("store: durability=written cannot be used in a cluster, where an acknowledgement " +
			"means that every in-sync replica has flushed the record: remove the setting")
	}

	version, err := readMarker(c.FS, c.Dir)
	if err != nil {
		return false, err
	}
	features, listErr := listedFeatures(c.FS, c.Dir)
	single := listErr == nil && !slices.Contains(features, feature.Cluster)
	if version == FormatFeatures && !single {
		return true, nil
	}

	names, err := c.FS.ReadDir(c.Dir)
	if err != nil {
		return false, fmt.Errorf("store: %w", err)
	}
	used := slices.Contains(names, PropertiesFile) || slices.Contains(names, meta.LogName)
	for _, name := range names {
		if _, _, kind := parseDir(name); kind == dirLive && !used {
			files, _ := c.FS.ReadDir(path.Join(c.Dir, name)) // what is no directory is no partition
			used = slices.ContainsFunc(files, ourFile)
		}
	}

	switch {
	case version == 0 && !single && slices.Contains(names, FeaturesFile): // the marker is still to be written, or was lost
		return false, checkFeatures(c.FS, c.Dir)
	case version == 0 && !used:
		return false, nil
	}
	return false, fmt.Errorf("%w: %s holds the data of a single node or of Apache Kafka: give this node an empty "+
		"directory, and it copies from its cluster without any backup. Only if there is no such cluster, `sekali cluster "+
		"init` begins one with this data, or a start without --cluster and --join serves it alone", ErrIdentity, c.Dir)
}

// clusterName knows the files that only a cluster node has at the top of its directory.
func clusterName(name string) bool {
	return name == FeaturesFile || name == ReplicasFile || strings.HasPrefix(name, ClusterFile) ||
		strings.HasPrefix(name, QuorumDir) || strings.HasPrefix(name, IncarnationsFile) ||
		strings.HasPrefix(name, StopFile)
}
