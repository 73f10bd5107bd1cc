package etcdmeta

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"sekali/internal/cluster/metacheck"
	"sekali/internal/testkit/slow"
	"sekali/meta"
)

// setUnsealed writes as a version without seals does.
func setUnsealed(t *testing.T, s *Store, key, value string) {
	t.Helper()
	_, err := s.srv.Txn(patient(t), &pb.TxnRequest{Success: []*pb.RequestOp{
		put([]byte(keyPrefix+key), []byte(value)), put([]byte(slotPrefix+"9/1"), []byte("token")),
	}})
	must(t, err)
	snapshot(t, s)
}

// spoil changes "right" to "wrong" in a stopped member's database.
func spoil(t *testing.T, c Config) {
	t.Helper()
	name := datadir.ToBackendFileName(c.Dir)
	data, err := os.ReadFile(name)
	must(t, err)
	must(t, os.WriteFile(name, bytes.ReplaceAll(data, []byte("right"), []byte("wrong")), 0o600))
}

// alterFirst changes the oldest record under a running member.
func alterFirst(t *testing.T, s *Store, change func(*mvccpb.KeyValue)) {
	t.Helper()
	snapshot(t, s)
	defer s.Flush()
	tx := s.srv.Backend().BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	keys, values := tx.UnsafeRange(schema.Key, []byte{0}, []byte{0xff}, 1)
	var kv mvccpb.KeyValue
	must(t, proto.Unmarshal(values[0], &kv))
	change(&kv)
	value, err := proto.Marshal(&kv)
	must(t, err)
	tx.UnsafePut(schema.Key, bytes.Clone(keys[0]), value)
}

func wantDamage(t *testing.T, err error) {
	t.Helper()
	if _, ok := errors.AsType[*metacheck.Damage](err); !ok {
		t.Fatalf("got %v, want damage", err)
	}
}

func TestSingleVoterSealsOlderValuesAndSealsAgainAfterCompaction(t *testing.T) {
	t.Parallel()
	c := configs(t, 1)[0]
	c.keep = 10
	s := start(t, c)
	must(t, s.Verify(patient(t)))
	setUnsealed(t, s, "k", "right")
	for range 40 {
		setUnsealed(t, s, "other", "v")
	}
	eventually(t, "a seal above the last compaction", func() bool {
		return s.srv.KV().FirstRev() == s.srv.KV().Rev()-c.keep && !s.unsealed()
	})
	must(t, s.Close())
	spoil(t, c)
	_, err := Open(t.Context(), c)
	wantDamage(t, err)
	_, _, err = Read(c.Dir)
	wantDamage(t, err)
}

// withoutHandshakes has a member respond to every handshake without a verdict, which lets raft hear it.
func withoutHandshakes(s *Store) {
	mux := http.NewServeMux()
	mux.Handle("/", *s.handler.Load())
	mux.HandleFunc(handshakePath, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) })
	s.handler.Store(new(http.Handler(mux)))
}

func TestTwoThatDifferWaitForTheThird(t *testing.T) {
	t.Parallel()
	t.Run("with handshakes", func(t *testing.T) { twoThatDiffer(t, func([]*Store) {}) })
	t.Run("with a quorum", func(t *testing.T) {
		twoThatDiffer(t, func(two []*Store) {
			for _, s := range two {
				withoutHandshakes(s)
			}
			for _, s := range two {
				snapshot(t, s)
				s.differing.Clear()
			}
		})
	})
}

func twoThatDiffer(t *testing.T, prepare func(two []*Store)) {
	t.Parallel()
	all := configs(t, 3)
	stores := startAll(t, all)
	setUnsealed(t, stores[0], "k", "right")
	for _, s := range stores {
		must(t, s.Close())
	}
	spoil(t, all[0])
	two := []*Store{start(t, all[0]), start(t, all[1])}
	prepare(two)
	results := []chan error{make(chan error, 1), make(chan error, 1)}
	for i, s := range two {
		go func() { results[i] <- s.Verify(patient(t)) }()
		eventually(t, "the difference shows", func() bool { return len(s.Differing()) == 1 })
	}
	if len(results[0])+len(results[1]) > 0 {
		t.Fatalf("decided without the third: %d, %d", len(results[0]), len(results[1]))
	}
	start(t, all[2])
	if err := <-results[0]; !errors.Is(err, ErrForked) || !strings.Contains(err.Error(), "no checksums yet") {
		t.Fatalf("the damaged member: %v", err)
	}
	must(t, errors.Join(two[0].Close(), <-results[1])) // a failed member leads until its process stops
}

func TestMemberThatJudgesAConditionDifferentlyShowsNothingMore(t *testing.T) {
	t.Parallel()
	leader, others := roles(t, startAll(t, configs(t, 3)))
	rev := set(t, leader, "k", "1")
	alterFirst(t, others[0], func(kv *mvccpb.KeyValue) { kv.ModRevision++ })
	_, err := leader.Txn(patient(t), []meta.Cond{{Key: "k", Rev: rev}}, []meta.Op{{Key: "k", Value: []byte("2")}})
	must(t, err)
	expect(t, others[1], "k", "2")
	set(t, others[1], "next", "v")
	eventually(t, "the member fails", func() bool { return others[0].Err() != nil })
	wantDamage(t, others[0].Err())
	if _, shown := others[0].Cached(); shown != rev {
		t.Fatalf("it showed revision %d of a history of its own", shown)
	}
	expect(t, leader, "next", "v")
}

func TestDamagedSnapshotStopsItsSender(t *testing.T) {
	t.Parallel()
	leader, others := roles(t, startAll(t, configs(t, 3)))
	must(t, others[0].Close())
	for i := range 400 {
		set(t, leader, "k", fmt.Sprint(i))
	}
	sender := leader
	if leader.Leader() == others[1].cfg.NodeID {
		sender = others[1]
	}
	alterFirst(t, sender, func(kv *mvccpb.KeyValue) { kv.Value = []byte("x") })
	late := start(t, others[0].cfg)
	eventually(t, "the sender fails", func() bool { return sender.Err() != nil || sender.Leader() != sender.cfg.NodeID })
	must(t, sender.Close())
	expect(t, late, "k", "399")
	must(t, late.Close())
	_, err := metacheck.Inspect(late.cfg.Dir)
	must(t, err)
}

// After a kill the database can be ahead of what the log knows to be committed, or behind it.
func TestKilledMemberStartsBesideRunningOnes(t *testing.T) {
	t.Parallel()
	leader, others := roles(t, startAll(t, configs(t, 3)))
	s := others[0]
	for cases := []bool{false, true}; len(cases) > 0; {
		pending, c, term := cases[0], s.cfg, s.srv.Term()
		c.Dir, c.Running = t.TempDir(), map[int32]string{leader.cfg.NodeID: leader.cfg.Listen}
		var file bytes.Buffer
		for i := range 3 {
			if set(t, s, "k", fmt.Sprint(pending, i)); i == 0 || !pending {
				file.Reset()
				copied := s.srv.Backend().Snapshot()
				_, err := copied.WriteTo(&file)
				must(t, errors.Join(err, copied.Close()))
			}
		}
		snapshot(t, s)
		must(t, os.CopyFS(c.Dir, os.DirFS(s.cfg.Dir)))
		must(t, errors.Join(s.Close(), os.WriteFile(datadir.ToBackendFileName(c.Dir), file.Bytes(), 0o600)))
		if snapshot(t, leader); leader.srv.Term() != term {
			// An election adds an entry. If the member acknowledged it after the copy, the copy is no state of a kill.
			s = start(t, s.cfg)
			continue
		}
		cases = cases[1:]
		if s = start(t, c); s.files.Pending != pending {
			t.Errorf("pending entries: %v, want %v", s.files.Pending, pending)
		}
		expect(t, s, "k", fmt.Sprint(pending, 2))
	}
}

func TestDatabaseThatHasLostItsLastWriteIsRejected(t *testing.T) {
	t.Parallel()
	c := configs(t, 1)[0]
	s := start(t, c)
	set(t, s, "k", "1")
	for _, absent := range []string{"k", "other", "other"} { // rejected, applied, rejected
		_, err := s.Txn(patient(t), []meta.Cond{{Key: absent}}, []meta.Op{{Key: "k"}, {Key: "other", Value: []byte("v")}})
		must(t, err)
	}
	must(t, s.Close())
	_, err := metacheck.Inspect(c.Dir)
	must(t, err)
	db, err := bolt.Open(datadir.ToBackendFileName(c.Dir), 0o600, nil)
	must(t, err)
	must(t, errors.Join(db.Update(func(tx *bolt.Tx) (err error) {
		for range 3 { // two keys and the slot
			last, _ := tx.Bucket(schema.Key.Name()).Cursor().Last()
			err = errors.Join(err, tx.Bucket(schema.Key.Name()).Delete(last))
		}
		return err
	}), db.Close()))
	_, err = metacheck.Inspect(c.Dir)
	if wantDamage(t, err); !strings.Contains(err.Error(), "lost the writes") {
		t.Error(err)
	}
}

func TestDatabaseInMidWriteIsNoDamage(t *testing.T) {
	t.Parallel()
	all := configs(t, 3)
	for i := range all {
		all[i].keep = 20
	}
	stores := startAll(t, all)
	var writers sync.WaitGroup
	var files [6][20]bytes.Buffer
	for w := range files {
		writers.Go(func() {
			for i := range files[w] {
				s, key := stores[w%3], fmt.Sprint(i%2)
				state, _ := s.Cached()
				it, _ := state.Get(key)
				_, err := s.Txn(patient(t), []meta.Cond{{Key: key, Rev: it.Rev}},
					[]meta.Op{{Key: key, Value: []byte("v")}, {Key: fmt.Sprint(1 - i%2 + w/3*2)}})
				copied := stores[0].srv.Backend().Snapshot()
				_, unread := copied.WriteTo(&files[w][i])
				if err := errors.Join(err, unread, copied.Close()); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	must(t, stores[0].Close())
	for w := range files {
		for i := range files[w] {
			must(t, os.WriteFile(datadir.ToBackendFileName(all[0].Dir), files[w][i].Bytes(), 0o600))
			_, err := metacheck.Inspect(all[0].Dir)
			must(t, err)
		}
	}
}

func TestShortageIsNoDamage(t *testing.T) {
	s := &Store{cfg: Config{Dir: "/data/sekali.quorum"}}
	for errno, want := range map[syscall.Errno]string{
		syscall.ENOSPC: "free some space", syscall.EMFILE: "limit on open files", syscall.ENFILE: "limit on open files",
	} {
		text := s.damaged(errors.New("failed to save error=" + errno.Error())).Error()
		if !strings.Contains(text, want) || strings.Contains(text, "aside") {
			t.Errorf("%v: %s", errno, text)
		}
	}
}

// Each flipped bit and each cut is either rejected, or changes nothing that the member would show or count votes by.
// The exception is an earlier state of the same history, which takes the log to notice.
func TestNoFlippedBitChangesTheContent(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	c := configs(t, 1)[0]
	s := start(t, c)
	for i := range 24 {
		_, err := s.Txn(patient(t), nil, []meta.Op{
			{Key: fmt.Sprint("topic/", i%16), Value: bytes.Repeat([]byte{'v'}, 4*i)}, {Key: fmt.Sprint("topic/", i%16-9)},
		})
		must(t, err)
	}
	_, err := s.srv.Compact(patient(t), &pb.CompactionRequest{Revision: 12, Physical: true})
	must(t, err)
	var file bytes.Buffer
	copied := s.srv.Backend().Snapshot()
	_, err = copied.WriteTo(&file)
	must(t, errors.Join(err, copied.Close()))
	data, member := file.Bytes(), uint64(s.srv.MemberID())
	want, err := metacheck.ReadDatabase(data, member)
	must(t, err)
	for at := range data {
		if _, err := metacheck.ReadDatabase(data[:at], member); err == nil {
			t.Fatalf("accepted %d of %d bytes", at, len(data))
		}
		if len(bytes.Trim(data[max(at-16, 0):at+1], "\x00")) == 0 {
			continue // the unused end of a page
		}
		for bit := range 8 {
			if bit != at%7 && os.Getenv("SEKALI_SIZE") != "full" {
				continue
			}
			data[at] ^= 1 << bit
			got, err := metacheck.ReadDatabase(data, member)
			if err == nil && (!want.Continues(got.Claim()) ||
				metacheck.SumMembers(got.Members) != metacheck.SumMembers(want.Members)) {
				t.Errorf("byte %d, bit %d: accepted other content near %q", at, bit, data[max(at-20, 0):at+1])
			}
			data[at] ^= 1 << bit
		}
	}
}

func TestShownRevisionIsInTheDatabaseFile(t *testing.T) {
	t.Parallel()
	c := configs(t, 1)[0]
	s := start(t, c)
	for i := range 5 {
		value := fmt.Sprint("shown-", i)
		set(t, s, "k", value)
		expect(t, s, "k", value)
		data, err := os.ReadFile(datadir.ToBackendFileName(c.Dir))
		if must(t, err); !bytes.Contains(data, []byte(value)) {
			t.Fatalf("the file lacks %q", value)
		}
	}
}
