// This program prints what is global in it before and after it has run a node. Another file of this directory supplies
// runNode.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

var runNode func(ctx context.Context, dir string) error

func main() {
	report()
	if err := runNode(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func report() {
	var routes, flags, metrics []string
	for _, path := range []string{
		"/", "/console", "/debug/events", "/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/profile",
		"/debug/pprof/symbol", "/debug/pprof/trace", "/debug/requests", "/debug/vars", "/healthz", "/metrics", "/readyz",
	} {
		r := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: path}}
		if _, pattern := http.DefaultServeMux.Handler(r); pattern != "" {
			routes = append(routes, strings.TrimPrefix(pattern, "GET "))
		}
	}
	flag.VisitAll(func(f *flag.Flag) { flags = append(flags, f.Name) })
	families, err := prometheus.DefaultGatherer.Gather()
	if err != nil {
		log.Fatal(err)
	}
	for _, f := range families {
		// The Prometheus client registers those of the runtime and the process by itself.
		if prefix, _, _ := strings.Cut(f.GetName(), "_"); !slices.Contains([]string{"go", "process"}, prefix) {
			metrics = append(metrics, f.GetName())
		}
	}
	percent := debug.SetGCPercent(-1)
	debug.SetGCPercent(percent)
	fmt.Println("routes", routes)
	fmt.Println("flags", flags, "metrics", metrics)
	fmt.Println("gc", percent, debug.SetMemoryLimit(-1), "threads", runtime.GOMAXPROCS(0), "mutex profile",
		runtime.SetMutexProfileFraction(-1))
	fmt.Printf("log %T %v %v\n", slog.Default().Handler(), log.Flags(), log.Writer() == os.Stderr)
}
