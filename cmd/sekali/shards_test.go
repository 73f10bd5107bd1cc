package main

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

// shardCount is how many processes divide the tests of this package.
const shardCount = 4

// shardFlags are the flags that mean the same when the tests are divided. Any other, such as -v or a profile,
// keeps them in one process.
var shardFlags = []string{"test.run", "test.timeout", "test.count", "test.parallel", "test.paniconexit0", accessFlag}

// shardVar is set for a shard, which must not divide its tests again.
const shardVar = "TEST_SHARD"

// accessFlag names the file in which a test program lists the files and variables that it has read. From that list,
// go test knows whether it may reuse the result.
const accessFlag = "test.testlogfile"

// runTests runs the tests and returns the exit status. The daemons of these tests share their process's signals and
// environment, so most tests run one at a time, and they mostly wait. A run of many of them is therefore divided among
// several processes.
func runTests(m *testing.M) int {
	flag.Parse()

	tests := divisibleTests()
	if len(tests) < shardCount {
		return m.Run()
	}

	if err := runShards(tests); err != nil {
		fmt.Println(err)
		return 1
	}

	fmt.Println("PASS")
	return 0
}

// divisibleTests returns the tests that -run chooses, or none if they must stay in this process.
func divisibleTests() []string {
	chosen := flag.Lookup("test.run").Value.String()
	divisible := os.Getenv(shardVar) == "" && !strings.Contains(chosen, "/") // a slash chooses among subtests
	flag.Visit(func(f *flag.Flag) {
		divisible = divisible && slices.Contains(shardFlags, f.Name)
	})
	if !divisible {
		return nil
	}

	list, err := exec.Command(os.Args[0], "-test.list="+cmp.Or(chosen, ".")).Output()
	if err != nil {
		return nil // the run itself reports a bad pattern
	}
	return slices.DeleteFunc(strings.Fields(string(list)), func(name string) bool {
		return strings.HasPrefix(name, "Benchmark")
	})
}

func runShards(tests []string) error {
	// Neighbours are of one file and take about as long, so dealing them out balances the shards.
	shards := make([]shard, shardCount)
	for i, name := range tests {
		s := &shards[i%shardCount]
		s.tests = append(s.tests, name)
	}

	failures := make([]error, shardCount)
	var running sync.WaitGroup
	for i := range shards {
		running.Go(func() { failures[i] = shards[i].run() })
	}
	running.Wait()

	if err := errors.Join(failures...); err != nil {
		return err
	}
	return reportAccesses(shards)
}

// A shard is the tests of one process.
type shard struct {
	tests    []string
	accesses []byte // what the process wrote to its file of accessFlag
}

// run returns an error with the process's output if a test has failed.
func (s *shard) run() error {
	accesses, err := os.CreateTemp("", "sekali-accesses-")
	if err != nil {
		return err
	}
	defer func() { _ = errors.Join(accesses.Close(), os.Remove(accesses.Name())) }()

	args := slices.Concat(os.Args[1:], []string{
		"-test.run=^(" + strings.Join(s.tests, "|") + ")$",
		"-" + accessFlag + "=" + accesses.Name(),
	})
	process := exec.Command(os.Args[0], args...)
	process.Env = append(os.Environ(), shardVar+"=1")
	if out, err := process.CombinedOutput(); err != nil {
		return fmt.Errorf("%s%w", out, err)
	}

	s.accesses, err = os.ReadFile(accesses.Name())
	return err
}

// reportAccesses joins the lists of the shards under one heading, so that a change to a page of the manual or to a
// sample makes go test run the tests again.
func reportAccesses(shards []shard) error {
	path := flag.Lookup(accessFlag).Value.String()
	if path == "" {
		return nil
	}

	heading := []byte("# test log\n")
	all := slices.Clone(heading)
	for _, s := range shards {
		all = append(all, bytes.TrimPrefix(s.accesses, heading)...)
	}
	return os.WriteFile(path, all, 0o600)
}
