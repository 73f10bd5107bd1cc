package twophase

import (
	"context"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestText(t *testing.T) {
	if token, err := ParseToken("4711:3:17"); err != nil || token != (Token{4711, 3, 17}) {
		t.Errorf("%+v, %v", token, err)
	}
	for _, s := range []string{"", "1:2", "1:2:0", "-1:2:3", "1:32768:3", "01:2:3", "+1:2:3", "1:2:3:4", "1:2:3\n"} {
		if _, err := ParseToken(s); err == nil {
			t.Errorf("%q passes for a token", s)
		}
	}
	if claim, err := ParseClaim("00000000000000ff"); err != nil || claim != 255 {
		t.Errorf("%v, %v", claim, err)
	}
	for _, s := range []string{"", "ff", "0000000000000000", "00000000000000FF", "1:2:3"} {
		if _, err := ParseClaim(s); err == nil {
			t.Errorf("%q passes for a claim", s)
		}
	}
}

func TestRequestBytes(t *testing.T) {
	call := Call{Op: Complete, Token: Token{4711, 3, 17}, Commit: true}
	req := call.Request("x")
	req.Version = 3
	const want = "0278" + "ffffffffffffffff" + "ffff" + "01" + "01e8071b" +
		"03" + "0000000000000000" + "0000000000001267" + "0003" + "0000000000000011"
	b := req.AppendTo(nil)
	if got := hex.EncodeToString(b); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	back := &kmsg.EndTxnRequest{Version: 3}
	if err := back.ReadFrom(b); err != nil {
		t.Fatal(err)
	}
	if got, ok := CallOf(back); !ok || got != call {
		t.Errorf("decoded as %+v", got)
	}
	back.ProducerID = 7
	if _, ok := CallOf(back); ok {
		t.Error("a producer's EndTxn passes for a call")
	}
}

// scripted responds with its codes in turn, and then with the last. Only a success has the tag.
type scripted []int16

func (s *scripted) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	resp := &kmsg.EndTxnResponse{ErrorCode: (*s)[0]}
	if len(*s) > 1 {
		*s = (*s)[1:]
	}
	if resp.ErrorCode == 0 {
		Result{Claim: 5, Token: Token{1, 2, 3}}.Attach(resp)
	}
	return resp, nil
}

func TestClient(t *testing.T) {
	busy := kerr.ConcurrentTransactions.Code
	claim, token, err := Client{Via: &scripted{busy, kerr.NotCoordinator.Code, 0}}.Recover(t.Context(), "x")
	if err != nil || claim != 5 || token != (Token{1, 2, 3}) {
		t.Errorf("after retries: %v, %v, %v", claim, token, err)
	}
	older := Client{Via: &scripted{kerr.InvalidProducerIDMapping.Code}}
	if _, err := older.Prepare(t.Context(), "x", 5); !errors.Is(err, kerr.UnsupportedVersion) {
		t.Errorf("an older broker: %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	err = Client{Via: &scripted{busy}}.Complete(ended, "x", token, true)
	if !errors.Is(err, context.Canceled) || !errors.Is(err, kerr.ConcurrentTransactions) {
		t.Errorf("until the context ends: %v", err)
	}
}
