package etcdmeta

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/schema"

	"sekali/internal/cluster/peer"
	"sekali/meta"
)

func TestWriteAndWatchOutliveTheLeader(t *testing.T) {
	t.Parallel()
	leader, others := roles(t, startAll(t, configs(t, 3)))
	first := set(t, others[0], "k", "1")
	changes, err := others[1].Watch(patient(t), first)
	must(t, err)
	must(t, leader.Close())
	if rev := set(t, others[0], "k", "2"); rev != first+1 {
		t.Fatalf("revision %d follows %d", rev, first)
	}
	if c := <-changes; c.Rev != first+1 || string(c.Ops[0].Value) != "2" {
		t.Fatalf("watched %+v", c)
	}

	must(t, others[1].Close())
	eventually(t, "the quorum is missed", func() bool { return others[0].Leader() == noNode })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err = others[0].Txn(ctx, nil, []meta.Op{{Key: "k"}})
	if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, meta.ErrUnknown) {
		t.Fatalf("a write that was never sent: %v", err)
	}
}

func TestMembersAreReadAcrossAnElection(t *testing.T) {
	t.Parallel()
	leader, others := roles(t, startAll(t, configs(t, 3)))
	must(t, leader.Close())
	if members, err := others[0].CurrentMembers(patient(t)); err != nil || len(members) != 3 {
		t.Fatalf("%v, %v", members, err)
	}
}

func TestMoveLeadership(t *testing.T) {
	t.Parallel()
	leader, _ := roles(t, startAll(t, configs(t, 3)))
	var h Health
	eventually(t, "another leader", func() bool {
		err := leader.MoveLeadership(patient(t))
		h = leader.Health()
		return err == nil && h.Leader != noNode
	})
	if h.Leader == leader.cfg.NodeID || !slices.Equal(h.Voters, []int32{1, 2, 3}) {
		t.Fatalf("%+v", h)
	}
}

func TestMemberFarBehindCatchesUp(t *testing.T) {
	t.Parallel()
	all := configs(t, 3)
	for i := range all {
		all[i].keep = 50
	}
	leader, others := roles(t, startAll(t, all))
	must(t, others[0].Close())
	for i := range 400 {
		set(t, leader, "k", fmt.Sprint(i))
	}
	expect(t, start(t, others[0].cfg), "k", "399")
}

func TestReplacedMemberJoinsAndTheOldOneStops(t *testing.T) {
	t.Parallel()
	all := configs(t, 3)
	stores := startAll(t, all)
	set(t, stores[2], "k", "1")
	must(t, stores[2].Close())
	fresh := all[2]
	fresh.Dir, fresh.Member = t.TempDir(), 77
	if _, err := Open(t.Context(), fresh); !errors.Is(err, ErrJoin) {
		t.Fatalf("joining as a member that nobody added: %v", err)
	}
	must(t, os.RemoveAll(fresh.Dir))
	for _, s := range stores[:2] {
		_, err := s.Admit(patient(t), 3, fresh.Peers[3], 77)
		must(t, err)
	}
	old := start(t, all[2])
	<-old.Failed()
	if !strings.Contains(old.Err().Error(), "was replaced") {
		t.Fatal(old.Err())
	}
	must(t, old.Close())

	joined := start(t, fresh)
	expect(t, joined, "k", "1")
	must(t, stores[0].Close())
	set(t, joined, "k", "2")
	expect(t, stores[1], "k", "2")

	// A member that has joined has a second kind of peer in its transport.
	eventually(t, "node 1 is absent", func() bool { return contactOf(joined, 1).shut })
	shut := contactOf(joined, 1).asked
	eventually(t, "it is asked again", func() bool { return contactOf(joined, 1).asked > shut+joined.cfg.Election })
	must(t, stores[1].Close())
	expect(t, start(t, all[0]), "k", "2")
	must(t, joined.Close())
	<-joined.Stopped()
}

func TestCorruptMemberStopsAlone(t *testing.T) {
	t.Parallel()
	all := configs(t, 3)
	for i := range all {
		all[i].auditEvery = 50 * time.Millisecond
	}
	stores := startAll(t, all)
	set(t, stores[0], "k", "right")
	tx := stores[0].srv.Backend().BatchTx()
	tx.LockOutsideApply()
	keys, values := tx.UnsafeRange(schema.Key, []byte{0}, []byte{0xff}, 0)
	tx.UnsafePut(schema.Key, keys[0], []byte(strings.Replace(string(values[0]), "right", "wrong", 1)))
	tx.Unlock()
	stores[0].srv.Backend().ForceCommit()
	eventually(t, "the member fails", func() bool { return stores[0].Err() != nil })
	if _, err := stores[0].Barrier(t.Context()); !errors.Is(err, meta.ErrFailed) {
		t.Fatalf("reading from a corrupt member: %v", err)
	}
	must(t, stores[0].Close())
	set(t, stores[1], "other", "v")
	expect(t, stores[2], "k", "right")
}

func TestPortNeedsTheSecret(t *testing.T) {
	c := configs(t, 1)[0]
	start(t, c)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(c.TLS.CA)
	for name, own := range map[string]TLS{"same": c.TLS, "other": tlsOf(t, peer.NewSecret()), "none": {}} {
		config := &tls.Config{RootCAs: roots, ServerName: c.TLS.ServerName}
		if cert, err := tls.X509KeyPair(own.Cert, own.Key); err == nil {
			config.Certificates = []tls.Certificate{cert}
		}
		client := http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
		response, err := client.Get(urlOf(c.Peers[1]) + "/members")
		if err == nil {
			must(t, response.Body.Close())
		}
		if (err == nil) != (name == "same") {
			t.Errorf("secret %s: %v", name, err)
		}
	}
}
