package broker

import (
	"slices"
	"testing"
)

func TestKafkasFilesAreNotForeign(t *testing.T) {
	var f foreignFiles
	for _, name := range []string{"__cluster_metadata-0", "bootstrap.checkpoint", "notes.txt"} {
		f.add("/data/" + name)
	}
	if f.count != 1 || !slices.Equal(f.first, []string{"notes.txt"}) {
		t.Errorf("%+v", f)
	}
}
