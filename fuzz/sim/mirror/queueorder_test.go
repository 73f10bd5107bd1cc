package mirror

import (
	"fmt"
	"testing"
	"time"

	"sekali"
	"sekali/internal/mirror"
)

// Key a backs off and key b is locked. Behind each, records wait between those that are finished.
func TestOrderGoesOnAfterAPromotion(t *testing.T) {
	p, ctx := newPair(t, "jobs", "dlq.q"), t.Context()
	db := p.from.DB()
	p.from.set("dlq.q", "errors.deadletterqueue.group.enable=true")
	must(t, db.EnsureQueueWith(ctx, "q", "jobs", sekali.QueueOptions{Ordered: true}))

	for _, value := range []string{"a0", "b0", "c0", "a1", "d0", "b1", "e0", "b2"} {
		r := record(0, value)
		r.Key = fmt.Append(nil, value[:1])
		_, err := db.Append(ctx, "jobs", r)
		must(t, err)
	}
	receipts := p.from.take("q", "a0", "b0", "c0", "d0", "e0")
	must(t, db.ReleaseAfter(ctx, time.Hour, receipts[0]))
	must(t, db.Accept(ctx, receipts[2:]...))

	p.copyAll(mirror.Options{})
	p.from.Kill()
	p.promote()

	for _, value := range []string{"b0", "b1", "b2"} {
		must(t, p.to.DB().Accept(ctx, p.to.take("q", value)...))
	}
	p.to.take("q")
}
