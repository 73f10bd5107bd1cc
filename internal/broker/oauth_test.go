package broker

import (
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/oauth"
	"sekali/internal/oauth/oauthtest"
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
