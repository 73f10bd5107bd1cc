package telemetry

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var payer = Client{Principal: "User:alice", ID: "payer", Host: "10.0.0.1"}

func newTable() (*Table, *clock.Sim) {
	clk := clock.NewSim(0)
	return New(clk, IntervalDefault), clk
}

// subscribe returns a valid push of a new instance.
func subscribe(t *Table, retries, errors float64) *kmsg.PushTelemetryRequest {
	sub := t.Subscribe(payer, &kmsg.GetTelemetrySubscriptionsRequest{})
	return &kmsg.PushTelemetryRequest{ClientInstanceID: sub.ClientInstanceID, SubscriptionID: sub.SubscriptionID,
		Metrics: slices.Concat(gauge("retry.rate", retries), gauge("error.rate", errors))}
}

func wantPush(t *testing.T, table *Table, what string, req *kmsg.PushTelemetryRequest, want *kerr.Error) {
	t.Helper()
	if got := table.Push(payer, req); got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestPushRejections(t *testing.T) {
	table, clk := newTable()
	good := subscribe(table, 1, 0)
	for want, change := range map[*kerr.Error]func(*kmsg.PushTelemetryRequest){
		kerr.InvalidRequest:             func(r *kmsg.PushTelemetryRequest) { r.ClientInstanceID = [16]byte{} },
		kerr.UnknownSubscriptionID:      func(r *kmsg.PushTelemetryRequest) { r.ClientInstanceID[0]++ },
		kerr.UnsupportedCompressionType: func(r *kmsg.PushTelemetryRequest) { r.CompressionType = 4 },
		kerr.TelemetryTooLarge:          func(r *kmsg.PushTelemetryRequest) { r.Metrics = make([]byte, PushBytesMax+1) },
		kerr.InvalidRecord:              func(r *kmsg.PushTelemetryRequest) { r.Metrics = []byte{0xff} },
	} {
		bad := *good
		change(&bad)
		wantPush(t, table, want.Message, &bad, want)
	}
	if len(table.rows) > 0 {
		t.Error("a subscription or a rejected push made a row")
	}
	wantPush(t, New(clk, time.Second), "another interval", good, kerr.UnknownSubscriptionID)
	wantPush(t, New(clk, IntervalDefault), "another node", good, nil)
	wantPush(t, table, "the first", good, nil)
	wantPush(t, table, "at once", good, kerr.ThrottlingQuotaExceeded)
	clk.Advance(IntervalDefault)
	wantPush(t, table, "in time", good, nil)
	table.Subscribe(payer, &kmsg.GetTelemetrySubscriptionsRequest{ClientInstanceID: good.ClientInstanceID})
	wantPush(t, table, "after subscribing again", good, nil)
	good.Terminating = true
	wantPush(t, table, "the last", good, nil)
	wantPush(t, table, "after the last", good, kerr.InvalidRequest)
}

func TestVerdicts(t *testing.T) {
	const notLeader, tooLarge, invalid = 6, 10, 87
	var table *Table
	reject := func(records int64, code int16) { table.Note(Rejection{Client: payer, Code: code, Records: records}) }
	throttle := func(*Meter) {
		reject(5, notLeader)
		table.Note(Rejection{Client: payer, Quota: "producer_byte_rate"})
	}

	for name, c := range map[string]struct {
		retries, errors float64
		count           func(*Meter)
		verdict         Verdict
		code            int16
	}{
		"quiet":              {0, 0, func(m *Meter) { m.Stored(5, true) }, Quiet, 0},
		"quiet, unprotected": {0, 0, func(m *Meter) { m.Stored(5, false) }, Quiet, 0},
		"lost requests":      {1, 0, func(m *Meter) { m.Stored(5, true) }, Retries, 0},
		"a new leader":       {0, 0, func(m *Meter) { m.Stored(5, true); reject(5, notLeader) }, Retries, notLeader},
		"no leader":          {0, 0, func(*Meter) { reject(5, notLeader) }, Errors, notLeader},
		"throttled":          {0, 0, throttle, Throttled, notLeader},
		"by sequence":        {1, 0, func(m *Meter) { m.DroppedBySequence(1) }, Deduplicated, 0},
		"by id, unreported":  {0, 0, func(m *Meter) { m.DroppedByID(1) }, Deduplicated, 0},
		"unprotected":        {1, 0, func(m *Meter) { m.Stored(5, false); m.DroppedByID(1) }, Unprotected, 0},
		"given up":           {1, 1, func(m *Meter) { m.Stored(5, false) }, Errors, 0},
		"the commonest final code": {0, 0, func(m *Meter) {
			m.Stored(9, true)
			reject(1, tooLarge)
			reject(2, invalid)
			reject(7, notLeader)
		}, Errors, invalid},
	} {
		var clk *clock.Sim
		table, clk = newTable()
		c.count(table.Open(payer))
		wantPush(t, table, name, subscribe(table, c.retries, c.errors), nil)
		if v, code := table.Summaries()[0].Verdict(); v != c.verdict || code != c.code {
			t.Errorf("%s: verdict %d with code %d, want %d with %d", name, v, code, c.verdict, c.code)
		}
		clk.Advance(Window)
		s := table.Summaries()[0]
		if v, _ := s.Verdict(); v != Quiet || s.Metrics().RetryRate.Reported {
			t.Errorf("%s, later: verdict %d, metrics %+v", name, v, s.Metrics())
		}
	}
}

func TestRatesAndHistory(t *testing.T) {
	table, clk := newTable()
	m := table.Open(payer)
	for second := range 2 * Steps * int(Step/time.Second) {
		m.Stored(10, true)
		m.DroppedBySequence(2)
		table.Gather()
		if clk.Advance(time.Second); second == 1700 {
			wantPush(t, table, "push", subscribe(table, 3, 0), nil)
		}
	}
	table.Close(m)
	s := table.Summaries()[0]
	if s.Rate(s.Recent.Stored) != 10 || s.Rate(s.Recent.Dropped()) != 2 || s.Total.Stored != 18_000 {
		t.Errorf("summary %+v", s)
	}
	all := table.Histories([]Key{s.Key, Everybody, "unknown"})
	h := all[s.Key]
	if len(all) != 2 || *all[Everybody] != *h || h.Stored[0] != 10 || h.Dropped[Steps-1] != 2 {
		t.Errorf("%d histories: %+v", len(all), h)
	}
	if h.Reported[159] || h.Retries[160] != 3 || h.Retries[169] != 3 || h.Reported[170] {
		t.Errorf("one push holds in %v", h.Retries)
	}
	if n := len(table.rows[s.Key].samples); n > Steps+1 {
		t.Errorf("%d samples are kept", n)
	}
	clk.Advance(Steps*Step + time.Second)
	if left := table.Summaries(); len(left) > 0 || len(table.principals) > 0 || len(table.meters) > 0 {
		t.Errorf("left after its history ran out: %+v", left)
	}
}

func TestMergeCountsAnInstanceOnce(t *testing.T) {
	a, clk := newTable()
	b := New(clk, IntervalDefault)
	push := subscribe(a, 1, 0)
	wantPush(t, a, "one node", push, nil)
	clk.Advance(time.Second)
	push.Metrics = gauge("retry.rate", 2)
	wantPush(t, b, "then another", push, nil)
	wantPush(t, a, "a second instance", subscribe(a, 10, 0), nil)
	a.Open(payer).Stored(3, true)
	b.Open(payer).Stored(4, true)
	all := Merge(slices.Concat(a.Summaries(), b.Summaries()))
	if len(all) != 1 || all[0].Total.Stored != 7 || all[0].Metrics().RetryRate.N != 12 {
		t.Errorf("merged: %+v", all)
	}
}

func TestLimits(t *testing.T) {
	table, _ := newTable()
	produce := func(c Client) {
		m := table.Open(c)
		m.Stored(1, true)
		table.Close(m)
	}
	produce(payer)
	flood := func(i int) Client { return Client{Principal: "User:flood", ID: strconv.Itoa(i)} }
	for i := range perPrincipalMax + 10 {
		produce(flood(i))
		produce(flood(0))
	}
	if len(table.rows) != perPrincipalMax+1 || table.rows[payer.Key()] == nil || table.rows[flood(0).Key()] == nil ||
		table.rows[flood(1).Key()] != nil {
		t.Errorf("%d rows; one principal must displace only its own idlest", len(table.rows))
	}
	for i := range clientsMax {
		produce(Client{Principal: strconv.Itoa(i), ID: strings.Repeat("é", nameMax)})
	}
	if len(table.rows) != clientsMax || table.rows[payer.Key()] != nil {
		t.Errorf("%d rows", len(table.rows))
	}
	if id := table.idle.Back().Value.(*row).client.ID; id != strings.Repeat("é", nameMax/2)+"…" {
		t.Errorf("a long id is kept as %q", id)
	}
	for range 2 * instancesMax {
		wantPush(t, table, "a new instance", subscribe(table, 1, 0), nil)
	}
	if n := len(table.rows[payer.Key()].instances); n != instancesMax {
		t.Errorf("%d instances", n)
	}
}

func TestConsumersAreNotListed(t *testing.T) {
	table, _ := newTable()
	push := subscribe(table, 0, 0)
	push.Metrics = nil
	wantPush(t, table, "empty", push, nil)
	if all := table.Summaries(); len(all) > 0 {
		t.Errorf("listed: %+v", all)
	}
}
