package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestReadyzFollowsThePhases(t *testing.T) {
	a, err := Open("127.0.0.1:0", func(*http.ServeMux) {})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		do   func()
		code int
		body string
	}{
		{func() {}, http.StatusServiceUnavailable, "starting\n"},
		{a.Ready, http.StatusOK, "ready\n"},
		{a.Stopping, http.StatusServiceUnavailable, "stopping\n"},
		{a.Ready, http.StatusServiceUnavailable, "stopping\n"},
	} {
		step.do()
		rec := httptest.NewRecorder()
		a.srv.Handler.ServeHTTP(rec, httptest.NewRequest(http.MethodGet, "/readyz", nil))
		if rec.Code != step.code || rec.Body.String() != step.body {
			t.Errorf("/readyz: %d %q, want %d %q", rec.Code, rec.Body, step.code, step.body)
		}
	}
	if _, err := Open(a.Addr().String(), func(*http.ServeMux) {}); err == nil {
		t.Error("an address that is in use was listened on")
	}
	if err := a.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
