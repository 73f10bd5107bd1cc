//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"sekali/internal/localcluster"
	"sekali/internal/storage/wal/bypasstest"
)

const readyWithin = time.Minute

// daemon is the program under test on one data directory. It belongs to one goroutine, but for address, which the load
// may read while the daemon runs.
type daemon struct {
	program    string
	data       string
	durability string
	logName    string // what the present process says; outside of the volume
	address    string
	ringSizes  []int
	rng        *rand.Rand

	process *localcluster.Process
}

// settings make everything that grows small, so that a second of load rolls, deletes and compacts.
var settings = []string{
	"log.cleaner.backoff.ms=100", "log.cleaner.min.cleanable.ratio=0.1",
	"transaction.state.log.num.partitions=2", "offsets.topic.num.partitions=2",
	"transaction.state.log.segment.bytes=1048576", "offsets.topic.segment.bytes=1048576",
	"auto.create.topics.enable=false",
}

// launch starts the process and does not wait for it.
func (d *daemon) launch() (err error) {
	if err := os.WriteFile(d.logName, nil, 0o644); err != nil {
		return err
	}
	cmd := localcluster.Serve(d.program, d.data, "127.0.0.1:0", settings...)
	cmd.Args = append(cmd.Args, "--durability", d.durability, "--log-format", "json",
		"--set", fmt.Sprint("sekali.wal.bytes=", d.ringSizes[d.rng.IntN(len(d.ringSizes))]))
	cmd.Stdout = io.Discard // the log holds only JSON
	cmd.Env, cmd.SysProcAttr = localcluster.Environ(), &syscall.SysProcAttr{Setpgid: true}
	d.process, err = localcluster.Launch(cmd, d.logName)
	return err
}

// start launches the process and waits until it serves.
func (d *daemon) start() error {
	err := d.launch()
	if err == nil {
		d.address, err = d.process.Ready(readyWithin)
	}
	return err
}

// alive is nil while the process has not ended by itself.
func (d *daemon) alive() error { return d.process.Alive() }

// freeze stops the process and returns when none of its threads runs any more, also none inside the kernel.
func (d *daemon) freeze() error {
	if err := syscall.Kill(-d.process.PID(), syscall.SIGSTOP); err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	for begin := time.Now(); time.Since(begin) < readyWithin; time.Sleep(time.Millisecond) {
		standing, err := stands(d.process.PID())
		if standing || err != nil {
			return err
		}
	}
	return fmt.Errorf("the daemon does not stand still after %v", readyWithin)
}

// stands tells whether every thread of a process is stopped or has ended.
func stands(pid int) (bool, error) {
	stats, err := filepath.Glob(filepath.Join("/proc", strconv.Itoa(pid), "task/*/stat"))
	if err != nil {
		return false, err
	}
	for _, name := range stats {
		b, err := os.ReadFile(name)
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue
		}
		if err != nil {
			return false, err
		}
		state := b[bytes.LastIndexByte(b, ')')+2] // behind the name, which may hold anything
		if !bytes.ContainsRune([]byte("TtZX"), rune(state)) {
			return false, nil
		}
	}
	return true, nil
}

// terminate asks for an orderly stop and does not wait for it.
func (d *daemon) terminate() error { return d.process.Signal(syscall.SIGTERM) }

// stop ends the process in order.
func (d *daemon) stop() error { return d.process.Stop(syscall.SIGTERM, readyWithin) }

// kill ends the process, if there is one, and returns when it is gone.
func (d *daemon) kill() {
	if d.process != nil {
		d.process.Kill()
	}
}

// check has the program verify the data directory while no process serves it.
func (d *daemon) check() error {
	args := []string{"check", d.data, "--set", "sekali.durability=" + d.durability}
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	out, err := exec.Command(d.program, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("sekali check: %w\n%s", err, out)
	}
	return nil
}

// logLine has the fields of the daemon's log that the test reads.
type logLine struct {
	Msg, Topic string
	Partition  int32
	Records    int64
	Bypass     bypasstest.State
}

// logLines returns what the present process has said.
func (d *daemon) logLines() (lines []logLine, err error) {
	b, err := os.ReadFile(d.logName)
	if err != nil {
		return nil, err
	}

	// The process may go on, and a write shows page by page, so the last line may not be whole yet.
	b = b[:bytes.LastIndexByte(b, '\n')+1]
	for line := range bytes.Lines(b) {
		var said logLine
		if err := json.Unmarshal(line, &said); err != nil {
			return nil, fmt.Errorf("log line %q: %w", line, err)
		}
		lines = append(lines, said)
	}
	return lines, nil
}

// losses are the records that the present process has reported as lost, by partition. It does so before it is ready.
func (d *daemon) losses() (map[place]int64, error) {
	lines, err := d.logLines()
	if err != nil {
		return nil, err
	}

	lost := map[place]int64{}
	for _, said := range lines {
		if said.Msg == "data loss" {
			lost[place{said.Topic, said.Partition}] = said.Records
		}
	}
	return lost, nil
}

// tail is the end of what the present process has said.
func (d *daemon) tail() string { return localcluster.Tail(d.logName) }
