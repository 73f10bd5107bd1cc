package vfs

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

var reclaimed = bytes.Repeat([]byte("12345678"), (2*reclaimStep+4096)/8)

func largeFile(t *testing.T) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "large")
	must(t, os.WriteFile(name, reclaimed, 0o600))
	f, err := openOS(name, os.O_RDONLY, 0)
	must(t, err)
	paces := canWait(f)
	must(t, f.Close())
	if !paces {
		t.Skip("the temporary directory is not on ext4 or XFS, or is short of space")
	}
	return name
}

func TestARemovedFileIsFreedInSteps(t *testing.T) {
	name, sizes := largeFile(t), make(chan int64)
	var r reclaimer
	r.pause = func(time.Duration) {
		r.mu.Lock()
		size, _ := r.waiting[0].f.Size()
		r.mu.Unlock()
		sizes <- size
	}
	must(t, r.remove(name))
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("the name: %v", err)
	}
	if got := []int64{<-sizes, <-sizes, <-sizes}; !slices.Equal(got, []int64{2 * reclaimStep, reclaimStep, 0}) {
		t.Errorf("the sizes were %v", got)
	}
}

func TestARemovedFileStaysWholeForWhoeverHasIt(t *testing.T) {
	for holder, hold := range map[string]func(name string) (read func() ([]byte, error), _ error){
		"link": func(name string) (func() ([]byte, error), error) {
			return func() ([]byte, error) { return os.ReadFile(name + "2") }, os.Link(name, name+"2")
		},
		"reader": func(name string) (func() ([]byte, error), error) {
			f, err := os.Open(name)
			return func() ([]byte, error) {
				b, err := io.ReadAll(f)
				return b, errors.Join(err, f.Close())
			}, err
		},
		"mapping": func(name string) (func() ([]byte, error), error) {
			f, err := openOS(name, os.O_RDONLY, 0)
			if err != nil {
				return nil, err
			}
			m, err := f.Map(int64(len(reclaimed)))
			return func() ([]byte, error) { return slices.Clone(m.Bytes()), m.Unmap() }, errors.Join(err, f.Close())
		},
	} {
		name, held := largeFile(t), make(chan struct{})
		defer close(held)
		r := reclaimer{pause: func(time.Duration) { <-held }}
		read, err := hold(name)
		if err == nil {
			err = r.remove(name)
		}
		if err != nil || len(r.waiting) > 0 {
			t.Fatalf("%s: %v, %d files wait", holder, err, len(r.waiting))
		}
		if b, err := read(); err != nil || !bytes.Equal(b, reclaimed) {
			t.Errorf("%s: %d bytes, %v", holder, len(b), err)
		}
	}
}
