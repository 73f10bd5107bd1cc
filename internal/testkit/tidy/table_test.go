package tidy

// row is what one package may import: project packages by their path below the module, and third-party modules by
// prefix. The standard library is free, except for the doors in doors_test.go.
type row struct {
	project []string
	third   []string
}

// anything marks a row whose project imports are not limited.
const anything = "*"

// table is the layering of docs/DESIGN.md: imports run downwards, nothing runs sideways unless it is listed. A package
// without a row fails the test, so a new folder is a decision somebody wrote down here.
var table = map[string]row{
	"internal/checkpoint": {},
	"internal/check":      {},
	"internal/clock":      {},

	"internal/base/javahash":  {},
	"internal/base/retention": {project: []string{"internal/clock", "internal/vfs"}},
	"internal/base/match":     {},

	"internal/base/proc": {},

	"internal/broker/kafkaconf": {project: []string{"internal/base/units"}, third: []string{"github.com/twmb/franz-go/pkg/kmsg"}},

	"internal/base/units": {third: []string{"github.com/dustin/go-humanize"}},

	"internal/base/actor": {project: []string{"internal/check"}},
	"internal/buf":        {project: []string{"internal/check"}},
	"internal/vfs":        {project: []string{"internal/check", "internal/clock"}, third: []string{"golang.org/x/sys/unix"}},

	"internal/space":          {project: []string{"internal/vfs"}},
	"internal/blob":           {project: []string{"internal/vfs"}},
	"internal/base/connlimit": {project: []string{"internal/clock"}},

	"batch": {
		project: []string{"internal/check"},
		third:   []string{"github.com/klauspost/compress", "github.com/pierrec/lz4"},
	},
	"index": {
		project: []string{"internal/check", "internal/vfs"},
		third:   []string{"github.com/dgraph-io/ristretto"},
	},
	"pidmap": {project: []string{"internal/check"}, third: []string{"github.com/cespare/xxhash"}},
	"wire":   {project: []string{"internal/buf"}, third: []string{"github.com/twmb/franz-go/pkg/kmsg"}},

	"internal/idmap": {project: []string{"batch", "internal/check"}, third: []string{"github.com/cespare/xxhash"}},

	"segment": {project: []string{
		"batch", "index", "internal/vfs", "internal/buf", "internal/check", "internal/recycle",
	}},
	"meta": {project: []string{"internal/vfs", "internal/clock", "internal/check"}},

	// The conformance suite every implementation of meta.MetadataStore must pass.
	"meta/metatest": {
		project: []string{"meta", "internal/vfs", "internal/clock", "internal/check"},
		third:   []string{"go.uber.org/goleak", "pgregory.net/rapid"},
	},

	"auth": {project: []string{"meta"}, third: []string{"github.com/xdg-go/scram"}},

	"internal/access/oauth": {project: []string{"auth", "internal/clock"}, third: []string{"github.com/go-jose/go-jose"}},
	"internal/access/oauth/oauthclient": {
		project: []string{"internal/access/oauth", "internal/clock"},
		third:   []string{"github.com/twmb/franz-go/pkg"},
	},
	"internal/access/oauth/oauthtest": {
		project: []string{"internal/check", "internal/clock"},
		third:   []string{"github.com/go-jose/go-jose"},
	},

	"internal/access/quota": {project: []string{"meta", "internal/clock"}},

	"clean": {project: []string{"batch", "index", "internal/check"}},

	"internal/kraft":           {project: []string{"batch", "internal/vfs"}},
	"internal/kraft/krafttest": {project: []string{"batch", "internal/vfs"}},

	"plog": {project: []string{
		"internal/space", "clean", "segment", "index", "pidmap", "internal/idmap", "batch", "internal/checkpoint",
		"internal/vfs", "internal/clock", "internal/buf", "internal/check", "internal/base/retention",
		"internal/offsetlist", "internal/recycle",
	}},
	"internal/tier/rebuild": {
		project: []string{"internal/blob", "internal/tier/tierformat", "store", "batch"},
		third:   []string{"github.com/cespare/xxhash/v2"},
	},
	"internal/kept": {project: []string{"batch", "internal/vfs", "segment"}},
	"internal/mirror/discard": {
		project: []string{
			"batch", "internal/mirror/cut", "internal/mirror/journal", "internal/mirror/keep", "internal/mirror/owner",
			"internal/mirror/policy", "internal/mirror/retry", "internal/mirror/source", "internal/mirror/standby",
			"internal/mirror/target",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/mirror/keep": {
		project: []string{
			"batch", "internal/mirror/journal", "internal/mirror/owner", "internal/mirror/standby",
			"internal/mirror/target",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/offsetlist": {project: []string{"batch", "internal/vfs", "segment"}},
	"internal/recycle": {
		project: []string{"internal/clock", "internal/vfs", "batch"},
		third:   []string{"github.com/cespare/xxhash/v2"},
	},
	"internal/tier/whole": {project: []string{"plog"}},
	"internal/tier/tiering": {project: []string{
		"internal/tier", "internal/tier/tierformat", "internal/tier/tierread", "internal/tier/tierstatus",
		"internal/tier/whole", "internal/blob", "internal/blob/bucket", "internal/cluster", "internal/clock",
		"internal/vfs", "store", "meta", "plog", "segment", "internal/tier/stored", "internal/tier/tierbackup",
		"internal/tier/rebuild", "backup", "internal/cluster/status",
	}},
	"internal/broker/firstbatch": {project: []string{"batch", "store"}},
	"internal/broker/rejection":  {project: []string{"pidmap", "plog"}},

	"internal/wal":   {project: []string{"batch", "internal/vfs"}},
	"internal/patch": {project: []string{"plog", "segment", "index", "batch", "internal/vfs"}},
	"store": {
		project: []string{
			"internal/tier/tierformat", "internal/mirror/owner", "internal/space", "internal/patch",
			"internal/base/retention", "internal/idmap", "internal/wal", "internal/kraft", "plog", "clean", "meta", "batch",
			"internal/checkpoint", "internal/vfs", "internal/clock", "internal/check", "internal/base/units", "internal/kept",
			"segment", "internal/recycle",
		},
		third: []string{"github.com/cespare/xxhash"},
	},
	"backup": {project: []string{
		"store", "plog", "meta", "internal/blob", "internal/tier/stored", "internal/clock", "internal/vfs",
		"internal/base/retention",
	}},
	"internal/tier": {project: []string{
		"batch", "meta", "plog", "store", "internal/blob", "internal/tier/tierformat", "internal/tier/rebuild",
		"index", "internal/vfs",
	}},

	"internal/tier/tierformat": {
		project: []string{"batch", "index", "internal/blob"}, third: []string{"github.com/cespare/xxhash"},
	},

	"internal/tier/tierread": {
		project: []string{"batch", "plog", "internal/clock", "internal/tier/tierformat", "internal/tier/whole"},
		third:   []string{"github.com/dgraph-io/ristretto"},
	},

	"internal/tier/stored": {project: []string{
		"internal/tier", "internal/tier/tierformat", "internal/blob", "store", "meta", "batch",
		"internal/checkpoint", "internal/vfs", "internal/tier/rebuild",
	}},
	"internal/tier/tierbackup": {project: []string{
		"internal/tier", "internal/tier/stored", "internal/tier/tierformat", "internal/tier/tierstatus",
		"internal/blob", "backup", "store", "plog", "meta", "internal/clock", "internal/vfs", "internal/checkpoint",
		"internal/tier/rebuild", "segment", "batch",
	}},
	"internal/twophase": {
		project: []string{"internal/clock"},
		third:   []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"},
	},
	"coord": {
		project: []string{
			"internal/twophase",
			"batch", "internal/base/actor", "internal/clock", "internal/check", "internal/base/javahash", "internal/base/match",
		},
		third: []string{
			"github.com/cespare/xxhash", "github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg",
		},
	},
	"internal/share": {},
	"internal/share/queues": {
		project: []string{"internal/base/actor", "internal/share", "internal/clock"},
		third:   []string{"github.com/twmb/franz-go/pkg/kerr"},
	},
	"group": {
		project: []string{
			"internal/share", "internal/share/queues",
			"batch", "internal/base/actor", "internal/clock", "internal/check", "internal/base/javahash", "internal/base/match",
		},
		third: []string{
			"github.com/cespare/xxhash", "github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg",
		},
	},
	"engine": {
		project: []string{
			"internal/twophase",
			"store", "meta", "coord", "group", "plog", "pidmap", "batch",
			"internal/vfs", "internal/clock", "internal/check",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kerr"},
	},

	"internal/cluster": {
		project: []string{"meta", "internal/cluster/peer", "internal/idmap", "internal/clock", "internal/check",
			"internal/cluster/balance"},
		third: []string{"github.com/go-json-experiment/json"},
	},
	"internal/cluster/balance": {},
	"internal/cluster/metacheck": {
		project: []string{"internal/vfs"},
		third:   []string{"go.etcd.io", "go.uber.org/zap", "google.golang.org/protobuf"},
	},
	"internal/cluster/etcdmeta": {
		project: []string{"internal/space", "internal/base/connlimit", "meta", "internal/vfs", "internal/clock",
			"internal/cluster/metacheck"},
		third: []string{"go.etcd.io", "go.uber.org/zap", "google.golang.org/protobuf"},
	},
	"internal/cluster/bootstrap": {project: []string{
		"internal/cluster", "internal/cluster/etcdmeta", "internal/cluster/names", "internal/cluster/peer", "store", "meta",
		"internal/cluster/metacheck", "internal/cluster/status", "internal/base/textfile", "internal/vfs", "internal/clock",
	}},
	"internal/cluster/convert": {project: []string{
		"internal/tier", "internal/tier/stored",
		"internal/cluster", "internal/cluster/bootstrap", "internal/cluster/etcdmeta", "internal/node", "store", "meta",
		"internal/vfs",
	}},
	"internal/testkit":          {project: []string{"internal/clock"}},
	"internal/testkit/porttest": {},
	"internal/localcluster": {
		project: []string{"internal/testkit/porttest", "internal/cluster/status"},
		third:   []string{"github.com/twmb/franz-go", "golang.org/x/sys/unix"},
	},
	"internal/localcluster/locals3": {project: []string{
		"internal/blob", "internal/blob/bucket", "internal/blob/s3", "internal/clock", "internal/localcluster",
		"internal/testkit/porttest", "internal/vfs",
	}},
	"internal/cluster/status": {project: []string{"internal/cluster", "internal/tier/tierstatus"}},

	"internal/cluster/receipts": {project: []string{"internal/cluster/peer", "plog"}},
	"internal/cluster/heal": {project: []string{
		"internal/cluster/receipts", "internal/tier/tierformat",
		"internal/cluster", "internal/cluster/peer", "internal/cluster/status", "internal/patch", "internal/space",
		"store", "plog", "segment", "batch", "internal/clock",
	}},
	"internal/cluster/replica": {
		project: []string{
			"internal/cluster/heal", "internal/cluster/receipts", "segment", "internal/tier/tierformat",
			"internal/cluster", "internal/cluster/peer", "store", "plog", "meta", "batch", "internal/clock",
			"internal/vfs", "internal/kept",
		},
		third: []string{"github.com/cespare/xxhash"},
	},

	"internal/cluster/imaging": {project: []string{
		"internal/tier/stored", "internal/tier/tierformat",
		"internal/cluster", "internal/cluster/peer", "internal/cluster/replica",
		"store", "meta", "coord", "plog", "internal/clock", "internal/mirror/owner",
	}},
	"internal/cluster/shareroute": {
		project: []string{"group", "internal/cluster", "internal/cluster/peer", "internal/share"},
		third:   []string{"github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/share/spare": {
		project: []string{"internal/clock", "internal/share", "meta", "store"},
		third:   []string{"github.com/twmb/franz-go/pkg/kbin"},
	},
	"internal/share/watch": {
		project: []string{"internal/clock", "internal/cluster/status", "internal/front", "internal/share"},
	},
	"internal/share/reset": {
		project: []string{"internal/front/fronttag", "internal/share"},
		third:   []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"},
	},
	"internal/share/kafkastate": {
		project: []string{"internal/front", "internal/front/fronttag", "internal/share", "internal/share/reset"},
		third: []string{
			"github.com/twmb/franz-go/pkg/kbin", "github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg",
		},
	},
	"internal/share/serve": {
		project: []string{"batch", "internal/clock", "internal/share", "plog"},
		third:   []string{"github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/cluster/txnroute": {
		project: []string{
			"internal/cluster", "internal/cluster/peer", "coord", "plog", "batch", "internal/base/actor", "internal/clock",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kerr"},
	},

	"internal/cluster/names": {project: []string{"internal/clock"}},
	"internal/cluster/peer": {
		project: []string{"internal/cluster/names", "internal/base/connlimit", "internal/buf", "internal/clock"},
	},
	"internal/cluster/peer/peertest": {
		project: []string{"internal/cluster/peer", "internal/buf", "internal/clock", "internal/check"},
	},

	"internal/node": {
		project: []string{
			"internal/tier/tierbackup", "internal/tier/tiering", "internal/tier/whole", "internal/space",
			"internal/base/connlimit", "internal/cluster/receipts", "internal/cluster", "internal/cluster/peer",
			"internal/cluster/replica", "internal/cluster/txnroute", "internal/cluster/heal", "internal/cluster/imaging",
			"internal/cluster/tunnel", "internal/cluster/status", "engine", "store", "meta", "coord", "group", "plog",
			"batch", "internal/vfs", "internal/clock", "internal/buf", "internal/cluster/shareroute", "internal/share",
			"internal/share/queues", "internal/kept",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kerr"},
	},
	"export": {
		project: []string{
			"internal/blob", "internal/tier/stored", "internal/mirror/owner", "internal/kraft", "internal/base/retention",
			"internal/access/quota", "store", "meta", "coord", "group", "plog", "segment", "pidmap", "batch", "internal/vfs",
			"internal/clock", "internal/buf", "internal/share", "internal/offsetlist",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg"},
	},
	"internal/metrics/telemetry": {
		project: []string{"internal/clock"},
		third:   []string{"github.com/twmb/franz-go/pkg", "google.golang.org/protobuf/encoding/protowire"},
	},
	"internal/node/holes": {project: []string{"batch", "plog"}},
	"internal/web":        {},
	"internal/web/console": {
		project: []string{
			"internal/base/javahash",
			"internal/tier/tierstatus",
			"internal/access/audit",
			"internal/front/search",
			"internal/node/holes",
			"auth", "batch", "plog", "internal/clock", "internal/cluster/status", "internal/metrics/telemetry", "internal/web/gate",
			"internal/access/quota",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/dustin/go-humanize"},
	},
	"internal/metrics": {
		project: []string{
			"internal/tier/tierstatus",
			"internal/share", "internal/share/queues",
			"internal/access/audit",
			"internal/node/holes",
			"internal/space",
			"internal/metrics/telemetry", "internal/access/quota", "internal/metrics/series",
			"auth", "engine", "store", "coord", "group", "wire", "plog", "segment", "pidmap", "internal/clock",
			"internal/cluster", "internal/cluster/heal", "internal/cluster/peer", "internal/cluster/replica",
		},
		third: []string{"github.com/twmb/franz-go/pkg"},
	},
	"internal/metrics/series": {},
	"internal/metrics/prom": {
		project: []string{"internal/metrics/series"},
		third:   []string{"github.com/prometheus/client_golang"},
	},
	"internal/metrics/metricstest": {
		project: []string{"internal/metrics/series"},
		third:   []string{"github.com/prometheus/client_golang"},
	},
	"internal/web/admin":   {project: []string{"internal/base/connlimit"}},
	"internal/web/respell": {},
	"internal/web/problem": {third: []string{"github.com/go-json-experiment/json"}},
	"internal/web/gate": {project: []string{
		"internal/access/audit",
		"internal/web/problem", "internal/access/oauth", "auth", "meta", "internal/clock",
	}},
	"internal/web/api": {
		project: []string{
			"internal/access/audit",
			"internal/front/search",
			"internal/web/gate", "internal/web/problem", "internal/front", "internal/twophase", "internal/idmap", "auth",
			"internal/clock", "internal/buf", "internal/web/respell", "internal/front/queueadmin", "internal/share",
		},
		third: []string{"github.com/go-json-experiment/json", "github.com/twmb/franz-go/pkg"},
	},
	"internal/broker/fetchsession": {
		project: []string{"auth", "meta", "plog", "store", "internal/clock"},
		third:   []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"},
	},
	"broker": {
		project: []string{
			"internal/mirror/page",
			"internal/broker", "internal/broker/settings", "internal/metrics/prom", "store", "coord", "group", "wire",
			"internal/clock",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg"},
	},
	"internal/broker": {
		project: []string{
			"internal/tier/tierbackup", "internal/tier/whole", "internal/share", "internal/share/deadletter",
			"internal/share/queues", "internal/access/audit", "internal/broker/changes", "internal/mirror/owner",
			"internal/broker/mirrorapi", "internal/front/search", "auth", "backup", "batch", "coord", "engine", "group",
			"internal/broker/adminapi", "internal/broker/api", "internal/broker/coordapi", "internal/broker/guard",
			"internal/broker/report", "internal/broker/settings", "internal/broker/topology", "internal/buf",
			"internal/check", "internal/clock", "internal/cluster", "internal/cluster/peer", "internal/cluster/replica",
			"internal/cluster/status", "internal/base/connlimit", "internal/broker/fetchsession", "internal/front",
			"internal/front/fronttag", "internal/node/holes", "internal/idmap", "internal/broker/kafkaconf", "internal/kraft",
			"internal/base/memconn", "internal/metrics", "internal/metrics/series", "internal/node", "internal/access/quota",
			"internal/broker/rejection", "internal/metrics/telemetry", "internal/base/textfile", "internal/base/tlsconf", "internal/twophase",
			"internal/vfs", "internal/web/admin", "internal/web/api", "internal/web/console", "internal/web/gate",
			"internal/broker/firstbatch", "internal/access/oauth", "meta", "plog", "store", "wire", "internal/broker/shareapi",
			"internal/share/watch",
			"internal/share/kafkastate", "internal/base/retention", "internal/cluster/receipts", "internal/blob",
			"internal/blob/bucket",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/broker/adminapi": {
		project: []string{
			"internal/tier/whole", "internal/access/audit", "internal/broker/changes", "internal/mirror/owner", "auth",
			"engine", "internal/broker/api", "internal/broker/guard", "internal/broker/settings",
			"internal/broker/topology", "internal/clock", "internal/cluster", "internal/cluster/status",
			"internal/front/fronttag", "internal/broker/kafkaconf", "internal/node", "internal/access/quota", "internal/base/retention", "meta",
			"pidmap", "plog", "store", "wire", "internal/share",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/broker/api": {
		project: []string{
			"internal/access/audit",
			"auth", "batch", "engine", "group", "internal/broker/settings", "internal/clock", "internal/cluster",
			"internal/metrics", "internal/node", "internal/access/quota", "internal/metrics/telemetry", "internal/web/api", "meta",
			"pidmap", "plog", "store", "wire",
			"internal/share",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/access/audit": {project: []string{"internal/clock"}},
	"internal/broker/changes": {
		project: []string{
			"auth", "internal/access/audit", "internal/broker/api", "internal/broker/settings", "internal/cluster/status",
			"internal/front/fronttag", "internal/access/quota", "internal/twophase", "store", "wire", "internal/share/reset",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/broker/shareapi": {
		project: []string{
			"auth", "internal/broker/api", "internal/broker/guard", "internal/clock", "internal/cluster", "internal/front/fronttag",
			"internal/share", "internal/share/queues", "internal/share/serve", "plog", "store", "wire",
			"internal/share/reset",
			"internal/broker", "internal/fsck", // for its external tests
		},
		third: []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"},
	},
	"internal/broker/coordapi": {
		project: []string{
			"plog", "auth", "batch", "coord", "engine", "group", "internal/broker/api", "internal/clock",
			"internal/cluster", "internal/front/fronttag", "internal/twophase", "pidmap", "store", "wire", "internal/share",
			"internal/share/queues",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/broker/guard": {
		project: []string{
			"internal/access/audit",
			"internal/mirror/owner",
			"internal/front/fronttag",
			"auth", "group", "internal/broker/api", "internal/broker/settings", "internal/front", "internal/metrics",
			"internal/twophase", "store",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/mirror/owner": {},
	"internal/mirror/target": {
		project: []string{
			"batch", "pidmap", "plog", "internal/front/fronttag", "internal/mirror/owner",
			"backup", "coord", "engine", "store", // for its tests,
			"internal/share", "internal/share/reset",
		},
		third: []string{"github.com/twmb/franz-go/pkg"},
	},
	"internal/broker/mirrorapi": {
		project: []string{
			"auth", "coord", "engine", "group", "internal/broker/api", "internal/broker/guard",
			"internal/broker/topology", "internal/cluster", "internal/front/fronttag", "internal/mirror/owner", "plog",
			"store", "internal/cluster/status",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/broker/report": {
		project: []string{
			"internal/tier/tierstatus",
			"internal/share", "internal/share/queues",
			"internal/access/audit",
			"coord", "engine", "group", "internal/broker/adminapi", "internal/broker/api", "internal/broker/coordapi",
			"internal/broker/settings", "internal/check", "internal/clock", "internal/cluster", "internal/cluster/peer",
			"internal/cluster/replica", "internal/cluster/status", "internal/node/holes", "internal/metrics", "internal/node",
			"internal/access/quota", "internal/metrics/telemetry", "internal/web/console", "plog", "store", "wire",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/broker/settings": {
		project: []string{
			"internal/tier/tiering", "internal/share", "internal/share/spare", "internal/mirror/owner", "auth", "coord",
			"engine", "group", "internal/clock", "internal/cluster", "internal/cluster/replica", "internal/broker/fetchsession",
			"internal/broker/kafkaconf", "internal/node", "internal/access/quota", "internal/metrics/telemetry", "internal/access/oauth",
			"internal/base/tlsconf", "internal/base/units", "meta", "store", "wire", "internal/cluster/status",
			"internal/base/retention",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/broker/topology": {
		project: []string{
			"internal/mirror/owner",
			"coord", "engine", "group", "internal/broker/api", "internal/broker/settings", "internal/clock",
			"internal/cluster", "internal/node", "plog", "store", "wire",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg", "github.com/twmb/franz-go/pkg/kerr"},
	},
	"internal/base/memconn":   {project: []string{"internal/clock"}},
	"internal/cluster/tunnel": {project: []string{"internal/cluster/peer", "internal/base/memconn"}},
	"internal/front/fronttag": {third: []string{"github.com/twmb/franz-go/pkg/kmsg"}},
	"internal/front/search": {
		project: []string{"batch", "internal/clock", "internal/front/fronttag", "internal/base/units"},
		third:   []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"},
	},
	"internal/mirror/retry": {
		project: []string{
			"internal/mirror/target",
		},
	},
	"internal/mirror/journal": {
		project: []string{
			"batch", "internal/mirror/policy", "internal/mirror/retry",
			"internal/mirror/target",
			"internal/share", "internal/share/reset",
		},
		third: []string{"github.com/twmb/franz-go/pkg"},
	},
	"internal/mirror/standby": {
		project: []string{"batch", "internal/mirror/journal", "internal/mirror/target", "internal/mirror/owner"},
		third:   []string{"github.com/twmb/franz-go/pkg"},
	},
	"internal/mirror/status": {
		project: []string{
			"internal/mirror/journal", "internal/mirror/retry", "internal/mirror/standby",
			"internal/mirror/target",
		},
	},
	"internal/mirror/takeover": {
		project: []string{
			"batch", "internal/mirror/cut", "internal/mirror/journal", "internal/mirror/policy", "internal/mirror/retry",
			"internal/mirror/source", "internal/mirror/standby", "internal/mirror/target", "internal/share",
			"internal/mirror/keep",
		},
		third: []string{"github.com/twmb/franz-go/pkg"},
	},
	"internal/mirror": {
		project: []string{
			"batch", "internal/mirror/cut", "internal/mirror/journal", "internal/mirror/policy", "internal/mirror/retry",
			"internal/mirror/source", "internal/mirror/standby", "internal/mirror/status", "internal/mirror/target",
			"internal/share", "internal/mirror/keep", "internal/mirror/owner",
		},
		third: []string{"github.com/twmb/franz-go/pkg"},
	},
	"internal/mirror/cut": {
		project: []string{
			"batch", "coord", "group",
			"internal/share",
		},
		third: []string{
			"github.com/twmb/franz-go/pkg/kmsg",
			"github.com/twmb/franz-go/pkg/kbin",
		},
	},
	"internal/mirror/source": {
		project: []string{"batch", "internal/clock", "internal/front/fronttag", "internal/mirror/cut"},
		third:   []string{"github.com/twmb/franz-go/pkg", "github.com/klauspost/compress", "github.com/pierrec/lz4"},
	},
	"internal/front": {
		project: []string{
			"internal/share",
			"internal/front/fronttag", "internal/twophase", "batch", "internal/clock", "internal/access/oauth/oauthclient", "internal/space",
		},
		third: []string{"github.com/twmb/franz-go/pkg"},
	},

	"internal/share/deadletter": {project: []string{
		"batch", "internal/clock", "internal/front", "internal/mirror/owner", "internal/share",
		"internal/share/queues", "store", "internal/cluster/status",
	}},
	"internal/front/queueadmin": {
		project: []string{
			"internal/share/deadletter", "internal/front", "internal/front/fronttag", "internal/share", "internal/share/reset",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg"},
	},
	"internal/front/jobs":   {project: []string{"internal/front", "internal/clock", "internal/share"}},
	"internal/front/worker": {project: []string{"internal/front", "internal/clock"}},

	".": {project: []string{
		"internal/access/oauth", "internal/access/oauth/oauthclient", "internal/broker", "internal/front/worker", "internal/front",
		"internal/twophase", "internal/base/proc", "internal/clock", "backup", "internal/front/jobs", "internal/front/queueadmin",
		"internal/check",
	}},

	"sekalitest": {
		project: []string{
			"internal/broker", "meta", "wire", "internal/front", "internal/cluster", "internal/cluster/peer/peertest",
			"internal/base/memconn", "internal/vfs", "internal/clock",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg"},
	},
	"cmd/payouts": {project: []string{"sekalitest"}},
	"cmd/demo":    {project: []string{"sekalitest"}, third: []string{"github.com/twmb/franz-go/pkg/kgo"}},

	"internal/mirror/monitor": {
		project: []string{"internal/mirror/status", "internal/metrics/series", "internal/clock"},
		third:   []string{"github.com/dustin/go-humanize"},
	},
	"internal/mirror/page": {
		project: []string{
			"internal/mirror/monitor", "internal/mirror/status", "internal/mirror/target", "internal/web/console",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kgo"},
	},
	"internal/mirror/policy": {
		project: []string{
			"auth", "store",
			"internal/share",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kerr", "github.com/twmb/franz-go/pkg/kmsg"},
	},

	"internal/tier/tierstatus": {project: []string{"internal/blob"}},
	"internal/blob/bucket":     {project: []string{"internal/blob", "internal/clock", "internal/vfs"}},
	"internal/blob/s3": {
		project: []string{
			"internal/blob", "internal/blob/bucket", "internal/clock", "internal/base/textfile", "internal/base/tlsconf", "internal/vfs",
		},
		third: []string{"github.com/minio/minio-go", "github.com/magiconair/properties"},
	},

	"internal/base/textfile": {},
	"internal/base/tlsconf":  {project: []string{"internal/base/textfile"}},
	"internal/cli/config": {
		project: []string{
			"internal/base/units", "internal/broker/kafkaconf", "broker", "store",
			"auth", "internal/base/textfile", "internal/base/tlsconf", "internal/clock", "internal/access/oauth", "internal/access/oauth/oauthclient",
		},
		third: []string{"github.com/magiconair/properties"},
	},
	"internal/cli/render": {},
	"internal/fsck": {
		project: []string{
			"internal/blob", "internal/tier", "internal/tier/stored", "internal/tier/tierformat", "internal/share",
			"broker", "auth", "engine", "store", "meta", "coord", "group", "plog", "segment", "index", "pidmap", "batch",
			"internal/checkpoint", "internal/cli/render", "internal/vfs", "internal/clock", "internal/buf", "internal/wal",
			"internal/twophase", "internal/idmap", "internal/access/quota", "internal/base/retention", "internal/offsetlist",
			"internal/recycle",
		},
		third: []string{"github.com/twmb/franz-go/pkg/kmsg"},
	},
	"internal/loadgen": {project: []string{"internal/vfs"}, third: []string{
		"github.com/twmb/franz-go", "github.com/prometheus/procfs", "github.com/HdrHistogram/hdrhistogram-go",
	}},
	"internal/testkit/storetest": {
		project: []string{"store", "meta", "plog", "batch", "internal/vfs", "internal/clock", "internal/buf"},
	},

	"internal/cli/lines": {},
	"internal/cli/recordio": {
		project: []string{"batch", "internal/idmap", "internal/cli/lines", "internal/cli/render"},
		third:   []string{"github.com/twmb/franz-go/pkg/kgo", "github.com/go-json-experiment/json/jsontext"},
	},
	"internal/cli/produce": {
		project: []string{"internal/front", "internal/front/fronttag", "internal/share",
			"internal/front/fronttag", "internal/idmap",
			"batch", "internal/cli/lines", "internal/cli/recordio", "internal/clock"},
		third: []string{"github.com/twmb/franz-go"},
	},
	"internal/cli/consume": {
		project: []string{
			"internal/front",
			"internal/front/search", "batch", "internal/front/fronttag", "internal/base/units", "internal/clock",
		},
		third: []string{"github.com/twmb/franz-go"},
	},

	"cmd/sekali": {
		project: []string{
			"internal/tier/tierbackup", "internal/front", "internal/share", "internal/front/queueadmin", "internal/mirror",
			"internal/mirror/monitor", "internal/mirror/source", "internal/mirror/status", "internal/mirror/takeover",
			"internal/mirror/target", "internal/metrics/prom", "internal/web/admin", "internal/front/search",
			"internal/front/fronttag", "internal/access/oauth", "internal/access/oauth/oauthclient", "internal/space", "internal/blob",
			"internal/blob/bucket", "internal/blob/s3", "internal/tier/tierstatus", "internal/cli/lines",
			"internal/cli/recordio", "internal/cli/produce", "internal/cli/consume", "internal/fsck", "internal/loadgen",
			"internal/cli/render", "internal/cli/config", "internal/cluster/bootstrap", "internal/cluster/peer",
			"internal/cluster/status", "internal/cluster", "internal/cluster/convert", "internal/cluster/metacheck",
			"broker", "auth", "backup", "engine", "export", "store", "meta", "coord", "group", "wire", "plog", "segment",
			"index", "pidmap", "batch", "internal/checkpoint", "internal/vfs", "internal/clock", "internal/buf",
			"internal/check", "internal/base/proc", "internal/twophase", "internal/access/quota", "internal/mirror/owner",
			"internal/base/units", "internal/broker/settings", "internal/base/retention", "internal/mirror/discard",
			"internal/mirror/journal", "internal/mirror/standby",
		},
		third: []string{
			"github.com/willabides/kongplete", "golang.org/x/term", "github.com/dustin/go-humanize",
			"github.com/alecthomas/kong", "github.com/twmb/franz-go", "github.com/prometheus/client_golang",
			"github.com/prometheus/procfs", "github.com/HdrHistogram/hdrhistogram-go", "github.com/schollz/progressbar",
		},
	},
	"bench":                      {project: []string{anything}, third: []string{anything}},
	"fuzz":                       {project: []string{anything}, third: []string{anything}},
	"internal/testkit/tidy":      {project: []string{anything}, third: []string{anything}},
	"internal/testkit/rawclient": {project: []string{"batch", "wire"}, third: []string{"github.com/twmb/franz-go"}},
}

// prefixRows are families of test packages that share a row.
var prefixRows = []string{"fuzz", "bench"}

// testOnly may be imported by test files of any package beside what its row says.
var testOnly = []string{
	"internal/mirror", "internal/mirror/source", "internal/mirror/takeover",
	"internal/cluster/peer", "internal/cluster/peer/peertest",
	"internal/testkit", "internal/testkit/porttest",
	"internal/metrics/metricstest", "internal/metrics/prom", "internal/mirror/monitor", "internal/mirror/status",
	"internal/testkit/storetest", "internal/fsck",
	"internal/kraft/krafttest", "internal/access/oauth/oauthtest", "internal/tier/tierstatus",
	"internal/testkit/rawclient", "internal/localcluster",
	"internal/vfs", "internal/clock", "internal/buf", "internal/check", "meta/metatest",
	"sekalitest", "internal/blob", "internal/blob/bucket", "internal/tier/tierformat",
	"internal/mirror/target",
}

// exempt folders hold programs and tests that may use the operating system and the clock directly.
var exempt = []string{
	"internal/loadgen", "internal/localcluster",
	"cmd", "fuzz", "bench", "internal/testkit/tidy", "internal/testkit/rawclient", "meta/metatest",
	"internal/base/proc", "internal/cli/config", "internal/mirror",
}
