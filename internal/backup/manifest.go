// Package backup carries an image of a data directory to another place and back: Send and Receive are the two ends of
// a stream between a daemon and whoever copies it, Restore makes a data directory of the copy.
//
// A copy is a data directory with one file more, the manifest, which names every other file with its checksum. It is
// written last; what has none, or one that is not whole, is no backup. A directory that holds a manifest is not served
// (store.Lock): a backup stays what it was, and a restore that was cut short is not taken for a data directory.
package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"sekali/internal/storage/store"
)

// Errors of this package. They come wrapped; test with errors.Is.
var (
	// ErrNone: there is no manifest, or not a whole one.
	ErrNone = errors.New("not a finished backup")
	// ErrDamaged: a file is not what the manifest says.
	ErrDamaged = errors.New("the backup is damaged")
	// ErrTarget: the directory to be written is not empty.
	ErrTarget = errors.New("the target is not empty")
)

// The form of a manifest, version 1. Lines of files are those of sha256sum, which takes the others for comments: a
// backup can be verified by "sha256sum -c sekali.backup" too.
const (
	manifestHead = "# sekali backup 1\n"
	manifestDate = "# taken "
	manifestEnd  = "# end "
	unfinished   = "# sekali: this directory is not finished\n"
)

// sum is the checksum of a file.
type sum [sha256.Size]byte

// Manifest names what a backup holds.
type Manifest struct {
	Taken string // when the image was taken, RFC 3339
	files []entry
}

// entry is a file by its path below the directory, with slashes.
type entry struct {
	name string
	sum  sum
}

// Files is the number of files.
func (m *Manifest) Files() int { return len(m.files) }

// age is how long ago the image was taken; 0 if that is not known.
func (m *Manifest) age(now int64) time.Duration {
	taken, err := time.Parse(time.RFC3339, m.Taken)
	if err != nil {
		return 0
	}
	return time.UnixMilli(now).Sub(taken)
}

// encode ends with a line that tells how many files there are, and a checksum of all lines before it.
func (m *Manifest) encode() []byte {
	var b bytes.Buffer
	b.WriteString(manifestHead + manifestDate + m.Taken + "\n")
	for _, e := range m.files {
		b.WriteString(hex.EncodeToString(e.sum[:]) + "  " + e.name + "\n")
	}
	all := sha256.Sum256(b.Bytes())
	b.WriteString(manifestEnd + strconv.Itoa(len(m.files)) + " " + hex.EncodeToString(all[:]) + "\n")
	return b.Bytes()
}

// decodeManifest reads what encode writes, and nothing else. Errors wrap ErrNone.
func decodeManifest(b []byte) (*Manifest, error) {
	text := string(b)
	at := strings.LastIndex(text, manifestEnd)
	rest, headed := strings.CutPrefix(text[:max(at, 0)], manifestHead+manifestDate)
	if !headed {
		return nil, fmt.Errorf("%w: the manifest is not whole", ErrNone)
	}
	m := &Manifest{}
	m.Taken, rest, _ = strings.Cut(rest, "\n")
	for line := range strings.Lines(rest) {
		digits, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		e := entry{name: name}
		if n, err := hex.Decode(e.sum[:], []byte(digits[:min(len(digits), 2*len(e.sum))])); err != nil || n != len(e.sum) ||
			!plain(name) {
			return nil, fmt.Errorf("%w: the manifest has a line %q", ErrNone, line)
		}
		m.files = append(m.files, e)
	}
	if !bytes.Equal(m.encode(), b) {
		return nil, fmt.Errorf("%w: the manifest is damaged", ErrNone)
	}
	return m, nil
}

// plain tells whether a name is that of a file in a data directory, in a partition's or among the objects of a tier, or
// of a part of one: nothing leads out of it.
func plain(name string) bool {
	name = wholeName(name)
	top, below, _ := strings.Cut(name, "/")
	placed := !strings.Contains(below, "/") || top == store.RemoteDir || top == store.ManifestsDir
	return filepath.IsLocal(name) && path.Clean(name) == name && placed &&
		!strings.ContainsAny(name, "\\\n") && name != "." && name != store.ManifestFile
}
