package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
)

func TestAFailedLoginNeedsMoreThanTheWorkersHost(t *testing.T) {
	for id, named := range map[string]bool{ana.ID: true, "reports": false} {
		d := Of(rejected(telemetry.Rejection{
			Client: telemetry.Client{ID: id, Host: ana.Host}, Code: kerr.SaslAuthenticationFailed.Code,
		}))
		if (d.Rejection != nil) != named {
			t.Errorf("%s: %s", id, d.Text())
		}
	}
}

func TestWhatMayBeAnothersComesLast(t *testing.T) {
	elsewhere := telemetry.Client{Principal: "User:ana", ID: "x", Host: "10.0.0.9"}
	d := Of(rejected(telemetry.Rejection{Client: elsewhere, Code: kerr.InvalidRecord.Code}))

	known, guess, found := strings.Cut(d.Text(), "A program that may be its worker")
	if !found || !strings.Contains(known, "has not committed") || !strings.Contains(guess, "INVALID_RECORD") {
		t.Error(d.Text())
	}
}

// A queue lists its workers without their logins, and the Go API gives them all one client id.
func TestAQueuesWorkerIsKnownByItsTransactions(t *testing.T) {
	worker := telemetry.Client{Principal: "User:ana", ID: "sekali-front", Host: ana.Host}
	neighbour := telemetry.Client{Principal: "User:budi", ID: worker.ID, Host: worker.Host}
	listed := []Client{{worker.ID, worker.Host}}
	timeout := []notice.Notice{
		{Kind: notice.TimedOut, Subject: notice.Subject{Client: worker, TxnID: "billing" + randomPart}, Count: 1},
	}

	for name, c := range map[string]struct {
		throttled telemetry.Client
		members   []Client
		notices   []notice.Notice
		want      Cause
		named     bool
	}{
		"it has stopped to wait": {worker, nil, timeout, Throttled, true},
		"another user":           {neighbour, listed, timeout, NoProgress, false},
		"its login is unknown":   {neighbour, listed, nil, NoProgress, true},
	} {
		f := rejected(telemetry.Rejection{Client: c.throttled, Quota: "q", Wait: time.Minute})
		f.Queue, f.Clients, f.Members, f.Transactions().Notices = true, nil, c.members, c.notices

		if d := Of(f); d.Cause != c.want || (d.Rejection != nil) != c.named {
			t.Errorf("%s: %s: %s", name, d.Cause, d.Text())
		}
	}
}

func TestTheWaitOfATakeoverIsNotNamed(t *testing.T) {
	f := rejected(telemetry.Rejection{
		Client: anaLoggedIn, Request: kmsg.InitProducerID, Code: kerr.ConcurrentTransactions.Code,
	})
	f.Transactions().Notices = []notice.Notice{noticeOf(notice.TakenOver, "w", ana, 5, 0)}

	if d := Of(f); d.Cause != Restarts || strings.Contains(d.Text(), "CONCURRENT_TRANSACTIONS") {
		t.Errorf("%s: %s", d.Cause, d.Text())
	}
}
