package broker

import (
	"net/http"
	"strings"
	"testing"

	"sekali/internal/access/auth"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
)

func TestConsoleShowsOfAQueueWhatTheViewerMayRead(t *testing.T) {
	s := startSecure(t, withSettings(t, "sekali.http.listeners", "SASL_PLAINTEXT://127.0.0.1:0",
		"super.users", adminUser+";"+auth.Anonymous))
	s.topic("t", 1, nil)
	rejectTheFirstOfTwo(t, s.Front().As(front.Owner))

	page := func() consolePage {
		return browse(t, s.ConsoleURLs()[0]+"/queue?id=q", func(r *http.Request) { r.SetBasicAuth("alice", "alice") })
	}
	page().has("status 403")

	s.allow("alice", auth.Describe, auth.Group, "q")
	page().has("status 200", "!t-0", "!dlq.q", "!share.")

	s.allow("alice", auth.Describe, auth.Topic, "t")
	page().has("not shown 1 t-0 at 0 dead letter", "needs Read on the group", "!secret")

	s.allow("alice", auth.Read, auth.Group, "q")
	page().has("needs Read on the queue", "!secret")

	s.allow("alice", auth.Read, auth.Topic, "t")
	page().has("secret-key 1 t-0 at 0", "Reasons need", "!secret-reason")

	s.allow("alice", auth.DescribeConfigs, auth.Group, "q")
	page().has("in dlq.q", "sekali.share.ordered true", "!secret-reason")

	s.allow("alice", auth.Read, auth.Topic, "dlq.q")
	page().has("t-0 at 0 dead letter 1 secret-reason")
}

// rejectTheFirstOfTwo leaves the ordered queue q with a letter, and a record that waits behind it.
func rejectTheFirstOfTwo(t *testing.T, as front.Caller) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	ctx, record := t.Context(), front.Record{Key: []byte("secret-key")}
	must(queueadmin.Ensure(ctx, as, "q", "t", map[string]string{share.OrderedSetting: "true"}))
	must(as.Append(ctx, "t", []front.Record{record, record}, front.AppendOptions{}))

	taken, err := as.Take(ctx, "q", "t", front.TakeOptions{MaxRecords: 2})
	must(nil, err)
	must(nil, as.Settle(ctx, front.Verdict{Ack: front.Reject, Reason: "secret-reason"}, taken.Receipts...))

	eventually(t, "the letter", func() bool {
		plan, err := queueadmin.List(ctx, as, "q", queueadmin.Filter{})
		return err == nil && len(plan.Letters) == 1 && strings.Contains(plan.Letters[0].Reason, "secret")
	})
}
