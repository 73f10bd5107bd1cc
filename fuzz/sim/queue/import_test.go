package queue

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/broker"
	"sekali/internal/export"
	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/share/kafkastate"
	"sekali/internal/share/reset"
	"sekali/internal/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// kafkaDir is a copy of what Kafka 4.4.0 left after Java's client, in the group "billing", had read the ten records of
// jobs-0. It released 3, 7 and 9, rejected 5, and accepted the others. jobs-1 is empty.
func kafkaDir(t *testing.T) string {
	t.Parallel()
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/kafka-4.4.0")))
	return dir
}

func serve(t *testing.T, dir string) (_ front.Caller, stop func()) {
	c := broker.Defaults()
	c.Store.Dir, c.Store.WAL, c.Admin, c.Log = dir, false, "", slog.New(slog.NewTextHandler(t.Output(), nil))
	c.Listeners = []broker.Listener{{Name: "PLAINTEXT", Addr: "127.0.0.1:0"}}
	s, err := broker.Open(t.Context(), c)
	must(t, err)
	served := make(chan error)
	go func() { served <- s.Serve() }()
	stop = sync.OnceFunc(func() { must(t, errors.Join(s.Shutdown(context.Background()), <-served)) })
	t.Cleanup(stop)
	return s.Front().As(front.Owner), stop
}

// wantNext accepts the next records of the queue, which must have these offsets.
func wantNext(t *testing.T, c front.Caller, most int, want ...int64) {
	t.Helper()
	taken, err := c.Take(t.Context(), "billing", "jobs", front.TakeOptions{MaxRecords: most, Wait: time.Minute})
	must(t, err)
	var got []int64
	for _, r := range taken.Receipts {
		got = append(got, r.Offset)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the queue delivers %v, want %v", got, want)
	}
	must(t, c.Acknowledge(t.Context(), front.Accept, taken.Receipts...))
}

func TestImportedQueueGoesOnWhereItWas(t *testing.T) {
	dir := kafkaDir(t)
	c, stop := serve(t, dir)
	must(t, c.ConfigureGroup(t.Context(), "billing", map[string]string{"share.auto.offset.reset": "latest"}))
	wantNext(t, c, 1, 3)
	stop()

	c, _ = serve(t, dir)
	if _, err := c.Topic(t.Context(), kafkastate.Topic); !errors.Is(err, front.ErrNotFound) {
		t.Errorf("the converted topic: %v", err)
	}
	wantNext(t, c, 1, 7)
	late := reset.Requests(share.Queue{Group: "billing", Partitions: []share.Progress{{TP: share.TP{Topic: "jobs"}}}})[0]
	fronttag.Mark(&late.Topics[0].UnknownTags) // as from another node that converts too
	resp, err := c.Request(t.Context(), late)
	must(t, err)
	must(t, reset.Err(resp))
	wantNext(t, c, 100, 9)
}

func TestImportedQueueSkipsNoPartitionWithoutAPosition(t *testing.T) {
	dir := kafkaDir(t)
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	b.Add(batch.Record{Value: []byte("waiting")})
	backlog := b.Done(0, -1, -1, -1)
	backlog.Stamp(0, 0)
	must(t, os.WriteFile(filepath.Join(dir, "jobs-1", "00000000000000000000.log"), backlog, 0o600))
	c, _ := serve(t, dir)
	must(t, c.ConfigureGroup(t.Context(), "billing", map[string]string{"share.auto.offset.reset": "latest"}))
	wantNext(t, c, 100, 3, 7, 9, 0)
}

func TestUnreadableStateHoldsQueuesUntilItIsGivenUp(t *testing.T) {
	dir := kafkaDir(t)
	var b batch.Builder
	b.Add(batch.Record{Key: []byte{0, 9}, Value: []byte{0, 0}})
	newer := b.Done(0, -1, -1, -1)
	newer.Stamp(0, 0)
	must(t, os.WriteFile(filepath.Join(dir, kafkastate.Topic+"-0", "00000000000000000000.log"), newer, 0o600))
	c, stop := serve(t, dir)
	resp, err := (&kmsg.ShareFetchRequest{GroupID: new("billing"), MemberID: new("m")}).RequestWith(t.Context(), c)
	if must(t, err); resp.ErrorMessage == nil || !strings.Contains(*resp.ErrorMessage, "not imported yet") {
		t.Fatalf("a fetch gets %+v", resp)
	}
	stop()
	_, err = export.Run(t.Context(), export.Options{From: dir, To: t.TempDir(), FS: vfs.OS()})
	if err == nil || !strings.Contains(err.Error(), "not converted yet") {
		t.Errorf("an export ends with %v", err)
	}
	c, _ = serve(t, dir)
	must(t, c.DeleteTopic(t.Context(), kafkastate.Topic))
	wantNext(t, c, 2, 0, 1)
}
