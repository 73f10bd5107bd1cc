package pipeline

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"sekali/bench/internal/probe"
	"sekali/internal/localcluster"
)

// The columns of the ledger's reader, and of the probe of the machine.
const (
	bookedColumn  = "payments booked"
	longestColumn = "longest wait, ms"

	flushColumn     = "machine: slowest flush, ms"
	oversleepColumn = "machine: latest timer, ms"
	workColumn      = "machine: fixed work, µs"
	stealColumn     = "machine: steal, ms"
	idleColumn      = "machine: idle, ms"
)

// watch fills a timeline with what the payments, the nodes and the machine do.
type watch struct {
	*pipeline
	*timeline
	keep string // the directory for files that outlast the run

	probe    *localcluster.Process
	probed   *os.File // the probe's output
	cancel   context.CancelFunc
	watchers sync.WaitGroup
	failures [localcluster.Size]error // of the traces

	collecting sync.Mutex
	waits      *hdrhistogram.Histogram // µs, since takeWaits. Sorting a minute's waits would itself stall the clients.
}

func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(1, time.Hour.Microseconds(), 3) }

// start also takes execution traces if slow is above 0.
func (w *watch) start(ctx context.Context, slow time.Duration) error {
	if err := w.startProbe(); err != nil {
		return fmt.Errorf("start the probe: %w", err)
	}

	w.audit.takeWaits()
	w.waits = newHistogram()

	ctx, w.cancel = context.WithCancel(ctx)
	w.watchers.Go(func() { eachSecond(ctx, w.collect) })
	for i, n := range w.Nodes {
		w.watchers.Go(func() { w.scrapeNode(ctx, n.ID) })
		if slow > 0 {
			w.watchers.Go(func() { w.failures[i] = w.traceNode(ctx, n.ID, slow) })
		}
	}
	return nil
}

// stop saves the timeline and the logs.
func (w *watch) stop() error {
	w.cancel()
	w.watchers.Wait()

	err := errors.Join(w.readProbe(), errors.Join(w.failures[:]...))
	w.probe.Kill()
	err = errors.Join(err, w.probed.Close(), w.save(filepath.Join(w.keep, "seconds.csv")))

	logs := []string{w.workerLog()}
	for _, n := range w.Nodes {
		logs = append(logs, n.Log)
	}
	for _, log := range logs {
		text, failure := os.ReadFile(log)
		err = errors.Join(err, failure, os.WriteFile(filepath.Join(w.keep, filepath.Base(log)), text, 0o644))
	}
	return err
}

// eachSecond calls do after each second of the clock, with that second, until ctx ends. A slow call skips some.
func eachSecond(ctx context.Context, do func(second int64)) {
	for {
		second := time.Now().Unix()
		select {
		case <-time.After(time.Until(time.Unix(second+1, 0))):
			do(second)
		case <-ctx.Done():
			return
		}
	}
}

// collect moves the audit's latest waits into a second.
func (w *watch) collect(second int64) {
	w.collecting.Lock()
	defer w.collecting.Unlock()

	taken := w.audit.takeWaits()
	for _, wait := range taken {
		_ = w.waits.RecordValue(min(wait.Microseconds(), w.waits.HighestTrackableValue())) // it is in range
	}
	w.put(second, bookedColumn, float64(len(taken)), sum)
	w.put(second, longestColumn, taken.ms(100), math.Max)
}

// takeWaits returns those since its last call.
func (w *watch) takeWaits() *hdrhistogram.Histogram {
	w.collect(time.Now().Unix())

	w.collecting.Lock()
	defer w.collecting.Unlock()
	taken := w.waits
	w.waits = newHistogram()
	return taken
}

// startProbe runs the suite probe of this very program, on the nodes' disk.
func (w *watch) startProbe() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}

	output := filepath.Join(w.Home, "probe.log")
	w.probed, err = os.Create(output)
	if err != nil {
		return err
	}

	w.probe, err = localcluster.Launch(exec.Command(self, "probe", "-dir", w.Home), output)
	if err != nil {
		return errors.Join(err, w.probed.Close())
	}
	return nil
}

// readProbe adds what the probe has printed since the last call.
func (w *watch) readProbe() error {
	if err := w.probe.Alive(); err != nil {
		return fmt.Errorf("the probe has ended: %w\n%s", err, localcluster.Tail(w.probed.Name()))
	}

	for lines := json.NewDecoder(w.probed); ; {
		var s probe.Second
		if err := lines.Decode(&s); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read the probe: %w", err)
		}

		for column, value := range map[string]float64{flushColumn: s.FlushMs, oversleepColumn: s.OversleepMs,
			workColumn: s.WorkMicros, stealColumn: s.StealMs, idleColumn: s.IdleMs} {
			w.put(s.Unix, column, value, math.Max)
		}
	}
}
