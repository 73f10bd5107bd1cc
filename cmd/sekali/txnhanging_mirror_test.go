package main

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/batch"
	"sekali/internal/mirror/target"
	"sekali/internal/testkit/rawclient"
)

func TestFindHangingSkipsMirroredTopics(t *testing.T) {
	x := withDaemon(t)
	c, err := target.New(kgo.SeedBrokers(x.d.addr))
	ok(t, err)
	defer c.Close()
	w := c.As(target.Owner{Name: "dr", Generation: 1})
	ok(t, w.Create(t.Context(), []target.NewTopic{{Name: "t", Partitions: 1}})[0])
	open := rawclient.BatchAt(1, batch.AttrTransactional, 7, 0, 0, 1, 10)
	ok(t, w.Append(t.Context(), []target.Append{{Partition: target.Partition{Topic: "t"}, Batches: open}})[0].Err)
	x.must("txn", "find-hanging")
	ok(t, w.Release(t.Context(), []string{"t"})[0])
	x.refused("--topic t", "txn", "find-hanging")
}
