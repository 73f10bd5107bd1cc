package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/share"
	"sekali/sekalitest"
)

func (x *tools) connect() *sekali.DB {
	db, err := sekali.Connect(x.t.Context(), strings.Split(x.d.addr, ","), sekali.ConnectOptions{ClientID: "biller"})
	ok(x.t, err)
	x.t.Cleanup(func() { _ = db.Close() })
	return db
}

func takeOne(t *testing.T, db *sekali.DB) sekali.Delivery {
	t.Helper()
	jobs, err := db.Take(t.Context(), "q", "t", sekali.TakeOptions{Wait: time.Minute})
	if err != nil || len(jobs) != 1 {
		t.Fatalf("took %v, %v", jobs, err)
	}
	return jobs[0]
}

func postTake(t *testing.T, b *sekalitest.Broker) *http.Response {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, b.URL()+"/v1/queues/q/take",
		strings.NewReader(`{"topic": "t", "max_records": 100}`))
	ok(t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	ok(t, err)
	return resp
}

func httpTake(t *testing.T, b *sekalitest.Broker) (status int, body string) {
	resp := postTake(t, b)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	ok(t, err)
	return resp.StatusCode, string(text)
}

func TestQueueIsNotTakenFromItsWorker(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			x := toolsOf(t, sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 3)))
			db := x.connect()
			x.feeds("a\n", exitOK, "produce t --partition 0")
			ok(t, db.Accept(t.Context(), takeOne(t, db).Receipt))
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() {
				jobs, err := db.Take(ctx, "q", "t", sekali.TakeOptions{Wait: time.Hour})
				ended <- fmt.Errorf("%v: %w", jobs, err)
			}()
			x.comesToShow("q share Stable share 1 0", "group", "list", "--wide")
			x.shows("biller", "group", "describe", "q")
			x.refused("workers", "group", "delete", "q")
			if nodes == 1 {
				x.refused("workers", "group", "delete", "q", "--dry-run")
				x.refused("workers", strings.Fields("group reset-offsets q -t t --to-earliest --execute")...)
				x.refused("workers", strings.Fields("group delete-offsets q -t t --execute")...)
			}
			if stop(); !errors.Is(<-ended, context.Canceled) {
				t.Fatal("the worker has not just waited")
			}

			x.comesToShow("would delete q", "group", "delete", "q", "--dry-run")
			until(t, func() error { // a worker that was held up counts for a whole session
				code, _, said := x.run("group", "delete", "q")
				if code != exitOK {
					return errors.New(said)
				}
				wantParts(t, said, "q loses its position in t-0, offset 1")
				return nil
			})
			if jobs, err := db.Take(t.Context(), "q", "t", sekali.TakeOptions{}); !errors.Is(err, sekali.ErrNotFound) {
				t.Fatalf("after the deletion the worker gets %v, %v", jobs, err)
			}
			x.must(strings.Fields("group reset-offsets q --queue -t t --to-latest --execute")...)
			x.feeds("b\n", exitOK, "produce t")
			job := takeOne(t, db)
			if ok(t, errors.Join(db.Accept(t.Context(), job.Receipt), db.Close())); string(job.Value) != "b" {
				t.Errorf("the worker goes on with %q", job.Value)
			}
			x.comesToShow("q share Empty share 0 0", "group", "list", "--wide")
		})
	}
}

func TestQueueIsNotBegunAgainOverHTTP(t *testing.T) {
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	x := toolsOf(t, b)
	x.feeds("a\n", exitOK, "produce t")
	x.prints("consume t --queue q -e", "a")
	until(t, func() error {
		if status, body := httpTake(t, b); status != http.StatusOK || !strings.Contains(body, `"records":[]`) {
			t.Fatal(status, body)
		}
		if listed := x.must("group", "list"); !strings.Contains(listed, "Stable") {
			return errors.New(listed)
		}
		return nil
	})
	x.comesToShow("deleted q", "group", "delete", "q")
	if status, body := httpTake(t, b); status != http.StatusNotFound || !strings.Contains(body, "was deleted") {
		t.Errorf("after the deletion: %d %s", status, body)
	}
}

func TestQueueGivesItsOwnWorkersCommittedRecords(t *testing.T) {
	b := sekalitest.Start(t, sekalitest.Topic("t", 1), sekalitest.Topic("out", 1))
	x := toolsOf(t, b)
	aborts := x.client(kgo.TransactionalID("aborts"))
	ok(t, aborts.BeginTransaction())
	ok(t, aborts.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("aborted")}).FirstErr())
	ok(t, aborts.EndTransaction(t.Context(), kgo.TryAbort))
	x.feeds("good\n", exitOK, "produce t")
	for _, queue := range []string{"q", "printed", "chosen"} {
		x.must("group", "reset-offsets", queue, "--topic", "t", "--to-earliest", "--queue", "--execute")
	}
	x.shows("share.isolation.level read_committed broker", "group", "settings", "printed")
	x.prints("consume t --queue printed -n 1", "good")

	db := x.connect()
	w, err := db.Writer(t.Context(), "biller")
	ok(t, err)
	job := takeOne(t, db)
	ok(t, w.Transact(t.Context(), func(tx *sekali.Tx) error { return tx.Accept(t.Context(), job.Receipt) }))
	if string(job.Value) != "good" {
		t.Errorf("the worker got %q", job.Value)
	}
	x.must("group", "alter", "chosen", "--set", "share.isolation.level=read_uncommitted")
	x.prints("consume t --queue chosen -e", "aborted good")
}

type fullDevice struct{}

func (fullDevice) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestQueueKeepsWhatItsWorkerCannotWrite(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "t")
	x.must("group", "alter", "q", "--set", "share.delivery.count.limit=2")
	x.feeds(numberLines(20), exitOK, "produce t")
	for range 8 {
		words := strings.Fields("consume t --queue q -e -b " + x.d.addr)
		if code := run(words, streams{out: fullDevice{}, err: io.Discard}); code == exitOK {
			t.Fatal("the command has written to a full device")
		}
		x.comesToShow("t 0 0 20 20 0 0 0", "group", "describe", "q")
	}
	db := x.connect()
	w, err := db.Writer(t.Context(), "biller")
	ok(t, err)
	for count := 1; count <= 4; count++ {
		job := takeOne(t, db)
		err := w.Transact(t.Context(), func(tx *sekali.Tx) error {
			ok(t, tx.Accept(t.Context(), job.Receipt))
			_, err := tx.Append(t.Context(), "missing", sekali.Record{Value: job.Value})
			return err
		})
		if !errors.Is(err, sekali.ErrNotFound) || string(job.Value) != "0" || job.Count != count {
			t.Fatalf("delivery %d: %+v, %v", count, job, err)
		}
		x.comesToShow("t 0 0 20 20 0 0 0", "group", "describe", "q")
	}
	x.prints("consume t --queue q -e", strings.Join(strings.Fields(numberLines(20)), " "))
}

// The response is far larger than the buffers of a connection, and its client goes away after the headers.
func TestQueueTakesBackWhatHTTPCannotSend(t *testing.T) {
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	x := toolsOf(t, b)
	x.must("group", "alter", "q", "--set", "share.record.lock.duration.ms=60000")
	x.feeds(strings.Repeat(strings.Repeat("x", 900_000)+"\n", 40), exitOK, "produce t -z zstd")
	ok(t, postTake(t, b).Body.Close())
	if job := takeOne(t, x.connect()); job.Count != 1 || job.At.Offset == 0 {
		t.Errorf("the next worker gets delivery %d of offset %d", job.Count, job.At.Offset)
	}
}

func TestDeadRecordsGoOnlyByAnOrder(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		x := toolsOf(t, sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 1)))
		var each []*tools
		for addr := range strings.SplitSeq(x.d.addr, ",") {
			each = append(each, &tools{t, &daemon{addr: addr}})
		}
		replace := func(node int) error {
			req := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q",
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "share.delivery.count.limit", Value: new("9")}}}}}
			resp, err := req.RequestWith(t.Context(), each[node].client().SeedBrokers()[0])
			ok(t, err)
			return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
		}
		const missing = "group alter q --set errors.deadletterqueue.topic.name=dlq.missing"
		db := x.connect()
		x.feeds("a\n", exitOK, "produce t")
		job := takeOne(t, db)
		x.must(strings.Fields(missing)...)
		for _, node := range each {
			until(t, func() error { // from that node's own copy of the settings
				req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceName: "q",
					ResourceType: kmsg.ConfigResourceTypeGroupConfig, ConfigNames: []string{share.DeadTopicSetting}}}}
				resp, err := req.RequestWith(t.Context(), node.client().SeedBrokers()[0])
				if err == nil && textOf(resp.Resources[0].Configs[0].Value) == "" {
					err = errors.New("a node lacks the setting")
				}
				return err
			})
		}
		for node := range nodes {
			if err := replace(node); !errors.Is(err, kerr.PolicyViolation) {
				t.Fatalf("AlterConfigs without the dead-letter topic: %v", err)
			}
		}
		ok(t, db.Reject(t.Context(), job.Receipt))
		_, _, said := x.run("group", "alter", "q", "--unset", "errors.deadletterqueue.topic.name")
		wantParts(t, said, "t-0: the queue drops 1 dead records from offset 0 on")
	}
}

func TestRemovedOffsetsAreShownAndLogged(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "t", "u")
	x.feeds(numberLines(9), exitOK, "produce t")
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 4, -1)
	offsets.AddOffset("u", 0, 0, -1)
	ok(t, kadm.NewClient(x.client()).CommitAllOffsets(t.Context(), "g", offsets))
	for words, want := range map[string]string{
		"group reset-offsets g -t t --to-latest":   "t-0: the group skips offsets 4 to 8",
		"group reset-offsets g -t t --to-earliest": "t-0: the group repeats offsets 0 to 3",
		"group delete g --dry-run":                 "g loses its position in t-0, offset 4",
	} {
		_, _, said := x.run(strings.Fields(words)...)
		wantParts(t, said, want)
	}
	x.must(strings.Fields("group delete-offsets g -t u --execute")...)
	x.must("group", "delete", "g")
	x.d.says(t, "group=g topic=u partition_offsets=0:0")
	x.d.says(t, "group=g topic=t partition_offsets=0:4")
}
