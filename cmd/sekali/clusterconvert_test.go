package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"sekali/internal/broker"
	"sekali/internal/cli/config"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/convert"
	"sekali/internal/cluster/peer/peertest"
	"sekali/internal/storage/store"
	"sekali/internal/testkit"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/meta"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const initPeer = "127.0.0.1:9192"

// memNode is a data directory in memory. Nothing is at its path on the machine's disk.
type memNode struct {
	t   *testing.T
	fs  *vfs.Mem
	dir string
}

// sampleInMemory is the sample of format 1 with a user, an ACL and a setting of the node, as a kill leaves it.
func sampleInMemory(t *testing.T) *memNode {
	source := t.TempDir()
	ok(t, unpack(sampleFile(1), source))
	n := &memNode{t, vfs.NewMem(), filepath.Join(t.TempDir(), "data")}
	ok(t, fs.WalkDir(os.DirFS(source), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return errors.Join(err, vfs.MkdirAllSync(n.fs, filepath.Join(n.dir, name), 0o700))
		}
		data, err := os.ReadFile(filepath.Join(source, name))
		return errors.Join(err, vfs.WriteFileAtomic(n.fs, filepath.Join(n.dir, filepath.Dir(name)), e.Name(), data))
	}))
	n.serve(nil, func(x *tools) {
		if code, _, errs := command("a long password\n", "user", "set", "alice", "-b", x.d.addr); code != exitOK {
			t.Fatal(errs)
		}
		x.must("acl", "add", "--principal", "User:alice", "--operation", "read", "--topic", "bank")
		set := kmsg.NewPtrIncrementalAlterConfigsRequest()
		set.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "message.max.bytes", Value: new("654321")}},
		}}
		ok(t, kerr.ErrorForCode(tell[*kmsg.IncrementalAlterConfigsResponse](x, set).Resources[0].ErrorCode))
	})
	ok(t, errors.Join(n.fs.Remove(filepath.Join(n.dir, store.CleanFile)), n.fs.SyncDir(n.dir)))
	return n
}

func (n *memNode) clone() *memNode {
	c := &memNode{n.t, vfs.NewMem(), n.dir}
	var copyDir func(dir string)
	copyDir = func(dir string) {
		ok(n.t, vfs.MkdirAllSync(c.fs, dir, 0o700))
		names, err := n.fs.ReadDir(dir)
		ok(n.t, err)
		for _, name := range names {
			if info, _ := n.fs.Stat(filepath.Join(dir, name)); info.IsDir {
				copyDir(filepath.Join(dir, name))
			} else if name != store.ReserveFile {
				data, err := vfs.ReadFile(n.fs, filepath.Join(dir, name))
				ok(n.t, errors.Join(err, vfs.WriteFileAtomic(c.fs, dir, name, data)))
			}
		}
	}
	copyDir(n.dir)
	return c
}

func (n *memNode) config(files vfs.FS) broker.Config {
	values, err := pairs(append([]string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS", "listeners=PLAINTEXT://127.0.0.1:0", "sekali.admin=none"}, sampleSettings...))
	ok(n.t, err)
	conf, err := config.Resolve(config.Layer{Values: values})
	ok(n.t, err)
	conf.Log, conf.Store.FS, conf.Store.Dir, conf.Store.Clock = slog.New(slog.DiscardHandler), files, n.dir, clock.Real()
	conf.Store.Scrub.Rate = 1
	return conf.Config
}

func (n *memNode) serve(c *broker.Cluster, use func(*tools)) {
	n.t.Helper()
	conf := n.config(n.fs)
	conf.Cluster = c
	server, err := broker.Open(n.t.Context(), conf)
	ok(n.t, err)
	served := make(chan error, 1)
	go func() { served <- server.Serve() }()
	defer func() { ok(n.t, errors.Join(server.Shutdown(n.t.Context()), <-served)) }()
	use(&tools{n.t, &daemon{addr: server.Addrs()[0].String(), log: &testkit.Log{}}})
}

// serveFirst is the first start after init, with a local store in place of etcd.
func (n *memNode) serveFirst(use func(*tools)) {
	n.t.Helper()
	single, closer, err := meta.Open(n.dir, n.fs, clock.Real())
	ok(n.t, err)
	state, _, err := single.Snapshot(n.t.Context())
	ok(n.t, errors.Join(err, closer.Close()))
	shared, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
	ok(n.t, err)
	defer func() { ok(n.t, closer.Close()) }()
	_, err = shared.Txn(n.t.Context(), nil, cluster.Adopt(state, 1, cluster.Member{ID: 1, Peer: initPeer}))
	ok(n.t, err)
	record, err := vfs.ReadFile(n.fs, filepath.Join(n.dir, store.ClusterFile))
	record = bytes.Replace(record, []byte("importing"), []byte("member"), 1)
	ok(n.t, errors.Join(err, vfs.WriteFileAtomic(n.fs, n.dir, store.ClusterFile, record)))
	network := peertest.New(clock.Real())
	defer network.Close()
	n.serve(&broker.Cluster{NodeID: 1, Nodes: []string{initPeer}, Meta: shared, Net: network.Start(1)}, use)
}

func (n *memNode) clustered() bool {
	is, err := store.IsClusterNode(n.fs, n.dir)
	ok(n.t, err)
	return is
}

// atEveryChange runs a command on copies of the directory, with a power failure before each change of a file in turn.
// It calls check once for each different content that this leaves.
func (n *memNode) atEveryChange(run func(store.Config) error, check func(*memNode)) (changes int64) {
	seen := map[string]bool{}
	for at, crashed := int64(1), true; crashed; at++ {
		for _, kept := range []int{0, 100} {
			c, count := n.clone(), new(atomic.Int64)
			files, after := vfs.Inject(c.fs), make(chan *vfs.Mem, 1)
			for _, op := range []string{"writeat", "writevat", "truncate", "datasync", "rename", "remove", "syncdir"} {
				files.Add(vfs.Rule{Op: op, Do: func() {
					if count.Add(1) == at {
						after <- c.fs.Crash(vfs.CrashPlan{KeepUnsynced: kept})
					}
				}})
			}
			err := run(n.config(files).Store)
			if crashed, changes = len(after) > 0, at; crashed {
				c = &memNode{n.t, <-after, n.dir}
			} else {
				ok(n.t, err)
			}
			if shape := c.shape(); !seen[shape] {
				seen[shape] = true
				check(c)
			}
			if n.t.Failed() {
				n.t.Fatalf("after a crash at change %d that keeps %d%% of what was not flushed", at, kept)
			}
		}
	}
	return changes
}

// shape is the files at the top of the directory with their content, but for those that differ from run to run.
func (n *memNode) shape() (text string) {
	names, err := n.fs.ReadDir(n.dir)
	ok(n.t, err)
	for _, name := range names {
		data, _ := vfs.ReadFile(n.fs, filepath.Join(n.dir, name)) // a directory counts by its name
		if data = bytes.TrimRight(data, "\x00"); name == store.FormatFile {
			text += string(data)
		}
		text += fmt.Sprintln(name, len(data))
	}
	return text
}

// hasSample checks what sampleInMemory has stored, other than transactions.
func hasSample(x *tools) {
	x.t.Helper()
	until(x.t, func() error {
		find := kmsg.NewPtrOffsetFetchRequest()
		find.Version, find.Group = 5, "readers"
		return kerr.ErrorForCode(tell[*kmsg.OffsetFetchResponse](x, find).ErrorCode)
	})
	if at := x.offset(); at != 20 {
		x.t.Errorf("the group is at %d", at)
	}
	retried, next := x.write("orders", "", samplePID, 0, 38, 2), x.write("orders", "", samplePID, 0, 40, 1)
	if retried != 38 || next != 40 {
		x.t.Errorf("a retry is at offset %d and the next record at %d", retried, next)
	}
	users := tell[*kmsg.DescribeUserSCRAMCredentialsResponse](x, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest())
	if len(users.Results) != 1 || users.Results[0].User != "alice" {
		x.t.Errorf("users %+v", users)
	}
	all := &kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1, Version: 1}
	if acls := tell[*kmsg.DescribeACLsResponse](x, all).Resources; len(acls) != 1 || acls[0].ResourceName != "bank" {
		x.t.Errorf("ACLs %+v", acls)
	}
	setting := &kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", ConfigNames: []string{"message.max.bytes"}}}}
	if got := tell[*kmsg.DescribeConfigsResponse](x, setting).Resources[0].Configs[0].Value; *got != "654321" {
		x.t.Errorf("the node's setting is %s", *got)
	}
}

// commitsSample lets the producer of the open transaction go on.
func commitsSample(x *tools) {
	x.t.Helper()
	hasSample(x)
	var open kmsg.DescribeTransactionsResponseTransactionState
	until(x.t, func() error {
		ask := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"open"}}
		open = tell[*kmsg.DescribeTransactionsResponse](x, ask).TransactionStates[0]
		return kerr.ErrorForCode(open.ErrorCode)
	})
	if at := x.write("bank", "open", open.ProducerID, open.ProducerEpoch, 2, 1); open.State != "Ongoing" || at != 8 {
		x.t.Errorf("the transaction is %s and goes on at offset %d", open.State, at)
	}
	x.end("open", open.ProducerID, open.ProducerEpoch, true)
	until(x.t, func() error {
		if at := x.offset(); at != 22 {
			return fmt.Errorf("after the commit the group is at %d", at)
		}
		return nil
	})
}

func TestAConvertedNodeStillReportsItsDamage(t *testing.T) {
	t.Parallel()
	n := &memNode{t, vfs.NewMem(), filepath.Join(t.TempDir(), "data")}
	n.serve(nil, func(x *tools) {
		x.must("topic", "create", "a", "-p", "1") // it comes first in a scrub, and takes hours at the rate of config
		x.must("topic", "create", "t", "-p", "1")
		for _, topic := range []string{"a", "t", "t", "t", "t"} {
			if code, _, errs := command(strings.Repeat("v", 10_000)+"\n", "produce", topic, "-b", x.d.addr); code != exitOK {
				t.Fatal(errs)
			}
		}
	})

	const segment = "00000000000000000000.log"
	partition := filepath.Join(n.dir, "t-0")
	content, err := vfs.ReadFile(n.fs, filepath.Join(partition, segment))
	ok(t, err)
	content[500] ^= 1
	ok(t, vfs.WriteFileAtomic(n.fs, partition, segment, content))

	n.serve(nil, func(x *tools) {
		fetch := rawclient.Fetch(12, "t", 0, 0)
		if code := tell[*kmsg.FetchResponse](x, fetch).Topics[0].Partitions[0].ErrorCode; code == 0 {
			t.Fatal("the damaged batch is served")
		}
	})
	_, _, err = convert.Init(t.Context(), n.config(n.fs).Store, 0, initPeer, "")
	ok(t, err)

	n.serveFirst(func(x *tools) {
		testkit.Eventually(t, "the damage in the status", func() bool {
			_, out, _ := command("", "cluster", "status", "-b", x.d.addr)
			return strings.Contains(out, "t-0") && strings.Contains(out, "damaged")
		})
	})
}

func TestInitSurvivesACrashAtEveryFileChange(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	initialize := func(c store.Config) error {
		_, _, err := convert.Init(t.Context(), c, 0, initPeer, "")
		return err
	}
	outcomes := map[bool]int{}
	changes := sampleInMemory(t).atEveryChange(initialize, func(n *memNode) {
		if outcomes[n.clustered()]++; n.clustered() {
			n.clone().serveFirst(commitsSample)
		} else {
			n.clone().serve(nil, commitsSample)
		}
		leftovers := strings.Contains(n.shape(), store.ClusterFile)
		if ok(t, initialize(n.config(n.fs).Store)); leftovers {
			n.serveFirst(commitsSample)
		}
	})
	if outcomes[false] < 5 || outcomes[true] == 0 {
		t.Errorf("%d changes left %d single nodes and %d cluster nodes", changes, outcomes[false], outcomes[true])
	}
}

func TestDetachSurvivesACrashAtEveryFileChange(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	detach := func(c store.Config) error {
		_, err := convert.Detach(t.Context(), c, convert.Options{AcceptLoss: true})
		return err
	}
	sample := sampleInMemory(t)
	_, _, err := convert.Init(t.Context(), sample.config(sample.fs).Store, 0, initPeer, "")
	ok(t, err)
	sample.serveFirst(func(x *tools) { x.must("topic", "create", "later") })
	outcomes := map[bool]int{}
	changes := sample.atEveryChange(detach, func(n *memNode) {
		if outcomes[n.clustered()]++; !n.clustered() {
			n.clone().serve(nil, hasSample)
		}
		ok(t, detach(n.config(n.fs).Store))
		if files := n.shape(); strings.Contains(files, store.ClusterFile) || strings.Contains(files, store.ReplicasFile) ||
			!strings.Contains(files, "sekali-format 1") {
			t.Errorf("left are\n%s", files)
		}
		n.serve(nil, func(x *tools) {
			hasSample(x)
			x.write("later", "", samplePID, 0, 0, 1)
		})
	})
	if outcomes[false] < 2 || outcomes[true] < 2 {
		t.Errorf("%d changes left %d single nodes and %d cluster nodes", changes, outcomes[false], outcomes[true])
	}
}
