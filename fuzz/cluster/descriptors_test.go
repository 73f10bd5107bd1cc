package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"testing"

	"sekali/internal/localcluster"
)

// A client leaks more connections than the node may have files, to each of its ports.
func TestLeakedConnectionsLeaveDescriptors(t *testing.T) {
	if *binary == "" {
		t.Skip("needs the built daemon: run make cluster-test")
	}
	const filesMax = 1024
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	limited := localcluster.Sekali(*binary).WithAdmin("127.0.0.1:0").Under(func(*localcluster.Node) []string {
		return []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, filesMax), "sh"}
	})
	c, err := localcluster.Start(ctx, t.TempDir(), limited)
	ok(t, err)
	closeAtEnd(t, c)
	n, admin := c.Nodes[localcluster.Size-1], ""
	ok(t, c.Await(ctx, func() error {
		found := regexp.MustCompile(`admin=(\S+)`).FindStringSubmatch(n.Tail())
		if found == nil {
			return fmt.Errorf("node %d has not logged its admin port", n.ID)
		}
		admin = found[1]
		return nil
	}))
	peer := netip.MustParseAddrPort(n.Peer)
	for _, addr := range []string{n.Addr, admin, n.Peer, netip.AddrPortFrom(peer.Addr(), peer.Port()+1).String()} {
		for range filesMax + 100 {
			conn, err := net.Dial("tcp", addr)
			ok(t, err)
			t.Cleanup(func() { ok(t, conn.Close()) })
			if addr == admin { // the node may have closed it already
				_, _ = io.WriteString(conn, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
			}
		}
	}
	ok(t, c.CreateTopic(ctx, topic, partitions, nil))
	ok(t, c.Await(ctx, func() error {
		response, err := (&http.Client{Timeout: patience}).Get("http://" + admin + "/healthz")
		if err != nil {
			return err
		}
		return response.Body.Close()
	}))
	open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.PID())) // only Linux has it
	if len(open) > filesMax-128 || (&trial{T: t}).logged(n, "too many open files") > 0 {
		t.Errorf("the node ran short of descriptors, and has %d open", len(open))
	}
}
