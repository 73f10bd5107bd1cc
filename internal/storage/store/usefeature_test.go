package store

import (
	"errors"
	"io"
	"path"
	"testing"

	"sekali/internal/feature"
	"sekali/internal/vfs"
)

func TestASingleNodeListsAFeatureFromItsFirstUse(t *testing.T) {
	fs := vfs.NewMem()
	listed := func(want ...string) {
		t.Helper()
		names, err := Features(fs, dataDir)
		ok(t, err)
		same(t, "features", names, want...)
	}
	n := mustStart(t, fs, nil)
	listed()
	if n.s.UseFeature("teleport") == nil {
		t.Error("an unknown feature was accepted")
	}
	ok(t, n.s.UseFeature(feature.MessageIDs))
	ok(t, n.s.UseFeature(feature.MessageIDs))
	listed(feature.MessageIDs)
	mustClose(t, n)

	n = mustStart(t, fs, nil)
	image, err := n.s.Image()
	ok(t, err)
	files := map[string]string{}
	ok(t, image.Files(func(name string, _ int64, content io.Reader) error {
		b, err := io.ReadAll(content)
		files[name] = string(b)
		return err
	}))
	image.Close()
	same(t, "format of the image", []string{files[FormatFile], files[FeaturesFile]},
		string(encodeFormat(FormatFeatures)), string(encodeFeatures(feature.MessageIDs)))
	if n.told(NoticeForeign) > 0 {
		t.Errorf("notices: %+v", n.notices)
	}
	mustClose(t, n)
	if _, err := checkClusterDir(Config{Dir: dataDir, FS: fs}); !errors.Is(err, ErrIdentity) {
		t.Errorf("as a cluster node: %v", err)
	}

	ok(t, fs.Remove(path.Join(dataDir, FeaturesFile)))
	if _, err := start(fs, nil); !errors.Is(err, ErrFormat) || errors.Is(err, ErrClusterNode) {
		t.Errorf("without the list of features: %v", err)
	}
	ok(t, MendFormat(fs, dataDir))
	listed(append(feature.Names(feature.Listed, feature.OfSettings), feature.Recycled)...)
	ok(t, WriteFeatures(fs, dataDir, feature.MessageIDs, "teleport"))
	if _, err := start(fs, nil); !errors.Is(err, ErrFormat) {
		t.Errorf("with an unknown feature: %v", err)
	}
	ok(t, WriteFeatures(fs, dataDir))
	listed()
	mustClose(t, mustStart(t, fs, nil))
}

func TestRestoredManifestsAreNotForeign(t *testing.T) {
	fs := vfs.NewMem()
	mustClose(t, mustStart(t, fs, nil))
	ok(t, fs.MkdirAll(path.Join(dataDir, ManifestsDir), 0o700))
	n := mustStart(t, fs, nil)
	defer mustClose(t, n)
	if n.told(NoticeForeign) > 0 {
		t.Errorf("notices: %+v", n.notices)
	}
}
