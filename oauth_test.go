package sekali_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"sekali"
	"sekali/internal/access/oauth/oauthtest"
	"sekali/internal/testkit"
)

func TestConnectWithOAuth(t *testing.T) {
	p := oauthtest.Start()
	defer p.Close()
	b := &bed{t: t, ctx: t.Context()}
	addrs := b.listen(append(p.Settings(), "listeners=SASL_PLAINTEXT://127.0.0.1:0", "connections.max.reauth.ms=200",
		"connection.failed.authentication.delay.ms=1")...)
	fixed := func(token string, err error) func(context.Context) (string, error) {
		return func(context.Context) (string, error) { return token, err }
	}
	for name, c := range map[string]struct {
		o    sekali.OAuth
		want error
	}{
		"nothing":        {sekali.OAuth{}, sekali.ErrInvalid},
		"both ways":      {sekali.OAuth{ClientID: "a", Token: fixed("a", nil)}, sekali.ErrInvalid},
		"a wrong secret": {sekali.OAuth{TokenURL: p.URL + "/token", ClientID: "a", ClientSecret: "b"}, sekali.ErrDenied},
		"expired":        {sekali.OAuth{Token: fixed(p.Token("a", -time.Hour), nil)}, sekali.ErrDenied},
		"no token":       {sekali.OAuth{Token: fixed("", io.ErrClosedPipe)}, io.ErrClosedPipe},
	} {
		_, err := sekali.Connect(b.ctx, addrs, sekali.ConnectOptions{OAuth: &c.o})
		b.is(name, err, c.want)
	}

	var logins atomic.Int64
	var connected atomic.Bool
	o := sekali.ConnectOptions{OAuth: &sekali.OAuth{Token: func(context.Context) (string, error) {
		if connected.Load() && logins.Add(1) == 1 {
			p.Rotate()
			return "", io.ErrClosedPipe
		}
		return p.Token("a", time.Hour), nil
	}}}
	testkit.Eventually(t, "a connection", func() bool { // Connect does not retry if the login expires at once
		b.DB, _ = sekali.Connect(b.ctx, addrs, o)
		return b.DB != nil
	})
	defer func() { b.is("close", b.Close(), nil) }()
	b.topic("t", 1, nil)
	connected.Store(true)
	for offset := int64(0); logins.Load() < 2; offset++ {
		if got, err := b.Append(b.ctx, "t", sekali.Record{}); err != nil || got[0].Offset != offset {
			t.Fatalf("append %d: %+v, %v", offset, got, err)
		}
	}
}
