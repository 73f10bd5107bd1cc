// Package debugroutes gives /metrics and /debug/pprof/ to the admin port of every node in the program. Import it for
// that effect alone:
//
//	import _ "sekali/debugroutes"
//
// It links the Prometheus client and net/http/pprof, which also add /debug/vars and /debug/pprof/ to the default mux of
// net/http. Those routes show the command line, so give a public HTTP server a mux of its own.
package debugroutes

import (
	"sekali/internal/broker"
	"sekali/internal/metrics/prom"
)

func init() { broker.NewRegistry = prom.New }
