package store

import (
	"context"
	"io"
	"slices"
	"testing"

	"sekali/internal/feature"
	"sekali/internal/vfs"
	"sekali/meta"
)

// collected returns the features of a backup of some metadata, whose nodes list these.
func collected(t *testing.T, state *meta.State, listed ...string) (names []string) {
	t.Helper()
	c := new(Store).Collect(func(name string, _ int64, content io.Reader) error {
		b, err := io.ReadAll(content)
		if err == nil && name == FeaturesFile {
			names, err = decodeFeatures(b)
		}
		return err
	})
	ok(t, c.Finish(state, 1, listed))
	return names
}

// A cluster's nodes do not list what a setting turns on, so a backup must find in the metadata all that a single node
// with the same settings has listed.
func TestABackupHasTheFeaturesOfItsSettings(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), nil)
	defer mustClose(t, n)

	n.create(t, "t", 1, map[string]string{"sekali.protected": "true", idWindowSetting: "31d"})
	for _, s := range feature.GroupSettings {
		ok(t, n.s.UpdateGroup(s.Name, false, func(set map[string]string) error {
			set[s.Name] = "true"
			return nil
		}))
	}

	listed, err := n.s.Features()
	ok(t, err)
	state, _, err := n.s.c.Meta.Snapshot(context.Background())
	ok(t, err)
	inBackup := collected(t, state)

	for _, name := range feature.Names(feature.OfSettings) {
		if !slices.Contains(listed, name) || !slices.Contains(inBackup, name) {
			t.Errorf("%s: the node lists %q, and its backup %q", name, listed, inBackup)
		}
	}
	for _, name := range listed {
		if !slices.Contains(inBackup, name) && feature.Named(name).Kind != feature.Listed {
			t.Errorf("the backup lacks %s", name)
		}
	}
}

func TestABackupKeepsTheFeaturesOfItsData(t *testing.T) {
	for _, f := range feature.All {
		if f.Kind == feature.Unlisted { // no directory has it
			continue
		}

		kept := slices.Contains(collected(t, &meta.State{}, f.Name), f.Name)
		want := f.Kind == feature.Listed || f.Kind == feature.OfSettings
		if kept != want {
			t.Errorf("%s is in the backup: %t, want %t", f.Name, kept, want)
		}
	}
}
