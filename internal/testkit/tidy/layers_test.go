package tidy

import "strings"

// layers is the architecture, from the ground up. A package imports only its own layer and lower ones. A name covers
// the packages below it, unless a longer name does, and "internal/" is left out. A package without a layer fails.
var layers = []struct{ name, packages string }{
	{"ground", "base vfs clock check storage/space storage/checkpoint blob"},
	{"formats", "batch index pidmap wire storage/idmap kraft twophase protect feature share front/fronttag " +
		"mirror/owner tier/tierformat"},
	{"storage", "storage segment meta"},
	{"coordination", "engine coord group share/queues share/spare access"},
	{"node", "node cluster tier backup export"},
	{"clients", "front share/deadletter share/serve share/reset share/watch share/hold share/originals share/kafkastate"},
	{"serving", "internal/broker web metrics health"},
	{"programs", ". cmd broker sekalitest cli fsck mirror loadgen"},
	{"tests", "fuzz bench testkit localcluster"},
}

// bans are the imports that the layers allow and the design does not.
var bans = []struct{ packages, imports, why string }{
	{"index pidmap wire", "batch", "these formats know offsets and bytes, not batches"},
	{"segment meta storage/clean storage/wal storage/kept storage/recycle storage/offsetlist storage/idrun",
		"storage/plog storage/store storage/patch", "they are the parts of a log or a store"},
	{"storage/store feature", "share", "a change to the queues would rebuild all that stores a record"},
	{"storage/plog", "storage/store meta storage/wal storage/patch", "a log knows neither its directory nor other logs"},
	{"coord group share/queues", "storage/store storage/plog segment meta storage/wal vfs",
		"they see only a journal, so that models run them"},
	{layers[0].packages + " " + layers[2].packages + " batch index pidmap", "github.com/twmb/franz-go",
		"storage does not depend on the protocol"},
}

// owners are the only importers of what would make every program that embeds sekali large, or change its globals.
var owners = map[string]string{
	"go.etcd.io":                          "cluster/etcdmeta cluster/metacheck",
	"cluster/etcdmeta":                    "cluster/bootstrap cluster/convert cmd",
	"github.com/minio":                    "blob/s3",
	"blob/s3":                             "cmd broker",
	"github.com/prometheus/client_golang": "metrics/prom metrics/metricstest cmd",
	"metrics/prom":                        "cmd broker",
}

// exempt folders hold programs and tests that may use the operating system and the clock directly.
var exempt = strings.Fields(`cmd fuzz bench meta/metatest internal/loadgen internal/localcluster internal/mirror
	internal/base/proc internal/cli/config internal/testkit/tidy internal/testkit/rawclient internal/testkit/plant
	internal/testkit/slow internal/testkit/bubble`)
