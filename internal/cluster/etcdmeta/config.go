// Package etcdmeta runs one embedded etcd member and serves it as a meta.MetadataStore.
//
// The member has no client port: the store calls it directly, and its peer port takes mutual TLS. A revision of the
// store is etcd's less one. Every write also puts a hidden key, so revisions are dense and a write that is sent twice
// is applied once. That key's value is the write's seal (see metacheck). Reads and watches are served from a cache that
// follows the member.
//
// The member is etcd's server without the embed package, which would link gateways and exporters that nothing uses.
// etcd's metrics stay in Prometheus's default registry, which the daemon does not serve.
//
// # When the member is verified
//
// These checks keep R17. The simulator runs no etcd, so they are tested with real members and damaged files, here and
// in package bootstrap.
//
//   - Before the member starts: The node verifies the database's pages, every seal, the list of members and the Raft
//     log. The database must be at a position within that log, and contain the log's writes up to there. The node also
//     asks the members that have a leader whether they share its history.
//   - Before an election at a start: Package bootstrap holds a member back (holdback.go) while voters do not respond,
//     and longer if its disk may have lost writes. Of those that lack a committed entry, only as many start as a
//     majority needs, so that they cannot outvote a member that has the entry.
//   - Before raft hears a member, after a start or an absence, and every few seconds: The two compare their digests
//     (handshake.go).
//   - Before the store opens: A majority of the voters must have the same digest.
//   - At each write: The writer's digest is compared with this member's. The database is flushed before the node acts
//     on the write.
//   - When digests differ, and once a minute: The database is compared with memory, and the digest with all members.
//   - When etcd's leader sends its database: The receiver verifies the file, and checks that it continues the
//     receiver's own history. A sender whose file is damaged exits.
package etcdmeta

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math"
	"net/netip"
	"net/url"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/features"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"

	"sekali/internal/clock"
	"sekali/internal/cluster/metacheck"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Defaults of Config.
const (
	DefaultHeartbeat = 50 * time.Millisecond
	DefaultElection  = 500 * time.Millisecond
	DefaultQuota     = 256 << 20
)

const (
	// revisionsKept is how much history compaction leaves, and how many changes are kept for watchers.
	revisionsKept = 10_000
	// historyBytesMax compacts sooner: etcd maps its whole file, so history is resident memory.
	historyBytesMax = 8 << 20
	// watchBytesMax bounds the changes kept for watchers.
	watchBytesMax = 4 << 20
	// txnBytesMax bounds the keys and values of one transaction.
	txnBytesMax = 64 << 20
)

// TLS is the PEM material of the peer port. Every member's certificate is valid for ServerName.
type TLS struct {
	CA, Cert, Key []byte
	ServerName    string
}

// Config describes one member.
type Config struct {
	Dir    string
	NodeID int32
	Peers  map[int32]string // host:port by node id: exactly the members there are, if Dir has none yet
	Listen string           // empty: the member's own entry in Peers
	TLS    TLS

	// Without a member in Dir, Open joins as Member, which Admit has added. If that is 0 it founds the cluster
	// named by Token, as the other members do.
	Token  string
	Member uint64
	// Created, if set, is called when a founder's files are durable and before it sends its first message. Until it
	// has returned, Dir may be removed and the member founded again.
	Created func() error
	// Files is what metacheck.Inspect has found in Dir; nil: Open inspects it.
	Files *metacheck.Files
	// Running has the addresses of the other members that know a leader, by node. See Consult.
	Running map[int32]string
	// Route, if set, returns where a node's member is, given what this one has applied. Empty: where etcd has it.
	Route func(state *meta.State, node int32) string
	// Unresolved, if set, reports whether a host's name is known not to resolve. It is not dialed meanwhile.
	Unresolved func(host string) bool

	Heartbeat, Election time.Duration // 0: the defaults
	Quota               int64         // bytes of live keys and values; 0: the default
	Log                 *slog.Logger  // nil: none
	Clock               clock.Clock   // nil: the machine's

	auditEvery time.Duration
	keep       int64
	noFlush    bool
}

func (c Config) withDefaults() Config {
	c.Listen = cmp.Or(c.Listen, c.Peers[c.NodeID])
	c.Heartbeat, c.Election = cmp.Or(c.Heartbeat, DefaultHeartbeat), cmp.Or(c.Election, DefaultElection)
	c.Quota = cmp.Or(c.Quota, DefaultQuota)
	c.keep = cmp.Or(c.keep, revisionsKept)
	c.auditEvery = cmp.Or(c.auditEvery, time.Minute)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Clock == nil {
		c.Clock = clock.Real()
	}
	return c
}

// ElectionTimeout is Election or its default.
func (c Config) ElectionTimeout() time.Duration { return cmp.Or(c.Election, DefaultElection) }

// Exists reports whether dir holds a member.
func Exists(dir string) bool { return wal.Exist(datadir.ToWALDir(dir)) }

// MemberDir holds all of a member's state. dir itself may be a symbolic link or a mount point, with foreign files.
func MemberDir(dir string) string { return datadir.ToMemberDir(dir) }

func peerURL(addr string) url.URL { return url.URL{Scheme: "https", Host: addr} }

// A member's name says whose it is.
const namePrefix = "node-"

func memberName(node int32) string { return namePrefix + strconv.Itoa(int(node)) }

// writeTLS stores the certificates in the member's directory, since etcd takes them only as files.
func (c Config) writeTLS(lg *zap.Logger) (transport.TLSInfo, error) {
	fs := vfs.OS()
	if err := vfs.MkdirAllSync(fs, c.Dir, 0o700); err != nil {
		return transport.TLSInfo{}, err
	}
	if err := fs.Chmod(c.Dir, 0o700); err != nil {
		return transport.TLSInfo{}, err
	}

	for name, pem := range map[string][]byte{"ca.pem": c.TLS.CA, "cert.pem": c.TLS.Cert, "key.pem": c.TLS.Key} {
		if old, err := vfs.ReadFile(fs, path.Join(c.Dir, name)); err == nil && string(old) == string(pem) {
			continue
		}
		if err := vfs.WriteFileAtomic(fs, c.Dir, name, pem); err != nil {
			return transport.TLSInfo{}, err
		}
	}

	info := transport.TLSInfo{
		TrustedCAFile: path.Join(c.Dir, "ca.pem"), CertFile: path.Join(c.Dir, "cert.pem"),
		KeyFile: path.Join(c.Dir, "key.pem"), ServerName: c.TLS.ServerName,
		ClientCertAuth: true, MinVersion: tls.VersionTLS13, Logger: lg,
		SkipClientSANVerify: true, // the secret is the proof; a peer's source address may be translated
	}
	if at, err := netip.ParseAddrPort(c.Listen); err == nil && !at.Addr().IsUnspecified() {
		info.LocalAddr = strings.TrimSuffix(netip.AddrPortFrom(at.Addr(), 0).String(), ":0")
	}
	return info, fs.Chmod(info.KeyFile, 0o600)
}

// shrink lowers two sizes that etcd has only as variables: 128 MB of preallocated log, and 10 GiB of address space.
var shrink = sync.OnceFunc(func() {
	wal.SegmentSizeBytes = 16 << 20
	backend.InitialMmapSize = 256 << 20
})

func (c Config) server(lg *zap.Logger, info transport.TLSInfo) config.ServerConfig {
	shrink()
	peers := types.URLsMap{}
	for node, addr := range c.Peers {
		peers[memberName(node)] = types.URLs{peerURL(addr)}
	}

	return config.ServerConfig{
		Name: memberName(c.NodeID), DataDir: c.Dir, Logger: lg,
		PeerURLs: peers[memberName(c.NodeID)], PeerTLSInfo: info,
		InitialPeerURLsMap: peers, InitialClusterToken: c.Token, NewCluster: c.Member == 0,

		TickMs: uint(c.Heartbeat.Milliseconds()), ElectionTicks: int(c.Election / c.Heartbeat),
		InitialElectionTickAdvance: true, PreVote: true,

		// The raft log is held in memory. A member that lags by more gets the database, which is small.
		SnapshotCount: 1000, SnapshotCatchUpEntries: 200, MaxSnapFiles: 2, MaxWALFiles: 2,
		// etcd's own quota raises an alarm that stops every write, elections of partition leaders included.
		QuotaBackendBytes:                 -1,
		BootstrapDefragThresholdMegabytes: 32,
		BackendFreelistType:               bolt.FreelistMapType,
		MaxRequestBytes:                   2 * txnBytesMax,
		WarningApplyDuration:              time.Second,
		DowngradeCheckTime:                time.Hour,
		MaxLearners:                       math.MaxInt32,
		BcryptCost:                        10,
		V2Deprecation:                     config.V2DeprDefault,
		ServerFeatureGate:                 features.NewDefaultServerFeatureGate("sekali", lg),
		UnsafeNoFsync:                     c.noFlush,
	}
}

// CheckTimers rejects a heartbeat and an election timeout that do not go together; 0 stands for the default.
func CheckTimers(heartbeat, election time.Duration) error {
	heartbeat, election = cmp.Or(heartbeat, DefaultHeartbeat), cmp.Or(election, DefaultElection)
	if heartbeat < time.Millisecond || election < 5*heartbeat {
		return fmt.Errorf("etcd's election timeout (%v) must be at least five times its heartbeat (%v)",
			election, heartbeat)
	}
	return nil
}
