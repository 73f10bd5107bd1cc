package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

// javaClient is the process of Load.java, which ends with this one. It takes one load at a time.
type javaClient struct {
	cmd *exec.Cmd
	in  io.Writer
	out *bufio.Reader
}

func startJava(ctx context.Context, lib string) (*javaClient, error) {
	cmd := exec.CommandContext(ctx, "java", "-Xms512m", "-Xmx512m", "-cp", filepath.Join(lib, "*"),
		"bench/peers/Load.java")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &javaClient{cmd, in, bufio.NewReader(out)}, cmd.Start()
}

// byJava writes and reads with Kafka's own client. The first time does not count: both sides may be compiling.
func byJava(ctx context.Context, b *bench, s *server) ([]figure, error) {
	defer context.AfterFunc(ctx, func() { _ = b.java.cmd.Process.Kill() })() // told by the read that fails
	var w, r struct{ rate, cpu float64 }
	for _, ms := range []int64{warm.Milliseconds(), b.Turn.Milliseconds()} {
		if err := touch(int(ms) * javaMost / 1000); err != nil {
			return nil, err
		}
		if _, err := fmt.Fprintln(b.java.in, s.addr, s.process.PID(), ms); err != nil {
			return nil, err
		}
		if _, err := fmt.Fscanln(b.java.out, &w.rate, &w.cpu, &r.rate, &r.cpu); err != nil {
			return nil, err
		}
		s.settle()
	}
	return append(figures(javaWrite, w.rate, w.cpu), figures(javaRead, r.rate, r.cpu)...), nil
}
