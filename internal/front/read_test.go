package front

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
)

func TestAPageCountsTheDiscardedOffsetsThatItPasses(t *testing.T) {
	r := decoder{page: Page{Next: Position{Offset: 6}}}
	err := r.take(&kmsg.FetchResponseTopicPartition{RecordBatches: batch.AppendEmpty(nil, 4, 9, 0)}, &Dedup{})
	if err != nil || r.page.Discarded != 4 || r.page.Next.Offset != 10 {
		t.Fatalf("%+v, %v; want 4 offsets discarded before offset 10", r.page, err)
	}
}
