package main

import (
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
	"time"

	"sekali/internal/testkit/porttest"
)

// samplePorts is the start of a range of 200 ports. A cluster's directories know their addresses, so their sample must
// run where it was written. The ranges lie above those of porttest and below the ports that systems hand out.
type samplePorts int

// The samples of each new release get a range of their own, so that they wait for no others.
const (
	portsUpTo040 samplePorts = 29_000
	portsOf050   samplePorts = 29_200
	portsOf060   samplePorts = 29_400
	portsOf070   samplePorts = 29_600
	portsOf080   samplePorts = 29_800
)

func (p samplePorts) address(offset int) string { return fmt.Sprint("127.0.0.1:", int(p)+offset) }

// reserve returns the addresses of a sample's nodes, which are the test's own until it ends. A single node can listen
// anywhere, so only a cluster uses the range.
func (p samplePorts) reserve(t *testing.T, nodes int) (clients, peers []string) {
	if nodes == 1 {
		return porttest.Peers(t, 1), nil
	}

	p.lock(t)
	for id := 1; id <= nodes; id++ {
		clients = append(clients, p.address(90+id))
		peers = append(peers, p.address(190+2*id))
	}
	return clients, peers
}

// lock waits for its turn at the range. The lock is a port, which tests of other processes, checkouts and users see
// too, and which a killed process gives up. There is no deadline, since any number of slow tests may come first.
func (p samplePorts) lock(t *testing.T) {
	addr := p.address(198)
	listener, err := net.Listen("tcp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		t.Logf("waiting for the test that listens on %s", addr)
	}

	for errors.Is(err, syscall.EADDRINUSE) {
		time.Sleep(50 * time.Millisecond)
		listener, err = net.Listen("tcp", addr)
	}
	ok(t, err)

	t.Cleanup(func() { _ = listener.Close() })
}
