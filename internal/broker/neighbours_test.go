package broker

import (
	"encoding/binary"
	"testing"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestStrangersHoldNobodyUp: frames that stop half-way before a login take nothing from those who are in, nor from
// those who log in meanwhile.
func TestStrangersHoldNobodyUp(t *testing.T) {
	s := startSecure(t, func(c *Config) { c.InFlightBytesMax = 64 << 10 })
	half := make([]byte, 20_000)
	binary.BigEndian.PutUint32(half, 500_000)
	binary.BigEndian.PutUint16(half[4:], uint16(wire.KeyApiVersions))
	for range 20 {
		if err := s.raw("SASL_PLAINTEXT").SendRaw(half); err != nil {
			t.Fatal(err)
		}
	}
	for s.strangers.all.Usage().InFlight+s.budget.all.Usage().InFlight < s.strangers.all.Usage().Budget {
		time.Sleep(time.Millisecond)
	}
	if u := s.budget.all.Usage(); u.InFlight > 0 || u.Waiting > 0 {
		t.Fatalf("strangers have taken of what is for users: %+v", u)
	}
	call[*kmsg.MetadataResponse](t, s.loggedIn("alice"), kmsg.NewPtrMetadataRequest())
}

// TestTransactionOfAnother: the right to one transactional id is none to the open transaction of another.
func TestTransactionOfAnother(t *testing.T) {
	s := startSecure(t, nil)
	topic, err := s.dial().CreateTopic("t1", 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.allow("bob", auth.Write, auth.TransactionalID, "own")
	s.allow("bob", auth.Write, auth.Topic, "t1")
	s.allow("bob", auth.Read, auth.Topic, "t1")
	s.allow("bob", auth.Read, auth.Group, "g")
	write := func(who string, x *rawProducer, seq int32, want int16) {
		t.Helper()
		if a, b := x.produce(12, "t1", seq).ErrorCode, x.code(x.stage(5, "g", topic, 7)); a != want || b != want {
			t.Errorf("%s: Produce %d, TxnOffsetCommit %d, want %d", who, a, b, want)
		}
	}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorType, find.CoordinatorKey = 3, 1, "victim"
	call[*kmsg.FindCoordinatorResponse](t, s.dial(), find)
	victim := s.transact("victim")
	write("the owner", victim, 0, 0)
	forged := &rawProducer{t: t, c: s.loggedIn("bob"), id: "own", pid: victim.pid, epoch: victim.epoch}
	write("by an id that is not there", forged, 1, kerr.InvalidProducerIDMapping.Code)
	write("bob for himself", newTxnClient(t, forged.c, "own"), 0, 0)
	write("by an id of another producer", forged, 1, kerr.InvalidProducerIDMapping.Code)
	if a := victim.produce(12, "t1", 1); a.ErrorCode != 0 || a.BaseOffset != 2 {
		t.Errorf("the owner's next record: code %d, offset %d", a.ErrorCode, a.BaseOffset)
	}
}

// TestSessionOfAnother: a fetch session is not there for anybody but its user, to use or to close.
func TestSessionOfAnother(t *testing.T) {
	s := startSecure(t, nil)
	if _, err := s.dial().CreateTopic("t1", 1, nil); err != nil {
		t.Fatal(err)
	}
	s.allow("alice", auth.Read, auth.Topic, "t1")
	fetch := func(user string, id, epoch int32) *kmsg.FetchResponse {
		r := rawclient.Fetch(12, "t1", 0, 0)
		r.SessionID, r.SessionEpoch = id, epoch
		return call[*kmsg.FetchResponse](t, s.loggedIn(user), r)
	}
	id := fetch("alice", 0, 0).SessionID
	if code := fetch("bob", id, 1).ErrorCode; code != kerr.FetchSessionIDNotFound.Code {
		t.Errorf("another user: code %d", code)
	}
	fetch("bob", id, -1) // asks to close the session
	if code := fetch("alice", id, 1).ErrorCode; code != 0 {
		t.Errorf("its user: code %d", code)
	}
}
