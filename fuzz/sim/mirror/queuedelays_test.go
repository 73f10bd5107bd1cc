package mirror

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/mirror"
	"sekali/internal/mirror/policy"
	"sekali/internal/share"
)

// Every other record is delayed, so that the source has pages.
func TestDelaysGoOnAfterAPromotion(t *testing.T) {
	p, ctx := newPair(t, "jobs"), t.Context()
	must(t, p.from.DB().ConfigureQueue(ctx, "q", map[string]string{share.BackoffSetting: "3600000"}))
	for range 2 {
		var values []string
		for i := range 90 {
			values = append(values, fmt.Sprint(i))
		}
		p.from.write("jobs", values...)
		var halves [2][]sekali.Receipt
		for i, r := range p.from.take("q", values...) {
			halves[i%2] = append(halves[i%2], r)
		}
		must(t, p.from.DB().Release(ctx, halves[0]...))
		must(t, p.from.DB().Accept(ctx, halves[1]...))
	}
	p.from.write("jobs", "new")
	p.copyAll(mirror.Options{})
	p.from.Kill()
	p.promote()
	p.to.take("q", "new")
	settings, err := policy.ReadQueue(ctx, p.to.c.Kafka(), "q", false)
	must(t, err)
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "q"}}}
	resp, err := req.RequestWith(ctx, p.to.c.Kafka())
	must(t, err)
	if lag := resp.Groups[0].Topics[0].Partitions[0].Lag; lag != 91 || settings[share.BackoffSetting] != "3600000" {
		t.Errorf("M14: lag %d with the settings %v", lag, settings)
	}
}
