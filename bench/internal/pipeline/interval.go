package pipeline

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"
)

// interval is a line of the page. Memory, disk use and runs are as of its end.
type interval struct {
	span
	end, length time.Duration
	killed      string

	booked                     int64
	p50, p99, longest          float64 // ms
	nodeMiB, workerMiB, diskGB float64
	idRuns                     int

	flush, oversleep, steal float64 // ms, in the machine's worst second
}

const intervalsHeader = "| until | payments/s | p50, ms | p99, ms | longest, ms | node, MiB | worker, MiB | " +
	"disk, GB | files of ids | bare flush, ms | late timer, ms | steal, ms | killed |\n" +
	"|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|---|"

func (i interval) String() string {
	return fmt.Sprintf("| %v | %.0f | %.0f | %.0f | %.0f | %.0f | %.0f | %.2f | %d | %.0f | %.0f | %.0f | %s |",
		i.end.Round(time.Second), float64(i.booked)/i.length.Seconds(), i.p50, i.p99, i.longest,
		i.nodeMiB, i.workerMiB, i.diskGB, i.idRuns, i.flush, i.oversleep, i.steal, i.killed)
}

func (i *interval) measure(w *watch) error {
	waits := w.takeWaits()
	ms := func(percent float64) float64 { return float64(waits.ValueAtPercentile(percent)) / 1000 }
	i.booked = waits.TotalCount()
	i.p50, i.p99, i.longest = ms(50), ms(99), ms(100)

	used, err := w.usage()
	if err != nil {
		return err
	}
	i.nodeMiB, i.workerMiB = used.nodeMiB, used.workerMiB

	i.idRuns = len(w.Files(w.payments + "-*/sekali.ids.run.*"))
	for _, n := range w.Nodes {
		i.diskGB = max(i.diskGB, float64(allocatedBelow(n.Dir))/1e9)
	}

	if err := w.readProbe(); err != nil {
		return err
	}
	probed := span{i.first - 1, i.last} // the probe had not yet printed the end of the previous interval
	i.flush, _ = w.peak(flushColumn, probed)
	i.oversleep, _ = w.peak(oversleepColumn, probed)
	i.steal, _ = w.peak(stealColumn, probed)
	return nil
}

// allocatedBelow is the disk space of a directory, less the files that vanish while it is counted.
func allocatedBelow(dir string) (bytes int64) {
	const blockBytes = 512
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * blockBytes
		}
		return nil
	})
	return bytes
}
