package broker

import (
	"encoding/pem"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/access/oauth"
	"sekali/internal/access/oauth/oauthtest"
	"sekali/internal/clock"
	"sekali/internal/testkit/rawclient"
)

func startProvider(t *testing.T) *oauthtest.Provider {
	p := oauthtest.Start()
	t.Cleanup(p.Close)
	return p
}

// startOAuth starts a node whose SASL listeners, one of them for HTTP, take the provider's tokens.
func startOAuth(t *testing.T, p *oauthtest.Provider, change func(*Config), settings ...string) *secure {
	return startSecure(t, func(c *Config) {
		securitySet(t, append(p.Settings(), "sekali.http.listeners=SASL_PLAINTEXT://127.0.0.1:0")...)(c)
		securitySet(t, settings...)(c)
		if change != nil {
			change(c)
		}
	})
}

func sendToken(t *testing.T, c *rawclient.Client, token string) *kmsg.SASLAuthenticateResponse {
	t.Helper()
	if code := handshake(t, c, 1, oauth.Mechanism); code != 0 {
		t.Fatalf("handshake: code %d", code)
	}
	return authenticate(t, c, oauthtest.Message(token))
}

func logInByToken(t *testing.T, c *rawclient.Client, token string) (lifetime time.Duration) {
	t.Helper()
	resp := sendToken(t, c, token)
	if resp.ErrorCode != 0 || len(resp.SASLAuthBytes) != 0 {
		t.Fatalf("login: code %d, %s", resp.ErrorCode, resp.SASLAuthBytes)
	}
	return time.Duration(resp.SessionLifetimeMillis) * time.Millisecond
}

func TestOAuthWithKafkasLinesAndAPrivateCA(t *testing.T) {
	p := oauthtest.New(clock.Real())
	p.StartTLS()
	defer p.Close()
	const own, classes = "listener.name.sasl_plaintext.oauthbearer.", "org.apache.kafka.common.security.oauthbearer."
	s := startOAuth(t, p, func(c *Config) {
		putFile(t, c.Store.FS, "/tls/idp.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE",
			Bytes: p.Certificate().Raw}))
	}, "sekali.oauthbearer.truststore.location=/tls/idp.pem",
		"sasl.oauthbearer.expected.audience=other", own+"sasl.oauthbearer.expected.audience=a,"+oauthtest.Audience,
		"connections.max.reauth.ms=1", own+"connections.max.reauth.ms=600000",
		own+"sasl.jaas.config="+classes+`OAuthBearerLoginModule required clientSecret="hunter2";`,
		own+"sasl.server.callback.handler.class="+classes+"OAuthBearerValidatorCallbackHandler",
		"sasl.oauthbearer.clock.skew.seconds=", "listener.name.gone.sasl.oauthbearer.sub.claim.name=sub")
	c := s.raw("SASL_PLAINTEXT")
	if got := logInByToken(t, c, p.Token("carol", time.Hour)); got != 10*time.Minute {
		t.Errorf("the login holds for %v", got)
	}
	if resp := sendToken(t, c, p.Token("dave", time.Hour)); resp.ErrorCode != kerr.SaslAuthenticationFailed.Code {
		t.Errorf("a renewal by another subject: code %d", resp.ErrorCode)
	}
	if kept := s.cfg.Get(own + "sasl.jaas.config"); strings.Contains(kept, "hunter2") {
		t.Errorf("the secret is kept: %s", kept)
	}
	for _, bad := range [][2]string{
		{"sasl.jaas.config", `other.Module required clientSecret="hunter2";`},
		{"sasl.jaas.config", classes + `OAuthBearerLoginModule required ssl.truststore.location="hunter2";`},
		{"sasl.server.callback.handler.class", "other.Handler"},
		{"ssl.client.auth", "none"},
	} {
		if err := new(Config).Set(own+bad[0], bad[1]); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func TestOAuthLoginsEndWithTheirTokens(t *testing.T) {
	clk := clock.NewSim(rawclient.Time / 1000 * 1000)
	p := oauthtest.New(clk)
	p.Start()
	defer p.Close()
	s := startOAuth(t, p, func(c *Config) { c.Clock = clk })
	s.topic("t", 1, nil)
	s.allow("carol", auth.Read, auth.Topic, "t")
	token, renewing, lapsing := p.Token("carol", 2*time.Second), s.raw("SASL_PLAINTEXT"), s.raw("SASL_PLAINTEXT")
	logInByToken(t, lapsing, token)
	if got := logInByToken(t, renewing, token); got != 2*time.Second {
		t.Errorf("the login holds for %v", got)
	}
	next, stop := s.webClient().eventStream("/v1/topics/t/events", "Authorization: Bearer "+token)
	defer stop()
	eventually(t, "a waiting stream", func() bool { return s.parked() > 0 })

	clk.Advance(3 * time.Second)
	if _, err := lapsing.Call(endOf("t")); err == nil {
		t.Error("a request was served after the token had expired")
	}
	p.Rotate()
	logInByToken(t, renewing, p.Token("carol", time.Hour))
	if code := call[*kmsg.ListOffsetsResponse](t, renewing, endOf("t")).Topics[0].Partitions[0].ErrorCode; code != 0 {
		t.Errorf("after the renewal: code %d", code)
	}
	s.allow("carol", auth.Write, auth.Topic, "t")
	s.webClient().want(200, "", produceT, oneRecord, "Authorization: Bearer "+p.Token("carol", time.Hour))
	if _, data := next(); !strings.Contains(data, "has expired") {
		t.Errorf("the stream sent %s", data)
	}
}

func TestAFetchWaitsNoLongerThanItsToken(t *testing.T) {
	clk := clock.NewSim(rawclient.Time / 1000 * 1000)
	p := oauthtest.New(clk)
	p.Start()
	defer p.Close()
	s := startOAuth(t, p, func(c *Config) { c.Clock = clk })
	s.topic("t", 1, nil)
	s.allow("carol", auth.Read, auth.Topic, "t")
	c, long := s.raw("SASL_PLAINTEXT"), wait(11, "t", 0, 1, 300_000)
	logInByToken(t, c, p.Token("carol", 2*time.Second))
	if err := c.Send(long); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a waiting Fetch", func() bool { return s.parked() > 0 })
	limit := clk.Mono() + 20*time.Second
	eventually(t, "the end of its wait", func() bool {
		if clk.Mono() < limit {
			clk.Advance(100 * time.Millisecond)
		}
		return s.parked() == 0
	})
	if _, err := c.Receive(long); err != nil {
		t.Fatal(err)
	}
	logInByToken(t, c, p.Token("carol", time.Hour))
}

func TestOAuthRejections(t *testing.T) {
	p := startProvider(t)
	p.Down.Store(true)
	var log strings.Builder
	s := startOAuth(t, p, func(c *Config) {
		c.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	s.topic("t", 1, nil)
	good, expired, w := p.Token("carol", time.Hour), p.Token("carol", -time.Second), s.webClient()
	const bearer = "Authorization: Bearer "

	c := s.raw("SASL_PLAINTEXT")
	if resp := sendToken(t, c, expired); resp.ErrorCode != 0 || string(resp.SASLAuthBytes) != oauth.Rejection {
		t.Errorf("an expired token: %+v", resp)
	}
	if resp := authenticate(t, c, oauthtest.Message(good)); resp.ErrorCode != kerr.SaslAuthenticationFailed.Code ||
		*resp.ErrorMessage != oauth.Rejection || !c.Closed(time.Minute) {
		t.Errorf("after the rejection: %+v", resp)
	}
	c = s.raw("SASL_PLAINTEXT")
	handshake(t, c, 1, oauth.Mechanism)
	if resp, err := c.Call(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(oauthtest.Message(good))}); err == nil {
		t.Errorf("without keys the client got a verdict: %+v", resp)
	}
	w.want(503, "unavailable", readT, "", bearer+good)
	if got := scrape(t, s.metrics)[`sekali_authentication_failures_total{mechanism="OAUTHBEARER"}`]; got != 2 {
		t.Errorf("%v failures", got)
	}

	p.Down.Store(false)
	eventually(t, "keys", func() bool { return scrape(t, s.metrics)[`sekali_oauth_keys{listener="SASL_PLAINTEXT"}`] == 1 })
	w.want(403, "denied", readT, "", bearer+good)
	s.allow("carol", auth.Read, auth.Topic, "t")
	w.want(200, "", readT, "", bearer+good)
	w.want(401, "Bearer", readT+"?access_token="+good, "")
	s.webAt(0, "alice:alice", &http.Transport{}).want(401, "Bearer", readT, "")
	resp, err := w.open(readT, nil, bearer+expired)
	w.must(err)
	w.must(resp.Body.Close())
	if got := resp.Header.Get("WWW-Authenticate"); resp.StatusCode != 401 || got != `Bearer error="invalid_token"` {
		t.Errorf("an expired token: %s, %s", resp.Status, got)
	}
	s.stop()
	if text := log.String(); !strings.Contains(text, "the token has expired") || strings.Contains(text, good[:8]) {
		t.Errorf("the log lacks the reason, or holds a token:\n%s", text)
	}
}

func TestOAuthBesidePasswords(t *testing.T) {
	p := startProvider(t)
	s := startOAuth(t, p, nil, "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER")
	s.loggedIn("alice")
	s.webAt(0, "alice:alice", &http.Transport{}).want(200, "", "GET /v1/topics", "")
	s.webAt(0, "alice:wrong", &http.Transport{}).want(401, "password", "GET /v1/topics", "")
	s.webClient().want(200, "", "GET /v1/topics", "", "Authorization: bearer "+p.Token("carol", time.Hour))
}

func TestOAuthNeedsKeysIssuerAndAudience(t *testing.T) {
	all := startProvider(t).Settings()
	for _, line := range all[1:] {
		var c Config
		name, _, _ := strings.Cut(line, "=")
		securitySet(t, append(slices.Clone(all), name+"=")...)(&c)
		_, err := openTokenLogins(&c, "A", []string{oauth.Mechanism}, nil)
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("without %s: %v", name, err)
		}
	}
}
