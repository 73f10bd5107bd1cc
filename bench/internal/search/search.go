// Package search measures a text search beside kcat and grep, and a lookup by message id. Of its three topics, one is
// ten times as large as another, and one has short records. It needs kcat and GNU time.
package search

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

const (
	partitions            = 4
	longValue, shortValue = 1024, 100
	batchBytes            = 64 << 10
	lookups               = 200
	// kcatTuning keeps librdkafka from idling when its queue is full and at the end of a partition.
	kcatTuning = "-X fetch.wait.max.ms=10 -X queued.min.messages=10000000 -X queued.max.messages.kbytes=2097151"
)

type bench struct {
	suite.Options
	brokers *suite.Brokers
	web     string
	shapes  map[string]shape // by topic
	figures suite.Figures
}

var topics = []string{"small", "large", "short"}

type shape struct{ records, valueBytes int }

// Run measures the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	b := &bench{Options: suite.Options{Rounds: 3, Page: "bench/results/search.md"}}
	mib := b.Flags.Int("mib", 2048, "size of the large topic")
	b.Flags.StringVar(&b.web, "http", "127.0.0.1:18080", "a free address for the daemon's HTTP listener")
	if err := b.Parse("search [flags]", args); err != nil {
		return false, err
	}
	records := *mib << 20 / longValue
	b.shapes = map[string]shape{
		"small": {records / 10, longValue},
		"large": {records, longValue},
		"short": {2 * records, shortValue},
	}

	if b.brokers, err = b.Start(ctx, 1, localcluster.Sekali(b.Sekali, "sekali.http.listeners="+b.web)); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, b.brokers.Close()) }()
	for _, topic := range topics {
		if err := b.fill(ctx, topic); err != nil {
			return false, err
		}
	}

	for round := range b.Rounds {
		for _, topic := range suite.InTurn(round, topics...) {
			err := errors.Join(b.scan(ctx, round, topic, literal), b.scan(ctx, round, topic, expression), b.lookUp(topic))
			if err != nil {
				return false, err
			}
		}
	}
	return b.publish(*mib)
}

func payment(n int) string { return fmt.Sprintf("pay-%09d", n) }

func (b *bench) fill(ctx context.Context, topic string) error {
	err := b.brokers.CreateTopic(ctx, topic, partitions, map[string]string{"sekali.dedup.window.ms": "3600000"})
	if err != nil {
		return err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.brokers.Addrs()...), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(batchBytes))
	if err != nil {
		return err
	}
	defer cl.Close()

	valueBytes := b.shapes[topic].valueBytes
	sent, note := kgo.AbortingFirstErrPromise(cl), strings.Repeat("paid by card at the shop, ", valueBytes)
	for n := range b.shapes[topic].records {
		head := `{"payment":"` + payment(n) + `","note":"`
		cl.Produce(ctx, &kgo.Record{Topic: topic, Value: []byte(head + note[:valueBytes-len(head)-2] + `"}`),
			Headers: []kgo.RecordHeader{{Key: "message-id", Value: []byte(payment(n))}}}, sent.Promise())
	}
	return sent.Err()
}

// pattern is a kind of search for one payment.
type pattern struct {
	name   string
	of     func(payment string) string
	grep   string // the flag with which grep reads it
	target float64
}

var (
	literal = pattern{"literal", func(id string) string { return id }, "-F", 1}
	// Only the literal in its middle lets a search pass over batches.
	expression = pattern{"expression", func(id string) string { return "[a-z]+" + id[len("pay"):] + "." }, "-E", 4}
)

func (p pattern) ours() string { return "sekali consume --grep, " + p.name }
func (p pattern) peer() string { return "kcat into grep, " + p.name }

// scan has each tool read the whole topic for one record.
func (b *bench) scan(ctx context.Context, round int, topic string, p pattern) error {
	wanted, peak := payment(b.shapes[topic].records-1), filepath.Join(b.brokers.Home, "peak")
	lines := map[string]string{
		p.ours(): `"$0" consume -b $1 $2 --grep "$3"`,
		p.peer(): "kcat -C -q -e " + kcatTuning + " -b $1 -t $2 | LC_ALL=C grep " + p.grep + ` "$3"`,
	}
	for _, tool := range suite.InTurn(round, p.ours(), p.peer()) {
		began := time.Now()
		out, err := exec.CommandContext(ctx, "time", "-f", "%M", "-o", peak,
			"sh", "-c", lines[tool], b.Sekali, b.brokers.Addrs()[0], topic, p.of(wanted)).CombinedOutput()
		if err != nil || strings.Count(string(out), wanted) != 1 {
			return errors.Join(fmt.Errorf("%s did not find the one record: %.500s", tool, out), err)
		}
		mib := float64(b.shapes[topic].records*b.shapes[topic].valueBytes) / (1 << 20)
		b.figures.Add(tool, "MiB/s", topic, mib/time.Since(began).Seconds())

		text, readErr := os.ReadFile(peak)
		kib, err := strconv.ParseFloat(strings.TrimSpace(string(text)), 64)
		if err != nil {
			return errors.Join(readErr, err)
		}
		b.figures.Add(tool, "peak MiB", topic, kib/1024)
	}
	return nil
}

// lookUp uses HTTP, since the start of a process would take longer than the lookup.
func (b *bench) lookUp(topic string) error {
	began := time.Now()
	for i := range lookups {
		id := payment(i * b.shapes[topic].records / lookups)
		resp, err := http.Get("http://" + b.web + "/v1/topics/" + topic + "/search?limit=1&id=" + id)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(resp.Body)
		if err = errors.Join(err, resp.Body.Close()); err != nil || !strings.Contains(string(body), `"id":"`+id) {
			return errors.Join(fmt.Errorf("%s was not found: %.500s", id, body), err)
		}
	}
	b.figures.Add("lookup by id over HTTP", "ms", topic, 1000*time.Since(began).Seconds()/lookups)
	return nil
}

func (b *bench) publish(mib int) (met bool, _ error) {
	of := b.figures.Of
	growth := func(what, unit string) []float64 {
		return suite.Ratios(of(what, unit, "large"), of(what, unit, "small"))
	}
	rate := func(p pattern, topic string) goal.Result {
		return goal.AtLeast(p.target).Judge(p.name, "rate in the "+topic+" topic against kcat into grep",
			suite.Ratios(of(p.ours(), "MiB/s", topic), of(p.peer(), "MiB/s", topic)))
	}
	results := []goal.Result{
		rate(literal, "large"),
		rate(literal, "short"),
		rate(expression, "large"),
		rate(expression, "short"),
		goal.AtMost(1.2).Judge(literal.name, "peak memory, large topic against small", growth(literal.ours(), "peak MiB")),
		goal.AtMost(2).Judge("id", "time of a lookup, large topic against small", growth("lookup by id over HTTP", "ms")),
	}
	met = !slices.ContainsFunc(results, func(r goal.Result) bool { return r.Verdict != goal.Met })
	return met, b.Publish("Finding a record", func(w io.Writer) {
		goal.NewRun("make bench-search", b.Sekali, results).Table(w)
		fmt.Fprintf(w, "\nThe large topic has %d MiB and the small one a tenth, in %d partitions of uncompressed 1 KiB "+
			"records in the page cache.\nThe short one has twice as many records as the large one, of 100 bytes.\n"+
			"One record contains the literal. The expression has a part of it between "+
			"`[a-z]+` and a dot.\nMemory is the client's. "+
			"kcat runs with `%s`.\n\n%s", mib, partitions, kcatTuning, b.figures.Table(topics))
	})
}
