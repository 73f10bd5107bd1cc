package loadgen

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/prometheus/procfs"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Result is what a run came to. A MB has 10^6 bytes and a GB 10^9, of keys and values. Scripts rely on its JSON.
type Result struct {
	Seconds   float64  `json:"seconds"` // from the first turn until the last one was done
	Records   int64    `json:"records"`
	Bytes     int64    `json:"bytes"`
	Of        string   `json:"of"` // what a turn is: a record, transaction, trip or fetch
	Turns     int64    `json:"turns"`
	RecordsPS float64  `json:"records_per_second"`
	TurnsPS   float64  `json:"turns_per_second"`
	MBPS      float64  `json:"mb_per_second"`
	Latency   Latency  `json:"latency_ms"`
	Client    Process  `json:"client"`
	Server    *Process `json:"server,omitempty"`
	WarmUp    Latency  `json:"-"` // of the turns before the measurement

	latencies *hdrhistogram.Histogram
}

// Latency is how long turns took, in milliseconds from when each was due.
type Latency struct {
	P50  float64 `json:"p50"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p99.9"`
	Max  float64 `json:"max"`
}

// Process is what a process spent on a run, and its memory in the end.
type Process struct {
	PID      int     `json:"pid"`
	CPU      float64 `json:"cpu_seconds"`
	CPUPerGB float64 `json:"cpu_seconds_per_gb"`
	Resident uint64  `json:"resident_bytes"`
	Own      uint64  `json:"anonymous_bytes"` // of the resident ones, those that are of no file
}

// lookAt reads what processes have spent so far; those with number 0 are left out. It needs Linux's /proc: elsewhere
// it returns nothing, or an error if a process other than this one is asked for.
func lookAt(pids ...int) ([]Process, error) {
	if runtime.GOOS != "linux" {
		if slices.ContainsFunc(pids, func(pid int) bool { return pid != 0 && pid != os.Getpid() }) {
			return nil, errors.New("the broker's CPU time can be measured on Linux only; leave out --server-pid")
		}
		return nil, nil
	}
	var all []Process
	for _, pid := range pids {
		if pid == 0 {
			continue
		}
		p, err := procfs.NewProc(pid)
		if err != nil {
			return nil, fmt.Errorf("process %d: %w", pid, err)
		}
		stat, err := p.Stat()
		if err != nil {
			return nil, fmt.Errorf("process %d: %w", pid, err)
		}
		status, err := p.NewStatus()
		if err != nil {
			return nil, fmt.Errorf("process %d: %w", pid, err)
		}
		all = append(all, Process{PID: pid, CPU: stat.CPUTime(), Resident: status.VmRSS, Own: status.RssAnon})
	}
	return all, nil
}

// Pooled is the latency of all turns of several results of Run.
func Pooled(results []*Result) Latency {
	all := latenciesOf(nil)
	for _, r := range results {
		all.Merge(r.latencies)
	}
	return percentiles(all)
}

func latenciesOf(all []*benchClient) *hdrhistogram.Histogram {
	latency := hdrhistogram.New(1, benchLatencyMax.Microseconds(), 3)
	for _, x := range all {
		x.mu.Lock()
		latency.Merge(x.latency)
		x.mu.Unlock()
	}
	return latency
}

func percentiles(latency *hdrhistogram.Histogram) Latency {
	ms := func(percentile float64) float64 { return float64(latency.ValueAtPercentile(percentile)) / 1000 }
	return Latency{ms(50), ms(99), ms(99.9), float64(latency.Max()) / 1000}
}

// newBenchResult adds up what the clients did. before and after are this process and, if it is here, the broker's.
func newBenchResult(of string, began time.Time, all []*benchClient, before, after []Process) (
	*Result, error) {
	r := &Result{Of: of, latencies: latenciesOf(all)}
	r.Turns, r.Latency = r.latencies.TotalCount(), percentiles(r.latencies)
	last := began
	for _, x := range all {
		x.mu.Lock()
		r.Records += x.records
		r.Bytes += x.bytes
		if x.last.After(last) {
			last = x.last
		}
		x.mu.Unlock()
	}
	if r.Records == 0 {
		return nil, errors.New("nothing was measured: no record was written or read")
	}
	r.Seconds = last.Sub(began).Seconds()
	r.RecordsPS, r.TurnsPS = float64(r.Records)/r.Seconds, float64(r.Turns)/r.Seconds
	r.MBPS = float64(r.Bytes) / 1e6 / r.Seconds
	for i := range after {
		after[i].CPU -= before[i].CPU
		after[i].CPUPerGB = after[i].CPU / (float64(r.Bytes) / 1e9)
	}
	if len(after) > 0 {
		r.Client = after[0]
	}
	if len(after) > 1 {
		r.Server = &after[1]
	}
	return r, nil
}

// FirstConn keeps the first connection that a client opens; it is a hook of the client.
type FirstConn chan net.Conn

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (f FirstConn) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if err != nil {
		return
	}
	select {
	case f <- conn:
	default:
	}
}

// LocalDaemon is the process that holds the other end of a connection, if it is a sekali of this machine that this
// user may look at, else 0.
func LocalDaemon(c net.Conn) int {
	here, ok := c.LocalAddr().(*net.TCPAddr)
	there, also := c.RemoteAddr().(*net.TCPAddr)
	fs, err := procfs.NewDefaultFS()
	if !ok || !also || err != nil {
		return 0
	}
	v4, _ := fs.NetTCP() // where there is none, nothing is found
	v6, _ := fs.NetTCP6()
	socket := ""
	for _, l := range slices.Concat(v4, v6) {
		if l.LocalPort == uint64(there.Port) && l.RemPort == uint64(here.Port) && l.LocalAddr.Equal(there.IP) {
			socket = fmt.Sprintf("socket:[%d]", l.Inode)
		}
	}
	all, _ := fs.AllProcs()
	for _, p := range all {
		if name, err := p.Comm(); err != nil || name != "sekali" {
			continue
		}
		if files, err := p.FileDescriptorTargets(); err == nil && slices.Contains(files, socket) {
			return p.PID
		}
	}
	return 0
}
