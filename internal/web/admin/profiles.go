package admin

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"strings"
	"time"

	"github.com/google/pprof/profile"

	"sekali/internal/clock"
	"sekali/internal/proc"
)

const (
	profilesPath   = "/debug/pprof/"
	symbolBytesMax = 1 << 20
)

// profiles serves /debug/pprof/. This package does not import net/http/pprof, whose init would put the profiles on the
// default mux of every program that embeds a node. A program that has imported it, as the daemon does, gets its
// handlers; any other gets the same paths from here.
type profiles struct{}

// RouteProfiles gives mux the routes of net/http/pprof, unless it has them.
func RouteProfiles(mux *http.ServeMux) {
	index := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: profilesPath}}
	if _, pattern := mux.Handler(index); strings.HasSuffix(pattern, profilesPath) {
		return
	}
	for _, name := range []string{"", "cmdline", "profile", "symbol", "trace"} {
		mux.Handle("GET "+profilesPath+name, profiles{})
	}
}

func (profiles) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h, pattern := http.DefaultServeMux.Handler(r); h != (profiles{}) && strings.Contains(pattern, profilesPath) {
		h.ServeHTTP(w, r)
		return
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	switch name := strings.TrimPrefix(r.URL.Path, profilesPath); name {
	case "":
		for _, p := range pprof.Profiles() {
			fmt.Fprintln(w, p.Name())
		}
		fmt.Fprintln(w, "cmdline\nprofile\nsymbol\ntrace")
	case "cmdline":
		fmt.Fprint(w, strings.Join(proc.Arguments(), "\x00"))
	case "profile":
		record(w, r, seconds(r, 30*time.Second), pprof.StartCPUProfile, pprof.StopCPUProfile)
	case "trace":
		record(w, r, seconds(r, time.Second), trace.Start, trace.Stop)
	case "symbol":
		symbols(w, r)
	default:
		snapshot(w, r, pprof.Lookup(name))
	}
}

// seconds is the duration that the request names, or else d.
func seconds(r *http.Request, d time.Duration) time.Duration {
	if n, err := strconv.ParseFloat(r.FormValue("seconds"), 64); err == nil && n > 0 {
		return time.Duration(min(n, 1e6) * float64(time.Second))
	}
	return d
}

func record(w http.ResponseWriter, r *http.Request, d time.Duration, start func(io.Writer) error, stop func()) {
	w.Header().Set("Content-Type", "application/octet-stream")
	if err := start(w); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer stop()
	clock.SleepUnless(clock.Real(), d, r.Context().Done())
}

func snapshot(w http.ResponseWriter, r *http.Request, p *pprof.Profile) {
	debug, _ := strconv.Atoi(r.FormValue("debug"))
	switch {
	case p == nil:
		http.NotFound(w, r)
		return
	case r.FormValue("seconds") != "":
		difference(w, r, p)
		return
	case debug == 0:
		attach(w, p.Name())
	}
	if gc, _ := strconv.Atoi(r.FormValue("gc")); gc > 0 && p.Name() == "heap" {
		runtime.GC()
	}
	_ = p.WriteTo(w, debug) // the peer has gone
}

func attach(w http.ResponseWriter, name string) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", name))
}

// difference serves what a profile gains within the seconds that the request names.
func difference(w http.ResponseWriter, r *http.Request, p *pprof.Profile) {
	d := seconds(r, 0)
	if d == 0 {
		http.Error(w, "seconds must be a number above 0", http.StatusBadRequest)
		return
	}
	before, errBefore := parse(p)
	clock.SleepUnless(clock.Real(), d, r.Context().Done())
	after, errAfter := parse(p)
	var gain *profile.Profile
	err := errors.Join(errBefore, errAfter)
	if err == nil {
		before.Scale(-1)
		gain, err = profile.Merge([]*profile.Profile{before, after})
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	gain.TimeNanos, gain.DurationNanos = after.TimeNanos, after.TimeNanos-before.TimeNanos
	attach(w, p.Name()+"-delta")
	_ = gain.Write(w) // the peer has gone
}

func parse(p *pprof.Profile) (*profile.Profile, error) {
	var b bytes.Buffer
	if err := p.WriteTo(&b, 0); err != nil {
		return nil, err
	}
	return profile.Parse(&b)
}

// symbols names the functions at the addresses in the query or the body, which "+" separates.
func symbols(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(io.LimitReader(r.Body, symbolBytesMax)) // what has arrived is served
	fmt.Fprintln(w, "num_symbols: 1")
	for word := range strings.SplitSeq(r.URL.RawQuery+"+"+string(body), "+") {
		pc, _ := strconv.ParseUint(word, 0, 64)
		if f := runtime.FuncForPC(uintptr(pc)); f != nil {
			fmt.Fprintf(w, "%#x %s\n", pc, f.Name())
		}
	}
}
