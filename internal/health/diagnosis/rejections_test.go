package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/metrics/telemetry"
)

const randomPart = ".abcdefghijklmnopqrstuvwxyz"

var anaLoggedIn = telemetry.Client{Principal: "User:ana", ID: ana.ID, Host: ana.Host}

// rejected is stalled for the group "billing", with one rejection on some node.
func rejected(r telemetry.Rejection) *Facts {
	f := stalled()
	f.Group, f.Clients = "billing", []telemetry.Client{anaLoggedIn}
	f.Transactions().Rejections = []telemetry.Rejection{r}
	return f
}

func TestWhoseRejectionItIs(t *testing.T) {
	type rejection = telemetry.Rejection
	from := func(principal, id, host string) telemetry.Client {
		return telemetry.Client{Principal: principal, ID: id, Host: host}
	}
	other := from("User:budi", budi.ID, budi.Host)

	for name, c := range map[string]struct {
		r    rejection
		want kinship
	}{
		"the member":         {rejection{Client: anaLoggedIn}, certain},
		"its producer":       {rejection{Client: from("User:ana", "producer-1", ana.Host)}, certain},
		"its successor":      {rejection{Client: from("User:ana", ana.ID, "10.0.0.9")}, certain},
		"its failed login":   {rejection{Client: from("", ana.ID, ana.Host)}, certain},
		"its user elsewhere": {rejection{Client: from("User:ana", "x", "10.0.0.9")}, possible},
		"another user":       {rejection{Client: from("User:budi", ana.ID, ana.Host)}, stranger},
		"the group is named": {rejection{Client: other, Group: "billing"}, certain},
		"an operator":        {rejection{Client: from("User:budi", "sekali", budi.Host), Group: "billing"}, stranger},
		"a tool beside it":   {rejection{Client: from("User:ana", "sekali", ana.Host)}, stranger},
		"another group":      {rejection{Client: anaLoggedIn, Group: "audit"}, stranger},
		"its Process":        {rejection{Client: other, TxnID: "billing" + randomPart}, certain},
		"another Process":    {rejection{Client: anaLoggedIn, TxnID: "audit" + randomPart}, stranger},
	} {
		c.r.Code = kerr.TopicAuthorizationFailed.Code
		d := Of(rejected(c.r))
		if (d.Cause == Rejected) != (c.want == certain) || (d.Rejection == nil) != (c.want == stranger) {
			t.Errorf("%s: %s: %s", name, d.Cause, d.Text())
		}
	}
}

func TestProgramsThatShareAHostAndALibraryAreToldApart(t *testing.T) {
	type rejection = telemetry.Rejection
	denied := kerr.TopicAuthorizationFailed.Code

	for _, client := range []telemetry.Client{
		{Principal: auth.Anonymous, ID: "rdkafka", Host: "10.0.0.1"},
		{Principal: "Process:sekali", ID: "sekali-front", Host: "127.0.0.1"},
	} {
		for name, c := range map[string]struct {
			r    rejection
			want Cause
		}{
			"another output":      {rejection{Code: denied, Request: kmsg.Produce, Topic: "clicks"}, NoProgress},
			"another input":       {rejection{Code: denied, Request: kmsg.Fetch, Topic: "clicks"}, NoProgress},
			"another transaction": {rejection{Code: denied, Request: kmsg.Produce, TxnID: "audit-1"}, NoProgress},
			"its input's writer":  {rejection{Code: denied, Request: kmsg.Produce, Topic: "pay"}, NoProgress},
			"its input":           {rejection{Code: denied, Request: kmsg.Fetch, Topic: "pay"}, Rejected},
			"its transaction":     {rejection{Code: denied, Request: kmsg.Produce, TxnID: "billing-1"}, Rejected},
			"their quota":         {rejection{Quota: "q", Wait: time.Minute}, Throttled},
		} {
			c.r.Client = client
			f := rejected(c.r)
			f.Clients, f.Members = []telemetry.Client{client}, []Client{{client.ID, client.Host}}

			if d := Of(f); d.Cause != c.want || d.OfAnother != (c.want == NoProgress) {
				t.Errorf("%s, %s: %s: %s", client.ID, name, d.Cause, d.Text())
			}
		}
	}
}

func TestAMendedRejectionHidesNoLaterCause(t *testing.T) {
	denial := telemetry.Rejection{Client: anaLoggedIn, Code: kerr.TopicAuthorizationFailed.Code, Age: time.Minute}
	for startedAgo, want := range map[time.Duration]Cause{time.Second: Restarts, 2 * time.Minute: Rejected} {
		f := rejected(denial)
		f.For = 5 * time.Minute
		f.Starts = []Sighting{{ana, startedAgo + 20*time.Second}, {ana, startedAgo + 10*time.Second}, {ana, startedAgo}}

		if d := Of(f); d.Cause != want {
			t.Errorf("the last start was %v ago: %s: %s", startedAgo, d.Cause, d.Text())
		}
	}
}

var missingTopic = telemetry.Rejection{
	Client: anaLoggedIn, Request: kmsg.Metadata, Code: kerr.UnknownTopicOrPartition.Code, Topic: "comes-later", Steps: 9,
}

func TestAMissingTopicHidesNothingAndAlarmsNobody(t *testing.T) {
	f := rejected(missingTopic)
	f.For = StallAfter
	if d := Of(f); d != nil {
		t.Errorf("between two commits: %s", d.Text())
	}

	earlier := telemetry.Rejection{Client: anaLoggedIn, Code: kerr.NotEnoughReplicas.Code, Age: time.Second}
	f.Transactions().Rejections = append(f.Transactions().Rejections, earlier)
	if d := Of(f); d == nil || d.Rejection.Code != earlier.Code {
		t.Errorf("beside another rejection: %+v", d)
	}
}

func TestAProgramThatNeverCommitsAlarmsOnlyWhileItIsHeldUp(t *testing.T) {
	type rejection = telemetry.Rejection
	for name, c := range map[string]struct {
		r    rejection
		want Concern
	}{
		"a missing topic": {missingTopic, Noted},
		"one error":       {rejection{Client: anaLoggedIn, Code: kerr.MessageTooLarge.Code, Steps: 1}, Noted},
		"many errors":     {rejection{Client: anaLoggedIn, Code: kerr.MessageTooLarge.Code, Steps: 9}, Warning},
	} {
		f := rejected(c.r)
		f.Unproven, f.CommitAgo = true, -1
		if d := Of(f); d.Concern() != c.want || d.Rejection == nil {
			t.Errorf("%s: %s: %s", name, d.Cause, d.Text())
		}
	}
}

func TestAMessageIsHiddenWithItsTransactionalID(t *testing.T) {
	d := Of(rejected(telemetry.Rejection{Client: anaLoggedIn, Code: kerr.InvalidRequest.Code, TxnID: "secret",
		Detail: "secret is prepared"}))

	may := func(_ auth.Operation, kind auth.ResourceType, _ string) bool { return kind != auth.TransactionalID }
	if text := d.ShownTo(may).Text(); strings.Contains(text, "secret") {
		t.Error(text)
	}
}

func TestWhichRejectionIsTheCause(t *testing.T) {
	type rejection = telemetry.Rejection
	for name, c := range map[string]struct {
		r     rejection
		want  Cause
		named bool
	}{
		"final":             {rejection{Code: kerr.MessageTooLarge.Code, Age: time.Minute}, Rejected, true},
		"before it stood":   {rejection{Code: kerr.MessageTooLarge.Code, Age: 2 * time.Minute}, NoProgress, false},
		"still retried":     {rejection{Code: kerr.NotEnoughReplicas.Code}, Rejected, true},
		"retried with luck": {rejection{Code: kerr.NotEnoughReplicas.Code, Age: time.Minute}, NoProgress, false},
		"a consequence":     {rejection{Code: kerr.ProducerFenced.Code}, NoProgress, true},
		"of a later Kafka":  {rejection{Code: 999}, Rejected, true},
		"a long wait":       {rejection{Quota: "q", Age: 2 * time.Minute, Wait: 5 * time.Minute}, Throttled, true},
	} {
		c.r.Client = anaLoggedIn
		d := Of(rejected(c.r))
		if d.Cause != c.want || strings.Contains(d.Text(), "Its worker, the client \"ana\" at 10.0.0.1 of") != c.named {
			t.Errorf("%s: %s: %s", name, d.Cause, d.Text())
		}
	}
}

func TestAWorkerBetweenCommitsIsNamedOnlyForWhatLasts(t *testing.T) {
	for code, want := range map[*kerr.Error]bool{
		kerr.NotEnoughReplicas: true, kerr.MessageTooLarge: false, kerr.UnstableOffsetCommit: false,
	} {
		f := rejected(telemetry.Rejection{Client: anaLoggedIn, Code: code.Code})
		f.For = StallAfter
		if d := Of(f); (d != nil) != want || d.Concern() == Warning {
			t.Errorf("%s: %+v", code.Message, d)
		}
	}
}

func TestARejectionFollowsACLs(t *testing.T) {
	d := Of(rejected(telemetry.Rejection{Client: anaLoggedIn, Request: kmsg.Produce, Code: kerr.InvalidRecord.Code,
		Topic: "ledger\n", Detail: "no key\n"}))

	const stands = "The group stands at offset 40 of pay-1. Its worker"
	const sender = `, the client "ana" at 10.0.0.1 of "User:ana",`
	description := kerr.InvalidRecord.Description
	for hidden, want := range map[string]string{
		"":               sender + ` got INVALID_RECORD for the topic "ledger\n" 0s ago, in Produce: no key\n.`,
		"ledger\n":       sender + " got INVALID_RECORD 0s ago, in Produce: " + description,
		auth.ClusterName: ` got INVALID_RECORD for the topic "ledger\n" 0s ago, in Produce: ` + description,
	} {
		may := func(_ auth.Operation, kind auth.ResourceType, name string) bool {
			return name != hidden || kind == auth.TransactionalID
		}
		if got := d.ShownTo(may).Text(); got != stands+want {
			t.Errorf("without %q: %s\nwant: %s", hidden, got, stands+want)
		}
	}

	neighbour := telemetry.Client{Principal: "User:ana", ID: "x", Host: "10.0.0.9"}
	d = Of(rejected(telemetry.Rejection{Client: neighbour, Code: kerr.InvalidRecord.Code}))
	notTheCluster := func(_ auth.Operation, k auth.ResourceType, _ string) bool { return k != auth.Cluster }
	if d.ShownTo(notTheCluster).Rejection != nil {
		t.Error("another program's rejection is shown without a right to the cluster")
	}
}

func TestTheAdviceNamesTheTransaction(t *testing.T) {
	f := stalled()
	f.Blocked = true
	if next := Of(f).Next(); !strings.Contains(next, "`sekali txn terminate import`") {
		t.Error(next)
	}
}

func FuzzGroupOfTxnID(f *testing.F) {
	f.Add("billing")
	f.Add("a.b" + randomPart)
	f.Fuzz(func(t *testing.T, name string) {
		if got, found := GroupOfTxnID(name + randomPart); !found || got != name {
			t.Errorf("got %q, %v", got, found)
		}
		if got, found := GroupOfTxnID(name); found && !strings.HasPrefix(name, got+".") {
			t.Errorf("%q is not named after %q", name, got)
		}
	})
}
