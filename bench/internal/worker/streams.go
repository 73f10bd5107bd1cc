package worker

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// streamsFolder has a pom.xml with Kafka Streams.
const streamsFolder = "compat/mirror"

// streams is the JVM of Streams.java, which stays warm from turn to turn.
type streams struct {
	java    *exec.Cmd
	dir     string // of its stores
	orders  io.Writer
	answers *bufio.Reader
}

func (b *bench) startStreams(ctx context.Context) (*streams, error) {
	fetch := exec.CommandContext(ctx, filepath.Join(b.Kafka, "libraries.sh"), streamsFolder)
	if out, err := fetch.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("fetch Kafka Streams: %w: %s", err, out)
	}
	dir, err := os.MkdirTemp(b.Dir, "sekali-bench-")
	if err != nil {
		return nil, err
	}

	java := exec.CommandContext(ctx, "java", "-XX:-UseDynamicNumberOfCompilerThreads", "-Djava.io.tmpdir="+dir,
		"--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", filepath.Join(streamsFolder, "target", "lib", "*"),
		"bench/internal/worker/Streams.java")
	java.Stderr = os.Stderr

	orders, inErr := java.StdinPipe()
	answers, outErr := java.StdoutPipe()
	if err := errors.Join(inErr, outErr, java.Start()); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &streams{java: java, dir: dir, orders: orders, answers: bufio.NewReader(answers)}, nil
}

// close does nothing for nil.
func (s *streams) close() error {
	if s == nil {
		return nil
	}

	s.kill()
	_ = s.java.Wait() // it reports the kill
	return os.RemoveAll(s.dir)
}

func (s *streams) kill() { _ = s.java.Process.Kill() } // fails only if it has ended

// book takes a turn with a store. That has a cache only if it can hold all keys, and would otherwise be slower.
func (s *streams) book(ctx context.Context, t *turn, store string) error {
	defer context.AfterFunc(ctx, s.kill)()

	_, err := fmt.Fprintln(s.orders, strings.Join(t.Addrs(), ","), t.input, t.name, t.leadIn, t.payments,
		store == inMemory, t.accounts <= fewAccounts)
	if err != nil {
		return err
	}

	if err := s.expect("timed"); err != nil {
		return err
	}
	t.begin(t.leadIn)
	if err := s.expect("handled"); err != nil {
		return err
	}
	if err := t.end(ctx); err != nil {
		return err
	}

	if _, err := fmt.Fprintln(s.orders, "close"); err != nil {
		return err
	}
	if err := s.expect("closed"); err != nil {
		return err
	}
	return t.DeleteTopics(ctx, t.name+"-balances-changelog")
}

func (s *streams) expect(word string) error {
	line, err := s.answers.ReadString('\n')
	if line != word+"\n" {
		return errors.Join(fmt.Errorf("the JVM of Streams said %q, not %q", line, word), err)
	}
	return nil
}
