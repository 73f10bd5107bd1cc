package tierformat

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"

	"github.com/cespare/xxhash/v2"
)

const (
	// ReferencesFile holds the References of a backup that has any.
	ReferencesFile = "sekali.references"
	// WindowFile carries a Window, as JSON, among the files of a log's image. It is not stored under this name.
	WindowFile = "sekali.window"
	// SharedPrefix begins the name of each Part. It names no backup, so the sweep of an earlier release leaves it alone.
	SharedPrefix = BackupsPrefix + "shared/"
)

// References is what a restore must download from other places in the bucket, beside the backup's own files.
type References struct {
	Windows map[string]Window `json:"windows,omitempty"` // by the partition's directory
	Files   []SharedFile      `json:"files,omitempty"`
}

// Window is the uploaded records that a log needs on its disk for their message ids. They end where the backup's log
// starts.
type Window struct {
	Start         int64 `json:"start"`
	IndexInterval int   `json:"index_interval"`
}

// SharedFile is a file of message ids, which successive backups store only once.
type SharedFile struct {
	Name  string   `json:"name"` // within the data directory
	Size  int64    `json:"size"`
	Parts []string `json:"parts"` // the names of its objects, in order
}

// Empty reports whether the backup needs no ReferencesFile.
func (r References) Empty() bool { return len(r.Windows)+len(r.Files) == 0 }

// Encode returns the content of a ReferencesFile. It has a hash of its own, since the sweep reads no other file.
func (r References) Encode() []byte {
	b, _ := json.Marshal(r) // strings and numbers cannot fail
	return withHash(b)
}

func withHash(b []byte) []byte { return fmt.Appendf(nil, "%016x\n%s", xxhash.Sum64(b), b) }

// DecodeReferences is the inverse of Encode. It accepts no file outside the partitions' directories.
func DecodeReferences(b []byte) (r References, _ error) {
	_, body, _ := bytes.Cut(b, []byte("\n"))
	if !bytes.Equal(b, withHash(body)) || json.Unmarshal(body, &r) != nil {
		return References{}, damaged(ReferencesFile)
	}

	for _, f := range r.Files {
		if !fs.ValidPath(f.Name) || strings.Count(f.Name, "/") != 1 || strings.Contains(f.Name, `\`) {
			return References{}, damaged(ReferencesFile)
		}
	}
	return r, nil
}

// Part names a piece of a SharedFile by its content and by the backup that uploaded it. Content that is uploaded again
// thus never gets a name that a sweep is about to delete.
type Part struct {
	Backup Stamp
	Sum    [sha256.Size]byte
}

// String returns the full name.
func (p Part) String() string { return fmt.Sprintf("%s%s.%x", SharedPrefix, p.Backup, p.Sum) }

// ParsePart is the inverse of Part.String.
func ParsePart(name string) (p Part, ok bool) {
	stamp, digits, _ := strings.Cut(strings.TrimPrefix(name, SharedPrefix), ".")
	p.Backup, _ = ParseStamp(stamp)
	sum, _ := hex.DecodeString(digits)
	copy(p.Sum[:], sum)
	return p, p.String() == name
}
