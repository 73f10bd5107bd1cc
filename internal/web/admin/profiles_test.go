package admin

import (
	"net/http"
	"net/http/httptest"
	"runtime/pprof"
	"strings"
	"testing"

	"github.com/google/pprof/profile"
)

func getProfile(t *testing.T, path string) *httptest.ResponseRecorder {
	mux, w := http.NewServeMux(), httptest.NewRecorder()
	RouteProfiles(mux)
	RouteProfiles(mux) // a second registration would panic
	mux.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, profilesPath+path, nil))
	return w
}

var held = pprof.NewProfile("held")

// What a profile held before the request is in its snapshot, and not in its difference.
func TestProfileDifference(t *testing.T) {
	held.Add(t, 0)
	defer held.Remove(t)
	for path, want := range map[string]int{"held": 1, "held?seconds=0.01": 0} {
		p, err := profile.Parse(getProfile(t, path).Body)
		if err != nil || len(p.Sample) != want {
			t.Errorf("%s: %v, %v; want %d samples", path, p, err, want)
		}
	}
}

func TestProfileRoutes(t *testing.T) {
	for path, want := range map[string]struct {
		status int
		text   string
	}{
		"":                  {http.StatusOK, "goroutine"},
		"goroutine?debug=1": {http.StatusOK, "TestProfileRoutes"},
		"symbol":            {http.StatusOK, "num_symbols"},
		"heap?seconds=soon": {http.StatusBadRequest, "seconds must be"},
		"unknown":           {http.StatusNotFound, ""},
	} {
		if w := getProfile(t, path); w.Code != want.status || !strings.Contains(w.Body.String(), want.text) {
			t.Errorf("%q: %d %.100q, want %v", path, w.Code, w.Body, want)
		}
	}
}
