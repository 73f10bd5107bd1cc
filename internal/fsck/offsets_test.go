package fsck

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"sekali/internal/storage/offsetlist"
	"sekali/segment"
)

func TestCheckNotesAnOffsetThatMoved(t *testing.T) {
	was := tabled(t, 2)
	for _, name := range slices.Sorted(maps.Keys(was)) {
		id, isList := offsetlist.ParseName(path.Base(name))
		list, err := offsetlist.Decode(id, was[name])
		if !isList || err != nil {
			continue
		}
		for pos := range list.All {
			log, is := path.Join(path.Dir(name), segment.Name(id.Base, segment.LogSuffix)), maps.Clone(was)
			is[log] = slices.Clone(was[log])
			is[log][pos+7] ^= 1
			if rep := checkHome(t, laidOut(t, is)); !strings.Contains(said(rep), "has turned into") {
				t.Fatalf("%.600s", said(rep))
			}
			return
		}
	}
	t.Fatal("no segment has a hole")
}
