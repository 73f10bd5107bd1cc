package etcdmeta

import (
	"context"
	"testing"
	"time"

	"sekali/internal/cluster/peer"
	"sekali/internal/testkit"
	"sekali/internal/testkit/porttest"
	"sekali/meta"
)

var secret = peer.NewSecret()

func tlsOf(t *testing.T, secret string) TLS {
	t.Helper()
	keys, err := peer.Derive([]byte(secret))
	must(t, err)
	ca, cert, key, err := keys.PEM()
	must(t, err)
	return TLS{CA: ca, Cert: cert, Key: key, ServerName: peer.ServerName}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// configs describes a new cluster of n members on loopback.
func configs(t *testing.T, n int) []Config {
	t.Helper()
	peers, all := map[int32]string{}, make([]Config, n)
	for i, addr := range porttest.Peers(t, n) {
		peers[int32(i+1)] = addr
	}
	for i := range all {
		all[i] = Config{
			Dir: t.TempDir(), NodeID: int32(i + 1), Peers: peers, Token: t.Name(),
			TLS: tlsOf(t, secret), noFlush: true,
			Heartbeat: 20 * time.Millisecond, Election: 200 * time.Millisecond,
		}
	}
	if n == 1 {
		all[0].Heartbeat, all[0].Election = time.Millisecond, 5*time.Millisecond
	}
	return all
}

func start(t *testing.T, c Config) *Store {
	t.Helper()
	s, err := Open(t.Context(), c)
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

// startAll returns when every member has a quorum.
func startAll(t *testing.T, all []Config) []*Store {
	t.Helper()
	var stores []*Store
	for _, c := range all {
		stores = append(stores, start(t, c))
	}
	for _, s := range stores {
		snapshot(t, s)
	}
	return stores
}

// patient bounds a wait that would otherwise hang a failing test.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func snapshot(t *testing.T, s *Store) (*meta.State, meta.Rev) {
	t.Helper()
	state, rev, err := s.Snapshot(patient(t))
	must(t, err)
	return state, rev
}

func set(t *testing.T, s *Store, key, value string) meta.Rev {
	t.Helper()
	out, err := s.Txn(patient(t), nil, []meta.Op{{Key: key, Value: []byte(value)}})
	must(t, err)
	return out.Rev
}

func expect(t *testing.T, s *Store, key, value string) {
	t.Helper()
	state, _ := snapshot(t, s)
	if it, _ := state.Get(key); string(it.Value) != value {
		t.Fatalf("node %d has %s=%q, want %q", s.cfg.NodeID, key, it.Value, value)
	}
}

var eventually = testkit.Eventually

// roles returns the leader and the others.
func roles(t *testing.T, stores []*Store) (leader *Store, others []*Store) {
	t.Helper()
	var id int32
	eventually(t, "a leader", func() bool { id = stores[0].Leader(); return id != noNode })
	for _, s := range stores {
		if s.cfg.NodeID != id {
			others = append(others, s)
		}
	}
	return stores[id-1], others
}
