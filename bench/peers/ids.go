package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"

	"sekali/bench/internal/suite"
	"sekali/internal/testkit/porttest"
)

// heapIDs is how many ids a server holds when its memory is measured.
const heapIDs = 1_000_000

// idBench compares message ids with JetStream's Nats-Msg-Id. Each load gets a new server with one partition or stream.
type idBench struct {
	*suite.Options
	servers []*server
	found   suite.Figures
	profile string // the address of each server's profiles
}

// idLoad is records of one size: so many, or for a time.
type idLoad struct {
	load
	ids bool
}

func (b *idBench) run(ctx context.Context) error {
	addrs, err := porttest.Free(1)
	if err != nil {
		return err
	}
	b.profile = addrs[0]
	fmt.Printf("load average %.1f; medians of %d rounds of %v\n", loadAverage(), b.Rounds, b.Turn)
	for _, pair := range [][2]string{{oursFlushed, natsFlushed}, {oursWritten, natsWritten}} {
		for _, size := range []int{100, 1 << 10} {
			if err := b.rates(ctx, b.named(pair[0]), b.named(pair[1]), size); err != nil {
				return err
			}
		}
	}
	fmt.Print(b.found.Table(idColumns))
	var perID [2]float64
	for i, name := range []string{oursWritten, natsWritten} {
		if perID[i], err = b.bytesPerID(ctx, b.named(name)); err != nil {
			return err
		}
	}
	fmt.Printf("live heap for each of %d ids: sekali %.1f B, NATS %.1f B, sekali/NATS %.2f\n", heapIDs, perID[0],
		perID[1], perID[0]/perID[1])
	return nil
}

func (b *idBench) named(name string) *server {
	return b.servers[slices.IndexFunc(b.servers, func(s *server) bool { return s.name == name })]
}

var idColumns = []string{"sekali, no ids", "sekali, ids", "NATS, ids", "ids/no ids", "sekali/NATS"}

// rates measures a line of idColumns.
func (b *idBench) rates(ctx context.Context, sekali, nats *server, size int) error {
	for round := range b.Rounds {
		var r [3]float64
		for _, i := range suite.InTurn(round, 0, 1, 2) {
			s, l := []*server{sekali, sekali, nats}[i], idLoad{load{size: size, duration: b.Turn}, i > 0}
			if err := b.with(ctx, *s, l, func(rate float64) error { r[i] = rate; return nil }); err != nil {
				return err
			}
		}
		for i, value := range append(r[:], r[1]/r[0], r[1]/r[2]) {
			b.found.Add(fmt.Sprintf("%s, %d B", sekali.name, size), "records/s", idColumns[i], value)
		}
	}
	return nil
}

// bytesPerID is the live heap after records with ids, less that after the same records without.
func (b *idBench) bytesPerID(ctx context.Context, s *server) (float64, error) {
	var heaps [2]float64
	for i := range heaps {
		err := b.with(ctx, *s, idLoad{load{size: 1, records: heapIDs}, i == 1}, func(float64) (err error) {
			heaps[i], err = b.liveHeap()
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	return (heaps[1] - heaps[0]) / heapIDs, nil
}

// with runs a load against a new server, and calls then with the rate while the server still runs.
func (b *idBench) with(ctx context.Context, s server, l idLoad, then func(rate float64) error) (err error) {
	command, connect := s.command, connectKafka
	if s.kind == jetStream {
		connect = connectNATS
	}
	s.dir = filepath.Join(b.Dir, fmt.Sprint("sekali-ids-", os.Getpid()))
	s.command = func(dir, addr string) (*exec.Cmd, error) {
		cmd, err := command(dir, addr)
		if i := slices.Index(cmd.Args, "--admin"); i >= 0 {
			cmd.Args[i+1] = b.profile
		} else {
			_, port, _ := net.SplitHostPort(b.profile)
			cmd.Args = append(cmd.Args, "--profile", port)
		}
		return cmd, err
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	if err := s.begin(ctx); err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	defer func() {
		s.end(syscall.SIGKILL)
		err = errors.Join(err, os.RemoveAll(s.dir))
	}()
	w, err := connect(ctx, &s, l.ids)
	if err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	defer w.close()
	rate, err := l.write(ctx, w)
	if err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	return then(rate)
}

var heapAlloc = regexp.MustCompile(`# HeapAlloc = (\d+)`)

// liveHeap asks the server, which is a Go program, after two collections: pools take two.
func (b *idBench) liveHeap() (float64, error) {
	var profile []byte
	for range 2 {
		resp, err := http.Get("http://" + b.profile + "/debug/pprof/heap?gc=1&debug=1")
		if err != nil {
			return 0, err
		}
		profile, err = io.ReadAll(resp.Body)
		if err = errors.Join(err, resp.Body.Close()); err != nil {
			return 0, err
		}
	}
	m := heapAlloc.FindSubmatch(profile)
	if m == nil {
		return 0, fmt.Errorf("the heap profile has no HeapAlloc: %.200q", profile)
	}
	return strconv.ParseFloat(string(m[1]), 64)
}
