package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	library "sekali/compat/client"
	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

const (
	pipelineStreams = 2   // tasks or subtasks, each counting from 0
	pipelineStep    = 500 // records that each stream must commit between two faults
	pipelineLimit   = 5 * time.Minute
)

// pipeline is a Java program that writes endless streams of numbers exactly once, and resumes when it is started again.
type pipeline struct {
	name   string // also its topic
	module string // below ecosystem/
	args   []string
	submit func(context.Context) error // after the first start; may be nil
}

// ecosystem runs the pipelines whose names match only through kills, and counts those that fail.
func ecosystem(ctx context.Context, binary, home, dir, only string) (failed int, err error) {
	chosen, err := regexp.Compile(only)
	if err != nil {
		return 0, err
	}
	d, err := startDaemon(binary, dir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, d.stop()) }()
	ref, err := newReference(d.addr)
	if err != nil {
		return 0, err
	}
	defer ref.close()
	connect, err := connectSource("connect-source", d.addr, dir, "offset.storage.replication.factor=1",
		"config.storage.replication.factor=1", "status.storage.replication.factor=1")
	if err != nil {
		return 0, err
	}
	passed := 0
	try := func(name string, run func() (string, error)) {
		if !chosen.MatchString(name) {
			return
		}
		began := time.Now()
		if note, err := run(); err != nil {
			failed++
			fmt.Printf("FAIL %s (%.1f s) %v\n", name, time.Since(began).Seconds(), err)
		} else {
			passed++
			fmt.Printf("ok   %s (%.1f s) %s\n", name, time.Since(began).Seconds(), note)
		}
	}
	for _, p := range []pipeline{connect, flinkSink(d.addr, dir, "INCREMENTING"), flinkSink(d.addr, dir, "POOLING")} {
		try(p.name, func() (string, error) {
			killBroker := func() error { return errors.Join(d.killAfterWrite(p.name), d.start()) }
			total, err := p.run(ctx, ref, home, dir, killBroker, killBroker, nil, killBroker)
			return fmt.Sprintf("%d records once and in order; kill -9 of the daemon 3 times, of the program once", total), err
		})
	}
	try(clusterConnect, func() (string, error) {
		return (&bench{daemon: d, dir: dir}).withCluster(ctx, func(ctx context.Context, on *cluster) (string, error) {
			return on.connect(ctx, home)
		})
	})
	fmt.Printf("%d passed, %d failed\n", passed, failed)
	if passed+failed == 0 {
		return 0, errors.New("no pipeline chosen")
	}
	return failed, nil
}

func flinkSink(broker, dir, naming string) pipeline {
	name := "flink-" + strings.ToLower(naming)
	return pipeline{name: name, module: "flink",
		args: []string{"sekali.compat.Sink", broker, name, filepath.Join(dir, name), naming}}
}

func connectSource(name, broker, dir string, more ...string) (pipeline, error) {
	addrs, err := porttest.Free(1)
	if err != nil {
		return pipeline{}, err
	}
	settings := []string{"bootstrap.servers=" + broker, "listeners=http://" + addrs[0], "group.id=connect",
		"exactly.once.source.support=enabled", "offset.flush.interval.ms=500", "plugin.discovery=service_load",
		"scheduled.rebalance.max.delay.ms=0", "session.timeout.ms=6000", "heartbeat.interval.ms=1000",
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.storage.StringConverter"}
	for _, kind := range []string{"offset", "config", "status"} {
		settings = append(settings, kind+".storage.topic=connect-"+kind)
	}
	file := filepath.Join(dir, name+".properties")
	p := pipeline{name: name, module: "connect", args: []string{"org.apache.kafka.connect.cli.ConnectDistributed", file}}
	p.submit = func(ctx context.Context) error {
		return putUntilAccepted(ctx, "http://"+addrs[0]+"/connectors/numbers/config", fmt.Sprintf(
			`{"connector.class": "sekali.compat.Numbers", "topic": %q, "tasks.max": "%d", "exactly.once.support": "required"}`,
			name, pipelineStreams))
	}
	return p, os.WriteFile(file, []byte(strings.Join(append(settings, more...), "\n")), 0o644)
}

// putUntilAccepted repeats a request while the worker starts.
func putUntilAccepted(ctx context.Context, url, body string) error {
	for {
		req, err := http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err == nil {
			if err = resp.Body.Close(); resp.StatusCode < 300 {
				return err
			}
			err = errors.New(resp.Status)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the connector was not accepted: %w", err)
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// start runs the program until the returned function kills it. If it ends by itself, fail is called.
func (p *pipeline) start(home, dir string, fail func(error)) (kill func(), err error) {
	target := filepath.Join(home, p.module, "target")
	cmd := exec.Command("java", append([]string{"-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-Djava.io.tmpdir=" + dir, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-cp", target + "/classes:" + target + "/lib/*"}, p.args...)...)
	program, err := localcluster.Launch(cmd, filepath.Join(dir, p.name+".log"))
	if err != nil {
		return nil, err
	}
	var killed atomic.Bool
	go func() {
		if <-program.Done(); !killed.Load() {
			fail(fmt.Errorf("the program ended: %s", cmd.ProcessState))
		}
	}()
	return func() {
		killed.Store(true)
		program.Kill()
	}, nil
}

// run lets the pipeline advance before and after each fault, and gives the number of its records. A nil fault kills the
// program and starts it again.
func (p *pipeline) run(ctx context.Context, ref *reference, home, dir string, faults ...func() error) (int, error) {
	if _, err := ref.admin.CreateTopic(ctx, 4, -1, nil, p.name); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, pipelineLimit)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	kill, err := p.start(home, dir, fail)
	if err != nil {
		return 0, err
	}
	defer func() { kill() }()
	if p.submit != nil {
		if err := p.submit(ctx); err != nil {
			return 0, err
		}
	}
	killProgram := func() error {
		kill()
		again, err := p.start(home, dir, fail)
		if err == nil {
			kill = again
		}
		return err
	}
	for i, fault := range faults {
		if fault == nil {
			fault = killProgram
		}
		if _, err := p.advance(ctx, ref.bootstrap); err != nil {
			return 0, fmt.Errorf("before kill %d: %w", i+1, err)
		}
		if err := fault(); err != nil {
			return 0, err
		}
	}
	return p.advance(ctx, ref.bootstrap)
}

// advance waits until every stream has committed a step of records that were written after the call began, and gives
// the number of all committed records. It fails at a number that is missing, repeated or out of order.
func (p *pipeline) advance(ctx context.Context, broker string) (int, error) {
	for began := time.Now(); ; {
		next, fresh, total := map[string]int{}, map[string]int{}, 0
		var wrong error
		err := library.ReadAll(ctx, broker, p.name, kgo.ReadCommitted(), func(r *kgo.Record) {
			if want := strconv.Itoa(next[string(r.Key)]); string(r.Value) != want && wrong == nil {
				wrong = fmt.Errorf("stream %s has %s at offset %d, want %s", r.Key, r.Value, r.Offset, want)
			}
			next[string(r.Key)]++
			total++
			if r.Timestamp.After(began) {
				fresh[string(r.Key)]++
			}
		})
		if err = errors.Join(wrong, err, context.Cause(ctx)); err != nil {
			return total, fmt.Errorf("committed %v: %w", next, err)
		}
		advanced := 0
		for _, n := range fresh {
			if n >= pipelineStep {
				advanced++
			}
		}
		if advanced == pipelineStreams {
			return total, nil
		}
		time.Sleep(300 * time.Millisecond)
	}
}
