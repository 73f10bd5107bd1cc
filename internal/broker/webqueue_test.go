package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"sekali/internal/front"
	"sekali/internal/metrics/metricstest"
	"sekali/internal/share"
	"sekali/internal/vfs"
)

const postQueue = "POST /v1/queues/q/"

// staleReceipts is a body whose receipt is of an earlier topic t.
var staleReceipts = receiptsBody(
	front.Receipt{Queue: front.Queue{Group: "q", TP: share.TP{Topic: "t"}}, Count: 1}.String())

func receiptsBody(receipt string) string { return fmt.Sprintf(`{"receipts": [%q]}`, receipt) }

func (w *webClient) take(value string, count int) (receipt string) {
	w.t.Helper()
	return w.want(200, fmt.Sprintf(`"value":%q,"headers":[],"count":%d,`, value, count), postQueue+"take",
		`{"topic": "t", "wait_ms": 30000}`).field("receipt")
}

func startWebQueue(t *testing.T, settings ...string) (*node, *webClient) {
	n, w := startWeb(t, settings...)
	n.topic("t", 1, nil)
	n.topic("out", 1, nil)
	w.want(200, "", produceT, `{"records": [{"value": "a"}, {"value": "b"}, {"value": "c"}]}`)
	return n, w
}

func TestHTTPQueue(t *testing.T) {
	n, w := startWebQueue(t)
	finish := func(receipt string) string {
		return fmt.Sprintf(`{"accept": [%q], "writes": [{"topic": "out", "records": [{"value": "A"}]}]}`, receipt)
	}
	stale := w.take("a", 1)
	w.want(200, "{}", postQueue+"renew", receiptsBody(stale))
	w.want(200, "{}", postQueue+"release", receiptsBody(stale))
	current := w.take("a", 2)
	w.want(409, `"lock-lost"`, postWrites, finish(stale), keyed(1))
	w.want(409, `"lock-lost"`, postQueue+"accept", receiptsBody(stale))
	w.want(400, "is not a receipt", postWrites, finish(current+"A"), keyed(2))
	w.want(400, "another queue", "POST /v1/queues/other/accept", receiptsBody(current))
	w.want(200, "", postWrites, finish(current), keyed(3))
	if !w.want(200, "", postWrites, finish(current), keyed(3)).replayed() {
		t.Error("the repeat is not replayed")
	}
	w.want(409, `"lock-lost"`, postWrites, finish(current), keyed(4))
	n.wantValues("out", true, "A")
	for _, body := range []string{`{}`, `{"topic": "t", "max_records": 0}`, `{"topic": "t", "wait_ms": 30001}`} {
		w.want(400, `"invalid"`, postQueue+"take", body)
	}

	held := w.take("b", 1)
	w.want(200, "{}", postQueue+"reject", receiptsBody(w.take("c", 1)))
	w.want(200, `{"lock_ms":30000,"records":[]}`, postQueue+"take", `{"topic": "t", "wait_ms": 5}`)
	n.topic("dlq.unwilling", 1, nil)
	w.must(n.Front().As(front.Owner).ConfigureGroup(t.Context(), "q",
		map[string]string{"errors.deadletterqueue.topic.name": "dlq.unwilling"}))
	w.want(200, "{}", postQueue+"reject", receiptsBody(held))
	var got map[string]float64
	eventually(t, "a failed dead letter", func() bool {
		got = metricstest.Scrape(t, n.metrics.Registry())
		return got["sekali_queue_dead_letter_failures_total"] > 0 && got[`sekali_queue_lag{group="q"}`] == 1
	})
	for name, want := range map[string]float64{`records{state="dead"}`: 1, `dropped_records_total{cause="rejected"}`: 1,
		"redeliveries_total": 1, "claims_rejected_total": 2} {
		if got := got["sekali_queue_"+name]; got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
	n.wantValues("dlq.unwilling", true)
	n.page("queues").has("q Running 1 dropped record 1 1 0 0 no order")
	n.page("group?id=q").has("Start Depth Locked Being committed Dead Delayed Parked Dead letters Dropped " +
		"t 0 1 1 0 0 1 0 0 0 1")
}

func TestHTTPTakeSendsAllThatItLocks(t *testing.T) {
	n, w := startWeb(t)
	n.topic("t", 1, nil)
	var records []*kgo.Record
	for range 30 {
		records = append(records, &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("x", 100_000))})
	}
	w.must(franz(t, n, kgo.ProducerBatchCompression(kgo.Lz4Compression())).ProduceSync(t.Context(), records...).FirstErr())
	got := w.want(200, "", postQueue+"take", `{"topic": "t", "max_records": 100}`)
	for i := range records {
		if strings.Count(got.body, fmt.Sprintf(`"offset":%d,`, i)) != 1 {
			t.Errorf("offset %d is not in the response once", i)
		}
	}
}

func TestHTTPPrepareAccepts(t *testing.T) {
	const route = "POST /v1/transactions/x/"
	n, w := startWebQueue(t, "transaction.two.phase.commit.enable=true")
	for i, versions := range []*kversion.Versions{kversion.V3_5_0(), kversion.Stable()} {
		value := "ab"[i : i+1]
		receipt := w.take(value, 1)
		begin := func() (*kgo.Client, string) {
			body := fmt.Sprintf(`{"claim": %q, "accept": [%q]}`, w.want(200, "", route+"recover", "").field("claim"), receipt)
			producer := franz(t, n, kgo.TransactionalID("x"), kgo.MaxVersions(versions),
				kgo.RetryBackoffFn(func(int) time.Duration { return 0 }))
			w.must(producer.BeginTransaction())
			w.want(409, "transaction-state", route+"prepare", body)
			w.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "out", Value: []byte(value)}).FirstErr())
			return producer, body
		}
		producer, body := begin()
		w.want(409, `"fenced"`, route+"prepare", fmt.Sprintf(`{"claim": "0000000000000001", "accept": [%q]}`, receipt))
		w.want(200, "{}", postQueue+"renew", receiptsBody(receipt)) // the former instance has claimed nothing
		w.want(200, w.want(200, "", route+"prepare", body).field("token"), route+"prepare", body)
		w.must(producer.EndTransaction(t.Context(), kgo.TryCommit))

		producer, body = begin()
		w.want(409, `"lock-lost"`, route+"prepare", body)
		if producer.EndTransaction(t.Context(), kgo.TryCommit) == nil {
			t.Fatal("an output has committed without its claim")
		}
		token := w.want(200, "", route+"recover", "").field("token")
		w.want(200, "", route+"complete", fmt.Sprintf(`{"token": %q, "commit": false}`, token))
	}
	w.take("c", 1)
	n.wantValues("out", false, "a", "b")
}

func TestDeadLetterWaitsForFreeSpace(t *testing.T) {
	fs := vfs.NewMem()
	n := start(t, func(c *Config) {
		withHTTP(c)
		c.Store.FS = fs
	})
	w := n.webClient()
	n.topic("t", 1, nil)
	n.topic("dlq.q", 1, map[string]string{"errors.deadletterqueue.group.enable": "true"})
	w.must(n.Front().As(front.Owner).ConfigureGroup(t.Context(), "q", map[string]string{
		"errors.deadletterqueue.topic.name": "dlq.q", "errors.deadletterqueue.copy.record.enable": "true"}))
	large := strings.Repeat("x", 900<<10)
	w.want(200, "", produceT, fmt.Sprintf(`{"records": [{"value": "a"}, {"value": %q}]}`, large))
	metric := func(name string) float64 { return metricstest.Scrape(t, n.metrics.Registry())["sekali_queue_"+name] }
	w.want(200, "{}", postQueue+"reject", receiptsBody(w.take("a", 1)))
	eventually(t, "the first letter", func() bool { return metric("dead_letters_total") == 1 })
	receipt := w.take(large, 1)
	fs.SetCapacity(fs.Used() + 64<<10)
	w.want(200, "{}", postQueue+"reject", receiptsBody(receipt))
	eventually(t, "a failure", func() bool { return metric("dead_letter_failures_total") > 0 })
	fs.SetCapacity(1 << 40)
	eventually(t, "the second letter", func() bool { return metric("dead_letters_total") == 2 })
	n.wantValues("dlq.q", false, "a", large)
}

func TestHTTPQueueDelaysAndRedrives(t *testing.T) {
	const queue = " /v1/queues/q"
	_, w := startWebQueue(t)
	with := func(receipt, more string) string { return fmt.Sprintf(`{"receipts": [%q], %s}`, receipt, more) }
	w.want(404, "no queue", "GET"+queue, "")
	w.want(400, "between 0 and", "PUT"+queue, `{"topic": "t", "settings": {"sekali.share.backoff.ms": "-1"}}`)
	w.want(200, `"created":true`, "PUT"+queue, `{"topic": "t"}`)
	w.want(200, `"created":false`, "PUT"+queue, `{"topic": "t", "settings": {"sekali.share.backoff.ms": "0"}}`)
	w.want(400, "neither", produceT, `{"records": [{"headers": [{"key": "sekali-not-before", "value": "soon"}]}]}`)

	a := w.take("a", 1)
	w.want(400, "delay_ms", postQueue+"release", with(a, `"delay_ms": -1`))
	w.want(400, "delay_ms", postQueue+"accept", with(a, `"delay_ms": 1`))
	w.want(200, "{}", postQueue+"release", with(a, `"delay_ms": 9999999999`)) // retention waits for it
	for _, value := range []string{"b", "c"} {
		w.want(200, "{}", postQueue+"reject", with(w.take(value, 1), `"reason": "closed"`))
	}
	const letters = `{"letters":[{"topic":"t","partition":0,"offset":1,"count":1,"parked":false,"reason":"closed"}]`
	eventually(t, "two letters", func() bool {
		return strings.Contains(w.want(200, "", "GET"+queue+"/letters?reason=clos&limit=1", "").body, letters+`,"more":true`)
	})
	w.want(200, `"depth":1,"locked":0,"claimed":0,"delayed":1,"parked":0,"dead":0,"letters":2`, "GET"+queue, "")
	w.want(400, "limit", "GET"+queue+"/letters?limit=0", "")
	w.want(200, "{}", postQueue+"redrive", letters+`,"more":true,"expired":0,"closed":0}`)
	w.want(200, "{}", postQueue+"accept", receiptsBody(w.take("b", 2)))
	w.want(200, "{}", postQueue+"redrive", letters+"}")
	w.want(200, `"records":[]`, postQueue+"take", `{"topic": "t"}`)
}

func TestHTTPLettersOutliveTheirOriginals(t *testing.T) {
	const queue = " /v1/queues/q"
	n, w := startWebQueue(t)
	w.want(200, `"created":true`, "PUT"+queue, `{"topic": "t"}`)
	for _, value := range []string{"a", "b"} {
		w.want(200, "{}", postQueue+"reject", receiptsBody(w.take(value, 1)))
	}
	eventually(t, "two letters", func() bool {
		return strings.Contains(w.want(200, "", "GET"+queue, "").body, `"letters":2`)
	})
	if err := n.Front().As(front.Owner).Trim(t.Context(), front.Position{Topic: "t", Offset: 2}); err != nil {
		t.Fatal(err)
	}

	w.want(200, `"letters":[],"more":false,"expired":2`, "GET"+queue+"/letters", "")
	w.want(200, `"gone":true`, "GET"+queue+"/letters?with_gone=true", "")
	w.want(400, "with_gone", "GET"+queue+"/letters?with_gone=yes", "")
	if got := metricstest.Scrape(t, n.metrics.Registry())[`sekali_queue_open_letters{group="q"}`]; got != 2 {
		t.Errorf("the metric counts %v open letters", got)
	}

	const letter = `{"letters": [{"topic": "t", "partition": 0, "offset": %d, "count": 1, "gone": true}]%s}`
	w.want(422, "originals are gone", postQueue+"redrive", fmt.Sprintf(letter, 0, ""))
	w.want(400, "copy", postQueue+"dismiss", fmt.Sprintf(letter, 1, `, "copy": true`))
	for range 2 {
		w.want(200, "{}", postQueue+"redrive", fmt.Sprintf(letter, 0, `, "copy": true, "readers": ["audit"]`))
		w.want(200, "{}", postQueue+"dismiss", fmt.Sprintf(letter, 1, ""))
	}
	w.want(200, `"letters":[]`, "GET"+queue+"/letters?with_gone=true", "")
	w.take("c", 1)
	w.want(200, `"value":"a","headers":[{"name":"sekali-redriven"`, postQueue+"take", `{"topic": "t"}`)
}

func TestAPauseHasAMetric(t *testing.T) {
	n, w := startWebQueue(t)
	w.want(200, `"created":true`, "PUT /v1/queues/q", `{"topic": "t"}`)

	for i, route := range []string{"pause", "resume"} {
		w.want(200, "{}", postQueue+route, "")
		got, shown := metricstest.Scrape(t, n.metrics.Registry())[`sekali_queue_paused{group="q"}`]
		if !shown || got != float64(1-i) {
			t.Errorf("after %s the metric is %v, and shown: %v", route, got, shown)
		}
	}
}
