package loadgen

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A client sends a batch uncompressed unless it shrinks, and a benchmark of lz4 would then measure none.
func TestRepetitiveValuesShrinkUnderLz4(t *testing.T) {
	t.Parallel()
	lz4, err := kgo.DefaultCompressor(kgo.Lz4Compression())
	if err != nil {
		t.Fatal(err)
	}
	batch := benchValues(1024, true)[:16<<10]
	packed, _ := lz4.Compress(new(bytes.Buffer), batch)
	if share := float64(len(packed)) / float64(len(batch)); share < 0.4 || share > 0.65 {
		t.Errorf("lz4 leaves %.2f of the bytes, want about half", share)
	}
}
