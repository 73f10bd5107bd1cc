package tierbackup

import (
	"context"
	"slices"
	"testing"

	"sekali/internal/blob"
	"sekali/internal/tier"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
)

type walkedBackwards struct{ blob.Store }

func (b walkedBackwards) Walk(ctx context.Context, prefix string, visit func(blob.Object) error) error {
	all, err := b.List(ctx, prefix)
	for i := len(all) - 1; i >= 0 && err == nil; i-- {
		err = visit(all[i])
	}
	return err
}

func TestSurveyOfUnorderedListing(t *testing.T) {
	bucket, want := walkedBackwards{blob.NewDir(vfs.OS(), t.TempDir())}, []object{}
	for from := range int64(3) {
		n := tierformat.Name{Suffix: tierformat.LogSuffix, From: from}
		if err := blob.PutBytes(t.Context(), bucket, n.String(), []byte{0}); err != nil {
			t.Fatal(err)
		}
		want = append(want, object{n, 1})
	}
	s, err := NewSurvey(t.Context(), bucket, tier.Fork{})
	if err != nil {
		t.Fatal(err)
	}
	if got := s.objects[tierformat.ID{}]; !slices.Equal(got, want) {
		t.Errorf("the objects are %v, want %v", got, want)
	}
}
