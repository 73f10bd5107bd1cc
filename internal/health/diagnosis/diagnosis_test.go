package diagnosis

import (
	"strings"
	"testing"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
)

var (
	ana  = Client{"ana", "10.0.0.1"}
	budi = Client{"budi", "10.0.0.2"}
)

// stalled has stood for 80 s, with one member. Another program's transaction is open in its partition.
func stalled(notices ...notice.Notice) *Facts {
	at := Partition{"pay", 1}
	txns := &Transactions{
		Open:     map[int64]Txn{7: {ID: "import", Client: budi, Age: time.Minute, Timeout: 3 * time.Minute}},
		Blockers: map[Partition]int64{at: 7}, Notices: notices,
	}
	return &Facts{
		Stall: Stall{Partition: at, Offset: 40, For: 80 * time.Second}, Members: []Client{ana}, Owner: &ana, StagedBy: -1,
		Transactions: func() *Transactions { return txns },
	}
}

func noticeOf(kind notice.Kind, txnID string, c Client, count int64, age time.Duration) notice.Notice {
	subject := notice.Subject{TxnID: txnID, Client: telemetry.Client{ID: c.ID, Host: c.Host}}
	return notice.Notice{Kind: kind, Subject: subject, Count: count, Age: age, Detail: "a detail\n"}
}

func TestOnlyTheGroupsOwnRecentNoticesCount(t *testing.T) {
	for name, c := range map[string]struct {
		notice notice.Notice
		txnIDs []string
		want   Cause
	}{
		"timeouts of its id":       {noticeOf(notice.TimedOut, "w", budi, 2, 0), []string{"w"}, Timeouts},
		"timeouts of its client":   {noticeOf(notice.TimedOut, "w", ana, 2, 0), nil, Timeouts},
		"one timeout":              {noticeOf(notice.TimedOut, "w", ana, 1, 0), nil, NoProgress},
		"timeouts before it stood": {noticeOf(notice.TimedOut, "w", ana, 9, 2*time.Minute), nil, NoProgress},
		"timeouts of another id":   {noticeOf(notice.TimedOut, "x", ana, 9, 0), []string{"w"}, NoProgress},
		"timeouts of a stranger":   {noticeOf(notice.TimedOut, "x", budi, 9, 0), nil, NoProgress},
		"workers fence each other": {noticeOf(notice.TakenOver, "w", budi, 5, 0), []string{"w"}, Restarts},
	} {
		f := stalled(c.notice)
		f.TxnIDs = c.txnIDs

		d := Of(f)
		if d.Cause != c.want {
			t.Errorf("%s: %s, want %s", name, d.Cause, c.want)
		}
		if c.want != NoProgress && !strings.Contains(d.Text(), `transactional id "w", of the client`) {
			t.Errorf("%s: the id is not named in %q", name, d.Text())
		}
		if strings.Contains(d.Text(), "\n") {
			t.Errorf("%s: a client's text is not escaped in %q", name, d.Text())
		}
	}
}

func TestHealthyProgramsAreNotBlamed(t *testing.T) {
	between := stalled()
	between.For = time.Minute
	if d := Of(between); d != nil {
		t.Errorf("a worker that commits once a minute: %s", d.Text())
	}

	stopped := stalled()
	stopped.Unproven, stopped.Members, stopped.Owner = true, nil, nil
	stopped.Starts = []Sighting{{ana, time.Minute}, {ana, 30 * time.Second}, {ana, time.Second}}
	if d := Of(stopped); d.Cause != NoOffset {
		t.Errorf("a group for which nothing is known to wait: %s", d.Text())
	}
}

func TestADiagnosisFollowsACLs(t *testing.T) {
	f := stalled()
	f.Blocked = true
	d := Of(f)

	type right struct {
		op   auth.Operation
		kind auth.ResourceType
	}
	const whole = `The group stands at offset 40 of pay-1. A transaction (transactional id "import", of the client ` +
		`"budi" at 10.0.0.2) blocks the partition. It has been open for 1m0s, and times out in 2m0s.`
	const hidden = "The group stands at offset 40 of pay-1. A transaction blocks the partition. " +
		"Its id is not known now, or your ACLs hide it."

	for lacks, want := range map[right]string{
		{auth.Write, auth.Topic}:              whole,
		{auth.Describe, auth.Cluster}:         strings.Replace(whole, `, of the client "budi" at 10.0.0.2`, "", 1),
		{auth.Describe, auth.TransactionalID}: hidden,
		{auth.Read, auth.Topic}:               hidden,
		{auth.Describe, auth.Topic}:           "",
	} {
		got := ""
		may := func(op auth.Operation, kind auth.ResourceType, _ string) bool { return right{op, kind} != lacks }
		if shown := d.ShownTo(may); shown != nil {
			got = shown.Text()
		}
		if got != want {
			t.Errorf("without %v: %q, want %q", lacks, got, want)
		}
	}
}

// A worker that starts without an offset usually begins at the end, and so would skip the records that wait.
func TestTheAdviceSetsAMissingOffsetBeforeItStartsAWorker(t *testing.T) {
	for name, c := range map[string]struct {
		facts Facts
		want  bool
	}{
		"a new partition": {Facts{Stall: Stall{Implied: true}, Members: []Client{{ID: "w"}}}, true},
		"no worker":       {Facts{Stall: Stall{Implied: true}}, true},
		"an offset":       {Facts{}, false},
		"Process":         {Facts{Stall: Stall{Implied: true}, Process: true}, false},
	} {
		c.facts.StagedBy = -1
		c.facts.Transactions = func() *Transactions { return new(Transactions) }

		if next := Of(&c.facts).Next(); strings.HasPrefix(next, setOffset) != c.want {
			t.Errorf("%s: the next step is %q", name, next)
		}
	}
}
