package stored

import (
	"fmt"
	"strings"
	"testing"

	"sekali/internal/storage/store"
	"sekali/meta"
)

// The catalog is read in the order of the names, so topic a and its sound key come before the damage.
func TestPartitionsReportsADamagedCatalog(t *testing.T) {
	p := Partition{TP: store.TP{Topic: "a", ID: store.TopicID{1}}}
	sound := []meta.Item{
		{Key: "topic/a", Value: fmt.Appendf(nil, `{"id":%q,"partitions":1,"state":"active"}`, p.TP.ID.String())},
		{Key: p.Op().Key, Value: p.Op().Value},
	}
	if all, err := Partitions(meta.NewState(sound)); err != nil || len(all) != 1 {
		t.Fatalf("of a sound catalog: %v, %v", all, err)
	}

	damaged := meta.NewState(append(sound, meta.Item{Key: "topic/b", Value: []byte("{")}))
	all, err := Partitions(damaged)
	if err == nil || !strings.Contains(err.Error(), "topic/b") || len(all) != 0 {
		t.Errorf("of a damaged catalog: %v, %v", all, err)
	}
	if !InUse(damaged) {
		t.Error("a damaged catalog hides that the bucket is in use")
	}
}
