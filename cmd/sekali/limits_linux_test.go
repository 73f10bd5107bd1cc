package main

import (
	"bufio"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"sekali/internal/cli/produce"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestProduceUnderAMemoryLimit(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "t", "--set", "max.message.bytes=2147483647")
	endless, err := os.Open("/dev/zero")
	ok(t, err)
	defer func() { _ = endless.Close() }()
	c := produce.Config{Topic: "t", Acks: -1, Timeout: time.Minute, Memory: 512 << 20}
	cl, err := kgo.NewClient(append(c.ClientOptions(), kgo.SeedBrokers(x.d.addr))...)
	ok(t, err)
	defer cl.Close()
	const want = "longer than 33554432 bytes, the most that this process's memory limit of 512 MiB allows"
	if _, err := produce.Run(t.Context(), cl, c, endless); err == nil || !strings.Contains(err.Error(), want) {
		t.Error(err)
	}
}

func TestRejectedAutomaticCreationNamesTheCause(t *testing.T) {
	d := exec.Command("sh", "-c", `ulimit -n 1024 && exec "$0"`, os.Args[0])
	d.Env = append(os.Environ(),
		aloneVar+"=serve --listen 127.0.0.1:0 --admin none --set num.partitions=5000 --data "+t.TempDir())
	out, err := d.StdoutPipe()
	ok(t, err)
	ok(t, d.Start())
	defer func() { _, _ = d.Process.Kill(), d.Wait() }()
	ready, err := bufio.NewReader(out).ReadString('\n')
	ok(t, err)
	addr := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(ready)
	code, _, errs := command("a\n", "produce", "t", "-b", addr)
	if code != exitFailed || !strings.Contains(errs, "open files, the limit is 1024") {
		t.Errorf("status %d, said %q", code, errs)
	}
}
