package sekalitest_test

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

func TestTrimIsRetriedAndDurable(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		b := sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1))
		if _, err := b.DB().Append(t.Context(), "t", make([]sekali.Record, 5)...); err != nil {
			t.Fatal(err)
		}
		for _, do := range []sekalitest.Action{sekalitest.LoseRequest, sekalitest.LoseAnswer,
			sekalitest.Refuse(kerr.NotLeaderForPartition.Code)} {
			b.Inject(sekalitest.Rule{Request: kmsg.DeleteRecords, Do: do})
		}
		if err := b.DB().Trim(t.Context(), sekali.Position{Topic: "t", Offset: 2}); err != nil {
			t.Fatal(err)
		}
		b.PowerCut()
		b.Restart()
		if got := b.Records("t"); len(got) != 3 || got[0].At.Offset != 2 {
			t.Errorf("%d nodes keep %v", nodes, got)
		}
	}
}

func TestATrimWithoutAResponseHasAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	db := b.DB()
	if _, err := db.Append(t.Context(), "t", make([]sekali.Record, 5)...); err != nil {
		t.Fatal(err)
	}
	before := sekali.Position{Topic: "t", Offset: 2}
	b.Inject(sekalitest.Rule{Request: kmsg.DeleteRecords, Do: sekalitest.Refuse(kerr.TopicAuthorizationFailed.Code)})
	if err := db.Trim(t.Context(), before); !errors.Is(err, sekali.ErrDenied) {
		t.Errorf("a rejected trim: %v", err)
	}
	killed := b.Inject(sekalitest.Rule{Request: kmsg.DeleteRecords, Do: sekalitest.KillAfter})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- db.Trim(ctx, before) }()
	killed.Wait()
	cancel()
	if err := <-ended; !errors.Is(err, sekali.ErrUnknownOutcome) || !errors.Is(err, context.Canceled) {
		t.Errorf("a trim without a response: %v", err)
	}
}
