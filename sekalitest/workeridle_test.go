package sekalitest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/testkit/bubble"
	"sekali/sekalitest"
)

func TestWorkerReplacesAnExpiredIDInSilence(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, log := newShop(t, time.Hour, sekalitest.Set("transactional.id.expiration.ms", "10000")), &lines{}
		s.log = log.warnings()
		s.work(sekali.ProcessOptions{}, copyOut)
		s.order(1, 0)
		s.exact()

		s.await("the id to expire", func() bool {
			time.Sleep(time.Second)
			ids, err := s.admin.ListTransactions(s.ctx, nil, nil)
			return err == nil && len(ids) == 0
		})
		s.order(1, 0)
		s.exact()
		if log.String() != "" {
			t.Fatal(log)
		}

		s.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Times: 2,
			Do: sekalitest.Refuse(kerr.InvalidProducerIDMapping.Code)})
		s.order(1, 0)
		s.exact()
		if !strings.Contains(log.String(), "INVALID_PRODUCER_ID_MAPPING") {
			t.Fatalf("the new id has failed too, and the log is %q", log)
		}
	})
}
