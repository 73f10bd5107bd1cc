package broker

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestOAuthKeyFileWithAByteOrderMark(t *testing.T) {
	p := startProvider(t)
	keys := httptest.NewRecorder()
	p.Config.Handler.ServeHTTP(keys, httptest.NewRequest(http.MethodGet, "/keys", nil))

	s := startOAuth(t, p, func(c *Config) {
		putFile(t, c.Store.FS, "/tls/keys.json", []byte("\ufeff"+keys.Body.String()+"\r\n"))
	}, "sasl.oauthbearer.jwks.endpoint.url=file:///tls/keys.json")
	logInByToken(t, s.raw("SASL_PLAINTEXT"), p.Token("carol", time.Hour))
}
