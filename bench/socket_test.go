//go:build linux

package bench

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"sekali/bench/child"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// bareFile is the variable that makes this program the floor of the socket benchmarks, and names its file.
const bareFile = "BENCH_BARE_FILE"

// serveBare answers each request of one connection, a position and a length, with the length and those bytes of the
// file, which package net sends by sendfile.
func serveBare(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Println("the floor is ready on", l.Addr())
	c, err := l.Accept()
	for r := make([]byte, 8); err == nil; {
		if _, err := io.ReadFull(c, r); err != nil {
			return err
		}
		_, err = c.Write(r[4:])
		if n := binary.BigEndian.Uint32(r[4:]); n > 0 {
			_, sought := f.Seek(int64(binary.BigEndian.Uint32(r)), io.SeekStart)
			_, sent := io.CopyN(c, f, int64(n))
			err = errors.Join(err, sought, sent)
		}
	}
	return err
}

func bareRequest(position, length int) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(position)<<32|uint64(length))
}

// asker is the client of both daemon and floor: it sends bytes made before and decodes nothing.
type asker struct {
	b      *testing.B
	server *child.Process
	c      net.Conn
	r      *bufio.Reader
	answer []byte
}

func newAsker(b *testing.B, server *child.Process) *asker {
	c, err := net.Dial("tcp", server.Addr)
	must(b, err)
	return &asker{b, server, c, bufio.NewReader(c), make([]byte, 2<<20)}
}

// askers are those of a daemon and of a floor that serves a file.
func (d *daemon) askers(file string) (ours, floor *asker) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), bareFile+"="+file)
	bare, err := child.Start(cmd)
	must(d.b, err)
	ours, floor = newAsker(d.b, d.Process), newAsker(d.b, bare)
	d.b.Cleanup(func() { must(d.b, errors.Join(bare.Kill(), ours.c.Close(), floor.c.Close())) })
	return ours, floor
}

// ask waits for an answer, which has least bytes at least.
func (a *asker) ask(request []byte, least int) {
	_, err := a.c.Write(request)
	must(a.b, err)
	_, err = io.ReadFull(a.r, a.answer[:4])
	must(a.b, err)
	n, err := io.ReadFull(a.r, a.answer[:binary.BigEndian.Uint32(a.answer)])
	if err != nil || n < least {
		a.b.Fatalf("an answer of %d bytes, want %d: %v", n, least, err)
	}
}

// askAll returns how long the requests took, one after the other, and the processor time of the server.
func (a *asker) askAll(requests [][]byte, least int) (took, cpu time.Duration) {
	before, err := a.server.CPU()
	must(a.b, err)
	took = timed(func() {
		for _, r := range requests {
			a.ask(r, least)
		}
	})
	after, err := a.server.CPU()
	must(a.b, err)
	return took, after - before
}

// BenchmarkRoundTrip is the p50 of ApiVersions in multiples of that of a process that only answers.
func BenchmarkRoundTrip(b *testing.B) {
	ours, floor := startDaemon(b).askers(os.DevNull)
	versions, nothing := rawclient.Frame(1, "bench", kmsg.NewPtrApiVersionsRequest()), bareRequest(0, 0)
	var times pairs
	for b.Loop() {
		times.add(p50(200, func() { ours.ask(versions, 100) }), p50(200, func() { floor.ask(nothing, 0) }), 1)
	}
	times.report(b, "daemon-ns", "floor-ns", "times-floor")
}

// BenchmarkFetchHot reads 64 MiB from the page cache, 64 batches with each request, against sendfile of the same bytes
// of the same file: the rate ("of-floor") and the processor time of the sender in parts of the floor's.
func BenchmarkFetchHot(b *testing.B) {
	const blocks = 64
	d, p := startDaemon(b, "durability=written"), newPayload(64, 16, 1024)
	d.fill(p, blocks, func() {})
	ours, floor := d.askers(filepath.Join(d.dir, "bench-0", "00000000000000000000.log"))
	size := len(p.views) * len(p.views[0])
	var fetches, bares [][]byte
	for i := range blocks {
		r := rawclient.Fetch(12, "bench", 0, int64(i*len(p.views)*p.records))
		r.Topics[0].Partitions[0].PartitionMaxBytes = int32(size)
		fetches, bares = append(fetches, rawclient.Frame(1, "bench", r)), append(bares, bareRequest(i*size, size))
	}
	var times, cpus pairs
	for b.Loop() {
		to, co := ours.askAll(fetches, size)
		tf, cf := floor.askAll(bares, size)
		times.add(tf, to, blocks)
		cpus.add(co, cf, blocks)
	}
	times.report(b, "floor-ns/fetch", "daemon-ns/fetch", "of-floor")
	cpus.report(b, "daemon-cpu-ns/fetch", "floor-cpu-ns/fetch", "cpu-of-floor")
}
