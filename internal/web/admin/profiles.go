package admin

import (
	"fmt"
	"io"
	"net/http"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"strings"
	"time"

	"sekali/internal/clock"
	"sekali/internal/proc"
)

const (
	profilesPath   = "/debug/pprof/"
	symbolBytesMax = 1 << 20
)

// profiles serves /debug/pprof/. This package does not import net/http/pprof, whose init would put the profiles on the
// default mux of every program that embeds a node. A program that has imported it, as the daemon does, gets its
// handlers; any other gets the same paths without profiles of a difference.
func profiles(w http.ResponseWriter, r *http.Request) {
	if h, pattern := http.DefaultServeMux.Handler(r); strings.Contains(pattern, profilesPath) {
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
		record(w, r, 30*time.Second, pprof.StartCPUProfile, pprof.StopCPUProfile)
	case "trace":
		record(w, r, time.Second, trace.Start, trace.Stop)
	case "symbol":
		symbols(w, r)
	default:
		snapshot(w, r, pprof.Lookup(name))
	}
}

func record(w http.ResponseWriter, r *http.Request, d time.Duration, start func(io.Writer) error, stop func()) {
	if seconds, err := strconv.ParseFloat(r.FormValue("seconds"), 64); err == nil && seconds > 0 {
		d = time.Duration(min(seconds, 1e6) * float64(time.Second))
	}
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
		http.Error(w, "for the difference over some seconds the program must import net/http/pprof", http.StatusBadRequest)
		return
	case debug == 0:
		w.Header().Set("Content-Type", "application/octet-stream")
	}
	if gc, _ := strconv.Atoi(r.FormValue("gc")); gc > 0 && p.Name() == "heap" {
		runtime.GC()
	}
	_ = p.WriteTo(w, debug) // the peer has gone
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
