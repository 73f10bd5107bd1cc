package etcdmeta

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"expvar"
	"io"
	"net/http"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"sekali/internal/cluster/metacheck"
)

// guard adds comparisons to etcd's port, and keeps from etcd a snapshot that would spoil this member.
func (s *Store) guard(etcd http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := s.screen(r)
		switch {
		case err != nil:
		case r.URL.Path == comparePath:
			err = s.serve(w, r, s.respond)
		case r.URL.Path == handshakePath:
			err = s.serve(w, r, s.gate.respond)
		case r.URL.Path == rafthttp.RaftSnapshotPrefix:
			err = s.checkSnapshot(w, r)
			if err == nil {
				etcd.ServeHTTP(w, r)
			}
		default:
			etcd.ServeHTTP(w, r)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
}

// serve reads a question and writes its response.
func (s *Store) serve(
	w http.ResponseWriter, request *http.Request, respond func(context.Context, question) (response, error),
) error {
	var q question
	if err := json.NewDecoder(io.LimitReader(request.Body, questionBytesMax)).Decode(&q); err != nil {
		return err
	}

	ctx, leave, err := s.enter(request.Context())
	if err != nil {
		return err
	}
	defer leave()

	if q.Cluster != uint64(s.srv.Cluster().ID()) || q.Rev < 1 {
		return errors.New("this member is not of that cluster")
	}
	r, err := respond(ctx, q)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(r)
}

// respond answers a comparison. It catches up with a quorum first, so that a claim from further on proves a difference.
func (s *Store) respond(ctx context.Context, q question) (r response, err error) {
	if s.Leader() == noNode {
		return r, errors.New("this member has no quorum")
	}
	if q.Rejected {
		s.checkFile()
	}

	r.Rev, err = s.boundedBarrier(ctx)
	if err != nil {
		return r, err
	}
	r.Verdict = s.judge(ctx, q.Claim, r.Rev)
	r.Acknowledged = s.acknowledged(q.Member)
	s.note(q.Node, r.Verdict)
	return r, nil
}

// judge looks a claim up. latest includes all that was committed when the claim was made.
func (s *Store) judge(ctx context.Context, c metacheck.Claim, latest int64) verdict {
	if c.Rev > latest {
		return differs
	}

	digest, known := s.cache.digestAt(revOf(c.Rev))
	if !known {
		var err error
		digest, err = s.list(ctx, c.Rev, nil)
		if err != nil {
			// The revision may be compacted. The hidden keys can still show another history, but no agreement.
			if hidden, err := s.hidden(ctx, latest); err == nil && c.Lacks(hidden) {
				return differs
			}
			return ""
		}
	}

	if digest != c.Digest {
		return differs
	}
	return agrees
}

func (s *Store) hidden(ctx context.Context, rev int64) ([]*mvccpb.KeyValue, error) {
	got, err := s.srv.KV().Range(ctx, []byte(keyEnd), []byte(slotEnd), mvcc.RangeOptions{Rev: rev})
	if err != nil {
		return nil, err
	}
	return got.KVs, nil
}

func (s *Store) claim(ctx context.Context) (metacheck.Claim, error) {
	v := s.cache.now.Load()
	hidden, err := s.hidden(ctx, etcdRev(v.rev))
	return metacheck.NewClaim(etcdRev(v.rev), v.digest, hidden), err
}

// checkSnapshot reads the request, which is a raft message with its length and then the sender's database.
func (s *Store) checkSnapshot(w http.ResponseWriter, r *http.Request) error {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 16*max(s.cfg.Quota, DefaultQuota)))
	if err != nil {
		return err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	sender, err := types.IDFromString(r.Header.Get("X-Server-From"))
	if err != nil || len(body) < 8 || binary.BigEndian.Uint64(body) > uint64(len(body)-8) {
		return errors.New("malformed snapshot")
	}

	ctx, leave, err := s.enter(r.Context())
	if err != nil {
		return err
	}
	defer leave()
	own, err := s.claim(ctx)
	if err != nil {
		return err
	}

	d, err := metacheck.ReadDatabase(body[8+binary.BigEndian.Uint64(body):], uint64(sender))
	if err == nil && (d.Applied <= s.srv.AppliedIndex() || d.Continues(own)) { // raft drops one that is not ahead
		s.rejected.Store(0)
		return nil
	}

	if err == nil {
		err = errors.New("it does not continue this member's history")
	}
	if s.rejected.Swap(uint64(sender)) != uint64(sender) {
		s.cfg.Log.Error("rejected the database that etcd's leader has sent", "leader", s.Leader(), "err", err)
	}
	nudge(s.suspect)
	s.sleep(ctx, s.cfg.Election) // the leader sends it again at once
	return err
}

// checkFile fails the member if the database that it would send to another is damaged, be it only in its history.
func (s *Store) checkFile() {
	if s.Leader() != s.cfg.NodeID { // only a leader sends its database, and only a follower's can be replaced meanwhile
		return
	}

	var file bytes.Buffer
	snapshot := s.srv.Backend().Snapshot()
	_, err := snapshot.WriteTo(&file)
	if errors.Join(err, snapshot.Close()) != nil {
		return
	}
	if _, err := metacheck.ReadDatabase(file.Bytes(), uint64(s.srv.MemberID())); err != nil {
		s.fail(s.damaged(s.altered()))
	}
}

// published guards the one place where etcd shows raft's status: a variable of the process, which belongs to the member
// that started last. Reading it blocks for good once that member has failed.
var published struct {
	sync.Mutex
	owner *Store
}

// publish is called before a member starts.
func (s *Store) publish() {
	published.Lock()
	defer published.Unlock()
	published.owner = s
}

// acknowledged is the last raft entry that a member has acknowledged to this one as its leader; 0 if it is not known.
func (s *Store) acknowledged(member uint64) uint64 {
	published.Lock()
	defer published.Unlock()

	variable := expvar.Get("raft.status")
	if published.owner != s || variable == nil || s.Leader() != s.cfg.NodeID {
		return 0
	}

	var status struct {
		ID       string
		Progress map[string]struct{ Match uint64 }
	}
	if json.Unmarshal([]byte(variable.String()), &status) != nil || status.ID != s.srv.MemberID().String() {
		return 0
	}
	return status.Progress[types.ID(member).String()].Match
}

// Position is how far the member has come at least.
func (s *Store) Position() (p metacheck.Position) {
	if s.files != nil {
		p = s.files.Position
	}
	p.Reach(metacheck.Entry{Term: s.srv.Term(), Index: s.srv.AppliedIndex()})
	return p
}
