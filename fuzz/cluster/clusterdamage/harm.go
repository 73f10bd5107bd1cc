package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"sekali/fuzz/internal/campaign"
)

type harm string

const (
	bit        harm = "bit"
	truncation harm = "truncation"
	missing    harm = "missing"
	earlier    harm = "earlier state"
)

var harms = []harm{bit, truncation, missing, earlier}

// target is a kind of file or directory.
type target struct {
	name      string
	weight    int
	paths     *regexp.Regexp // below the data directory; the first target that matches has the path
	directory bool
}

const sealedSegment, activeSegment = "sealed segment", "active segment"

// targets cover every file, so a new kind of file is harmed without being listed.
var targets = []target{
	{"segment of an internal topic", 3, regexp.MustCompile(`^__.*\.log$`), false},
	{sealedSegment, 2, regexp.MustCompile(`\.log$`), false},
	{activeSegment, 6, regexp.MustCompile(`\.log$`), false},
	{"write-ahead log", 3, regexp.MustCompile(`^sekali\.wal`), false},
	{"etcd's database", 3, regexp.MustCompile(`^sekali\.quorum/member/snap/`), false},
	{"etcd's log", 3, regexp.MustCompile(`^sekali\.quorum/.*\.wal$`), false},
	{"other file of a partition", 3, regexp.MustCompile(`^[^/]+-\d+/`), false},
	{"other file of the node", 4, regexp.MustCompile(``), false},
	{"partition's directory", 2, regexp.MustCompile(`^[^/]+-\d+$`), true},
	{"etcd's directory", 1, regexp.MustCompile(`^sekali\.quorum$`), true},
	{"data directory", 4, regexp.MustCompile(`^\.$`), true},
}

func targetOf(dir, path string, directory bool) string {
	for _, t := range targets {
		if t.directory == directory && t.paths.MatchString(path) && (t.name != sealedSegment || sealed(dir, path)) {
			return t.name
		}
	}
	return ""
}

func sealed(dir, path string) bool {
	all, _ := fs.Glob(os.DirFS(dir), filepath.Join(filepath.Dir(path), "*.log"))
	return len(all) > 0 && path != slices.Max(all)
}

var errNoEffect = errors.New("the harm would change nothing")

// inflict harms one file or directory of the target in dir, and says what it did. old is an earlier copy of dir.
func inflict(rng *rand.Rand, h harm, target, dir, old string) (string, error) {
	// A path's rank depends on the seed and its name alone, so that other files coming and going do not shift the choice.
	salt := rng.Uint64()
	var paths []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type()&fs.ModeSocket == 0 && targetOf(dir, path, d.IsDir()) == target {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		return "", err
	}
	rank := func(path string) uint64 { return xxhash.Sum64String(fmt.Sprint(salt, path)) }
	slices.SortFunc(paths, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	for _, path := range paths {
		if did, err := h.apply(rng, filepath.Join(dir, path), filepath.Join(old, path)); !errors.Is(err, errNoEffect) {
			return path + ": " + did, err
		}
	}
	return "", errNoEffect
}

func (h harm) apply(rng *rand.Rand, path, old string) (string, error) {
	if h == earlier {
		return "put back", putBack(path, old)
	}
	if info, err := os.Stat(path); err == nil && info.Size() == 0 && !info.IsDir() {
		return "", errNoEffect
	}
	if h == missing {
		return "removed", os.RemoveAll(path)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	if data = bytes.TrimRight(data, "\x00"); len(data) == 0 {
		return "", errNoEffect
	}
	at := position(rng, data)
	if h == truncation {
		at = campaign.Pick(rng, at, at, at, at-at%4096, 0)
		return fmt.Sprintf("cut to %d of %d written bytes", at, len(data)), os.Truncate(path, int64(at))
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return "", err
	}
	n := rng.IntN(8)
	_, err = f.WriteAt([]byte{data[at] ^ 1<<n}, int64(at))
	return fmt.Sprintf("flipped bit %d at %d of %d written bytes", n, at, len(data)), errors.Join(err, f.Close())
}

// position picks a byte outside the runs of zeros: anywhere, or near the end with the latest writes, or near the
// beginning with its header.
func position(rng *rand.Rand, data []byte) int {
	const span = 16
	var used []int
	for at := 0; at < len(data); at += span {
		if len(bytes.Trim(data[at:min(at+span, len(data))], "\x00")) > 0 {
			used = append(used, at)
		}
	}
	share := rng.Float64()
	anywhere, near := int(share*float64(len(used))), int(math.Pow(float64(len(used)), share))-1
	at := used[campaign.Pick(rng, anywhere, anywhere, len(used)-1-near, len(used)-1-near, near)]
	return min(at+rng.IntN(span), len(data)-1)
}

func putBack(path, old string) error {
	info, err := os.Stat(old)
	if errors.Is(err, fs.ErrNotExist) {
		return errNoEffect
	} else if err != nil {
		return err
	}
	if !info.IsDir() {
		was, errWas := os.ReadFile(old)
		is, errIs := os.ReadFile(path)
		if err := errors.Join(errWas, errIs); err != nil || bytes.Equal(was, is) {
			return cmp.Or(err, errNoEffect)
		}
	}
	return errors.Join(os.RemoveAll(path), campaign.CopyTree(path, old))
}
