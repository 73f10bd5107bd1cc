// Package tierformat encodes what tiered storage keeps: a partition's key in the metadata, and its manifest, indexes
// and batches in the bucket. Each holds the hash of the next, which is checked before use (B10).
package tierformat

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"path"
	"strconv"
	"strings"
)

// KeyPrefix begins the metadata key of every partition.
const KeyPrefix = "tier/"

// The parts of a bucket.
const (
	SegmentsPrefix = "segments/"
	BackupsPrefix  = "backups/"
	ClaimsPrefix   = "claims/"
	DeadPrefix     = "dead/"
)

// The kinds of objects below SegmentsPrefix.
const (
	LogSuffix      = ".log"
	IndexSuffix    = ".index"
	ManifestSuffix = ".manifest"
	PageSuffix     = ".page"
)

// ID names a partition.
type ID struct {
	Topic     [16]byte
	Partition int32
}

// String is the topic id in Kafka's form, a slash and the number.
func (id ID) String() string {
	return base64.RawURLEncoding.EncodeToString(id.Topic[:]) + "/" + strconv.Itoa(int(id.Partition))
}

// Key returns the name of the partition's key in the metadata.
func (id ID) Key() string { return KeyPrefix + id.String() }

// Prefix begins the names of the partition's objects.
func (id ID) Prefix() string { return SegmentsPrefix + id.String() + "/" }

// ParseKeyName is the inverse of ID.Key.
func ParseKeyName(name string) (ID, bool) { return parseID(name, KeyPrefix) }

func parseID(name, prefix string) (id ID, ok bool) {
	name, ok = strings.CutPrefix(name, prefix)
	if !ok {
		return id, false
	}

	topic, number, _ := strings.Cut(name, "/")
	b, _ := base64.RawURLEncoding.DecodeString(topic)
	copy(id.Topic[:], b)
	id.Partition = int32(parseNumber(number))
	return id, id.Partition >= 0 && id.String() == name
}

// parseNumber gives some number for any text. Callers format the result again and compare.
func parseNumber(s string) int64 {
	n, _ := strconv.ParseUint(s, 10, 62)
	return int64(n)
}

// Name is that of an object below SegmentsPrefix.
type Name struct {
	ID     ID
	Suffix string
	From   int64  // the first offset; not of a manifest or page
	Seq    int64  // that of the key from which its upload began
	Tag    uint64 // random, or the hash of a manifest or page
}

// OfManifest reports whether the object is the root or a page of a manifest.
func (n Name) OfManifest() bool { return n.Suffix == ManifestSuffix || n.Suffix == PageSuffix }

// String returns the full name.
func (n Name) String() string {
	if n.OfManifest() {
		return fmt.Sprintf("%s%d-%016x%s", n.ID.Prefix(), n.Seq, n.Tag, n.Suffix)
	}
	return fmt.Sprintf("%s%020d-%d-%016x%s", n.ID.Prefix(), n.From, n.Seq, n.Tag, n.Suffix)
}

// ParseName accepts only the names that sekali gives.
func ParseName(name string) (n Name, ok bool) {
	n.ID, ok = parseID(path.Dir(name), SegmentsPrefix)
	n.Suffix = path.Ext(name)

	fields := strings.Split(strings.TrimSuffix(path.Base(name), n.Suffix), "-")
	switch {
	case len(fields) == 3 && (n.Suffix == LogSuffix || n.Suffix == IndexSuffix):
		n.From = parseNumber(fields[0])
		fields = fields[1:]
	case len(fields) != 2 || !n.OfManifest():
		return n, false
	}

	n.Seq = parseNumber(fields[0])
	n.Tag, _ = strconv.ParseUint(fields[1], 16, 64)
	return n, ok && n.String() == name
}

// Stamp names a backup or a list of dead objects by the generation of the claim and the time.
type Stamp struct{ Generation, TimeMs int64 }

// String returns the name, without a prefix.
func (s Stamp) String() string { return fmt.Sprintf("%d-%d", s.Generation, s.TimeMs) }

// Compare orders by generation first, so that a former owner's clock does not count.
func (s Stamp) Compare(t Stamp) int {
	return cmp.Or(cmp.Compare(s.Generation, t.Generation), cmp.Compare(s.TimeMs, t.TimeMs))
}

// ParseStamp is the inverse of Stamp.String.
func ParseStamp(name string) (Stamp, bool) {
	generation, time, _ := strings.Cut(name, "-")
	s := Stamp{parseNumber(generation), parseNumber(time)}
	return s, s.String() == name
}

// BackupTimeMin is the least time in the name of a new backup, in 1973. It tells the tier's backups from those that
// someone has put beside them under a date, such as backups/20260131-1200.
const BackupTimeMin = 100_000_000_000

// ParseBackup splits the name of an object into its backup and the file within that.
func ParseBackup(name string) (backup Stamp, file string, ok bool) {
	rest, below := strings.CutPrefix(name, BackupsPrefix)
	dir, file, _ := strings.Cut(rest, "/")
	backup, ok = ParseStamp(dir)
	dated := backup.Generation >= 1000 && backup.TimeMs < BackupTimeMin // it begins with a year
	return backup, file, ok && below && !dated
}
