package bootstrap

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// zone has the *host of each first label. The tests of this package ask no other name server.
var zone sync.Map

type host struct {
	gone    atomic.Bool
	lookups atomic.Int64
}

func init() {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go respondToLookup(server)
		return client, nil
	}}
}

// respondToLookup serves one DNS query in the framing of TCP. A host that is not gone is at 127.0.0.1.
func respondToLookup(c net.Conn) {
	defer func() { _ = c.Close() }()
	const header, typeA, noSuchName = 12, 1, 3
	var size uint16
	if binary.Read(c, binary.BigEndian, &size) != nil {
		return
	}
	query := make([]byte, size)
	if _, err := io.ReadFull(c, query); err != nil {
		return
	}
	question := query[header : header+strings.IndexByte(string(query[header:]), 0)+5]
	out := append([]byte{query[0], query[1], 0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, question...)
	entry, known := zone.Load(string(question[1 : 1+question[0]]))
	wantsA := question[len(question)-3] == typeA
	if known && wantsA {
		entry.(*host).lookups.Add(1)
	}
	if !known || entry.(*host).gone.Load() {
		out[3] |= noSuchName
	} else if wantsA {
		out[7] = 1
		out = append(out, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
	}
	_, _ = c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(out))), out...))
}

// named enters a name for a loopback address.
func named(addr string) (string, *host) {
	_, port, _ := net.SplitHostPort(addr)
	h := new(host)
	zone.Store("n"+port, h)
	return "n" + port + ".test.:" + port, h
}

func TestClusterTakesNamesAndOutlivesOne(t *testing.T) {
	t.Parallel()
	all, plan := configs(t), Plan{}
	stopAll(launchAll(t, all))
	var third *host
	for i, addr := range all[0].Nodes {
		plan[int32(i+1)], third = named(addr)
	}
	for i := range all {
		all[i] = moved(t, all[i], plan)
	}
	ps := launchAll(t, all)
	ps[0].stores(plan)
	stopAll(ps)

	third.gone.Store(true)
	ps[0] = launch(t, all[0]).waits("node 3 (" + plan[3] + ") cannot be looked up: no such host")
	ps[1] = launch(t, all[1]).joins()
	ps[0].joins().set("1")
	// Left to itself, etcd looks the name up for each of its 50 heartbeats a second.
	for began := time.Now(); ; {
		third.lookups.Store(0)
		if time.Sleep(time.Second / 2); third.lookups.Load() <= 2 {
			break
		} else if time.Since(began) > 20*time.Second {
			t.Fatalf("%d lookups in half a second", third.lookups.Load())
		}
	}
	added := joiner(t, all[0], plan[1])
	added.Peer, _ = named(added.Peer)
	fourth := launch(t, added).waits("node=3 name=" + hostOf(plan[3]))
	third.gone.Store(false)
	launch(t, all[2]).joins().has("1")
	fourth.joins().has("1")
}

func TestMachineThatCannotListItsAddresses(t *testing.T) {
	blind := thisMachine(func() ([]net.Addr, error) { return nil, syscall.EAFNOSUPPORT })
	if _, err := blind.locate(t.Context(), []string{"unknown.test.:1"}, 1, ""); err == nil ||
		!strings.Contains(err.Error(), "AF_NETLINK") {
		t.Errorf("the cause is not named: %v", err)
	}
	for _, ip := range thisMachine(net.InterfaceAddrs).addrs {
		if addr := netip.AddrPortFrom(ip, 1).String(); ip.Is4() && blind.bindAddr(t.Context(), addr) != addr {
			t.Errorf("a node at %s listens on all interfaces", addr)
		}
	}
}
