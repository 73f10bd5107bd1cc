// Package porttest finds ports for the nodes of a test's cluster, which must know each other's before they listen.
package porttest

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
)

// Ports come in blocks from below the range that systems hand out to outgoing connections.
const (
	first  = 12_000
	block  = 4
	blocks = 4_000
)

// Peers returns n loopback addresses, each free like the two ports after it. The third port after it stays open until
// the test ends, which keeps other tests off the block, also those of other processes.
func Peers(t testing.TB, n int) []string {
	t.Helper()
	addrs, release, err := Reserve(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return addrs
}

// Reserve is Peers for a program; the blocks are held until release is called.
func Reserve(n int) (addrs []string, release func(), err error) {
	var claims []io.Closer
	release = func() {
		for _, claim := range claims {
			_ = claim.Close()
		}
	}
	for tries := 0; len(addrs) < n; tries++ {
		if tries == blocks {
			release()
			return nil, nil, errors.New("no free ports on loopback")
		}
		port := first + block*rand.IntN(blocks)
		if claim := reserve(port); claim != nil {
			claims, addrs = append(claims, claim), append(addrs, address(port))
		}
	}
	return addrs, release, nil
}

// held keeps the claims of Free from the garbage collector, which would close them.
var held sync.Map

// Free returns n free loopback addresses that stay reserved until this process ends.
func Free(n int) ([]string, error) {
	addrs, release, err := Reserve(n)
	held.Store(&release, nil)
	return addrs, err
}

func reserve(port int) io.Closer {
	claim, err := net.Listen("tcp", address(port+block-1))
	if err != nil {
		return nil
	}
	for i := range block - 1 {
		ln, err := net.Listen("tcp", address(port+i))
		if err != nil {
			_ = claim.Close()
			return nil
		}
		closeProbe(ln)
	}
	return claim
}

// closeProbe frees a listener's port at once. Close alone does not while another goroutine starts a process, since the
// child holds a copy of every descriptor until its exec.
func closeProbe(ln net.Listener) {
	defer func() { _ = ln.Close() }()

	file, err := ln.(*net.TCPListener).File()
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }()

	// On Linux, a shutdown ends the listening for all copies. Package net offers it only on a connection.
	if conn, err := net.FileConn(file); err == nil {
		_ = conn.(*net.TCPConn).CloseRead()
		_ = conn.Close()
	}
}

func address(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
