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
	"text/tabwriter"
	"time"

	"sekali/bench/goal"
	"sekali/internal/testkit/porttest"
)

// heapIDs is how many ids a server holds when its memory is measured.
const heapIDs = 1_000_000

// idBench compares message ids with JetStream's Nats-Msg-Id. Each load gets a new server with one partition or stream.
type idBench struct {
	servers []*server
	dir     string
	rounds  int
	turn    time.Duration
	profile string // the address of each server's profiles
}

// idLoad is records of one size: so many, or for a time.
type idLoad struct {
	load
	ids bool
}

func (b *idBench) run(ctx context.Context, out io.Writer) error {
	addrs, err := porttest.Free(1)
	if err != nil {
		return err
	}
	b.profile = addrs[0]
	fmt.Fprintf(out, "load average %.1f; medians of %d rounds of %v\n", loadAverage(), b.rounds, b.turn)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "records/s\tsekali, no ids\tsekali, ids\tof no ids\tNATS, ids\tsekali/NATS")
	for _, pair := range [][2]string{{oursFlushed, natsFlushed}, {oursWritten, natsWritten}} {
		for _, size := range []int{100, 1 << 10} {
			r, err := b.rates(ctx, b.named(pair[0]), b.named(pair[1]), size)
			if err != nil {
				return err
			}
			fmt.Fprintf(w, "%s, %d B\t%.0f\t%.0f\t%.2f\t%.0f\t%.1f\n", pair[0], size, r[0], r[1], r[1]/r[0], r[2], r[1]/r[2])
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	var perID [2]float64
	for i, name := range []string{oursWritten, natsWritten} {
		if perID[i], err = b.bytesPerID(ctx, b.named(name)); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "live heap for each of %d ids: sekali %.1f B, NATS %.1f B, sekali/NATS %.2f\n", heapIDs, perID[0],
		perID[1], perID[0]/perID[1])
	return nil
}

func (b *idBench) named(name string) *server {
	return b.servers[slices.IndexFunc(b.servers, func(s *server) bool { return s.name == name })]
}

// rates returns the medians of sekali without ids, with them, and of NATS with them, measured in turns.
func (b *idBench) rates(ctx context.Context, sekali, nats *server, size int) (medians [3]float64, err error) {
	var rates [3][]float64
	for range b.rounds {
		for i, s := range []*server{sekali, sekali, nats} {
			err := b.with(ctx, *s, idLoad{load{size: size, duration: b.turn}, i > 0}, func(rate float64) error {
				rates[i] = append(rates[i], rate)
				return nil
			})
			if err != nil {
				return medians, err
			}
		}
	}
	for i, r := range rates {
		medians[i], _, _ = goal.Spread(r)
	}
	return medians, nil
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
	s.dir = filepath.Join(b.dir, "ids")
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
