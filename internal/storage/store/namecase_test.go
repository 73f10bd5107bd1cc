package store

import (
	"errors"
	"path"
	"strings"
	"testing"

	"sekali/internal/vfs"
)

// caseless finds a file under any case of its name, as the default file system of macOS does.
type caseless struct{ vfs.FS }

func (c caseless) Stat(name string) (vfs.Info, error) {
	names, _ := c.ReadDir(path.Dir(name)) // without the directory, Stat fails too
	for _, stored := range names {
		if strings.EqualFold(stored, path.Base(name)) {
			return c.FS.Stat(path.Join(path.Dir(name), stored))
		}
	}
	return c.FS.Stat(name)
}

func TestTopicsDifferOnlyInCaseWhereTheFileSystemTellsThemApart(t *testing.T) {
	linux := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, linux)
	linux.create(t, "Orders", 1, nil)
	linux.create(t, "orders", 1, nil)

	mac := mustStart(t, caseless{vfs.NewMem()}, nil)
	defer mustClose(t, mac)
	mac.create(t, "Orders", 1, nil)

	for other, in := range map[string][]NewTopic{
		`"Orders"`: {{Name: "orders", Partitions: 1}},
		`"Pay"`:    {{Name: "Pay", Partitions: 1}, {Name: "pay", Partitions: 1}},
	} {
		_, err := mac.s.CreateTopics(in...)
		if !errors.Is(err, ErrInvalidName) || !strings.Contains(err.Error(), other+" only in case") {
			t.Errorf("beside %s: got %v, want an invalid name that names that topic", other, err)
		}
	}
}
