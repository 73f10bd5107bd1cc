package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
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

func TestASeparateClientIDIsNeverMoreThanAGuess(t *testing.T) {
	neighbour := telemetry.Client{Principal: "User:ana", ID: "reports", Host: ana.Host}
	f := rejected(telemetry.Rejection{Client: neighbour, Quota: "q", Wait: time.Hour})
	if d := Of(f); d.Cause != NoProgress || !d.OfAnother {
		t.Errorf("alone: %s: %s", d.Cause, d.Text())
	}

	own := telemetry.Rejection{Client: anaLoggedIn, Code: kerr.MessageTooLarge.Code, Age: time.Minute}
	f.Transactions().Rejections = append(f.Transactions().Rejections, own)
	if d := Of(f); d.Cause != Rejected || d.Rejection.Code != own.Code {
		t.Errorf("beside the worker's own: %s: %s", d.Cause, d.Text())
	}
}

func TestWhatNamesTheGroupWinsOverALaterResemblance(t *testing.T) {
	producer := telemetry.Client{Principal: "User:ana", ID: "producer-1", Host: ana.Host}
	f := rejected(telemetry.Rejection{Client: producer, Code: kerr.InvalidRecord.Code})

	own := missingTopic
	own.Group, own.Age = f.Group, 10*time.Second
	f.Transactions().Rejections = append(f.Transactions().Rejections, own)
	if d := Of(f); d.Rejection.Code != own.Code {
		t.Error(d.Text())
	}
}

func TestAGroupsNameIsAWholeWordOfItsTransactionalID(t *testing.T) {
	client := telemetry.Client{Principal: auth.Anonymous, ID: "rdkafka", Host: ana.Host}
	f := rejected(telemetry.Rejection{Client: client, Code: kerr.InvalidRecord.Code, TxnID: "billings-1"})
	f.Clients = []telemetry.Client{client}
	if d := Of(f); d.Cause != NoProgress {
		t.Errorf("%s: %s", d.Cause, d.Text())
	}
}

func TestAWaitIsOverOnceTheGroupHasMovedOn(t *testing.T) {
	f := rejected(telemetry.Rejection{Client: anaLoggedIn, Quota: "q", Age: 4 * time.Minute, Wait: time.Hour})
	f.CommitAgo = 90 * time.Second
	if d := Of(f); d.Rejection != nil {
		t.Error(d.Text())
	}
}

func TestTimeoutsOfAWorkerWithItsLibrarysClientID(t *testing.T) {
	worker := Client{"rdkafka", ana.Host}
	timeouts := noticeOf(notice.TimedOut, "w", worker, 2, 0)
	f := stalled(timeouts)
	f.Group, f.Members = "billing", []Client{worker}
	if d := Of(f); d.Cause != Timeouts {
		t.Errorf("alone: %s: %s", d.Cause, d.Text())
	}

	mark := telemetry.Mark{Client: timeouts.Client}
	f.Transactions().Claims = map[telemetry.Mark][]telemetry.Claim{mark: {{Mark: mark, Group: "audit"}}}
	if d := Of(f); d.Cause != NoProgress {
		t.Errorf("beside another group's worker: %s: %s", d.Cause, d.Text())
	}
}

func TestAnotherGroupsClaim(t *testing.T) {
	unnamed := telemetry.Client{Principal: "User:ana", ID: "rdkafka", Host: ana.Host}
	producer := telemetry.Client{Principal: "User:ana", ID: "producer-1", Host: ana.Host}
	type rejection = telemetry.Rejection
	type mark = telemetry.Mark

	for name, c := range map[string]struct {
		r       rejection
		claimed mark
		want    kinship
	}{
		"its client":      {rejection{Client: producer}, mark{Client: producer}, stranger},
		"its id":          {rejection{Client: unnamed, TxnID: "x", Quota: "q"}, mark{TxnID: "x"}, stranger},
		"a shared client": {rejection{Client: anaLoggedIn}, mark{Client: anaLoggedIn}, possible},
		"a shared quota":  {rejection{Client: unnamed, Quota: "q"}, mark{Client: unnamed}, possible},
		"a shared host":   {rejection{Client: producer}, producer.Neighbours(), possible},
		"its input":       {rejection{Client: unnamed, Request: kmsg.Fetch, Topic: "pay"}, mark{Client: unnamed}, matching},
	} {
		f := rejected(c.r)
		f.Clients = append(f.Clients, unnamed)
		f.Transactions().Claims = map[mark][]telemetry.Claim{c.claimed: {{Mark: c.claimed, Group: "audit"}}}

		if got := f.family().kinshipOf(&c.r); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
