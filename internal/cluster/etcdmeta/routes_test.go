package etcdmeta

import (
	"bytes"
	"encoding/binary"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	etcdversion "go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"sekali/meta"
)

func TestRaftHearsAMemberOnlyFromItsAddress(t *testing.T) {
	t.Parallel()
	all := configs(t, 3)
	var moved atomic.Bool
	all[0].Route = func(_ *meta.State, node int32) string {
		if node == 3 && moved.Load() {
			return nowhere
		}
		return ""
	}
	s := start(t, all[0])
	members := s.Members()
	post := func(to Member) (status int) {
		const heartbeatResponse = 9 // fields 1 to 3 of a raft message are its type, receiver and sender
		body := binary.AppendUvarint([]byte{1 << 3, heartbeatResponse, 2 << 3}, to.ID)
		body = binary.AppendUvarint(append(body, 3<<3), members[2].ID)
		r, w := httptest.NewRequest(http.MethodPost, rafthttp.RaftPrefix, bytes.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("X-Server-From", types.ID(members[2].ID).String())
		r.Header.Set("X-Server-Version", etcdversion.Version)
		r.Header.Set("X-Etcd-Cluster-ID", s.srv.Cluster().ID().String())
		r.Header.Set("X-PeerURLs", urlOf(members[2].Addr))
		defer func() {
			if recover() != nil { // how etcd closes a connection
				status = w.Code
			}
		}()
		(*s.handler.Load()).ServeHTTP(w, r)
		return w.Code
	}
	if got := post(members[0]); got != http.StatusNoContent {
		t.Errorf("from its address: status %d", got)
	}
	// This happens when members swap their addresses. The sender would take a 403 for its own removal, and stop.
	if got := post(members[1]); got < http.StatusInternalServerError {
		t.Errorf("for another member: status %d", got)
	}
	moved.Store(true)
	if got := post(members[0]); got != http.StatusServiceUnavailable {
		t.Errorf("from its former address: status %d", got)
	}
}
