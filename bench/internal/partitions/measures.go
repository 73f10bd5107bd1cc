package partitions

import (
	"context"
	"errors"
	"os"
	"regexp"
	"syscall"
	"time"

	"sekali/bench/internal/suite"
)

// The units of the figures, in the order of the table. A turn is a write or a transaction.
const (
	turnsPerSecond = "turns/s"
	tailLatency    = "ms at p99.9"
	cpuPerTurn     = "server CPU µs/turn"
	compiling      = "% of a core in the JIT compiler"
	flushesPerTxn  = "flush calls/transaction"
	megabytes      = "MB/s"
	amplification  = "device bytes/byte"
	startFull      = "s, killed with a full ring"
	startEmpty     = "s, killed with an empty ring"
	resident       = "MiB"
	anonymous      = "MiB without files"
)

var units = []string{
	turnsPerSecond, tailLatency, cpuPerTurn, compiling, flushesPerTxn, megabytes, amplification,
	startFull, startEmpty, resident, anonymous,
}

func rate(ctx context.Context, b *broker, r row) (map[string]float64, error) {
	began, compiled := time.Now(), b.CompilerSeconds()
	got, err := r.shape.Run(ctx, b.Cluster, r.name, opt.Turn)
	if err != nil {
		return nil, err
	}
	values := map[string]float64{turnsPerSecond: got.TurnsPS, tailLatency: got.Latency.P999}
	if compiled > 0 {
		values[compiling] = 100 * max(b.CompilerSeconds()-compiled, 0) / time.Since(began).Seconds()
	}
	if got.Server != nil {
		values[cpuPerTurn] = got.Server.CPU / float64(got.Turns) * 1e6
	}
	return values, nil
}

// flushCall matches the line of a trace on which a call begins; one that another thread interrupts has a second line.
var flushCall = regexp.MustCompile(`(?m)^\d+ +\w+\(`)

// flushCalls counts all of the daemon's, those in the background too.
func flushCalls(ctx context.Context, b *broker, r row) (map[string]float64, error) {
	file := suite.TraceFile(b.Nodes[0])
	earlier, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	r.shape.Total = 1 << 40 // no lead-in, whose transactions would not be counted
	got, err := r.shape.Run(ctx, b.Cluster, r.name, opt.Turn)
	if err != nil {
		return nil, err
	}
	trace, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	calls := len(flushCall.FindAllIndex(trace[len(earlier):], -1))
	return map[string]float64{flushesPerTxn: float64(calls) / float64(got.Turns+1)}, nil // one opens the client
}

// deviceBytes counts the writes of the whole device, so the machine must be otherwise idle.
func deviceBytes(ctx context.Context, b *broker, r row) (map[string]float64, error) {
	earlier, err := b.WrittenToDevice()
	if err != nil {
		return nil, err
	}
	got, err := r.shape.Run(ctx, b.Cluster, r.name, opt.Turn)
	if err != nil {
		return nil, err
	}
	syscall.Sync()
	later, err := b.WrittenToDevice()
	return map[string]float64{megabytes: got.MBPS, amplification: float64(later-earlier) / float64(got.Bytes)}, err
}

// restarts kills the daemon when its load has filled the write-ahead log, and again when a start has emptied it.
func restarts(ctx context.Context, b *broker, r row) (map[string]float64, error) {
	if _, err := r.shape.Run(ctx, b.Cluster, r.name, 0); err != nil {
		return nil, err
	}
	values := map[string]float64{}
	for _, unit := range []string{startFull, startEmpty} {
		took, err := b.StartAfterKill(ctx, r.name, r.shape.Partitions)
		if err != nil {
			return nil, err
		}
		values[unit] = took.Seconds()
	}
	return values, nil
}

func memory(ctx context.Context, b *broker, r row) (map[string]float64, error) {
	got, err := r.shape.Run(ctx, b.Cluster, r.name, opt.Turn)
	if err != nil {
		return nil, err
	}
	if got.Server == nil {
		return nil, errors.New("memory can be measured on Linux only")
	}
	return map[string]float64{
		resident: float64(got.Server.Resident) / (1 << 20), anonymous: float64(got.Server.Own) / (1 << 20),
	}, nil
}
