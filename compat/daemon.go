package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

// daemon is the broker when it is ours to kill. It dies with this process, however this process ends.
type daemon struct {
	binary  string
	dir     string // its data, and its log beside it
	addr    string
	flags   []string // of serve: where it listens, and what else is its own
	process *localcluster.Process
}

// loopSettings let the sessions of groups be as short as those of the loop's programs, which are killed often, and
// compaction begin while they run.
var loopSettings = []string{"group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=500",
	"group.consumer.session.timeout.ms=1500", "group.consumer.heartbeat.interval.ms=300", "log.cleaner.backoff.ms=200"}

const startLimit = 30 * time.Second

// startDaemon serves an empty directory below dir on a free port.
func startDaemon(binary, dir string) (*daemon, error) {
	addrs, err := porttest.Free(1)
	if err != nil {
		return nil, err
	}
	d := &daemon{binary: binary, dir: dir, addr: addrs[0], flags: []string{"--listen", addrs[0]}}
	return d, d.start()
}

func (d *daemon) start() error {
	args := append([]string{"serve", "--data", filepath.Join(d.dir, "data"), "--admin", "none"}, d.flags...)
	for _, setting := range loopSettings {
		args = append(args, "--set", setting)
	}
	p, err := localcluster.Launch(exec.Command(d.binary, args...), filepath.Join(d.dir, "sekali.log"))
	if err != nil {
		return err
	}
	d.process = p
	_, err = p.Ready(startLimit)
	return err
}

// kill is kill -9.
func (d *daemon) kill() { d.process.Kill() }

// restart kills it and starts it again.
func (d *daemon) restart() error {
	d.kill()
	time.Sleep(downTime)
	return d.start()
}

// restart restarts the broker if it is ours.
func (b *bench) restart() error {
	if b.daemon == nil {
		return nil
	}
	return b.daemon.restart()
}

// killAfterWrite is kill -9 in the moment in which a log file of the topic has grown, so that most likely some records
// are written and not yet acknowledged. After a second without growth it kills all the same.
func (d *daemon) killAfterWrite(topic string) error {
	defer d.kill()
	logs, err := filepath.Glob(filepath.Join(d.dir, "data", topic+"-*", "*.log"))
	if err != nil || len(logs) == 0 {
		return fmt.Errorf("no log files of %s: %w", topic, err)
	}
	before := make([]int64, len(logs))
	for until := time.Now().Add(time.Second); time.Now().Before(until); {
		for i, log := range logs {
			info, err := os.Stat(log)
			if err != nil {
				return err
			}
			if before[i] != 0 && info.Size() > before[i] {
				return nil
			}
			before[i] = info.Size()
		}
	}
	return nil
}

// stop is the orderly end, which must be with status 0.
func (d *daemon) stop() error { return d.process.Stop(syscall.SIGTERM, 2*time.Minute) }
