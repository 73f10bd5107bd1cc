package etcdmeta

import (
	"context"
	"errors"
	"net"
	"net/http"
	"reflect"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"sekali/internal/cluster/metacheck"
	"sekali/meta"
)

// nowhere is an address at which every connection fails at once, without a lookup.
const nowhere = "127.0.0.1:0"

// router tells etcd's transport where the other members are. etcd changes a stored address only with a quorum, which
// members that have all moved cannot form. It also looks a name up for every message that it cannot deliver.
type router struct {
	s         *Store
	transport *rafthttp.Transport
	diverted  map[uint64]bool // members that were last dialed elsewhere than at their stored address
}

// transportOf reads a field for which etcd has no accessor. The transport's own methods are exported and synchronized.
func transportOf(srv *etcdserver.EtcdServer) (*rafthttp.Transport, error) {
	v := reflect.ValueOf(srv).Elem().FieldByName("r")
	if v.Kind() == reflect.Struct {
		v = v.FieldByName("transport")
	}
	if v.Kind() != reflect.Interface || v.IsNil() || v.Elem().Type() != reflect.TypeFor[*rafthttp.Transport]() {
		return nil, errors.New("etcd: the server of this version has no transport in r.transport")
	}
	return (*rafthttp.Transport)(v.Elem().UnsafePointer()), nil
}

// steer repeats each diversion, since etcd returns to the stored address when it applies a snapshot or an old entry.
func (r *router) steer() {
	for _, m := range r.s.Members() {
		addr := r.s.dialed(m)
		if addr != m.Addr || r.diverted[m.ID] {
			r.transport.UpdatePeer(types.ID(m.ID), []string{urlOf(addr)})
		}
		r.diverted[m.ID] = addr != m.Addr
	}
}

func (r *router) run() {
	for r.s.sleep(r.s.life, r.s.cfg.Election/2) {
		r.steer()
	}
}

// route is where a member is.
func (s *Store) route(m Member) string {
	if addr := s.listed(m.Node); addr != "" {
		return addr
	}
	return m.Addr
}

// dialed is route, or nowhere while that name does not resolve.
func (s *Store) dialed(m Member) string {
	addr := s.route(m)
	if host, _, _ := net.SplitHostPort(addr); s.cfg.Unresolved != nil && s.cfg.Unresolved(host) {
		return nowhere
	}
	return addr
}

// listed is empty where the stored address holds.
func (s *Store) listed(node int32) string {
	if s.cfg.Route == nil {
		return ""
	}
	state, _ := s.Cached()
	return s.cfg.Route(state, node)
}

// screen keeps from raft a copy of a member's files that runs at a former address, and one that the gate shuts out.
func (s *Store) screen(r *http.Request) error {
	id, _ := types.IDFromString(r.Header.Get("X-Server-From")) // 0: no request of raft
	if m := s.srv.Cluster().Member(id); m != nil {
		if addr := s.listed(nodeOf(m)); addr != "" && r.Header.Get("X-PeerURLs") != urlOf(addr) {
			return errors.New("that member is at " + addr)
		}
	}
	if r.Method == http.MethodPost && !s.gate.admits(uint64(id)) {
		return errors.New("that member needs a handshake")
	}
	return nil
}

// Misplaced returns the members whose stored address is not that of Config.Route.
func (s *Store) Misplaced() []Member {
	return slices.DeleteFunc(s.Members(), func(m Member) bool { return s.route(m) == m.Addr })
}

// Readdress makes one attempt to store the address of each Misplaced member.
func (s *Store) Readdress(ctx context.Context) error {
	for _, m := range s.Misplaced() {
		addr := s.route(m)
		// Stored addresses must differ, also while two members swap theirs. A leading zero names the same port.
		if slices.ContainsFunc(s.Members(), func(other Member) bool { return other.Addr == addr }) {
			host, port, _ := net.SplitHostPort(addr)
			addr = net.JoinHostPort(host, "0"+port)
		}
		if addr == m.Addr {
			continue
		}

		update := membership.Member{ID: types.ID(m.ID)}
		update.PeerURLs, update.IsLearner = []string{urlOf(addr)}, m.Learner
		err := s.attempt(ctx, func(ctx context.Context) error {
			_, err := s.write(ctx, nil, []meta.Op{{Key: metacheck.MovedKey, Value: []byte("true")}})
			if err == nil {
				_, err = s.srv.UpdateMember(ctx, update)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Removed reports whether a member is known to have been removed.
func (s *Store) Removed(member uint64) bool { return s.srv.IsIDRemoved(member) }

// Fail ends the member for a reason that only its owner can know.
func (s *Store) Fail(err error) { s.fail(err) }
