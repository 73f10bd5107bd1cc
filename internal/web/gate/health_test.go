package gate

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestProbesOfANodeThatIsBehind(t *testing.T) {
	g := &Gate{cfg: Config{Ready: func(inSync bool) bool { return !inSync }}}
	for path, want := range map[string]int{"/healthz?in-sync": 200, "/readyz": 200, "/readyz?in-sync": 503} {
		w := httptest.NewRecorder()
		if g.serveProbe(w, httptest.NewRequest(http.MethodGet, path, nil)); w.Code != want {
			t.Errorf("%s: %d, want %d", path, w.Code, want)
		}
	}
}
