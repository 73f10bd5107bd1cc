package oauthclient

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/access/oauth/oauthtest"
	"sekali/internal/clock"
)

func TestATokenIsRenewedAndOutlastsAnOutage(t *testing.T) {
	p, clk := oauthtest.Start(), clock.NewSim(0)
	defer p.Close()
	source := Credentials{URL: p.URL + "/token", ID: "a", Secret: oauthtest.Secret}.Source(clk)
	for i, step := range []struct {
		minutes    time.Duration
		down, fail bool
		issued     int64
	}{
		{0, false, false, 1}, {29, false, false, 1}, {2, false, false, 2},
		{40, true, false, 2}, {19, true, true, 2}, {0, false, false, 3},
	} {
		clk.Advance(step.minutes * time.Minute)
		p.Down.Store(step.down)
		if _, err := source(t.Context()); (err != nil) != step.fail || p.Issued.Load() != step.issued {
			t.Fatalf("step %d: %v, after %d tokens", i, err, p.Issued.Load())
		}
	}
}

func TestOnlyARejectionIsFinal(t *testing.T) {
	p := oauthtest.Start()
	defer p.Close()
	m := Mechanism(Credentials{URL: p.URL + "/token", ID: "a", Secret: "wrong"}.Source(clock.Real()), nil)
	for _, down := range []bool{false, true} {
		p.Down.Store(down)
		_, _, err := m.Authenticate(t.Context(), "")
		e, ok := errors.AsType[*Error](err)
		if _, final := errors.AsType[*kerr.Error](err); !ok || e.Temporary() != down || final == down {
			t.Errorf("down %v: %v", down, err)
		}
	}
}

func FuzzResponse(f *testing.F) {
	f.Add(200, `{"access_token":"a","expires_in":"3599"}`)
	f.Add(200, `{"access_token":"a","expires_in":1e999}`)
	f.Add(401, `{"error":"invalid_client"}`)
	f.Fuzz(func(t *testing.T, status int, body string) {
		token, lifetime, err := parseResponse(status, []byte(body))
		if (err == nil) != (token != "") || lifetime < 0 || lifetime > lifetimeMax {
			t.Errorf("%q, %v, %v", token, lifetime, err)
		}
	})
}
