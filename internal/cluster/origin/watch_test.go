package origin

import (
	"bytes"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/meta"
)

// metadataOf returns the frame of a response whose brokers all have one address.
func metadataOf(clusterID string, at *net.TCPAddr, nodes ...int32) []byte {
	resp := &kmsg.MetadataResponse{Version: 4, ClusterID: &clusterID}
	for _, id := range nodes {
		resp.Brokers = append(resp.Brokers,
			kmsg.MetadataResponseBroker{NodeID: id, Host: at.IP.String(), Port: int32(at.Port)})
	}

	body := resp.AppendTo(make([]byte, correlationBytes))
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// respond sends a frame on each connection, and counts those.
func respond(t *testing.T, frame []byte) (*net.TCPAddr, *atomic.Int32) {
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })

	accepted := new(atomic.Int32)
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			accepted.Add(1)

			_, _ = conn.Write(frame)
			_ = conn.(*net.TCPConn).CloseWrite()
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()
	return ln.Addr().(*net.TCPAddr), accepted
}

func TestOnlyANodeOfTheClusterEndsTheWatch(t *testing.T) {
	named, namedConns := respond(t, nil)
	own, ownConns := respond(t, nil)

	for name, c := range map[string]struct {
		frame    []byte
		ends     bool
		warnings int
	}{
		"the cluster":               {frame: metadataOf("ours", named, 1, 2), ends: true},
		"one of its nodes":          {frame: metadataOf("ours", named, 3), ends: true},
		"this node through a proxy": {frame: metadataOf("ours", named, 1)},
		"another cluster":           {frame: metadataOf("theirs", named, 1, 2, 3)},
		"a node that wants a login": {warnings: 1},
		"a web server":              {frame: []byte("HTTP/1.1 400 Bad Request\r\n\r\n"), warnings: 1},
	} {
		other, _ := respond(t, c.frame)
		var said bytes.Buffer
		log := slog.New(slog.NewTextHandler(&said, nil))
		w := Nodes{{own.String()}, {other.String()}}.Watch(t.Context(), []string{own.String()}, Self{"ours", 1}, log)

		for range 2 {
			if err := w.Look(t.Context()); (err != nil) != c.ends {
				t.Errorf("%s: %v", name, err)
			}
		}
		if got := strings.Count(said.String(), other.String()); got != c.warnings {
			t.Errorf("%s: %d warnings, want %d", name, got, c.warnings)
		}
	}

	if n := ownConns.Load(); n > 0 {
		t.Errorf("%d connections went to the node's own address", n)
	}
	if n := namedConns.Load(); n > 0 {
		t.Errorf("%d connections went to an address that only a response names", n)
	}
}

func TestReplacedNodesAreNotThoseOfAFirstStart(t *testing.T) {
	op := Nodes{{"a:1"}, {"b:1"}}.Replace()
	if op.Key != cluster.OriginKey {
		t.Fatalf("the key is %q", op.Key)
	}

	state := new(meta.State).With(meta.Change{Rev: 1, Ops: []meta.Op{op}})
	if nodes := Read(state); nodes != nil {
		t.Errorf("a first start would look at %v", nodes)
	}
	if nodes := ReadReplaced(state); len(nodes) != 2 {
		t.Errorf("the replaced nodes are %v", nodes)
	}
}

func FuzzReadMetadata(f *testing.F) {
	f.Add(metadataOf("ours", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, 1, 2))
	f.Add([]byte{0, 0, 0, 1, 0})

	f.Fuzz(func(t *testing.T, frame []byte) {
		resp, err := readMetadata(bytes.NewReader(frame), 4)
		if err == nil && (Self{"ours", 1}).judge(resp) == rival && !bytes.Contains(frame, []byte("ours")) {
			t.Errorf("%x passes for the cluster", frame)
		}
	})
}
