package cluster

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
)

// Without the receipts that the killed processes have left, the two would wait for the third.
func TestTwoOfThreeResumeAfterAllWereKilled(t *testing.T) {
	if *binary == "" {
		t.Skip("needs the built daemon: run make cluster-test")
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := startCluster(ctx, t, t.TempDir(), "sekali.replica.stall.ms=10000")
	ok(t, c.CreateTopic(ctx, "resumed", 1, nil))
	client := newClient(t, c.Addrs()[:localcluster.Size-1])
	write := func(want int64) {
		r, err := client.ProduceSync(ctx, &kgo.Record{Topic: "resumed"}).First()
		if ok(t, err); r.Offset != want {
			t.Fatalf("offset %d, want %d", r.Offset, want)
		}
	}
	write(0)
	ok(t, c.Await(ctx, func() error { return c.Healthy(ctx) }))
	ok(t, errors.Join(c.KillAll(), c.Nodes[0].Start(), c.Nodes[1].Start()))
	write(1)
}
