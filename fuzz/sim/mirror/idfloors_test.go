package mirror

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/mirror"
	"sekali/internal/mirror/journal"
)

// shorten makes a response that of a source whose window is too short for its first id. It leaves the reads of all
// settings alone, as if the window were long again whenever the mirror copies them. It reports a raised floor.
func shorten(resp kmsg.Response) (raised bool) {
	switch r := resp.(type) {
	case *kmsg.ListOffsetsResponse:
		for _, topic := range r.Topics {
			for i := range topic.Partitions {
				if tags := &topic.Partitions[i].UnknownTags; fronttag.IDFloorOf(tags) != 0 {
					fronttag.AttachIDFloor(tags, 1)
					raised = true
				}
			}
		}

	case *kmsg.DescribeConfigsResponse:
		for _, topic := range r.Resources {
			find := func(name string) int {
				return slices.IndexFunc(topic.Configs,
					func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return c.Name == name })
			}
			if i := find("sekali.dedup.window.ms"); i >= 0 && find("segment.bytes") < 0 {
				topic.Configs[i].Value = new("1000")
			}
		}
	}
	return raised
}

func TestACopyForgetsNoIDForAWindowThatItNeverHad(t *testing.T) {
	p := newPair(t, "a")
	p.from.set("a", "sekali.dedup.window.ms=3600000")
	pay := func(s *site) {
		plain, err := kgo.NewClient(append(s.options(nil), kgo.DisableIdempotentWrite())...)
		must(t, err)
		defer plain.Close()

		id := []kgo.RecordHeader{{Key: "message-id", Value: []byte("p1")}}
		must(t, plain.ProduceSync(t.Context(), &kgo.Record{Topic: "a", Value: []byte("p1"), Headers: id}).FirstErr())
	}
	pay(p.from)
	p.copyAll(mirror.Options{})

	var floors atomic.Int32
	m := p.run(mirror.Options{Source: proxy(func(_ string, resp kmsg.Response) {
		if shorten(resp) {
			floors.Add(1)
		}
	}).source(p.from)})
	p.await("many raised floors", func(*journal.State) bool { return floors.Load() >= 20 })
	m.stop()

	p.promote()
	pay(p.to)
	p.to.wantValues("M13", "a", "p1")
}
