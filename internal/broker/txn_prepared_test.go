package broker

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/feature"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/twophase"
	"sekali/internal/vfs"
)

func withTwoPhase(c *Config) { c.Txns.TwoPhase, c.TxnPartitions, c.OffsetsPartitions = true, 2, 2 }

// rawRequestor sends the three calls over one connection.
type rawRequestor struct {
	t *testing.T
	c *rawclient.Client
}

func (r rawRequestor) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	req.SetVersion(3)
	return call[*kmsg.EndTxnResponse](r.t, r.c, req), nil
}

func callsOver(t *testing.T, c *rawclient.Client) twophase.Client {
	return twophase.Client{Via: rawRequestor{t, c}}
}

// prepareOne leaves a prepared transaction of id x with one record in topic t.
func (n *node) prepareOne() (*rawProducer, twophase.Token) {
	n.t.Helper()
	calls := callsOver(n.t, n.dial())
	claim, _, err := calls.Recover(n.t.Context(), "x")
	if err != nil {
		n.t.Fatal(err)
	}
	x := n.transact("x")
	if code := x.produce(12, "t", 0).ErrorCode; code != 0 {
		n.t.Fatalf("produce: code %d", code)
	}
	token, err := calls.Prepare(n.t.Context(), "x", claim)
	if err != nil {
		n.t.Fatal(err)
	}
	return x, token
}

func TestPreparedTransactionOnTheWire(t *testing.T) {
	var fs vfs.FS
	n := start(t, func(c *Config) { withTwoPhase(c); fs = c.Store.FS })
	n.topic("t", 1, map[string]string{"retention.ms": "1", "retention.bytes": "1", "segment.ms": "1"})
	n.topic("other", 1, nil)
	n.transact("plain")
	if names, err := lastingFeatures(fs); err != nil || len(names) > 0 {
		t.Fatalf("features before the first call: %v, %v", names, err)
	}
	x, token := n.prepareOne()
	if names, err := lastingFeatures(fs); err != nil || !slices.Equal(names, []string{feature.Prepared}) {
		t.Errorf("features: %v, %v", names, err)
	}
	marker := kmsg.WriteTxnMarkersRequestMarker{ProducerID: x.pid, ProducerEpoch: x.epoch, CoordinatorEpoch: 99}
	for what, got := range map[string][2]int16{
		"abort":          {x.end(5, false).ErrorCode, kerr.ProducerFenced.Code},
		"new partition":  {x.produce(12, "other", 0).ErrorCode, kerr.InvalidTxnState.Code},
		"registration":   {x.add(3, "other")[0], kerr.InvalidTxnState.Code},
		"client markers": {writeMarker(t, x.c, 1, "t", marker), kerr.InvalidTxnState.Code},
		"new group": {call[*kmsg.AddOffsetsToTxnResponse](t, x.c, &kmsg.AddOffsetsToTxnRequest{Version: 3,
			TransactionalID: "x", ProducerID: x.pid, ProducerEpoch: x.epoch, Group: "g"}).ErrorCode, kerr.InvalidTxnState.Code},
	} {
		if got[0] != got[1] {
			t.Errorf("%s: code %d, want %d", what, got[0], got[1])
		}
	}
	log := n.store.Catalog().ByName["t"].Partitions[0]
	for range 4 {
		put(t, x.c, "t", 1, 100)
		log.Tick(n.clk.Wall() + 1e9)
	}
	state := describeTxn(t, x.c, "x")
	if at := log.Offsets(); at.Start != 0 || at.Stable != 0 || state.State != "Ongoing" ||
		twophase.MarkOf(&state.UnknownTags).Token != token {
		t.Errorf("offsets %+v, described as %+v", at, state)
	}
	eventually(t, "an age", func() bool {
		got := scrape(t, n.metrics)
		return got["sekali_transactions_prepared"] == 1 && got["sekali_transaction_oldest_prepared_seconds"] > 0
	})

	n.stop()
	n = start(t, func(c *Config) { c.Store.FS = fs }) // with the setting off
	calls := callsOver(t, n.dial())
	if _, _, err := calls.Recover(t.Context(), "x"); !errors.Is(err, kerr.TransactionalIDAuthorizationFailed) ||
		!strings.Contains(err.Error(), "transaction.two.phase.commit.enable") {
		t.Errorf("recover with the setting off: %v", err)
	}
	if code := writeMarker(t, n.dial(), 1, "t", marker); code != kerr.InvalidTxnState.Code {
		t.Errorf("client markers with the setting off: code %d", code)
	}
	if err := calls.Complete(t.Context(), "x", token, true); err != nil {
		t.Fatal(err)
	}
	if got := scrape(t, n.metrics); lastStable(t, n.dial(), "t") == 0 || got["sekali_transactions_prepared"] != 0 ||
		got["sekali_transaction_oldest_prepared_seconds"] != 0 {
		t.Error("the transaction is still open")
	}
}

func TestTwoPhaseRejections(t *testing.T) {
	var fs vfs.FS
	n := start(t, func(c *Config) { withTwoPhase(c); c.Store.Written, fs = true, c.Store.FS })
	c := n.dial()
	if _, _, err := callsOver(t, c).Recover(t.Context(), "x"); err == nil ||
		!strings.Contains(err.Error(), "durability=fsync") {
		t.Errorf("with durability=written: %v", err)
	}
	short := twophase.Call{Op: twophase.Recover}.Request("x")
	short.UnknownTags.Set(1000, []byte{1})
	for name, req := range map[string]*kmsg.EndTxnRequest{
		"no id":        twophase.Call{Op: twophase.Recover}.Request(""),
		"unknown call": twophase.Call{Op: 9}.Request("x"),
		"no claim":     twophase.Call{Op: twophase.Prepare}.Request("x"),
		"no token":     twophase.Call{Op: twophase.Complete}.Request("x"),
		"short":        short,
	} {
		req.Version = 5
		if code := call[*kmsg.EndTxnResponse](t, c, req).ErrorCode; code != kerr.InvalidRequest.Code {
			t.Errorf("%s: code %d", name, code)
		}
	}
	if names, err := lastingFeatures(fs); err != nil || len(names) > 0 {
		t.Errorf("features after rejected calls: %v, %v", names, err)
	}
}

func TestTwoPhaseNeedsBothACLs(t *testing.T) {
	s := startSecure(t, withTwoPhase)
	s.allow("alice", auth.Write, auth.TransactionalID, "write")
	s.allow("alice", auth.TwoPhaseCommit, auth.TransactionalID, "two-phase")
	s.allow("alice", auth.Write, auth.TransactionalID, "both")
	s.allow("alice", auth.TwoPhaseCommit, auth.TransactionalID, "both")
	calls := callsOver(t, s.loggedIn("alice"))
	for _, id := range []string{"write", "two-phase", "both"} {
		_, _, errRecover := calls.Recover(t.Context(), id)
		_, errPrepare := calls.Prepare(t.Context(), id, 1)
		for _, err := range []error{errRecover, errPrepare, calls.Complete(t.Context(), id, twophase.Token{N: 1}, false)} {
			if errors.Is(err, kerr.TransactionalIDAuthorizationFailed) != (id != "both") {
				t.Errorf("%s: %v", id, err)
			}
		}
	}
}

// A marker that passed before the prepare, or before the first record, could be written after it.
func TestClientMarkerCannotPrecedeAPrepare(t *testing.T) {
	n := start(t, withTwoPhase)
	n.topic("t", 1, nil)
	calls := callsOver(t, n.dial())
	claim, _, err := calls.Recover(t.Context(), "x")
	if err != nil {
		t.Fatal(err)
	}
	x, plain := n.transact("x"), n.transact("plain")
	abort := func(x *rawProducer) int16 {
		return writeMarker(t, x.c, 1, "t", kmsg.WriteTxnMarkersRequestMarker{ProducerID: x.pid, ProducerEpoch: x.epoch})
	}
	wantError(t, "before the first record", abort(x), kerr.InvalidTxnState)
	if code := max(x.produce(12, "t", 0).ErrorCode, plain.produce(12, "t", 0).ErrorCode, abort(plain)); code != 0 {
		t.Fatalf("records, and the marker of an id that does not prepare: code %d", code)
	}
	wantError(t, "before the prepare", abort(x), kerr.InvalidTxnState)
	token, err := calls.Prepare(t.Context(), "x", claim)
	if err = errors.Join(err, calls.Complete(t.Context(), "x", token, true)); err != nil {
		t.Fatal(err)
	}
	if values, open := committedValues(t, x.c, "t"); open || len(values) != 1 {
		t.Errorf("committed %q, open %v", values, open)
	}

	x = n.transact("x")
	if _, _, err := calls.Recover(t.Context(), "x"); err != nil {
		t.Fatal(err)
	}
	if code := abort(x); code != 0 {
		t.Errorf("a marker of an epoch that recover has ended: code %d", code)
	}
}
