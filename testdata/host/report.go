// This program prints what is global in it before and while it runs a node, and what the node's admin port serves. Its
// arguments are the data directory and the address of that port. Another file of this directory supplies runNode.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
)

var (
	runNode        func(ctx context.Context, dir, admin string, meanwhile func()) error
	defaultMetrics = func() []string { return nil }
)

func main() {
	fmt.Println("goroutines", runtime.NumGoroutine())
	report()
	dir, admin := os.Args[1], os.Args[2]
	if err := runNode(context.Background(), dir, admin, func() { report(); probe(admin) }); err != nil {
		log.Fatal(err)
	}
}

func probe(admin string) {
	for _, path := range []string{"/healthz", "/console", "/metrics", "/debug/pprof/heap?seconds=1"} {
		resp, err := http.Get("http://" + admin + path)
		if err != nil {
			log.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if err = errors.Join(err, resp.Body.Close()); err != nil {
			log.Fatal(err)
		}
		fmt.Println(path, resp.StatusCode)
		if file := resp.Header.Get("Content-Disposition"); file != "" {
			fmt.Println(file)
		}
		for line := range strings.Lines(string(body)) {
			if strings.HasPrefix(line, "sekali_request_panics_total") || resp.StatusCode != http.StatusOK {
				fmt.Print(line)
			}
		}
	}
}

func report() {
	var routes, flags []string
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
	percent := debug.SetGCPercent(-1)
	debug.SetGCPercent(percent)
	fmt.Println("routes", routes)
	fmt.Println("flags", flags, "metrics", defaultMetrics())
	fmt.Println("gc", percent, debug.SetMemoryLimit(-1), "threads", runtime.GOMAXPROCS(0), "mutex profile",
		runtime.SetMutexProfileFraction(-1))
	fmt.Printf("log %T %v %v\n", slog.Default().Handler(), log.Flags(), log.Writer() == os.Stderr)
}
